//! A replica of one partition: how the rest of the crate proposes commands and reads state.
//!
//! This file has the handle and its view of leadership. Proposals are in `writes`, and consistent views in `reads`.
//!
//! A replica *yields* leadership while it should not lead, for example because its disk hangs or its clock is skewed:
//! it serves no request as leader, and neither sends heartbeats nor starts elections. A replica is *closed* once its
//! partition has left this node. A node's *lag* is how late its timers fire, for lack of processor time.

mod incarnation;
mod progress;
mod reads;
mod writes;

use super::{
    proposals::{CommandLanes, LaneSender, propose_batches},
    raft::{Membership, Raft, SnapshotDir, TypeConfig, address_of},
};
use crate::{
    peers::{admission_state::AdmissionState, connections::PeerConnections, peer_set::PeerSet},
    storage::{
        applied_state::AppliedState,
        copies::CopyGate,
        fence::{self, StorageFence},
        free_space::SpaceMonitor,
        goal_watch::GoalWatch,
        log_time::LogClock,
    },
};
use kvstore::Store;
use model::{Error, ErrorKind, PartitionId, Recovery, Subject, level, rejection::overloaded};
use openraft::{RaftMetrics, ServerState, async_runtime::WatchReceiver};
use proto::v1::CommittedEntry;
use state::LogTime;
use std::{
    future::Future,
    sync::{
        Arc,
        atomic::{AtomicBool, AtomicU64, Ordering},
    },
    time::Duration,
};
use tokio::{
    sync::{Mutex, mpsc, oneshot, watch},
    time::Instant,
};

/// Timeout for a command's quorum, and for a read-index round.
pub const DEADLINE: Duration = Duration::from_secs(10);

/// How long after a leader's last message its followers reject other candidates.
pub const LEASE: Duration = Duration::from_millis(1500);

/// After this long without a message from the leader, its followers start an election.
const MAX_LEADER_SILENCE: Duration = Duration::from_secs(3);

/// Which of a replica's Raft timers run.
#[derive(Clone, Copy, PartialEq, Eq)]
pub struct Timers {
    /// Whether it starts an election when its leader is silent.
    pub elections: bool,
    /// Whether it sends heartbeats while it leads.
    pub heartbeats: bool,
}

/// Why a request to a replica failed.
#[derive(Debug, Clone)]
pub enum RequestError {
    /// The partition rejected the request, or failed.
    Failed(Error),
    /// This replica does not lead; perhaps the one at this address does.
    NotLeader {
        /// Where the leader is thought to be.
        leader: Option<String>,
        /// Whether the command had entered this replica's log. If so, it may still be committed, and a
        /// retry must carry the same request id.
        proposed: bool,
    },
}

impl From<Error> for RequestError {
    fn from(error: Error) -> Self {
        Self::Failed(error)
    }
}

/// For workers, which simply retry.
impl From<RequestError> for Error {
    fn from(request_error: RequestError) -> Self {
        match request_error {
            RequestError::Failed(error) => error,
            RequestError::NotLeader { .. } => {
                Self::indeterminate("another node leads the partition")
            }
        }
    }
}

impl From<state::Failure> for RequestError {
    fn from(failure: state::Failure) -> Self {
        Self::Failed(match failure {
            state::Failure::Rejected(error) => error,
            state::Failure::Fatal(fatal) => fence::read_error(fatal),
        })
    }
}

impl From<kvstore::Error> for RequestError {
    fn from(error: kvstore::Error) -> Self {
        Self::Failed(fence::read_error(error))
    }
}

