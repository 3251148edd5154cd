//! The status that a metadata node reports.

mod parts;
pub(crate) mod released;

pub use parts::{CopyStatus, FaultyLink, GatewayWorker, LinkFault, PolicyUse, ShareStatus};

use model::{NodeId, PartitionId, PolicyName, VolumeId};
use serde::Serialize;
use std::collections::BTreeMap;

/// The status of one metadata node.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct NodeStatus {
    /// The node.
    pub id: NodeId,
    /// The version of its software.
    pub version: String,
    /// The replicas it hosts.
    pub replicas: Vec<ReplicaStatus>,
    /// Volumes whose last heartbeat here is too old, or that sent none since this node started.
    pub unheard: Vec<VolumeId>,
    /// The disk of its data directory, once it has been checked.
    pub disk: Option<DiskStatus>,
    /// Configured volumes that chunk servers do not serve, with one message each.
    pub left_out: Vec<String>,
    /// The highest feature level that the node's software supports.
    pub highest_level: u32,
    /// Why the node cannot serve, apart from its disk and from partitions without a leader.
    pub trouble: Option<String>,
    /// Whether the cluster was restored, and no operator has finished the recovery.
    pub recovering: bool,
    /// What only the rules read.
    #[serde(skip)]
    pub facts: NodeFacts,
}

/// A separate gateway whose reports have ceased.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct AbsentGateway {
    /// Its name.
    pub gateway: String,
    /// For how long the node has waited for a report.
    pub seconds: u64,
    /// Whether it was told to stop, or forgotten.
    pub retired: bool,
    /// When the node last heard of it, in microseconds.
    pub time: u64,
}

/// What a metadata node knows about itself and about the daemons that report to it.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct NodeFacts {
    /// The name of its machine.
    pub host: String,
    /// Why it cannot write or upload its audit log.
    pub audit_trouble: Option<String>,
    /// Why the receivers of its alerts and heartbeats keep failing.
    pub alert_failures: Vec<String>,
    /// The gateways' checks of their Vaults.
    pub vaults: Vec<VaultStatus>,
    /// The workers in gateways.
    pub gateway_workers: Vec<GatewayWorker>,
    /// The gateways' own checks, by the gateway's name.
    pub gateway_checks: BTreeMap<String, model::GatewayChecks>,
    /// The separate gateways whose reports have ceased.
    pub absent_gateways: Vec<AbsentGateway>,
    /// How long it has been running.
    pub uptime_seconds: u64,
    /// The size of its disk in bytes.
    pub disk_capacity: u64,
    /// The inline objects that its packer has found corrupt.
    pub corrupt_small_objects: u64,
    /// The gateways that report a stall.
    pub stalled_gateways: Vec<String>,
    /// The largest lead of a partition's log time, in microseconds.
    pub log_time_ahead: u64,
    /// `ACCOUNT/BUCKET` of a bucket that has waited over a day for a confirmation of the clock.
    pub overdue_bucket: Option<String>,
    /// The faulty links that daemons have reported, or that its own probes have found.
    pub links: Vec<FaultyLink>,
    /// Whether one of those refuses connections, as a server does that is about to start.
    pub has_refusal: bool,
    /// The daemons whose processors are exhausted.
    pub busy_daemons: Vec<String>,
    /// The milliseconds of a sync of its log, and of its peers' logs, if its own are much slower.
    pub slow_syncs: Option<(u32, u32)>,
    /// The volumes whose disks sleep.
    pub asleep: Vec<VolumeId>,
    /// The volumes that are newer than the metadata.
    pub newer_volumes: Vec<VolumeId>,
    /// The volumes whose disks are either busy or hung.
    pub unresponsive_volumes: Vec<VolumeId>,
    /// Whether the disk of its log is.
    pub unresponsive_log: bool,
    /// The addresses of former members that still run.
    pub former_members: Vec<String>,
    /// The copies of a single server's metadata.
    pub copies: Option<CopyStatus>,
    /// The shares of a single server's secret.
    pub shares: Option<ShareStatus>,
    /// The encrypted versions in the partitions that it leads which no key opens.
    pub versions_without_key: u64,
    /// Some buckets of each policy. Problems name them, so this is only for operators.
    pub policy_uses: Vec<PolicyUse>,
}

/// The result of a gateway's last check of a Vault.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct VaultStatus {
    /// The Vault's name in the gateway's settings.
    pub vault: String,
    /// The gateway's host and first port.
    pub gateway: String,
    /// Why the check failed. Completes "Vault NAME".
    pub failure: Option<String>,
    /// The token's remaining seconds, if they are few and no renewal extends them.
    pub token_seconds: Option<u64>,
}

