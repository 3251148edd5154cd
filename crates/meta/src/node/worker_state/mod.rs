//! The state that the workers of a node share with each other and with its services.

mod busy_nodes;
pub(crate) mod census;
pub(crate) mod damage_reports;
pub(crate) mod event_backlogs;
mod gateways;
mod idle;
pub(crate) mod last_copies;
pub(crate) mod locks;
pub(crate) mod losses;
pub(crate) mod progress;
pub(crate) mod recounts;
pub(crate) mod scheduler;
mod servers;
pub(crate) mod suspects;
pub(crate) mod target_load;

use busy_nodes::BusyNodes;
use census::CensusState;
use damage_reports::DamageInbox;
use gateways::GatewayReports;
use last_copies::LastCopies;
use locks::RepairLocks;
use losses::LossTracker;
use model::{PartitionId, ReencodeStatus, VolumeId, Worker, WorkerReport};
use parking_lot::Mutex;
use progress::RepairProgress;
use scheduler::RepairScheduler;
use std::{
    collections::{BTreeMap, BTreeSet},
    sync::{Arc, Weak, atomic::AtomicU32},
};
use suspects::SuspectVolumes;
use target_load::TargetLoad;
use work::{MeterReading, RateLimiter, WorkMeter};

/// The key of a rate limiter: a worker, and a volume if the limit applies per volume.
type RateLimiterKey = (Worker, Option<VolumeId>);

/// The shared state of a node's workers.
#[derive(Default)]
pub struct WorkerState {
    meters: Mutex<BTreeMap<Worker, Vec<Weak<WorkMeter>>>>,
    rate_limiters: Mutex<BTreeMap<RateLimiterKey, Arc<RateLimiter>>>,
    pub census: CensusState,
    reencoding: Mutex<BTreeMap<PartitionId, ReencodeStatus>>,
    pub(crate) damage_reports: DamageInbox,
    pub event_backlogs: event_backlogs::EventBacklogs,
    pub gateways: GatewayReports,
    pub idle: idle::IdleTracker,
    pub(crate) recounts: recounts::PausedRecounts,
    pub(crate) suspects: SuspectVolumes,
    /// Held during a step of an examination, which checks a volume that lost a chunk against the metadata.
    pub examination_lock: tokio::sync::Mutex<()>,
    /// Serializes membership changes.
    pub(crate) membership_lock: tokio::sync::Mutex<()>,
    /// The problems of volumes that are out and not empty, as of the last update of the gauges.
    pub(crate) volumes_not_empty: parking_lot::Mutex<Vec<diagnosis::Finding>>,
    /// See [`Node::health_fingerprint`](crate::Node::health_fingerprint).
    pub(crate) health_fingerprint: Mutex<u64>,
    /// A bucket in which a retention, a lifecycle rule or an expiry has waited too long for a confirmation of the
    /// clock, if the last search has found one.
    pub(crate) overdue_bucket: Mutex<Option<String>>,
    /// What the node's server has last reported about the shares of its secret.
    pub secret_shares: Mutex<Option<diagnosis::ShareStatus>>,
    /// The share of its recent time that this node has spent applying commands.
    pub(crate) apply_permille: AtomicU32,
    pub older_generation: Mutex<OtherGeneration>,
    pub known_servers: servers::KnownServers,
}

impl WorkerState {
    /// Registers another task of a worker, and returns its meter. The task is reported until it drops the meter.
    pub(crate) fn register(&self, worker: Worker) -> Arc<WorkMeter> {
        let meter = Arc::new(WorkMeter::default());
        let mut all_meters = self.meters.lock();
        let meters = all_meters.entry(worker).or_default();
        meters.retain(|meter| meter.strong_count() > 0);
        meters.push(Arc::downgrade(&meter));
        meter
    }

    pub(crate) fn forget_partition(&self, partition: PartitionId) {
        self.census.edit(partition, |census| census.last = None);
        self.reencoding.lock().remove(&partition);
        self.damage_reports.take_pending(partition);
        self.suspects.cache.lock().records.remove(&partition);
    }

