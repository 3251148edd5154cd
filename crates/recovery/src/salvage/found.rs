//! Judges what the footers of unclaimed blobs show: which uploads they hold, and whether each is whole. No I/O.

#[cfg(test)]
pub(crate) mod tests;

use super::{Listed, ObjectPath, Reason};
use crate::segments::{Segment, group_by_object, recorded_time, time_of};
use model::{
    BLOCK_BYTES, BlobId, ContentId, EncryptionMark, Extent, FooterMark, Label, ObjectEntry,
    Remains, Slot, Version,
};
use std::{
    collections::{BTreeMap, BTreeSet},
    ops::Range,
    sync::Arc,
};

/// An upload that the metadata does not reference.
pub struct Found {
    pub path: ObjectPath,
    pub id: UploadKey,
    /// When the upload ended, in microseconds of log time; 0 if that is unknown.
    pub time: u64,
    /// Why it is not known to be a whole upload of a client.
    pub flaw: Option<Reason>,
    /// Whether its writer predates the marks that tell an upload from an append.
    pub is_unmarked: bool,
    /// Whether it is a multipart upload that the metadata holds as open.
    pub is_open: bool,
    /// Set if the chunks belong to copies of the upload. `path` is then the name of their source.
    pub copies: Option<Copies>,
    pub mark: EncryptionMark,
    pub data: Data,
}

/// What identifies an upload among those of its object.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum UploadKey {
    /// The version that it became, so it was committed.
    Version(Version),
    /// Bytes 2 to 11 of the id of a multipart upload.
    Multipart([u8; 10]),
    /// The blob that it was written to.
    Blob(BlobId),
}

/// The copies of one upload in the containers of one slot.
pub struct Copies {
    pub count: usize,
    pub slot: Slot,
    /// The known containers of the slot.
    pub containers: Vec<String>,
    /// The name under which all their bytes return.
    pub returns_as: Option<ObjectPath>,
}

/// Where the stored bytes of an upload are.
pub enum Data {
    Segments(Vec<Segment>),
    Packed { pack: Arc<Extent>, range: Range<u64>, media_type: String },
}

impl Found {
    /// The stored bytes.
    pub fn size(&self) -> u64 {
        match &self.data {
            Data::Segments(segments) => segments.iter().map(Segment::length).sum(),
            Data::Packed { range, .. } => range.end - range.start,
        }
    }

    /// The blobs, unless it is in a pack.
    pub fn segments(&self) -> &[Segment] {
        match &self.data {
            Data::Segments(segments) => segments,
            Data::Packed { .. } => &[],
        }
    }

    /// Whether it is no copy, and not known to be less than an object.
    pub fn is_own_and_complete(&self) -> bool {
        self.copies.is_none() && !self.flaw.is_some_and(Reason::is_incomplete)
    }

    /// The upload whose chunks these copies share, if their footers date it. A multipart upload counts from its start.
    pub fn source(&self) -> Option<Self> {
        self.copies.as_ref()?;
        let time = recorded_time(self.segments())?;
        Some(Self { time, mark: self.mark, ..judge(self.segments().to_vec()) })
    }

    /// The number of parts that were found.
    pub fn parts(&self) -> usize {
        match &self.data {
            Data::Segments(segments) => segments.chunk_by(Segment::is_of_same_part).count(),
            Data::Packed { .. } => 1,
        }
    }

    /// The content id of the version that it becomes when it is put back.
    pub fn content_id(&self) -> ContentId {
        let object = &self.path.object;
        match self.id {
            UploadKey::Version(version) => ContentId::of_put_back(object, &version.0.to_be_bytes()),
            UploadKey::Multipart(upload) => ContentId::of_put_back(object, &upload),
            UploadKey::Blob(blob) => ContentId::of_put_back(object, &blob.0),
        }
    }

    /// A re-encoded piece names its version, but may have been appended after the state that the metadata has of that
    /// version. So the piece counts as an upload of its own.
    pub fn separate_piece(&mut self) {
        if let (Some(Reason::Piece), None, Data::Segments(segments)) =
            (self.flaw, &self.copies, &self.data)
        {
            self.id = UploadKey::Blob(segments[0].blob.label.origin);
        }
    }

    /// Whether the upload itself became this version.
    pub fn is_committed_as(&self, entry: &ObjectEntry) -> bool {
        match self.id {
            UploadKey::Version(version) => entry.version == version,
            UploadKey::Multipart(id) => {
                entry.parts.is_some_and(|parts| parts.upload.0[2..12] == id)
            }
            UploadKey::Blob(blob) => entry.content.0 == blob.0,
        }
    }

    /// Whether one of these versions is the result of putting the upload back.
    pub fn is_back_in(&self, revisions: &[ObjectEntry]) -> bool {
        let content = self.content_id();
        revisions.iter().any(|entry| entry.content == content)
    }

    pub fn listed(&self, reason: Reason, detail: Option<String>) -> Listed {
        Listed { path: self.path.clone(), reason, bytes: self.size(), time: self.time, detail }
    }

