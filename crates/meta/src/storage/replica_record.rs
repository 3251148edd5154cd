//! Records which replica of a partition a node holds, or held last. A partition can leave a node and return to it, so
//! each replica has a number, its *incarnation*.
//!
//! The record is in the shared log, encoded with postcard. So it is ordered with the replica's entries, and the peers'
//! check of a starting node's log also detects a rollback of the record. A partition that never moved has no record.

use model::{PartitionId, SetId};
use serde::{Deserialize, Serialize};
use std::{
    io,
    path::{Path, PathBuf},
};
use wal::Wal;

/// Added to a partition's id, this gives the log group of its record. The record cannot be in the partition's own
/// group, because that is dropped with the replica.
const RECORD_GROUPS: u32 = 1 << 31;
/// The key of the record among the values that the log keeps for a group.
const REGISTER: u8 = 0;

/// The order of the variants is part of the format.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum ReplicaState {
    Open,
    /// The replica never runs again, but parts of its log, store and snapshots may remain.
    Discarding,
    Discarded,
}

/// A node's newest replica of a partition.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ReplicaRecord {
    pub incarnation: u64,
    pub state: ReplicaState,
    /// The encoded last vote of a replica that is no longer open. The next incarnation starts with it.
    pub vote: Option<Vec<u8>>,
}

impl ReplicaRecord {
    pub fn open(incarnation: u64) -> Self {
        Self { incarnation, state: ReplicaState::Open, vote: None }
    }

    /// `None` if this node, which is in `set`, never held the partition. Every node begins with the directory, and a
    /// node of the first set with all partitions.
    pub fn load(wal: &Wal, set: SetId, id: PartitionId) -> io::Result<Option<Self>> {
        let Some(bytes) = wal.get(RECORD_GROUPS | id.0, REGISTER) else {
            let is_held = set == SetId::FIRST || id == PartitionId::DIRECTORY;
            return Ok(is_held.then(|| Self::open(0)));
        };
        postcard::from_bytes(&bytes).map(Some).map_err(io::Error::other)
    }

    /// Returns when the record is durable.
    pub async fn save(&self, wal: &Wal, id: PartitionId) -> io::Result<()> {
        let bytes = postcard::to_vec(self).map_err(io::Error::other)?;
        wal.put(RECORD_GROUPS | id.0, REGISTER, bytes.into()).await.map_err(io::Error::other)
    }

    /// Whether the node has permanently given up an incarnation.
    pub fn has_discarded(&self, incarnation: u64) -> bool {
        match self.state {
            ReplicaState::Open => incarnation < self.incarnation,
            ReplicaState::Discarding | ReplicaState::Discarded => incarnation <= self.incarnation,
        }
    }
}

/// Each incarnation has its own directory, because a task of a discarded replica may still finish a snapshot.
pub fn snapshot_dir(data_dir: &Path, id: PartitionId, incarnation: u64) -> PathBuf {
    let name = if incarnation == 0 { format!("p{id}") } else { format!("p{id}-{incarnation}") };
    data_dir.join("snapshots").join(name)
}

/// The incarnation in the name of a [`snapshot_dir`], if the directory belongs to partition `id`.
pub fn incarnation_in_name(name: &str, id: PartitionId) -> Option<u64> {
    match name.strip_prefix(format!("p{id}").as_str())? {
        "" => Some(0),
        suffix => suffix.strip_prefix('-')?.parse().ok(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_directory_of_another_partition_has_no_incarnation() {
        let names = ["p1", "p1-4", "p12", "p12-4", "p1-old"];
        let found = names.map(|name| incarnation_in_name(name, PartitionId(1)));
        assert_eq!(found, [Some(0), Some(4), None, None, None]);
    }

    #[test]
    fn the_encoding_is_fixed() {
        let record =
            ReplicaRecord { incarnation: 5, state: ReplicaState::Discarded, vote: Some(vec![9]) };
        assert_eq!(postcard::to_vec(&record).unwrap(), [5, 2, 1, 1, 9]);
    }
}
