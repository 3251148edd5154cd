//! The fragmented packs of one partition, and when to compact them. No I/O.
//!
//! A pack is *fragmented* if it holds data of deleted objects, or is small. A periodic *review* lists these packs.
//!
//! | a pack | is compacted |
//! |---|---|
//! | less than half in use (*sparse*) | at twice the age at which it became sparse, but within `sparse_wait` |
//! | with a deleted object | after `removed_wait` |
//! | with less than half of `pack_bytes` in use (*thin*) | into a new pack that already has as much data |
//! | with an eighth unused, while the volumes are full | immediately, into the volumes' reserved space |
//!
//! The first rule lets objects that expire together do so without being moved. The third doubles the size of an
//! object's pack with each move. Packs are merged only if they were
//! written with the same definition of their policy.

use crate::{
    blobs::policy_of,
    config::{Config, MIN_WEIGHT},
};
use meta::packs::{LogTime, StoredPack};
use model::{BlobId, Policy};
use std::collections::BTreeMap;

/// Maximum thin packs that are tracked. The smallest are kept.
const MAX_THIN_PACKS: usize = 1024;

/// Maximum packs that one rule merges into one new pack.
const MAX_SOURCES: usize = 64;

/// A full cluster rewrites packs with at most this many thousandths in use. Others would free too little.
const MAX_REWRITE_PERMILLE: u64 = 875;

/// A pack that is written to free space holds at most `pack_bytes` divided by this, because the reserve may be small.
const RESERVE_PACK_DIVISOR: u64 = 4;

#[derive(Default)]
pub(crate) struct CompactionQueue {
    due: BTreeMap<BlobId, FragmentedPack>,
    thin: BTreeMap<BlobId, FragmentedPack>,
}

struct FragmentedPack {
    policy: Policy,
    weight: u64,
    /// The thousandths of the pack's data that are in use.
    used_permille: u64,
    frees_space: bool,
}

/// Due packs that fit into one new pack.
pub(crate) struct CompactionBatch {
    pub(crate) policy: Policy,
    pub(crate) packs: Vec<BlobId>,
    pub(crate) weight: u64,
    /// Whether the new pack is written to free space, because the volumes were full when the packs were reviewed.
    pub(crate) frees_space: bool,
}

/// The size in bytes of a pack's live objects, without their names, but at least [`MIN_WEIGHT`] per object.
pub(crate) fn weight(pack: &StoredPack) -> u64 {
    pack.usage.bytes.max(u64::from(pack.usage.objects) * MIN_WEIGHT)
}

/// When a pack is due for compaction because of its unused bytes, if it has any.
fn due(config: &Config, pack: &StoredPack) -> Option<LogTime> {
    let sparse = pack.usage.below_half.map(|sparse_at| {
        let twice_as_old = sparse_at + sparse_at.since(pack.created);
        twice_as_old.min(sparse_at + config.sparse_wait)
    });
    let removed = pack.usage.first_removed.map(|since| since + config.removed_wait);
    sparse.into_iter().chain(removed).min()
}

impl CompactionQueue {
    /// Tracks a pack if it is due at `now`, or thin. `is_full` means that the volumes are full.
    pub(crate) fn track(
        &mut self,
        config: &Config,
        pack: &StoredPack,
        now: LogTime,
        is_full: bool,
    ) {
        let (id, weight) = (pack.extent.blob, weight(pack));
        let used_permille = pack.usage.bytes * 1000 / pack.usage.content_bytes.max(1);
        let fragmented = FragmentedPack {
            policy: policy_of(&pack.extent),
            weight,
            used_permille,
            frees_space: is_full,
        };
        self.thin.remove(&id);
        if (is_full && used_permille <= MAX_REWRITE_PERMILLE)
            || due(config, pack).is_some_and(|due| due <= now)
        {
            self.due.insert(id, fragmented);
        } else if weight < config.pack_bytes / 2 {
            self.thin.insert(id, fragmented);
        }
        if self.thin.len() > MAX_THIN_PACKS
            && let Some((&largest, _)) = self.thin.iter().max_by_key(|(_, pack)| pack.weight)
        {
            self.thin.remove(&largest);
        }
    }

    /// Forgets the thin packs with IDs above `after`, up to `last` or the end. A review then adds them again.
    pub(crate) fn forget_thin(&mut self, after: Option<BlobId>, last: Option<BlobId>) {
        self.thin.retain(|id, _| Some(*id) <= after || last.is_some_and(|last| *id > last));
    }

    /// Defers the due packs of a policy to a later review.
    pub(crate) fn postpone(&mut self, policy: &Policy) {
        self.due.retain(|_, pack| pack.policy != *policy);
    }

    pub(crate) fn has_due(&self) -> bool {
        !self.due.is_empty()
    }

    /// Removes and returns the sparsest due pack, and the next ones that can share a new pack with it.
    pub(crate) fn take_due(&mut self, config: &Config) -> Option<CompactionBatch> {
        let mut order: Vec<_> = self.due.iter().collect();
        order.sort_by_key(|(_, pack)| pack.used_permille);
        let ((id, first), others) = order.split_first()?;
        let FragmentedPack { weight, frees_space, .. } = **first;
        let limit = config.pack_bytes / if frees_space { RESERVE_PACK_DIVISOR } else { 1 };
        let mut due = CompactionBatch {
            policy: first.policy.clone(),
            packs: vec![**id],
            weight,
            frees_space,
        };
        for (id, pack) in others {
            let fits = due.packs.len() < MAX_SOURCES && due.weight + pack.weight <= limit;
            if fits && pack.policy == due.policy {
                due.packs.push(**id);
                due.weight += pack.weight;
            }
        }
        self.due.retain(|id, _| !due.packs.contains(id));
        Some(due)
    }

    /// Removes and returns the thin packs that may join a new pack whose expected size is `weight`.
    pub(crate) fn take_thin(
        &mut self,
        config: &Config,
        policy: &Policy,
        mut weight: u64,
    ) -> Vec<BlobId> {
        let thin = self.thin.iter().filter(|(_, pack)| pack.policy == *policy);
        let mut thin: Vec<_> = thin.map(|(id, pack)| (pack.weight, *id)).collect();
        thin.sort_unstable();
        let mut taken = Vec::new();
        for (pack_weight, id) in thin.into_iter().take(MAX_SOURCES) {
            if pack_weight > weight || weight + pack_weight > config.pack_bytes {
                break;
            }
            weight += pack_weight;
            self.thin.remove(&id);
            taken.push(id);
        }
        taken
    }
}

#[cfg(test)]
mod tests;
