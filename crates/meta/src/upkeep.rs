//! The interface to the crate `upkeep`, whose workers and services run in a metadata node.

pub use crate::{
    consensus::partition::{Partition, RequestError},
    node::{
        chunk_rpc::{VerifyResult, find_volume},
        foreign::{Freshness, PartitionRead, PartitionView},
        registry::VolumeStart,
        worker_state::{
            locks::{MetachunkKey, RepairGuard},
            losses::RepairOutlook,
            progress::{RepairProgress, RepairVerdict},
            scheduler::RepairPriority,
            suspects::VolumeLosses,
            target_load::{CANDIDATES, TargetLoad},
        },
    },
    service::{
        auth::caller::extensions,
        error_status, parse_container,
        served_call::{CallMetrics, ServedCall},
    },
    storage::scan_pool::{run_listing, run_scan, tenant_of},
    worker::{
        FRUITLESS_SCAN_FACTOR, IDLE, PartitionLeader, WorkerTasks, deletion::ABANDON_GRACE,
        internal_error, leads, starts::HEALTH_WAIT, waits_for_recovery,
    },
};

/// The handlers of the service `Upkeep` that need the insides of a node.
pub mod handlers {
    pub use crate::service::cluster::{activity::*, clock::*, goal::*};
}
