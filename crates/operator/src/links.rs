//! The links between daemons: each daemon probes and reports its own, and an operator's client combines the reports.

use crate::cluster::{Cluster, NodeReport, add_statuses};
use boxed::boxed;
use client::Error;
use diagnosis::{Finding, NodeStatus, Survey, daemon_findings, unresponsive_disks};
use futures::future::try_join_all;
use model::{
    ClusterMap, Liveness, NodeId,
    report::{LinkReport, ProbeFault},
};
use proto::v1;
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
            let report = LinkReport {
                daemon: daemon.to_owned(),
                links: links.faults(),
                processors_exhausted: transport::load::are_processors_exhausted(),
            };
            let has_news = !report.links.is_empty() || report.processors_exhausted;
            let send = async {
                if has_news || has_reported {
                    let send = |node, end| self.metadata.report_links(node, end, report.clone());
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

    /// What the daemons report, after each node has probed every server, so that a link that has just broken counts. So
    /// does a disk that may have just hung. Takes up to five seconds if a server is silent. Fails unless all of these
    /// nodes respond.
    #[boxed]
    pub async fn probe_links(
        &self,
        map: &ClusterMap,
        nodes: &[NodeId],
    ) -> Result<Vec<Finding>, Error> {
        let mut statuses = self.probed_links(map, nodes).await?;
        if has_broken_link(map, &statuses) {
            // A single probe can fail on a full link, so a broken link must be found twice.
            sleep(CONFIRMATION_DELAY).await;
            statuses = self.probed_links(map, nodes).await?;
        }
        Ok([daemon_findings(map, &statuses), unresponsive_disks(map, &statuses)].concat())
    }

    /// A server that has just started may still be reported as refusing connections. If a link seems broken for that
    /// reason, this renews the statuses in a survey a moment later, and returns them.
    #[boxed]
    pub(crate) async fn confirm_links(&self, survey: &mut Survey) -> Option<Vec<NodeReport>> {
        let reports = survey.nodes.iter().flat_map(|status| &status.links);
        let has_refusal =
            reports.flat_map(|report| &report.links).any(|link| link.fault == ProbeFault::Refused);
        if !has_refusal || !has_broken_link(&survey.map, &survey.nodes) {
            return None;
        }
        sleep(CONFIRMATION_DELAY).await;
        let reports = self.status_of(&survey.map).await.ok()?;
        add_statuses(survey, &reports);
        Some(reports)
    }

    /// The statuses of all these nodes, after their probes.
    async fn probed_links(
        &self,
        map: &ClusterMap,
        nodes: &[NodeId],
    ) -> Result<Vec<NodeStatus>, Error> {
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

fn has_broken_link(map: &ClusterMap, statuses: &[NodeStatus]) -> bool {
    daemon_findings(map, statuses).iter().any(Finding::is_broken_link)
}
