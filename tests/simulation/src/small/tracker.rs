//! Follows the small contents of a partition from log entry to log entry, and packs from their first
//! chunk on. It counts their stages, and has each new place checked.

use super::{
    Stage,
    blobs::{self, Durable},
};
use crate::invariant::{Invariant, placed, used};
use bytes::Bytes;
use layout::Footer;
use model::{BlobId, ContainerId, Extent, Lock, PACKS_ACCOUNT, Properties, SmallPlace, Version};
use state::{
    Failure,
    read::{self, SmallContent},
};
use std::collections::{BTreeMap, BTreeSet};
use store::Read;

/// A pack that is not stored after so long counts as broken off.
const WRITING_MICROS: u64 = 500_000;

/// Versions are times of the log, so a container has each once.
type Key = (ContainerId, Version);

/// The small contents and packs as of the last log entry.
#[derive(Default)]
pub struct Trail {
    contents: BTreeMap<Key, SmallContent>,
    attributes: BTreeMap<Key, (Lock, Properties)>,
    packs: BTreeMap<BlobId, Extent>,
    /// Packs that were ever stored.
    stored: BTreeSet<BlobId>,
    drafts: BTreeMap<BlobId, Draft>,
    /// Packs that must be read again.
    doubted: BTreeSet<BlobId>,
    /// How often each stage was reached.
    pub reached: BTreeMap<Stage, u64>,
}

/// A pack that is not stored.
#[derive(Default)]
struct Draft {
    files: Vec<Option<Bytes>>,
    /// From its directory, once a quorum of its chunks is written.
    contents: Vec<Key>,
    written_micros: u64,
}

impl Trail {
    /// Counts a stage.
    pub fn reach(&mut self, stage: Stage) {
        *self.reached.entry(stage).or_default() += 1;
    }

    /// A file of this blob has changed; of any blob, with `None`.
    pub fn doubt(&mut self, blob: Option<BlobId>) {
        self.doubted.extend(self.packs.keys().filter(|id| blob.is_none_or(|blob| blob == **id)));
    }

    /// Reads the packs whose files, tables or contents have changed. Gives the faults.
    pub fn verify(&mut self, durable: Durable<'_>) -> Vec<String> {
        let check = |id| placed::packed(self.packs.get(&id)?, self.contents.values(), durable);
        std::mem::take(&mut self.doubted).into_iter().filter_map(check).collect()
    }

    /// A volume has a new chunk. Packs of several metachunks are followed only once they are stored.
    pub fn chunk_written(&mut self, file: Bytes, now: u64) {
        let Ok((footer, _)) = Footer::parse(&file) else { return };
        let Footer { origin, method, length, position, metachunk: 0, .. } = footer else { return };
        if footer.account.as_str() != PACKS_ACCOUNT || self.stored.contains(&origin) {
            return;
        }
        let mut draft = self.drafts.remove(&origin).unwrap_or_default();
        draft.files.resize(method.width(), None);
        draft.files[usize::from(position)] = Some(file);
        if draft.contents.is_empty()
            && draft.files.iter().flatten().count() >= method.quorum()
            && let Some(pack) = blobs::decode(method, length, &draft.files)
            && let Ok(directory) = packer::format::directory(&pack)
        {
            let keys = directory
                .iter()
                .map(|it| (ContainerId::of(&it.account, &it.container), it.version));
            (draft.contents, draft.written_micros) = (keys.collect(), now);
            self.pack_written(&draft.contents);
        }
        self.drafts.insert(origin, draft);
    }

    fn pack_written(&mut self, contents: &[Key]) {
        self.reach(Stage::PackWritten);
        for key in contents {
            match self.contents.get(key).map(|content| content.at.place) {
                None => self.reach(Stage::RemovedMeanwhile),
                Some(SmallPlace::Packed { .. }) => self.reach(Stage::Emptying),
                Some(_) if self.is_drafted(key, 0) => self.reach(Stage::TakenTwice),
                Some(_) => {}
            }
        }
    }

    fn is_drafted(&self, key: &Key, since: u64) -> bool {
        self.drafts.values().any(|it| it.written_micros >= since && it.contents.contains(key))
    }

