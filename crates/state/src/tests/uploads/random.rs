//! Random commands on the uploads of one object, compared with plain maps.

use super::*;
use crate::tests::objects::{empty_container, remove};
use model::Which;
use proptest::prelude::*;
use std::collections::BTreeMap;

/// Blob and size of parts, by number.
type Parts = BTreeMap<u32, (BlobId, u64)>;

#[derive(Default)]
struct UploadsModel {
    begun: Vec<UploadId>,
    open: BTreeMap<UploadId, Parts>,
    version: Option<(UploadId, Parts)>,
    /// Parts of removed versions, with the end of their grace.
    dropped: Vec<(u64, Parts)>,
    /// Every blob with chunks that was stored.
    stored: BTreeSet<BlobId>,
}

fn blobs(parts: &Parts) -> impl Iterator<Item = BlobId> {
    parts.values().filter(|(_, size)| *size > 0).map(|(blob, _)| *blob)
}

fn bytes(parts: &Parts) -> u64 {
    parts.values().map(|(_, size)| size).sum()
}

impl UploadsModel {
    fn step(&mut self, partition: &mut TestPartition, (kind, age, bits): (u8, usize, u8)) {
        let upload = self.begun.iter().rev().nth(age).copied();
        // By `kind`: create, complete, abort, delete the object, let time pass, or store a part.
        match (kind, upload) {
            (0..=2, _) | (_, None) => {
                let upload = partition.begin_upload(create());
                self.begun.push(upload);
                self.open.insert(upload, Parts::new());
            }
            (3..=5, Some(upload)) => self.complete(partition, upload, bits),
            (6, Some(upload)) => {
                assert_eq!(
                    partition.run(abort(upload)).is_ok(),
                    self.open.remove(&upload).is_some()
                )
            }
            (7, _) if bits < 64 => self.flush(partition),
            (7, _) => {
                partition.apply_ok(remove(Rules::S3, Which::Current));
                self.drop_version(partition);
            }
            (8..=9, _) => self.wait(partition, u64::from(bits) * 4),
            (_, Some(upload)) => {
                let part =
                    partition.build_part(upload, u32::from(bits % 4) + 1, u64::from(bits % 3));
                assert_eq!(partition.run(part.clone()).is_ok(), self.open.contains_key(&upload));
                if let Some(parts) = self.open.get_mut(&upload) {
                    parts.insert(part.number, (part.blob, part.size));
                    self.stored.extend(blobs(parts));
                }
            }
        }
    }

    fn parts(&self, upload: UploadId) -> Option<&Parts> {
        let completed = self.version.as_ref().filter(|(id, _)| *id == upload);
        self.open.get(&upload).or(completed.map(|(_, parts)| parts))
    }

    fn complete(&mut self, partition: &mut TestPartition, upload: UploadId, bits: u8) {
        let mut parts = self.parts(upload).cloned().unwrap_or_default();
        parts.retain(|number, _| bits >> number & 3 != 0);
        let listed = Vec::from_iter(parts.iter().map(|(number, (blob, _))| (*number, *blob)));
        let accepted = partition.run(complete(upload, &listed)).is_ok();
        if !parts.is_empty() && self.open.remove(&upload).is_some() {
            self.drop_version(partition);
            self.version = Some((upload, parts.clone()));
        }
        assert_eq!(accepted, self.version == Some((upload, parts)));
    }

    fn flush(&mut self, partition: &mut TestPartition) {
        partition.apply_ok(empty_container(9));
        self.open.clear();
        self.drop_version(partition);
    }

    fn drop_version(&mut self, partition: &TestPartition) {
        self.dropped.extend(self.version.take().map(|(_, parts)| (partition.time + 1000, parts)));
    }

    fn wait(&mut self, partition: &mut TestPartition, micros: u64) {
        partition.time += micros;
        self.dropped.retain(|(due, _)| *due > partition.time);
        partition.remove_orphan_parts();
        assert_eq!(partition.blobs_queued_for_deletion(), &self.stored - &self.needed_blobs());
    }

    fn needed_blobs(&self) -> BTreeSet<BlobId> {
        let read = self
            .version
            .iter()
            .map(|entry| &entry.1)
            .chain(self.dropped.iter().map(|entry| &entry.1));
        self.open.values().chain(read).flat_map(blobs).collect()
    }

    fn compare(&self, partition: &TestPartition) {
        let (view, id, name) = (&partition.memory, &container(), &object());
        for upload in &self.begun {
            let listed = read::list_parts(view, id, name, upload, 0, 9).ok().map(|page| {
                let parts = Parts::from_iter(
                    page.parts.iter().map(|part| (part.number, (part.blob, part.size))),
                );
                assert_eq!(
                    (page.upload.parts as usize, page.upload.bytes),
                    (parts.len(), bytes(&parts))
                );
                parts
            });
            assert_eq!(listed.as_ref(), self.parts(*upload));
        }
        let version = self.version.as_ref().map(|(_, parts)| parts);
        let located = read::locate(view, id, name, None).ok();
        let located =
            located.map(|object| Vec::from_iter(object.extents().iter().map(|extent| extent.blob)));
        assert_eq!(located, version.map(|parts| blobs(parts).collect()));
        assert_eq!(
            partition.quota_bytes(),
            (version.map_or(0, bytes), self.open.values().map(bytes).sum())
        );
        let mut referenced = BTreeSet::new();
        for (volume, chunk) in read::referenced_chunks(view).unwrap() {
            assert_eq!(read::find_chunk(view, &chunk).unwrap(), Some(volume));
            referenced.insert(chunk.blob);
        }
        assert!(referenced.is_superset(&self.needed_blobs()));
        assert_eq!(partition.blobs_queued_for_deletion(), &self.stored - &referenced);
    }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(64))]

    #[test]
    fn uploads_match_a_model_of_plain_maps(steps in prop::collection::vec((0..22u8, 0..2usize, any::<u8>()), 0..80)) {
        let mut partition = TestPartition::at_highest_level(Versioning::Suspended);
        let mut expected = UploadsModel::default();
        for step in steps {
            expected.step(&mut partition, step);
            expected.compare(&partition);
        }
        expected.flush(&mut partition);
        expected.wait(&mut partition, 1000);
        prop_assert!(!partition.has_upload_records());
        prop_assert!(partition.memory.0.keys().all(|key| key[0] != RecordKind::Owner as u8));
    }
}
