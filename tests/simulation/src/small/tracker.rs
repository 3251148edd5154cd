//! Tracks the small objects across log entries, and packs from their first chunk on. Counts the stages that
//! they reach, and verifies each new location.

use super::blobs::{self, DurableChunkReader};
use crate::{
    invariant::{Invariant, pack_usage, small_data},
    stage::Stage,
};
use bytes::Bytes;
use kvstore::Read;
use model::{BlobId, ContainerId, Extent, Lock, PACKS_ACCOUNT, Properties, SmallPlace, Version};
use state::{
    Failure,
    read::{self, SmallObjectInfo},
};
use std::collections::{BTreeMap, BTreeSet};
use stripe::StoredFooter;

/// A pack that is not committed within this time counts as abandoned.
const WRITING_MICROS: u64 = 500_000;

/// Versions are log times, so they are unique within a container.
type Key = (ContainerId, Version);

/// The small objects and packs as of the last log entry.
#[derive(Default)]
pub struct SmallObjectTracker {
    objects: BTreeMap<Key, SmallObjectInfo>,
    attributes: BTreeMap<Key, (Lock, Properties)>,
    packs: BTreeMap<BlobId, Extent>,
    /// The keys of `objects` and of `packs`, by partition.
    by_partition: BTreeMap<String, (Vec<Key>, Vec<BlobId>)>,
    /// All packs that were ever committed.
    stored: BTreeSet<BlobId>,
    uncommitted: BTreeMap<BlobId, UncommittedPack>,
    /// Packs that must be verified again.
    changed_packs: BTreeSet<BlobId>,
    /// Packs that a scenario has destroyed.
    lost_packs: BTreeSet<BlobId>,
    /// How often each stage was reached.
    pub reached: BTreeMap<Stage, u64>,
}

/// A pack that is not committed.
#[derive(Default)]
struct UncommittedPack {
    files: Vec<Option<Bytes>>,
    /// The objects in the pack. They are read from the pack's own directory, once a quorum of its chunks is written.
    objects: Vec<Key>,
    written_micros: u64,
}

impl SmallObjectTracker {
    /// Counts a stage.
    pub fn reach(&mut self, stage: Stage) {
        *self.reached.entry(stage).or_default() += 1;
    }

    /// Records that a file of this blob has changed, or with `None`, of any blob.
    pub fn mark_changed(&mut self, blob: Option<BlobId>) {
        self.changed_packs
            .extend(self.packs.keys().filter(|id| blob.is_none_or(|blob| blob == **id)));
    }

    /// Records the packs that cannot be decoded as destroyed.
    pub fn excuse_lost(&mut self, durable: DurableChunkReader<'_>) {
        let lost = self.packs.values().filter(|pack| blobs::read(pack, durable).is_none());
        self.lost_packs.extend(lost.map(|pack| pack.blob));
    }

    /// Verifies the packs whose files, chunk maps or objects have changed. Returns the violations.
    pub fn verify(&mut self, durable: DurableChunkReader<'_>) -> Vec<String> {
        self.changed_packs.retain(|id| !self.lost_packs.contains(id));
        let check =
            |id| small_data::check_packed(self.packs.get(&id)?, self.objects.values(), durable);
        std::mem::take(&mut self.changed_packs).into_iter().filter_map(check).collect()
    }

    /// Handles a new chunk file. Packs with several metachunks are tracked only once they are committed.
    pub fn chunk_written(&mut self, file: Bytes, now: u64) {
        let Ok((footer, _)) = StoredFooter::parse(&file) else { return };
        let StoredFooter { origin, method, length, position, metachunk: 0, .. } = footer else {
            return;
        };
        if footer.account.as_str() != PACKS_ACCOUNT || self.stored.contains(&origin) {
            return;
        }
        let mut pending_pack = self.uncommitted.remove(&origin).unwrap_or_default();
        pending_pack.files.resize(method.width(), None);
        pending_pack.files[usize::from(position)] = Some(file);
        if pending_pack.objects.is_empty()
            && pending_pack.files.iter().flatten().count() >= method.quorum()
            && let Some(stored) = blobs::decode(method, length, &pending_pack.files)
            && let Some(pack) = blobs::decompress(footer.frames, stored, 0..u64::MAX)
            && let Ok(directory) = packer::format::directory(&pack)
        {
            let keys = directory
                .iter()
                .map(|entry| (ContainerId::of(&entry.account, &entry.container), entry.version));
            (pending_pack.objects, pending_pack.written_micros) = (keys.collect(), now);
            self.pack_written(&pending_pack.objects);
        }
        self.uncommitted.insert(origin, pending_pack);
    }

    fn pack_written(&mut self, small_objects: &[Key]) {
        self.reach(Stage::PackWritten);
        for key in small_objects {
            match self.objects.get(key).map(|small_object| small_object.at.location) {
                None => self.reach(Stage::RemovedDuringPacking),
                Some(SmallPlace::Packed { .. }) => self.reach(Stage::Compacting),
                Some(_) if self.is_in_uncommitted_pack(key, 0) => self.reach(Stage::InTwoPacks),
                Some(_) => {}
            }
        }
    }

    fn is_in_uncommitted_pack(&self, key: &Key, since: u64) -> bool {
        self.uncommitted.values().any(|pending_pack| {
            pending_pack.written_micros >= since && pending_pack.objects.contains(key)
        })
    }

