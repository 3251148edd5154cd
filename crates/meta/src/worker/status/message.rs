//! Converts a node's status to its protobuf message.

use diagnosis::{
    GatewayWorker, NodeStatus, RepairStatus, ReplicaStatus, SearchStatus, VaultStatus,
    WaitingStatus,
};
use proto::v1::{self, node_status};

/// Leaves the fields that the arguments do not supply empty, such as `host` and each replica's `stalled`. The handler
/// of `GetStatus` fills them in.
pub(crate) fn status_to_proto(
    status: NodeStatus,
    audit_trouble: Option<String>,
    vaults: Vec<VaultStatus>,
    gateway_workers: Vec<GatewayWorker>,
) -> v1::NodeStatus {
    let disk = status.disk.map(|disk| node_status::Disk {
        free: disk.free,
        reserve: disk.reserve,
        low: disk.low,
        hangs: disk.hangs,
        frees_space: disk.frees_space,
    });
    v1::NodeStatus {
        id: status.id.0,
        version: status.version,
        replicas: status.replicas.into_iter().map(replica_to_proto).collect(),
        unheard: status.unheard.into_iter().map(|id| id.0).collect(),
        disk,
        left_out: status.left_out,
        highest_level: status.highest_level,
        recovering: status.recovering,
        log_time_ahead: 0,
        offers_to_lead: false,
        host: String::new(),
        gateways: Vec::new(),
        absent_gateways: Vec::new(),
        alert_failures: Vec::new(),
        asleep: Vec::new(),
        policy_uses: Vec::new(),
        links: Vec::new(),
        probed_links: None,
        slow_syncs: None,
        unresponsive_volumes: Vec::new(),
        unresponsive_log: false,
        copies: None,
        shares: None,
        versions_without_key: 0,
        corrupt_small_objects: 0,
        uptime_seconds: 0,
        disk_capacity: 0,
        newer_volumes: Vec::new(),
        former_members: Vec::new(),
        overdue_bucket: String::new(),
        audit_trouble: audit_trouble.unwrap_or_default(),
        trouble: status.trouble.unwrap_or_default(),
        vaults: vaults.into_iter().map(vault_to_proto).collect(),
        gateway_workers: gateway_workers.into_iter().map(worker_to_proto).collect(),
    }
}

pub(crate) fn copies_to_proto(status: diagnosis::CopyStatus) -> node_status::Copies {
    node_status::Copies {
        off: status.is_off,
        current: status.current,
        needed: status.needed,
        volumes_on_system_disk: status.volumes_on_system_disk,
        lag_millis: status.lag.as_millis() as u64,
        trouble: status.trouble.unwrap_or_default(),
    }
}

fn worker_to_proto(report: GatewayWorker) -> v1::GatewayWorker {
    let GatewayWorker { worker, gateway, busy, per_second, trouble } = report;
    v1::GatewayWorker { worker: worker.to_string(), gateway, busy, per_second, trouble }
}

fn vault_to_proto(status: VaultStatus) -> v1::VaultStatus {
    let VaultStatus { vault, gateway, failure, token_seconds } = status;
    v1::VaultStatus { vault, gateway, failure, token_seconds }
}

fn replica_to_proto(replica: ReplicaStatus) -> node_status::Replica {
    node_status::Replica {
        partition: replica.partition.0,
        state: replica.state,
        leader: replica.leader.map(|id| id.0),
        term: replica.term,
        last_log: replica.last_log,
        applied: replica.applied,
        snapshot: replica.snapshot,
        deletions_queued: replica.deletions_queued,
        repairs_queued: replica.repairs_queued,
        repairs: replica.repairs.map(repairs_to_proto),
        searches: replica.searches.into_iter().map(search_to_proto).collect(),
        level: replica.level,
        stalled: false,
        policies: replica.policies.iter().map(ToString::to_string).collect(),
        waiting: replica.waiting.map(unpacked_to_proto),
    }
}

fn unpacked_to_proto(waiting: WaitingStatus) -> node_status::Waiting {
    let WaitingStatus { contents, bytes, oldest_seconds, trouble } = waiting;
    node_status::Waiting { contents, bytes, oldest_seconds, trouble: trouble.unwrap_or_default() }
}

fn repairs_to_proto(repairs: RepairStatus) -> node_status::Repairs {
    node_status::Repairs {
        repaired: repairs.repaired,
        failed: repairs.failed,
        bytes: repairs.bytes,
        bytes_per_second: repairs.bytes_per_second,
        active: repairs.active,
        postponed: repairs.postponed,
        paused: repairs.paused.unwrap_or_default(),
        trouble: repairs.trouble.unwrap_or_default(),
        without_target: repairs.without_target,
        unreadable: repairs.unreadable,
    }
}

fn search_to_proto(search: SearchStatus) -> node_status::Search {
    node_status::Search {
        volume: search.volume.0,
        done: search.done,
        permille: search.permille,
        versions: search.versions,
        chunks: search.chunks,
        left: Some(search.left),
        more: search.more,
    }
}
