//! The first engine: one file per chunk.
//!
//! ```text
//! volume.json        what the volume is
//! standing.json      its last starts, and the position of its scrub
//! lock               held by the process that serves it
//! tmp/               chunks being written; emptied at every start
//! chunks/00 … ff/    chunks by two digits of their blob's random bytes
//! trash/             garbage that waits for a second look
//! index/             the inventory, which may be thrown away
//! ```
//! A chunk is written under `tmp/`, synced, renamed to its name, and its directory synced:
//! only then does it exist. The directories are made and synced when the volume is formatted.

mod changes;
mod inventory;
mod kept;
mod paths;
mod reader;
mod temporary;
mod trash;
mod writer;

pub use kept::KeptCount;
pub use paths::Paths;

use crate::{
    Seams, VolumeError,
    buffers::Buffers,
    engine::{ChunkReader, ChunkWriter, Engine, TrashOrder},
    health::Health,
};
use async_trait::async_trait;
use bytes::Bytes;
use disk::{Disk, Space, offload};
use inventory::Inventory;
use kept::Kept;
use model::ChunkName;
use parking_lot::RwLock;
use reader::FileReader;
use std::{
    io,
    ops::Bound,
    sync::{Arc, atomic::AtomicU64},
};
use temporary::Temporary;
use trash::Trash;
use writer::FileWriter;

/// One volume's chunks as files.
pub struct FileEngine {
    shared: Arc<Shared>,
    walk: tokio::task::JoinHandle<()>,
}

/// What the work on a volume shares; blocking.
struct Shared {
    disk: Arc<dyn Disk>,
    paths: Paths,
    health: Arc<Health>,
    inventory: Inventory,
    trash: Trash,
    buffers: Buffers,
    kept: Kept,
    next_temporary: AtomicU64,
    /// Whether changes are still allowed. Held for the length of a change: what the inventory
    /// is closed with is complete.
    open: RwLock<bool>,
}

impl FileEngine {
    /// Opens a formatted volume: removes what was being written when it was last served, and
    /// nothing else; then opens its index, or begins to rebuild it in the background.
    /// Blocking; called within a tokio runtime.
    pub fn open(
        seams: &Seams,
        paths: Paths,
        health: Arc<Health>,
        buffers: Buffers,
        kept: KeptCount,
    ) -> io::Result<Self> {
        let disk = seams.disk.clone();
        let temporaries = paths.temporaries();
        for entry in disk.read_dir(&temporaries)? {
            disk.remove_file(&temporaries.join(entry.name))?;
        }
        let trash = Trash::open(&*disk, &paths.trash())?;
        let (inventory, complete) = Inventory::open(seams, &paths.index());
        let shared = Arc::new(Shared {
            disk,
            paths,
            health,
            inventory,
            trash,
            buffers,
            kept: Kept::new(kept),
            next_temporary: AtomicU64::new(0),
            open: RwLock::new(true),
        });
        let walk = tokio::spawn(inventory::rebuild(shared.clone(), complete));
        Ok(Self { shared, walk })
    }

    async fn run<T: Send + 'static>(
        &self,
        work: impl FnOnce(&Arc<Shared>) -> Result<T, VolumeError> + Send + 'static,
    ) -> Result<T, VolumeError> {
        self.shared.health.check()?;
        let shared = self.shared.clone();
        offload(&*self.shared.disk, move || work(&shared)).await
    }
}

impl Drop for FileEngine {
    fn drop(&mut self) {
        self.walk.abort();
    }
}

#[async_trait]
impl Engine for FileEngine {
    async fn put(
        &self,
        name: &ChunkName,
        bytes: Option<u64>,
    ) -> Result<Box<dyn ChunkWriter>, VolumeError> {
        let name = *name;
        let temporary = self.run(move |shared| {
            shared.check_new(&name)?;
            shared.check_space(&name, bytes.unwrap_or(0))?;
            Temporary::create(shared)
        });
        Ok(Box::new(FileWriter::new(name, temporary.await?)))
    }

