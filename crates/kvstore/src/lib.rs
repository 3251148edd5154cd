//! Ordered key-value stores that hold a partition's state.
//!
//! The conformance suite (`tests/all/conformance`) checks this contract for every engine: batches are
//! atomic and immediately visible to later reads; a snapshot never changes; after a crash the store
//! is an exact prefix of the batches written, or it does not open. A batch is *not* durable until
//! [`Store::sync`] has returned. Acknowledgements rely on the Raft log, which is replayed from the
//! applied index that each batch carries.
//!
//! There are two engines: [`MemoryStore`] for simulation, which can lose unsynced batches on request,
//! and [`FjallDatabase`] on disk.
//! This crate's `DECISIONS.md` explains why the latter meets the contract, and its limits.
#![forbid(unsafe_code)]

mod bounds;
mod error;
mod excerpt;
mod fjall;
pub mod gaps;
mod memory;

use std::ops::Bound;
use std::time::Duration;

pub use error::Error;
pub use excerpt::{Excerpt, MAX_EXCERPT_BYTES, Recorder};
pub use fjall::{Config, FjallDatabase};
pub use memory::MemoryStore;

/// Longest key, in bytes. The shortest is one byte.
pub const MAX_KEY_BYTES: usize = 65_535;

/// Longest value, in bytes. A store is meant for much smaller records.
pub const MAX_VALUE_BYTES: usize = 64 << 20;

/// The one key that callers cannot use. The on-disk store marks its newest table with it.
pub const RESERVED_KEY: &[u8] = b"\0\xffthe newest table";

/// A key and its value.
pub type Pair = (Vec<u8>, Vec<u8>);

/// A change of one key: a new value, or `None` to remove it.
pub type Change = (Vec<u8>, Option<Vec<u8>>);

/// An iterator over the pairs of a range. It stops after an error.
pub type Pairs<'a> = Box<dyn Iterator<Item = Result<Pair, Error>> + Send + 'a>;

/// Whether the disk has room for this many bytes. It runs before a sync, and may block.
pub type SpaceCheck = Box<dyn Fn(u64) -> bool + Send + Sync>;

/// A snapshot. Keep it for one request only: data that it can see cannot be reclaimed.
pub trait Read: Send + Sync {
    /// The value of a key.
    fn get(&self, key: &[u8]) -> Result<Option<Vec<u8>>, Error>;

    /// Lazily iterates over the pairs between two bounds, in ascending or descending byte order of keys. Inverted
    /// bounds yield an empty range. A bound may be any bytes, even ones that are not a valid key.
    fn range<'a>(&'a self, from: Bound<&[u8]>, to: Bound<&[u8]>, descending: bool) -> Pairs<'a>;
}

/// How urgently a store needs [`Store::sync`] to free its memory.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SyncNeed {
    /// No sync is needed.
    None,
    /// The caller should start a sync on a thread that may block, and can continue writing.
    Due,
    /// The caller should wait for a sync. Otherwise one of the next writes blocks for one.
    Overdue,
}

/// One partition's store.
pub trait Store: Send + Sync + 'static {
    /// A consistent view of all batches written so far.
    fn snapshot(&self) -> Box<dyn Read>;

    /// The current pairs of a range in ascending order, for a scan that may take minutes. Unlike a snapshot, it keeps
    /// only this partition's current tables, and nothing that is written and replaced meanwhile.
    fn scan(&self, from: Bound<&[u8]>, to: Bound<&[u8]>) -> Pairs<'static> {
        Box::new(self.snapshot().range(from, to, false).collect::<Vec<_>>().into_iter())
    }

    /// Runs a scan ahead of its time, so that the real one can skip its tombstones. This may take seconds, and holds
    /// up no writer.
    fn prepare_scan(&self, _scan: &gaps::PlannedScan) -> Result<(), Error> {
        Ok(())
    }

    /// Writes a batch atomically. The last change of a key in the batch wins.
    ///
    /// If a key or value exceeds its limit ([`MAX_KEY_BYTES`], [`MAX_VALUE_BYTES`]), the whole batch is rejected and
    /// the store is unchanged. After [`Error::Engine`] it is unknown whether the batch was written.
    fn write(&self, batch: Vec<Change>) -> Result<(), Error>;

    /// Makes all batches written so far survive a loss of power. Also starts the compactions that are due, so call
    /// this regularly, even without writes. After any error but [`Error::NoSpace`], the store rejects all writes.
    fn sync(&self) -> Result<(), Error>;

    /// How long to pause before the next write, so that compactions keep up: at most a second. A writer of unbounded
    /// amounts must ask after each write.
    fn take_pause(&self) -> Option<Duration> {
        None
    }

    /// Whether the buffered changes need a sync.
    fn sync_need(&self) -> SyncNeed {
        SyncNeed::None
    }

    /// As [`Store::sync`], and reclaims the space of large values that were written lately and may be removed by now,
    /// if that is worth rewriting the store. Unlike [`Store::sweep`], it waits for the work, which may take seconds.
    /// Reads and writes continue meanwhile.
    fn compact(&self) -> Result<(), Error> {
        self.sync()
    }

    /// Begins to remove the traces of removed keys in the background, if there are enough of them. Until the next call,
    /// that work may fill `spare_bytes` of the disk, in all stores of a database together. Call this regularly.
    fn sweep(&self, _spare_bytes: u64) -> Result<(), Error> {
        Ok(())
    }

    /// As [`Store::sync`], and makes a [sweep](Store::sweep) due, however few keys were removed.
    fn request_sweep(&self) -> Result<(), Error> {
        self.sync()
    }

    /// Whether a sweep is requested or unfinished. This may wait for a sync.
    fn is_sweeping(&self) -> bool {
        false
    }

    /// Durably removes every key. Earlier snapshots are not affected.
    fn clear(&self) -> Result<(), Error>;

    /// Bytes on disk, approximately.
    fn size(&self) -> u64;
}

/// Rejects a batch with an invalid key or value. All engines share this check, so that a batch that
/// passes in simulation also passes on disk.
fn check(batch: &[Change]) -> Result<(), Error> {
    for (key, value) in batch {
        if key.is_empty() || key.len() > MAX_KEY_BYTES || key == RESERVED_KEY {
            return Err(Error::Key { bytes: key.len() });
        }
        let bytes = value.as_ref().map_or(0, Vec::len);
        if bytes > MAX_VALUE_BYTES {
            return Err(Error::Value { bytes });
        }
    }
    Ok(())
}
