//! The state that the workers of a node share with each other and with its services.

use super::{census::Counts, damage::Inbox, era::Disobeying};
use model::{VolumeId, Worker, WorkerReport};
use parking_lot::Mutex;
use std::{collections::BTreeMap, sync::Arc};
use work::{Meter, Pace};

/// A worker, and the volume if its rate holds for each.
type Paced = (Worker, Option<VolumeId>);

/// The shared state of a node's workers.
#[derive(Default)]
pub(crate) struct Board {
    meters: Mutex<BTreeMap<Worker, Vec<Meter>>>,
    paces: Mutex<BTreeMap<Paced, Arc<Pace>>>,
    /// Held during a long read, so that all walks of a node take one core at most.
    pub(super) long_reads: tokio::sync::Mutex<()>,
    pub(crate) counts: Counts,
    pub(crate) inbox: Inbox,
    /// Held by whoever changes the members.
    pub(crate) members: tokio::sync::Mutex<()>,
    pub(crate) disobeying: Mutex<Disobeying>,
}

impl Board {
    /// The meter for one more task of a worker.
    pub(super) fn hire(&self, worker: Worker) -> Meter {
        let meter = Meter::default();
        self.meters.lock().entry(worker).or_default().push(meter.clone());
        meter
    }

    /// The pace of a worker on a volume, or on this node.
    pub(super) fn pace(&self, worker: Worker, volume: Option<VolumeId>) -> Arc<Pace> {
        self.paces.lock().entry((worker, volume)).or_default().clone()
    }

    /// Each worker, over all its tasks.
    pub(crate) fn reports(&self) -> Vec<WorkerReport> {
        let report = |(worker, meters): (&Worker, &Vec<Meter>)| {
            let readings: Vec<_> = meters.iter().map(Meter::read).collect();
            WorkerReport {
                worker: *worker,
                busy: readings.iter().any(|it| it.busy),
                per_second: readings.iter().map(|it| it.per_second).sum(),
                trouble: readings.into_iter().find_map(|it| it.trouble),
            }
        };
        self.meters.lock().iter().map(report).collect()
    }
}
