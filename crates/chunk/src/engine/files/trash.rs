//! The trash of a volume: garbage that waits for a second look. All of it blocks.

use super::Shared;
use crate::{VolumeError, engine::TrashOrder};
use disk::Disk;
use model::ChunkName;
use parking_lot::Mutex;
use std::{collections::BTreeSet, io, ops::Bound, path::Path};

/// Most chunks in the trash; their names take some 50 MB of memory. Further garbage waits for the next
/// pass.
const MOST: usize = 1 << 20;

/// The names in the trash, so that the search for a missing chunk costs no second call.
pub(super) struct Trash {
    names: Mutex<BTreeSet<ChunkName>>,
    /// Held during an order.
    turn: Mutex<()>,
}

impl Trash {
    pub(super) fn open(disk: &dyn Disk, dir: &Path) -> io::Result<Self> {
        let entries = if disk.exists(dir)? { disk.read_dir(dir)? } else { Vec::new() };
        let names = entries.iter().filter_map(|entry| entry.name.parse().ok()).collect();
        Ok(Self { names: Mutex::new(names), turn: Mutex::default() })
    }

    pub(super) fn has(&self, name: &ChunkName) -> bool {
        self.names.lock().contains(name)
    }

    pub(super) fn list(&self, from: Bound<ChunkName>, limit: usize) -> Vec<ChunkName> {
        self.names.lock().range((from, Bound::Unbounded)).take(limit).copied().collect()
    }
}

impl Shared {
    /// Does something with a chunk's file, in the trash if it is there.
    pub(super) fn wherever<T>(
        &self,
        name: &ChunkName,
        call: impl Fn(&Path) -> io::Result<T>,
    ) -> io::Result<T> {
        match call(&self.paths.chunk(name)) {
            Err(e) if e.kind() == io::ErrorKind::NotFound && self.trash.has(name) => {
                call(&self.paths.trashed(name))
            }
            done => done,
        }
    }

    /// Carries an order out, durably; answers the number of chunks that it concerned.
    pub(super) fn order(&self, order: TrashOrder, names: &[ChunkName]) -> Result<u64, VolumeError> {
        let (_turn, _gate) = (self.trash.turn.lock(), self.begin_change()?);
        let dir = self.paths.trash();
        self.disk.create_dir_all(&dir).map_err(|e| self.change_failed("create the trash", e))?;
        let mut done = 0;
        for name in names {
            let outcome = match order {
                TrashOrder::Trash => self.throw_away(name),
                TrashOrder::Return | TrashOrder::Purge => self.take_out(name, order),
            };
            match outcome {
                Ok(()) => done += 1,
                Err(e) if e.kind() == io::ErrorKind::NotFound => {}
                Err(e) => return Err(self.change_failed("change the trash", e)),
            }
        }
        self.disk.sync_dir(&dir).map_err(|e| self.change_failed("sync a directory", e))?;
        metrics::counter!("cairn_trash_chunks_total", "order" => order.name()).increment(done);
        Ok(done)
    }

    fn throw_away(&self, name: &ChunkName) -> io::Result<()> {
        // The name first: a reader that misses the file must know where to look.
        let is_new = match &mut *self.trash.names.lock() {
            names if names.len() >= MOST => return Err(io::ErrorKind::NotFound.into()),
            names => names.insert(*name),
        };
        let moved = self.disk.rename(&self.paths.chunk(name), &self.paths.trashed(name));
        if moved.is_err() && is_new {
            self.trash.names.lock().remove(name);
        }
        if moved.as_ref().err().is_none_or(|e| e.kind() == io::ErrorKind::NotFound) {
            self.inventory.remove(name);
        }
        moved
    }

    fn take_out(&self, name: &ChunkName, order: TrashOrder) -> io::Result<()> {
        let file = self.paths.trashed(name);
        if order == TrashOrder::Return {
            self.disk
                .rename(&file, &self.paths.chunk(name))
                .inspect_err(|e| self.note_gone(name, e))?;
            self.disk.sync_dir(&self.paths.fan_out(name))?;
            self.inventory.insert(name);
        } else {
            self.disk.remove_file(&file).inspect_err(|e| self.note_gone(name, e))?;
            self.kept.deleted(name);
        }
        self.trash.names.lock().remove(name);
        Ok(())
    }

    /// Somebody may have emptied the trash by hand.
    fn note_gone(&self, name: &ChunkName, error: &io::Error) {
        if error.kind() == io::ErrorKind::NotFound {
            self.trash.names.lock().remove(name);
        }
    }
}