    /// An entry for each of its copies. `salvaged_as` is the name under which their data was salvaged.
    pub fn listed_copies(&self, salvaged_as: Option<&str>) -> Vec<Listed> {
        let Some(copies) = &self.copies else { return Vec::new() };
        let mut detail = match &copies.containers[..] {
            [] => "copied into an unknown bucket".to_owned(),
            containers => format!("copied into {}", containers.join(" or ")),
        };
        // A copy of a multipart object may lack its last parts.
        if self.flaw.is_some_and(Reason::is_unknown_completion) {
            detail += ", of unknown completion";
        }
        detail.extend(copies.returns_as.as_ref().map(|path| format!(", data back in {path}")));
        detail.extend(salvaged_as.map(|name| format!(", salvaged as {name}")));
        vec![self.listed(Reason::Copy, Some(detail)); copies.count]
    }
}

/// The uploads in blobs that are no packs.
pub fn uploads_in(blobs: Vec<Remains>) -> Vec<Found> {
    let (links, own): (Vec<_>, Vec<_>) =
        blobs.into_iter().partition(|blob| blob.extent.blob != blob.extent.origin);
    let place = |blob: &Remains| (blob.extent.blob.slot(), blob.extent.blob.address(0));
    // Re-encoding gives the data of a link its own name.
    let named = BTreeSet::from_iter(own.iter().map(place));
    let mut by_slot = BTreeMap::<Slot, Vec<Remains>>::new();
    for link in links.into_iter().filter(|link| !named.contains(&place(link))) {
        by_slot.entry(link.extent.blob.slot()).or_default().push(link);
    }
    let mut found = Vec::from_iter(group_by_object(own).into_iter().map(judge));
    for (slot, links) in by_slot {
        found.extend(copies_in(slot, links));
    }
    found
}

fn copies_in(slot: Slot, links: Vec<Remains>) -> Vec<Found> {
    // For each source, the number of its links and the time of the last. Re-encoding keeps its address, but not its id.
    let source = |link: &Remains| link.extent.origin.address(0);
    let mut origins = BTreeMap::<u64, (usize, u64)>::new();
    for link in &links {
        let (count, time) = origins.entry(source(link)).or_default();
        *count += 1;
        *time = link.written_micros().unwrap_or(0).max(*time);
    }
    let mut found = Vec::new();
    for segments in group_by_object(links) {
        let of_segments = || segments.iter().filter_map(|it| origins.get(&source(&it.blob)));
        let count = of_segments().map(|(count, _)| *count).max().unwrap_or(1);
        let time = of_segments().map(|(_, time)| *time).max().unwrap_or(0);
        let copies = Some(Copies { count, slot, containers: Vec::new(), returns_as: None });
        found.push(Found { time, copies, ..judge(segments) });
    }
    found
}

fn judge(segments: Vec<Segment>) -> Found {
    let label = &segments[0].blob.label;
    let Label { account, container, object, .. } = label.clone();
    let labels = || segments.iter().map(|segment| &segment.blob.label);
    let id = if label.part_number().is_some() {
        UploadKey::Multipart(std::array::from_fn(|index| label.content.0[2 + index]))
    } else {
        let version = labels().find_map(Label::reencoded_version);
        version.map_or(UploadKey::Blob(label.origin), UploadKey::Version)
    };
    let mark = labels().map(Label::encryption).find(|mark| *mark != EncryptionMark::Unknown);
    Found {
        path: ObjectPath { account, container, object },
        id,
        time: time_of(&segments),
        flaw: flaw_of(&segments),
        is_unmarked: !label.has(FooterMark::Last),
        is_open: false,
        copies: None,
        mark: mark.unwrap_or(EncryptionMark::Unknown),
        data: Data::Segments(segments),
    }
}

fn flaw_of(segments: &[Segment]) -> Option<Reason> {
    if !segments.iter().all(Segment::is_readable) {
        return Some(Reason::Unreadable);
    }
    let parts = || segments.chunk_by(Segment::is_of_same_part);
    let is_cut = |part: &[Segment]| part[part.len() - 1].blob.label.has(FooterMark::Continued);
    if parts().any(is_cut) {
        return Some(Reason::CutShort);
    }
    let first = &segments[0].blob;
    if first.label.part_number().is_some() {
        let has_gap = parts().zip(1..).any(|(part, n)| part[0].blob.label.part_number() != Some(n));
        return Some(if has_gap { Reason::Gap } else { Reason::Multipart });
    }
    // Re-encoding has split the data, and no segment shows that it is the first or the last.
    if segments.len() > 1 {
        return Some(Reason::NoEnd);
    }
    if first.label.has(FooterMark::Piece) {
        return Some(Reason::Piece);
    }
    // Every writer ends a metachunk within a stripe only at the end of the data.
    let stripe_bytes = first.extent.method.data() as u64 * BLOCK_BYTES;
    let has_end =
        first.label.has(FooterMark::Last) || !first.extent.length().is_multiple_of(stripe_bytes);
    (!has_end).then_some(Reason::NoEnd)
}

/// Whether data begins as the gateway stores the manifest of a Swift large object. Only a property, which is lost,
/// made it more than a JSON document.
pub fn is_manifest(start: &[u8]) -> bool {
    let has = |text: &[u8]| start.windows(text.len()).any(|window| window == text);
    let begins_with_segment =
        start.starts_with(br#"[{"name":"/"#) || start.starts_with(br#"[{"data":""#);
    begins_with_segment && has(br#","hash":""#) && has(br#"","last_modified":""#)
}
