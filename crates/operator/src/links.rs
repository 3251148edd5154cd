//! The links between daemons: each daemon probes and reports its own, and an operator's client combines the reports.

use crate::cluster::Cluster;
use boxed::boxed;
use client::Error;
use diagnosis::{FaultyLink, Warning};
use futures::future::{join_all, try_join_all};
use model::{ClusterMap, Liveness, NodeId, VolumeId};
use proto::v1::{self, link_report::Fault, upkeep_client::UpkeepClient};
use std::{collections::BTreeSet, convert::Infallible, time::Duration};
use tokio::time::{sleep, timeout};

const INTERVAL: Duration = Duration::from_secs(1);

/// The time from the probes of an interval to its report.
const PROBE_LEAD: Duration = Duration::from_millis(200);

/// The time after which every daemon has probed and reported again.
const CONFIRMATION_DELAY: Duration = INTERVAL.saturating_add(PROBE_LEAD.saturating_mul(2));

/// In each interval a daemon probes half of the servers, but at most this many, so that the traffic of a large cluster
/// stays low. It also probes each server whose link may be faulty.
const MAX_ROUTINE_PROBES: usize = 2;

impl Cluster {
    /// Probes the other servers in turn, and reports faulty links and exhausted processors to every metadata node.
    /// `daemon` is this process's address in the cluster map, or the name of a gateway.
    #[doc(hidden)]
    #[boxed]
    pub async fn watch_links(&self, daemon: &str) -> Infallible {
        let links = &self.metadata.links;
        let mut turn = 0;
        let mut has_reported = false;
        loop {
            // A daemon that is cut off gets no new map.
            if let Some(map) = self.metadata.known_map() {
                turn = self.probe_in_turn(&map, daemon, turn);
            }
            sleep(PROBE_LEAD).await;
            let report = v1::LinkReport {
                daemon: daemon.to_owned(),
                links: links.faults(),
                processors_exhausted: transport::load::are_processors_exhausted(),
            };
            let has_news = !report.links.is_empty() || report.processors_exhausted;
            let send = async {
                if has_news || has_reported {
                    let send = |channel| {
                        let report = report.clone();
                        async move { UpkeepClient::new(channel).report_links(report).await }
                    };
                    drop(self.send_to_every_node(send).await);
                }
            };
            let rest = INTERVAL - PROBE_LEAD;
            let _ =
                tokio::join!(timeout(rest, send), timeout(rest, self.metadata.map()), sleep(rest));
            has_reported = has_news;
        }
    }

    /// Starts the probes of one interval, and returns the next turn.
    fn probe_in_turn(&self, map: &ClusterMap, daemon: &str, turn: usize) -> usize {
        let links = &self.metadata.links;
        let volumes =
            map.volumes.iter().filter(|volume| volume.exists() && !volume.is_placeholder());
        let chunk_servers: BTreeSet<&str> = volumes.map(|volume| &*volume.address).collect();
        let mut servers = chunk_servers.clone();
        servers.extend(map.nodes.iter().map(|node| &*node.address));
        servers.remove(daemon);
        let count = servers.len().div_ceil(2).min(MAX_ROUTINE_PROBES);
        servers.iter().cycle().skip(turn).take(count).for_each(|address| links.probe(address));
        links.set_servers(&servers, &chunk_servers);
        links.probe_suspects();
        (turn + count) % servers.len().max(1)
    }

    /// The broken links, slow hosts and stalled gateways that are known to those of these metadata nodes that respond.
    #[boxed]
    pub async fn link_warnings(&self, map: &ClusterMap, nodes: &[NodeId]) -> Vec<Warning> {
        let statuses = self.reported_links(map, nodes).await;
        self.confirm_link_warnings(map, &statuses).await
    }

    /// The warnings that limit the verdict on safety: [`Self::link_warnings`], and the disks that sleep.
    #[doc(hidden)]
    #[boxed]
    pub async fn verdict_warnings(&self, map: &ClusterMap, nodes: &[NodeId]) -> Vec<Warning> {
        self.warnings_of_statuses(map, &self.reported_links(map, nodes).await).await
    }

    pub(crate) async fn warnings_of_statuses(
        &self,
        map: &ClusterMap,
        statuses: &[v1::NodeStatus],
    ) -> Vec<Warning> {
        let mut warnings = self.confirm_link_warnings(map, statuses).await;
        let asleep = statuses.iter().flat_map(|status| &status.asleep);
        warnings.extend(Warning::of_sleeping_disks(asleep.copied().map(VolumeId).collect()));
        warnings
    }

