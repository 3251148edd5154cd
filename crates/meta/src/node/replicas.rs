//! The replicas that a node holds. They change when partitions move between replica sets.
//!
//! `assignments` decides which replicas to open and to discard, `files` changes the data directory, and `tasks` runs
//! background work beside each replica.
//!
//! A large cluster divides its metadata nodes into *replica sets*, each of which holds some of the data partitions.

mod assignments;
mod files;
pub(crate) mod tasks;

use super::Node;
use crate::consensus::partition::Partition;
use model::PartitionId;
use std::sync::{
    OnceLock,
    atomic::{AtomicBool, Ordering},
};
use tokio::sync::{Mutex, watch};

/// A node's open replicas. A look-up takes no lock and returns a reference, so no entry can ever be removed: the handle
/// of a closed replica stays in the table, and look-ups skip it.
pub struct ReplicaTable {
    pub(super) directory: Partition,
    /// By partition number.
    slots: Vec<ReplicaSlot>,
    has_sets: AtomicBool,
    /// Counts the replicas that were opened or closed.
    changes: watch::Sender<u64>,
    /// Held while a replica is opened or discarded, and while the node closes.
    pub(super) change_lock: Mutex<()>,
}

/// An append-only linked list of this node's replicas of one partition, oldest first. Each move of the partition to
/// this node adds a replica, called an *incarnation*. Only the last can be open.
#[derive(Default)]
struct ReplicaSlot(OnceLock<Box<SlotEntry>>);

struct SlotEntry {
    replica: Partition,
    next: ReplicaSlot,
}

impl ReplicaSlot {
    fn open_replica(&self) -> Option<&Partition> {
        let mut entry = self.0.get()?;
        while entry.replica.is_closed() {
            entry = entry.next.0.get()?;
        }
        Some(&entry.replica)
    }

    fn push(&self, replica: Partition) {
        let mut slot = self;
        while let Some(entry) = slot.0.get() {
            assert!(entry.replica.is_closed(), "a node has one open replica of a partition");
            slot = &entry.next;
        }
        slot.0.get_or_init(|| Box::new(SlotEntry { replica, next: Self::default() }));
    }
}

impl ReplicaTable {
    pub(super) fn new(directory: Partition, data_partitions: u32) -> Self {
        let table = Self {
            directory: directory.clone(),
            slots: (0..=data_partitions).map(|_| ReplicaSlot::default()).collect(),
            has_sets: AtomicBool::new(false),
            changes: watch::Sender::new(0),
            change_lock: Mutex::new(()),
        };
        table.insert(directory);
        table
    }

    pub(crate) fn get(&self, id: &PartitionId) -> Option<&Partition> {
        self.slots.get(id.0 as usize)?.open_replica()
    }

    /// The open replicas, by ascending id.
    pub fn values(&self) -> impl Iterator<Item = &Partition> + Clone + Send {
        self.slots.iter().filter_map(ReplicaSlot::open_replica)
    }

    pub(crate) fn len(&self) -> usize {
        self.values().count()
    }

    pub(super) fn insert(&self, replica: Partition) {
        let slot = &self.slots[replica.id().0 as usize];
        slot.push(replica);
        self.announce_change();
    }

    fn announce_change(&self) {
        self.changes.send_modify(|changes| *changes += 1);
    }

    /// Whether the node holds the first incarnation of every partition.
    fn is_unmoved(&self) -> bool {
        self.values().filter(|replica| replica.incarnation() == 0).count() == self.slots.len()
    }
}

impl Node {
    /// A watch that changes after a replica was opened or closed.
    pub(crate) fn watch_replicas(&self) -> watch::Receiver<u64> {
        self.partitions.changes.subscribe()
    }

    /// Whether the cluster has several replica sets, or a partition has moved to or from this node. The answer may lag
    /// behind the directory, but while it is false this node has a replica of every partition.
    pub fn has_sets(&self) -> bool {
        self.partitions.has_sets.load(Ordering::Acquire)
    }
}
