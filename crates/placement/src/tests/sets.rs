//! Plans for moving partitions between replica sets.

use crate::plan_partition_moves;
use model::{
    Error, ErrorKind, Holder, MoveStage, NodeId, PartitionId, PartitionMove, SetId, SetLayout,
};
use proptest::prelude::*;
use std::collections::BTreeMap;

const GIB: u64 = 1 << 30;

#[derive(Default)]
struct Cluster {
    layout: SetLayout,
    bytes: BTreeMap<PartitionId, u64>,
    room: BTreeMap<SetId, u64>,
}

impl Cluster {
    /// Sets with plenty of room. Set 0 has partitions of these sizes in GiB.
    fn new(sets: u32, sizes: &[u64]) -> Self {
        let mut cluster = Self::default();
        for id in (0..sets).map(SetId) {
            cluster.layout.sets.entry(id).or_default().members.voters.insert(NodeId(id.0.into()));
            cluster.room.insert(id, u64::MAX);
        }
        for (id, size) in (1..).map(PartitionId).zip(sizes) {
            cluster.layout.assignments.entry(id).or_default();
            cluster.bytes.insert(id, size * GIB);
        }
        cluster
    }

    fn plan(&self) -> Result<Vec<(PartitionId, SetId)>, Error> {
        plan_partition_moves(&self.layout, &self.bytes, &self.room)
    }

    /// Makes the first move of each new plan until a plan is empty. Returns the number of partitions of each set.
    fn settle(&mut self) -> Vec<usize> {
        let mut moves = 0;
        while let Some(&(partition, set)) = self.plan().unwrap().first() {
            self.layout.assignments.get_mut(&partition).unwrap().home.set = set;
            moves += 1;
            assert!(moves < 1000, "the moves do not end");
        }
        let homes = || self.layout.assignments.values().map(|assignment| assignment.home.set);
        self.layout.sets.keys().map(|set| homes().filter(|home| home == set).count()).collect()
    }
}

#[test]
fn small_partitions_spread_by_number_and_large_ones_by_size() {
    assert_eq!(Cluster::new(1, &[0; 16]).settle(), [16]);
    assert_eq!(Cluster::new(2, &[0; 16]).settle(), [8, 8]);
    assert_eq!(Cluster::new(3, &[0; 16]).settle(), [6, 5, 5]);
    assert_eq!(Cluster::new(3, &[100, 1, 1, 1, 1]).settle(), [1, 2, 2]);
}

#[test]
fn a_set_needs_voters_and_known_room_to_receive_partitions() {
    let mut cluster = Cluster::new(5, &[1; 8]);
    cluster.layout.sets.get_mut(&SetId(1)).unwrap().members.voters.clear();
    cluster.room.remove(&SetId(2));
    cluster.room.insert(SetId(3), 3 * GIB - 1);
    assert_eq!(cluster.settle(), [4, 0, 0, 0, 4]);
}

#[test]
fn a_running_move_counts_as_finished() {
    let mut cluster = Cluster::new(2, &[0; 4]);
    let to = Holder { set: SetId(1), incarnation: 1 };
    cluster.layout.assignments.get_mut(&PartitionId(1)).unwrap().moving =
        Some(PartitionMove { to, stage: MoveStage::Copy });
    assert_eq!(cluster.plan().unwrap(), [(PartitionId(2), SetId(1))]);
}

#[test]
fn a_drain_without_room_names_the_missing_space() {
    let mut cluster = Cluster::new(2, &[1; 6]);
    cluster.settle();
    cluster.layout.sets.get_mut(&SetId(1)).unwrap().draining = true;
    cluster.room.insert(SetId(0), 4 * GIB);
    let error = cluster.plan().unwrap_err();
    assert_eq!(error.kind, ErrorKind::Exhausted);
    assert!(error.message.contains("set 0 lacks 5120 MiB"), "{error}");
    cluster.room.insert(SetId(0), 9 * GIB);
    assert_eq!(cluster.settle(), [6, 0]);
}

proptest! {
    #[test]
    fn the_balance_ends_and_leaves_no_set_idle(
        sets in 1..6u32, sizes in prop::collection::vec(0..50u64, 6..24),
    ) {
        prop_assert!(!Cluster::new(sets, &sizes).settle().contains(&0));
    }
}
