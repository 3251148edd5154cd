//! Work that would wait without end.

use super::{DAY, HOUR, SECOND, uptime};
use crate::{Finding, Records, RepairStatus, Survey, leaders};
use model::{Administrative, JobKind, Worker};

/// How long a job may be due while no gateway runs. A restart of the only gateway takes less.
const MAX_WAIT_WITHOUT_GATEWAY: u64 = 15 * SECOND;

/// Fewer failed repairs may be those of a volume that has just gone down.
const MIN_FAILED_REPAIRS: u64 = 10;

pub(super) fn jobs_not_taken(survey: &Survey, records: &Records) -> Option<Finding> {
    let max_wait = if survey.nodes.iter().any(|it| !it.gateway_workers.is_empty()) {
        // Only busy workers are reported, so the job may wait for its turn.
        DAY
    } else if survey.nodes.iter().any(|it| !it.gateways.is_empty()) {
        // After a jump of the clock, lifecycle rules wait for 15 minutes.
        HOUR
    } else {
        MAX_WAIT_WITHOUT_GATEWAY
    };
    // Lifecycle rules wait for the end of a recovery.
    let is_recovering = survey.nodes.iter().any(|node| node.recovering);
    let active = records.jobs.iter().filter(|job| !is_recovering || job.kind != JobKind::Lifecycle);
    let of_buckets = active.map(|job| match job.kind {
        JobKind::Lifecycle => (Worker::Lifecycle, job.due),
        JobKind::Notifications => (Worker::Notifications, job.due),
    });
    // An idle replication becomes due with its first change.
    let of_sources = records.sources.iter().map(|source| {
        (Worker::Replication, source.due.map(|due| due.max(source.behind_since.unwrap_or(0))))
    });
    let is_overdue = |(worker, due): &(Worker, Option<u64>)| {
        let wait = due.map_or(0, |due| survey.time.saturating_sub(due));
        wait.min(uptime(survey)) > max_wait && survey.settings.pause(*worker, survey.time).is_none()
    };
    let jobs = of_buckets.chain(of_sources).filter(is_overdue).count() as u64;
    (jobs > 0).then_some(Finding::JobsNotTaken { jobs })
}

/// A pass that is under way has [`Finding::WorkerLate`] instead. A recovery makes no backups.
pub(super) fn overdue_workers(survey: &Survey) -> impl Iterator<Item = Finding> {
    let workers = [Worker::Backup, Worker::Census, Worker::Comparison, Worker::Scrub];
    workers.into_iter().filter_map(|worker| {
        let health = survey.worker(worker);
        let period = survey.settings.period_micros(worker);
        let age = match health.proof {
            Some(began) => survey.time.saturating_sub(began),
            None if worker == Worker::Backup => uptime(survey),
            None => return None,
        };
        let is_old = age > period.saturating_mul(2).max(HOUR);
        let has_had_time = uptime(survey) > period.min(HOUR);
        let is_recovering = survey.nodes.iter().any(|node| node.recovering);
        let is_overdue = is_old && has_had_time && health.permille.is_none() && !is_recovering;
        is_overdue.then_some(Finding::WorkerOverdue { worker, seconds: age / SECOND })
    })
}

/// A drain whose last passes have moved nothing, and have left chunks behind.
pub(super) fn stuck_drain(survey: &Survey) -> Option<Finding> {
    let last = survey.worker(Worker::Moves).last?;
    let draining = survey.volumes().filter(|it| it.administrative == Administrative::Draining);
    let volumes = Vec::from_iter(draining.map(|it| it.id).filter(|id| survey.load(*id).chunks > 0));
    let is_stuck = last.stuck > 0 && last.moved == 0 && !volumes.is_empty();
    is_stuck.then_some(Finding::DrainStuck { volumes })
}

/// Repairs that keep failing, for another cause than those that have problems of their own.
pub(super) fn failing_repair(survey: &Survey) -> Option<Finding> {
    let is_failing = |repairs: &&RepairStatus| {
        let has_problem =
            repairs.without_target + repairs.unreadable > 0 || repairs.paused.is_some();
        let is_stuck = repairs.postponed > 0 && repairs.bytes_per_second == 0;
        is_stuck && repairs.failed >= MIN_FAILED_REPAIRS && !has_problem
    };
    let leaders = leaders(&survey.nodes);
    let repairs = leaders.values().filter_map(|(_, replica)| replica.repairs.as_ref());
    let reason = repairs.filter(is_failing).find_map(|repairs| repairs.trouble.clone())?;
    Some(Finding::RepairFailing { reason })
}

pub(super) fn unfinished_upgrade(survey: &Survey) -> Option<Finding> {
    let supported = survey.nodes.iter().map(|node| node.highest_level).max()?;
    let level = leaders(&survey.nodes).values().map(|(_, replica)| replica.level).min()?;
    (level < supported).then_some(Finding::UpgradeUnfinished { level, supported })
}
