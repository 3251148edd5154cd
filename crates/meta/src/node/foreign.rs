//! Reads of partitions, whether this node or another replica set holds them.
//!
//! A holder runs the named reads (`reads`) and returns the records that they touched. The caller then runs the same
//! functions of `state::read` on that [excerpt](kvstore::Excerpt) as on a local replica. `holders` finds the nodes to
//! call, and `groups` polls the other sets for the figures that need not be current.

pub(crate) mod groups;
mod holders;
mod reads;

pub(crate) use reads::PartitionRead;

use super::Node;
use crate::{
    config::PlantedFault,
    consensus::{partition::Partition, raft::applied_sequence},
};
use boxed::boxed;
use futures::{
    StreamExt,
    future::{join, join_all},
    stream::FuturesUnordered,
};
use kvstore::{Excerpt, Read};
use model::{Error, PartitionId, SetId, Slot, error_condition::set_stays_down};
use parking_lot::Mutex;
use proto::v1;
use state::LogTime;
use std::{
    collections::{BTreeMap, BTreeSet, VecDeque},
    time::Duration,
};
use tokio::time::timeout;

/// How long a holder may take for a look-up, and for a scan.
const LOOKUP_TIMEOUT: Duration = Duration::from_secs(3);
const SCAN_TIMEOUT: Duration = Duration::from_secs(20);

/// The next holder is asked too after this fraction of the timeout.
const HEDGE_DIVISOR: u32 = 10;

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
pub(crate) enum Freshness {
    /// The state of any one replica, which may be behind.
    Local,
    /// Includes everything that was acknowledged before the call.
    Confirmed,
}

/// The state of a partition, at least as far as the requested reads need it.
pub(crate) struct PartitionView {
    pub(crate) id: PartitionId,
    pub(crate) view: Box<dyn Read>,
    /// The log time. A read that takes `now` must get this value.
    pub(crate) time: LogTime,
    /// The feature level.
    pub(crate) level: u32,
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
    pub(crate) fn readable(&self, id: PartitionId) -> Option<&Partition> {
        let partition = self.partitions.get(&id)?;
        let is_complete =
            !self.has_sets() || id == PartitionId::DIRECTORY || partition.is_serving();
        is_complete.then_some(partition)
    }

    /// The ids of the cluster's data partitions, on any set.
    pub(crate) fn data_partition_ids(&self) -> Vec<PartitionId> {
        (1..=self.config.partitions).map(PartitionId).collect()
    }

    /// The partition that stores a slot, on any set.
    pub(crate) fn partition_id(&self, slot: Slot) -> Result<PartitionId, Error> {
        Ok(self.registry.logged_map()?.slots.partition_of(slot))
    }

    /// A view of one partition, on which `reads` can run.
    ///
    /// # Errors
    /// *Unavailable* if no holder serves the partition.
    #[boxed]
    pub(crate) async fn read_partition(
        &self,
        id: PartitionId,
        reads: &[PartitionRead],
        freshness: Freshness,
    ) -> Result<PartitionView, Error> {
        if let Some(partition) = self.readable(id) {
            if freshness == Freshness::Confirmed {
                // No command was proposed, so the error must not be *indeterminate*.
                self.catch_up(partition)
                    .await
                    .map_err(|error| Error::unavailable(error.message))?;
            }
            let view = PartitionView::of_replica(partition, self.now());
            if !self.has_sets() || view.has_state() {
                return Ok(view);
            }
        }
        let mut outcomes = self.fetch_views(BTreeSet::from([id]), reads, freshness).await;
        outcomes.remove(&id).unwrap_or_else(|| Err(self.unreadable(id, "no node was asked")))
    }

