//! The source's side of replication: the rule, the queue of changed names, comparisons, and the steps of the job.
//!
//! Times are Raft log time in microseconds since 1970. The Raft log and the records store these types, except the
//! status, so add variants only at the end, and give them a feature level.

use crate::{
    AccountName, BlobId, Checkpoints, ContainerName, JobId, ObjectName, Peer, ReplicationStatus,
    Superseded, Version, VersionPosition, Versioning,
};
use serde::{Deserialize, Serialize};

/// Maximum number of names in one [`ReplicationStep`].
pub const MAX_STEP_NAMES: usize = 100;

/// Where a container is replicated to.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ReplicationRule {
    /// The name of a remote in the gateways' settings; 1 to 256 bytes.
    pub remote: String,
    /// The bucket at the remote; 1 to 256 bytes.
    pub bucket: String,
    /// S3's `ReplicationConfiguration`, which only gateways parse. Listings leave it empty.
    pub document: String,
}

impl ReplicationRule {
    /// Creates a rule.
    pub fn new(remote: String, bucket: String, document: String) -> Self {
        Self { remote, bucket, document }
    }
}

/// How a remote is written.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
pub enum ReplicationMode {
    /// An exact replica in another Cairn cluster.
    Mirror,
    /// Plain S3 requests to any store.
    Copy,
}

/// Why a replication job waits for an operator.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
pub enum PauseReason {
    /// The source was restored from a backup, so the target may have the only copy of newer data.
    SourceRestored,
    /// The replica has a version that the source neither has nor has deleted.
    Diverged,
    /// The target is no longer a replica.
    Promoted,
    /// The target is the replica of another source.
    OtherSource,
    /// The removal of the rule has begun. Changes are no longer queued.
    Stopping,
}

impl std::fmt::Display for PauseReason {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(match self {
            Self::SourceRestored => "the source was restored",
            Self::Diverged => "the replica has diverged",
            Self::Promoted => "the replica was promoted",
            Self::OtherSource => "the replica has another source",
            Self::Stopping => "the rule is being removed",
        })
    }
}

impl PauseReason {
    /// Every reason, in the order of its number.
    pub const ALL: &[Self] =
        &[Self::SourceRestored, Self::Diverged, Self::Promoted, Self::OtherSource, Self::Stopping];

    /// Whether resuming may remove data that only the target has.
    pub fn needs_discard(self) -> bool {
        matches!(self, Self::SourceRestored | Self::Diverged)
    }
}

/// Why a name, or a whole turn of the job, failed.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
pub enum FailureReason {
    /// Any other reason.
    Other,
    /// The gateway has no such remote, or none for this account.
    UnknownRemote,
    /// The target does not answer, or answers with server errors.
    Unreachable,
    /// The target rejects the key, or the key lacks a permission.
    Denied,
    /// The clocks differ too much for signatures.
    ClockSkew,
    /// The target has no such bucket.
    NoBucket,
    /// The target of a mirror was not accepted as a replica.
    NotReplica,
    /// The target has a replication rule itself.
    Loop,
    /// The target is out of space or over a quota.
    Full,
    /// A lock at the target keeps a version.
    Locked,
    /// The mode cannot transfer this object, or follow this rule.
    Unsupported,
    /// The target rejects the name, the metadata or the data.
    Rejected,
    /// The source cannot read or decrypt the data.
    Unreadable,
}

impl FailureReason {
    /// Every reason, in the order of its number.
    pub const ALL: &[Self] = &[
        Self::Other,
        Self::UnknownRemote,
        Self::Unreachable,
        Self::Denied,
        Self::ClockSkew,
        Self::NoBucket,
        Self::NotReplica,
        Self::Loop,
        Self::Full,
        Self::Locked,
        Self::Unsupported,
        Self::Rejected,
        Self::Unreadable,
    ];
}

/// The last failure of a name or a job.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ReplicationFailure {
    /// The reason.
    pub reason: FailureReason,
    /// The error as the gateway saw it.
    pub message: String,
    /// When it was recorded. The metadata nodes set it.
    pub time: u64,
    /// The number of consecutive failures. The metadata nodes set it.
    pub attempts: u32,
}

impl ReplicationFailure {
    /// Creates a failure with the first 512 bytes of a message.
    pub fn new(reason: FailureReason, message: &str) -> Self {
        let end = (0..=512).rfind(|end| message.is_char_boundary(*end)).unwrap_or(0);
        Self { reason, message: message[..end].to_owned(), time: 0, attempts: 0 }
    }
}

