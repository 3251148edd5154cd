//! Notices that the metadata has returned to an older copy, by the log entries that the volumes remember.
//!
//! A committed entry is in the log of every later leader. So a leader that lacks one has been rolled back, together
//! with a majority, and the orphan chunks on the volumes may belong to the objects that it has forgotten.
//!
//! With each heartbeat, a chunk server sends the entries that its volumes *remember*. The leader checks them against
//! its log, and responds with newer entries to remember.

use super::Node;
use crate::consensus::{partition::Partition, raft::LogStore};
use futures::future::join_all;
use proto::v1::CommittedEntry;
use std::time::Duration;
use tokio::time::timeout;

/// How long a heartbeat's response waits for a check. The next heartbeat repeats an unfinished one.
const CHECK_TIMEOUT: Duration = Duration::from_millis(400);

/// The result of a check of remembered entries.
#[derive(Default)]
pub(crate) struct RollbackCheck {
    pub is_rolled_back: bool,
    /// The entries that replace the checked ones.
    pub to_remember: Vec<CommittedEntry>,
}

/// The result of the check for one partition.
struct PartitionCheck {
    partition: Partition,
    /// Whether the volumes remember any entry of the partition.
    was_remembered: bool,
    /// Whether the partition's log has all the remembered entries.
    has_all: bool,
}

impl Node {
    /// Checks the entries that a chunk server's volumes remember, for the partitions that this node leads.
    pub(crate) async fn check_remembered(&self, remembered: &[CommittedEntry]) -> RollbackCheck {
        let led = self.partitions.values().filter(|partition| partition.is_leader()).cloned();
        let checks = Vec::from_iter(led.map(|partition| self.check_log_of(partition, remembered)));
        let mut result = RollbackCheck::default();
        for check in join_all(checks).await.into_iter().flatten() {
            result.is_rolled_back |= !check.has_all;
            if self.copies.may_be_given_up() {
                // The metadata that replaces this node's will lack these entries, and that is no rollback.
                continue;
            }
            if !self.copies.is_copying() {
                result.to_remember.extend(check.partition.entry_to_remember());
            } else if check.was_remembered {
                // This single server keeps copies of its data directory on the volumes, and needs no remembered
                // entries: a start replaces rolled-back metadata with the newest copy. That copy may lack the last
                // entries of the log, which a remembered entry would report as a rollback. So an entry of zeros makes
                // the volumes forget theirs.
                let nothing =
                    CommittedEntry { partition: check.partition.id().0, term: 0, index: 0 };
                result.to_remember.push(nothing);
            }
        }
        result
    }

    /// `None` if the check has no result within [`CHECK_TIMEOUT`].
    async fn check_log_of(
        &self,
        partition: Partition,
        remembered: &[CommittedEntry],
    ) -> Option<PartitionCheck> {
        let entries = remembered.iter().filter(|entry| entry.partition == partition.id().0);
        let entries = Vec::from_iter(entries.copied());
        let outcome = timeout(CHECK_TIMEOUT, self.has_entries(&partition, &entries)).await;
        let Ok(Some(has_all)) = outcome else { return None };
        Some(PartitionCheck { partition, was_remembered: !entries.is_empty(), has_all })
    }

    /// Whether a partition's log has all `entries`, or has purged them. `None` if this replica cannot know.
    async fn has_entries(&self, partition: &Partition, entries: &[CommittedEntry]) -> Option<bool> {
        let applied = partition.last_applied()?;
        // An applied entry of the latest applied term needs no look-up in the log.
        let is_of_applied_term =
            |entry: &&CommittedEntry| entry.term == applied.term && entry.index <= applied.index;
        for entry in entries.iter().filter(|entry| !is_of_applied_term(entry)) {
            // Only a confirmed leader is sure to have every committed entry.
            drop(partition.linearizable_view().await.ok()?);
            let log = LogStore::new(self.id.0, entry.partition, self.wal.clone());
            let term = log.term_at(entry.index).await.ok()?;
            let is_purged = log.purged().is_some_and(|purged| entry.index <= purged);
            if term != Some(entry.term) && !is_purged {
                // A replica that was discarded meanwhile has lost its log, which proves nothing.
                return if partition.is_closed() { None } else { Some(false) };
            }
        }
        Some(true)
    }
}