    /// The rate limiter of a worker, for one volume or for the whole node.
    pub fn rate_limiter(&self, worker: Worker, volume: Option<VolumeId>) -> Arc<RateLimiter> {
        self.rate_limiters.lock().entry((worker, volume)).or_default().clone()
    }

    /// One report per worker, except re-encoding, which each partition reports.
    pub(crate) fn reports(&self) -> Vec<WorkerReport> {
        let report = |(worker, meters): (&Worker, &Vec<Weak<WorkMeter>>)| {
            let MeterReading { busy, per_second, error } = sum_readings(meters);
            (*worker != Worker::Reencode).then_some(WorkerReport {
                worker: *worker,
                busy,
                per_second,
                trouble: error,
                last_backup: None,
                backup_ordered: false,
            })
        };
        self.meters.lock().iter().filter_map(report).collect()
    }

    /// Records why re-encoding waits or is stuck in a partition.
    pub(crate) fn set_reencode_status(&self, partition: PartitionId, status: ReencodeStatus) {
        self.reencoding.lock().insert(partition, status);
    }

    /// The recorded status of a partition, with the state of the node's worker.
    pub(crate) fn reencode_status(&self, partition: PartitionId) -> ReencodeStatus {
        let reading = self.meters.lock().get(&Worker::Reencode).map(|meters| sum_readings(meters));
        let MeterReading { busy, per_second, error } = reading.unwrap_or_default();
        let status = self.reencoding.lock().get(&partition).cloned().unwrap_or_default();
        ReencodeStatus { busy, per_second, trouble: error, ..status }
    }
}

/// The state of a worker, summed over its tasks.
fn sum_readings(meters: &[Weak<WorkMeter>]) -> MeterReading {
    let readings: Vec<_> =
        meters.iter().filter_map(Weak::upgrade).map(|meter| meter.read()).collect();
    MeterReading {
        busy: readings.iter().any(|reading| reading.busy),
        per_second: readings.iter().map(|reading| reading.per_second).sum(),
        error: readings.into_iter().find_map(|reading| reading.error),
    }
}

/// Volumes that belong to another generation of the cluster, and the addresses of that generation's nodes.
#[derive(Debug, Clone, Default)]
pub struct OtherGeneration {
    pub volumes: BTreeSet<VolumeId>,
    pub nodes: BTreeSet<String>,
}

/// The state that all repairs of a node share.
pub struct RepairState {
    /// Tracks which volumes are down, and which count as lost.
    pub losses: LossTracker,
    pub(crate) busy_nodes: BusyNodes,
    /// Orders the repairs of all partitions by *tolerance*, the number of further chunk losses that a metachunk
    /// survives, lowest first. For each tolerance, a partition schedules only enough repairs to fill the slots.
    pub scheduler: RepairScheduler,
    /// The metachunks that are being repaired or moved.
    pub locks: RepairLocks,
    /// Unreferenced chunks that may be the last copies of their positions.
    pub last_copies: LastCopies,
    pub target_load: TargetLoad,
    progress: Mutex<BTreeMap<PartitionId, Arc<RepairProgress>>>,
}

impl RepairState {
    /// Creates the state with `max_concurrent` slots. If they `are_shared`, several small repairs can run in one slot.
    pub fn new(max_concurrent: usize, are_shared: bool) -> Self {
        Self {
            losses: LossTracker::default(),
            busy_nodes: BusyNodes::default(),
            scheduler: RepairScheduler::new(max_concurrent.max(1), are_shared),
            locks: RepairLocks::default(),
            last_copies: LastCopies::default(),
            target_load: TargetLoad::default(),
            progress: Mutex::default(),
        }
    }

    pub(crate) fn forget_partition(&self, partition: PartitionId) {
        self.progress.lock().remove(&partition);
    }

    /// The progress of a partition.
    pub fn progress(&self, partition: PartitionId) -> Arc<RepairProgress> {
        self.progress.lock().entry(partition).or_default().clone()
    }
}
