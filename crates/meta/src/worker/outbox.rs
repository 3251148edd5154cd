//! Delivers the counters of containers to their accounts, which may be in other partitions.
//!
//! A change of a container leaves the container's new *state* (its counters) in the partition's *outbox*. The leader
//! sends these states to the partitions of their accounts, and then removes them from the outbox.

use super::{IDLE, PartitionLeader};
use crate::{
    consensus::partition::{Partition, RequestError},
    node::Node,
    storage::fence,
};
use futures::FutureExt;
use model::{Error, PartitionId};
use proto::v1::{self, update_account_states_request as message};
use state::{Command, DatedState, read};
use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};
use tokio::sync::watch;
use work::{BackgroundTask, NextStep, WorkMeter};

/// Container states per command. They fit even with the longest names.
const BATCH: usize = 400;

/// Timeout for a delivery to another node.
const DELIVERY_TIMEOUT: Duration = Duration::from_secs(5);

/// How long changes accumulate before delivery, so that many changes of one container become one message.
const BATCH_DELAY: Duration = Duration::from_millis(300);

/// How long the creation or deletion of a container waits for its account to be updated.
const SYNC_WAIT: Duration = Duration::from_secs(1);

/// The result of one pass over an outbox.
#[derive(PartialEq, Eq)]
enum Delivery {
    Empty,
    Sent,
    /// Nothing was sent, because all destinations are in other replica sets that have stopped responding (are
    /// *absent*).
    AwaitsSet,
}

pub(super) struct OutboxWorker {
    leader: PartitionLeader,
    applied: watch::Receiver<u64>,
    /// Whether the outbox was found empty, and nothing was applied since.
    is_empty: bool,
}

impl OutboxWorker {
    pub(super) fn new(leader: PartitionLeader) -> Self {
        Self { applied: leader.partition.watch_applied(), leader, is_empty: false }
    }
}

impl BackgroundTask for OutboxWorker {
    async fn step(&mut self, _: &WorkMeter) -> Result<NextStep, Error> {
        if self.is_empty {
            self.applied
                .changed()
                .await
                .map_err(|_| Error::unavailable("the replica has stopped"))?;
            self.is_empty = false;
            return Ok(NextStep::Wait(BATCH_DELAY));
        }
        self.applied.mark_unchanged();
        let delivery = self.leader.node.deliver(&self.leader.partition).await?;
        self.is_empty = delivery == Delivery::Empty;
        Ok(match delivery {
            Delivery::Empty => NextStep::Wait(Duration::ZERO),
            // Under a steady load the outbox is never empty, and each delivery costs two commands.
            Delivery::Sent => NextStep::Wait(BATCH_DELAY),
            Delivery::AwaitsSet => IDLE,
        })
    }
}

impl Node {
    /// Delivers a partition's outbox, and returns when it is done or a second has passed. The rest
    /// is delivered in the background.
    pub(crate) async fn deliver_outbox(&self, partition: PartitionId) {
        let Ok(partition) = self.partition(partition) else { return };
        let deliver_all = async { while let Ok(Delivery::Sent) = self.deliver(partition).await {} };
        let _ = tokio::time::timeout(SYNC_WAIT, deliver_all).await;
    }

