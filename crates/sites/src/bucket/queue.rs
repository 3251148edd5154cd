//! Sending the queued names in concurrent batches, and recording their outcomes.

use super::{
    retries::RetrySchedule,
    target::{JobError, SendError, SendOutcome, Source, Target},
};
use futures::StreamExt;
use model::{
    Change, ChangesQuery, Comparison, FailureReason, MAX_STEP_NAMES, ObjectName, ReplicationStatus,
    ReplicationStep,
};
use std::{collections::BTreeMap, sync::Arc};
use tokio::{
    sync::mpsc,
    task::JoinSet,
    time::{Instant, sleep, timeout},
};
use tracing::Instrument;

/// Pending names are in flight in up to this many full batches. Failed names get less than two more.
const WINDOW_BATCHES: usize = 4;

/// A comparison waits while this many pages of names are queued.
const BACKLOG_PAGES: u64 = 10;

/// The transfers of one turn. Dropping it cancels them.
pub struct QueueSender<'a> {
    source: &'a Source,
    target: Arc<dyn Target>,
    /// The plan for the failed names.
    pub retries: RetrySchedule,
    batch_size: usize,
    /// The names whose outcome is not recorded yet, each with the start of its transfer and its last failure's time.
    in_flight: BTreeMap<ObjectName, (Instant, Option<u64>)>,
    batches: JoinSet<()>,
    /// The channel holds at most one outcome for each name in flight.
    sender: mpsc::UnboundedSender<SendOutcome>,
    outcomes: mpsc::UnboundedReceiver<SendOutcome>,
    /// Whether names wait for room in the window.
    is_backlogged: bool,
    is_target_full: bool,
}

impl<'a> QueueSender<'a> {
    /// Creates a sender with nothing in flight.
    pub fn new(source: &'a Source, target: Arc<dyn Target>) -> Self {
        let (sender, outcomes) = mpsc::unbounded_channel();
        let mut retries = RetrySchedule::new(source.tuning());
        retries.observe(&source.status);
        Self {
            source,
            target,
            retries,
            batch_size: MAX_STEP_NAMES.min(source.tuning().page as usize),
            in_flight: BTreeMap::new(),
            batches: JoinSet::new(),
            sender,
            outcomes,
            is_backlogged: false,
            is_target_full: false,
        }
    }

    /// Whether nothing is in flight.
    pub fn is_idle(&self) -> bool {
        self.in_flight.is_empty()
    }

    /// Whether the comparison may go on. It must not fill the queue faster than the target drains it. Failed names get
    /// another attempt first, so that they are not left out for a cause that has passed.
    pub fn permits(&self, comparison: &Comparison, status: &ReplicationStatus) -> bool {
        let backlog = status.queued + if self.is_target_full { status.failed } else { 0 };
        let has_retried = self.retries.has_scanned()
            && self.retrying().all(|failed| failed >= comparison.started);
        backlog < BACKLOG_PAGES * u64::from(self.source.tuning().page)
            && (status.failed == 0 || has_retried)
    }

    /// Whether a transfer that started before `time` is still in flight.
    pub fn is_sending_since(&self, time: Instant) -> bool {
        self.in_flight.values().any(|(started, _)| *started < time)
    }

    /// When each of the failed names in flight has failed.
    fn retrying(&self) -> impl Iterator<Item = u64> {
        self.in_flight.values().filter_map(|(_, failed)| *failed)
    }

    /// Fills the window with the oldest names that have not failed.
    pub async fn start_pending(&mut self, status: &ReplicationStatus) -> Result<(), JobError> {
        let window = WINDOW_BATCHES * self.batch_size;
        let pending = self.in_flight.len() - self.retrying().count();
        self.is_backlogged = status.queued > window as u64;
        if status.queued <= pending as u64 || pending + self.batch_size > window {
            return Ok(());
        }
        let query = ChangesQuery { limit: window as u32, ..ChangesQuery::default() };
        let mut changes = self.source.changes(query).await?;
        changes.retain(|change| !self.in_flight.contains_key(&change.name));
        changes.truncate(window - pending);
        self.start(&changes);
        Ok(())
    }

