//! The worn packs of one partition, and when they are emptied. No I/O.
//!
//! | a pack | is emptied |
//! |---|---|
//! | with less than half in use | when it is twice as old as it was then, after `sparse_wait` at most |
//! | from which a content was removed | after `removed_wait` |
//! | with less than half of `pack_bytes` in use (*thin*) | into a new pack that has as much already |
//! | with an eighth unused, while the volumes are full | at once, into their reserve |
//!
//! The first rule lets contents that expire together do so without being moved. By the third a content's
//! pack doubles with each move. Times are log time in microseconds. Packs share a new one only if they
//! were written with the same definition of their policy.

use crate::{
    blobs::policy_of,
    config::{Config, MIN_WEIGHT, after},
};
use meta::packs::StoredPack;
use model::{BlobId, Policy};
use std::collections::BTreeMap;

/// Most thin packs that are remembered. The smallest are kept.
const MAX_THIN: usize = 1024;

/// Most packs that one rule empties into one new pack.
const MAX_SOURCES: usize = 64;

/// A full store rewrites packs with at most so many thousandths in use. Others would free too little.
const WORTH_REWRITING: u64 = 875;

/// The part of `pack_bytes` up to which packs share one that makes room. The reserve may be small.
const ROOM_PART: u64 = 4;

#[derive(Default)]
pub(crate) struct Wear {
    due: BTreeMap<BlobId, Worn>,
    thin: BTreeMap<BlobId, Worn>,
}

struct Worn {
    policy: Policy,
    weight: u64,
    /// Thousandths of its contents' bytes that are in use.
    share: u64,
    makes_room: bool,
}

/// Due packs that fit into one new pack.
pub(crate) struct Due {
    pub(crate) policy: Policy,
    pub(crate) packs: Vec<BlobId>,
    pub(crate) weight: u64,
    /// Whether the volumes were full when the packs were reviewed.
    pub(crate) makes_room: bool,
}

/// The bytes that the contents in use count as, without their names.
pub(crate) fn weight(pack: &StoredPack) -> u64 {
    pack.used.bytes.max(u64::from(pack.used.contents) * MIN_WEIGHT)
}

/// When a pack is emptied for its unused bytes, if it has any.
fn due(config: &Config, pack: &StoredPack) -> Option<u64> {
    let sparse = pack.used.below_half.map(|since| {
        let twice_as_old = since.saturating_add(since.saturating_sub(pack.created));
        twice_as_old.min(after(since, config.sparse_wait))
    });
    let removed = pack.used.first_removed.map(|since| after(since, config.removed_wait));
    sparse.into_iter().chain(removed).min()
}

impl Wear {
    /// Remembers a pack that is due at `now`, or thin. `is_full` tells of the volumes.
    pub(crate) fn note(&mut self, config: &Config, pack: &StoredPack, now: u64, is_full: bool) {
        let (id, weight) = (pack.extent.blob, weight(pack));
        let share = pack.used.bytes * 1000 / pack.used.content_bytes.max(1);
        let worn = Worn { policy: policy_of(&pack.extent), weight, share, makes_room: is_full };
        self.thin.remove(&id);
        if (is_full && share <= WORTH_REWRITING) || due(config, pack).is_some_and(|due| due <= now)
        {
            self.due.insert(id, worn);
        } else if weight < config.pack_bytes / 2 {
            self.thin.insert(id, worn);
        }
        if self.thin.len() > MAX_THIN
            && let Some((&largest, _)) = self.thin.iter().max_by_key(|(_, pack)| pack.weight)
        {
            self.thin.remove(&largest);
        }
    }

    /// Forgets the thin packs with ids behind `after`, up to `last` or the end: a review notes them anew.
    pub(crate) fn forget_thin(&mut self, after: Option<BlobId>, last: Option<BlobId>) {
        self.thin.retain(|id, _| Some(*id) <= after || last.is_some_and(|last| *id > last));
    }

    /// Leaves the due packs of a policy to a later review.
    pub(crate) fn postpone(&mut self, policy: &Policy) {
        self.due.retain(|_, pack| pack.policy != *policy);
    }

    pub(crate) fn has_due(&self) -> bool {
        !self.due.is_empty()
    }

    /// Takes the sparsest due pack, and the next ones that can share a new pack with it.
    pub(crate) fn take_due(&mut self, config: &Config) -> Option<Due> {
        let mut order: Vec<_> = self.due.iter().collect();
        order.sort_by_key(|(_, pack)| pack.share);
        let ((id, first), others) = order.split_first()?;
        let Worn { weight, makes_room, .. } = **first;
        let most = config.pack_bytes / if makes_room { ROOM_PART } else { 1 };
        let mut due = Due { policy: first.policy.clone(), packs: vec![**id], weight, makes_room };
        for (id, pack) in others {
            let fits = due.packs.len() < MAX_SOURCES && due.weight + pack.weight <= most;
            if fits && pack.policy == due.policy {
                due.packs.push(**id);
                due.weight += pack.weight;
            }
        }
        self.due.retain(|id, _| !due.packs.contains(id));
        Some(due)
    }

    /// Takes the thin packs that may join a new pack which is expected to have `weight`.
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
        for (more, id) in thin.into_iter().take(MAX_SOURCES) {
            if more > weight || weight + more > config.pack_bytes {
                break;
            }
            weight += more;
            self.thin.remove(&id);
            taken.push(id);
        }
        taken
    }
}

#[cfg(test)]
mod tests;