/// The disk of a metadata node's data directory.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
pub struct DiskStatus {
    /// Bytes free.
    pub free: u64,
    /// The bytes that must stay free.
    pub reserve: u64,
    /// Whether the node accepts only deletes: it is short of bytes or inodes, or a quota is used up.
    pub low: bool,
    /// Whether a write to the node's log hangs.
    pub hangs: bool,
    /// Whether the store is full, and the node is about to free space by itself.
    pub frees_space: bool,
}

impl DiskStatus {
    /// The free bytes that a node needs to accept all writes again after falling below `reserve`.
    pub fn resumes_at(reserve: u64) -> u64 {
        reserve.saturating_add(reserve / 4)
    }
}

/// The status of a partition's replica.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct ReplicaStatus {
    /// Its partition.
    pub partition: PartitionId,
    /// `leader`, `follower`, `learner`, `candidate` or `shutdown`.
    pub state: String,
    /// The leader it follows.
    pub leader: Option<NodeId>,
    /// Its Raft term.
    pub term: u64,
    /// The last entry of its log.
    pub last_log: u64,
    /// The last entry it applied.
    pub applied: u64,
    /// The last entry its snapshot holds.
    pub snapshot: u64,
    /// Chunks that wait to be deleted.
    pub deletions_queued: u64,
    /// Metachunks that wait to be repaired.
    pub repairs_queued: u64,
    /// On a leader: repair statistics since its election.
    pub repairs: Option<RepairStatus>,
    /// The searches for chunks on lost volumes.
    pub searches: Vec<SearchStatus>,
    /// The partition's feature level, as applied by this replica.
    pub level: u32,
    /// On a leader: the policies of the partition's containers, as far as they have been scanned.
    pub policies: Vec<PolicyName>,
    /// The inline objects that are not packed yet, if any.
    pub waiting: Option<WaitingStatus>,
}

/// A partition's packing backlog: inline objects that are not packed yet.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize)]
pub struct WaitingStatus {
    /// The number of unpacked objects.
    pub contents: u64,
    /// Their total size in bytes.
    pub bytes: u64,
    /// How long the oldest has waited.
    pub oldest_seconds: u64,
    /// On a leader: the error of the last pack, if it failed.
    pub trouble: Option<String>,
}

impl WaitingStatus {
    /// The sum over the replicas of different partitions.
    pub fn sum<'a>(replicas: impl IntoIterator<Item = &'a ReplicaStatus>) -> Self {
        let backlogs = replicas.into_iter().filter_map(|replica| replica.waiting.as_ref());
        backlogs.fold(Self::default(), |sum, backlog| Self {
            contents: sum.contents + backlog.contents,
            bytes: sum.bytes + backlog.bytes,
            oldest_seconds: sum.oldest_seconds.max(backlog.oldest_seconds),
            trouble: sum.trouble.or_else(|| backlog.trouble.clone()),
        })
    }
}

/// Repair statistics of a partition's leader since its election.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize)]
pub struct RepairStatus {
    /// Chunks rebuilt.
    pub repaired: u64,
    /// Failed attempts.
    pub failed: u64,
    /// Bytes rebuilt.
    pub bytes: u64,
    /// The recent rebuild rate.
    pub bytes_per_second: u64,
    /// Metachunks under repair.
    pub active: u64,
    /// Metachunks that wait for a retry or for a volume.
    pub postponed: u64,
    /// Why repairs are paused, if they are.
    pub paused: Option<String>,
    /// The error of the last failed attempt, if any.
    pub trouble: Option<String>,
    /// Metachunks with no eligible target volume until another one is available.
    pub without_target: u64,
    /// Metachunks of which too few chunks are left, unless a volume comes back.
    pub unreadable: u64,
}

/// A partition's search for the chunks of a lost volume, or for further lost chunks on a volume that is up.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct SearchStatus {
    /// The volume.
    pub volume: VolumeId,
    /// Whether the search is complete.
    pub done: bool,
    /// Progress in thousandths.
    pub permille: u32,
    /// Object versions scanned.
    pub versions: u64,
    /// Chunks found.
    pub chunks: u64,
    /// The volume's chunks that remain to be rebuilt, in the part of the repair queue that was scanned.
    pub left: u64,
    /// Whether the rest of the queue may hold more of them.
    pub more: bool,
}

/// The leader of each partition, with the status of the leader's replica.
pub type Leaders<'a> = BTreeMap<PartitionId, (NodeId, &'a ReplicaStatus)>;

/// Finds the leaders. If two nodes claim to lead a partition, the one with the later term wins.
pub fn leaders<'a>(nodes: impl IntoIterator<Item = &'a NodeStatus>) -> Leaders<'a> {
    let mut leaders = Leaders::new();
    for node in nodes {
        for replica in node.replicas.iter().filter(|r| r.state == "leader") {
            let current_leader = leaders.get(&replica.partition);
            if current_leader.is_none_or(|(_, other)| other.term < replica.term) {
                leaders.insert(replica.partition, (node.id, replica));
            }
        }
    }
    leaders
}
