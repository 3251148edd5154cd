//! Weaknesses in a cluster's layout and access control, and conditions of its redundancy goals and replication.

pub(crate) mod copies;
pub(crate) mod events;
pub(crate) mod secret;
mod survey;

use model::{
    AccountName, ContainerName, Failures, Method, PauseReason, PolicyName, ReplicationFailure,
    Volume, VolumeId, Worker,
};
use serde::Serialize;
use std::collections::{BTreeMap, BTreeSet};

/// A condition that is reported beside the [findings](crate::Finding). New kinds are added here.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[serde(tag = "kind", rename_all = "snake_case")]
#[non_exhaustive]
pub enum Warning {
    /// Several volumes are on one disk, and fail together.
    #[non_exhaustive]
    SharedDisk {
        /// The volumes.
        volumes: Vec<VolumeId>,
        /// Whether these are all of the cluster's volumes.
        all: bool,
    },
    /// Volumes remember starts or changes that the metadata does not. Garbage collection keeps all orphan chunks.
    #[non_exhaustive]
    MetadataRolledBack {
        /// The volumes.
        volumes: Vec<VolumeId>,
    },
    /// A server still uses the default volumes in its data directory, although its settings list others.
    #[non_exhaustive]
    TrialVolumes {
        /// The volumes.
        volumes: Vec<VolumeId>,
        /// The operator's next step.
        remedy: String,
    },
    /// Objects of a former default policy do not survive the loss of a disk, although new objects do.
    #[non_exhaustive]
    UnprotectedObjects {
        /// Their policies.
        policies: Vec<PolicyName>,
        /// The operator's next step.
        remedy: String,
    },
    /// Volumes are full, and others have space for their chunks.
    #[non_exhaustive]
    RebalanceNeeded {
        /// The full volumes.
        volumes: Vec<VolumeId>,
    },
    /// The hosts have too few volumes to place a policy so that it survives the loss of any one host.
    #[non_exhaustive]
    HostNeeded {
        /// The policy.
        policy: PolicyName,
        /// The hosts whose loss would make some of its objects unreadable.
        hosts: Vec<String>,
        /// The number of disks to add to each existing host.
        add_disks: BTreeMap<String, usize>,
        /// The number of new hosts that are needed in addition.
        add_hosts: usize,
        /// The disks that each new host needs.
        disks_per_host: usize,
    },
    /// Some objects do not survive the failures of their goal.
    #[non_exhaustive]
    BelowGoal {
        /// The goal's policy.
        policy: PolicyName,
        /// The goal's failures.
        failures: Failures,
        /// The size of these objects.
        bytes: u64,
        /// The part that has the goal's code already, and needs chunks moved or repaired.
        bytes_to_move: u64,
    },
    /// The cluster no longer has the hardware for a goal, or for the goal's code.
    #[non_exhaustive]
    GoalUnreachable {
        /// The goal's policy.
        policy: PolicyName,
        /// The goal's failures.
        failures: Failures,
        /// What the goal needs.
        missing: String,
        /// The nearest possible goal. It equals `failures` if another code suffices.
        possible: Option<Failures>,
    },
    /// Re-encoding is paused, waits, fails or skips data.
    #[non_exhaustive]
    ReencodeStuck {
        /// The cause.
        reason: String,
        /// The operator's next step.
        remedy: String,
    },
    /// Another code meets a goal with at least 10 % more usable space.
    #[non_exhaustive]
    CheaperCode {
        /// The goal's policy.
        policy: PolicyName,
        /// The goal's failures.
        failures: Failures,
        /// The other code.
        method: Method,
        /// The bytes of objects that the disks hold in that code.
        usable: u64,
        /// The bytes that they hold in the present code.
        usable_now: u64,
    },
    /// The hardware allows objects to survive more failures.
    #[non_exhaustive]
    StrongerGoal {
        /// The goal's policy.
        policy: PolicyName,
        /// The recommended goal.
        failures: Failures,
    },
    /// Objects have less parity than the default policy, and no minimum keeps users from choosing that.
    #[non_exhaustive]
    NoMinParity {
        /// The policy with the least parity that holds objects.
        policy: PolicyName,
        /// The recommended minimum: the default policy's parity.
        parity: usize,
    },
    /// How a single server's metadata is copied to its data disks. This is no fault.
    #[non_exhaustive]
    MetadataCopies {
        /// Whether the operator has switched the copies off.
        off: bool,
        /// The number of copies that are kept up to date.
        current: u32,
        /// The number of copies that a start needs after the loss of the system disk; 0 without copies.
        needed: u32,
        /// The time for which an acknowledged change may be missing from the copies.
        lag_millis: u64,
        /// The number of data disks that may be lost too; negative if the system disk alone has too many volumes.
        further_disks: i32,
    },
    /// A single server's metadata is not copied to enough of its data disks.
    #[non_exhaustive]
    MetadataNotCopied {
        /// The cause.
        reason: String,
    },
    /// How the data disks of a single server hold its secret. This is no fault.
    #[non_exhaustive]
    SecretShares {
        /// The working disks that have a share.
        disks: u32,
        /// The number of disks that give the secret together.
        needed: u32,
    },
    /// A single server cannot keep the shares of its secret on some data disks.
    #[non_exhaustive]
    SecretNotShared {
        /// The cause.
        reason: String,
    },
    /// Encrypted objects are lost, because no key of the cluster opens them.
    #[non_exhaustive]
    KeysLost {
        /// The number of their versions.
        versions: u64,
    },
    /// A metadata node cannot write or upload its audit log.
    AuditLogFailing {
        /// The node's address.
        node: String,
        /// The cause.
        reason: String,
    },
    /// A daemon has started without some of its declarations in effect.
    #[non_exhaustive]
    DeclarationsUnapplied {
        /// The daemon's host and role.
        daemon: String,
        /// A sentence for each declaration, with its file and line or its variable.
        declarations: Vec<String>,
    },
    /// A gateway finds a Vault sealed or unreachable, or its token rejected.
    #[non_exhaustive]
    VaultFailing {
        /// The Vault's name in the gateway's settings.
        vault: String,
        /// The gateway's host and first port.
        gateway: String,
        /// The cause.
        reason: String,
    },
    /// A gateway's token for a Vault ends within a week, and no renewal extends it.
    #[non_exhaustive]
    VaultTokenExpiring {
        /// The Vault's name in the gateway's settings.
        vault: String,
        /// The gateway's host and first port.
        gateway: String,
        /// The time that is left.
        seconds: u64,
    },
    /// A host that is running cannot reach others that are running.
    #[non_exhaustive]
    LinkBroken {
        /// The host, or the address of a daemon.
        host: String,
        /// The hosts that it cannot reach.
        others: Vec<String>,
        /// Whether small messages arrive.
        large_packets_only: bool,
    },
    /// Most other hosts reach a host many times more slowly than they reach each other.
    #[non_exhaustive]
    HostSlow {
        /// The host.
        host: String,
        /// The milliseconds that 16 KiB take to the host and back.
        millis: u32,
    },
    /// A metadata node syncs its log many times more slowly than most of its peers.
    #[non_exhaustive]
    SyncsSlow {
        /// The node's host, or its address.
        host: String,
        /// The milliseconds of a typical sync.
        millis: u32,
        /// The same on the peers.
        peer_millis: u32,
    },
    /// Requests wait at a gateway, and none of them makes progress.
    #[non_exhaustive]
    GatewayStalled {
        /// The gateway's host and first port.
        gateway: String,
    },
    /// Work has waited for a disk for seconds, and it is not known yet whether the disk is busy or hung. Only the
    /// verdict on a stop has this warning.
    #[non_exhaustive]
    DiskUnresponsive {
        /// The disk's host, or its server's address.
        host: String,
        /// The disk's volume; `None` for the disk of a metadata node.
        volume: Option<VolumeId>,
    },
    /// Volumes are not checked, so that their disks can sleep. Health assumes that they still work.
    #[non_exhaustive]
    DisksAsleep {
        /// The volumes.
        volumes: Vec<VolumeId>,
    },
    /// A process still runs, although its metadata node is no longer a member. This is no fault.
    #[non_exhaustive]
    FormerMember {
        /// The process's address.
        address: String,
        /// The volumes that it serves.
        volumes: Vec<VolumeId>,
    },
    /// A worker that runs in gateways is paused. It has the kind of the finding about other workers.
    #[non_exhaustive]
    #[serde(rename = "worker_paused")]
    GatewayWorkerPaused {
        /// The worker.
        worker: Worker,
        /// The end of the pause, in microseconds since 1970.
        until: u64,
        /// The time that is left.
        seconds: u64,
    },
    /// A worker has panicked in a gateway. It has the kind of the finding about other workers.
    #[non_exhaustive]
    #[serde(rename = "worker_failing")]
    GatewayWorkerFailing {
        /// The worker.
        worker: Worker,
        /// The gateway's host and first port.
        gateway: String,
        /// The cause.
        why: String,
    },
    /// Log time is ahead of the cluster's time: a clock was ahead and has been corrected, or the clock is behind.
    #[non_exhaustive]
    LogTimeAhead {
        /// The largest lead of a partition.
        seconds: u64,
    },
    /// The clock has skipped time, in a downtime or a jump, and nobody has confirmed that it is right.
    #[non_exhaustive]
    ClockUnconfirmed {
        /// The longest delay of a retention, a lifecycle rule or an expiry.
        seconds: u64,
    },
    /// A retention, a lifecycle rule or an expiry has waited over a day for a confirmation of the clock.
    #[non_exhaustive]
    ClockOverdue {
        /// `ACCOUNT/BUCKET` of one such bucket.
        bucket: String,
    },
    /// The target of a replication has lacked a change for 15 minutes.
    #[non_exhaustive]
    ReplicationBehind {
        /// The bucket's account.
        account: AccountName,
        /// The bucket.
        bucket: ContainerName,
        /// `REMOTE/BUCKET`.
        target: String,
        /// The age of the oldest change that the target lacks.
        lag_seconds: u64,
        /// The number of objects that wait.
        queued: u64,
    },
    /// A replication fails as a whole, or for some objects.
    #[non_exhaustive]
    ReplicationFailed {
        /// The bucket's account.
        account: AccountName,
        /// The bucket.
        bucket: ContainerName,
        /// `REMOTE/BUCKET`.
        target: String,
        /// The failure of the whole.
        error: Option<ReplicationFailure>,
        /// The number of objects that have failed.
        failed: u64,
    },
    /// A replication waits for an operator's decision.
    #[non_exhaustive]
    ReplicationPaused {
        /// The bucket's account.
        account: AccountName,
        /// The bucket.
        bucket: ContainerName,
        /// `REMOTE/BUCKET`.
        target: String,
        /// The cause.
        reason: PauseReason,
    },
    /// The users or the list of buckets of a mirrored account do not reach the other site, or a role is not carried out.
    #[non_exhaustive]
    AccountMirrorFailed {
        /// The account.
        account: AccountName,
        /// The first cause.
        problem: String,
    },
    /// A bucket's webhook accepts no events.
    #[non_exhaustive]
    EventsFailing {
        /// The bucket's account.
        account: AccountName,
        /// The bucket.
        bucket: ContainerName,
        /// The number of events that wait.
        waiting: u64,
        /// The number of events that were dropped so far.
        dropped: u64,
    },
    /// A bucket's events pile up.
    #[non_exhaustive]
    EventsBehind {
        /// The bucket's account.
        account: AccountName,
        /// The bucket.
        bucket: ContainerName,
        /// The number of events that wait.
        waiting: u64,
    },
    /// The metadata's size or load calls for another replica set.
    #[non_exhaustive]
    SetNeeded {
        /// What is running short.
        reason: String,
    },
    /// A new replica set has too few nodes to hold partitions.
    #[non_exhaustive]
    SetIncomplete {
        /// The set.
        set: u32,
    },
    /// The move of a partition to another replica set cannot proceed.
    #[non_exhaustive]
    MoveStuck {
        /// The partition.
        partition: u32,
        /// The obstacle.
        reason: String,
    },
}

