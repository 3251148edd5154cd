//! The metachunks that a node's repairs and moves work on. One at a time changes a metachunk: two
//! could choose the same host.

use model::{BlobId, ChunkName};
use parking_lot::Mutex;
use state::read::Repair;
use std::collections::{BTreeMap, BTreeSet, btree_map::Entry};
use tokio::sync::Notify;

/// A metachunk.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct Place {
    /// The blob of its extent.
    pub blob: BlobId,
    /// Its number.
    pub metachunk: u32,
}

impl Place {
    /// Of an entry.
    pub fn of(entry: &Repair) -> Self {
        Self { blob: entry.blob, metachunk: entry.metachunk }
    }
}

/// The metachunks at work, each with the chunk that is announced for it.
#[derive(Default)]
pub struct Claims {
    held: Mutex<BTreeMap<Place, Option<ChunkName>>>,
    released: Notify,
}

/// The right to change a metachunk, until it is dropped.
pub struct Claim<'a> {
    claims: &'a Claims,
    place: Place,
}

impl Claims {
    /// Waits until nobody else works on a metachunk.
    pub async fn claim(&self, place: Place) -> Claim<'_> {
        loop {
            let released = self.released.notified();
            if let Entry::Vacant(free) = self.held.lock().entry(place) {
                free.insert(None);
                return Claim { claims: self, place };
            }
            released.await;
        }
    }

    /// The chunks that this node is making. Any other announced chunk is to be given up.
    pub fn announced(&self) -> BTreeSet<ChunkName> {
        self.held.lock().values().flatten().copied().collect()
    }
}

impl Claim<'_> {
    /// Notes the chunk that is about to be announced.
    pub fn announce(&self, chunk: ChunkName) {
        self.claims.held.lock().insert(self.place, Some(chunk));
    }
}

impl Drop for Claim<'_> {
    fn drop(&mut self) {
        self.claims.held.lock().remove(&self.place);
        self.claims.released.notify_waiters();
    }
}
