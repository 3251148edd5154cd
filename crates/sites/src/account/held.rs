//! Decides which identities are sent early, so that their new rights wait for the queued changes of objects.

use super::job::{AccountJob, Result};
use client::{ContainerName, admin::ReplicationStatus, types::Hash};
use model::sites::{SharedName, account_remote};
use std::collections::{BTreeMap, BTreeSet};

/// The changes of objects that the replica lacks.
pub enum Backlog {
    /// The replica may have objects that no rule covers: those of a deleted bucket, of a stopped rule, or from the time
    /// when it was the source.
    Unknown,
    /// The buckets that are behind.
    Buckets(Vec<ReplicationStatus>),
}

impl Backlog {
    /// Reads the state of the mirrored buckets. The last pass has left `with_rules` with a rule.
    pub async fn read(job: &AccountJob, with_rules: &[ContainerName]) -> Result<Self> {
        let mut sources = job.client.list_replications(Some(&job.mirror.account)).await?.sources;
        sources.retain(|it| account_remote(&it.rule.remote).is_some());
        let names = BTreeSet::from_iter(sources.iter().map(|status| &status.container));
        if !with_rules.iter().all(|name| names.contains(name)) {
            return Ok(Self::Unknown);
        }
        sources.retain(|it| it.behind_since.is_some());
        Ok(Self::Buckets(sources))
    }

    /// Whether the replica lacks nothing.
    pub fn is_empty(&self) -> bool {
        matches!(self, Self::Buckets(behind) if behind.is_empty())
    }

    /// The date at which the backlog was read.
    pub fn date(&self) -> Option<u64> {
        let Self::Buckets(behind) = self else { return None };
        behind.iter().map(|status| status.date).max()
    }

    fn is_after(&self, date: u64) -> bool {
        let Self::Buckets(behind) = self else { return false };
        behind.iter().all(|status| status.complete_up_to.is_some_and(|up_to| up_to > date))
    }
}

/// The items of which the replica has only the restrictions. Each has its digest, and a date after its change.
#[derive(Default)]
pub struct Held {
    items: BTreeMap<SharedName, (Hash, u64)>,
    /// Whether the last call of `identities::send` left any right unsent, also one without a date.
    pub is_waiting: bool,
    /// Whether it did so because the backlog was [unknown](Backlog::Unknown).
    pub waits_for_rules: bool,
}

impl Held {
    /// Forgets the items that have changed since they were sent.
    pub fn retain_unchanged(&mut self, digests: &BTreeMap<SharedName, Hash>) {
        self.items.retain(|name, (digest, _)| digests.get(name) == Some(digest));
    }

    /// Whether the item was sent, and the replica still lacks earlier changes of objects.
    pub fn must_wait(&self, name: &SharedName, backlog: &Backlog) -> bool {
        self.items.get(name).is_some_and(|(_, date)| !backlog.is_after(*date))
    }

    /// Removes an item that need not wait any longer, and returns whether it has waited.
    pub fn release(&mut self, name: &SharedName) -> bool {
        self.items.remove(name).is_some()
    }

    /// Records an item until the replica has all changes up to `date`. An item that is waiting keeps its date.
    pub fn insert(&mut self, name: SharedName, digest: Hash, date: u64) {
        self.items.entry(name).or_insert((digest, date));
    }
}
