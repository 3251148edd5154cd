//! The copier's state for one volume, and the jobs that it runs on that volume's copy of the metadata.
//!
//! A job opens the copy, erases it, or runs a *round*. A round brings the copy up to a *cut*, one consistent state of
//! the node's directory, and ends by writing a *head*, the file that lists the copy's contents. The job owns the copy
//! while it runs, and [`Slot::finish`] takes the result.
//!
//! Replies to clients wait for the copies that *follow* the log. A copy that is new, has failed or lacks snapshots is
//! *behind* instead, until a round writes a head.

use super::{
    CopyTarget,
    cut::{Cut, SourceError},
    head::Head,
    history::Position,
    round::{RoundResult, VolumeCopy},
};
use std::{
    collections::{BTreeMap, BTreeSet},
    io,
    sync::Arc,
    time::Duration,
};
use tokio::time::Instant;

/// A copy is behind once its job takes longer than this, which exceeds a disk's spin-up.
const MAX_ROUND_TIME: Duration = Duration::from_secs(35);

/// The store may be read-only until the next attempt.
const RETRY_DELAY: Duration = Duration::from_secs(2);

/// Each attempt on a full disk may write a part of a copy, and erase it.
const FULL_RETRY_DELAY: Duration = Duration::from_secs(30);

/// The last head that this process wrote to a volume.
pub struct WrittenHead {
    pub sequence: u64,
    /// Rises whenever anything but the log changes, such as a snapshot.
    pub version: u64,
    /// The index of each partition's snapshot.
    pub snapshots: BTreeMap<u32, u64>,
}

/// Work that blocks a thread.
pub type Job = Box<dyn FnOnce() -> io::Result<Outcome> + Send>;

pub enum Outcome {
    Opened { copy: Box<VolumeCopy>, disks: BTreeSet<String> },
    Copied { copy: Box<VolumeCopy>, cut: Arc<Cut>, result: RoundResult },
    Erased,
}

/// What the copier knows about one volume and its copy.
pub struct Slot {
    pub target: CopyTarget,
    /// `None` before the copy is opened, during a job, and after an error or an erasure.
    copy: Option<Box<VolumeCopy>>,
    busy_since: Option<Instant>,
    retry_at: Option<Instant>,
    /// Whether the volume was examined, so that `disks` is known.
    pub is_examined: bool,
    /// The whole disks below the volume. Empty if they are unknown, or if the volume is declared to be a disk apart.
    pub disks: BTreeSet<String>,
    /// Whether the volume is to be a member.
    pub is_chosen: bool,
    /// Whether the volume is to have a copy: it is chosen, or has yet to be replaced.
    pub is_wanted: bool,
    /// Whether the volume is known to have no head.
    pub is_erased: bool,
    /// Whether the copy is too far behind for replies to wait for it.
    is_behind: bool,
    /// Whether a round has work even if nothing changes, such as the rest of a snapshot.
    has_unfinished_work: bool,
    pub written_head: Option<WrittenHead>,
    /// The error of the last job, until a round succeeds.
    pub error: Option<io::Error>,
}

impl Slot {
    /// `is_late` means that the volume has appeared after the server's start. Its copy then counts as behind.
    pub fn new(target: CopyTarget, is_late: bool) -> Self {
        Self {
            target,
            copy: None,
            busy_since: None,
            retry_at: None,
            is_examined: false,
            disks: BTreeSet::new(),
            is_chosen: false,
            is_wanted: false,
            is_erased: false,
            is_behind: is_late,
            has_unfinished_work: false,
            written_head: None,
            error: None,
        }
    }

    pub fn is_busy(&self) -> bool {
        self.busy_since.is_some()
    }

    /// Whether the copy follows the log.
    pub fn is_following(&self) -> bool {
        self.target.is_working && !self.is_behind && !self.is_stuck()
    }

    /// Whether a job hangs although the volume works. The node's own disk may be the cause.
    pub fn is_stuck(&self) -> bool {
        self.target.is_working
            && self.busy_since.is_some_and(|since| since.elapsed() >= MAX_ROUND_TIME)
    }

    /// The error of the last job, if it was the node's own disk that failed.
    pub fn source_error(&self) -> Option<&SourceError> {
        self.error.as_ref()?.get_ref()?.downcast_ref()
    }

    /// The error of the last job, if it was this volume that failed.
    pub fn volume_error(&self) -> Option<&io::Error> {
        if self.source_error().is_some() { None } else { self.error.as_ref() }
    }

    pub fn is_full(&self) -> bool {
        self.error.as_ref().is_some_and(disk::is_full)
    }

    /// Whether the copy has a head that this process wrote, and follows the log.
    pub fn is_current(&self) -> bool {
        self.is_following() && self.written_head.is_some()
    }

    /// Whether this process has written a head that covers the log up to `sequence`.
    pub fn has_sequence(&self, sequence: u64) -> bool {
        self.written_head.as_ref().is_some_and(|head| head.sequence >= sequence)
    }

