//! Rebuilds in progress, by chunk name.

use model::ChunkName;
use parking_lot::Mutex;
use std::{collections::BTreeMap, sync::Arc};
use tokio::sync::{Mutex as Turn, MutexGuard, watch};

/// The rebuilds of a server. Cheap to clone.
#[derive(Clone, Default)]
pub(super) struct RebuildRegistry(Arc<Mutex<BTreeMap<ChunkName, RegistryEntry>>>);

struct RegistryEntry {
    /// The number of rebuilds of this name.
    runs: usize,
    state: Arc<RebuildControl>,
}

struct RebuildControl {
    /// Held by the running rebuild.
    running: Turn<()>,
    cancelled: watch::Sender<bool>,
}

/// One rebuild.
pub(super) struct RebuildHandle {
    name: ChunkName,
    state: Arc<RebuildControl>,
    registry: RebuildRegistry,
}

impl RebuildRegistry {
    /// Registers a rebuild. Others of the same name may exist.
    pub(super) fn begin(&self, name: ChunkName) -> RebuildHandle {
        let new =
            || RebuildControl { running: Turn::default(), cancelled: watch::Sender::new(false) };
        let mut entries = self.0.lock();
        let entry = entries
            .entry(name)
            .or_insert_with(|| RegistryEntry { runs: 0, state: Arc::new(new()) });
        entry.runs += 1;
        RebuildHandle { name, state: entry.state.clone(), registry: self.clone() }
    }

    /// Cancels the rebuilds of these chunks, and returns when none of them is running.
    pub(super) async fn cancel(&self, names: &[ChunkName]) {
        let controls: Vec<Arc<RebuildControl>> = {
            let entries = self.0.lock();
            names.iter().filter_map(|name| entries.get(name)).map(|e| e.state.clone()).collect()
        };
        for state in controls {
            state.cancelled.send_replace(true);
            drop(state.running.lock().await);
        }
    }
}

impl RebuildHandle {
    /// Waits until no other rebuild of the same name is running.
    pub(super) async fn lock(&self) -> MutexGuard<'_, ()> {
        self.state.running.lock().await
    }

    /// Returns when a deletion of the chunk cancels the rebuild.
    pub(super) async fn cancelled(&self) {
        // The sender lives as long as this rebuild.
        let _ = self.state.cancelled.subscribe().wait_for(|cancelled| *cancelled).await;
    }
}

impl Drop for RebuildHandle {
    fn drop(&mut self) {
        let mut entries = self.registry.0.lock();
        if let Some(entry) = entries.get_mut(&self.name) {
            entry.runs -= 1;
            if entry.runs == 0 {
                entries.remove(&self.name);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use model::{BlobId, WriteId};

    #[tokio::test]
    async fn cancel_waits_for_the_rebuild_and_removes_its_entry() {
        let registry = RebuildRegistry::default();
        let name =
            ChunkName { blob: BlobId([1; 16]), metachunk: 0, position: 0, write: WriteId(1) };
        let run = registry.begin(name);
        let work = tokio::spawn(async move {
            let _lock = run.lock().await;
            run.cancelled().await;
        });
        while registry.0.lock().values().all(|entry| entry.state.running.try_lock().is_ok()) {
            tokio::task::yield_now().await;
        }
        registry.cancel(&[name]).await;
        work.await.unwrap();
        assert!(registry.0.lock().is_empty());
    }
}
