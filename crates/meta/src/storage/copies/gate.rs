//! Makes replies, deletions of chunks and purges of the log wait for the copies that a single server keeps of its
//! metadata on its data disks.
//!
//! The *members* are the volumes whose copies count, and a change is *copied* once a quorum of them has it. A reply may
//! precede that by a set time, the *lag*. After the loss of the system disk, a *takeover* starts the node from the
//! newest copy.
//!
//! Callers state what they need in the [`Demand`]. The copier task writes to the copies in *rounds*, looks for new
//! volumes and snapshots in *reviews*, and answers with its [`Progress`].

use super::CopyFault;
use diagnosis::CopyStatus;
use model::{Error, PartitionId, error_condition::volumes_stay_down};
use parking_lot::Mutex;
use std::{
    collections::{BTreeMap, VecDeque},
    sync::atomic::{AtomicU64, Ordering::Relaxed},
    time::Duration,
};
use tokio::{
    sync::{Notify, watch},
    time::Instant,
};
use wal::Wal;

/// Changes within this time share one entry in [`Demand::uncopied`].
const COALESCE_TIME: Duration = Duration::from_millis(20);

/// How long after its proposal a command may still enter the log, although its caller no longer waits.
const ACTIVE_TIME: Duration = Duration::from_secs(15);

/// How long a node that wants to join waits for the copies to be erased. Its request is repeated.
const ERASE_TIMEOUT: Duration = Duration::from_secs(3);

/// How soon a command must be copied.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Urgency {
    /// With the next other change. Such a command lets the disks sleep.
    Idle,
    /// Within the lag, but the reply never waits.
    Background,
    /// Within the lag. The reply waits only while an uncopied change is older than that.
    WithinLag,
    /// The reply waits until the command is copied.
    BeforeReply,
}

/// Whether the copies protect the metadata now.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum Mode {
    /// No volume has a copy, and none is to get one.
    #[default]
    Unused,
    /// No takeover is possible, because the first copies are not complete, or the last ones are being erased.
    NoMembers,
    /// A quorum of the members follows the log.
    Copying,
    /// Too few members work. Replies do not wait, and no chunk is deleted.
    NoQuorum,
}

/// What the copier tells those who wait.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct Progress {
    pub mode: Mode,
    pub lag: Duration,
    /// The log sequence up to which a quorum has all changes.
    pub copied: u64,
    /// For each partition, the index of the oldest snapshot among the working copies. `None` without such copies.
    pub snapshots: Option<BTreeMap<u32, u64>>,
    /// Whether the copier has honoured a [`CopyPause`].
    pub is_paused: bool,
    /// Whether the absent disks could start the store by themselves. They would then lack the changes made now.
    pub is_minority: bool,
    pub status: Option<CopyStatus>,
}

/// What those who wait tell the copier.
#[derive(Default)]
pub struct Demand {
    /// The log sequences of uncopied changes, each with the time after which replies wait for it.
    uncopied: VecDeque<(u64, Instant)>,
    /// The log sequence that the rounds are to reach.
    pub target: u64,
    /// When the target is to rise to the end of the log.
    pub due: Option<Instant>,
    /// Until when the copier is to expect changes, and so review often.
    pub active_until: Option<Instant>,
    /// Whether the copier should look at the volumes and the snapshots at once.
    pub needs_review: bool,
    /// The number of [`CopyPause`]s that exist.
    pub pauses: usize,
}

impl Demand {
    /// Records that replies must wait for the log up to `sequence` from `overdue_at` on.
    pub fn add_change(&mut self, sequence: u64, overdue_at: Instant) {
        if let Some((last_sequence, last_overdue_at)) = self.uncopied.back_mut()
            && overdue_at < *last_overdue_at + COALESCE_TIME
        {
            *last_sequence = sequence.max(*last_sequence);
        } else {
            self.uncopied.push_back((sequence, overdue_at));
        }
        // Of the overdue entries only the last is needed, because a copy of it includes the earlier ones.
        let now = Instant::now();
        while self.uncopied.get(1).is_some_and(|(_, at)| *at <= now) {
            self.uncopied.pop_front();
        }
    }

    /// The last sequence that is overdue.
    fn overdue(&self) -> u64 {
        let now = Instant::now();
        let overdue = self.uncopied.iter().take_while(|(_, at)| *at <= now);
        overdue.map(|(sequence, _)| *sequence).max().unwrap_or(0)
    }
}

/// Shared by a node's partitions, its workers and its copier.
pub struct CopyGate {
    pub(super) wal: Wal,
    pub(super) progress: watch::Sender<Progress>,
    pub(super) demand: Mutex<Demand>,
    pub(super) wake_copier: Notify,
    /// The copied sequence when a deletion was last refused, so that each outage is logged once.
    refused_at: AtomicU64,
}

impl CopyGate {
    pub fn new(wal: Wal) -> Self {
        Self {
            wal,
            progress: Default::default(),
            demand: Default::default(),
            wake_copier: Notify::new(),
            refused_at: AtomicU64::new(u64::MAX),
        }
    }

    pub fn status(&self) -> Option<CopyStatus> {
        self.progress.borrow().status.clone()
    }

    /// Whether a quorum of copies follows the log.
    pub fn is_copying(&self) -> bool {
        self.mode() == Mode::Copying
    }

    fn mode(&self) -> Mode {
        self.progress.borrow().mode
    }

