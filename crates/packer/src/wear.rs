//! The worn packs of one partition, and when they are emptied. No I/O.
//!
//! | a pack | is emptied |
//! |---|---|
//! | with less than half in use | when it is twice as old as it was then, after `sparse_wait` at most |
//! | from which a content was removed | after `removed_wait` |
//! | with less than half of `pack_bytes` in use (*thin*) | into a new pack that has as much already |
//!
//! The first rule lets contents that expire together do so without being moved. By the last one a content's
//! pack doubles with each move. Times are log time in microseconds.

use crate::config::{Config, MIN_WEIGHT, after};
use meta::packs::StoredPack;
use model::{BlobId, PolicyName};
use std::collections::BTreeMap;

/// Most thin packs that are remembered. The smallest are kept.
const MAX_THIN: usize = 1024;

/// Most packs that one rule empties into one new pack.
const MAX_SOURCES: usize = 64;

#[derive(Default)]
pub(crate) struct Wear {
    due: BTreeMap<BlobId, Worn>,
    thin: BTreeMap<BlobId, Worn>,
}

struct Worn {
    policy: PolicyName,
    weight: u64,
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
    /// Remembers a pack that is due at `now`, or thin.
    pub(crate) fn note(&mut self, config: &Config, pack: &StoredPack, now: u64) {
        let weight = pack.used.bytes.max(u64::from(pack.used.contents) * MIN_WEIGHT);
        let (id, worn) = (pack.extent.blob, Worn { policy: pack.extent.policy.clone(), weight });
        self.thin.remove(&id);
        if due(config, pack).is_some_and(|due| due <= now) {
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
    pub(crate) fn postpone(&mut self, policy: &PolicyName) {
        self.due.retain(|_, pack| pack.policy != *policy);
    }

    pub(crate) fn has_due(&self) -> bool {
        !self.due.is_empty()
    }

    /// Takes due packs of one policy that fit into one pack, and tells their weight.
    pub(crate) fn take_due(&mut self, config: &Config) -> Option<(PolicyName, Vec<BlobId>, u64)> {
        let (first, Worn { policy, mut weight }) = self.due.pop_first()?;
        let mut taken = vec![first];
        self.due.retain(|id, pack| {
            let fits = taken.len() < MAX_SOURCES && weight + pack.weight <= config.pack_bytes;
            let joins = fits && pack.policy == policy;
            if joins {
                taken.push(*id);
                weight += pack.weight;
            }
            !joins
        });
        Some((policy, taken, weight))
    }

    /// Takes the thin packs that go into a new pack which has `weight` so far.
    pub(crate) fn take_thin(
        &mut self,
        config: &Config,
        policy: &PolicyName,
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