    /// Whether this process has written a head with at least this [`version`](super::head::CutLabel::version).
    pub fn has_version(&self, version: u64) -> bool {
        self.written_head.as_ref().is_some_and(|head| head.version >= version)
    }

    /// The head that the volume had when it was opened, until this process has written one.
    pub fn found_head(&self) -> Option<&Head> {
        self.copy.as_ref()?.head().filter(|_| self.written_head.is_none())
    }

    fn is_ready(&self) -> bool {
        self.target.is_working && !self.is_busy()
    }

    fn may_retry(&self) -> bool {
        self.retry_at.is_none_or(|at| at <= Instant::now())
    }

    /// Whether a round is due and can start. The copy is to reach the log's `sequence`, and `version`.
    ///
    /// `is_review` is true at the copier's periodic check. A copy that follows the log copies the pieces of a snapshot
    /// only then, so that the disk has time for chunks. A copy that is behind catches up without a pause, or, if it has
    /// no work left, tries again at each review.
    pub fn needs_round(&self, sequence: u64, version: u64, is_review: bool) -> bool {
        let is_due = if self.is_behind {
            self.has_unfinished_work || is_review
        } else {
            let is_up_to_date = self.has_sequence(sequence) && self.has_version(version);
            !is_up_to_date || (self.has_unfinished_work && is_review)
        };
        self.is_ready() && self.is_wanted && self.copy.is_some() && self.may_retry() && is_due
    }

    pub fn has_work(&self) -> bool {
        self.is_busy() || (self.is_wanted && self.target.is_working && self.has_unfinished_work)
    }

    /// The job that opens the copy, if that is needed and possible now. `node_position` returns the state of the
    /// node's own directory.
    pub fn open_job(&mut self, node_position: impl FnOnce() -> Position) -> Option<Job> {
        let is_unused = self.is_erased && !self.is_wanted && self.is_examined;
        let needs_opening = self.copy.is_none() && !is_unused;
        if !self.is_ready() || !needs_opening || !self.may_retry() {
            return None;
        }
        self.busy_since = Some(Instant::now());
        let target = self.target.clone();
        let node_position = node_position();
        Some(Box::new(move || {
            let copy = VolumeCopy::open(&target.dir, &target.identity, &node_position)?;
            let disks = match target.is_declared_disk {
                true => BTreeSet::new(),
                false => target.dir.disk.hardware(&target.dir.path).disks,
            };
            Ok(Outcome::Opened { copy: Box::new(copy), disks })
        }))
    }

    /// The job that brings the copy up to `cut`. The caller has checked [`Self::needs_round`].
    pub fn round_job(&mut self, cut: Arc<Cut>) -> Option<Job> {
        let mut copy = self.copy.take()?;
        self.busy_since = Some(Instant::now());
        self.is_erased = false;
        Some(Box::new(move || {
            let result = copy.round(&cut)?;
            Ok(Outcome::Copied { copy, cut, result })
        }))
    }

    /// The job that erases the copy, if the copy is open and has files.
    pub fn erase_job(&mut self) -> Option<Job> {
        if !self.is_ready() || self.is_erased {
            return None;
        }
        let mut copy = self.copy.take()?;
        self.busy_since = Some(Instant::now());
        self.is_behind = true;
        self.written_head = None;
        Some(Box::new(move || copy.erase().map(|()| Outcome::Erased)))
    }

    /// Records the result of the running job.
    pub fn finish(&mut self, outcome: io::Result<Outcome>) {
        self.busy_since = None;
        match outcome {
            Ok(Outcome::Opened { copy, disks }) => {
                self.is_erased = copy.is_empty();
                self.is_behind |= copy.head().is_none();
                self.has_unfinished_work = true;
                self.copy = Some(copy);
                self.disks = disks;
                self.is_examined = true;
            }
            Ok(Outcome::Copied { copy, cut, result }) => {
                self.copy = Some(copy);
                self.error = None;
                self.has_unfinished_work = result.has_more;
                self.is_behind = result.snapshots.is_none();
                if let Some(snapshots) = result.snapshots {
                    let sequence = cut.label.position.sequence;
                    self.written_head =
                        Some(WrittenHead { sequence, version: cut.label.version, snapshots });
                }
            }
            Ok(Outcome::Erased) => {
                self.is_erased = true;
                self.retry_at = self.is_full().then(|| Instant::now() + FULL_RETRY_DELAY);
            }
            Err(error) => {
                if self.error.is_none() {
                    let path = self.target.dir.path.display();
                    tracing::warn!(%path, %error, "cannot copy the metadata to a volume");
                }
                self.retry_at = Some(Instant::now() + RETRY_DELAY);
                self.error = Some(error);
                self.is_behind = true;
                self.has_unfinished_work = false;
                self.written_head = None;
            }
        }
    }
}
