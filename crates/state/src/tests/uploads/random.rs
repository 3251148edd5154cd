//! Random commands on the uploads of one object, compared with plain maps.

use super::*;
use crate::tests::objects::{flush, remove};
use model::Which;
use proptest::prelude::*;
use std::collections::BTreeMap;

/// Blob and size of parts, by number.
type Parts = BTreeMap<u32, (BlobId, u64)>;

#[derive(Default)]
struct Plain {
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

impl Plain {
    fn step(&mut self, machine: &mut Machine, (kind, back, bits): (u8, usize, u8)) {
        let upload = self.begun.iter().rev().nth(back).copied();
        match (kind, upload) {
            (0..=2, _) | (_, None) => {
                let upload = machine.begin(create());
                self.begun.push(upload);
                self.open.insert(upload, Parts::new());
            }
            (3..=5, Some(upload)) => self.complete(machine, upload, bits),
            (6, Some(upload)) => {
                assert_eq!(machine.run(abort(upload)).is_ok(), self.open.remove(&upload).is_some())
            }
            (7, _) if bits < 64 => self.flush(machine),
            (7, _) => {
                machine.ok(remove(Rules::S3, Which::Current));
                self.drop_version(machine);
            }
            (8..=9, _) => self.wait(machine, u64::from(bits) * 4),
            (_, Some(upload)) => {
                let part = machine.part(upload, u32::from(bits % 4) + 1, u64::from(bits % 3));
                assert_eq!(machine.run(part.clone()).is_ok(), self.open.contains_key(&upload));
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

    fn complete(&mut self, machine: &mut Machine, upload: UploadId, bits: u8) {
        let mut parts = self.parts(upload).cloned().unwrap_or_default();
        parts.retain(|number, _| bits >> number & 3 != 0);
        let listed = Vec::from_iter(parts.iter().map(|(number, (blob, _))| (*number, *blob)));
        let accepted = machine.run(complete(upload, &listed)).is_ok();
        if !parts.is_empty() && self.open.remove(&upload).is_some() {
            self.drop_version(machine);
            self.version = Some((upload, parts.clone()));
        }
        assert_eq!(accepted, self.version == Some((upload, parts)));
    }

    fn flush(&mut self, machine: &mut Machine) {
        machine.ok(flush(9));
        self.open.clear();
        self.drop_version(machine);
    }

    fn drop_version(&mut self, machine: &Machine) {
        self.dropped.extend(self.version.take().map(|(_, parts)| (machine.time + 1000, parts)));
    }

    fn wait(&mut self, machine: &mut Machine, micros: u64) {
        machine.time += micros;
        self.dropped.retain(|(due, _)| *due > machine.time);
        machine.clear_parts();
        assert_eq!(machine.doomed_blobs(), &self.stored - &self.needed());
    }

    fn needed(&self) -> BTreeSet<BlobId> {
        let read = self.version.iter().map(|it| &it.1).chain(self.dropped.iter().map(|it| &it.1));
        self.open.values().chain(read).flat_map(blobs).collect()
    }

    fn compare(&self, machine: &Machine) {
        let (view, id, name) = (&machine.memory, &container(), &object());
        for upload in &self.begun {
            let listed = read::list_parts(view, id, name, upload, 0, 9).ok().map(|page| {
                let parts =
                    Parts::from_iter(page.parts.iter().map(|it| (it.number, (it.blob, it.size))));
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
            located.map(|it| Vec::from_iter(it.extents().iter().map(|extent| extent.blob)));
        assert_eq!(located, version.map(|parts| blobs(parts).collect()));
        assert_eq!(
            machine.charged(),
            (version.map_or(0, bytes), self.open.values().map(bytes).sum())
        );
        let mut named = BTreeSet::new();
        for (volume, chunk) in read::named_chunks(view).unwrap() {
            assert_eq!(read::find_chunk(view, &chunk).unwrap(), Some(volume));
            named.insert(chunk.blob);
        }
        assert!(named.is_superset(&self.needed()));
        assert_eq!(machine.doomed_blobs(), &self.stored - &named);
    }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(64))]

    #[test]
    fn uploads_are_plain_maps(steps in prop::collection::vec((0..22u8, 0..2usize, any::<u8>()), 0..80)) {
        let (mut machine, mut plain) = (Machine::raised(Versioning::Suspended), Plain::default());
        for step in steps {
            plain.step(&mut machine, step);
            plain.compare(&machine);
        }
        plain.flush(&mut machine);
        plain.wait(&mut machine, 1000);
        prop_assert!(!machine.has_traces_of_uploads());
        prop_assert!(machine.memory.0.keys().all(|key| key[0] != Kind::Owner as u8));
    }
}
