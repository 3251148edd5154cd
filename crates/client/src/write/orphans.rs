//! Tracks an upload's chunks, and deletes the orphans when that is safe.

use crate::rpc::chunk_servers::{ChunkClient, VolumeRef};
use futures::{StreamExt, stream};
use model::{BlobId, ChunkName};
use parking_lot::Mutex;
use std::{sync::Arc, time::Duration};

/// Maximum number of concurrent chunk deletions.
const MAX_CONCURRENT_DELETES: usize = 16;

/// Delay before retrying the deletion of chunks that were not found or not deleted.
const DELETE_RETRY_DELAY: Duration = Duration::from_secs(2);

/// How long a failed upload may spend deleting its chunks before it returns its error.
const CLEANUP_TIMEOUT: Duration = Duration::from_secs(3);

/// Tracks every chunk that an upload started to write. If the guard is dropped before the commit is sent, it deletes
/// them. After that it deletes only the chunks passed to `rearm`, and leaves the rest to garbage collection.
pub(crate) struct OrphanGuard {
    servers: Arc<ChunkClient>,
    chunks: Mutex<Vec<(VolumeRef, ChunkName)>>,
    /// The chunks that no commit will reference.
    unreferenced: Mutex<Vec<(VolumeRef, ChunkName)>>,
}

impl OrphanGuard {
    pub(crate) fn new(servers: Arc<ChunkClient>) -> Self {
        Self { servers, chunks: Mutex::default(), unreferenced: Mutex::default() }
    }

    pub(crate) fn add(&self, volume: VolumeRef, chunk: ChunkName) {
        self.chunks.lock().push((volume, chunk));
    }

    /// Marks chunks whose writes the upload gave up on, although their servers may still create them. Deleting them is
    /// safe, because a later repair of the position uses a different chunk name.
    pub(crate) fn mark_unreferenced(
        &self,
        chunks: impl IntoIterator<Item = (VolumeRef, ChunkName)>,
    ) {
        self.unreferenced.lock().extend(chunks);
    }

    /// Marks a chunk that was written, but that the commit will not reference.
    pub(crate) fn disown(&self, chunk: &ChunkName) {
        self.mark_unreferenced(
            self.chunks.lock().iter().filter(|(_, name)| name == chunk).cloned(),
        );
    }

    /// Marks the chunks that were started for `blob` so far as unreferenced. Deleting one now would abort the upload.
    pub(crate) fn discard(&self, blob: BlobId) {
        let started = self.chunks.lock().clone();
        let mut unreferenced = self.unreferenced.lock();
        unreferenced.retain(|(_, name)| name.blob != blob);
        unreferenced.extend(started.into_iter().filter(|(_, name)| name.blob == blob));
    }

    /// After a successful commit: schedules the unreferenced chunks for deletion on drop.
    pub(crate) fn rearm_unreferenced(&self) {
        let unreferenced = std::mem::take(&mut *self.unreferenced.lock());
        self.rearm(unreferenced);
    }

    /// Call this before sending a commit. Afterwards nothing is deleted, unless the returned chunks are passed to
    /// `rearm`.
    pub(crate) fn disarm(&self) -> Vec<(VolumeRef, ChunkName)> {
        std::mem::take(&mut *self.chunks.lock())
    }

    /// Schedules chunks that certainly belong to no version for deletion on drop.
    pub(crate) fn rearm(&self, chunks: Vec<(VolumeRef, ChunkName)>) {
        self.chunks.lock().extend(chunks);
    }

    /// Deletes the chunks now, within a timeout, since the process may exit right after a failed upload. Chunks that
    /// remain are deleted on drop.
    pub(crate) async fn clean_up(&self) {
        let chunks = self.disarm();
        let remaining =
            match tokio::time::timeout(CLEANUP_TIMEOUT, delete_all(&self.servers, chunks.clone()))
                .await
            {
                Ok(remaining) => remaining,
                Err(_) => chunks,
            };
        self.rearm(remaining);
    }
}

impl Drop for OrphanGuard {
    fn drop(&mut self) {
        let chunks = std::mem::take(&mut *self.chunks.lock());
        let Ok(runtime) = tokio::runtime::Handle::try_current() else { return };
        if chunks.is_empty() {
            return;
        }
        let servers = self.servers.clone();
        runtime.spawn(async move {
            let remaining = delete_all(&servers, chunks).await;
            // A server that was syncing a chunk when its writer disconnected may finish after the deletion.
            tokio::time::sleep(DELETE_RETRY_DELAY).await;
            // Garbage collection removes whatever remains.
            delete_all(&servers, remaining).await;
        });
    }
}

/// Deletes chunks, and returns those that were absent or could not be deleted.
async fn delete_all(
    servers: &ChunkClient,
    chunks: Vec<(VolumeRef, ChunkName)>,
) -> Vec<(VolumeRef, ChunkName)> {
    let delete = |(volume, chunk): (VolumeRef, ChunkName)| async move {
        match servers.delete(&volume, &chunk).await {
            Ok(true) => return None,
            Ok(false) => {}
            Err(reason) => {
                tracing::debug!(volume = %volume.id, %chunk, reason, "cannot delete an orphan chunk");
            }
        }
        Some((volume, chunk))
    };
    let deleted = stream::iter(chunks).map(delete).buffer_unordered(MAX_CONCURRENT_DELETES);
    deleted.filter_map(futures::future::ready).collect().await
}
