//! Locks on the metachunks that are being repaired or moved. Two concurrent changes of one metachunk could choose the
//! same host.

use model::{BlobId, ChunkName};
use parking_lot::Mutex;
use state::read::RepairRecord;
use std::collections::{BTreeMap, BTreeSet, btree_map::Entry};
use tokio::sync::Notify;

/// Identifies a metachunk.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct MetachunkKey {
    /// The blob of its extent.
    pub blob: BlobId,
    /// Its index within the extent.
    pub metachunk: u32,
}

impl MetachunkKey {
    /// The metachunk of a repair queue entry.
    pub fn of(entry: &RepairRecord) -> Self {
        Self { blob: entry.blob, metachunk: entry.metachunk }
    }
}

/// The locked metachunks, each with the chunk whose rebuild was announced in the Raft log, if any.
#[derive(Default)]
pub struct RepairLocks {
    held: Mutex<BTreeMap<MetachunkKey, Option<ChunkName>>>,
    released: Notify,
}

/// Exclusive access to a metachunk, released on drop.
pub struct RepairGuard<'a> {
    locks: &'a RepairLocks,
    key: MetachunkKey,
}

impl RepairLocks {
    /// Locks a metachunk, waiting for its current holder.
    pub async fn lock(&self, key: MetachunkKey) -> RepairGuard<'_> {
        loop {
            // Created before the check, so that a release right after the check is not missed.
            let released = self.released.notified();
            if let Entry::Vacant(free) = self.held.lock().entry(key) {
                free.insert(None);
                return RepairGuard { locks: self, key };
            }
            released.await;
        }
    }

    /// The chunks that this node is rebuilding. The repair worker abandons any other chunk that the log has announced:
    /// it is left from another leader, or from an attempt with an unknown outcome.
    pub fn announced(&self) -> BTreeSet<ChunkName> {
        self.held.lock().values().flatten().copied().collect()
    }
}

impl RepairGuard<'_> {
    /// Records the chunk that is about to be announced.
    pub fn announce(&self, chunk: ChunkName) {
        self.locks.held.lock().insert(self.key, Some(chunk));
    }
}

impl Drop for RepairGuard<'_> {
    fn drop(&mut self) {
        self.locks.held.lock().remove(&self.key);
        self.locks.released.notify_waiters();
    }
}