    /// Asks for rounds that reach `sequence` and begin no later than `at`.
    pub(super) fn request_round(&self, sequence: u64, at: Instant) {
        let mut demand = self.demand.lock();
        let is_sooner = demand.due.is_none_or(|due| at < due);
        if sequence > demand.target && is_sooner {
            demand.due = Some(at);
            self.wake_copier.notify_one();
        }
    }

    fn request_review(&self) {
        self.demand.lock().needs_review = true;
        self.wake_copier.notify_one();
    }

    /// Refuses a change that the disks which are away would lose, if they were started alone.
    pub fn check_majority(&self) -> Result<(), Error> {
        if !self.progress.borrow().is_minority {
            return Ok(());
        }
        Err(volumes_stay_down("the store is read-only while half of its disks are away"))
    }

    /// Call before a command is proposed.
    pub fn note_proposal(&self, urgency: Urgency) {
        if urgency == Urgency::Idle || self.mode() == Mode::Unused {
            return;
        }
        let now = Instant::now();
        let previous = self.demand.lock().active_until.replace(now + ACTIVE_TIME);
        let was_idle = previous.is_none_or(|until| until <= now);
        if was_idle {
            self.wake_copier.notify_one();
        }
    }

    /// Call when a command has been applied. Returns when its reply may be sent.
    pub async fn wait_before_reply(&self, urgency: Urgency) {
        if matches!(urgency, Urgency::Background | Urgency::BeforeReply) {
            // The command may have added or given up a volume.
            self.request_review();
        }
        if urgency == Urgency::Idle || self.mode() == Mode::Unused {
            return;
        }
        let sequence = self.wal.synced();
        let mut progress = self.progress.subscribe();
        let lag = progress.borrow().lag;
        self.demand.lock().add_change(sequence, Instant::now() + lag);
        self.request_round(sequence, Instant::now() + lag / 2);
        if urgency == Urgency::Background || CopyFault::NoReplyWait.is_planted() {
            return;
        }
        let may_lag = urgency == Urgency::WithinLag && !lag.is_zero();
        loop {
            let needed =
                if may_lag { self.demand.lock().overdue().min(sequence) } else { sequence };
            let Progress { mode, copied, .. } = *progress.borrow_and_update();
            if mode != Mode::Copying || copied >= needed {
                return;
            }
            self.request_round(needed, Instant::now());
            let _ = progress.changed().await;
        }
    }

    /// Returns once the present state is copied, so that no takeover returns to a state that needs a deleted chunk.
    ///
    /// # Errors
    /// Too few copies can be written.
    pub async fn wait_before_deletion(&self) -> Result<(), Error> {
        if CopyFault::NoDeletionWait.is_planted() {
            return Ok(());
        }
        let needed = self.wal.synced();
        let mut progress = self.progress.subscribe();
        loop {
            let Progress { mode, copied, .. } = *progress.borrow_and_update();
            if copied >= needed {
                return Ok(());
            }
            match mode {
                Mode::Unused | Mode::NoMembers => return Ok(()),
                Mode::Copying => self.request_round(needed, Instant::now()),
                Mode::NoQuorum => {
                    let why = "no chunk is deleted while the metadata cannot be copied to the data \
                               disks: see `cairn cluster status`";
                    if self.refused_at.swap(copied, Relaxed) != copied {
                        tracing::warn!("{why}");
                    }
                    return Err(Error::unavailable(why));
                }
            }
            let _ = progress.changed().await;
        }
    }

    /// Whether the log may be purged up to an index. A copy without a snapshot of that index could not follow the log,
    /// and replies would wait until the whole snapshot has arrived.
    pub fn may_purge(&self, partition: PartitionId, index: u64) -> bool {
        let has_snapshot = |snapshots: &BTreeMap<u32, u64>| {
            snapshots.get(&partition.0).is_some_and(|copied| *copied >= index)
        };
        let may_purge = self.progress.borrow().snapshots.as_ref().is_none_or(has_snapshot);
        if !may_purge {
            // The copier finds the new snapshot at a review.
            self.demand.lock().active_until = Some(Instant::now() + ACTIVE_TIME);
            self.request_review();
        }
        may_purge
    }

    /// Erases the copies, and keeps new ones from being made while the result lives. The caller may then add a peer. A
    /// node with peers must have no copies, because after a takeover it would have forgotten its latest Raft votes.
    ///
    /// # Errors
    /// So many copies cannot be erased that a takeover stays possible.
    pub async fn pause(&self) -> Result<CopyPause<'_>, Error> {
        self.demand.lock().pauses += 1;
        let pause = CopyPause(self);
        self.request_review();
        let mut progress = self.progress.subscribe();
        let is_erased = |state: &Progress| {
            state.mode == Mode::Unused || (state.mode == Mode::NoMembers && state.is_paused)
        };
        let erased = tokio::time::timeout(ERASE_TIMEOUT, progress.wait_for(is_erased)).await;
        if erased.is_ok() || CopyFault::CopiesBesidePeers.is_planted() {
            return Ok(pause);
        }
        Err(Error::unavailable(
            "the first server must erase the copies of its metadata before it gets peers, and \
             too few of its disks work: see `cairn cluster status`",
        ))
    }
}

/// See [`CopyGate::pause`].
pub struct CopyPause<'a>(&'a CopyGate);

impl Drop for CopyPause<'_> {
    fn drop(&mut self) {
        self.0.demand.lock().pauses -= 1;
    }
}
