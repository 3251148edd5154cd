//! Reads of partitions, whether this node or another replica set holds them.
//!
//! A large cluster divides its metadata nodes into *replica sets*, each of which holds some of the data partitions. A
//! *holder* is a node that has a replica of the partition. The caller names the reads that it needs (`reads`), and a
//! holder runs them and returns the records that they touched. The caller then runs the same functions of `state::read`
//! on that [excerpt](kvstore::Excerpt) as on a local replica. `holders` finds the nodes to call, `fetch` calls them,
//! and `groups` polls the other sets for the figures that need not be current.

mod fetch;
pub(crate) mod groups;
mod holders;
mod reads;

pub use reads::PartitionRead;

use super::Node;
use crate::{
    config::PlantedFault,
    consensus::{partition::Partition, raft::applied_sequence},
};
use boxed::boxed;
use futures::future::{join, join_all};
use kvstore::{Excerpt, Read};
use model::{Error, ErrorKind, PartitionId, SetId, Slot, Usage, rejection::set_stays_down};
use parking_lot::Mutex;
use proto::v1;
use state::LogTime;
use std::collections::{BTreeMap, BTreeSet};

/// What this node has learned from the other sets.
#[derive(Default)]
pub(crate) struct ForeignPartitions {
    /// The address of the holder that last served a read.
    responders: Mutex<BTreeMap<PartitionId, String>>,
    /// The address of the last known leader.
    leaders: Mutex<BTreeMap<PartitionId, String>>,
    reports: Mutex<groups::ForeignReports>,
}

/// How current a view must be.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Freshness {
    /// The state of any one replica, which may be behind.
    Local,
    /// Includes everything that was acknowledged before the call.
    Confirmed,
    /// As `Confirmed`, and from the partition's leader, which alone knows the writes in flight.
    Leader,
}

/// The state of a partition, at least as far as the requested reads need it.
pub struct PartitionView {
    pub id: PartitionId,
    pub view: Box<dyn Read>,
    /// The log time. A read that takes `now` must get this value.
    pub time: LogTime,
    /// The feature level.
    pub(crate) level: u32,
    /// With [`Freshness::Leader`] and [`PartitionRead::Usage`]: what the account's writes in flight may add.
    pub(crate) reserved: Usage,
    origin: ViewOrigin,
}

enum ViewOrigin {
    Replica { partition: Partition, clock: u64 },
    Excerpt { clock_jump: Option<u64> },
}

impl PartitionView {
    fn of_replica(partition: &Partition, clock: u64) -> Self {
        Self {
            id: partition.id(),
            view: partition.local_view(),
            time: partition.time(clock),
            level: partition.feature_level(),
            reserved: Usage::default(),
            origin: ViewOrigin::Replica { partition: partition.clone(), clock },
        }
    }

    fn decode(message: v1::read_partitions_response::View) -> Result<Self, Error> {
        let excerpt = Excerpt::decode(&message.excerpt)
            .map_err(|error| Error::internal(error.to_string()))?;
        Ok(Self {
            id: PartitionId(message.partition),
            view: Box::new(excerpt),
            time: LogTime::from_micros(message.time),
            level: message.level,
            reserved: Usage { bytes: message.reserved_bytes, objects: message.reserved_objects },
            origin: ViewOrigin::Excerpt { clock_jump: message.clock_jump },
        })
    }

    /// As [`Partition::clock_jump`], by the holder's clock.
    pub(crate) fn clock_jump(&self) -> Option<u64> {
        match &self.origin {
            ViewOrigin::Replica { partition, clock } => partition.clock_jump(*clock),
            ViewOrigin::Excerpt { clock_jump } => *clock_jump,
        }
    }

    /// False while the replica installs a snapshot, and after it was closed.
    fn has_state(&self) -> bool {
        applied_sequence(&*self.view).is_some()
    }
}

/// The outcome for each requested partition.
type Outcomes = BTreeMap<PartitionId, Result<PartitionView, Error>>;

impl Node {
    /// The local replica of a partition, unless that replica is still being copied or has left its group.
    pub fn readable(&self, id: PartitionId) -> Option<&Partition> {
        let partition = self.partitions.get(&id)?;
        let is_complete =
            !self.has_sets() || id == PartitionId::DIRECTORY || partition.is_serving();
        is_complete.then_some(partition)
    }

    /// The ids of the cluster's data partitions, on any set.
    pub fn data_partition_ids(&self) -> Vec<PartitionId> {
        (1..=self.config.partitions).map(PartitionId).collect()
    }

