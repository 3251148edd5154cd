//! Each account's share of the metadata for undelivered events.
//!
//! Once an account has used up its share, the writes to its longest queues wait for their deliveries. Only the queue of a
//! *dead* webhook, which has accepted nothing for an hour, is cut instead.

use diagnosis::MAX_ACCOUNT_EVENTS;
use model::{AccountName, ContainerId, Job};
use parking_lot::RwLock;
use state::{LogTime, read::EventQueue};
use std::{collections::BTreeMap, time::Duration};

const DEAD_AFTER: Duration = Duration::from_hours(1);

/// Gateways cut the queue of a dead webhook only once a minute. It may grow by so many events meanwhile.
const DEAD_MARGIN: u64 = MAX_ACCOUNT_EVENTS / 10;

/// The result of the last count of all queues.
#[derive(Default)]
pub struct EventBacklogs {
    /// The queues of the accounts that have used half of their share.
    limits: RwLock<BTreeMap<ContainerId, QueueLimit>>,
}

/// The limits of one queue until the next count.
#[derive(Debug, Clone, Copy)]
pub(crate) struct QueueLimit {
    /// The length at which the account is within its share.
    allowed: u64,
    /// The length at the count. A queue that is too long may stay so, or its writers would stop until it has shrunk.
    counted: u64,
}

impl EventBacklogs {
    /// Takes the notification jobs of all containers.
    pub fn update(&self, jobs: &[Job]) {
        let mut by_account = BTreeMap::<&AccountName, Vec<&Job>>::new();
        for job in jobs {
            by_account.entry(&job.account).or_default().push(job);
        }
        let mut limits = BTreeMap::new();
        for queues in by_account.into_values() {
            let total: u64 = queues.iter().map(|job| job.waiting).sum();
            if total < MAX_ACCOUNT_EVENTS / 2 {
                continue;
            }
            let busy = queues.iter().filter(|job| job.waiting > 0).count() as u64;
            for job in queues {
                let left_by_others = MAX_ACCOUNT_EVENTS.saturating_sub(total - job.waiting);
                let allowed = left_by_others.max(MAX_ACCOUNT_EVENTS.div_ceil(busy));
                limits.insert(job.place().0, QueueLimit { allowed, counted: job.waiting });
            }
        }
        *self.limits.write() = limits;
    }

    /// The limits of a container's queue. `None` if it is far from them.
    pub(crate) fn limit(&self, id: &ContainerId) -> Option<QueueLimit> {
        self.limits.read().get(id).copied()
    }
}

impl QueueLimit {
    /// Whether writes must wait for deliveries.
    pub(crate) fn is_reached(self, queue: &EventQueue, now: LogTime) -> bool {
        if is_dead(queue, now) {
            return queue.job.waiting >= self.allowed + DEAD_MARGIN;
        }
        queue.job.waiting >= self.allowed.max(self.counted)
    }

    /// Whether the oldest events of the failing webhook are to be dropped.
    pub(crate) fn must_cut(self, queue: &EventQueue, now: LogTime) -> bool {
        is_dead(queue, now) && queue.job.waiting > self.allowed
    }
}

/// Whether the webhook of the first event is dead.
pub(crate) fn is_dead(queue: &EventQueue, now: LogTime) -> bool {
    queue.failing_since.is_some_and(|since| now.since(since) >= DEAD_AFTER)
}

#[cfg(test)]
mod tests {
    use super::*;
    use model::JobKind;

    fn job(account: &str, container: &str, waiting: u64) -> Job {
        Job {
            kind: JobKind::Notifications,
            account: account.parse().unwrap(),
            container: container.parse().unwrap(),
            document: 1,
            holder: None,
            due: None,
            cursor: Vec::new(),
            counts: Default::default(),
            last: None,
            waiting,
            dropped: 0,
        }
    }

    #[test]
    fn only_the_longest_queue_of_a_full_account_waits_and_only_a_dead_webhook_loses_events() {
        let jobs = [job("a", "long", 990_000), job("a", "short", 20_000), job("b", "c", 400_000)];
        let backlogs = EventBacklogs::default();
        backlogs.update(&jobs);
        let [long, short, other] = jobs;
        assert!(backlogs.limit(&other.place().0).is_none());

        let start = LogTime::from_micros(1);
        let judge = |job: &Job, waiting, failing_for: Option<Duration>| {
            let limit = backlogs.limit(&job.place().0).unwrap();
            let queue = EventQueue {
                job: Job { waiting, ..job.clone() },
                added: None,
                removed: None,
                failing_since: failing_for.map(|_| start),
            };
            let now = start + failing_for.unwrap_or(DEAD_AFTER);
            (limit.is_reached(&queue, now), limit.must_cut(&queue, now))
        };
        assert_eq!(judge(&long, 990_000, None), (true, false));
        assert_eq!(judge(&long, 989_999, None), (false, false));
        assert_eq!(judge(&long, 990_000, Some(DEAD_AFTER / 2)), (true, false));
        assert_eq!(judge(&long, 990_000, Some(DEAD_AFTER)), (false, true));
        assert_eq!(judge(&long, 980_000, Some(DEAD_AFTER)), (false, false));
        assert_eq!(judge(&short, 30_000, None), (false, false));
        assert_eq!(judge(&short, 30_000, Some(DEAD_AFTER)), (false, false));
    }
}