    /// A log entry has changed these keys. Gives the faults.
    pub fn applied(
        &mut self,
        view: &dyn Read,
        keys: &[Vec<u8>],
        now: u64,
        durable: Durable<'_>,
    ) -> Result<Vec<(Invariant, String)>, Failure> {
        let contents = read::small_contents(view)?.into_iter();
        let contents = contents.map(|it| ((it.at.container, it.at.version), it)).collect();
        let before = std::mem::replace(&mut self.contents, contents);
        let (mut faults, since) = (Vec::new(), now.saturating_sub(WRITING_MICROS));
        for (key, old) in &before {
            match self.contents.get(key) {
                Some(new) => faults.extend(placed::same(old, new)),
                None => faults.extend(self.left(view, old, since, durable)),
            }
        }
        self.follow_moves(&before);
        self.follow_attributes(view, keys, since);
        self.follow_packs(view)?;
        faults
            .extend(self.contents.values().find_map(|it| placed::recorded(view, it, &self.packs)));
        faults.extend(self.verify(durable));
        let faults = faults.into_iter().map(|fault| (Invariant::Placed, fault));
        Ok(faults.chain(used::check(view).map(|fault| (Invariant::Used, fault))).collect())
    }

    /// A content is small no longer: it was removed or unpacked. Gives the fault of its own chunks.
    fn left(
        &mut self,
        view: &dyn Read,
        old: &SmallContent,
        since: u64,
        durable: Durable<'_>,
    ) -> Option<String> {
        let at = &old.at;
        if let Ok(object) = read::locate(view, &at.container, &at.object, Some(at.version))
            && let [extent, ..] = object.extents()
        {
            self.reach(Stage::Unpacked);
            return placed::unpacked(old, extent, durable);
        }
        if self.is_drafted(&(at.container, at.version), since) {
            self.reach(Stage::RemovedMeanwhile);
        }
        self.reach(match at.place {
            SmallPlace::Waiting { .. } => Stage::RemovedWaiting,
            SmallPlace::Packed { .. } => Stage::RemovedPacked,
        });
        None
    }

    fn follow_moves(&mut self, before: &BTreeMap<Key, SmallContent>) {
        for (key, new) in &self.contents {
            let stage = match before.get(key).map(|old| old.at.place) {
                Some(place) if place == new.at.place => continue,
                None => Stage::Waiting,
                Some(SmallPlace::Waiting { .. }) => Stage::Packed,
                Some(SmallPlace::Packed { .. }) => Stage::Moved,
            };
            *self.reached.entry(stage).or_default() += 1;
            if let SmallPlace::Packed { pack, .. } = new.at.place {
                self.doubted.insert(pack);
            }
        }
    }

    fn follow_attributes(&mut self, view: &dyn Read, keys: &[Vec<u8>], since: u64) {
        for (key, SmallContent { at, .. }) in &self.contents {
            // The key of a head ends with its inverted version.
            if keys.iter().any(|changed| changed.ends_with(&(!at.version.0).to_be_bytes()))
                && let Ok(shown) =
                    read::show_object(view, &at.container, &at.object, Some(at.version))
                && let Some(old) =
                    self.attributes.insert(*key, (shown.entry.lock, shown.properties))
                && old != self.attributes[key]
                && self.is_drafted(key, since)
            {
                *self.reached.entry(Stage::ChangedMeanwhile).or_default() += 1;
            }
        }
    }

    fn follow_packs(&mut self, view: &dyn Read) -> Result<(), Failure> {
        let mut before = std::mem::take(&mut self.packs);
        for pack in read::packs(view, None, usize::MAX)? {
            let id = pack.extent.blob;
            if before.remove(&id).is_some_and(|old| old != pack.extent) {
                self.reach(Stage::PackRepaired);
                self.doubted.insert(id);
            }
            let drafted = self.drafts.remove(&id).unwrap_or_default().contents;
            let alive = drafted.iter().filter(|key| self.contents.contains_key(key));
            if alive.count() > pack.used.contents as usize {
                self.reach(Stage::PackPartlyStored);
            }
            self.stored.insert(id);
            self.packs.insert(id, pack.extent);
        }
        before.keys().for_each(|_| self.reach(Stage::PackDiscarded));
        Ok(())
    }
}
