//! Makes replies, deletions of chunks and purges of the log wait for the copies that a single server keeps of its
//! metadata on its data disks.
//!
//! The *members* are the volumes whose copies count, and a change is *copied* once a quorum of them has it. An operator may
//! allow a reply to precede that by a set time, the *lag*. After the loss of the system disk, a *takeover* starts the node from the
//! newest copy.
//!
//! Callers state what they need in the [`Demand`]. The copier task writes to the copies in *rounds*, looks for new
//! volumes and snapshots in *reviews*, and answers with its [`Progress`].

use super::CopyFault;
use diagnosis::CopyStatus;
use model::{Error, ErrorKind, PartitionId, Subject, rejection::volumes_stay_down};
use parking_lot::Mutex;
use std::{
    collections::{BTreeMap, VecDeque},
    sync::atomic::{AtomicBool, AtomicU64, Ordering::Relaxed},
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

/// How long a start waits for the first copies. Those of a large store take longer, and it serves reads meanwhile.
const FIRST_COPIES_TIMEOUT: Duration = Duration::from_secs(15);

/// How soon a command must be copied.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Urgency {
    /// With the next other change. Such a command lets the disks sleep.
    Idle,
    /// Within the lag, but the reply never waits.
    Background,
    /// Before the reply if a quorum works. Without one the command succeeds too, because it may lead to a quorum.
    IfPossible,
    /// Before the reply. Without a quorum, any one copy will do: an operator must still be able to log in and act.
    BeforeReply,
    /// By a quorum, before the reply. Without one the command still takes effect, and only its reply fails.
    Revocation,
    /// By a quorum, within the lag. With a lag, the reply waits only while an uncopied change is older than that.
    WithinLag,
}

/// Whether the copies protect the metadata now. While a takeover is possible, only `Copying` lets chunks be deleted.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum Mode {
    /// No volume has a copy, and none is to get one.
    #[default]
    Unused,
    /// No takeover is possible, and replies do not wait: the last copies are being erased, or the only disk beside the
    /// system disk has failed before it got one.
    NoMembers,
    /// No copy is complete yet, so the store is read-only.
    FirstCopies,
    /// No data disk has room for a copy. The store takes only the changes that can lead to free space.
    NoSpace,
    /// A quorum of the members follows the log.
    Copying,
    /// Replies do not wait: the copies are switched off, or the only disk beside the system disk has failed.
    NotAwaited,
    /// Too few members work, so buckets and objects are read-only.
    NoQuorum,
    /// The node's own files cannot be read or written, or the copier has ended. The store is read-only.
    SourceFailed,
    /// The node has taken its directory over from exactly half of the disks, and the other half may know more. The
    /// store is read-only, and this boot leaves no trace that would count against the other half.
    Provisional,
}

impl Mode {
    fn has_members(self) -> bool {
        !matches!(self, Self::Unused | Self::NoMembers | Self::FirstCopies | Self::NoSpace)
    }
}

/// What the copier tells those who wait.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct Progress {
    pub mode: Mode,
    pub lag: Duration,
    /// The log sequence up to which a quorum has all changes.
    pub copied: u64,
    /// The log sequence up to which some copy has all changes.
    pub copied_once: u64,
    /// Whether any copy follows the log.
    pub has_working_copy: bool,
    /// For each partition, the index of the oldest snapshot among the working copies. `None` without such copies.
    pub snapshots: Option<BTreeMap<u32, u64>>,
    /// Whether the copier has honoured a [`CopyPause`].
    pub is_paused: bool,
    /// Whether a quorum needs disks that do not work now.
    pub lacks_disks: bool,
    /// Whether every volume that is to get a copy has become a member, or has failed.
    pub is_complete: bool,
    pub status: Option<CopyStatus>,
}

impl Progress {
    /// Whether a command can be copied as far as its reply needs.
    fn can_copy(&self, urgency: Urgency) -> bool {
        match (self.mode, urgency) {
            (Mode::Unused | Mode::NoMembers | Mode::Copying | Mode::NotAwaited, _) => true,
            (_, Urgency::Idle | Urgency::Background | Urgency::IfPossible) => true,
            (Mode::NoQuorum, Urgency::BeforeReply) => self.has_working_copy,
            _ => false,
        }
    }

    /// The error for a command that cannot be copied.
    fn refusal(&self) -> Error {
        const READ_ONLY: &str =
            "the store is read-only while its metadata cannot be copied to the data disks";
        match self.mode {
            Mode::NoSpace => Error::new(
                ErrorKind::Exhausted,
                Subject::Node,
                "no data disk has room for a copy of the metadata, so the store accepts only \
                 deletes of objects: delete objects or other files, or add a disk",
            ),
            Mode::FirstCopies => Error::unavailable(
                "the store is read-only until its metadata is copied to a data disk: see `cairn \
                 status`",
            ),
            _ if self.lacks_disks => volumes_stay_down(READ_ONLY),
            _ => Error::unavailable(format!("{READ_ONLY}: see `cairn status`")),
        }
    }

