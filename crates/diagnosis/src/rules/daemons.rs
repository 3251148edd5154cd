//! The findings that follow from what daemons report about themselves, in [`NodeStatus`].

use crate::{
    Finding, GatewayWorker, NodeStatus, ShareStatus, VaultStatus, link_warnings,
    links::{faulty_links, host_name},
};
use model::{ClusterMap, Liveness, Volume, report::SlowSyncs};
use std::collections::{BTreeMap, BTreeSet};

/// A smaller lead of log time is not reported.
const MIN_LOG_TIME_LEAD_SECONDS: u64 = 60;

/// The findings about links, slow hosts, stalled gateways, overdue locks, lost keys, former members and a rollback.
pub fn daemon_findings(map: &ClusterMap, nodes: &[NodeStatus]) -> Vec<Finding> {
    let responding = Vec::from_iter(nodes.iter().map(|node| node.id));
    let links = Vec::from_iter(nodes.iter().flat_map(faulty_links));
    let mut findings = link_warnings(map, &responding, &links);
    for node in nodes {
        if let Some(SlowSyncs { millis, peer_millis }) = node.slow_syncs
            && let Some(member) = map.node(node.id)
        {
            let host = host_name(map, &member.address);
            findings.push(Finding::SyncsSlow { host, millis, peer_millis });
        }
    }
    let stalled = nodes.iter().flat_map(|node| &node.gateways).filter(|status| status.stalled);
    for gateway in BTreeSet::from_iter(stalled.map(|status| status.gateway.clone())) {
        findings.push(Finding::GatewayStalled { gateway });
    }
    for bucket in union(nodes, |it| it.overdue_bucket.as_slice()) {
        findings.push(Finding::ClockOverdue { bucket });
    }
    for reason in nodes.iter().filter_map(|it| it.copies.as_ref()?.trouble.clone()) {
        findings.push(Finding::MetadataNotCopied { reason });
    }
    let versions = nodes.iter().map(|it| it.versions_without_key).fold(0, u64::saturating_add);
    if versions > 0 {
        findings.push(Finding::KeysLost { versions });
    }
    for address in union(nodes, |it| &it.former_members) {
        findings.extend(former_member(map, address));
    }
    let volumes = union(nodes, |it| &it.newer_volumes);
    if !volumes.is_empty() {
        findings.push(Finding::MetadataRolledBack { volumes });
    }
    findings
}

/// The findings that [`daemon_findings`] leaves out, because no verdict on a stop or on speed needs them.
pub(crate) fn service_findings(map: &ClusterMap, nodes: &[NodeStatus]) -> Vec<Finding> {
    let mut findings = Vec::new();
    let volumes = union(nodes, |it| &it.asleep);
    if !volumes.is_empty() {
        findings.push(Finding::DisksAsleep { volumes });
    }
    for ShareStatus { disks, needed, trouble } in nodes.iter().filter_map(|it| it.shares.clone()) {
        findings.push(match trouble {
            Some(reason) => Finding::SecretNotShared { reason },
            None => Finding::SecretShares { disks, needed },
        });
    }
    for node in nodes {
        let Some(member) = map.node(node.id) else { continue };
        if let Some(reason) = node.audit_trouble.clone() {
            findings.push(Finding::AuditLogFailing { node: member.address.clone(), reason });
        }
        for reason in node.alert_failures.clone() {
            findings.push(Finding::AlertsFailing { node: member.address.clone(), reason });
        }
    }
    // A gateway reports to several nodes.
    let workers = nodes.iter().flat_map(|it| &it.gateway_workers).filter(|it| it.trouble.is_some());
    let workers = BTreeMap::from_iter(workers.map(|it| ((&it.gateway, it.worker.name()), it)));
    findings.extend(workers.into_values().filter_map(failing_worker));
    let vaults =
        nodes.iter().flat_map(|it| &it.vaults).map(|it| ((&it.vault, &it.gateway), it.clone()));
    for status in BTreeMap::from_iter(vaults).into_values() {
        let VaultStatus { vault, gateway, failure, token_seconds } = status;
        if let Some(reason) = failure {
            findings.push(Finding::VaultFailing { vault, gateway, reason });
        } else if let Some(seconds) = token_seconds {
            findings.push(Finding::VaultTokenExpiring { vault, gateway, seconds });
        }
    }
    let seconds = nodes.iter().map(|it| it.log_time_ahead).max().unwrap_or(0) / 1_000_000;
    if seconds >= MIN_LOG_TIME_LEAD_SECONDS {
        findings.push(Finding::LogTimeAhead { seconds });
    }
    findings
}

/// The disks of metadata nodes and volumes that are either busy or hung.
pub fn unresponsive_disks(map: &ClusterMap, nodes: &[NodeStatus]) -> Vec<Finding> {
    let mut findings = Vec::new();
    let waiting = nodes.iter().filter(|node| node.unresponsive_log);
    for member in waiting.filter_map(|node| map.node(node.id)) {
        let host = host_name(map, &member.address);
        findings.push(Finding::DiskUnresponsive { host, volume: None });
    }
    let ids = union(nodes, |it| &it.unresponsive_volumes);
    for volume in ids.into_iter().filter_map(|id| map.volume(id)) {
        let host = volume.location.host().to_owned();
        findings.push(Finding::DiskUnresponsive { host, volume: Some(volume.id) });
    }
    findings
}

/// The entries of a list on all nodes, sorted and each once.
fn union<T: Ord + Clone>(nodes: &[NodeStatus], list: impl Fn(&NodeStatus) -> &[T]) -> Vec<T> {
    let entries = BTreeSet::from_iter(nodes.iter().flat_map(list));
    entries.into_iter().cloned().collect()
}

/// The finding about a former member that has recently reported, unless the map shows that it has stopped since.
fn former_member(map: &ClusterMap, address: String) -> Option<Finding> {
    let has_successor = map.nodes.iter().any(|node| node.address == address);
    let here = map.volumes.iter().filter(|volume| volume.exists() && volume.address == address);
    let is_up = |volume: &&Volume| volume.liveness == Liveness::Up;
    let has_volumes = here.clone().next().is_some();
    let volumes = Vec::from_iter(here.filter(is_up).map(|volume| volume.id));
    let has_stopped = has_successor || (has_volumes && volumes.is_empty());
    (!has_stopped).then_some(Finding::FormerMember { address, volumes })
}

fn failing_worker(report: &GatewayWorker) -> Option<Finding> {
    Some(Finding::GatewayWorkerFailing {
        worker: report.worker,
        gateway: report.gateway.clone(),
        why: report.trouble.clone()?,
    })
}
