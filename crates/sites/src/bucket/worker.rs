//! The loop of a turn that has reached its target.

use super::{
    comparison,
    queue::QueueSender,
    retries::micros,
    target::{JobError, Source, Target},
};
use gateway::ReplicationTuning;
use model::{ReplicationFailure, ReplicationStatus, ReplicationStep};
use std::sync::{
    Arc,
    atomic::{AtomicBool, Ordering},
};
use tokio::{task::JoinSet, time::Instant};
use tracing::Instrument;

/// Sends and compares until nothing is left, or until the job must yield. Returns the step that releases the lease.
pub async fn run(
    source: &Source,
    target: Arc<dyn Target>,
    connected: &ReplicationStep,
    jobs_wait: &AtomicBool,
) -> Result<ReplicationStep, JobError> {
    let (tuning, began) = (source.tuning(), Instant::now());
    let mut queue = QueueSender::new(source, target.clone());
    let mut reported = report(source, &*target, connected).await?;
    let (mut next_report, mut next_clean_up) = (began + tuning.poll, began);
    let (mut linger_until, mut yield_at) = (began, began + tuning.turn);
    let mut healing = Healing { target: target.clone(), task: JoinSet::new(), due: began };
    let mut comparison_failure = None;
    loop {
        // The checkpoint of a sent name is a report too. A copy has no checkpoints.
        if queue.settle().await? && target.keeps_versions() {
            next_report = Instant::now() + tuning.poll * source.slowdown();
        }
        healing.keep_up(tuning);
        let status = source.leased_status().await?;
        target.release_settings(&status).await?;
        let (now, others_wait) = (Instant::now(), jobs_wait.load(Ordering::Relaxed));
        if now >= next_report || reported.is_some() != status.complete_up_to.is_some() {
            reported = report(source, &*target, connected).await?;
            next_report = Instant::now() + tuning.poll * source.slowdown();
        }
        if !others_wait {
            yield_at = yield_at.max(now);
        }
        // While a long transfer keeps the slot in any case, the other names go on.
        let must_yield = others_wait && now >= yield_at && !queue.is_sending_since(yield_at);
        let has_more = !must_yield
            && advance(source, &*target, &mut queue, &status, &mut comparison_failure).await?;
        let is_releasing = !must_yield && target.release_kept(&status).await?;
        let has_work = has_more || is_releasing || !queue.is_idle();
        if !has_work && let Some(failure) = comparison_failure {
            return Err(JobError::Retry(failure));
        }
        if has_work || !healing.task.is_empty() {
            // The next change probably follows soon, and then needs no new session and connections.
            linger_until = Instant::now() + 2 * tuning.poll * source.slowdown();
        } else {
            let is_complete = status.queued + status.failed == 0 && status.comparison.is_none();
            if is_complete && now >= next_clean_up {
                target.clean_up().await?;
                next_clean_up = now + tuning.idle;
            }
            if others_wait || (now >= linger_until && status.comparison.is_none()) {
                report(source, &*target, connected).await?;
                let idle = queue.retries.wait(&status).min(micros(tuning.idle));
                let pause = if others_wait { micros(tuning.poll) } else { 0 };
                return Ok(ReplicationStep::Release { pause, idle, error: None });
            }
        }
        if !has_more {
            queue.wait().await?;
        }
    }
}

/// Heals a mirror's known losses beside the queue.
struct Healing {
    target: Arc<dyn Target>,
    /// The running round. It returns whether nothing stays lost.
    task: JoinSet<bool>,
    due: Instant,
}

impl Healing {
    /// Starts a round if one is due. A round reads the lost versions, so one that leaves some is repeated less often.
    fn keep_up(&mut self, tuning: ReplicationTuning) {
        if let Some(outcome) = self.task.try_join_next() {
            let is_whole = matches!(outcome, Ok(true));
            self.due = Instant::now() + if is_whole { tuning.max_retry } else { tuning.idle };
        }
        if !self.task.is_empty() || Instant::now() < self.due || !self.target.keeps_versions() {
            return;
        }
        let target = self.target.clone();
        let round = async move {
            let losses = target.heal(None).await;
            losses.is_ok_and(|losses| losses.remaining.is_empty())
        };
        self.task.spawn(round.in_current_span());
    }
}

/// Starts transfers, and compares a page. Returns whether more can be done at once.
///
/// If a copy's comparison fails, `comparison_failure` is set, and only the queue goes on in this turn.
async fn advance(
    source: &Source,
    target: &dyn Target,
    queue: &mut QueueSender<'_>,
    status: &ReplicationStatus,
    comparison_failure: &mut Option<ReplicationFailure>,
) -> Result<bool, JobError> {
    let has_more = queue.start_failed(status).await?;
    queue.start_pending(status).await?;
    let last_ended = status.compared.as_ref().and_then(|last| last.ended).unwrap_or(0);
    let pause = comparison::pause_after(status.compared.as_ref(), source.tuning().compare_every);
    match &status.comparison {
        Some(running) if comparison_failure.is_none() && queue.permits(running, status) => {
            let check = status.data_check.filter(|check| check.number == running.number);
            let reads_data = check.is_some_and(|check| check.reads_data);
            match comparison::compare_page(source, target, running, reads_data).await {
                // A mirror's failure may have ended its session.
                Err(JobError::Retry(failure)) if !target.keeps_versions() => {
                    let message = format!("the comparison failed: {}", failure.message);
                    *comparison_failure = Some(ReplicationFailure::new(failure.reason, &message));
                }
                result => result?,
            }
        }
        None if status.time.saturating_sub(last_ended) >= micros(pause) => {
            source.record(ReplicationStep::Compare).await?;
        }
        _ => return Ok(has_more),
    }
    Ok(true)
}

/// Records the contact at the source, and tells the target up to which time it is complete.
async fn report(
    source: &Source,
    target: &dyn Target,
    connected: &ReplicationStep,
) -> Result<Option<u64>, JobError> {
    let status = source.record_leased(connected.clone()).await?;
    target.report(&status).await?;
    Ok(status.complete_up_to)
}