/// The parts that a replica consists of.
pub struct ReplicaParts {
    /// The Raft instance.
    pub raft: Raft,
    /// The state store.
    pub store: Arc<dyn Store>,
    /// The index up to which the log is applied.
    pub applied: watch::Receiver<u64>,
    /// The last index of the log when the replica was opened.
    pub opened_at: u64,
    /// The log time and feature level of the applied state.
    pub applied_state: Arc<AppliedState>,
    /// Distinguishes this replica from earlier and later replicas of the partition on the same node.
    pub incarnation: u64,
    pub snapshots: SnapshotDir,
    /// Cuts this replica off from `store` and the log once it is closed.
    pub fence: Arc<StorageFence>,
    /// Delays replies until a single server has copied its metadata to the data disks.
    pub copies: Arc<CopyGate>,
    /// As in [`Config`](crate::Config::trusts_clock).
    pub trusts_clock: bool,
}

/// A replica of a partition. Cheap to clone.
#[derive(Clone)]
pub struct Partition {
    inner: Arc<PartitionInner>,
}

struct PartitionInner {
    id: PartitionId,
    node: u64,
    replica: ReplicaParts,
    admission: Arc<AdmissionState>,
    space: Arc<SpaceMonitor>,
    proposals: LaneSender,
    /// Readers that wait for the next read-index round.
    readers: mpsc::UnboundedSender<oneshot::Sender<Result<(), RequestError>>>,
    /// Serializes work on this partition's outbox and deletion queue.
    cursors: Mutex<WorkerCursors>,
    /// When the last message from a leader arrived.
    last_leader_message: parking_lot::Mutex<Instant>,
    /// The result of the last [`Partition::observe_silence`].
    observed_silence: parking_lot::Mutex<Duration>,
    /// Until when this replica yields leadership.
    yields_until: parking_lot::Mutex<Instant>,
    /// When this replica last began to hand its leadership over.
    handover_at: parking_lot::Mutex<Option<Instant>>,
    /// The timers as they were last set.
    timers: parking_lot::Mutex<Option<Timers>>,
    is_closed: Arc<AtomicBool>,
    /// See [`Partition::received_bytes`].
    received_bytes: AtomicU64,
    /// The applied index when this replica last acknowledged a change. Housekeeping commands, which occur even if
    /// nobody writes, do not count.
    last_change: AtomicU64,
    /// The last result of [`Partition::entry_to_remember`].
    remembered: parking_lot::Mutex<Option<CommittedEntry>>,
    progress: progress::ReplicaProgress,
    /// The tasks behind `proposals` and `readers`.
    tasks: [tokio::task::JoinHandle<()>; 2],
}

/// The cursors of a partition's workers.
#[derive(Debug, Default)]
pub struct WorkerCursors {
    /// The outbox, which queues the states of containers for delivery to their accounts, is empty up to this index.
    pub outbox: u64,
    /// The deletion queue has no entry that is due before this time.
    pub deletions: LogTime,
    /// While the cluster is full: the due time up to which deletions were run ahead of schedule.
    pub early_deletions: LogTime,
}

impl Partition {
    /// Creates a handle to a running replica. Its tasks stop when the last handle is dropped.
    pub fn new(
        id: PartitionId,
        node: u64,
        replica: ReplicaParts,
        admission: Arc<AdmissionState>,
        space: Arc<SpaceMonitor>,
        peers: Arc<PeerConnections>,
    ) -> Self {
        let (proposals, queue) = CommandLanes::new();
        let (readers, requests) = mpsc::unbounded_channel();
        let proposing =
            tokio::spawn(propose_batches(replica.raft.clone(), admission.clone(), peers, queue));
        let confirming =
            tokio::spawn(reads::confirm_reads(replica.raft.clone(), admission.clone(), requests));
        let now = Instant::now();
        Self {
            inner: Arc::new(PartitionInner {
                id,
                node,
                replica,
                admission,
                space,
                proposals,
                readers,
                cursors: Mutex::default(),
                last_leader_message: now.into(),
                observed_silence: Duration::MAX.into(),
                yields_until: now.into(),
                handover_at: Default::default(),
                timers: Default::default(),
                is_closed: Arc::default(),
                received_bytes: AtomicU64::new(0),
                last_change: AtomicU64::new(0),
                remembered: Default::default(),
                progress: Default::default(),
                tasks: [proposing, confirming],
            }),
        }
    }

