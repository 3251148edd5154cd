//! The warnings about a bucket's undelivered events.

use crate::Finding;
use model::Job;

/// The undelivered events that the buckets of one account may have together.
pub const MAX_ACCOUNT_EVENTS: u64 = 1_000_000;

/// The length of a queue from which health warns, although its webhook works.
const LONG_QUEUE: u64 = MAX_ACCOUNT_EVENTS / 10;

impl Finding {
    /// The warning about a job, if its events fail or pile up.
    pub fn of_events(job: &Job) -> Option<Self> {
        let account = job.account.clone();
        let bucket = job.container.clone();
        let Job { waiting, dropped, .. } = *job;
        if job.is_failing() {
            return Some(Self::EventsFailing { account, bucket, waiting, dropped });
        }
        (waiting >= LONG_QUEUE).then_some(Self::EventsBehind { account, bucket, waiting })
    }
}
