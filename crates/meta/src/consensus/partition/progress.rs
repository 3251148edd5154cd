//! Detects a *stalled* replica: one for which entries, commands or reads wait, while none of them completes.

use super::Partition;
use crate::consensus::raft::applied_sequence;
use diagnosis::StallDetector;
use parking_lot::Mutex;
use std::{
    sync::{
        Arc,
        atomic::{AtomicBool, AtomicU64, Ordering::Relaxed},
    },
    time::Duration,
};
use tokio::task::JoinHandle;

/// How long a stalled replica yields leadership. Each check renews this time.
const YIELD_TIME: Duration = Duration::from_secs(3);

/// With fewer voters, no other replica can be elected without this one.
const MIN_VOTERS: usize = 3;

/// The work that waits for a replica.
#[derive(Default)]
pub(super) struct ReplicaProgress {
    /// Counts the commands that wait for their results: each holds a clone.
    pub(super) commands: Arc<()>,
    /// Counts the reads that wait for a quorum: each holds a clone.
    pub(super) reads: Arc<()>,
    pub(super) confirmed_reads: AtomicU64,
    detectors: Mutex<Detectors>,
    is_stalled: AtomicBool,
    has_own_stall: AtomicBool,
}

#[derive(Default)]
struct Detectors {
    /// For committed entries that are not applied yet.
    entries: StallDetector,
    commands: StallDetector,
    reads: StallDetector,
    /// For an empty call to Raft. If Raft itself is stuck, its metrics show no waiting entries.
    pings: StallDetector,
    ping: Option<JoinHandle<()>>,
    answered_pings: u64,
}

impl Partition {
    /// Whether work waits for this replica, and none of it completes.
    pub fn is_stalled(&self) -> bool {
        self.inner.progress.is_stalled.load(Relaxed)
    }

    /// Whether this replica has stopped applying its log, or its Raft is stuck. A lost majority is no such stall: it
    /// only makes commands and reads wait.
    pub fn has_own_stall(&self) -> bool {
        self.inner.progress.has_own_stall.load(Relaxed)
    }

    /// Checks for a stall; called once a second. If the cause is in this replica, it lets another one lead.
    pub fn check_progress(&self) {
        let progress = &self.inner.progress;
        let mut detectors = progress.detectors.lock();
        let are_entries_stalled = self.check_entries(&mut detectors);
        let is_raft_stalled = self.check_ping(&mut detectors);
        let are_callers_stalled = self.check_callers(&mut detectors);
        let has_own_stall = are_entries_stalled || is_raft_stalled;
        progress.has_own_stall.store(has_own_stall, Relaxed);
        if has_own_stall && self.voter_count() >= MIN_VOTERS {
            self.yield_for(YIELD_TIME);
        }
        let is_stalled = has_own_stall || are_callers_stalled;
        let was_stalled = progress.is_stalled.swap(is_stalled, Relaxed);
        if is_stalled && !was_stalled {
            tracing::error!(
                partition = %self.id(), are_entries_stalled, is_raft_stalled, are_callers_stalled,
                "the partition is stalled: work waits, and none completes"
            );
        } else if was_stalled && !is_stalled {
            tracing::info!(partition = %self.id(), "the partition is no longer stalled");
        }
    }

    /// Returns whether committed entries wait, and none is applied.
    fn check_entries(&self, detectors: &mut Detectors) -> bool {
        let applied = *self.inner.replica.applied.borrow();
        let is_behind = self.metrics().local_committed.is_some_and(|id| id.index > applied);
        // While a snapshot is being installed, the store has no applied sequence and the applied index stands still.
        // The store's size then shows the progress.
        let is_installing =
            is_behind && !self.is_leader() && applied_sequence(&*self.local_view()).is_none();
        let progress = if is_installing { self.store().size() } else { applied };
        detectors.entries.check(is_behind, progress)
    }

    /// Returns whether Raft has stopped answering an empty call. Starts the next call once the last one is answered.
    fn check_ping(&self, detectors: &mut Detectors) -> bool {
        if detectors.ping.take_if(|ping| ping.is_finished()).is_some() {
            detectors.answered_pings += 1;
        }
        // A leader needs no ping: if its Raft is stuck, its commands and reads stall.
        if detectors.ping.is_none() && !self.is_leader() {
            let raft = self.raft().clone();
            detectors.ping =
                Some(tokio::spawn(async move { drop(raft.with_raft_state(|_| ()).await) }));
        }
        detectors.pings.check(detectors.ping.is_some(), detectors.answered_pings)
    }

    /// Returns whether this replica leads, and its commands or its reads wait while none completes.
    fn check_callers(&self, detectors: &mut Detectors) -> bool {
        let ReplicaProgress { commands, reads, confirmed_reads, .. } = &self.inner.progress;
        let applied = *self.inner.replica.applied.borrow();
        let do_commands_wait = Arc::strong_count(commands) > 1;
        let are_commands_stalled = detectors.commands.check(do_commands_wait, applied);
        let do_reads_wait = Arc::strong_count(reads) > 1;
        let are_reads_stalled = detectors.reads.check(do_reads_wait, confirmed_reads.load(Relaxed));
        self.is_leader() && (are_commands_stalled || are_reads_stalled)
    }
}
