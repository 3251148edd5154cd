//! The running traces of requests, called *watches*. Each has a bounded queue of the requests that its reader has not
//! fetched yet. A watch whose filter has an empty account traces the whole cluster.

use model::{
    Error, ErrorKind, Subject,
    activity::{RequestRecord, TraceBatch, TraceFilter, Watch},
};
use std::{collections::BTreeMap, mem, time::Duration};
use tokio::time::Instant;

const MAX_WATCHES: usize = 16;

/// Maximum number of watches that are limited to an account. The rest of [`MAX_WATCHES`] is reserved for traces of the
/// whole cluster.
const MAX_OF_ALL_ACCOUNTS: usize = 12;
const MAX_OF_ONE_ACCOUNT: usize = 2;

const MAX_QUEUE_BYTES: usize = 1 << 20;

/// A watch ends this long after its last poll.
const LIFETIME: Duration = Duration::from_secs(10);

/// This long after its last poll, a watch may be dropped to make room for a new one of the same account. Its reader has
/// probably stopped, which readers do not announce.
const REPLACEABLE_AFTER: Duration = Duration::from_millis(1500);

#[derive(Default)]
pub(super) struct Watches {
    queues: BTreeMap<u64, WatchQueue>,
}

struct WatchQueue {
    filter: TraceFilter,
    polled: Instant,
    batch: TraceBatch,
    bytes: usize,
}

impl Watches {
    pub(super) fn active(&mut self) -> Vec<Watch> {
        self.prune();
        self.queues.iter().map(|(&id, queue)| Watch { id, filter: queue.filter.clone() }).collect()
    }

    pub(super) fn deliver(&mut self, id: u64, batch: TraceBatch) {
        let Some(queue) = self.queues.get_mut(&id) else { return };
        queue.batch.dropped = queue.batch.dropped.saturating_add(batch.dropped);
        for mut record in batch.requests {
            // The gateway may have served an earlier watch with this id, of another account.
            if !queue.filter.matches(&record) {
                continue;
            }
            // An account's trace does not name the cluster's servers.
            if !queue.filter.account.is_empty() {
                record.server = String::new();
            }
            let bytes = queue.bytes + memory_bytes(&record);
            if bytes > MAX_QUEUE_BYTES {
                queue.batch.dropped = queue.batch.dropped.saturating_add(1);
            } else {
                queue.bytes = bytes;
                queue.batch.requests.push(record);
            }
        }
    }

    /// Renews a watch and empties its queue. Returns `None` if the watch had to be created.
    pub(super) fn poll(&mut self, watch: Watch) -> Result<Option<TraceBatch>, Error> {
        self.prune();
        let Watch { id, filter } = watch;
        let polled = Instant::now();
        if let Some(queue) = self.queues.get_mut(&id) {
            if queue.filter != filter {
                return Err(transport::denied());
            }
            queue.polled = polled;
            queue.bytes = 0;
            return Ok(Some(mem::take(&mut queue.batch)));
        }
        if !self.has_room_for(&filter.account) {
            self.drop_replaceable(&filter.account);
        }
        if !self.has_room_for(&filter.account) {
            let message = format!(
                "too many traces are running (at most {MAX_OF_ONE_ACCOUNT} for one account, \
                 {MAX_OF_ALL_ACCOUNTS} for all accounts, {MAX_WATCHES} in total): stop one, and try \
                 again in {} seconds",
                LIFETIME.as_secs()
            );
            return Err(Error::new(ErrorKind::Exhausted, Subject::Request, message));
        }
        self.queues
            .insert(id, WatchQueue { filter, polled, batch: TraceBatch::default(), bytes: 0 });
        Ok(None)
    }

    fn has_room_for(&self, account: &str) -> bool {
        let accounts = || self.queues.values().map(|queue| queue.filter.account.as_str());
        let of_all = accounts().filter(|other| !other.is_empty()).count();
        let of_this = accounts().filter(|other| *other == account).count();
        let is_within_share = of_all < MAX_OF_ALL_ACCOUNTS && of_this < MAX_OF_ONE_ACCOUNT;
        self.queues.len() < MAX_WATCHES && (account.is_empty() || is_within_share)
    }

    fn drop_replaceable(&mut self, account: &str) {
        self.queues.retain(|_, queue| {
            queue.filter.account != account || queue.polled.elapsed() < REPLACEABLE_AFTER
        });
    }

    fn prune(&mut self) {
        self.queues.retain(|_, queue| queue.polled.elapsed() < LIFETIME);
    }
}

fn memory_bytes(record: &RequestRecord) -> usize {
    let RequestRecord {
        id,
        server,
        protocol,
        operation,
        account,
        bucket,
        object,
        user,
        key,
        address,
        error,
        ..
    } = record;
    let texts =
        [id, server, protocol, operation, account, bucket, object, user, key, address, error];
    size_of::<RequestRecord>() + texts.iter().map(|text| text.len()).sum::<usize>()
}
