//! Reads backup files and the directories of stopped nodes, and writes a backup that takes each partition from one of
//! them. The crate `recovery` chooses among them.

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

/// A running partition logs an entry every five minutes. So its last entry is never this old, in microseconds.
pub const MAX_IDLE_TIME: u64 = 10 * 60 * 1_000_000;

/// The age of a partition's state. Times are microseconds since 1970.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct StateTimes {
    /// When the backup started, or the date of a replica's last entry.
    pub time: u64,
    /// The state has every change that was acknowledged before this time. 0 if no such time is known.
    pub complete_until: u64,
}

/// How far a state has come in its generation's log. The order is Raft's: a later leader's log has every committed
/// entry, also if an earlier leader's is longer.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct LogPosition {
    pub term: u64,
    pub leader: u64,
    /// Never falls along a log. It precedes the index, because the offline backups of earlier releases have entries
    /// beyond the index that they state.
    pub log_time: u64,
    pub index: u64,
}

/// What a source has of one partition.
#[derive(Debug, Clone, Default)]
pub struct PartitionState {
    pub position: LogPosition,
    pub times: StateTimes,
    /// The time of the state with which this generation began; 0 if there was none.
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
    pub incarnation: u64,
    /// Whether the group's membership names this node with this incarnation.
    pub is_member: bool,
    /// The voters of the group: two lists during a change, and otherwise one.
    pub voters: Vec<Vec<Voter>>,
}

/// A voter of a partition's Raft group.
#[derive(Debug, Clone)]
pub struct Voter {
    pub id: NodeId,
    pub address: String,
    pub incarnation: u64,
}

/// The restore that began a generation; the default for the first generation.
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

/// What a source's state of the directory says about the cluster.
#[derive(Debug, Clone, Default)]
pub struct DirectorySummary {
    pub generation: Generation,
    /// Whether the recovery after the generation's restore was still unfinished.
    pub is_recovering: bool,
    /// Whether volumes have shown that the cluster was rolled back, and has run on without some changes.
    pub was_rolled_back: bool,
    pub layout: SetLayout,
    pub volumes: Vec<Volume>,
}

/// An open backup file, or the open directory of a stopped node.
pub struct OfflineSource {
    pub summary: SourceSummary,
    /// Why data partitions of a node are missing from the summary.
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

    /// Opens a node's directory as a start does. The node can be started again after [`Self::close`]. Each partition
    /// includes all entries of its log, whether they are known to be committed or not.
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
            Err(error) => node.close().await.and(Err(error)),
        }
    }

    /// Why a node's directory is known to lack changes that the node has acknowledged: by its own records, or by those
    /// of `others`.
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
    fn read(view: &dyn Read, last: Option<LogId>, times: StateTimes) -> Result<Self, Failure> {
        let status = read::status(view)?;
        let position = LogPosition {
            term: last.map_or(0, |last| last.leader_id.term),
            leader: last.map_or(0, |last| last.leader_id.node_id),
            log_time: status.log_time.as_micros(),
            index: last.map_or(0, |last| last.index),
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
