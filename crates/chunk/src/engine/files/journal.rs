//! The journal of a hard disk, which makes a small chunk durable with one seek.
//!
//! The chunk is appended to a file that was written in advance, and its own file is created without a sync. A
//! *checkpoint* syncs the file system and frees the records. Until then, a start writes their files again.

mod record;
mod ring;

pub use record::journaled_chunks;

use super::{FileStore, TemporaryChunk};
use crate::{ChunkDependencies, VolumeError, paths::VolumePaths};
use bytes::Bytes;
use disk::{Disk, OpenMode, offload};
use model::ChunkName;
use parking_lot::{Mutex, MutexGuard};
use ring::{Ring, Scope};
use std::{
    io,
    sync::{
        Arc, OnceLock,
        atomic::{AtomicBool, Ordering::Relaxed},
    },
    time::Duration,
};
use tokio::{sync::Notify, time::timeout};

/// Writing a longer chunk twice takes more of a busy disk's time than it saves.
const MAX_CHUNK_BYTES: usize = 8 * stripe::FULL_BLOCK_BYTES + stripe::MAX_FOOTER_BYTES;

const MAX_JOURNAL_BYTES: u64 = 256 << 20;

/// The pause that causes a checkpoint. It ends before a disk may go to sleep.
const IDLE_TIME: Duration = Duration::from_secs(2);

pub(super) struct Journal {
    /// Set once the file exists.
    ring: OnceLock<Ring>,
    /// Whether the disk gains from a journal, and its file system can make checkpoints.
    is_suitable: bool,
    /// Whether no daemon of the cluster can return to a release that knows no journal.
    may_create: AtomicBool,
    /// Whether a half is full, or the file is yet to be created.
    has_work: AtomicBool,
    used: Notify,
    /// By the directory of a chunk.
    name_locks: [Mutex<()>; 256],
    dependencies: ChunkDependencies,
}

impl Journal {
    pub(super) fn new(dependencies: &ChunkDependencies, is_suitable: bool) -> Self {
        Self {
            ring: OnceLock::new(),
            is_suitable,
            may_create: AtomicBool::new(false),
            has_work: AtomicBool::new(false),
            used: Notify::new(),
            name_locks: std::array::from_fn(|_| Mutex::default()),
            dependencies: dependencies.clone(),
        }
    }

    pub(super) fn allow(&self) {
        self.may_create.store(true, Relaxed);
    }

    /// Writes the files of all records again. A file that reads well is no proof: a failed write leaves it in the page
    /// cache. Blocks.
    pub(super) fn replay(&self, paths: &VolumePaths) -> io::Result<()> {
        let disk = &*self.dependencies.disk;
        if !disk.exists(&paths.journal())? {
            return Ok(());
        }
        let file = disk.open(&paths.journal(), OpenMode::ReadWrite)?;
        let half_bytes = file.len()? / 2;
        if !may_have_records(disk, paths)? {
            // After a failed or interrupted checkpoint, these zeros may be only in the page cache.
            for offset in [0, half_bytes] {
                ring::write_zeros(&*file, offset, record::PAGE_BYTES as u64)?;
            }
            file.sync_data()?;
            self.ring.get_or_init(|| Ring::new(file, half_bytes, 0));
            return Ok(());
        }
        let journal = disk::read_file(disk, &paths.journal(), MAX_JOURNAL_BYTES)?;
        for (name, chunk) in journaled_chunks(&journal) {
            // In place, so that a file which has survived needs no space.
            let path = paths.chunk(&name);
            let mode = if disk.exists(&path)? { OpenMode::ReadWrite } else { OpenMode::CreateNew };
            disk.create_dir(&paths.chunk_dir(&name))?;
            let file = disk.open(&path, mode)?;
            file.write_all_at(&[io::IoSlice::new(chunk)], 0)?;
            file.set_len(chunk.len() as u64)?;
        }
        let ring = self.ring.get_or_init(|| Ring::new(file, half_bytes, half_bytes));
        ring.checkpoint(Scope::Everything)
    }
}

/// Whether a volume has a journal that may promise chunks. Blocks.
pub(crate) fn may_have_records(disk: &dyn Disk, paths: &VolumePaths) -> io::Result<bool> {
    if !disk.exists(&paths.journal())? {
        return Ok(false);
    }
    let file = disk.open(&paths.journal(), OpenMode::Read)?;
    let mut starts = [[0; 8]; 2];
    file.read_at(&mut starts[0], 0)?;
    file.read_at(&mut starts[1], file.len()? / 2)?;
    Ok(starts.iter().any(|start| record::may_begin(start)))
}

