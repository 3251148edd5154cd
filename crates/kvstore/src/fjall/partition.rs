//! One partition's store: buffers in memory above a keyspace.

use super::Shared;
use super::budget::Share;
use super::buffer::{Buffer, Buffered, Size};
use super::flush::Flusher;
use super::view::View;
use crate::{Change, Error, Read, Store, SyncNeed, check};
use ::fjall::{AbstractTree, Keyspace};
use parking_lot::{Mutex, RwLock};
use std::sync::{Arc, OnceLock};

/// A sync is overdue once the buffer has this much of its share, in percent.
const OVERDUE: u64 = 120;

/// A write syncs the store itself once the buffer has this much of its share, in percent.
const OVERFULL: u64 = 150;

/// A [`Store`] in one keyspace of a [`FjallDatabase`](super::FjallDatabase).
pub struct Partition {
    shared: Arc<Shared>,
    name: String,
    /// Held while the keyspace is written to or replaced. Taken before `layers`.
    flusher: Mutex<Flusher>,
    layers: RwLock<Layers>,
    records: Share,
    large: Share,
    /// The error of a sync, after which nothing more is written.
    failure: OnceLock<Arc<::fjall::Error>>,
}

/// The places of a partition's pairs, newest first.
struct Layers {
    active: Arc<RwLock<Buffer>>,
    /// The buffer that is being written to the keyspace. It hides a half-written batch there.
    sealed: Option<Arc<RwLock<Buffer>>>,
    keyspace: Keyspace,
    /// The end of the keyspace's name, so that `clear` can put a new keyspace in place before it
    /// deletes the old one.
    generation: u64,
}

impl Layers {
    fn new(keyspace: Keyspace, generation: u64) -> Self {
        Self { active: Arc::default(), sealed: None, keyspace, generation }
    }

    /// Whether a key has a value below the active buffer.
    fn is_below(&self, key: &[u8]) -> Result<bool, Error> {
        match self.sealed.as_ref().and_then(|sealed| sealed.read().entries().get(key).cloned()) {
            Some(value) => Ok(value.is_some()),
            None => self.keyspace.contains_key(key).map_err(|error| Error::engine("read", error)),
        }
    }
}

impl Partition {
    /// Opens the partition's latest generation, or creates the first; deletes what a `clear`
    /// that was cut short left behind.
    pub fn open(shared: Arc<Shared>, name: &str) -> Result<Self, Error> {
        let mut generations: Vec<u64> = shared
            .database
            .list_keyspace_names()
            .iter()
            .filter_map(|keyspace| generation(keyspace, name))
            .collect();
        generations.sort_unstable();
        let latest = generations.pop().unwrap_or(0);
        let open = |generation| shared.create(&keyspace_name(name, generation));
        let opened = open(latest).and_then(|keyspace| {
            for stale in generations {
                shared.database.delete_keyspace(open(stale)?)?;
            }
            Ok(keyspace)
        });
        let keyspace = opened.map_err(|error| Error::engine("open", error))?;
        Ok(Self {
            name: name.to_owned(),
            flusher: Mutex::new(Flusher::new(shared.clone())),
            layers: RwLock::new(Layers::new(keyspace, latest)),
            records: shared.records.share(),
            large: shared.large.share(),
            failure: OnceLock::new(),
            shared,
        })
    }

    /// Notes the size of the active buffer.
    fn gathers(&self, size: Size) {
        self.records.set(size.records);
        self.large.set(size.large);
    }

    /// How full the active buffer is.
    fn percent(&self) -> u64 {
        self.records.percent().max(self.large.percent())
    }

    fn check_alive(&self, action: &'static str) -> Result<(), Error> {
        self.failure.get().map_or(Ok(()), |cause| Err(Error::engine(action, cause.clone())))
    }

    fn fail(&self, cause: ::fjall::Error) -> Error {
        Error::engine("sync", self.failure.get_or_init(|| Arc::new(cause)).clone())
    }

