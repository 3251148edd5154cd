//! Replica sets: groups of three or five metadata nodes, each of which holds some of the data partitions.
//!
//! Log entries and records contain [`SetChange`], [`Assignment`] and [`MoveSettings`], so their encoding is permanent.

use crate::{Members, MoveReport, NodeId, PartitionId, SetId, SetReport};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// Maximum number of replica sets, including set 0.
pub const MAX_SETS: usize = 32;

/// Metadata nodes that hold the same partitions. A node never changes its set.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ReplicaSet {
    /// The nodes. A set has no voters while it forms, and while it is being removed.
    pub members: Members,
    /// Whether all partitions are to move to other sets.
    pub draining: bool,
}

impl ReplicaSet {
    /// Whether the set has voters, and so can hold partitions.
    pub fn is_formed(&self) -> bool {
        !self.members.voters.is_empty()
    }
}

/// A set that has replicas of a partition.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Holder {
    /// The set.
    pub set: SetId,
    /// The assignment number with which the move to the set began. It tells these replicas from any that the same
    /// nodes had before.
    pub incarnation: u64,
}

/// How far the move of a partition has come.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum MoveStage {
    /// The target's nodes catch up as learners.
    Copy,
    /// The target's nodes become the voters. The move can no longer be cancelled.
    Switch,
    /// The target's nodes leave the Raft group without having voted.
    Cancel,
}

impl std::fmt::Display for MoveStage {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(match self {
            Self::Copy => "copy",
            Self::Switch => "switch",
            Self::Cancel => "cancel",
        })
    }
}

/// A move in progress.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct PartitionMove {
    /// The target.
    pub to: Holder,
    /// The current stage.
    pub stage: MoveStage,
}

/// Where a partition's replicas belong. The default is that of a partition that has never moved.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Assignment {
    /// Rises by one with each step of a move.
    pub number: u64,
    /// The set that has the partition; during a move, the source.
    pub home: Holder,
    /// The move in progress.
    pub moving: Option<PartitionMove>,
}

impl Assignment {
    /// The incarnation of the replicas in `set`, if that is the partition's home or the target of its move.
    pub fn incarnation_in(&self, set: SetId) -> Option<u64> {
        if self.home.set == set {
            return Some(self.home.incarnation);
        }
        self.moving.filter(|moving| moving.to.set == set).map(|moving| moving.to.incarnation)
    }

    /// The set whose voters the partition's Raft group should have.
    pub fn voting(&self) -> Holder {
        match self.moving {
            Some(PartitionMove { to, stage: MoveStage::Switch }) => to,
            _ => self.home,
        }
    }
}

/// The operator's limits on moves of partitions.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct MoveSettings {
    /// The rate at which a node may copy partitions to another set.
    pub bytes_per_second: u64,
    /// Whether the automatic balancing of the sets is paused.
    pub paused: bool,
}

impl MoveSettings {
    /// The lowest [`Self::bytes_per_second`].
    pub const MIN_BYTES_PER_SECOND: u64 = 1 << 20;
}

impl Default for MoveSettings {
    fn default() -> Self {
        Self { bytes_per_second: 64 << 20, paused: false }
    }
}

/// The replica sets and their partitions, as the directory records them.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct SetLayout {
    /// The epoch of the cluster map, which rises with each change of the layout.
    pub epoch: u64,
    /// Every set, including set 0.
    pub sets: BTreeMap<SetId, ReplicaSet>,
    /// An entry for every data partition.
    pub assignments: BTreeMap<PartitionId, Assignment>,
    /// The limits on moves.
    pub settings: MoveSettings,
}

impl SetLayout {
    /// Whether a set other than set 0 exists.
    pub fn has_sets(&self) -> bool {
        self.sets.len() > 1
    }

    /// The assignment of a partition. The directory has the default.
    pub fn assignment(&self, id: PartitionId) -> Assignment {
        self.assignments.get(&id).copied().unwrap_or_default()
    }

    /// The set to which a node belongs.
    pub fn set_of(&self, node: NodeId) -> Option<SetId> {
        self.sets.iter().find(|(_, set)| set.members.node(node).is_some()).map(|(id, _)| *id)
    }

    /// The number of voters in all sets together.
    pub fn voter_count(&self) -> usize {
        self.sets.values().map(|set| set.members.voters.len()).sum()
    }

    /// The desired membership of the directory: set 0, with all other nodes as learners.
    pub fn directory_members(&self) -> Members {
        let first = self.sets.get(&SetId::FIRST);
        let mut members = first.map(|set| set.members.clone()).unwrap_or_default();
        members.nodes = self.sets.values().flat_map(|set| &set.members.nodes).cloned().collect();
        members.nodes.sort_by_key(|node| node.id);
        members
    }
}

/// A change of the [`SetLayout`]. A step of a move is rejected unless its `number` is the assignment's current one.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[allow(missing_docs, reason = "the variants describe their fields")]
pub enum SetChange {
    /// Replaces the members of a set other than set 0 by compare-and-set. The default as `expected` creates the set,
    /// and `members` without nodes deletes it.
    Members { set: SetId, expected: Members, members: Members },
    /// Starts or ends the drain of a set other than set 0.
    Drain { set: SetId, draining: bool },
    /// Starts a move, in [`MoveStage::Copy`].
    Begin { partition: PartitionId, number: u64, to: SetId },
    /// Goes from [`MoveStage::Copy`] to [`MoveStage::Switch`].
    Switch { partition: PartitionId, number: u64 },
    /// Goes from [`MoveStage::Copy`] to [`MoveStage::Cancel`].
    Cancel { partition: PartitionId, number: u64 },
    /// Ends a switched or cancelled move. The set without the partition then discards its replicas.
    Finish { partition: PartitionId, number: u64 },
    /// Replaces the limits on moves.
    Settings(MoveSettings),
}

/// The replica sets, as the leader of the directory partition sees them.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize)]
pub struct SetsReport {
    /// Every set, by number.
    pub sets: Vec<SetReport>,
    /// The running and the planned moves.
    pub moves: Vec<MoveReport>,
    /// The limits on moves.
    pub settings: MoveSettings,
}