    /// Like [`Self::link_warnings`], but each node first probes every server, so that a link that has just broken counts.
    /// So does a disk that may have just hung. Takes up to five seconds if a server is silent. Fails unless all of these nodes respond.
    #[boxed]
    pub async fn probe_links(
        &self,
        map: &ClusterMap,
        nodes: &[NodeId],
    ) -> Result<Vec<Warning>, Error> {
        let mut statuses = self.probed_links(map, nodes).await?;
        if link_warnings(map, &statuses).iter().any(Warning::is_broken_link) {
            // A single probe can fail on a full link, so a broken link must be found twice.
            sleep(CONFIRMATION_DELAY).await;
            statuses = self.probed_links(map, nodes).await?;
        }
        Ok([link_warnings(map, &statuses), unresponsive_disks(map, &statuses)].concat())
    }

    /// The disks that are either busy or hung, by those of these metadata nodes that respond.
    #[doc(hidden)]
    #[boxed]
    pub async fn unresponsive_disks(&self, map: &ClusterMap, nodes: &[NodeId]) -> Vec<Warning> {
        unresponsive_disks(map, &self.reported_links(map, nodes).await)
    }

    /// The warnings that follow from these statuses. A server that has just started may still be reported as refusing
    /// connections, so such a warning must be found twice.
    pub(crate) async fn confirm_link_warnings(
        &self,
        map: &ClusterMap,
        statuses: &[v1::NodeStatus],
    ) -> Vec<Warning> {
        let warnings = link_warnings(map, statuses);
        let reports = statuses.iter().flat_map(|status| &status.links);
        let has_refusal =
            reports.flat_map(|report| &report.links).any(|link| link.fault() == Fault::Refused);
        if !has_refusal || !warnings.iter().any(Warning::is_broken_link) {
            return warnings;
        }
        sleep(CONFIRMATION_DELAY).await;
        let nodes: Vec<_> = statuses.iter().map(|status| NodeId(status.id)).collect();
        link_warnings(map, &self.reported_links(map, &nodes).await)
    }

    /// The statuses of the nodes that respond.
    pub(crate) async fn reported_links(
        &self,
        map: &ClusterMap,
        nodes: &[NodeId],
    ) -> Vec<v1::NodeStatus> {
        let request = v1::GetStatusRequest::default();
        let nodes = nodes.iter().filter_map(|id| map.node(*id));
        let statuses = join_all(nodes.map(|node| self.request_node_status(node, request))).await;
        statuses.into_iter().flatten().collect()
    }

    /// The statuses of all these nodes, after their probes.
    async fn probed_links(
        &self,
        map: &ClusterMap,
        nodes: &[NodeId],
    ) -> Result<Vec<v1::NodeStatus>, Error> {
        let request = v1::GetStatusRequest { probe_links: true };
        let nodes = nodes.iter().filter_map(|id| map.node(*id));
        try_join_all(nodes.map(|node| self.request_node_status(node, request))).await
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

/// The warnings about links, slow hosts, gateways, overdue locks, former members and a rollback that follow from the
/// statuses of the nodes.
fn link_warnings(map: &ClusterMap, statuses: &[v1::NodeStatus]) -> Vec<Warning> {
    let mut links = Vec::new();
    let probed = statuses.iter().flat_map(|status| &status.probed_links);
    for report in statuses.iter().flat_map(|status| &status.links).chain(probed) {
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
    let mut warnings = diagnosis::link_warnings(map, &responding, &links);
    warnings.extend(statuses.iter().filter_map(|status| {
        let syncs = status.slow_syncs?;
        Warning::of_slow_syncs(map, NodeId(status.id), syncs.millis, syncs.peer_millis)
    }));
    let gateways = statuses.iter().flat_map(|status| &status.gateways);
    let stalled =
        BTreeSet::from_iter(gateways.filter(|it| it.stalled).map(|it| it.gateway.clone()));
    warnings.extend(stalled.into_iter().map(Warning::of_stalled_gateway));
    warnings
        .extend(statuses.iter().filter_map(|it| Warning::of_overdue_bucket(&it.overdue_bucket)));
    warnings
        .extend(statuses.iter().filter_map(|status| crate::copies::status_of(status)?.problem()));
    let without_key = statuses.iter().map(|status| status.versions_without_key);
    warnings.extend(Warning::of_lost_keys(without_key.fold(0, u64::saturating_add)));
    let former = BTreeSet::from_iter(statuses.iter().flat_map(|status| &status.former_members));
    warnings
        .extend(former.into_iter().filter_map(|address| Warning::of_former_member(map, address)));
    let newer = statuses.iter().flat_map(|status| &status.newer_volumes);
    warnings.extend(Warning::of_newer_volumes(newer.copied().map(VolumeId).collect()));
    warnings
}

fn unresponsive_disks(map: &ClusterMap, statuses: &[v1::NodeStatus]) -> Vec<Warning> {
    let nodes = statuses.iter().filter(|status| status.unresponsive_log);
    let nodes = Vec::from_iter(nodes.map(|status| NodeId(status.id)));
    let volumes = statuses.iter().flat_map(|status| &status.unresponsive_volumes);
    Warning::of_unresponsive_disks(map, &nodes, &volumes.copied().map(VolumeId).collect())
}