    /// Moves the active buffer into the keyspace, and returns that. Reads and writes go on meanwhile.
    fn flush(&self, flusher: &mut Flusher) -> Result<Keyspace, Error> {
        self.check_alive("sync")?;
        let mut layers = self.layers.write();
        let (keyspace, sealed) = (layers.keyspace.clone(), std::mem::take(&mut layers.active));
        layers.sealed = Some(sealed.clone());
        self.gathers(Size::default());
        drop(layers);
        let buffer = sealed.read();
        if !buffer.entries().is_empty() {
            flusher.flush(&keyspace, &buffer).map_err(|error| self.fail(error))?;
        }
        self.layers.write().sealed = None;
        flusher.delete_replaced(&keyspace);
        Ok(keyspace)
    }

    /// Has the engine write out its memtable, and notice the versions that no snapshot sees.
    fn settle(&self, flusher: &mut Flusher) -> Result<(), Error> {
        let keyspace = self.flush(flusher)?;
        flusher.write_table(&keyspace, &Buffer::default()).map_err(|error| self.fail(error))?;
        flusher.delete_replaced(&keyspace);
        Ok(())
    }
}

impl Drop for Partition {
    fn drop(&mut self) {
        if let Err(error) = self.sync() {
            tracing::warn!(%error, partition = self.name, "a state store is closed unsynced");
        }
    }
}

fn keyspace_name(partition: &str, generation: u64) -> String {
    format!("{partition}#{generation}")
}

fn generation(keyspace: &str, partition: &str) -> Option<u64> {
    let (name, generation) = keyspace.rsplit_once('#')?;
    (name == partition).then(|| generation.parse().ok())?
}

impl Store for Partition {
    fn snapshot(&self) -> Box<dyn Read> {
        let layers = self.layers.read();
        Box::new(View {
            buffers: [Some(&layers.active), layers.sealed.as_ref()].map(|it| it.map(Buffered::now)),
            keyspace: layers.keyspace.clone(),
            snapshot: self.shared.database.snapshot(),
        })
    }

    fn write(&self, batch: Vec<Change>) -> Result<(), Error> {
        check(&batch)?;
        self.check_alive("write")?;
        {
            let layers = self.layers.read();
            let mut active = layers.active.write();
            active.write(batch, |key| layers.is_below(key));
            self.gathers(active.size());
        }
        if self.percent() >= OVERFULL { self.sync() } else { Ok(()) }
    }

    fn sync(&self) -> Result<(), Error> {
        self.flush(&mut self.flusher.lock()).map(drop)
    }

    fn sync_need(&self) -> SyncNeed {
        match self.percent() {
            ..100 => SyncNeed::None,
            100..OVERDUE => SyncNeed::Due,
            OVERDUE.. => SyncNeed::Overdue,
        }
    }

    fn compact(&self) -> Result<(), Error> {
        let mut flusher = self.flusher.lock();
        let keyspace = self.flush(&mut flusher)?;
        if !flusher.begin_compaction(&keyspace) {
            return Ok(());
        }
        self.settle(&mut flusher)?;
        drop(flusher);
        let compacted = keyspace.tree.major_compact(super::TABLE_BYTES, self.shared.unseen());
        compacted.map_err(|error| Error::engine("compact", error))?;
        self.settle(&mut self.flusher.lock())
    }

    fn clear(&self) -> Result<(), Error> {
        let failed = |error| Error::engine("clear", error);
        let _no_flush_meanwhile = self.flusher.lock();
        let mut layers = self.layers.write();
        let generation = layers.generation + 1;
        // A new keyspace is durable once it exists, and the highest generation counts.
        let keyspace =
            self.shared.create(&keyspace_name(&self.name, generation)).map_err(failed)?;
        let old = std::mem::replace(&mut *layers, Layers::new(keyspace, generation));
        self.gathers(Size::default());
        self.shared.database.delete_keyspace(old.keyspace).map_err(failed)
    }

    fn size(&self) -> u64 {
        self.layers.read().keyspace.disk_space()
    }
}