impl Warning {
    /// The names of the kinds that metrics report.
    pub const KINDS: &'static [&'static str] = &[
        "shared_disk",
        "unprotected_objects",
        "metadata_rolled_back",
        "host_needed",
        "below_goal",
        "goal_unreachable",
        "reencode_stuck",
        "cheaper_code",
        "stronger_goal",
        "log_time_ahead",
        "clock_unconfirmed",
        "metadata_not_copied",
        "secret_not_shared",
        "keys_lost",
        "audit_log_failing",
        "vault_failing",
        "vault_token_expiring",
        "replication_behind",
        "replication_failed",
        "replication_paused",
        "account_mirror_failed",
        "events_failing",
        "events_behind",
    ];

    /// The warning about a log time that is this many microseconds ahead, unless that is little.
    pub fn of_log_time(ahead: u64) -> Option<Self> {
        let seconds = ahead / 1_000_000;
        (seconds >= 60).then_some(Self::LogTimeAhead { seconds })
    }

    /// The warning about unconfirmed steps of the clock, if they delay anything.
    #[doc(hidden)]
    pub fn of_clock_steps(steps: &model::clock::ClockSteps) -> Option<Self> {
        let seconds = steps.longest_delay() / 1_000_000;
        (seconds > 0).then_some(Self::ClockUnconfirmed { seconds })
    }

    /// The warning about the overdue bucket in a node's status, if that names one.
    #[doc(hidden)]
    pub fn of_overdue_bucket(bucket: &str) -> Option<Self> {
        (!bucket.is_empty()).then(|| Self::ClockOverdue { bucket: bucket.to_owned() })
    }

    /// The warning about sleeping volumes, if there are any.
    #[doc(hidden)]
    pub fn of_sleeping_disks(volumes: BTreeSet<VolumeId>) -> Option<Self> {
        (!volumes.is_empty()).then(|| Self::DisksAsleep { volumes: Vec::from_iter(volumes) })
    }

    /// The warning about a former member that has recently reported, unless the map shows that it has stopped since.
    #[doc(hidden)]
    pub fn of_former_member(map: &model::ClusterMap, address: &str) -> Option<Self> {
        let has_successor = map.nodes.iter().any(|node| node.address == address);
        let here = map.volumes.iter().filter(|volume| volume.exists() && volume.address == address);
        let is_up = |volume: &&Volume| volume.liveness == model::Liveness::Up;
        let has_volumes = here.clone().next().is_some();
        let volumes = Vec::from_iter(here.filter(is_up).map(|volume| volume.id));
        let has_stopped = has_successor || (has_volumes && volumes.is_empty());
        (!has_stopped).then(|| Self::FormerMember { address: address.to_owned(), volumes })
    }

    /// The warning about volumes that are newer than the metadata, if there are any.
    #[doc(hidden)]
    pub fn of_newer_volumes(volumes: BTreeSet<VolumeId>) -> Option<Self> {
        (!volumes.is_empty()).then(|| Self::MetadataRolledBack { volumes: Vec::from_iter(volumes) })
    }

    /// The warning about versions that no key opens, if there are any.
    #[doc(hidden)]
    pub fn of_lost_keys(versions: u64) -> Option<Self> {
        (versions > 0).then_some(Self::KeysLost { versions })
    }

    /// The warning about an account's mirror, if it has a problem.
    #[doc(hidden)]
    pub fn of_account_mirror(mirror: model::sites::AccountMirror) -> Option<Self> {
        let problem = mirror.problems.into_iter().next()?;
        Some(Self::AccountMirrorFailed { account: mirror.account, problem })
    }

    /// The warning about a gateway that reports a stall.
    #[doc(hidden)]
    pub fn of_stalled_gateway(gateway: String) -> Self {
        Self::GatewayStalled { gateway }
    }

    /// Whether `cairn cluster status` lists this warning as a problem.
    #[doc(hidden)]
    pub fn is_problem(&self) -> bool {
        matches!(
            self,
            Self::LinkBroken { .. }
                | Self::MetadataNotCopied { .. }
                | Self::KeysLost { .. }
                | Self::GatewayStalled { .. }
                | Self::MetadataRolledBack { .. }
                | Self::ClockOverdue { .. }
        )
    }

    /// Whether the warning is about a broken link, which makes the cluster unhealthy.
    pub fn is_broken_link(&self) -> bool {
        matches!(self, Self::LinkBroken { .. })
    }

    /// The name of its kind in JSON and in metrics.
    pub fn kind(&self) -> &'static str {
        match self {
            Self::SharedDisk { .. } => "shared_disk",
            Self::MetadataRolledBack { .. } => "metadata_rolled_back",
            Self::TrialVolumes { .. } => "trial_volumes",
            Self::UnprotectedObjects { .. } => "unprotected_objects",
            Self::RebalanceNeeded { .. } => "rebalance_needed",
            Self::HostNeeded { .. } => "host_needed",
            Self::BelowGoal { .. } => "below_goal",
            Self::GoalUnreachable { .. } => "goal_unreachable",
            Self::ReencodeStuck { .. } => "reencode_stuck",
            Self::CheaperCode { .. } => "cheaper_code",
            Self::StrongerGoal { .. } => "stronger_goal",
            Self::LogTimeAhead { .. } => "log_time_ahead",
            Self::ClockUnconfirmed { .. } => "clock_unconfirmed",
            Self::ClockOverdue { .. } => "clock_overdue",
            Self::NoMinParity { .. } => "no_min_parity",
            Self::MetadataCopies { .. } => "metadata_copies",
            Self::MetadataNotCopied { .. } => "metadata_not_copied",
            Self::SecretShares { .. } => "secret_shares",
            Self::SecretNotShared { .. } => "secret_not_shared",
            Self::KeysLost { .. } => "keys_lost",
            Self::AuditLogFailing { .. } => "audit_log_failing",
            Self::DeclarationsUnapplied { .. } => "declarations_unapplied",
            Self::GatewayWorkerPaused { .. } => "worker_paused",
            Self::GatewayWorkerFailing { .. } => "worker_failing",
            Self::LinkBroken { .. } => "link_broken",
            Self::GatewayStalled { .. } => "gateway_stalled",
            Self::HostSlow { .. } => "host_slow",
            Self::SyncsSlow { .. } => "syncs_slow",
            Self::DiskUnresponsive { .. } => "disk_unresponsive",
            Self::DisksAsleep { .. } => "disks_asleep",
            Self::FormerMember { .. } => "former_member",
            Self::VaultFailing { .. } => "vault_failing",
            Self::VaultTokenExpiring { .. } => "vault_token_expiring",
            Self::ReplicationBehind { .. } => "replication_behind",
            Self::ReplicationFailed { .. } => "replication_failed",
            Self::ReplicationPaused { .. } => "replication_paused",
            Self::AccountMirrorFailed { .. } => "account_mirror_failed",
            Self::EventsFailing { .. } => "events_failing",
            Self::EventsBehind { .. } => "events_behind",
            Self::SetNeeded { .. } => "set_needed",
            Self::SetIncomplete { .. } => "set_incomplete",
            Self::MoveStuck { .. } => "move_stuck",
        }
    }
}
