//! Faulty links and slow hosts, from the reports of their daemons.

use crate::{Finding, node_hosts::strip_port};
use model::report::{NodeStatus, ProbeFault};
use model::{ClusterMap, Liveness, NodeId};
use std::collections::{BTreeMap, BTreeSet};

/// A faulty link, as the daemon at one end sees it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct FaultyLink {
    /// The daemon's address, or the name of a gateway.
    pub from: String,
    /// The server's address.
    pub to: String,
    /// What is wrong.
    pub fault: LinkFault,
}

/// What is wrong with a link.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum LinkFault {
    /// Nothing arrives.
    Broken,
    /// Only small messages arrive.
    LosesLargePackets,
    /// A probe takes this many milliseconds, many times as long as on the daemon's other links.
    Slow(u32),
}

/// The faulty links that daemons have reported to a node, or that its own probes have found.
pub(crate) fn faulty_links(node: &NodeStatus) -> Vec<FaultyLink> {
    let mut links = Vec::new();
    for report in node.links.iter().chain(&node.probed_links) {
        for link in &report.links {
            let fault = match link.fault {
                ProbeFault::Slow => LinkFault::Slow(link.millis),
                ProbeFault::Refused | ProbeFault::Silent => LinkFault::Broken,
                ProbeFault::LosesLargePackets => LinkFault::LosesLargePackets,
            };
            links.push(FaultyLink { from: report.daemon.clone(), to: link.address.clone(), fault });
        }
    }
    links
}

/// Describes each fault once. `responding` are the metadata nodes that have returned their status. Links to servers
/// that are down are left out.
pub fn link_warnings(
    map: &ClusterMap,
    responding: &[NodeId],
    links: &[FaultyLink],
) -> Vec<Finding> {
    let is_running = |address: &str| {
        map.nodes.iter().any(|node| node.address == address && responding.contains(&node.id))
            || map
                .volumes
                .iter()
                .any(|volume| volume.address == address && volume.liveness == Liveness::Up)
            || links.iter().any(|link| link.from == address)
    };
    // For each pair of hosts, whether small messages pass. For each slow host, the time at each other host.
    let mut broken = BTreeMap::<[String; 2], bool>::new();
    let mut slow = BTreeMap::<String, BTreeMap<String, u32>>::new();
    for link in links.iter().filter(|link| is_running(&link.to)) {
        let mut ends = [host_name(map, &link.from), host_name(map, &link.to)];
        if let LinkFault::Slow(millis) = link.fault {
            let [from, to] = ends;
            slow.entry(to).or_default().insert(from, millis);
            continue;
        }
        if ends[0] == ends[1] {
            ends = [link.from.clone(), link.to.clone()];
        }
        ends.sort();
        *broken.entry(ends).or_default() |= link.fault == LinkFault::LosesLargePackets;
    }
    let mut warnings = Vec::new();
    while let Some(host) = most_affected_host(&broken) {
        let of_host: Vec<_> = broken.extract_if(.., |ends, _| ends.contains(&host)).collect();
        let large_packets_only = of_host.iter().any(|(_, is_large_only)| *is_large_only);
        let others =
            of_host.into_iter().flat_map(|(ends, _)| ends).filter(|other| *other != host).collect();
        warnings.push(Finding::LinkBroken { host, others, large_packets_only });
    }
    if slow.is_empty() {
        return warnings;
    }
    let other_hosts = count_hosts(map).saturating_sub(1);
    for (host, times) in slow {
        if 2 * times.len() > other_hosts {
            warnings
                .push(Finding::HostSlow { host, millis: times.into_values().min().unwrap_or(0) });
        }
    }
    warnings
}

/// Reads all volumes once for each server.
fn count_hosts(map: &ClusterMap) -> usize {
    let mut addresses = BTreeSet::from_iter(map.nodes.iter().map(|node| &node.address));
    addresses.extend(map.volumes.iter().filter(|v| v.exists()).map(|volume| &volume.address));
    BTreeSet::from_iter(addresses.into_iter().map(|address| host_name(map, address))).len()
}

/// The host with the most broken links; the first by name among equals.
fn most_affected_host(broken: &BTreeMap<[String; 2], bool>) -> Option<String> {
    let mut counts = BTreeMap::<&String, usize>::new();
    for host in broken.keys().flatten() {
        *counts.entry(host).or_default() += 1;
    }
    counts.into_iter().rev().max_by_key(|(_, count)| *count).map(|(host, _)| host.clone())
}

/// The host of the disks at an address, or else on its machine. The address itself if that is not exactly one host.
pub(crate) fn host_name(map: &ClusterMap, address: &str) -> String {
    let hosts = |matches: &dyn Fn(&str) -> bool| -> BTreeSet<&str> {
        let disks = map.volumes.iter().filter(|volume| volume.exists() && !volume.is_remote());
        disks.filter(|disk| matches(&disk.address)).map(|disk| disk.location.host()).collect()
    };
    let mut found = hosts(&|other| other == address);
    if found.is_empty() {
        found = hosts(&|other| strip_port(other) == strip_port(address));
    }
    if found.is_empty() {
        // A gateway is named after its machine.
        found = hosts(&|_| true);
        found.retain(|host| host.rsplit('.').next() == Some(strip_port(address)));
    }
    match found.first() {
        Some(host) if found.len() == 1 => (*host).to_owned(),
        _ => address.to_owned(),
    }
}
