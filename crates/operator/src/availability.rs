//! For the health checks of a gateway: whether all partitions serve, and whether a fault is the gateway's own.

use crate::cluster::Cluster;
use boxed::boxed;
use client::Error;
use futures::{StreamExt, stream::FuturesUnordered};
use model::{
    ClusterMap, GatewayChecks, Partition, PartitionId,
    report::{GatewayStatus, LinkReport, NodeStatus},
};
use proto::v1;

/// The requests that partitions serve.
#[doc(hidden)]
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
#[non_exhaustive]
pub enum Availability {
    /// Not even reads.
    Down,
    /// Reads, but no uploads.
    ReadOnly,
    /// Reads and writes.
    Full,
}

/// Why a gateway cannot serve.
#[doc(hidden)]
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub enum GatewayFault {
    /// Requests wait, and none of them makes progress.
    Stalled,
    /// The gateway cannot reach a majority of some partition's nodes.
    CutOff,
}

/// What a gateway reports about itself.
#[doc(hidden)]
#[derive(Default)]
pub struct GatewayReport {
    /// Why it cannot serve.
    pub fault: Option<GatewayFault>,
    /// Whether requests have advanced since the previous report.
    pub serving: bool,
    /// The result of its own checks.
    pub checks: GatewayChecks,
    /// Whether it is a process of its own.
    pub separate: bool,
    /// Whether this is its last report, because it was told to stop.
    pub stopped: bool,
}

impl Cluster {
    /// What every partition serves to this client. Waits for a silent node only if the answer depends on that node.
    #[doc(hidden)]
    #[boxed]
    pub async fn availability(&self, map: &ClusterMap) -> Availability {
        availability(map, &self.statuses_until_available(map, false).await)
    }

    /// Whether this process has failed to reach half of some partition's nodes.
    #[doc(hidden)]
    pub fn is_cut_off(&self) -> bool {
        let unreachable = self.metadata.links.unreachable();
        let map = self.metadata.known_map();
        map.is_some_and(|map| lacks_a_majority(&map, |address| unreachable.contains(address)))
    }

    /// Whether every partition has a majority of nodes that answer this process's probes, however busy they are.
    #[doc(hidden)]
    pub fn reaches_majorities(&self) -> bool {
        let unreachable = self.metadata.links.seemingly_unreachable();
        let map = self.metadata.known_map();
        map.is_some_and(|map| !lacks_a_majority(&map, |address| unreachable.contains(address)))
    }

    /// Sends a gateway's state to every metadata node that responds.
    #[doc(hidden)]
    #[boxed]
    pub async fn report_gateway(&self, gateway: &str, report: GatewayReport) -> Result<(), Error> {
        let GatewayReport { fault, serving, checks, separate, stopped } = report;
        let status = GatewayStatus {
            gateway: gateway.to_owned(),
            stalled: fault == Some(GatewayFault::Stalled),
            serving,
            cut_off: fault == Some(GatewayFault::CutOff),
            checks,
            separate,
            stopped,
        };
        self.send_to_every_node(|node, end| self.metadata.report_gateway(node, end, status.clone()))
            .await
    }

    /// Ends the warning about a separate gateway that will not return. `gateway` is its host and first port.
    ///
    /// # Errors
    /// No metadata node that responds knows the gateway, or the caller is not an operator.
    #[boxed]
    pub async fn forget_gateway(&self, gateway: &str) -> Result<(), Error> {
        let mut outcome = Err(Error::unavailable("the cluster has no metadata node"));
        for node in &self.cached_map().await?.nodes {
            let request = v1::ForgetGatewayRequest { gateway: gateway.to_owned() };
            let result =
                self.metadata.forget_gateway(&node.address, self.status_deadline(), request).await;
            // The latest news overrules what the other nodes know.
            outcome = outcome.or(result.map_err(|failure| failure.error.into()));
        }
        outcome
    }

