//! Fetches views of partitions from the other nodes that hold them.
//!
//! The requests are hedged: if a holder is slow, the next holder is asked too, while the first call stays open. For
//! each partition, the first view that arrives is used.
//!
//! A *holder* is a node with a replica of the partition. A *view* has the records that the requested reads need.

use super::{ForeignPartitions, Freshness, Outcomes, PartitionRead, PartitionView, reads::is_long};
use crate::node::Node;
use boxed::boxed;
use futures::{StreamExt, stream::FuturesUnordered};
use model::{Error, PartitionId};
use proto::v1;
use std::{
    collections::{BTreeSet, VecDeque},
    time::Duration,
};
use tokio::time::timeout;

/// How long a holder may take for a look-up, and for a scan.
const LOOKUP_TIMEOUT: Duration = Duration::from_secs(3);
const SCAN_TIMEOUT: Duration = Duration::from_secs(20);

/// The next holder is asked too after this fraction of the timeout.
const HEDGE_DIVISOR: u32 = 10;

/// The progress of one call of [`Node::fetch_views`].
struct ViewFetch {
    freshness: Freshness,
    /// The partitions that no holder has served yet.
    missing: BTreeSet<PartitionId>,
    /// The addresses of the holders that are still to be asked, in that order.
    holders_to_ask: VecDeque<String>,
    outcomes: Outcomes,
    /// The reason to report for the partitions that stay missing.
    last_failure: String,
}

impl ViewFetch {
    fn new(node: &Node, ids: BTreeSet<PartitionId>, freshness: Freshness) -> Self {
        let mut fetch = Self {
            freshness,
            missing: ids,
            holders_to_ask: VecDeque::new(),
            outcomes: Outcomes::new(),
            last_failure: "none of its nodes has a replica with a leader".to_owned(),
        };
        match node.other_holders(&fetch.missing) {
            Ok(holders) => fetch.holders_to_ask = holders,
            Err(error) => fetch.last_failure = error.message,
        }
        if let Some(leader) = fetch.missing.first().and_then(|id| node.first_to_ask(*id, freshness))
        {
            fetch.holders_to_ask.retain(|address| *address != leader);
            fetch.holders_to_ask.push_front(leader);
        }
        fetch
    }

    /// Keeps those views from the holder at `address` that are still missing.
    fn accept(&mut self, address: String, views: Vec<PartitionView>, foreign: &ForeignPartitions) {
        let known = if self.freshness == Freshness::Leader {
            &foreign.leaders
        } else {
            &foreign.responders
        };
        let mut has_served_any = false;
        for view in views {
            let was_missing = self.missing.remove(&view.id);
            if was_missing {
                has_served_any = true;
                known.lock().insert(view.id, address.clone());
                self.outcomes.insert(view.id, Ok(view));
            }
        }
        // The response may have had no room for the other partitions, so this holder is worth asking again.
        if has_served_any {
            self.holders_to_ask.push_back(address);
        }
    }

    /// The fetched views, and an error for each partition that is still missing.
    fn finish(mut self, node: &Node) -> Outcomes {
        for id in self.missing {
            self.outcomes.insert(id, Err(node.unreadable(id, &self.last_failure)));
        }
        self.outcomes
    }
}

impl Node {
    /// Asks other nodes for views of some partitions. Each call requests all partitions that are still missing, so the
    /// partitions should have most of their holders in common.
    #[boxed]
    pub(crate) async fn fetch_views(
        &self,
        ids: BTreeSet<PartitionId>,
        reads: &[PartitionRead],
        freshness: Freshness,
    ) -> Outcomes {
        let hedge_delay = timeout_of(reads) / HEDGE_DIVISOR;
        let mut fetch = ViewFetch::new(self, ids, freshness);
        let mut open_calls = FuturesUnordered::new();
        // Each turn asks one more holder, and then waits for the end of any open call, or for the hedge delay.
        while !fetch.missing.is_empty() {
            if let Some(address) = fetch.holders_to_ask.pop_front() {
                let partitions: Vec<u32> = fetch.missing.iter().map(|id| id.0).collect();
                open_calls.push(async move {
                    let response = self.ask_holder(&address, partitions, reads, freshness).await;
                    (address, response)
                });
            }
            let (address, response) = match timeout(hedge_delay, open_calls.next()).await {
                Ok(Some(ended_call)) => ended_call,
                // No call is open, and no holder is left to ask.
                Ok(None) => break,
                // The open calls are slow. They go on, beside the call to the next holder.
                Err(_elapsed) => continue,
            };
            match response {
                Ok(views) => fetch.accept(address, views, &self.foreign),
                Err(error) => fetch.last_failure = format!("{address}: {}", error.message),
            }
        }
        fetch.finish(self)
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
            reads: postcard::to_vec(reads).map_err(|error| Error::internal(error.to_string()))?,
            confirmed: freshness != Freshness::Local,
            only_led: freshness == Freshness::Leader,
        };
        let mut holder = self.peers.get(address)?;
        let response = timeout(timeout_of(reads), holder.read_partitions(request))
            .await
            .map_err(|_| Error::unavailable("no response in time"))?
            .map_err(|status| proto::from_status(&status))?;
        response.into_inner().views.into_iter().map(PartitionView::decode).collect()
    }
}

fn timeout_of(reads: &[PartitionRead]) -> Duration {
    if is_long(reads) { SCAN_TIMEOUT } else { LOOKUP_TIMEOUT }
}