    pub fn id(&self) -> PartitionId {
        self.inner.id
    }

    /// Whether the operator trusts this node's clock, so that its jumps count at once.
    pub(crate) fn trusts_clock(&self) -> bool {
        self.inner.replica.trusts_clock
    }

    /// Its Raft instance, for messages from peers.
    pub fn raft(&self) -> &Raft {
        &self.inner.replica.raft
    }

    /// Its store, for uses that need no consistency with other replicas.
    pub fn store(&self) -> &Arc<dyn Store> {
        &self.inner.replica.store
    }

    /// The log time that a command proposed now would carry, given the node's `clock`.
    pub fn time(&self, clock: u64) -> LogTime {
        LogTime::from_micros(self.log_clock().next(clock))
    }

    /// What this replica has seen of log time and of the node's clock.
    pub(super) fn log_clock(&self) -> &LogClock {
        &self.inner.replica.applied_state.time
    }

    /// The partition's feature level, as far as this replica has applied the log.
    pub fn feature_level(&self) -> u32 {
        self.inner.replica.applied_state.level()
    }

    /// Whether this replica has reached [`level::FLOOR`]. Until then it takes part in Raft, but accepts no command and
    /// gives no consistent view, except to its conversion.
    pub fn is_converted(&self) -> bool {
        self.feature_level() >= level::FLOOR
    }

    /// Fails with a retryable error unless this replica [is converted](Self::is_converted).
    pub fn check_is_converted(&self) -> Result<(), Error> {
        if self.is_converted() {
            return Ok(());
        }
        let id = self.id();
        Err(Error::unavailable(format!("partition {id} is still being prepared for this release")))
    }

    /// Checks applied records against the redundancy goals.
    pub fn goal_watch(&self) -> &GoalWatch {
        &self.inner.replica.applied_state.goal_watch
    }

    /// A watch on the applied log index.
    pub fn watch_applied(&self) -> watch::Receiver<u64> {
        self.inner.replica.applied.clone()
    }

    /// Its Raft metrics.
    pub fn metrics(&self) -> RaftMetrics<TypeConfig> {
        self.inner.replica.raft.metrics().borrow_watched().clone()
    }

    /// The last entry that this replica has applied.
    pub fn last_applied(&self) -> Option<CommittedEntry> {
        let applied = self.inner.replica.raft.metrics().borrow_watched().last_applied?;
        let term = applied.leader_id.term;
        Some(CommittedEntry { partition: self.id().0, term, index: applied.index })
    }

    /// A committed log entry for the volumes to save. If a later leader lacks that entry, its log was rolled back to an
    /// older copy.
    ///
    /// The entry is applied, has the term of the last applied entry, and covers every acknowledged change. It stays the
    /// same while the store is idle, so that the volumes can sleep.
    pub fn entry_to_remember(&self) -> Option<CommittedEntry> {
        let applied = self.last_applied()?;
        let last_change = self.inner.last_change.load(Ordering::Relaxed);
        let mut remembered = self.inner.remembered.lock();
        let is_current = remembered
            .is_some_and(|entry| entry.term == applied.term && entry.index >= last_change);
        if !is_current {
            *remembered = Some(applied);
        }
        *remembered
    }

    /// Whether this replica believes that it leads, and is not yielding leadership.
    pub fn is_leader(&self) -> bool {
        self.inner.replica.raft.metrics().borrow_watched().state == ServerState::Leader
            && !self.is_yielding()
    }

    /// The id of the last leader that this replica knows.
    pub fn leader(&self) -> Option<u64> {
        self.inner.replica.raft.metrics().borrow_watched().current_leader
    }

    /// Whether the partition has a leader that is this replica, or has sent a message recently. [`Self::leader`] alone
    /// cannot tell: a follower that is cut off never wins a pre-vote, and so keeps its last leader.
    pub fn has_leader(&self) -> bool {
        self.leader().is_some_and(|leader| {
            self.is_on_node(leader)
                || self.leader_silence() < MAX_LEADER_SILENCE + self.leader_delay()
        })
    }