    /// Reads the next page of failed names if it is time, and sends the due ones. Returns whether more pages follow.
    pub async fn start_failed(&mut self, status: &ReplicationStatus) -> Result<bool, JobError> {
        self.retries.observe(status);
        if self.retries.wait(status) > 0 || self.retrying().count() >= self.batch_size {
            return Ok(false);
        }
        let (after, limit) = (self.retries.cursor.clone(), self.batch_size as u32);
        let query = ChangesQuery { failed: true, after, limit, holder: None };
        let mut changes = self.source.changes(query).await?;
        let last = changes.get(self.batch_size - 1);
        self.retries.advance(last.map(|last| (last.since, last.name.clone())), status);
        changes.retain(|change| {
            let Some(failure) = &change.failure else { return false };
            self.is_target_full |= failure.reason == FailureReason::Full;
            !self.in_flight.contains_key(&change.name) && self.retries.is_due(failure, status.time)
        });
        self.start(&changes);
        Ok(self.retries.cursor.is_some())
    }

    fn start(&mut self, changes: &[Change]) {
        for Change { name, failure, .. } in changes {
            let failed = failure.as_ref().map(|failure| failure.time);
            self.in_flight.insert(name.clone(), (Instant::now(), failed));
        }
        for batch in changes.chunks(self.batch_size) {
            let (target, sender, batch) =
                (self.target.clone(), self.sender.clone(), batch.to_vec());
            let slot = self.source.batch_slot(batch.len());
            let send = async move {
                let _slot = slot.await;
                let mut outcomes = target.send(batch);
                while outcomes.next().await.is_some_and(|outcome| sender.send(outcome).is_ok()) {}
            };
            self.batches.spawn(send.in_current_span());
        }
    }

    /// Pauses, so that changes gather into a batch. If enough of them wait already, the end of a batch ends the pause.
    pub async fn wait(&mut self) -> Result<(), JobError> {
        let poll = self.source.tuning().poll;
        let slowdown = self.source.slowdown();
        let pause = if self.is_idle() { poll / 4 * slowdown } else { poll / 10 };
        let mut panicked = false;
        if self.is_backlogged && !self.batches.is_empty() {
            panicked = matches!(timeout(pause, self.batches.join_next()).await, Ok(Some(Err(_))));
        } else {
            sleep(pause).await;
            if slowdown > 1 && !self.is_idle() {
                let ended = timeout(poll / 4 * slowdown, self.batches.join_next()).await;
                panicked = matches!(ended, Ok(Some(Err(_))));
            }
        }
        while let Some(ended) = self.batches.try_join_next() {
            panicked |= ended.is_err();
        }
        if panicked {
            Err(JobError::retry(FailureReason::Other, "a transfer panicked"))
        } else {
            Ok(())
        }
    }

    /// Records the outcomes that have arrived, and returns whether a name was sent. Fails if an outcome ends the turn.
    pub async fn settle(&mut self) -> Result<bool, JobError> {
        let (mut settled, mut result) = (Vec::new(), Ok(()));
        while let Ok((change, sent)) = self.outcomes.try_recv() {
            self.in_flight.remove(&change.name);
            let failure = match sent {
                Ok(()) => None,
                Err(SendError::Failed(failure)) => Some(failure),
                Err(SendError::Job(error)) => {
                    result = result.and(Err(error.clone()));
                    let JobError::Retry(failure) = error else { continue };
                    // If turns fail although the target answers at first, the object may be the cause. It must not block
                    // the others. A copy's progress, too, can only be recorded with an outcome.
                    let is_repeated =
                        self.source.status.error.is_some() || change.failure.is_some();
                    if !is_repeated && change.sent.is_none() {
                        continue;
                    }
                    Some(failure)
                }
            };
            if let Some(failure) = &failure {
                tracing::debug!(object = %change.name, error = failure.message, "cannot replicate an object");
                self.retries.note_failure();
            }
            settled.push(change.outcome(failure));
        }
        let has_sent = settled.iter().any(|outcome| outcome.failure.is_none());
        if has_sent && let Err(error) = self.target.checkpoint().await {
            settled.retain(|outcome| outcome.failure.is_some());
            result = result.and(Err(error));
        }
        for outcomes in settled.chunks(MAX_STEP_NAMES) {
            self.source.record(ReplicationStep::Settle(outcomes.to_vec())).await?;
        }
        result.map(|()| has_sent)
    }
}
