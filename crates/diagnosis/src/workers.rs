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
    /// Whether it has work.
    pub busy: bool,
    /// The end of its pause.
    pub paused_until: Option<u64>,
    /// Its last error or panic, until it has recovered.
    pub trouble: Option<String>,
    /// The unit of its rates.
    pub unit: Option<Unit>,
    /// Units a second, lately.
    pub per_second: u64,
    /// Its limit in units a second; 0 is none.
    pub rate: u64,
    /// Its period.
    pub period_seconds: Option<u64>,
    /// Thousandths of the pass under way, if that is known.
    pub permille: Option<u32>,
    /// Whether a pass that an operator asked for is not complete.
    pub requested: bool,
    /// Whether a pass takes longer than the period allows.
    pub late: bool,
    /// It has seen everything since this time; absent until all of its first passes are complete.
    pub proof: Option<u64>,
    /// Volumes that this proof does not cover, or that the scrub is late on.
    pub volumes: Vec<VolumeId>,
    /// The work of its last passes.
    pub last: Option<PassCounts>,
}

impl Survey {
    /// Every worker.
    pub fn worker_health(&self) -> Vec<WorkerHealth> {
        Worker::ALL.into_iter().map(|worker| self.worker(worker)).collect()
    }

    /// One worker.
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
                health.proof =
                    self.censuses().map(|it| it.began).min().filter(|_| self.uncounted() == 0);
                health.requested = self.settings.of(worker).requested > 0 && !self.is_exact();
                health.late =
                    self.censuses().any(|it| it.took > self.settings.period_micros(worker));
            }
            Worker::Moves => self.add_passes(&mut health, |report| &report.moves),
            Worker::Comparison => {
                self.add_passes(&mut health, |report| &report.comparison);
                health.permille = self.compared_permille();
            }
            Worker::Scrub => self.add_scrubs(&mut health),
            _ => {}
        }
        health
    }

    fn add_passes(&self, health: &mut WorkerHealth, of: fn(&PartitionReport) -> &Passes) {
        let all = || self.partitions.values().map(of);
        let last: Vec<_> = all().filter_map(|passes| passes.last.as_ref()).collect();
        let is_complete = last.len() == self.map.partitions.len();
        let requested = self.settings.of(health.worker).requested;
        health.requested =
            requested > 0 && (!is_complete || last.iter().any(|it| it.epoch < requested));
        health.proof = last.iter().map(|pass| pass.began).min().filter(|_| is_complete);
        let period = self.settings.period_micros(health.worker);
        let mut current = all().filter_map(|passes| passes.current.as_ref());
        health.late = current.any(|pass| self.time.saturating_sub(pass.began) > period);
        let is_skipped = |id: &VolumeId| last.iter().any(|pass| pass.skipped.contains(id));
        let needed = self.volumes().map(|it| it.id).filter(|id| self.load(*id).chunks > 0);
        health.volumes = needed.filter(is_skipped).collect();
        for pass in &last {
            *health.last.get_or_insert_default() += pass.counts;
        }
    }

    /// Blobs are spread over a partition's slots, and a pass goes through them in their order.
    fn compared_permille(&self) -> Option<u32> {
        let ranges = self.map.slots.ranges();
        let ends = ranges.iter().skip(1).map(|(first, _)| u32::from(first.0)).chain([65_536]);
        let (mut done, mut any) = (0, false);
        for ((first, partition), end) in ranges.iter().zip(ends) {
            let first = u32::from(first.0);
            let pass = self.partitions.get(partition).and_then(|it| it.comparison.current.as_ref());
            any |= pass.is_some();
            done += match pass {
                Some(pass) if pass.stage == Stage::Walk => {
                    u32::from(pass.position.slot().0).clamp(first, end) - first
                }
                Some(_) => 0,
                None => end - first,
            };
        }
        any.then_some(done * 1000 / 65_536)
    }

    fn add_scrubs(&self, health: &mut WorkerHealth) {
        let up =
            self.volumes().filter(|volume| volume.liveness == Liveness::Up && !volume.is_remote());
        let scrubs: Vec<(VolumeId, &ScrubStatus)> =
            up.clone().filter_map(|it| Some((it.id, it.vitals.scrub.as_ref()?))).collect();
        let all = || scrubs.iter().map(|(_, scrub)| scrub);
        if all().any(|scrub| scrub.permille.is_some()) {
            health.busy = true;
            let done: u32 = all().map(|scrub| scrub.permille.unwrap_or(1000)).sum();
            health.permille = Some(done / scrubs.len() as u32);
        }
        health.per_second = all().map(|scrub| scrub.bytes_per_second).sum();
        health.trouble = health.trouble.take().or_else(|| all().find_map(|it| it.trouble.clone()));
        health.requested = all().any(|it| it.requested < self.settings.of(Worker::Scrub).requested);
        health.volumes = scrubs.iter().filter(|(_, it)| it.late).map(|(id, _)| *id).collect();
        health.late = !health.volumes.is_empty();
        // `None` is the least: one volume without a pass leaves no proof.
        health.proof = up.map(|it| it.vitals.scrub.as_ref()?.read_since).min().flatten();
        let missing = all().map(|scrub| scrub.damaged).sum();
        health.last = health.proof.map(|_| PassCounts { missing, ..PassCounts::default() });
    }
}