    async fn get(&self, name: &ChunkName) -> Result<Arc<dyn ChunkReader>, VolumeError> {
        let name = *name;
        let reader = self.run(move |shared| FileReader::open(shared, name)).await?;
        Ok(Arc::new(reader))
    }

    async fn read_short(
        &self,
        name: &ChunkName,
        offset: u64,
        bytes: usize,
    ) -> Result<(Bytes, u64), VolumeError> {
        let name = *name;
        let kept = FileReader::kept(&self.shared, name);
        if let Some(reader) = &kept
            && let Some(read) = reader.read_cached(offset, bytes)
        {
            return Ok((read, reader.bytes()));
        }
        self.run(move |shared| {
            let reader = kept.map_or_else(|| FileReader::open_and_keep(shared, name), Ok)?;
            let read = reader.read_now(offset, bytes).inspect_err(|_| shared.kept.forget(&name))?;
            Ok((read, reader.bytes()))
        })
        .await
    }

    fn tidy(&self) {
        let expired = self.shared.kept.take_expired();
        if !expired.is_empty() {
            let disk = self.shared.disk.clone();
            tokio::spawn(async move { offload(&*disk, move || drop(expired)).await });
        }
    }

    async fn clone_chunk(&self, from: &ChunkName, to: &ChunkName) -> Result<u64, VolumeError> {
        let (from, to) = (*from, *to);
        self.run(move |shared| shared.clone_chunk(&from, &to)).await
    }

    async fn delete(&self, names: Vec<ChunkName>) -> Vec<Result<bool, VolumeError>> {
        let count = names.len();
        match self.run(move |shared| Ok(shared.delete(&names))).await {
            Ok(answers) => answers,
            Err(_) => {
                let again = || self.shared.health.check().map(|()| false);
                std::iter::repeat_with(again).take(count).collect()
            }
        }
    }

    async fn list(&self, after: &str, limit: usize) -> Result<Vec<ChunkName>, VolumeError> {
        let after = after.to_owned();
        self.run(move |shared| {
            shared
                .inventory
                .list(&after, limit)
                .map_err(|reason| VolumeError::Index { path: shared.paths.root().into(), reason })
        })
        .await
    }

    async fn stat(&self, name: &ChunkName) -> Result<u64, VolumeError> {
        let name = *name;
        self.run(move |shared| Ok(FileReader::open(shared, name)?.bytes())).await
    }

    async fn complete_list(&self) -> Result<(), VolumeError> {
        for n in 0..self.shared.paths.fan_outs() {
            self.run(move |shared| shared.walk(n).map_err(|e| shared.unlisted(e))).await?;
        }
        Ok(())
    }

    async fn forget(&self, name: &ChunkName) -> Result<(), VolumeError> {
        let name = *name;
        self.run(move |shared| shared.forget(&name).map_err(|e| shared.unlisted(e))).await
    }

    async fn trash(&self, order: TrashOrder, names: Vec<ChunkName>) -> Result<u64, VolumeError> {
        self.run(move |shared| shared.order(order, &names)).await
    }

    fn list_trash(&self, from: Bound<ChunkName>, limit: usize) -> Vec<ChunkName> {
        self.shared.trash.list(from, limit)
    }

    fn chunks(&self) -> u64 {
        self.shared.inventory.count()
    }

    async fn space(&self) -> Result<Space, VolumeError> {
        self.run(|shared| shared.space()).await
    }

    async fn close(&self) {
        self.walk.abort();
        let shared = self.shared.clone();
        offload(&*self.shared.disk, move || {
            shared.kept.clear();
            let mut open = shared.open.write();
            // Closed once: what an index is closed with must not change any more.
            if std::mem::replace(&mut *open, false) {
                shared.inventory.close();
            }
        })
        .await;
    }
}
