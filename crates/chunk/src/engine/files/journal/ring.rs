//! The journal's file, whose two halves take turns. All functions block.

use super::record::{self, PAGE_BYTES, Salt};
use bytes::Bytes;
use disk::File;
use model::ChunkName;
use parking_lot::{Condvar, Mutex, MutexGuard};
use std::{
    collections::BTreeSet,
    io::{self, IoSlice},
    sync::Arc,
};

static ZEROS: [u8; 16 * PAGE_BYTES] = [0; _];

pub(super) struct Ring {
    /// Open from the start, because a sync of the file system reports only the errors since then.
    file: Arc<dyn File>,
    half_bytes: u64,
    state: Mutex<RingState>,
    changed: Condvar,
    checkpoint_lock: Mutex<()>,
}

#[derive(Default)]
struct RingState {
    halves: [Half; 2],
    /// The numbers of the records that were written, and of those that are durable.
    written: u64,
    synced: u64,
    is_syncing: bool,
    /// After an error nothing more succeeds: a second sync would not report the lost pages.
    has_failed: bool,
}

#[derive(Default)]
struct Half {
    phase: Phase,
    salt: Salt,
    /// The bytes of its records.
    bytes: u64,
    /// The bytes that may not be zero.
    used_bytes: u64,
    names: BTreeSet<ChunkName>,
    /// The records whose files have no name yet.
    unnamed: usize,
}

#[derive(Default, Clone, Copy, PartialEq, Eq)]
enum Phase {
    #[default]
    Free,
    Open,
    /// Waits for a checkpoint.
    Closed,
}

/// What a checkpoint frees.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Scope {
    FullHalves,
    /// Also erases the records, which may be of chunks that are deleted later.
    Everything,
}

/// A record that no checkpoint frees before this is dropped.
pub(super) struct PendingRecord<'a> {
    ring: &'a Ring,
    half: usize,
}

impl Drop for PendingRecord<'_> {
    fn drop(&mut self) {
        self.ring.state.lock().halves[self.half].unnamed -= 1;
        self.ring.changed.notify_all();
    }
}

/// Writes zeros, which unlike a hole or an allocation leave the file system nothing to record at a later sync.
pub(super) fn write_zeros(file: &dyn File, offset: u64, bytes: u64) -> io::Result<()> {
    let starts = (0..bytes).step_by(ZEROS.len());
    let slices = starts.map(|at| IoSlice::new(&ZEROS[..ZEROS.len().min((bytes - at) as usize)]));
    file.write_all_at(&Vec::from_iter(slices), offset)
}

impl Ring {
    /// The first `replayed` bytes of each half are left for a checkpoint.
    pub(super) fn new(file: Arc<dyn File>, half_bytes: u64, replayed: u64) -> Self {
        let mut state = RingState::default();
        state.halves.iter_mut().for_each(|half| half.used_bytes = replayed);
        let (changed, checkpoint_lock) = Default::default();
        Self { file, half_bytes, state: Mutex::new(state), changed, checkpoint_lock }
    }

    pub(super) fn has(&self, name: &ChunkName) -> bool {
        self.state.lock().halves.iter().any(|half| half.names.contains(name))
    }

    pub(super) fn has_full_half(&self) -> bool {
        self.state.lock().halves.iter().any(|half| half.phase == Phase::Closed)
    }

