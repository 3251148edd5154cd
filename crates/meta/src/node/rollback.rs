//! Notices that the metadata has returned to an older copy, by the log entries that the volumes remember.
//!
//! A committed entry is in the log of every later leader. So a leader that lacks one has been rolled back, together
//! with a majority, and the orphan chunks on the volumes may belong to the objects that it has forgotten.

use super::Node;
use crate::consensus::{partition::Partition, raft::LogStore};
use futures::future::join_all;
use proto::v1::CommittedEntry;
use std::time::Duration;

/// How long a heartbeat's response waits for a check. The next heartbeat repeats an unfinished one.
const CHECK_TIMEOUT: Duration = Duration::from_millis(400);

/// The result of a check of remembered entries.
#[derive(Default)]
pub(crate) struct RollbackCheck {
    pub is_rolled_back: bool,
    /// The entries that replace the checked ones.
    pub to_remember: Vec<CommittedEntry>,
}

impl Node {
    /// Checks the entries of the partitions that this node leads.
    pub(crate) async fn check_remembered(&self, remembered: &[CommittedEntry]) -> RollbackCheck {
        let check = |partition: Partition| async move {
            let own = remembered.iter().filter(|entry| entry.partition == partition.id().0);
            let own = Vec::from_iter(own.copied());
            let has_all = tokio::time::timeout(CHECK_TIMEOUT, self.has_entries(&partition, &own));
            let has_all = has_all.await.ok()??;
            Some((partition, has_all, !own.is_empty()))
        };
        let led = self.partitions.values().filter(|partition| partition.is_leader()).cloned();
        let checked = join_all(Vec::from_iter(led.map(check))).await;
        let mut result = RollbackCheck::default();
        for (partition, has_all, was_remembered) in checked.into_iter().flatten() {
            result.is_rolled_back |= !has_all;
            let nothing = CommittedEntry { partition: partition.id().0, term: 0, index: 0 };
            // Copies undo a rollback by themselves, and their takeover gives up the last second on purpose.
            if self.copies.is_copying() {
                result.to_remember.extend(was_remembered.then_some(nothing));
            } else {
                result.to_remember.extend(partition.entry_to_remember());
            }
        }
        result
    }

    /// `None` if this replica cannot know.
    async fn has_entries(&self, partition: &Partition, entries: &[CommittedEntry]) -> Option<bool> {
        let applied = partition.last_applied()?;
        let is_of_applied_term =
            |entry: &&CommittedEntry| entry.term == applied.term && entry.index <= applied.index;
        for entry in entries.iter().filter(|entry| !is_of_applied_term(entry)) {
            drop(partition.linearizable_view().await.ok()?);
            let log = LogStore::new(self.id.0, entry.partition, self.wal.clone());
            let term = log.term_at(entry.index).await.ok()?;
            let is_purged = log.purged().is_some_and(|purged| entry.index <= purged);
            if term != Some(entry.term) && !is_purged {
                return (!partition.is_closed()).then_some(false);
            }
        }
        Some(true)
    }
}