/// A name in the queue.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Change {
    /// The object's name.
    pub name: ObjectName,
    /// No unsent change of the object is older. The queue is ordered by this time, and then by name.
    pub since: u64,
    /// The log index of the object's last change.
    pub stamp: u64,
    /// The time of that change, from feature level 13 on.
    pub changed: Option<u64>,
    /// If set, the target has all lower versions of the object as the source has them.
    pub lowest: Option<Version>,
    /// When this entry was read.
    pub read: u64,
    /// The last [`ChangeOutcome::sent`] that was recorded while the name stayed queued.
    pub sent: Option<Version>,
    /// Set if the last attempt failed, and the object has not changed since.
    pub failure: Option<ReplicationFailure>,
}

impl Change {
    /// Creates an entry that has not failed.
    pub fn new(name: ObjectName, since: u64, stamp: u64, read: u64) -> Self {
        Self { name, since, stamp, changed: None, lowest: None, read, sent: None, failure: None }
    }

    /// The outcome of an attempt that read the object after this entry.
    pub fn outcome(&self, failure: Option<ReplicationFailure>) -> ChangeOutcome {
        let Self { stamp, read, sent, .. } = *self;
        ChangeOutcome { name: self.name.clone(), stamp, read, sent, failure }
    }
}

/// The parameters for listing a queue.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct ChangesQuery {
    /// If set, the read fails unless this gateway holds the job, and the job is not paused.
    pub holder: Option<JobId>,
    /// List the failed names instead of the others.
    pub failed: bool,
    /// `since` and `name` of the entry with which the previous page ended.
    pub after: Option<(u64, ObjectName)>,
    /// Maximum number of entries, up to 1,000. Only the last page has fewer.
    pub limit: u32,
}

/// The result of sending a queued name.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ChangeOutcome {
    /// The object's name.
    pub name: ObjectName,
    /// As [`Change::stamp`]. If the object has changed again, its name stays queued.
    pub stamp: u64,
    /// As [`Change::read`].
    pub read: u64,
    /// For a copy: the newest version that the target has got, so that the next attempt adds no duplicates.
    pub sent: Option<Version>,
    /// `None` if the target has the object as it was at `read` or later.
    pub failure: Option<ReplicationFailure>,
}

/// A comparison of a whole container with its target.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Comparison {
    /// Later comparisons have higher numbers.
    pub number: u64,
    /// Whether none has ended since the rule or the target was new, the target was rolled back, or data was to be
    /// discarded. Differences are expected then, also versions that only the replica has.
    pub initial: bool,
    /// When it was requested.
    pub started: u64,
    /// When it ended.
    pub ended: Option<u64>,
    /// The last position that was compared.
    pub cursor: Option<VersionPosition>,
    /// Versions and delete markers that were compared.
    pub versions: u64,
    /// Names that were left out because they were queued.
    pub skipped: u64,
    /// Names that differed, and were queued.
    pub differing: u64,
    /// Objects that only the target of a copy has.
    pub extra: u64,
    /// The first 20 names that differed.
    pub names: Vec<ObjectName>,
}

/// Where a listing of a container's unreadable versions continues. The default is its start.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct LostCursor {
    /// Whether the listing has passed from the findings of repair to those of the census.
    pub counted: bool,
    /// The last metachunk that was checked.
    pub after: Option<(BlobId, u32)>,
}

/// What a [`Comparison`] has checked beyond metadata. Gateways of release 0.3 check nothing more.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct DataCheck {
    /// The comparison's number.
    pub number: u64,
    /// Whether the comparison is to read all data.
    pub reads_data: bool,
    /// The compared versions whose data was read on both sides. A page that is repeated counts again.
    pub versions_read: u64,
    /// Whether the source's list of lost objects was consulted.
    pub source_losses: bool,
    /// Whether the target's list of lost objects was consulted.
    pub target_losses: bool,
}

/// The progress of a comparison. The counts are added to those of the [`Comparison`].
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ComparedRange {
    /// The comparison. If another has replaced it, the names are queued and count for that one, and the rest is ignored.
    pub number: u64,
    /// The new cursor; `None` leaves it unchanged.
    pub cursor: Option<VersionPosition>,
    /// Whether the comparison ends.
    pub ended: bool,
    /// As [`Comparison::versions`].
    pub versions: u64,
    /// As [`Comparison::skipped`].
    pub skipped: u64,
    /// As [`Comparison::extra`].
    pub extra: u64,
    /// The names to queue; at most [`MAX_STEP_NAMES`].
    pub differing: Vec<ObjectName>,
}