    /// [`Self::read_partition`] for each data partition, in the order of their ids. Calls each other set once.
    #[boxed]
    pub(crate) async fn read_each(
        &self,
        reads: &[PartitionRead],
        freshness: Freshness,
    ) -> Vec<Result<PartitionView, Error>> {
        let needs_no_wait = freshness == Freshness::Local && !self.has_sets();
        let clock = self.now();
        let mut outcomes = Outcomes::new();
        let mut local = Vec::new();
        let mut by_set: BTreeMap<SetId, BTreeSet<PartitionId>> = BTreeMap::new();
        for id in self.data_partition_ids() {
            match self.readable(id) {
                Some(partition) if needs_no_wait => {
                    outcomes.insert(id, Ok(PartitionView::of_replica(partition, clock)));
                }
                Some(_) => {
                    local
                        .push(async move { (id, self.read_partition(id, reads, freshness).await) });
                }
                None => _ = by_set.entry(self.home_of(id)).or_default().insert(id),
            }
        }
        let fetches: Vec<_> =
            by_set.into_values().map(|ids| self.fetch_views(ids, reads, freshness)).collect();
        let (local, fetched) = join(join_all(local), join_all(fetches)).await;
        outcomes.extend(local);
        outcomes.extend(fetched.into_iter().flatten());
        outcomes.into_values().collect()
    }

    /// As [`Self::read_each`], but fails unless every partition can be read.
    pub(crate) async fn read_all(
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

    /// Asks other nodes for partitions that have most of their holders in common.
    #[boxed]
    pub(crate) async fn fetch_views(
        &self,
        mut missing: BTreeSet<PartitionId>,
        reads: &[PartitionRead],
        freshness: Freshness,
    ) -> Outcomes {
        let mut failure = "none of its nodes has a replica with a leader".to_owned();
        let mut candidates = self.other_holders(&missing).unwrap_or_else(|error| {
            failure = error.message;
            VecDeque::new()
        });
        let mut outcomes = Outcomes::new();
        let mut calls = FuturesUnordered::new();
        while !missing.is_empty() {
            if let Some(address) = candidates.pop_front() {
                let partitions: Vec<u32> = missing.iter().map(|id| id.0).collect();
                calls.push(async move {
                    let response = self.ask_holder(&address, partitions, reads, freshness).await;
                    (address, response)
                });
            }
            let Ok(next) = timeout(timeout_of(reads) / HEDGE_DIVISOR, calls.next()).await else {
                continue;
            };
            let Some((address, response)) = next else { break };
            let mut views = match response {
                Ok(views) => views,
                Err(error) => {
                    failure = format!("{address}: {}", error.message);
                    continue;
                }
            };
            views.retain(|view| missing.remove(&view.id));
            if !views.is_empty() {
                // The response may have had no room for the other partitions.
                candidates.push_back(address.clone());
            }
            for view in views {
                self.foreign.responders.lock().insert(view.id, address.clone());
                outcomes.insert(view.id, Ok(view));
            }
        }
        for id in missing {
            outcomes.insert(id, Err(self.unreadable(id, &failure)));
        }
        outcomes
    }

    async fn ask_holder(
        &self,
        address: &str,
        partitions: Vec<u32>,
        reads: &[PartitionRead],
        freshness: Freshness,
    ) -> Result<Vec<PartitionView>, Error> {
        let request = v1::ReadPartitionsRequest {
            partitions,
            reads: postcard::to_allocvec(reads)
                .map_err(|error| Error::internal(error.to_string()))?,
            confirmed: freshness == Freshness::Confirmed,
        };
        let mut holder = self.peers.get(address)?;
        let response = timeout(timeout_of(reads), holder.read_partitions(request))
            .await
            .map_err(|_| Error::unavailable("no response in time"))?
            .map_err(|status| proto::from_status(&status))?;
        response.into_inner().views.into_iter().map(PartitionView::decode).collect()
    }

    /// Only groups calls and labels errors, so an unreadable layout does no harm.
    fn home_of(&self, id: PartitionId) -> SetId {
        self.registry.layout().map_or(SetId::FIRST, |layout| layout.assignment(id).home.set)
    }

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

fn timeout_of(reads: &[PartitionRead]) -> Duration {
    if reads::is_long(reads) { SCAN_TIMEOUT } else { LOOKUP_TIMEOUT }
}
