//! Makes changes wait for a bucket's undelivered events, so that a webhook which accepts events loses none.

use crate::{
    consensus::partition::{Partition, RequestError},
    service::Services,
};
use model::{ContainerId, ErrorKind, Job, error_condition};
use state::{Command, read};
use std::time::Duration;
use tokio::time::{Instant, sleep};

/// An idle gateway finds new events within five seconds. The wait must end before the call's attempt expires.
const DELIVERY_TIMEOUT: Duration = Duration::from_secs(6);

const POLL_INTERVAL: Duration = Duration::from_millis(50);

/// No gateway delivers a queue whose job has been due for so many microseconds.
const ABANDONED_MICROS: u64 = 120_000_000;

/// A webhook that has failed for a shorter time is still waited for.
const SHORT_FAILURE: Duration = Duration::from_secs(10);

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
        match read::event_queue(&*partition.local_view(), id)? {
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

    /// Waits a few seconds for the events that are queued now. Returns their job if it is still delivering them.
    pub(super) async fn await_delivery(
        &self,
        partition: &Partition,
        id: &ContainerId,
    ) -> Result<Option<Job>, RequestError> {
        let deadline = Instant::now() + DELIVERY_TIMEOUT;
        let first = read::event_queue(&*partition.local_view(), id)?;
        let last_event = first.and_then(|queue| queue.added);
        loop {
            let Some(queue) = read::event_queue(&*partition.local_view(), id)? else {
                return Ok(None);
            };
            let now = partition.time(self.node.now());
            let overdue = queue.job.due.map_or(0, |due| now.as_micros().saturating_sub(due));
            let is_down = queue.job.is_failing()
                && queue.failing_since.is_none_or(|since| now.since(since) >= SHORT_FAILURE);
            if queue.removed >= last_event || is_down || overdue > ABANDONED_MICROS {
                return Ok(None);
            }
            if Instant::now() >= deadline {
                return Ok(Some(queue.job));
            }
            sleep(POLL_INTERVAL).await;
        }
    }
}

fn slow_down(job: &Job) -> RequestError {
    let text = format!(
        "bucket {} waits until its webhook has accepted earlier events: check the webhook, or delete \
         the bucket's notification configuration",
        job.container
    );
    error_condition::overloaded(ErrorKind::Unavailable, &text).into()
}
