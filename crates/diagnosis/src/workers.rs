//! The state of each worker over all nodes, partitions and volumes.

use crate::Survey;
use model::{
    Liveness, PartitionReport, PassCounts, Passes, ScrubStatus, Stage, Unit, VolumeId, Worker,
};
use serde::Serialize;

/// A worker of the cluster. Times are microseconds since 1970.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct WorkerHealth {
    /// The worker.
    pub worker: Worker,
    /// Whether the worker has work to do.
    pub busy: bool,
    /// When the worker's pause ends, if it is paused.
    pub paused_until: Option<u64>,
    /// The worker's last error or panic, until it has recovered.
    pub trouble: Option<String>,
    /// The unit of its rates.
    pub unit: Option<Unit>,
    /// The recent rate in units per second.
    pub per_second: u64,
    /// The rate limit in units per second; 0 is unlimited.
    pub rate: u64,
    /// The interval between passes.
    pub period_seconds: Option<u64>,
    /// The progress of the current pass in thousandths, if known.
    pub permille: Option<u32>,
    /// Whether a pass that an operator requested is still incomplete.
    pub requested: bool,
    /// Whether a pass takes longer than the period allows.
    pub late: bool,
    /// When the last complete pass began, on the partition or volume that is furthest behind. `None` until each has
    /// completed a pass.
    pub proof: Option<u64>,
    /// Volumes that the last pass skipped, or whose scrub is overdue.
    pub volumes: Vec<VolumeId>,
    /// The counts of its last passes.
    pub last: Option<PassCounts>,
}

impl Survey {
    /// The health of the workers that a survey describes in full. [`Self::all_workers`] adds the others.
    pub fn worker_health(&self) -> Vec<WorkerHealth> {
        let is_added = |worker| worker == Worker::Reencode || Worker::IN_GATEWAYS.contains(&worker);
        Worker::ALL
            .into_iter()
            .filter(|worker| !is_added(*worker))
            .map(|worker| self.worker(worker))
            .collect()
    }

    /// The health of one worker.
    pub fn worker(&self, worker: Worker) -> WorkerHealth {
        let reports = || self.workers.iter().filter(|report| report.worker == worker);
        let mut health = WorkerHealth {
            worker,
            busy: reports().any(|report| report.busy),
            paused_until: self.settings.pause(worker, self.time),
            trouble: reports().find_map(|report| report.trouble.clone()),
            unit: worker.unit(),
            per_second: reports().map(|report| report.per_second).sum(),
            rate: self.settings.rate(worker),
            period_seconds: worker
                .period()
                .map(|_| self.settings.period_micros(worker) / 1_000_000),
            permille: None,
            requested: false,
            late: false,
            proof: None,
            volumes: Vec::new(),
            last: None,
        };
        match worker {
            Worker::Census => {
                health.proof = self
                    .censuses()
                    .map(|census| census.began)
                    .min()
                    .filter(|_| self.uncounted() == 0);
                health.requested = self.settings.of(worker).requested > 0 && !self.is_exact();
                health.late =
                    self.censuses().any(|census| census.took > self.settings.period_micros(worker));
            }
            Worker::Moves => self.add_passes(&mut health, |report| Some(&report.moves)),
            Worker::Comparison => {
                self.add_passes(&mut health, |report| Some(&report.comparison));
                health.permille = self.reconciliation_permille();
            }
            Worker::Reencode => self.add_passes(&mut health, |report| report.compression.as_ref()),
            Worker::Scrub => self.add_scrubs(&mut health),
            Worker::Backup => {
                health.proof = reports().filter_map(|report| report.last_backup).max();
                health.requested = reports().any(|report| report.backup_ordered);
            }
            _ => {}
        }
        health
    }

    fn add_passes(
        &self,
        health: &mut WorkerHealth,
        passes_of: fn(&PartitionReport) -> Option<&Passes>,
    ) {
        let all_passes = || self.partitions.values().filter_map(passes_of);
        let last_passes: Vec<_> = all_passes().filter_map(|passes| passes.last.as_ref()).collect();
        let is_complete = last_passes.len() == self.map.partitions.len();
        let requested = self.settings.of(health.worker).requested;
        health.requested = requested > 0
            && (!is_complete || last_passes.iter().any(|pass| pass.epoch < requested));
        health.proof = last_passes.iter().map(|pass| pass.began).min().filter(|_| is_complete);
        let period = self.settings.period_micros(health.worker);
        let mut current = all_passes().filter_map(|passes| passes.current.as_ref());
        health.late = current.any(|pass| self.time.saturating_sub(pass.began) > period);
        let is_skipped = |id: &VolumeId| last_passes.iter().any(|pass| pass.skipped.contains(id));
        let needed = self.volumes().map(|volume| volume.id).filter(|id| self.load(*id).chunks > 0);
        health.volumes = needed.filter(is_skipped).collect();
        for pass in &last_passes {
            *health.last.get_or_insert_default() += pass.counts;
        }
    }

    /// Estimates the reconciliation's progress. Blobs are spread evenly over the slots, and a pass visits the slots in
    /// order.
    fn reconciliation_permille(&self) -> Option<u32> {
        let ranges = self.map.slots.ranges();
        // A slot is a 16-bit number, so the last range ends at 65,536.
        let ends = ranges.iter().skip(1).map(|(first, _)| u32::from(first.0)).chain([65_536]);
        let (mut done, mut is_running) = (0, false);
        for ((first, partition), end) in ranges.iter().zip(ends) {
            let first = u32::from(first.0);
            let pass = self
                .partitions
                .get(partition)
                .and_then(|report| report.comparison.current.as_ref());
            is_running |= pass.is_some();
            done += match pass {
                Some(pass) if pass.stage == Stage::Walk => {
                    u32::from(pass.position.slot().0).clamp(first, end) - first
                }
                Some(_) => 0,
                None => end - first,
            };
        }
        is_running.then_some(done * 1000 / 65_536)
    }

    fn add_scrubs(&self, health: &mut WorkerHealth) {
        let up =
            self.volumes().filter(|volume| volume.liveness == Liveness::Up && !volume.is_remote());
        let scrubs: Vec<(VolumeId, &ScrubStatus)> = up
            .clone()
            .filter_map(|volume| Some((volume.id, volume.vitals.scrub.as_ref()?)))
            .collect();
        let statuses = || scrubs.iter().map(|(_, scrub)| scrub);
        if statuses().any(|scrub| scrub.permille.is_some()) {
            health.busy = true;
            let done: u32 = statuses().map(|scrub| scrub.permille.unwrap_or(1000)).sum();
            health.permille = Some(done / scrubs.len() as u32);
        }
        health.per_second = statuses().map(|scrub| scrub.bytes_per_second).sum();
        health.trouble =
            health.trouble.take().or_else(|| statuses().find_map(|scrub| scrub.trouble.clone()));
        health.requested =
            statuses().any(|scrub| scrub.requested < self.settings.of(Worker::Scrub).requested);
        health.volumes = scrubs.iter().filter(|(_, scrub)| scrub.late).map(|(id, _)| *id).collect();
        health.late = !health.volumes.is_empty();
        // `None` sorts first, so one volume without a complete pass makes the result `None`.
        health.proof = up.map(|volume| volume.vitals.scrub.as_ref()?.read_since).min().flatten();
        let missing = statuses().map(|scrub| scrub.damaged).sum();
        health.last = health.proof.map(|_| PassCounts { missing, ..PassCounts::default() });
    }
}
