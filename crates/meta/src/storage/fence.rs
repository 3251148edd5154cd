//! Cuts a discarded replica off from its store and its log. A node discards its replica when the partition moves to
//! other nodes. If the partition returns, a new replica uses the same store.
//!
//! Openraft's shutdown joins only its core. The state machine, snapshot tasks and request handlers outlive it. They
//! must not change the new replica's store, or take a cleared store for an empty partition.

use kvstore::{Change, Error, Pairs, Read, Store, SyncNeed, gaps::PlannedScan};
use model::{ErrorKind, Subject};
use parking_lot::Mutex;
use state::{Failure, Fatal};
use std::{
    ops::Bound,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};

/// Why a read or write fails behind a closed fence.
pub const DISCARDED: &str = "the partition has moved to other metadata nodes";

/// One replica's permission to use its storage.
#[derive(Default)]
pub struct StorageFence {
    is_closed: AtomicBool,
    /// Held during each change of the store.
    write_lock: Mutex<()>,
}

impl StorageFence {
    /// Blocks until a running write has ended.
    pub fn close(&self) {
        self.is_closed.store(true, Ordering::SeqCst);
        drop(self.write_lock.lock());
    }

    /// A reader must ask *after* it has read, or the storage could be cleared in between.
    pub fn is_closed(&self) -> bool {
        self.is_closed.load(Ordering::SeqCst)
    }
}

/// A store whose changes and new views fail once the fence is closed.
pub struct FencedStore {
    pub store: Arc<dyn Store>,
    pub fence: Arc<StorageFence>,
}

impl Store for FencedStore {
    fn snapshot(&self) -> Box<dyn Read> {
        let view = self.store.snapshot();
        if self.fence.is_closed() {
            return Box::new(FailingView);
        }
        view
    }

    fn scan(&self, from: Bound<&[u8]>, to: Bound<&[u8]>) -> Pairs<'static> {
        let pairs = self.store.scan(from, to);
        if self.fence.is_closed() { failing_pairs() } else { pairs }
    }

    fn prepare_scan(&self, scan: &PlannedScan) -> Result<(), Error> {
        self.store.prepare_scan(scan)
    }

    fn write(&self, batch: Vec<Change>) -> Result<(), Error> {
        let _writing = self.fence.write_lock.lock();
        if self.fence.is_closed() { Err(discarded("write")) } else { self.store.write(batch) }
    }

    fn clear(&self) -> Result<(), Error> {
        let _writing = self.fence.write_lock.lock();
        if self.fence.is_closed() { Err(discarded("clear")) } else { self.store.clear() }
    }

    fn sync(&self) -> Result<(), Error> {
        self.store.sync()
    }

    fn take_pause(&self) -> Option<Duration> {
        self.store.take_pause()
    }

    fn sync_need(&self) -> SyncNeed {
        self.store.sync_need()
    }

    fn compact(&self) -> Result<(), Error> {
        self.store.compact()
    }

    fn sweep(&self, spare_bytes: u64) -> Result<(), Error> {
        self.store.sweep(spare_bytes)
    }

    fn request_sweep(&self) -> Result<(), Error> {
        self.store.request_sweep()
    }

    fn is_sweeping(&self) -> bool {
        self.store.is_sweeping()
    }

    fn size(&self) -> u64 {
        self.store.size()
    }
}

/// The error for a failed read. If the replica was discarded meanwhile, the client retries with a new map.
pub fn read_error(failure: impl Into<Failure>) -> model::Error {
    match failure.into() {
        Failure::Fatal(Fatal::Store(Error::Engine { source, .. })) if source.is::<Discarded>() => {
            model::Error::new(ErrorKind::Unavailable, Subject::Partition, DISCARDED)
        }
        Failure::Fatal(Fatal::Store(error)) => model::Error::internal(error.to_string()),
        other => model::Error::internal(other.to_string()),
    }
}

#[derive(Debug, thiserror::Error)]
#[error("{}", DISCARDED)]
struct Discarded;

struct FailingView;

impl Read for FailingView {
    fn get(&self, _: &[u8]) -> Result<Option<Vec<u8>>, Error> {
        Err(discarded("read"))
    }

    fn range<'a>(&'a self, _: Bound<&[u8]>, _: Bound<&[u8]>, _: bool) -> Pairs<'a> {
        failing_pairs()
    }
}

fn failing_pairs() -> Pairs<'static> {
    Box::new(std::iter::once(Err(discarded("read"))))
}

fn discarded(action: &'static str) -> Error {
    Error::Engine { action, source: Box::new(Discarded) }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_read_of_a_discarded_replica_is_retried() {
        assert_eq!(read_error(discarded("read")).kind, ErrorKind::Unavailable);
        let broken = Error::Engine { action: "read", source: "bad block".into() };
        assert_eq!(read_error(broken).kind, ErrorKind::Internal);
    }
}
