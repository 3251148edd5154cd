//! Converts the message with a metadata node's status.

use diagnosis::{
    AbsentGateway, CopyStatus, DiskStatus, FaultyLink, GatewayWorker, LinkFault, NodeFacts,
    NodeStatus, PolicyUse, RepairStatus, ReplicaStatus, SearchStatus, ShareStatus, VaultStatus,
    WaitingStatus,
};
use model::{NodeId, PartitionId, VolumeId};
use proto::v1::{self, link_report::Fault};
use std::time::Duration;

pub(crate) fn node_status(message: v1::NodeStatus) -> NodeStatus {
    let disk = |disk: v1::node_status::Disk| DiskStatus {
        free: disk.free,
        reserve: disk.reserve,
        low: disk.low,
        hangs: disk.hangs,
        frees_space: disk.frees_space,
    };
    let mut reported_links = message.links.iter().flat_map(|report| &report.links);
    let busy = message.links.iter().filter(|report| report.processors_exhausted);
    let stalled = message.gateways.iter().filter(|gateway| gateway.stalled);
    let checks = message.gateways.iter().map(|gateway| {
        // A gateway of 0.5 sends no checks.
        (gateway.gateway.clone(), gateway.checks.clone().unwrap_or_default().into())
    });
    let absent = |v1::AbsentGateway { gateway, seconds, retired, time }| AbsentGateway {
        gateway,
        seconds,
        retired,
        time,
    };
    let facts = NodeFacts {
        absent_gateways: message.absent_gateways.into_iter().map(absent).collect(),
        gateway_checks: checks.collect(),
        uptime_seconds: message.uptime_seconds,
        disk_capacity: message.disk_capacity,
        corrupt_small_objects: message.corrupt_small_objects,
        host: message.host,
        audit_trouble: non_empty(message.audit_trouble),
        alert_failures: message.alert_failures,
        vaults: message.vaults.into_iter().map(vault_status).collect(),
        gateway_workers: message.gateway_workers.into_iter().filter_map(gateway_worker).collect(),
        stalled_gateways: stalled.map(|status| status.gateway.clone()).collect(),
        log_time_ahead: message.log_time_ahead,
        overdue_bucket: non_empty(message.overdue_bucket),
        links: message.links.iter().chain(&message.probed_links).flat_map(faulty_links).collect(),
        has_refusal: reported_links.any(|link| link.fault() == Fault::Refused),
        busy_daemons: busy.map(|report| report.daemon.clone()).collect(),
        slow_syncs: message.slow_syncs.map(|syncs| (syncs.millis, syncs.peer_millis)),
        asleep: volume_ids(message.asleep),
        newer_volumes: volume_ids(message.newer_volumes),
        unresponsive_volumes: volume_ids(message.unresponsive_volumes),
        unresponsive_log: message.unresponsive_log,
        former_members: message.former_members,
        copies: message.copies.map(copy_status),
        shares: message.shares.map(share_status),
        versions_without_key: message.versions_without_key,
        policy_uses: message.policy_uses.iter().filter_map(policy_use).collect(),
    };
    NodeStatus {
        id: NodeId(message.id),
        version: message.version,
        replicas: message.replicas.into_iter().map(replica_status).collect(),
        unheard: volume_ids(message.unheard),
        left_out: message.left_out,
        highest_level: message.highest_level,
        recovering: message.recovering,
        trouble: non_empty(message.trouble),
        disk: message.disk.map(disk),
        facts,
    }
}

fn non_empty(text: String) -> Option<String> {
    (!text.is_empty()).then_some(text)
}

fn volume_ids(ids: Vec<u32>) -> Vec<VolumeId> {
    ids.into_iter().map(VolumeId).collect()
}

fn vault_status(message: v1::VaultStatus) -> VaultStatus {
    let v1::VaultStatus { vault, gateway, failure, token_seconds } = message;
    VaultStatus { vault, gateway, failure, token_seconds }
}

/// `None` for a worker that only a later release knows.
fn gateway_worker(message: v1::GatewayWorker) -> Option<GatewayWorker> {
    let v1::GatewayWorker { worker, gateway, busy, per_second, trouble } = message;
    Some(GatewayWorker { worker: worker.parse().ok()?, gateway, busy, per_second, trouble })
}

fn faulty_links(report: &v1::LinkReport) -> impl Iterator<Item = FaultyLink> {
    report.links.iter().map(|link| {
        let fault = match link.fault() {
            Fault::Slow => LinkFault::Slow(link.millis),
            Fault::Refused | Fault::Silent => LinkFault::Broken,
            Fault::LosesLargePackets => LinkFault::LosesLargePackets,
        };
        FaultyLink { from: report.daemon.clone(), to: link.address.clone(), fault }
    })
}

fn copy_status(message: v1::node_status::Copies) -> CopyStatus {
    CopyStatus {
        volumes_on_system_disk: message.volumes_on_system_disk,
        is_off: message.off,
        current: message.current,
        needed: message.needed,
        lag: Duration::from_millis(message.lag_millis),
        trouble: non_empty(message.trouble),
    }
}

fn share_status(message: v1::node_status::Shares) -> ShareStatus {
    let v1::node_status::Shares { disks, needed, trouble } = message;
    ShareStatus { disks, needed, trouble: non_empty(trouble) }
}

fn policy_use(message: &v1::PolicyUse) -> Option<PolicyUse> {
    Some(PolicyUse {
        policy: message.policy.parse().ok()?,
        account: message.account.parse().ok()?,
        bucket: message.container.parse().ok()?,
    })
}

fn replica_status(replica: v1::node_status::Replica) -> ReplicaStatus {
    let search = |message: v1::node_status::Search| SearchStatus {
        volume: VolumeId(message.volume),
        done: message.done,
        permille: message.permille,
        versions: message.versions,
        chunks: message.chunks,
        left: message.left.unwrap_or(0),
        more: message.more,
    };
    ReplicaStatus {
        partition: PartitionId(replica.partition),
        state: replica.state,
        leader: replica.leader.map(NodeId),
        term: replica.term,
        last_log: replica.last_log,
        applied: replica.applied,
        snapshot: replica.snapshot,
        deletions_queued: replica.deletions_queued,
        repairs_queued: replica.repairs_queued,
        repairs: replica.repairs.map(repair_status),
        searches: replica.searches.into_iter().map(search).collect(),
        level: replica.level,
        waiting: replica.waiting.map(waiting_status),
        policies: replica.policies.iter().filter_map(|name| name.parse().ok()).collect(),
    }
}

fn waiting_status(message: v1::node_status::Waiting) -> WaitingStatus {
    let v1::node_status::Waiting { contents, bytes, oldest_seconds, trouble } = message;
    WaitingStatus { contents, bytes, oldest_seconds, trouble: non_empty(trouble) }
}

fn repair_status(message: v1::node_status::Repairs) -> RepairStatus {
    RepairStatus {
        repaired: message.repaired,
        failed: message.failed,
        bytes: message.bytes,
        bytes_per_second: message.bytes_per_second,
        active: message.active,
        postponed: message.postponed,
        paused: non_empty(message.paused),
        trouble: non_empty(message.trouble),
        without_target: message.without_target,
        unreadable: message.unreadable,
    }
}
