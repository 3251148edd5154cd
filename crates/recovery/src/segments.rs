//! Assembles objects from blobs that no metadata references. No I/O.
//!
//! Re-encoding leaves several blobs with the same bytes, and splits large blobs. The addresses in the blobs' ids show
//! how they fit together.

use model::{FooterMark, Label, Remains};
use std::{cmp::Reverse, collections::BTreeMap};

/// The bytes of a blob from `start` to its end.
#[derive(Clone)]
pub struct Segment {
    pub blob: Remains,
    pub start: u64,
}

impl Segment {
    pub fn is_readable(&self) -> bool {
        self.blob.written().is_some()
    }

    pub fn length(&self) -> u64 {
        self.blob.extent.length() - self.start
    }

    /// Whether two segments of one object belong to the same part, or the object has no parts.
    pub fn is_of_same_part(&self, other: &Self) -> bool {
        self.blob.label.part_number() == other.blob.label.part_number()
    }
}

/// When the client finished writing an object, in microseconds of log time; 0 if that is unknown. Re-encoding and moves
/// write chunks in any order, so a time in the footers takes precedence over the write ids.
pub fn time_of(segments: &[Segment]) -> u64 {
    let first = &segments[0].blob;
    let recorded = recorded_time(segments);
    if first.label.part_number().is_some() {
        // Without the marks, a part may be a re-encoded one.
        let is_of_client = |part: &&Remains| {
            part.label.has(FooterMark::Last) && !part.label.has(FooterMark::RewrittenPart)
        };
        let parts = segments.iter().map(|segment| &segment.blob).filter(is_of_client);
        return parts.filter_map(Remains::written_micros).chain(recorded).max().unwrap_or(0);
    }
    recorded.or(first.written_micros()).unwrap_or(0)
}

/// The time in an object's footers: when it was written, or when its multipart upload began.
pub fn recorded_time(segments: &[Segment]) -> Option<u64> {
    let first = &segments.first()?.blob.label;
    if first.part_number().is_some() {
        return Some(first.content.address(0) >> 8);
    }
    let version = segments.iter().find_map(|segment| segment.blob.label.reencoded_version());
    version.map(|version| version.0).or(first.upload_time())
}

/// Groups blobs by object, the oldest object first. Parts are ordered by number, and the last upload of a part wins.
/// Appended data forms a group of its own, because its footers do not identify the data that it extends.
pub fn group_by_object(blobs: Vec<Remains>) -> Vec<Vec<Segment>> {
    let mut runs = join_by_address(blobs);
    runs.sort_by_key(|run| run[0].blob.written());
    let mut objects = BTreeMap::<_, BTreeMap<_, _>>::new();
    for run in runs {
        let Remains { label, extent } = &run[0].blob;
        let Label { account, container, object, content, .. } = label.clone();
        let (id, position) = match label.part_number() {
            // Skip the first two bytes: they hold the encryption mark, which parts from older gateways lack.
            Some(number) => (content.0[2..12].to_vec(), number),
            None => (extent.blob.0.to_vec(), 0),
        };
        objects.entry((account, container, object, id)).or_default().insert(position, run);
    }
    let mut objects: Vec<Vec<_>> =
        objects.into_values().map(|runs| runs.into_values().flatten().collect()).collect();
    objects.sort_by_cached_key(|segments| time_of(segments));
    objects
}

