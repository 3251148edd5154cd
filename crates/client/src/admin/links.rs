//! The links between daemons: each daemon probes and reports its own, and an operator's client combines the reports.

use crate::{Cluster, rpc::links::LinkFault};
use boxed::boxed;
use diagnosis::{FaultyLink, Warning};
use futures::future::join_all;
use model::{ClusterMap, Liveness, NodeId};
use proto::v1::{self, link_report::Fault, upkeep_client::UpkeepClient};
use std::{collections::BTreeSet, convert::Infallible, time::Duration};
use tokio::time::{sleep, timeout};

const INTERVAL: Duration = Duration::from_secs(1);

/// In each interval a daemon probes half of the servers, but at most this many, so that the traffic of a large cluster
/// stays low. It also probes each server whose link may be faulty.
const MAX_ROUTINE_PROBES: usize = 2;

impl Cluster {
    /// Probes the other servers in turn, and reports faulty links to every metadata node. `daemon` is this process's
    /// address in the cluster map, or the name of a gateway.
    #[doc(hidden)]
    #[boxed]
    pub async fn watch_links(&self, daemon: &str) -> Infallible {
        let links = &self.metadata.links;
        let mut turn = 0;
        let mut has_reported = false;
        loop {
            let report = v1::LinkReport {
                daemon: daemon.to_owned(),
                links: links.faults().into_iter().map(link_to).collect(),
            };
            let is_faulty = !report.links.is_empty();
            let send = async {
                if is_faulty || has_reported {
                    let send = |channel| {
                        let report = report.clone();
                        async move { UpkeepClient::new(channel).report_links(report).await }
                    };
                    drop(self.send_to_every_node(send).await);
                }
            };
            let probe = async {
                let Ok(map) = self.metadata.map().await else { return };
                let mut servers = server_addresses(&map);
                servers.remove(daemon);
                links.forget_all_but(&servers);
                let count = servers.len().div_ceil(2).min(MAX_ROUTINE_PROBES);
                servers
                    .iter()
                    .cycle()
                    .skip(turn)
                    .take(count)
                    .for_each(|address| links.probe(address));
                turn = (turn + count) % servers.len().max(1);
                links.probe_suspects();
            };
            let _ =
                tokio::join!(timeout(INTERVAL, send), timeout(INTERVAL, probe), sleep(INTERVAL));
            has_reported = is_faulty;
        }
    }

    /// The broken links and slow hosts that daemons have reported to these metadata nodes.
    #[boxed]
    pub async fn link_warnings(&self, map: &ClusterMap, nodes: &[NodeId]) -> Vec<Warning> {
        let nodes = nodes.iter().filter_map(|id| map.node(*id));
        let statuses = join_all(nodes.map(|node| self.fetch_node_status(node))).await;
        link_warnings(map, &Vec::from_iter(statuses.into_iter().flatten()))
    }

    /// The map as this process sees it: volumes that it cannot reach are down.
    #[doc(hidden)]
    pub fn within_reach(&self, map: &ClusterMap) -> ClusterMap {
        let unreachable = self.metadata.links.unreachable();
        let mut map = map.clone();
        for volume in map.volumes.iter_mut().filter(|volume| unreachable.contains(&volume.address))
        {
            volume.liveness = Liveness::Down;
        }
        map
    }
}

fn server_addresses(map: &ClusterMap) -> BTreeSet<&str> {
    let volumes =
        map.volumes.iter().filter(|volume| volume.exists()).map(|volume| &*volume.address);
    map.nodes.iter().map(|node| &*node.address).chain(volumes).collect()
}

fn link_to((address, state): (String, Result<Duration, LinkFault>)) -> v1::link_report::Link {
    let fault = match state {
        Ok(_) => Fault::Slow,
        Err(LinkFault::Refused) => Fault::Refused,
        Err(LinkFault::Silent) => Fault::Silent,
        Err(LinkFault::LosesLargePackets) => Fault::LosesLargePackets,
    };
    let millis = state.map_or(0, |round_trip| round_trip.as_millis() as u32);
    v1::link_report::Link { address, fault: fault.into(), millis }
}

/// The warnings about links that follow from the statuses of the nodes that responded.
pub(super) fn link_warnings(map: &ClusterMap, statuses: &[v1::NodeStatus]) -> Vec<Warning> {
    let mut links = Vec::new();
    for report in statuses.iter().flat_map(|status| &status.links) {
        for link in &report.links {
            let fault = match link.fault() {
                Fault::Slow => diagnosis::LinkFault::Slow(link.millis),
                Fault::Refused | Fault::Silent => diagnosis::LinkFault::Broken,
                Fault::LosesLargePackets => diagnosis::LinkFault::LosesLargePackets,
            };
            links.push(FaultyLink { from: report.daemon.clone(), to: link.address.clone(), fault });
        }
    }
    let responding: Vec<_> = statuses.iter().map(|status| NodeId(status.id)).collect();
    diagnosis::link_warnings(map, &responding, &links)
}