/// An operator's change of a container's replication.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum ReplicationAction {
    /// Sets the rule. A new or changed rule starts an initial comparison.
    Start(ReplicationRule),
    /// Removes the rule and the queue, if there are any.
    Stop,
    /// Starts a comparison, in place of a running one.
    Verify,
    /// Ends any pause and the lease, clears the error, and makes the job due.
    Resume {
        /// Permits removing data that only the target has. Ignored unless the pause needs it.
        discard: bool,
    },
}

/// An update from the gateway that runs a replication job. All but `Take` need the lease. Durations are in microseconds.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum ReplicationStep {
    /// Acquires the lease on a due job. Each turn must use a new holder id.
    Take {
        /// The lease duration; at most five minutes.
        lease: u64,
    },
    /// Extends the lease.
    Renew {
        /// As in `Take`.
        lease: u64,
    },
    /// Records that the target has accepted the gateway, which clears the job's error. Another peer or mode than the
    /// recorded one starts an initial comparison. Pauses the job instead if an earlier rule for this target was removed
    /// during a pause that [needs `discard`](PauseReason::needs_discard).
    Connected {
        /// The remote's mode.
        mode: ReplicationMode,
        /// The replica's identity. For a copy, a hash of the target's address.
        peer: Peer,
    },
    /// Acknowledges or fails up to [`MAX_STEP_NAMES`] names.
    Settle(Vec<ChangeOutcome>),
    /// Starts a comparison, unless one is running.
    Compare,
    /// Records the progress of a comparison.
    Compared(ComparedRange),
    /// Pauses the job, and ends the lease.
    Pause(PauseReason),
    /// Ends the lease.
    Release {
        /// The time until the job is due if names are queued or a comparison is running.
        pause: u64,
        /// The time until the job is due otherwise. Failed names do not count as queued.
        idle: u64,
        /// Why the turn failed. `None` clears the job's error.
        error: Option<ReplicationFailure>,
    },
    /// Precedes `Connected` in each session of a mirror. Pauses the job if the source lacks data that the replica has, and
    /// starts an initial comparison if the replica has lost data.
    Opened {
        /// The replica's identity.
        peer: Peer,
        /// The replica's checkpoints.
        checkpoints: Checkpoints,
    },
}

impl ReplicationStatus {
    /// Creates a status whose other fields are empty.
    pub fn new(account: AccountName, container: ContainerName, rule: ReplicationRule) -> Self {
        Self {
            account,
            container,
            rule,
            revision: 0,
            started: 0,
            time: 0,
            date: 0,
            connected_date: None,
            compared_date: None,
            identity: Peer::named(b""),
            versioning: Versioning::OFF,
            lock: None,
            discard: false,
            mode: None,
            peer: None,
            connected: None,
            confirmed: 0,
            error: None,
            paused: None,
            worker_paused: false,
            holder: None,
            due: None,
            queued: 0,
            failed: 0,
            behind_since: None,
            complete_up_to: None,
            comparison: None,
            compared: None,
            data_check: None,
            fenced: false,
            warnings: Vec::new(),
            superseded_count: 0,
            superseded_latest: Vec::new(),
        }
    }

    /// The data that queued names have lost.
    pub fn superseded(&self) -> Superseded {
        Superseded { count: self.superseded_count, latest: self.superseded_latest.clone() }
    }

    /// How long the target has lacked something, in microseconds.
    pub fn lag(&self) -> u64 {
        self.behind_since.map_or(0, |since| self.time.saturating_sub(since))
    }
}

/// The replication state of an object, as in S3's `x-amz-replication-status`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ReplicationState {
    /// The name is queued, or not known to be equal at the target.
    Pending,
    /// The last attempt failed.
    Failed,
    /// The target has the object.
    Completed,
    /// The container is a replica.
    Replica,
}

/// A container's part in replication and imports.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ContainerRole {
    /// The revision of its replication rule, if it is a source.
    pub rule: Option<u64>,
    /// Whether it is a replica.
    pub replica: bool,
    /// Whether it ever had a version with an alias.
    pub aliases: bool,
    /// Whether it takes no writes, because another site does.
    #[serde(skip)]
    pub fenced: bool,
}
