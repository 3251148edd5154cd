//! Offline backups, which are assembled without a running cluster.
//!
//! A *source* is a backup file or the data directory of a stopped node. [`OfflineSource`] opens a source and summarizes
//! how new each of its partitions is. The crate `recovery` compares the summaries and chooses a source for each
//! partition, and [`write_backup`] copies the chosen partitions into one file.

mod file;
mod node;
mod writer;

pub use writer::{ChosenPartition, write_backup};

use crate::{Error, Seams, consensus::raft::LogId};
use boxed::boxed;
use file::BackupFile;
use kvstore::Read;
use model::{ClusterId, NodeId, PartitionId, SYSTEM_ACCOUNT, SetLayout, Volume};
use node::StoppedNode;
use serde::{Deserialize, Serialize};
use state::{Failure, read};
use std::{collections::BTreeMap, path::Path};

/// The key of a partition's [`StateTimes`] in a backup that [`write_backup`] wrote. Like all keys that begin with a zero
/// byte, it is not restored, so earlier releases ignore it.
pub(super) const TIMES_KEY: &[u8] = &[0, 0x10];

/// An age, in microseconds, that the last log entry of a running partition never reaches: even an idle partition logs
/// an entry every five minutes.
pub const MAX_IDLE_TIME: u64 = 10 * 60 * 1_000_000;

/// The age of a partition's state. Times are microseconds since 1970.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct StateTimes {
    /// When the backup started, or the date of a replica's last entry.
    pub time: u64,
    /// The state has every change that was acknowledged before this time. 0 if no such time is known.
    pub complete_until: u64,
}

/// The position of a state's last entry in the partition's log. Of two states of one [`Generation`], the state with the
/// greater position is the newer.
///
/// The derived `Ord` compares the fields from top to bottom, so their order matters. As in Raft, the term and the
/// leader come first: a later leader's log has every committed entry, even if an earlier leader's log is longer.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct LogPosition {
    /// The Raft term of the entry.
    pub term: u64,
    /// The id of the node that led in that term.
    pub leader: u64,
    /// The state's log time, which never decreases along a log. It is compared before `index`, because an offline
    /// backup of an earlier release may state an index that is lower than that of its last entry.
    pub log_time: u64,
    /// The log index of the entry.
    pub index: u64,
}

/// What a source has of one partition.
#[derive(Debug, Clone, Default)]
pub struct PartitionState {
    pub position: LogPosition,
    pub times: StateTimes,
    /// The time of the backup from which the partition was last restored; 0 if there was no such backup.
    pub restored_from: u64,
    pub feature_level: u32,
    /// The users' buckets, each as `ACCOUNT/BUCKET`.
    pub buckets: Vec<String>,
    /// `None` in a backup.
    pub replica: Option<Replica>,
}

/// A stopped node's replica, as of the end of its log.
#[derive(Debug, Clone, Default)]
pub struct Replica {
    /// Distinguishes the replica from the node's earlier replicas of the same partition.
    pub incarnation: u64,
    /// Whether the group's membership names this node with this incarnation.
    pub is_member: bool,
    /// The voters of the group: one list, or the old and the new list during a change of membership.
    pub voters: Vec<Vec<Voter>>,
}

/// A voter of a partition's Raft group.
#[derive(Debug, Clone)]
pub struct Voter {
    pub id: NodeId,
    pub address: String,
    pub incarnation: u64,
}

/// The life of a cluster from one restore to the next. A cluster that was never restored has the default value.
///
/// A later generation is greater: the derived `Ord` compares `number`, and then `began`.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct Generation {
    pub number: u64,
    /// The directory's log time at the restore. It tells apart two restores that got the same number.
    pub began: u64,
}

/// What a source holds.
#[derive(Debug, Clone)]
pub struct SourceSummary {
    pub cluster: ClusterId,
    /// The number of data partitions of the cluster.
    pub partitions: u32,
    /// `None` for a backup.
    pub node: Option<NodeId>,
    pub directory: DirectorySummary,
    pub states: BTreeMap<PartitionId, PartitionState>,
}

/// What a source's copy of the directory partition says about the cluster.
#[derive(Debug, Clone, Default)]
pub struct DirectorySummary {
    pub generation: Generation,
    /// Whether the recovery after the generation's restore was still unfinished.
    pub is_recovering: bool,
    /// Whether the cluster has run on metadata that was rolled back to an older copy. The evidence is the directory's
    /// list of the volumes that were newer than the metadata.
    pub was_rolled_back: bool,
    pub layout: SetLayout,
    pub volumes: Vec<Volume>,
}

