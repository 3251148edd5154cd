//! Makes changes wait for a bucket's undelivered events, so that a webhook which accepts events loses none.

use crate::{
    consensus::partition::{Partition, RequestError},
    service::Services,
};
use model::{ContainerId, DocumentKind, ErrorKind, Job, rejection};
use state::{Command, LogTime, read};
use std::time::Duration;
use tokio::time::{Instant, sleep};

/// An idle gateway finds new events within five seconds. The wait must end before the call's attempt expires.
const DELIVERY_TIMEOUT: Duration = Duration::from_secs(6);

const POLL_INTERVAL: Duration = Duration::from_millis(50);

/// No gateway delivers a queue whose job has been due for so many microseconds.
const ABANDONED_MICROS: u64 = 120_000_000;

/// A webhook that has failed for a shorter time is still waited for.
const SHORT_FAILURE: Duration = Duration::from_secs(10);

/// The number of earlier notification configurations that a queue may keep.
const MAX_FORMER_RULES: usize = 8;

impl Services {
    /// Rejects a change of objects while the bucket's queue is at its limit. Clients retry, and so keep the webhook's pace.
    pub(crate) fn check_event_backlog(
        &self,
        partition: &Partition,
        command: &Command,
    ) -> Result<(), RequestError> {
        let Some(id) = command.changed_container() else { return Ok(()) };
        let Some(limit) = self.node.workers.event_backlogs.limit(id) else { return Ok(()) };
        let changes_only_bucket = matches!(
            command,
            Command::PutDocument(_)
                | Command::UpdateContainer(_)
                | Command::LockContainer(_)
                | Command::DeleteContainer { .. }
                | Command::DeleteEmptyContainer { .. }
        );
        if changes_only_bucket || partition.feature_level() < model::level::EVENT_BACKLOG {
            return Ok(());
        }
        let view = partition.local_view();
        let makes_events = read::find_container(&*view, id)?.is_some_and(|container| {
            container.documents.contains_key(&DocumentKind::Notifications)
        });
        match read::event_queue(&*view, id)?.filter(|_| makes_events) {
            Some(queue) if limit.is_reached(&queue, partition.time(self.node.now())) => {
                Err(slow_down(&queue.job))
            }
            _ => Ok(()),
        }
    }

    /// Rejects the deletion of an empty bucket until its webhook has the last events, unless that webhook is failing.
    pub(super) async fn check_events_delivered(
        &self,
        partition: &Partition,
        deletion: &Command,
    ) -> Result<(), RequestError> {
        let Some(id) = deletion.changed_container() else { return Ok(()) };
        let Some(container) = read::find_container(&*partition.local_view(), id)? else {
            return Ok(());
        };
        let is_strict = matches!(deletion, Command::DeleteContainer { .. });
        if container.live_objects > 0 || (is_strict && container.objects > 0) {
            return Ok(());
        }
        match self.await_delivery(partition, id).await? {
            Some(job) => Err(slow_down(&job)),
            None => Ok(()),
        }
    }

    /// Precedes a change of a bucket's notification configuration, which the queued events outlast.
    pub(super) async fn prepare_new_rules(
        &self,
        partition: &Partition,
        id: &ContainerId,
        is_deletion: bool,
    ) -> Result<(), RequestError> {
        if partition.feature_level() < model::level::EVENT_BACKLOG {
            // They do not at this level. The change goes on in any case: it ends a backlog.
            return self.await_delivery(partition, id).await.map(drop);
        }
        if is_deletion || read::former_rules(&*partition.local_view(), id)?.len() < MAX_FORMER_RULES
        {
            return Ok(());
        }
        let text = format!(
            "the bucket has undelivered events of {MAX_FORMER_RULES} earlier notification configurations: \
             repair its webhook, and try again once they are delivered"
        );
        Err(model::Error::new(ErrorKind::Conflict, model::Subject::Container, text).into())
    }

    /// Waits a few seconds for the events that are queued now. Returns their job if it is still delivering them.
    async fn await_delivery(
        &self,
        partition: &Partition,
        id: &ContainerId,
    ) -> Result<Option<Job>, RequestError> {
        let deadline = Instant::now() + DELIVERY_TIMEOUT;
        let first = read::event_queue(&*partition.local_view(), id)?;
        let last_event = first.and_then(|queue| queue.added);
        let changed =
            read::find_container(&*partition.local_view(), id)?.map_or(0, |it| it.modified);
        loop {
            let Some(queue) = read::event_queue(&*partition.local_view(), id)? else {
                return Ok(None);
            };
            let now = partition.time(self.node.now());
            let overdue = queue.job.due.map_or(0, |due| now.as_micros().saturating_sub(due));
            let is_down = queue.job.is_failing()
                && queue.failing_since.is_none_or(|since| now.since(since) >= SHORT_FAILURE);
            let is_delivered = queue.removed >= last_event || queue.job.waiting == 0;
            let is_stuck = is_down && !may_serve_others(&queue.job, changed, now);
            if is_delivered || is_stuck || overdue > ABANDONED_MICROS {
                return Ok(None);
            }
            if Instant::now() >= deadline {
                return Ok(Some(queue.job));
            }
            sleep(POLL_INTERVAL).await;
        }
    }
}

/// Whether a failing job may have events for another webhook. It then pauses only for a few seconds. A pass that ends after
/// the bucket has last `changed`, and has only failures, shows that it has none.
fn may_serve_others(job: &Job, changed: u64, now: LogTime) -> bool {
    let is_due_soon = job.due.is_some_and(|due| due < (now + DELIVERY_TIMEOUT).as_micros());
    let has_only_failures = job
        .last
        .is_some_and(|pass| pass.ended >= changed && pass.counts.seen <= pass.counts.failed);
    (job.holder.is_some() || is_due_soon) && !has_only_failures
}

fn slow_down(job: &Job) -> RequestError {
    let text = format!(
        "bucket {} waits until its webhook has accepted earlier events: check the webhook, or name \
         a faster one in the bucket's notification configuration",
        job.container
    );
    rejection::overloaded(ErrorKind::Unavailable, &text).into()
}