/// Joins the blobs of one object name whose addresses touch or overlap. A blob that adds no bytes, such as a linked
/// copy, is dropped. An unreadable blob that continues a run stays in it, to mark the object as incomplete.
fn join_by_address(mut blobs: Vec<Remains>) -> Vec<Vec<Segment>> {
    let name = |Remains { label, .. }: &Remains| {
        (label.account.clone(), label.container.clone(), label.object.clone())
    };
    blobs.sort_by_cached_key(|blob| {
        (name(blob), blob.label.origin.address(0), Reverse(blob.extent.length()), blob.written())
    });
    let mut runs = Vec::<Vec<Segment>>::new();
    for blob in blobs {
        let last = runs.last().and_then(|run| run.last()).map(|segment| &segment.blob);
        let overlap = last.filter(|last| name(last) == name(&blob)).and_then(|last| {
            last.extent
                .length()
                .checked_sub(last.label.origin.offset_of(blob.label.origin.address(0)))
        });
        match (overlap, runs.last_mut()) {
            (Some(start @ 1..), _) if start >= blob.extent.length() => {}
            (Some(start), Some(run)) => run.push(Segment { blob, start }),
            _ => runs.push(vec![Segment { blob, start: 0 }]),
        }
    }
    runs
}

#[cfg(test)]
mod tests {
    use super::*;
    use model::{BlobId, Extent, Metachunk, Method, PolicyName, Slot, UploadId, Version, WriteId};
    use std::ops::Range;

    /// A blob with these addresses. An empty range makes it unreadable.
    fn blob(content: BlobId, addresses: Range<u64>, written: u8) -> Remains {
        let origin = BlobId::NONE.reencoded(addresses.start, [written; 6]);
        let (length, write) = (addresses.end - addresses.start, WriteId::new(written.into(), 0));
        let (policy, method) = ("P".parse::<PolicyName>().unwrap(), Method::Copies { copies: 1 });
        let metachunk =
            Metachunk { length, write, volumes: vec![], rewritten: vec![], compression: None };
        let metachunks = Vec::from_iter((length > 0).then_some(metachunk));
        let (account, container, object) =
            ("a".parse().unwrap(), "c".parse().unwrap(), "o".parse().unwrap());
        Remains {
            extent: Extent {
                blob: origin,
                origin,
                policy: policy.clone(),
                method,
                chunk_blocks: 1,
                metachunks,
            },
            label: Label {
                origin,
                content,
                length,
                policy,
                method,
                account,
                container,
                object,
                compression: None,
            },
        }
    }

    fn version(millis: u64) -> BlobId {
        Label::content_of_reencoded(Slot(0), Version(1000 * millis))
    }

    /// The first address and the length of each segment of each object.
    fn grouped(blobs: Vec<Remains>) -> Vec<Vec<(u64, u64)>> {
        let span =
            |segment: &Segment| (segment.blob.extent.blob.address(segment.start), segment.length());
        group_by_object(blobs).iter().map(|segments| segments.iter().map(span).collect()).collect()
    }

    #[test]
    fn segments_and_leftovers_give_each_byte_once() {
        let spans = [80..100, 0..60, 50..80, 50..55, 80..80, 0..0, 80..100];
        let blobs = spans.into_iter().zip(1..).map(|(span, time)| blob(version(1), span, time));
        assert_eq!(grouped(blobs.collect()), [[(0, 60), (60, 20), (80, 20)]]);
    }

    #[test]
    fn an_unreadable_last_segment_makes_the_object_incomplete() {
        let objects =
            group_by_object(vec![blob(version(1), 0..50, 2), blob(version(1), 50..50, 3)]);
        assert!(objects.len() == 1 && !objects[0].iter().all(Segment::is_readable));
    }

    #[test]
    fn a_reencoded_version_stays_older_than_its_successor() {
        let blobs = vec![blob(BlobId::NONE, 0..10, 5), blob(version(1), 100..110, 9)];
        assert_eq!(grouped(blobs), [[(100, 10)], [(0, 10)]]);
    }

    #[test]
    fn an_interrupted_copy_of_a_part_does_not_replace_the_part() {
        let part = |number| Label::content_of_part(UploadId([0; 16]), number);
        let blobs =
            vec![blob(part(2), 0..10, 1), blob(part(1), 50..70, 2), blob(part(1), 50..60, 3)];
        assert_eq!(grouped(blobs), [[(50, 20), (0, 10)]]);
    }
}