/// An open backup file, or the open directory of a stopped node.
pub struct OfflineSource {
    pub summary: SourceSummary,
    /// An error message for each data partition of a node that cannot be read. The summary omits those partitions.
    pub damage: Vec<String>,
    contents: Contents,
}

enum Contents {
    File(BackupFile),
    Node(Box<StoppedNode>),
}

impl OfflineSource {
    /// Reads and verifies a backup file.
    ///
    /// # Errors
    /// The file is not a backup, is damaged, or comes from a newer release.
    #[boxed]
    pub async fn open_file(path: &Path, seams: &Seams) -> Result<Self, Error> {
        let disk = seams.disk.clone();
        let path = path.to_owned();
        let (file, summary) =
            disk::offload(&*seams.disk, move || BackupFile::open(disk, path)).await?;
        Ok(Self { summary, damage: Vec::new(), contents: Contents::File(file) })
    }

    /// Opens a node's directory as a starting node would. The node can be started again after [`Self::close`]. Each
    /// partition includes all entries of its log, whether they are known to be committed or not.
    ///
    /// # Errors
    /// The directory is in use, or is damaged.
    #[boxed]
    pub async fn open_node(dir: &Path, seams: &Seams) -> Result<Self, Error> {
        let mut node = StoppedNode::open(dir, seams).await?;
        match node.summarize(seams).await {
            Ok((summary, damage)) => {
                Ok(Self { summary, damage, contents: Contents::Node(Box::new(node)) })
            }
            Err(error) => {
                node.close().await?;
                Err(error)
            }
        }
    }

    /// The evidence, if any, that a node's directory lacks changes that the node has acknowledged. The evidence comes
    /// from the directory itself or from the nodes among `others`. Always `None` for a backup file.
    pub fn why_outdated(&self, others: &[&Self]) -> Option<String> {
        let peers = Vec::from_iter(others.iter().filter_map(|other| other.node()));
        self.node()?.why_outdated(&peers)
    }

    /// Releases a node's directory.
    ///
    /// # Errors
    /// Its log cannot be closed.
    #[boxed]
    pub async fn close(&self) -> Result<(), Error> {
        match self.node() {
            Some(node) => node.close().await,
            None => Ok(()),
        }
    }

    fn node(&self) -> Option<&StoppedNode> {
        match &self.contents {
            Contents::Node(node) => Some(node),
            Contents::File(_) => None,
        }
    }
}

impl PartitionState {
    fn read(
        view: &dyn Read,
        last_entry: Option<LogId>,
        times: StateTimes,
    ) -> Result<Self, Failure> {
        let status = read::status(view)?;
        let position = LogPosition {
            term: last_entry.map_or(0, |entry| entry.leader_id.term),
            leader: last_entry.map_or(0, |entry| entry.leader_id.node_id),
            log_time: status.log_time.as_micros(),
            index: last_entry.map_or(0, |entry| entry.index),
        };
        Ok(Self {
            position,
            times,
            restored_from: read::recovery(view)?.map_or(0, |recovery| recovery.backup),
            feature_level: status.feature_level,
            buckets: bucket_names(view)?,
            replica: None,
        })
    }
}

fn bucket_names(view: &dyn Read) -> Result<Vec<String>, Failure> {
    let mut names = Vec::new();
    let mut after = None;
    loop {
        let (page, next) = read::find_containers(view, None, after.as_ref())?;
        let of_users = page.iter().filter(|(account, _)| account.as_str() != SYSTEM_ACCOUNT);
        names.extend(of_users.map(|(account, container)| format!("{account}/{container}")));
        after = next;
        if after.is_none() {
            names.sort();
            return Ok(names);
        }
    }
}

impl DirectorySummary {
    fn read(view: &dyn Read) -> Result<Self, Failure> {
        let recovery = read::recovery(view)?;
        let generation = recovery.as_ref().map(|it| Generation { number: it.era, began: it.began });
        Ok(Self {
            generation: generation.unwrap_or_default(),
            is_recovering: recovery.is_some_and(|recovery| recovery.finished.is_none()),
            was_rolled_back: !read::newer_volumes(view)?.is_empty(),
            layout: read::set_layout(view)?,
            volumes: read::cluster_map(view)?.map(|map| map.volumes).unwrap_or_default(),
        })
    }
}