    /// Whether a reply that needs the log up to `sequence` may be sent now. Fails if waiting would not help.
    fn allows_reply(&self, urgency: Urgency, sequence: u64) -> Result<bool, Error> {
        if self.copied >= sequence {
            return Ok(true);
        }
        if !self.can_copy(urgency) && !CopyFault::SuccessWithoutCopy.is_planted() {
            return Err(Error::indeterminate(
                "the change could not be copied to the data disks, so it may or may not last: see \
                 `cairn status`",
            ));
        }
        Ok(match (self.mode, urgency) {
            (Mode::Copying, _) => false,
            (Mode::NoQuorum, Urgency::BeforeReply) => self.copied_once >= sequence,
            _ => true,
        })
    }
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
    /// Whether the server is starting, which it must be able to do without a quorum, to serve reads.
    pub(super) is_starting: AtomicBool,
}

impl CopyGate {
    pub fn new(wal: Wal) -> Self {
        Self {
            wal,
            progress: Default::default(),
            demand: Default::default(),
            wake_copier: Notify::new(),
            refused_at: AtomicU64::new(u64::MAX),
            is_starting: AtomicBool::new(false),
        }
    }

    pub fn status(&self) -> Option<CopyStatus> {
        self.progress.borrow().status.clone()
    }

    /// Whether a quorum of copies follows the log.
    pub fn is_copying(&self) -> bool {
        self.mode() == Mode::Copying
    }

    /// See [`Mode::Provisional`].
    pub fn is_provisional(&self) -> bool {
        self.mode() == Mode::Provisional
    }

    /// Whether a takeover may be possible.
    pub fn has_members(&self) -> bool {
        self.mode().has_members()
    }

    /// See [`Mode::NoSpace`].
    pub fn lacks_space(&self) -> bool {
        self.mode() == Mode::NoSpace
    }

    /// Whether the log's newest entries are neither copied nor acknowledged, so that a later start may drop them.
    pub fn may_be_given_up(&self) -> bool {
        matches!(self.mode(), Mode::SourceFailed | Mode::Provisional)
    }

    pub fn is_starting(&self) -> bool {
        self.is_starting.load(Relaxed)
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

    /// Ends the server's start.
    pub async fn finish_start(&self) {
        self.await_first_copies().await;
        self.is_starting.store(false, Relaxed);
    }

    /// Call before the reply to a user's change that began during the start. The start's own commands need no copy,
    /// and nothing tells them from those of a user.
    ///
    /// # Errors
    /// The change cannot be copied.
    pub async fn wait_before_reply_in_start(&self) -> Result<(), Error> {
        self.await_first_copies().await;
        self.wait_before_reply(Urgency::Revocation).await
    }

    async fn await_first_copies(&self) {
        if !self.has_members() {
            self.request_review();
        }
        let mut progress = self.progress.subscribe();
        let copying = async {
            let _ = progress.wait_for(|progress| progress.is_complete).await;
            let _ = self.wait_before_reply(Urgency::IfPossible).await;
        };
        let _ = tokio::time::timeout(FIRST_COPIES_TIMEOUT, copying).await;
    }

    /// Call before a command is proposed.
    ///
    /// # Errors
    /// The command could not be copied.
    pub fn admit(&self, urgency: Urgency) -> Result<(), Error> {
        let progress = self.progress.borrow();
        if urgency == Urgency::Idle || progress.mode == Mode::Unused {
            return Ok(());
        }
        let revokes_locally = urgency == Urgency::Revocation
            && !matches!(progress.mode, Mode::SourceFailed | Mode::Provisional);
        if !progress.can_copy(urgency) && !revokes_locally {
            return Err(progress.refusal());
        }
        drop(progress);
        let now = Instant::now();
        let previous = self.demand.lock().active_until.replace(now + ACTIVE_TIME);
        let was_idle = previous.is_none_or(|until| until <= now);
        if was_idle {
            self.wake_copier.notify_one();
        }
        Ok(())
    }

    /// Call when a command has been applied or rejected. Returns when its reply may be sent.
    ///
    /// # Errors
    /// The command cannot be copied. It has taken effect, but the loss of the system disk would undo it.
    pub async fn wait_before_reply(&self, urgency: Urgency) -> Result<(), Error> {
        if !matches!(urgency, Urgency::Idle | Urgency::WithinLag) {
            // The command may have added or given up a volume.
            self.request_review();
        }
        if urgency == Urgency::Idle || self.mode() == Mode::Unused {
            return Ok(());
        }
        let sequence = self.wal.synced();
        let mut progress = self.progress.subscribe();
        let lag = progress.borrow().lag;
        self.demand.lock().add_change(sequence, Instant::now() + lag);
        self.request_round(sequence, Instant::now() + lag / 2);
        if urgency == Urgency::Background || CopyFault::NoReplyWait.is_planted() {
            return Ok(());
        }
        let may_lag = urgency == Urgency::WithinLag && !lag.is_zero();
        loop {
            let needed =
                if may_lag { self.demand.lock().overdue().min(sequence) } else { sequence };
            if progress.borrow_and_update().allows_reply(urgency, needed)? {
                return Ok(());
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
                Mode::Unused | Mode::NoMembers | Mode::FirstCopies | Mode::NoSpace => return Ok(()),
                Mode::Copying => self.request_round(needed, Instant::now()),
                Mode::NotAwaited | Mode::NoQuorum | Mode::SourceFailed | Mode::Provisional => {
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
    /// The store is read-only, or so many copies cannot be erased that a takeover stays possible.
    pub async fn pause(&self) -> Result<CopyPause<'_>, Error> {
        // A store without a quorum must keep the copies that it has.
        if self.has_members() {
            self.admit(Urgency::WithinLag)?;
        }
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
        self.0.request_review();
    }
}