    /// Appends a chunk and makes it durable, with one sync for all that wait. `None` if no half has room.
    pub(super) fn append(
        &self,
        name: &ChunkName,
        chunk: &[Bytes],
        new_salt: &dyn Fn() -> Salt,
    ) -> io::Result<Option<PendingRecord<'_>>> {
        let length = record::length(name, chunk.iter().map(Bytes::len).sum());
        let mut state = self.state.lock();
        state.check()?;
        let Some(index) = state.open_half(length, self.half_bytes, new_salt) else {
            return Ok(None);
        };
        // The write is under the lock, so that a sync covers all earlier records.
        let half = &mut state.halves[index];
        let offset = index as u64 * self.half_bytes + half.bytes;
        let record = record::encode(&half.salt, name, chunk);
        half.bytes += length;
        half.used_bytes = half.used_bytes.max(half.bytes);
        half.names.insert(*name);
        let written = self.file.write_all_at(&[IoSlice::new(&record)], offset);
        state.note(written)?;
        state.written += 1;
        state.halves[index].unnamed += 1;
        let synced = self.sync(state);
        let pending = PendingRecord { ring: self, half: index };
        synced.map(|()| Some(pending))
    }

    /// Waits until all that was written so far is durable.
    fn sync(&self, mut state: MutexGuard<'_, RingState>) -> io::Result<()> {
        let needed = state.written;
        self.changed.wait_while(&mut state, |state| state.is_syncing && state.synced < needed);
        state.check()?;
        if state.synced >= needed {
            return Ok(());
        }
        let written = state.written;
        state.is_syncing = true;
        let synced = MutexGuard::unlocked(&mut state, || self.file.sync_data());
        state.is_syncing = false;
        self.changed.notify_all();
        state.note(synced)?;
        state.synced = written;
        Ok(())
    }

    /// Makes the files of records durable, and then frees their halves.
    pub(super) fn checkpoint(&self, scope: Scope) -> io::Result<()> {
        let _only_one = self.checkpoint_lock.lock();
        let mut state = self.state.lock();
        let is_due = |half: &Half| match scope {
            Scope::FullHalves => half.phase == Phase::Closed,
            Scope::Everything => half.used_bytes > 0,
        };
        let due = Vec::from_iter((0..2).filter(|index| is_due(&state.halves[*index])));
        due.iter().for_each(|index| state.halves[*index].phase = Phase::Closed);
        self.changed.wait_while(&mut state, |it| due.iter().any(|i| it.halves[*i].unnamed > 0));
        state.check()?;
        if due.is_empty() {
            return Ok(());
        }
        let erased_bytes = state.halves.each_ref().map(|half| match scope {
            Scope::FullHalves => PAGE_BYTES as u64,
            Scope::Everything => half.used_bytes,
        });
        let erased = MutexGuard::unlocked(&mut state, || {
            self.file.sync_file_system()?;
            // On ext4 without its own journal, the last names may still be in the device's cache.
            self.file.sync_data()?;
            let erase =
                |i: &usize| write_zeros(&*self.file, *i as u64 * self.half_bytes, erased_bytes[*i]);
            due.iter().try_for_each(erase)
        });
        state.note(erased)?;
        state.written += 1;
        self.sync(state)?;
        let mut state = self.state.lock();
        for index in due {
            let half = &mut state.halves[index];
            let used_bytes = if scope == Scope::Everything { 0 } else { half.used_bytes };
            *half = Half { used_bytes, ..Half::default() };
        }
        Ok(())
    }
}

impl RingState {
    fn check(&self) -> io::Result<()> {
        if self.has_failed { Err(io::Error::other("an earlier write failed")) } else { Ok(()) }
    }

    fn note(&mut self, outcome: io::Result<()>) -> io::Result<()> {
        self.has_failed |= outcome.is_err();
        outcome
    }

    /// The half that takes a record of this length.
    fn open_half(&mut self, length: u64, limit: u64, new_salt: &dyn Fn() -> Salt) -> Option<usize> {
        if length > limit {
            return None;
        }
        if let Some(index) = self.halves.iter().position(|half| half.phase == Phase::Open) {
            if self.halves[index].bytes + length <= limit {
                return Some(index);
            }
            self.halves[index].phase = Phase::Closed;
        }
        let index = self.halves.iter().position(|half| half.phase == Phase::Free)?;
        self.halves[index].phase = Phase::Open;
        self.halves[index].salt = new_salt();
        Some(index)
    }
}