    /// The partition that stores a slot, on any set.
    pub fn partition_id(&self, slot: Slot) -> Result<PartitionId, Error> {
        Ok(self.registry.logged_map()?.slots.partition_of(slot))
    }

    /// A view of one partition, on which `reads` can run.
    ///
    /// # Errors
    /// *Unavailable* if no holder serves the partition.
    #[boxed]
    pub async fn read_partition(
        &self,
        id: PartitionId,
        reads: &[PartitionRead],
        freshness: Freshness,
    ) -> Result<PartitionView, Error> {
        if freshness == Freshness::Leader {
            if let Some(view) = self.leader_view(id, reads).await {
                return Ok(view);
            }
        } else if let Some(partition) = self.readable(id) {
            if freshness == Freshness::Confirmed {
                // No command was proposed, so the error must not be *indeterminate*.
                self.catch_up(partition)
                    .await
                    .map_err(|error| error.restated(ErrorKind::Unavailable))?;
            }
            let view = PartitionView::of_replica(partition, self.now());
            // With sets, a replica can lose its state to a snapshot or a move. Another holder then serves the read.
            if !self.has_sets() || view.has_state() {
                return Ok(view);
            }
        }
        let mut outcomes = self.fetch_views(BTreeSet::from([id]), reads, freshness).await;
        outcomes.remove(&id).unwrap_or_else(|| Err(self.unreadable(id, "no node was asked")))
    }

    /// [`Self::read_partition`] for each data partition, in the order of their ids. Calls each other set once, or
    /// each leader.
    #[boxed]
    pub async fn read_each(
        &self,
        reads: &[PartitionRead],
        freshness: Freshness,
    ) -> Vec<Result<PartitionView, Error>> {
        // Without sets every replica is local, and a view that may lag is ready at once.
        let needs_no_wait = freshness == Freshness::Local && !self.has_sets();
        let clock = self.now();
        let mut outcomes = Outcomes::new();
        let mut local_reads = Vec::new();
        let mut by_call: BTreeMap<_, BTreeSet<PartitionId>> = BTreeMap::new();
        for id in self.data_partition_ids() {
            match self.readable(id) {
                Some(partition) if needs_no_wait => {
                    outcomes.insert(id, Ok(PartitionView::of_replica(partition, clock)));
                }
                Some(partition) if freshness != Freshness::Leader || partition.is_leader() => {
                    local_reads
                        .push(async move { (id, self.read_partition(id, reads, freshness).await) });
                }
                _ => {
                    let call = (self.home_of(id), self.first_to_ask(id, freshness));
                    by_call.entry(call).or_default().insert(id);
                }
            }
        }
        let fetches: Vec<_> =
            by_call.into_values().map(|ids| self.fetch_views(ids, reads, freshness)).collect();
        let (local, fetched) = join(join_all(local_reads), join_all(fetches)).await;
        outcomes.extend(local);
        outcomes.extend(fetched.into_iter().flatten());
        outcomes.into_values().collect()
    }

    /// As [`Self::read_each`], but fails unless every partition can be read.
    pub async fn read_all(
        &self,
        reads: &[PartitionRead],
        freshness: Freshness,
    ) -> Result<Vec<PartitionView>, Error> {
        let mut outcomes = self.read_each(reads, freshness).await;
        if self.config.hooks.is_planted(PlantedFault::SkipSilentSet) {
            outcomes.retain(Result::is_ok);
        }
        outcomes.into_iter().collect()
    }

    /// The presumed leader of a partition, if a read needs the leader.
    fn first_to_ask(&self, id: PartitionId, freshness: Freshness) -> Option<String> {
        if freshness != Freshness::Leader {
            return None;
        }
        match self.readable(id) {
            Some(replica) => replica.leader_address(),
            None => self.foreign.leaders.lock().get(&id).cloned(),
        }
    }

    /// The replica set that holds a partition, or set 0 if the layout cannot be read. A wrong answer does no harm: it
    /// only decides which partitions share a call, and which set an error names.
    fn home_of(&self, id: PartitionId) -> SetId {
        self.registry.layout().map_or(SetId::FIRST, |layout| layout.assignment(id).home.set)
    }

    /// The error for a partition that no holder has served.
    fn unreadable(&self, id: PartitionId, why: &str) -> Error {
        if let Some(set) = self.absent_set(id) {
            return set_stays_down(&format!("partition {id} cannot be read"), set);
        }
        let set = self.home_of(id);
        Error::unavailable(format!(
            "partition {id} on set {set} cannot be read ({why}): try again, or see `cairn member list`"
        ))
    }
}