    /// Delivers the pending states. An unreachable destination does not block the others. A destination in an
    /// absent replica set is no failure, because the worker's backoff would delay the other destinations by minutes.
    async fn deliver(&self, partition: &Partition) -> Result<Delivery, RequestError> {
        let mut cursors = partition.lock_cursors().await;
        let slots = self.registry.logged_map()?.slots.clone();
        let mut after = cursors.outbox;
        let mut any_delivered = false;
        let mut failure = None;
        // An account must receive states in order, so a destination that missed some gets no later ones.
        let mut missed = BTreeSet::new();
        loop {
            let batch = {
                let view = partition.local_view();
                if read::status(&*view).map_err(internal_error)?.outbox == 0 {
                    break;
                }
                read::outbox(&*view, after, BATCH).map_err(internal_error)?
            };
            let mut destinations: BTreeMap<PartitionId, Vec<DatedState>> = BTreeMap::new();
            for dated in batch.states {
                let destination = slots.partition_of(dated.state.account.slot());
                destinations.entry(destination).or_default().push(dated);
            }
            let mut indexes = Vec::new();
            for (destination, states) in destinations {
                if self.absent_set(destination).is_some() {
                    missed.insert(destination);
                }
                if missed.contains(&destination) {
                    continue;
                }
                let sent = states.iter().map(|s| s.state.index).collect::<Vec<_>>();
                match self.send_states(partition.id(), destination, states).await {
                    Ok(()) => indexes.extend(sent),
                    Err(error) => {
                        missed.insert(destination);
                        failure = Some(error);
                    }
                }
            }
            if !indexes.is_empty() {
                any_delivered = true;
                let delivered = Command::OutboxDelivered { indexes };
                partition.propose(self.now(), None, delivered).await?;
            }
            after = batch.upto;
            // The cursor must not pass a state that is still undelivered.
            if missed.is_empty() {
                cursors.outbox = after;
            }
            if !batch.more {
                break;
            }
        }
        match failure {
            Some(error) => Err(error),
            None if any_delivered => Ok(Delivery::Sent),
            None if missed.is_empty() => Ok(Delivery::Empty),
            None => Ok(Delivery::AwaitsSet),
        }
    }

    async fn send_states(
        &self,
        source: PartitionId,
        destination: PartitionId,
        states: Vec<DatedState>,
    ) -> Result<(), RequestError> {
        if let Some(target) = self.partitions.get(&destination)
            && target.is_leader()
        {
            let command = Command::TakeOverContainers { source, states };
            target.propose(self.now(), None, command).await?;
            return Ok(());
        }
        let message = v1::UpdateAccountStatesRequest {
            source: source.0,
            partition: destination.0,
            states: states.into_iter().map(state_to_proto).collect(),
        };
        let send = |address: String| {
            let peer = self.peers.get(&address).map_err(|error| proto::to_status(&error));
            let mut request = tonic::Request::new(message.clone());
            request.set_timeout(DELIVERY_TIMEOUT);
            async move { peer?.update_account(request).await.map(drop) }.boxed()
        };
        let sent = tokio::time::timeout(DELIVERY_TIMEOUT, self.at_leader(destination, &send)).await;
        let late =
            |_| Error::unavailable(format!("partition {destination} did not respond in time"));
        let response = sent.map_err(late)?;
        Ok(response?)
    }
}

fn state_to_proto(DatedState { state, created }: DatedState) -> message::State {
    message::State {
        index: state.index,
        account: state.account.to_string(),
        container: state.container.to_string(),
        counters: state.counters.map(|c| message::Counters {
            objects: c.objects,
            bytes: c.bytes,
            live_objects: c.live_objects,
            live_bytes: c.live_bytes,
            modified: c.modified,
            created,
        }),
    }
}

fn internal_error(failure: state::Failure) -> RequestError {
    fence::read_error(failure).into()
}

#[cfg(test)]
mod tests {
    use super::*;
    use state::{ContainerCounters, ContainerState};

    #[test]
    fn a_full_batch_of_the_longest_names_fits_in_a_command() {
        let longest = "x".repeat(256);
        let state = ContainerState {
            index: u64::MAX,
            account: longest.parse().unwrap(),
            container: longest.parse().unwrap(),
            counters: Some(ContainerCounters {
                objects: u64::MAX,
                bytes: u64::MAX,
                live_objects: u64::MAX,
                live_bytes: u64::MAX,
                modified: u64::MAX,
            }),
        };
        let command = Command::TakeOverContainers {
            source: PartitionId(u32::MAX),
            states: vec![DatedState { state, created: Some(u64::MAX) }; BATCH],
        };
        let entry = state::Entry {
            index: 0,
            time: u64::MAX,
            ahead: u64::MAX,
            jump: None,
            expires: None,
            writer: None,
            request: None,
            command,
        };
        entry.encode(model::level::HIGHEST).unwrap();
    }
}
