//! Finds the nodes that hold a partition, and the leader among them.
//!
//! In a large cluster, a partition is held only by one *replica set* of nodes, which need not include this node.

use crate::{consensus::partition::Partition, node::Node};
use futures::future::BoxFuture;
use model::{Error, ErrorKind, PartitionId, Subject};
use std::{
    collections::{BTreeSet, VecDeque},
    time::Duration,
};
use tokio::time::timeout;

/// Timeout for a call to a presumed leader.
const ATTEMPT_TIMEOUT: Duration = Duration::from_secs(5);

/// The most nodes that one search tries: enough for both replica sets of a moving partition, and for some outdated
/// redirects.
const MAX_ATTEMPTS: usize = 12;

/// Sends a request to the node at an address.
type SendRequest<'a, T> =
    dyn Fn(String) -> BoxFuture<'static, Result<T, tonic::Status>> + Sync + 'a;

impl Node {
    /// The addresses of a partition's voters. The last one that served a read comes first.
    pub(crate) fn holders(&self, id: PartitionId) -> Result<Vec<String>, Error> {
        let map = self.registry.logged_map()?;
        let voters: BTreeSet<u64> = match map.partitions.iter().find(|listed| listed.id == id) {
            Some(partition) => partition.members.iter().map(|node| node.0).collect(),
            None => self.partition(id)?.peer_set().voters(),
        };
        let nodes = map.nodes.iter().filter(|node| voters.contains(&node.id.0));
        let mut addresses: Vec<String> =
            nodes.map(|node| self.admission.address(node.id.0, &node.address)).collect();
        let responders = self.foreign.responders.lock();
        let last_responder =
            addresses.iter().position(|address| Some(address) == responders.get(&id));
        // The default depends on this node's id, so that not all nodes begin with the same holder.
        let default_first = (self.id.0 % addresses.len().max(1) as u64) as usize;
        addresses.rotate_left(last_responder.unwrap_or(default_first));
        Ok(addresses)
    }

    /// The holders of any of the partitions, without this node.
    pub(crate) fn other_holders(
        &self,
        ids: &BTreeSet<PartitionId>,
    ) -> Result<VecDeque<String>, Error> {
        let mut addresses = VecDeque::new();
        for id in ids {
            for address in self.holders(*id)? {
                if address != self.config.address && !addresses.contains(&address) {
                    addresses.push_back(address);
                }
            }
        }
        Ok(addresses)
    }

    /// Sends a request to a partition's leader. The request must be safe to repeat: after a node that does not respond,
    /// the next one is tried.
    pub(crate) async fn at_leader<T: Send>(
        &self,
        id: PartitionId,
        send: &SendRequest<'_, T>,
    ) -> Result<T, Error> {
        let mut search = self.search_leader(id)?;
        while let Some(address) = search.next_address() {
            let status = match timeout(ATTEMPT_TIMEOUT, send(address.clone())).await {
                Ok(Ok(response)) => {
                    self.foreign.leaders.lock().insert(id, address);
                    return Ok(response);
                }
                Ok(Err(status)) => status,
                Err(_) => {
                    tonic::Status::deadline_exceeded(format!("{address} did not respond in time"))
                }
            };
            search.note_failure(&status)?;
        }
        Err(search.failure)
    }

    /// Begins a search with the likeliest leaders: the one that the local replica knows, the last known one, and then
    /// all holders.
    fn search_leader(&self, id: PartitionId) -> Result<LeaderSearch, Error> {
        let replica = self.readable(id);
        let mut candidates = VecDeque::from_iter(replica.and_then(Partition::leader_address));
        // Without replica sets, the partition cannot leave this node, so the local replica's leader suffices.
        if replica.is_none() || self.has_sets() {
            let holders = self.holders(id)?;
            let last_known = self.foreign.leaders.lock().get(&id).cloned();
            candidates.extend(last_known.filter(|address| holders.contains(address)));
            candidates.extend(holders);
        }
        let failure = Error::unavailable(format!("partition {id} currently has no leader"));
        Ok(LeaderSearch { id, candidates, tried: BTreeSet::new(), failure })
    }
}

struct LeaderSearch {
    id: PartitionId,
    candidates: VecDeque<String>,
    tried: BTreeSet<String>,
    /// The result if no candidate is left.
    failure: Error,
}

impl LeaderSearch {
    fn next_address(&mut self) -> Option<String> {
        while self.tried.len() < MAX_ATTEMPTS {
            let address = self.candidates.pop_front()?;
            if self.tried.insert(address.clone()) {
                return Some(address);
            }
        }
        None
    }

    /// Records a failed attempt, and puts the leader that the response names first in line.
    ///
    /// # Errors
    /// The status is the leader's own rejection of the request, which ends the search.
    fn note_failure(&mut self, status: &tonic::Status) -> Result<(), Error> {
        let error = proto::from_status(status);
        let kind = match (error.kind, error.subject) {
            (ErrorKind::Indeterminate, _) => ErrorKind::Indeterminate,
            (ErrorKind::Unavailable, _) | (ErrorKind::NotFound, Subject::Partition) => {
                ErrorKind::Unavailable
            }
            _ => return Err(error),
        };
        if let Some(leader) = proto::leader_of(status) {
            self.candidates.push_front(leader.to_owned());
        }
        // Once an attempt has had an unknown outcome, the result stays *indeterminate*: it may still take effect.
        if self.failure.kind != ErrorKind::Indeterminate {
            let context = format!("cannot reach the leader of partition {}: ", self.id);
            self.failure = error.restated(kind).prefixed(&context);
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_search_follows_hints_once_and_keeps_an_unknown_outcome() {
        let mut search = LeaderSearch {
            id: PartitionId(1),
            candidates: ["a", "b", "c"].map(String::from).into(),
            tried: BTreeSet::new(),
            failure: Error::unavailable("no leader"),
        };
        let mut redirect = proto::to_status(&Error::unavailable("not the leader"));
        redirect.metadata_mut().insert(proto::LEADER, "c".parse().unwrap());
        let silence = tonic::Status::deadline_exceeded("no response");
        for (address, status) in [("a", &redirect), ("c", &silence), ("b", &redirect)] {
            assert_eq!(search.next_address().as_deref(), Some(address));
            search.note_failure(status).unwrap();
        }
        assert_eq!(search.next_address(), None);
        assert_eq!(search.failure.kind, ErrorKind::Indeterminate);

        let missing = |subject| proto::to_status(&Error::not_found(subject, "missing"));
        assert!(search.note_failure(&missing(Subject::Partition)).is_ok());
        assert!(search.note_failure(&missing(Subject::Container)).is_err());
    }
}
