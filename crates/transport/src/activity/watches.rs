//! The finished requests that traces wait for.
//!
//! A server learns of a new trace only from the response to a report. So the server keeps the requests since the last
//! response, and a new trace begins with those.

use super::progress::RequestProgress;
use model::activity::{RequestRecord, TraceBatch, Watch};
use std::{collections::VecDeque, mem, sync::Arc, time::Duration};
use tokio::time::Instant;

/// The maximum length of the backlog, and of each batch.
const MAX_REQUESTS: usize = 1024;
const MAX_BATCH_BYTES: usize = 1 << 20;

/// A busy server learns of a trace within this time. Only later losses from the backlog count as dropped.
const JOIN_TIME: Duration = Duration::from_secs(3);

#[derive(Default)]
pub(super) struct Watches {
    queues: Vec<TraceQueue>,
    updated: Option<Instant>,
    /// The last requests that finished after `updated`.
    backlog: VecDeque<Arc<RequestProgress>>,
    backlog_overflow: u64,
}

struct TraceQueue {
    watch: Watch,
    batch: TraceBatch,
    bytes: usize,
}

impl Watches {
    pub fn is_watched(&self) -> bool {
        !self.queues.is_empty()
    }

    pub fn has_batches(&self) -> bool {
        self.queues.iter().any(TraceQueue::has_batch)
    }

    pub fn add(&mut self, request: Arc<RequestProgress>, epoch: Instant) {
        offer(&mut self.queues, &request, epoch);
        if self.backlog.len() == MAX_REQUESTS {
            self.backlog.pop_front();
            self.backlog_overflow += 1;
        }
        self.backlog.push_back(request);
    }

    pub fn update(&mut self, mut watches: Vec<Watch>, epoch: Instant) {
        self.queues.retain(|queue| watches.contains(&queue.watch));
        watches.retain(|watch| self.queues.iter().all(|queue| queue.watch != *watch));
        let is_late = self.updated.is_none_or(|updated| updated.elapsed() > JOIN_TIME);
        let mut added = Vec::new();
        for watch in watches {
            let mut batch = TraceBatch::default();
            // An account must not learn how many requests other accounts make.
            if is_late && watch.filter.account.is_empty() {
                batch.dropped = self.backlog_overflow;
            }
            added.push(TraceQueue { watch, batch, bytes: 0 });
        }
        for request in self.backlog.drain(..) {
            offer(&mut added, &request, epoch);
        }
        self.queues.extend(added);
        self.backlog_overflow = 0;
        self.updated = Some(Instant::now());
    }

    pub fn take_batches(&mut self) -> Vec<(u64, TraceBatch)> {
        let mut batches = Vec::new();
        for queue in self.queues.iter_mut().filter(|queue| queue.has_batch()) {
            queue.bytes = 0;
            batches.push((queue.watch.id, mem::take(&mut queue.batch)));
        }
        batches
    }
}

impl TraceQueue {
    fn has_batch(&self) -> bool {
        !self.batch.requests.is_empty() || self.batch.dropped > 0
    }
}

fn offer(queues: &mut [TraceQueue], request: &RequestProgress, epoch: Instant) {
    if queues.is_empty() {
        return;
    }
    let record = request.record(epoch);
    let RequestRecord { id, account, bucket, object, user, key, .. } = &record;
    let names = [id, account, bucket, object, user, key];
    let bytes = size_of::<RequestRecord>() + names.into_iter().map(String::len).sum::<usize>();
    for queue in queues.iter_mut().filter(|queue| queue.watch.filter.matches(&record)) {
        if queue.batch.requests.len() < MAX_REQUESTS && queue.bytes + bytes <= MAX_BATCH_BYTES {
            queue.bytes += bytes;
            queue.batch.requests.push(record.clone());
        } else {
            queue.batch.dropped += 1;
        }
    }
}