    /// Whether a gateway's fault is its own, so that its clients would fare better at another gateway.
    #[doc(hidden)]
    #[boxed]
    pub async fn is_own_fault(&self, gateway: &str, fault: GatewayFault) -> bool {
        let Some(map) = self.metadata.known_map() else { return false };
        let statuses = self.statuses_until_available(&map, fault == GatewayFault::CutOff).await;
        is_own_fault(&map, &statuses, gateway, fault)
    }

    async fn statuses_until_available(
        &self,
        map: &ClusterMap,
        probe_links: bool,
    ) -> Vec<NodeStatus> {
        let mut responses = FuturesUnordered::new();
        for node in &map.nodes {
            responses.push(self.request_node_status(node, v1::GetStatusRequest { probe_links }));
        }
        let mut statuses = Vec::new();
        while availability(map, &statuses) < Availability::Full
            && let Some(response) = responses.next().await
        {
            statuses.extend(response);
        }
        statuses
    }
}

fn is_own_fault(
    map: &ClusterMap,
    statuses: &[NodeStatus],
    gateway: &str,
    fault: GatewayFault,
) -> bool {
    let reports = || statuses.iter().flat_map(|status| &status.gateways);
    let has_fault =
        |name: &str| reports().any(|it| it.gateway == name && (it.stalled || it.cut_off));
    let has_substitute = reports().any(|other| {
        // An idle gateway probes its links, but cannot know whether its requests would stall too.
        let is_tested = other.serving || fault == GatewayFault::CutOff;
        other.gateway != gateway && is_tested && !has_fault(&other.gateway)
    });
    let reaches_all_partitions = |probes: &LinkReport| {
        !lacks_a_majority(map, |address| probes.links.iter().any(|link| link.address == address))
    };
    let does_cluster_work = match fault {
        GatewayFault::Stalled => availability(map, statuses) == Availability::Full,
        GatewayFault::CutOff => {
            statuses.iter().flat_map(|status| &status.probed_links).any(reaches_all_partitions)
        }
    };
    has_substitute && does_cluster_work
}

/// Whether some partition has no majority without the nodes at certain addresses.
fn lacks_a_majority(map: &ClusterMap, is_lost: impl Fn(&str) -> bool) -> bool {
    map.partitions.iter().any(|Partition { members, .. }| {
        let nodes = members.iter().filter_map(|id| map.node(*id));
        2 * nodes.filter(|node| is_lost(&node.address)).count() >= members.len().max(1)
    })
}

/// What all partitions serve, if only the nodes of `statuses` run.
fn availability(map: &ClusterMap, statuses: &[NodeStatus]) -> Availability {
    // A Raft leader keeps its role when it loses its majority.
    let status_at = |address: &str| {
        statuses.iter().find(|it| map.node(it.id).is_some_and(|node| node.address == address))
    };
    let cannot_sync =
        |address: &str| status_at(address).is_none_or(|it| it.disk.is_some_and(|disk| disk.hangs));
    let of_majorities = if lacks_a_majority(map, |address| status_at(address).is_none()) {
        Availability::Down
    } else if lacks_a_majority(map, cannot_sync) {
        Availability::ReadOnly
    } else {
        Availability::Full
    };
    let ids = map.partitions.iter().map(|partition| partition.id).chain([PartitionId::DIRECTORY]);
    ids.map(|id| availability_of(id, statuses)).fold(of_majorities, Ord::min)
}

fn availability_of(partition: PartitionId, statuses: &[NodeStatus]) -> Availability {
    let replicas = statuses.iter().filter_map(|node| {
        Some((node, node.replicas.iter().find(|replica| replica.partition == partition)?))
    });
    let leaders = replicas.filter(|(_, replica)| replica.state == "leader");
    let Some((node, leader)) = leaders.max_by_key(|(_, replica)| replica.term) else {
        return Availability::Down;
    };
    if leader.stalled {
        Availability::Down
    } else if node.disk.is_some_and(|disk| disk.low || disk.hangs) {
        Availability::ReadOnly
    } else {
        Availability::Full
    }
}

#[cfg(test)]
mod tests;
