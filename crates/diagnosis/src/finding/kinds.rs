//! The table of all findings. Within a list, the most urgent kind comes first.
//!
//! The fields in the lists `Findings` and `Warnings` are part of the JSON of `cairn cluster health`.

use super::{details::SetOutage, findings};
use crate::{
    DiskStatus, PolicyUse, RebuildProgress, RecoveryStep, Text, VolumeLabel, VolumeName,
    WaitingStatus,
};
use model::{
    AccountName, ContainerName, Failures, Method, NodeId, PartitionId, PauseReason, PolicyName,
    ReplicationFailure, SetId, VolumeId, Worker, sites::MirrorRole,
};
use serde::Serialize;
use std::{collections::BTreeMap, path::PathBuf};

/// The part of a store that is full.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
pub enum FullPart {
    /// The volumes of the default policy.
    Volumes,
    /// The disks of all metadata nodes.
    Metadata,
    /// The disks of the nodes that hold this many partitions.
    Partitions(u64),
}

findings! {
    /// A referenced chunk was found in a volume's trash, so purging has stopped.
    NamedInTrash = "named_in_trash", Warning, Findings, Step { volume: VolumeName }
    /// A worker fails or panics.
    WorkerFailing = "worker_failing", Warning, Findings, Step { worker: Worker, why: String }
    /// Fewer volumes are in service than a policy's width.
    DiskNeeded = "disk_needed", Warning, Findings, Step { policy: PolicyName, lacking: usize }
    /// A volume is down, and its host is not paused. `chunks` is the number of referenced chunks on it.
    DiskDown = "volume_down", Warning, Findings, Step {
        volume: VolumeName, out: bool, since: Option<u64>, chunks: u64, why: Option<String>
    }

    /// The directory has no majority, as one of the remaining nodes sees it. `silent` has the others' addresses.
    MajorityLost = "no_leader", Critical, Problems, Step { silent: Vec<String> }
    /// A further replica set has no majority. Its number and some of its buckets are given if they are known.
    SetWithoutMajority = "no_leader", Critical, Problems, Step {
        #[serde(skip)] outage: SetOutage, set: Option<SetId>, buckets: Vec<String>
    }
    /// A metadata node does not respond. With `in_outage`, its replica set has no majority.
    NodeSilent = "node_silent", Problem, Problems, Step { node: NodeId, address: String, why: String, in_outage: bool }
    /// A metadata node is running but cannot serve: its clock is off, or it is not admitted.
    NodeNotReady = "node_not_ready", Problem, Problems, Step { node: NodeId, address: String, why: String }
    /// Work waits for a replica or a listing of a metadata node, and none of it completes.
    NodeStalled = "node_stalled", Critical, Problems, Step { node: NodeId, address: String, why: String }
    /// The disk of a metadata node is below its reserve: the node accepts only deletes.
    NodeDiskLow = "node_disk_low", Problem, Problems, Step { node: NodeId, address: String, disk: DiskStatus }
    /// The disk of a metadata node hangs: the node accepts no changes.
    NodeDiskHangs = "node_disk_hangs", Problem, Problems, Step { node: NodeId, address: String }
    /// A partition has no leader.
    NoLeader = "no_leader", Problem, Problems, Step { partition: PartitionId }
    /// The cluster has no volumes.
    NoVolumes = "no_volumes", Problem, Problems, Step {}
    /// A volume is down, and not out. `DiskDown` or `HostPaused` has the step.
    VolumeDown = "volume_down", Problem, StatusOnly, NoStep { volume: VolumeLabel, why: Option<String> }
    /// Of the metadata nodes that respond, `unheard` have no recent heartbeat from a volume.
    VolumeUnheard = "volume_unheard", Problem, Problems, NoStep { volume: VolumeLabel, unheard: usize, nodes: usize }
    /// A remote volume's provider fails or rejects uploads or deletes, or its server has no lease on it yet.
    BucketTrouble = "bucket_trouble", Problem, Problems, Step { volume: VolumeLabel, takes_chunks: bool, why: String }
    /// A volume accepts no chunks because it is full.
    VolumeFull = "volume_full", Problem, Problems, Step { volume: VolumeLabel, why: Option<String> }
    /// The store accepts only deletes. With `frees_space`, that is about to end by itself.
    StoreFull = "store_full", Problem, Problems, Step { part: FullPart, frees_space: bool }
    /// The store is full, and is about to free the space of deleted data or of the metadata's log.
    FreeingSpace = "freeing_space", Problem, Problems, NoStep {}
    /// The chunk server at `address` keeps a path free for a volume whose disk is not there.
    VolumeMissing = "volume_left_out", Problem, StatusOnly, Step {
        volume: VolumeName, address: String, path: PathBuf, out: bool
    }
    /// A chunk server reports a configured path that it does not serve, and that no volume of the map accounts for.
    VolumeLeftOut = "volume_left_out", Problem, Problems, Step { report: String }
    /// A volume is out, and some of its chunks are not on other volumes yet.
    VolumeNotEmpty = "volume_not_empty", Problem, Problems, NoStep {
        volume: VolumeLabel, progress: RebuildProgress, partitions: usize
    }
    /// Too few volumes accept chunks for a policy, or for its small-object policy. `uses` has those of its buckets that
    /// are known, and is `None` for the default policy.
    PolicyUnwritable = "policy_unwritable", Problem, Problems, Step {
        #[serde(skip)] uses: Option<Vec<PolicyUse>>, is_for_small: bool, why: String
    }
    /// Metachunks have lost chunks and wait for repair.
    RepairsWaiting = "repairs_waiting", Problem, Problems, NoStep { metachunks: u64 }
    /// Repairs are waiting for another volume to rebuild chunks on. The `locked` volumes might do.
    RepairsWithoutVolume = "repairs_without_volume", Problem, Problems, Step { metachunks: u64, locked: Vec<VolumeId> }
    /// Metachunks have too few chunks left to be read.
    ObjectsLost = "objects_lost", Critical, Problems, Step { metachunks: u64 }
    /// A volume has lost a chunk, and is searched for more losses.
    VolumeExamined = "searching", Problem, Problems, NoStep { volume: VolumeLabel }
    /// Partitions search for the chunks of a volume that is down.
    Searching = "searching", Problem, Problems, NoStep { partitions: u64 }
    /// Nothing is repaired while too many volumes are down.
    RepairsPaused = "repairs_paused", Problem, Problems, Step { why: String }
    /// An inline object has waited ten minutes to be packed.
    PackingStalled = "packing_stalled", Problem, Problems, Step { backlog: WaitingStatus }
    /// The cluster was restored, and no garbage is deleted until an operator finishes the recovery.
    Recovering = "recovering", Problem, Problems, Step { step: Option<RecoveryStep> }

    /// A volume came back as an older copy of itself, and is not reconciled yet.
    OlderCopy = "older_copy", Warning, Findings, NoStep { volume: VolumeName }
    /// A worker is paused.
    WorkerPaused = "worker_paused", Warning, Findings, Step { worker: Worker, until: u64 }
    /// A worker's pass takes longer than its period.
    WorkerLate = "worker_late", Warning, Findings, Step { worker: Worker, volumes: Vec<VolumeId> }
    /// The garbage collector's circuit breaker is retaining `chunks` orphan chunks on a volume.
    GarbageHeld = "garbage_held", Warning, Findings, Step { volume: VolumeName, chunks: u64 }
    /// A volume is much slower than the others.
    SlowVolume = "slow_volume", Warning, Findings, Step { volume: VolumeName, latency_micros: u64 }
    /// A chunk server's clock is off.
    ClockOff = "clock_off", Warning, Findings, Step { address: String, ahead_seconds: i64 }
    /// The loss of a host or rack would make metachunks unreadable, although a better placement exists.
    Crowded = "crowded", Warning, Findings, Step { metachunks: u64 }
    /// The other volumes lack the free bytes to repair the loss of a host, or of the volume at a location.
    NoRoom = "no_room", Warning, Findings, Step { without: String, lacking: u64, #[serde(skip)] is_host: bool }
    /// A host is paused: it may be offline without triggering repairs.
    HostPaused = "host_paused", Planned, Findings, Step { host: String, until: u64 }
    /// A volume is draining.
    Draining = "draining", Planned, Findings, NoStep { volume: VolumeName, chunks: u64 }
    /// A volume is drained or out, and no chunk map references it.
    VolumeEmpty = "volume_empty", Planned, Findings, Step { volume: VolumeName, out: bool }

    /// Encrypted versions are lost, because no key of the cluster opens them.
    KeysLost = "keys_lost", Critical, Warnings, Step { versions: u64 }
    /// The inline data of small objects does not match their hashes.
    SmallObjectsCorrupt = "small_objects_corrupt", Critical, Warnings, Step { objects: u64 }
    /// Volumes remember starts or changes that the metadata does not. Garbage collection keeps all orphan chunks.
    MetadataRolledBack = "metadata_rolled_back", Critical, Warnings, Step { volumes: Vec<VolumeId> }
    /// Requests wait at a gateway, and none of them makes progress. A gateway is named by its host and first port.
    GatewayStalled = "gateway_stalled", Critical, Warnings, Step { gateway: String }
    /// A running host, or a daemon's address, cannot reach others that are running.
    LinkBroken = "link_broken", Problem, Warnings, Step { host: String, others: Vec<String>, large_packets_only: bool }
    /// A single server's metadata is not copied to enough of its data disks.
    MetadataNotCopied = "metadata_not_copied", Problem, Warnings, Step { reason: String }
    /// A retention, a lifecycle rule or an expiry in `ACCOUNT/BUCKET` has waited over a day for a confirmed clock.
    ClockOverdue = "clock_overdue", Problem, Warnings, Step { bucket: String }
    /// A gateway's HTTPS certificate has `expired`, or is not valid yet.
    CertificateInvalid = "certificate_invalid", Problem, Warnings, Step { gateway: String, path: String, expired: bool }
    /// A daemon has started without some of its declarations in effect. Each has a sentence with its file and line.
    DeclarationsUnapplied = "declarations_unapplied", Problem, Warnings, Step {
        daemon: String, declarations: Vec<String>
    }
    /// A server copies MinIO's data, or waits for an operator to finish that.
    TakeoverUnfinished = "takeover_unfinished", Problem, Warnings, Step {}
    /// MinIO has taken a change after the takeover of its data.
    MinioChanged = "minio_changed", Problem, Warnings, Step { change: String }

    /// The objects of a policy do not survive the loss of one of `hosts`, for lack of volumes elsewhere. They would with
    /// `add_disks` in existing hosts, and `add_hosts` new ones.
    HostNeeded = "host_needed", Warning, Warnings, Step {
        policy: PolicyName, hosts: Vec<String>,
        add_disks: BTreeMap<String, usize>, add_hosts: usize, disks_per_host: usize
    }
    /// A server still uses the default volumes in its data directory, although its settings list others.
    TrialVolumes = "trial_volumes", Warning, Warnings, Step { volumes: Vec<VolumeId>, remedy: Text }
    /// Objects of former default policies do not survive the loss of a disk, although new objects do.
    UnprotectedObjects = "unprotected_objects", Warning, Warnings, Step { policies: Vec<PolicyName>, remedy: Text }
    /// These volumes are full, and others have space for their chunks.
    RebalanceNeeded = "rebalance_needed", Warning, Warnings, Step { volumes: Vec<VolumeId> }
    /// Some objects do not survive the failures of their goal. `bytes_to_move` of them have the goal's code already, and
    /// need chunks moved or repaired.
    BelowGoal = "below_goal", Warning, Warnings, Step {
        policy: PolicyName, failures: Failures, bytes: u64, bytes_to_move: u64
    }
    /// The cluster no longer has the hardware for a goal, or for its code. The nearest `possible` goal equals `failures`
    /// if another code suffices.
    GoalUnreachable = "goal_unreachable", Warning, Warnings, Step {
        policy: PolicyName, failures: Failures, missing: String, possible: Option<Failures>
    }
    /// Re-encoding is paused, waits, fails or skips data.
    ReencodeStuck = "reencode_stuck", Warning, Warnings, Step { reason: String, remedy: Text }
    /// A single server cannot keep the shares of its secret on some data disks.
    SecretNotShared = "secret_not_shared", Warning, Warnings, Step { reason: String }
    /// The metadata node at an address cannot write or upload its audit log.
    AuditLogFailing = "audit_log_failing", Warning, Warnings, Step { node: String, reason: String }
    /// The metadata node at an address keeps failing to send alerts or heartbeats.
    AlertsFailing = "alerts_failing", Warning, Warnings, Step { node: String, reason: String }
    /// A gateway finds a Vault sealed or unreachable, or its token rejected.
    VaultFailing = "vault_failing", Warning, Warnings, Step { vault: String, gateway: String, reason: String }
    /// A gateway's token for a Vault ends within a week, and no renewal extends it.
    VaultTokenExpiring = "vault_token_expiring", Warning, Warnings, Step { vault: String, gateway: String, seconds: u64 }
    /// Most other hosts reach a host many times more slowly than each other: 16 KiB take `millis` there and back.
    HostSlow = "host_slow", Warning, Warnings, Step { host: String, millis: u32 }
    /// A metadata node syncs its log many times more slowly than most of its peers.
    SyncsSlow = "syncs_slow", Warning, Warnings, Step { host: String, millis: u32, peer_millis: u32 }
    /// Work has waited for seconds for the disk of a volume, or else of a metadata node, which is either busy or hung.
    /// Only the verdict on a stop has this finding.
    DiskUnresponsive = "disk_unresponsive", Warning, Warnings, NoStep { host: String, volume: Option<VolumeId> }
    /// A worker that runs in gateways is paused, for another `seconds`.
    GatewayWorkerPaused = "worker_paused", Warning, Warnings, Step { worker: Worker, until: u64, seconds: u64 }
    /// A worker has panicked in a gateway.
    GatewayWorkerFailing = "worker_failing", Warning, Warnings, Step { worker: Worker, gateway: String, why: String }
    /// A replication waits for an operator's decision. Its target is `REMOTE/BUCKET`.
    ReplicationPaused = "replication_paused", Warning, Warnings, Step {
        account: AccountName, bucket: ContainerName, target: String, reason: PauseReason
    }
    /// A replication fails as a whole with `error`, or for `failed` objects.
    ReplicationFailed = "replication_failed", Warning, Warnings, Step {
        account: AccountName, bucket: ContainerName, target: String, error: Option<ReplicationFailure>, failed: u64
    }
    /// The target of a replication has lacked a change for 15 minutes, and `queued` objects wait.
    ReplicationBehind = "replication_behind", Warning, Warnings, Step {
        account: AccountName, bucket: ContainerName, target: String, lag_seconds: u64, queued: u64
    }
    /// The users or the list of buckets of a mirrored account do not reach the other site, or a role is not carried out.
    AccountMirrorFailed = "account_mirror_failed", Warning, Warnings, Step { account: AccountName, problem: String }
    /// A bucket's webhook accepts no events.
    EventsFailing = "events_failing", Warning, Warnings, Step {
        account: AccountName, bucket: ContainerName, waiting: u64, dropped: u64
    }
    /// A bucket's events pile up.
    EventsBehind = "events_behind", Warning, Warnings, Step { account: AccountName, bucket: ContainerName, waiting: u64 }
    /// The metadata's size or load calls for another replica set.
    SetNeeded = "set_needed", Warning, Warnings, Step { reason: String }
    /// A new replica set has too few nodes to hold partitions.
    SetIncomplete = "set_incomplete", Warning, Warnings, Step { set: u32 }
    /// The move of a partition to another replica set cannot proceed.
    MoveStuck = "move_stuck", Warning, Warnings, Step { partition: u32, reason: String }
    /// A gateway's HTTPS certificate expires in `seconds`.
    CertificateExpiring = "certificate_expiring", Warning, Warnings, Step { gateway: String, path: String, seconds: u64 }
    /// A gateway cannot load a file with a certificate, a token or a secret.
    FileRejected = "file_rejected", Warning, Warnings, Step { gateway: String, reason: String }
    /// A gateway cannot read the keys of an OIDC provider.
    OidcFailing = "oidc_failing", Warning, Warnings, Step { gateway: String, reason: String }
    /// A separate gateway has sent no report for `seconds`, and was not told to stop.
    GatewaySilent = "gateway_silent", Warning, Warnings, Step { gateway: String, seconds: u64 }
    /// A separate gateway cannot write or upload its audit log.
    GatewayAuditLogFailing = "gateway_audit_failing", Warning, Warnings, Step { gateway: String, reason: String }
    /// An access key that is in use expires in `seconds`, or has expired if that is 0.
    KeyExpiring = "key_expiring", Warning, Warnings, Step {
        key: String, user: String, seconds: u64, #[serde(skip)] account: Option<AccountName>
    }
    /// At the recent rate, the volumes are full in `seconds`.
    FullSoon = "full_soon", Warning, Warnings, Step { seconds: u64 }
    /// Volumes have less than a tenth of their bytes or `inodes` left.
    VolumesFilling = "volumes_filling", Warning, Warnings, Step { volumes: Vec<VolumeId>, inodes: bool }
    /// A metadata node has only `room` bytes above its reserve.
    NodeDiskFilling = "node_disk_filling", Warning, Warnings, Step { node: NodeId, room: u64 }
    /// An account, or one of its buckets, has used 90% of a quota of bytes or of objects.
    NearQuota = "near_quota", Warning, Warnings, Step {
        account: AccountName, bucket: Option<ContainerName>, used: u64, quota: u64, of_objects: bool
    }
    /// An account has as many undelivered events as it may have.
    EventsBlocking = "events_blocking", Warning, Warnings, Step { account: AccountName }
    /// Actions of a bucket's last lifecycle pass have failed.
    LifecycleFailing = "lifecycle_failing", Warning, Warnings, Step { account: AccountName, bucket: ContainerName, failed: u64 }
    /// No gateway takes the due jobs of buckets.
    JobsNotTaken = "jobs_not_taken", Warning, Warnings, Step { jobs: u64 }
    /// A periodic worker, such as the backup, has completed no pass for `seconds`, which is over two periods.
    WorkerOverdue = "worker_overdue", Warning, Warnings, Step { worker: Worker, seconds: u64 }
    /// The chunks of draining volumes cannot move.
    DrainStuck = "drain_stuck", Warning, Warnings, Step { volumes: Vec<VolumeId> }
    /// Repairs fail again and again.
    RepairFailing = "repair_failing", Warning, Warnings, Step { reason: String }
    /// This site is fenced, in a drill, or in a switch that has stopped the writes.
    MirrorStopped = "mirror_stopped", Warning, Warnings, Step { account: AccountName, remote: String, role: MirrorRole }
    /// A replica has not heard from its source for `seconds`.
    SourceSilent = "source_silent", Warning, Warnings, Step { account: AccountName, remote: String, seconds: u64 }
    /// A bucket was not compared with its target for `seconds`.
    ReplicationNotCompared = "replication_not_compared", Warning, Warnings, Step {
        account: AccountName, bucket: ContainerName, seconds: u64
    }
    /// Some records could not be read, so the report may lack findings.
    NotChecked = "not_checked", Warning, Warnings, NoStep { what: Vec<&'static str> }

    /// After a takeover, MinIO's files take about this space, until the script at this path removes them.
    MinioFiles = "minio_files", Planned, Warnings, Step { bytes: u64, script: String }
    /// The role of this site for mirrored accounts. At a replica, a source has been silent for up to `silent_seconds`.
    SiteRole = "site_role", Note, Warnings, NoStep { role: MirrorRole, accounts: Vec<AccountName>, silent_seconds: Option<u64> }
    /// A metadata node supports a higher feature level than the cluster has.
    UpgradeUnfinished = "upgrade_unfinished", Note, Warnings, Step { level: u32, supported: u32 }
    /// Events of a bucket were dropped while its webhook was dead.
    EventsDropped = "events_dropped", Note, Warnings, NoStep { account: AccountName, bucket: ContainerName, dropped: u64 }
    /// Several volumes, or `all`, are on one disk, and fail together.
    SharedDisk = "shared_disk", Note, Warnings, Step { volumes: Vec<VolumeId>, all: bool }
    /// Another code meets a goal, and the disks would hold at least 10 % more bytes of objects.
    CheaperCode = "cheaper_code", Note, Warnings, Step {
        policy: PolicyName, failures: Failures, method: Method, usable: u64, usable_now: u64
    }
    /// The hardware allows objects to survive these further failures.
    StrongerGoal = "stronger_goal", Note, Warnings, Step { policy: PolicyName, failures: Failures }
    /// Objects of a policy have less than the default policy's `parity`, and no minimum keeps users from choosing that.
    NoMinParity = "no_min_parity", Note, Warnings, Step { policy: PolicyName, parity: usize }
    /// How a single server's metadata is copied to its data disks, as in [`crate::CopyStatus`]. `further_disks` may be
    /// lost with the system disk; that is negative if the system disk alone has too many volumes.
    MetadataCopies = "metadata_copies", Note, Warnings, NoStep {
        off: bool, current: u32, needed: u32, lag_millis: u64, further_disks: i32
    }
    /// Any `needed` of the working data `disks` of a single server give its secret together.
    SecretShares = "secret_shares", Note, Warnings, NoStep { disks: u32, needed: u32 }
    /// Volumes are not checked, so that their disks can sleep. Health assumes that they still work.
    DisksAsleep = "disks_asleep", Note, Warnings, Step { volumes: Vec<VolumeId> }
    /// A process still runs and serves these volumes, although its metadata node is no longer a member.
    FormerMember = "former_member", Note, Warnings, Step { address: String, volumes: Vec<VolumeId> }
    /// Log time is ahead of the cluster's time: a clock was ahead and has been corrected, or the clock is behind.
    LogTimeAhead = "log_time_ahead", Note, Warnings, NoStep { seconds: u64 }
    /// The clock has skipped time, in a downtime or a jump, and nobody has confirmed that it is right. That delays
    /// retentions, lifecycle rules and expiries by up to `seconds`.
    ClockUnconfirmed = "clock_unconfirmed", Note, Warnings, Step { seconds: u64 }
}