    /// Handles a log entry that changed these keys. Returns the violations.
    pub fn on_log_entry(
        &mut self,
        partition: &str,
        view: &dyn Read,
        keys: &[Vec<u8>],
        now: u64,
        durable: DurableChunkReader<'_>,
    ) -> Result<Vec<(Invariant, String)>, Failure> {
        let small_objects = read::small_objects(view)?.into_iter();
        let small_objects: BTreeMap<_, _> = small_objects
            .map(|small_object| {
                ((small_object.at.container, small_object.at.version), small_object)
            })
            .collect();
        let (old_objects, old_packs) = self.by_partition.remove(partition).unwrap_or_default();
        let before: BTreeMap<_, _> =
            old_objects.iter().filter_map(|key| self.objects.remove_entry(key)).collect();
        let current = Vec::from_iter(small_objects.keys().copied());
        self.objects.extend(small_objects);
        let (mut faults, since) = (Vec::new(), now.saturating_sub(WRITING_MICROS));
        for (key, old) in &before {
            match self.objects.get(key) {
                // A session replaces the data of a version that was resized at the source.
                _ if read::container_role(view, &key.0)?.replica => {}
                Some(new) => faults.extend(small_data::check_unchanged(old, new)),
                None => faults.extend(self.removed_or_unpacked(view, old, since, durable)),
            }
        }
        self.follow_moves(&before, &current);
        self.follow_attributes(view, keys, since);
        let packs = self.follow_packs(view, &old_packs)?;
        faults.extend(
            current
                .iter()
                .find_map(|key| small_data::check_record(view, &self.objects[key], &self.packs)),
        );
        self.by_partition.insert(partition.to_owned(), (current, packs));
        faults.extend(self.verify(durable));
        let faults = faults.into_iter().map(|fault| (Invariant::SmallData, fault));
        Ok(faults
            .chain(pack_usage::check(view).map(|fault| (Invariant::PackUsage, fault)))
            .collect())
    }

    /// Handles an object that was removed or unpacked. If it was unpacked, checks its new chunks.
    fn removed_or_unpacked(
        &mut self,
        view: &dyn Read,
        old: &SmallObjectInfo,
        since: u64,
        durable: DurableChunkReader<'_>,
    ) -> Option<String> {
        let at = &old.at;
        if let Ok(object) = read::locate(view, &at.container, &at.object, Some(at.version))
            && let [extent, ..] = object.extents()
        {
            self.reach(Stage::Unpacked);
            return small_data::check_unpacked(old, extent, durable);
        }
        if self.is_in_uncommitted_pack(&(at.container, at.version), since) {
            self.reach(Stage::RemovedDuringPacking);
        }
        self.reach(match at.location {
            SmallPlace::Waiting { .. } => Stage::RemovedInline,
            SmallPlace::Packed { .. } => Stage::RemovedPacked,
        });
        None
    }

    fn follow_moves(&mut self, before: &BTreeMap<Key, SmallObjectInfo>, current: &[Key]) {
        for key in current {
            let new = &self.objects[key];
            let stage = match before.get(key).map(|old| old.at.location) {
                Some(place) if place == new.at.location => continue,
                None => Stage::Inline,
                Some(SmallPlace::Waiting { .. }) => Stage::Packed,
                Some(SmallPlace::Packed { .. }) => Stage::Moved,
            };
            *self.reached.entry(stage).or_default() += 1;
            if let SmallPlace::Packed { pack, .. } = new.at.location {
                self.changed_packs.insert(pack);
            }
        }
    }

    fn follow_attributes(&mut self, view: &dyn Read, keys: &[Vec<u8>], since: u64) {
        for (key, SmallObjectInfo { at, .. }) in &self.objects {
            // The key of a version record ends with the inverted version.
            if keys.iter().any(|changed| changed.ends_with(&(!at.version.0).to_be_bytes()))
                && let Ok(info) =
                    read::show_object(view, &at.container, &at.object, Some(at.version))
                && let Some(old) = self.attributes.insert(*key, (info.entry.lock, info.properties))
                && old != self.attributes[key]
                && self.is_in_uncommitted_pack(key, since)
            {
                *self.reached.entry(Stage::ChangedDuringPacking).or_default() += 1;
            }
        }
    }

    /// Replaces the `old` packs of a partition with its current ones, and returns those.
    fn follow_packs(&mut self, view: &dyn Read, old: &[BlobId]) -> Result<Vec<BlobId>, Failure> {
        let mut before: BTreeMap<_, _> =
            old.iter().filter_map(|id| self.packs.remove_entry(id)).collect();
        let mut current = Vec::new();
        for pack in read::packs(view, None, usize::MAX)? {
            let id = pack.extent.blob;
            if before.remove(&id).is_some_and(|old| old != pack.extent) {
                self.reach(Stage::PackRepaired);
                self.changed_packs.insert(id);
            }
            let written_objects = self.uncommitted.remove(&id).unwrap_or_default().objects;
            let alive = written_objects.iter().filter(|key| self.objects.contains_key(key));
            if alive.count() > pack.usage.objects as usize {
                self.reach(Stage::PackPartlyStored);
            }
            current.push(id);
            self.stored.insert(id);
            self.packs.insert(id, pack.extent);
        }
        before.keys().for_each(|_| self.reach(Stage::PackDiscarded));
        Ok(current)
    }
}