    /// By how much the load of this node and of the leader may delay the leader's messages.
    pub fn leader_delay(&self) -> Duration {
        self.leader().map_or(Duration::ZERO, |leader| self.inner.admission.loads.delay_of(leader))
    }

    /// Whether this replica leads, and a quorum has responded to it within `time` plus the lag of the nodes.
    pub fn has_quorum_within(&self, time: Duration) -> bool {
        let time = time + transport::load::lag() + self.inner.admission.loads.lag_of_peers();
        let metrics = self.metrics();
        let is_recent =
            metrics.last_quorum_acked.is_some_and(|at| openraft::Instant::elapsed(&*at) < time);
        metrics.state == ServerState::Leader && (is_recent || self.voter_count() == 1)
    }

    /// The error for a request that has reached its [`DEADLINE`]: an overload if the replicas respond, else an outage.
    fn timeout_error(&self, kind: ErrorKind) -> RequestError {
        let full_disk = self.inner.space.waiting_write();
        let is_overloaded =
            full_disk.is_none() && self.has_quorum_within(MAX_LEADER_SILENCE) && !self.is_stalled();
        let cause = if let Some(full_disk) = &full_disk {
            full_disk.as_str()
        } else if is_overloaded {
            "the request waited too long for disks or processors"
        } else {
            "a quorum of its replicas did not respond in time"
        };
        let message = format!("partition {}: {cause}", self.id());
        if is_overloaded {
            return overloaded(kind, &message).into();
        }
        Error::new(kind, Subject::Request, message).into()
    }

    /// Switches Raft's timers on or off. Only a change is passed on, because each call wakes the replica.
    pub fn set_timers(&self, timers: Timers) {
        let mut current = self.inner.timers.lock();
        if current.replace(timers) != Some(timers) {
            let config = self.raft().runtime_config();
            config.elect(timers.elections);
            config.heartbeat(timers.heartbeats);
        }
    }

    /// The index of the last entry in this replica's log.
    pub fn last_log_index(&self) -> Option<u64> {
        self.inner.replica.raft.metrics().borrow_watched().last_log_index
    }

    /// Whether the group has a voter or learner besides this replica.
    pub fn has_other_members(&self) -> bool {
        let metrics = self.inner.replica.raft.metrics();
        metrics.borrow_watched().membership_config.nodes().any(|(id, _)| !self.is_on_node(*id))
    }

    /// The number of voters.
    pub fn voter_count(&self) -> usize {
        self.inner.replica.raft.metrics().borrow_watched().membership_config.voter_ids().count()
    }

    /// Whether this replica is yielding leadership. A closed replica always yields.
    pub fn is_yielding(&self) -> bool {
        self.is_closed()
            || self.inner.admission.is_yielding()
            || Instant::now() < *self.inner.yields_until.lock()
    }

    /// Yields leadership for at least some time.
    pub fn yield_for(&self, time: Duration) {
        let mut until = self.inner.yields_until.lock();
        *until = (*until).max(Instant::now() + time);
    }

    /// Records the start of a handover. The successor may lead before this replica learns of it.
    pub fn note_handover(&self) {
        *self.inner.handover_at.lock() = Some(Instant::now());
    }

    /// Records that a message from a leader arrived.
    pub fn note_leader_message(&self) {
        *self.inner.last_leader_message.lock() = Instant::now();
    }

    /// The time since a leader's last message.
    pub fn leader_silence(&self) -> Duration {
        self.inner.last_leader_message.lock().elapsed()
    }

    /// Samples [`Self::leader_silence`]. The result grows by at most `running_time`, the time for which this process
    /// has run since the previous sample, so that a pause of this process is not blamed on the leader.
    pub fn observe_silence(&self, running_time: Duration) {
        let mut observed = self.inner.observed_silence.lock();
        *observed = self.leader_silence().min(observed.saturating_add(running_time));
    }

