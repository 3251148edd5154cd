//! The report of a metadata node on itself.

use model::{NodeId, PartitionId, PolicyName, VolumeId};
use serde::Serialize;
use std::collections::BTreeMap;

/// How the metadata of one node is.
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
    /// The disk of its data directory, once it was looked at.
    pub disk: Option<DiskStatus>,
    /// Volumes that chunk servers were given and leave out, a sentence each.
    pub left_out: Vec<String>,
    /// The highest feature level that its software knows.
    pub highest_level: u32,
    /// Why the node cannot serve, apart from problems of its partitions.
    pub trouble: Option<String>,
    /// Whether the cluster was restored, and no operator has finished the recovery.
    pub recovering: bool,
}

/// The disk of a metadata node's data directory.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
pub struct DiskStatus {
    /// Bytes free.
    pub free: u64,
    /// Bytes that are to stay free.
    pub reserve: u64,
    /// Whether fewer are free, so that the node takes only deletes.
    pub low: bool,
    /// Whether a write to the node's log does not end.
    pub hangs: bool,
}

/// How a replica of a partition is.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct ReplicaStatus {
    /// Its partition.
    pub partition: PartitionId,
    /// `leader`, `follower`, `learner`, `candidate` or `shutdown`.
    pub state: String,
    /// The leader it follows.
    pub leader: Option<NodeId>,
    /// The term it is in.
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
    /// The repairs of a leader since it began to lead.
    pub repairs: Option<RepairStatus>,
    /// The searches for chunks on lost volumes.
    pub searches: Vec<SearchStatus>,
    /// The feature level that the partition is at, as this replica has it.
    pub level: u32,
    /// Of a leader: the policies that its containers name, as far as it has looked.
    pub policies: Vec<PolicyName>,
    /// The small contents that wait for a pack, if any do.
    pub waiting: Option<WaitingStatus>,
}

/// The small contents that wait in the metadata of a partition for a pack.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize)]
pub struct WaitingStatus {
    /// Their number.
    pub contents: u64,
    /// Their bytes.
    pub bytes: u64,
    /// How long the oldest has waited.
    pub oldest_seconds: u64,
    /// Of a leader: why the last pack failed, if it did.
    pub trouble: Option<String>,
}

impl WaitingStatus {
    /// The sum over the replicas of different partitions.
    pub fn sum<'a>(replicas: impl IntoIterator<Item = &'a ReplicaStatus>) -> Self {
        let all = replicas.into_iter().filter_map(|replica| replica.waiting.as_ref());
        all.fold(Self::default(), |sum, one| Self {
            contents: sum.contents + one.contents,
            bytes: sum.bytes + one.bytes,
            oldest_seconds: sum.oldest_seconds.max(one.oldest_seconds),
            trouble: sum.trouble.or_else(|| one.trouble.clone()),
        })
    }
}

/// Repairs by the leader of a partition since it leads.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize)]
pub struct RepairStatus {
    /// Chunks made anew.
    pub repaired: u64,
    /// Tries that failed.
    pub failed: u64,
    /// Bytes of the chunks made anew.
    pub bytes: u64,
    /// The same a second, lately.
    pub bytes_per_second: u64,
    /// Metachunks at work.
    pub active: u64,
    /// Metachunks that wait for another try, or for a volume.
    pub postponed: u64,
    /// Why nothing is rebuilt, if nothing is.
    pub paused: Option<String>,
    /// Why the last try failed, if one did.
    pub trouble: Option<String>,
    /// Metachunks that no volume can take a chunk of, until another one comes.
    pub without_target: u64,
    /// Metachunks of which too few chunks are left, unless a volume comes back.
    pub unreadable: u64,
}

/// A partition's search for the chunks of a lost volume.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct SearchStatus {
    /// The volume.
    pub volume: VolumeId,
    /// Whether it is done.
    pub done: bool,
    /// How far it is, in thousandths.
    pub permille: u32,
    /// Versions of objects looked at.
    pub versions: u64,
    /// Chunks found.
    pub chunks: u64,
    /// Chunks of the volume in the repair queue, as far as the queue was looked through.
    pub left: u64,
    /// Whether the rest of the queue may have more.
    pub more: bool,
}

/// The leader of each partition, with its replica there.
pub type Leaders<'a> = BTreeMap<PartitionId, (NodeId, &'a ReplicaStatus)>;

/// Finds the leaders. Of two nodes that both think they lead, the one in the later term does.
pub fn leaders<'a>(nodes: impl IntoIterator<Item = &'a NodeStatus>) -> Leaders<'a> {
    let mut leaders = Leaders::new();
    for node in nodes {
        for replica in node.replicas.iter().filter(|r| r.state == "leader") {
            let known = leaders.get(&replica.partition);
            if known.is_none_or(|(_, other)| other.term < replica.term) {
                leaders.insert(replica.partition, (node.id, replica));
            }
        }
    }
    leaders
}