/// All functions block.
impl FileStore {
    /// Must be held while a chunk's name is created, moved or removed. It frees the name's record first, or a start
    /// would undo the change.
    pub(super) fn lock_name(&self, name: &ChunkName) -> Result<MutexGuard<'_, ()>, VolumeError> {
        let locks = &self.journal.name_locks;
        let lock = locks[self.paths.chunk_dir_number(name) as usize % locks.len()].lock();
        self.make_file_durable(name)?;
        Ok(lock)
    }

    /// Makes a checkpoint if the chunk depends on its record.
    pub(super) fn make_file_durable(&self, name: &ChunkName) -> Result<(), VolumeError> {
        match self.journal.ring.get() {
            Some(ring) if ring.has(name) => self.empty_journal(),
            _ => Ok(()),
        }
    }

    pub(super) fn empty_journal(&self) -> Result<(), VolumeError> {
        self.checkpoint(Scope::Everything)
    }

    fn checkpoint(&self, scope: Scope) -> Result<(), VolumeError> {
        let Some(ring) = self.journal.ring.get() else { return Ok(()) };
        ring.checkpoint(scope).map_err(|error| self.on_journal_error(&error))
    }

    /// Any error fails the volume, also a lack of space: only a replay shows what the disk has.
    fn on_journal_error(&self, error: &io::Error) -> VolumeError {
        let reason = format!("cannot write its journal: {error}");
        self.health.fail(reason.clone());
        VolumeError::NotDurable { path: self.root(), reason }
    }

    /// Commits a temporary file that has the bytes of `chunk`, and nothing else.
    pub(super) fn commit_whole(
        &self,
        mut temporary: TemporaryChunk,
        name: &ChunkName,
        chunk: Vec<Bytes>,
    ) -> Result<(), VolumeError> {
        let journal = &self.journal;
        if journal.is_suitable && chunk.iter().map(Bytes::len).sum::<usize>() <= MAX_CHUNK_BYTES {
            let _change_guard = self.begin_change()?;
            if let Some(ring) = journal.ring.get() {
                let _name_lock = self.lock_name(name)?;
                self.check_new(name)?;
                let started = std::time::Instant::now();
                let appended = ring.append(name, &chunk, &*journal.dependencies.random);
                let record = appended.map_err(|error| self.on_journal_error(&error))?;
                journal.has_work.fetch_or(ring.has_full_half(), Relaxed);
                journal.used.notify_one();
                if let Some(_record) = record {
                    temporary.rename(name)?;
                    self.index.insert(name);
                    metrics::histogram!("cairn_chunk_sync_seconds", "what" => "journal")
                        .record(started.elapsed());
                    return Ok(());
                }
            } else if journal.may_create.load(Relaxed) {
                journal.has_work.store(true, Relaxed);
                journal.used.notify_one();
            }
        }
        // The buffers are free for other requests during the sync.
        drop(chunk);
        temporary.commit(name)
    }

    fn create_journal(&self) -> Result<(), VolumeError> {
        let bytes = self.journal.dependencies.journal_bytes;
        let space = self.space()?;
        if space.free < self.health.reserve(space.total) + 2 * bytes {
            return Ok(());
        }
        let number = self.next_temporary.fetch_add(1, Relaxed);
        let temporary = self.paths.temporaries().join(number.to_string());
        let create = || {
            let file = self.disk.open(&temporary, OpenMode::CreateNew)?;
            ring::write_zeros(&*file, 0, bytes)?;
            file.sync_data()?;
            file.uncache()?;
            self.disk.rename(&temporary, &self.paths.journal())?;
            self.disk.sync_dir(self.paths.root())?;
            self.disk.open(&self.paths.journal(), OpenMode::ReadWrite)
        };
        let file = create().map_err(|error| {
            self.disk.remove_file(&temporary).ok();
            self.on_write_error("create its journal", error)
        })?;
        self.journal.ring.get_or_init(|| Ring::new(file, bytes / 2, 0));
        Ok(())
    }
}

/// Creates the journal when it is first needed, and makes its checkpoints. Never returns.
pub(super) async fn maintain(store: Arc<FileStore>) {
    let run = async |work: fn(&FileStore) -> Result<(), VolumeError>| {
        let shared = store.clone();
        let job = move || {
            let _change_guard = shared.begin_change()?;
            shared.health.catch_panic(|| work(&shared))
        };
        if let Err(error) = offload(&*store.disk, job).await {
            tracing::debug!(%error, "cannot maintain a volume's journal");
        }
    };
    let journal = &store.journal;
    loop {
        journal.used.notified().await;
        loop {
            if journal.has_work.swap(false, Relaxed) {
                match journal.ring.get() {
                    Some(_) => run(|store| store.checkpoint(Scope::FullHalves)).await,
                    None => run(FileStore::create_journal).await,
                }
            }
            if timeout(IDLE_TIME, journal.used.notified()).await.is_err() {
                break;
            }
        }
        run(FileStore::empty_journal).await;
    }
}