    /// How long the leader was silent while this process ran, as of the last sample. Unlimited before the first sample.
    pub fn observed_silence(&self) -> Duration {
        *self.inner.observed_silence.lock()
    }

    /// Its voters and learners, according to this replica's log.
    pub fn peer_set(&self) -> PeerSet {
        peer_set_of(&self.inner.replica.raft.metrics().borrow_watched().membership_config)
    }

    /// The membership, unless a change is in progress.
    pub fn settled_peer_set(&self) -> Option<PeerSet> {
        settled_peer_set_of(&self.metrics())
    }

    /// The recovery in progress, if any. An unreadable record counts as a recovery, so that nothing is deleted.
    pub fn recovery(&self) -> Option<Recovery> {
        let last = state::read::recovery(&*self.local_view())
            .unwrap_or_else(|_| Some(Recovery::default()));
        last.filter(|recovery| recovery.finished.is_none())
    }

    /// The leader's address, as far as this replica knows. A replica that yields leadership never returns
    /// its own: while Raft waits for the disk, it does not learn of a new leader.
    pub fn leader_address(&self) -> Option<String> {
        let metrics = self.inner.replica.raft.metrics();
        let metrics = metrics.borrow_watched();
        let is_yielding = self.is_yielding();
        let leader = metrics.current_leader?;
        if is_yielding && self.is_on_node(leader) {
            return None;
        }
        let (_, node) = metrics.membership_config.nodes().find(|(id, _)| **id == leader)?;
        Some(self.inner.admission.address(leader, address_of(node)))
    }

    /// Waits for Raft's result, but fails with `NotLeader` if this node's disk hangs and other nodes can lead. The
    /// caller must then ask those nodes, because this replica may not respond for a long time. `proposed` goes into
    /// that error.
    async fn await_unless_disk_hangs<T>(
        &self,
        proposed: bool,
        result: impl Future<Output = Result<T, RequestError>>,
    ) -> Result<T, RequestError> {
        tokio::select! {
            biased;
            result = result => result,
            () = self.inner.admission.hang_detector().wait_until_yielding() => {
                Err(RequestError::NotLeader { leader: None, proposed })
            }
        }
    }

    /// Fails on a replica that does not lead, with the presumed leader's address.
    pub fn check_is_leader(&self) -> Result<(), RequestError> {
        if self.is_leader() {
            return Ok(());
        }
        Err(RequestError::NotLeader { leader: self.leader_address(), proposed: false })
    }

    /// Whether this replica is on the node with `id`.
    pub fn is_on_node(&self, id: u64) -> bool {
        self.inner.node == id
    }

    /// Acquires the lock that serializes this partition's workers.
    pub async fn lock_cursors(&self) -> tokio::sync::MutexGuard<'_, WorkerCursors> {
        self.inner.cursors.lock().await
    }
}

fn stopping_error() -> RequestError {
    Error::unavailable("this metadata node is stopping").into()
}

pub fn unknown_outcome(why: &str) -> RequestError {
    Error::indeterminate(why).into()
}

fn settled_peer_set_of(metrics: &RaftMetrics<TypeConfig>) -> Option<PeerSet> {
    let peer_set = peer_set_of(&metrics.membership_config);
    let is_applied = metrics.last_applied >= *metrics.membership_config.log_id();
    let is_joint = peer_set.voter_sets.len() != 1;
    (is_applied && !is_joint).then_some(peer_set)
}

/// Converts a group's Raft membership.
fn peer_set_of(membership: &Membership) -> PeerSet {
    PeerSet {
        since: membership.log_id().map_or((0, 0), |id| (id.leader_id.term, id.index)),
        voter_sets: membership.membership().get_joint_config().clone(),
        nodes: membership.nodes().map(|(id, node)| (*id, address_of(node).to_owned())).collect(),
    }
}
