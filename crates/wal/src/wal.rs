//! [`Wal`], the handle through which callers read and write the log.

use crate::config::Config;
use crate::controls::{SpaceRelease, WriterControls};
use crate::error::Error;
use crate::frame::MAX_PAYLOAD_BYTES;
use crate::record::LogRecord;
use crate::segment::SyncedLog;
use crate::shared::{CompletionCallback, CompletionGuard, SharedLog, SyncUrgency, WriteRequest};
use crate::storage::{FastestSync, LastShortage, SegmentStore};
use crate::view::{LogView, ReadItem};
use crate::writer::LogWriter;
use bytes::Bytes;
use disk::{Disk, offload};
use std::future::Future;
use std::ops::Range;
use std::path::PathBuf;
use std::sync::{Arc, atomic::Ordering::Relaxed};
use std::time::Duration;
use tokio::sync::{OwnedSemaphorePermit, mpsc, oneshot};

/// Largest payload of an entry, in bytes.
pub const MAX_ENTRY_BYTES: usize = MAX_PAYLOAD_BYTES;
/// Largest sum of the payloads of one append, in bytes.
pub const MAX_APPEND_BYTES: usize = 256 << 20;
/// Largest register or purge marker, in bytes; a checkpoint repeats them all.
pub const MAX_VALUE_BYTES: usize = 16 << 10;

/// An entry of a group's log.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LogEntry {
    /// Position in the group's log.
    pub index: u64,
    /// The caller's bytes, at most [`MAX_ENTRY_BYTES`].
    pub payload: Bytes,
}

/// Free space of the file system that holds the log.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct LogSpace {
    /// The size of the file system, in bytes.
    pub total: u64,
    /// Free bytes.
    pub free: u64,
    /// Free inodes; `None` if their number has no limit.
    pub inodes: Option<u64>,
    /// Whether fewer bytes than [`Config::reserve_bytes`] are free, or a full segment could not be allocated
    /// within the last minute. The reported free space ignores user and group quotas.
    pub low: bool,
}

/// How long space counts as low after a full-size segment could not be allocated.
const SHORTAGE_DURATION: Duration = Duration::from_secs(60);

const REWRITE_POLL_INTERVAL: Duration = Duration::from_millis(100);

/// Sizes of the log.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct LogStats {
    /// Segment files.
    pub segments: usize,
    /// Bytes of the segment files, preallocated ones included.
    pub bytes: u64,
    /// Groups that have entries, a marker or registers.
    pub groups: usize,
    /// Entries that are not purged.
    pub entries: u64,
}

/// A handle to a log; cheap to clone. The writer exits when [`Wal::close`] is called or the last handle is dropped,
/// after writing all accepted calls.
#[derive(Clone)]
pub struct Wal {
    shared: Arc<SharedLog>,
    queue: mpsc::UnboundedSender<WriteRequest>,
    disk: Arc<dyn Disk>,
    dir: Arc<PathBuf>,
    config: Arc<Config>,
    controls: Arc<WriterControls>,
    recovered_sequence: u64,
    last_shortage: LastShortage,
    fastest_sync: FastestSync,
}

impl Wal {
    /// Opens or creates the log in a directory: acquires its lock, replays every segment, starts a new one, and spawns
    /// the writer on the current runtime.
    ///
    /// # Errors
    /// [`Error::Damaged`] if acknowledged data is damaged or missing; nothing has been changed then. Also
    /// [`Error::Locked`], [`Error::Version`], [`Error::Config`] and [`Error::Io`].
    pub async fn open(disk: Arc<dyn Disk>, dir: PathBuf, config: Config) -> Result<Wal, Error> {
        let (task_disk, task_dir, task_config) = (disk.clone(), dir.clone(), config.clone());
        let storage = offload(&*disk, move || {
            SegmentStore::open(task_disk, task_dir, task_config).map(Box::new)
        })
        .await?;
        let segments = storage.segments.values().map(|open| open.segment.clone());
        let view = LogView::new(&storage.image, segments, config.cache_bytes);
        let (recovered_sequence, last_shortage) =
            (storage.recovered_sequence, storage.last_shortage.clone());
        let fastest_sync = storage.fastest_sync.clone();
        let controls = storage.controls.clone();
        let shared =
            SharedLog::new(view, storage.files(), storage.synced_log(), config.queue_bytes);
        let shared = Arc::new(shared);
        let (queue, requests) = mpsc::unbounded_channel();
        let writer = LogWriter::new(disk.clone(), shared.clone(), requests, config.queue_bytes);
        tokio::spawn(writer.run(storage));
        let (dir, config) = (Arc::new(dir), Arc::new(config));
        Ok(Wal {
            shared,
            queue,
            disk,
            dir,
            config,
            controls,
            recovered_sequence,
            last_shortage,
            fastest_sync,
        })
    }

    /// Appends entries that continue the group's log. A group that has neither entries nor a
    /// purge marker begins at any index.
    ///
    /// Waits only for space in the queue. When it returns, the entries are visible to readers. `done` is called when
    /// they are durable, in the order of calls. `done` is always called exactly once, even if this returns an error; it
    /// runs on the writer and must not block. A call that is cancelled while it waits for space has no effect.
    ///
    /// # Errors
    /// [`Error::Gap`] and [`Error::TooLarge`], which change nothing; [`Error::Failed`] and
    /// [`Error::Closed`].
    pub async fn append(
        &self,
        group: u32,
        entries: Vec<LogEntry>,
        done: CompletionCallback,
    ) -> Result<(), Error> {
        let done = CompletionGuard::new(done);
        let bytes = match check_entries(&entries) {
            Ok(bytes) => bytes,
            Err(error) => return reject(done, error),
        };
        let permit = match self.reserve(bytes).await {
            Ok(permit) => permit,
            Err(error) => return reject(done, error),
        };
        let append = |view: &mut LogView, number| view.append(group, entries, number);
        self.submit(permit, SyncUrgency::Now, done, append)
    }

    /// Removes the entries from an index on; returns when that is durable. The removal is visible
    /// and ordered before later calls as soon as it is queued.
    ///
    /// # Errors
    /// [`Error::Failed`] and [`Error::Closed`].
    pub async fn truncate(&self, group: u32, from_index: u64) -> Result<(), Error> {
        self.change(0, |view| view.truncate(group, from_index)).await
    }

    /// Removes the entries up to an index, which may be beyond the last, and stores the caller's marker; returns when
    /// that is durable. The group then continues after `upto`. Purging entries again changes nothing.
    ///
    /// # Errors
    /// [`Error::TooLarge`], [`Error::Failed`] and [`Error::Closed`].
    pub async fn purge(&self, group: u32, upto: u64, marker: Bytes) -> Result<(), Error> {
        check_size("a purge marker", marker.len(), MAX_VALUE_BYTES)?;
        // The next index must exist and be below `u64::MAX`.
        let upto = upto.min(u64::MAX - 2);
        self.change(marker.len(), |view| view.purge(group, upto, marker)).await
    }

    /// Sets a register of a group; returns when that is durable.
    ///
    /// # Errors
    /// [`Error::TooLarge`], [`Error::Failed`] and [`Error::Closed`].
    pub async fn put(&self, group: u32, slot: u8, value: Bytes) -> Result<(), Error> {
        check_size("a register", value.len(), MAX_VALUE_BYTES)?;
        self.change(value.len(), |view| view.put(group, slot, value)).await
    }

    /// Sets a register that may be lost in a crash: it is written with the next call that a caller waits for, or after
    /// a second without calls. Never reordered with other calls.
    ///
    /// # Errors
    /// As [`Wal::put`].
    pub async fn put_later(&self, group: u32, slot: u8, value: Bytes) -> Result<(), Error> {
        check_size("a register", value.len(), MAX_VALUE_BYTES)?;
        let permit = self.reserve(value.len()).await?;
        let put = |view: &mut LogView, _| Ok(view.put(group, slot, value));
        self.submit(permit, SyncUrgency::Later, CompletionGuard::without_callback(), put)
    }

    /// Removes all of a group: entries, marker and registers; returns when that is durable.
    ///
    /// # Errors
    /// [`Error::Failed`] and [`Error::Closed`].
    pub async fn drop_group(&self, group: u32) -> Result<(), Error> {
        self.change(0, |view| view.drop_group(group)).await
    }

    /// Returns when everything accepted before is durable.
    ///
    /// # Errors
    /// [`Error::Failed`] and [`Error::Closed`].
    pub async fn flush(&self) -> Result<(), Error> {
        self.change(0, |_| Vec::new()).await
    }

    /// A register's value.
    pub fn get(&self, group: u32, slot: u8) -> Option<Bytes> {
        self.shared.lock().view.get(group, slot)
    }

    /// First and last index of a group's entries; `None` if it has none.
    pub fn bounds(&self, group: u32) -> Option<(u64, u64)> {
        self.shared.lock().view.bounds(group)
    }

    /// Last index purged and its marker.
    pub fn purged(&self, group: u32) -> Option<(u64, Bytes)> {
        self.shared.lock().view.purged(group)
    }

    /// The groups of which entries, a marker or registers exist, ascending.
    pub fn groups(&self) -> Vec<u32> {
        self.shared.lock().view.groups()
    }

    /// Payload bytes of a group's entries after an index.
    pub fn bytes_after(&self, group: u32, index: u64) -> u64 {
        self.shared.lock().view.bytes_after(group, index)
    }

    /// The sequence of the last frame at opening; 0 for a new log. It is never less than an earlier value of
    /// [`Wal::synced`], unless the directory is an older copy.
    pub fn recovered_sequence(&self) -> u64 {
        self.recovered_sequence
    }

    /// The sequence of the last synced frame of a batch that a caller waited for. It grows over the directory's
    /// whole life, and does not advance for `put_later` alone.
    pub fn synced(&self) -> u64 {
        self.shared.lock().synced
    }

    /// The synced part of the log, to copy it. It includes every call that has succeeded.
    pub fn synced_log(&self) -> SyncedLog {
        self.shared.lock().synced_log.clone()
    }

    /// The number of the writer's current disk operation; `None` while it is idle. The number stays the same
    /// while the disk hangs.
    pub fn current_operation(&self) -> Option<u64> {
        Some(self.shared.disk_operations.load(Relaxed)).filter(|work| work % 2 == 1)
    }

    /// The time of the fastest sync since the previous call, if one has finished. A slow disk delays every sync, and a
    /// busy processor only some.
    pub fn take_fastest_sync(&self) -> Option<Duration> {
        self.fastest_sync.lock().take()
    }

    /// While set, each call waits a few milliseconds for others to share its sync.
    pub fn set_delays_commits(&self, delays: bool) {
        self.shared.delays_commits.store(delays, Relaxed);
    }

    /// Sets the function that frees emergency space. A write that finds the disk full calls it.
    /// Only the first function counts.
    pub fn set_space_release(&self, release: SpaceRelease) {
        self.controls.release_space.get_or_init(|| release);
    }

    /// Whether a write has found the disk full in spite of the emergency space. All calls wait behind it.
    pub fn waits_for_space(&self) -> bool {
        self.controls.waits_for_space.load(Relaxed)
    }

    /// Sets the size that the caller keeps the files below, by purging [`Wal::groups_over_budget`]. New segments get a
    /// small part of it. There is no budget at first.
    pub fn set_budget(&self, bytes: u64) {
        self.controls.budget_bytes.store(bytes, Relaxed);
    }

    /// The bytes of the segment files.
    pub fn file_bytes(&self) -> u64 {
        self.shared.lock().files.1
    }

    pub fn is_over_budget(&self) -> bool {
        self.file_bytes() > self.controls.budget_bytes.load(Relaxed)
    }

    /// While the log is over its budget: the groups that keep its oldest segments. Without their entries, the files
    /// would shrink to half the budget.
    pub fn groups_over_budget(&self) -> Vec<u32> {
        if !self.is_over_budget() {
            return Vec::new();
        }
        let kept_bytes = self.controls.budget_bytes.load(Relaxed) / 2;
        let inner = self.shared.lock();
        let mut bytes = 0;
        for segment in inner.synced_log.segments.iter().rev() {
            bytes += segment.length;
            if bytes > kept_bytes {
                return inner.view.groups_up_to_segment(segment.id);
            }
        }
        Vec::new()
    }

    /// Moves the live entries to new segments, and returns when the present ones are deleted. No file then has an entry
    /// that was purged before the call. This waits for as long as a live entry is damaged.
    ///
    /// # Errors
    /// [`Error::Failed`] and [`Error::Closed`].
    pub async fn rewrite(&self) -> Result<(), Error> {
        self.flush().await?;
        let newest = self.shared.lock().view.segment_ids().last().unwrap_or(0);
        self.controls.rewrite_below.fetch_max(newest + 1, Relaxed);
        while self.shared.lock().view.segment_ids().any(|id| id <= newest) {
            // The first call wakes the writer.
            self.flush().await?;
            tokio::time::sleep(REWRITE_POLL_INTERVAL).await;
        }
        Ok(())
    }

    /// The sizes of the log.
    pub fn stats(&self) -> LogStats {
        let inner = self.shared.lock();
        let (segments, bytes) = inner.files;
        let groups = inner.view.groups();
        let entries = groups.iter().filter_map(|group| inner.view.bounds(*group));
        let entries = entries.map(|(first, last)| last - first + 1).sum();
        LogStats { segments, bytes, groups: groups.len(), entries }
    }

    /// Reads the existing entries of a range, in order and without gaps: the first one, and as many more as fit in
    /// `max_bytes` of payload. Purged entries are omitted, so check the first index. Accepted entries are returned
    /// whether or not they are durable.
    ///
    /// # Errors
    /// [`Error::Corrupt`] if a stored entry does not match its checksum; [`Error::Io`];
    /// [`Error::Failed`] and [`Error::Closed`].
    pub async fn entries(
        &self,
        group: u32,
        range: Range<u64>,
        max_bytes: usize,
    ) -> Result<Vec<LogEntry>, Error> {
        let items = {
            let inner = self.shared.lock();
            if let Some(error) = &inner.stop_error {
                return Err(error.clone());
            }
            inner.view.plan_read(group, range, max_bytes)
        };
        if items.iter().all(|item| matches!(item, ReadItem::Memory(_))) {
            return read(group, items);
        }
        offload(&*self.disk, move || read(group, items)).await
    }

    /// The free space of the log's file system.
    ///
    /// # Errors
    /// [`Error::Io`].
    pub async fn space(&self) -> Result<LogSpace, Error> {
        let (disk, dir) = (self.disk.clone(), self.dir.clone());
        let space =
            offload(&*self.disk, move || disk.space(&dir).map_err(Error::io("measure", &dir)));
        let disk::DiskSpace { total, free, inodes, .. } = space.await?;
        let inodes = inodes.map(|inodes| inodes.free);
        let had_shortage =
            self.last_shortage.lock().is_some_and(|at| at.elapsed() < SHORTAGE_DURATION);
        Ok(LogSpace { total, free, inodes, low: had_shortage || free < self.config.reserve_bytes })
    }

    /// Resolves with the cause when the log fails: a write or sync returned an error, or the writer was
    /// stopped. The process should exit, because the state on disk is unknown. Never resolves after a clean
    /// close.
    pub fn failed(&self) -> impl Future<Output = Arc<Error>> + Send + 'static {
        let mut failure = self.shared.failure.subscribe();
        async move {
            let cause = failure.wait_for(Option::is_some).await.ok().and_then(|f| f.clone());
            match cause {
                Some(cause) => cause,
                None => std::future::pending().await,
            }
        }
    }

    /// Writes all accepted calls, stops the writer and unlocks the directory. Later calls on any handle get
    /// [`Error::Closed`].
    ///
    /// # Errors
    /// [`Error::Failed`]; [`Error::Closed`] if the log was already closed.
    pub async fn close(&self) -> Result<(), Error> {
        let (done, closed) = completion_channel();
        self.submit(None, SyncUrgency::Close, CompletionGuard::new(done), |_, _| Ok(Vec::new()))?;
        self.shared.queue_space.close();
        wait(closed).await
    }

    /// Submits a change of `bytes` and waits until it is durable.
    async fn change(
        &self,
        bytes: usize,
        change: impl FnOnce(&mut LogView) -> Vec<LogRecord>,
    ) -> Result<(), Error> {
        let permit = self.reserve(bytes).await?;
        let (done, durable) = completion_channel();
        self.submit(permit, SyncUrgency::Now, CompletionGuard::new(done), |view, _| {
            Ok(change(view))
        })?;
        wait(durable).await
    }

    /// Waits for space in the queue. A call larger than the queue reserves all of it.
    async fn reserve(&self, bytes: usize) -> Result<Option<OwnedSemaphorePermit>, Error> {
        let permits = (bytes + CALL_OVERHEAD_BYTES).min(self.config.queue_bytes) as u32;
        let permit = self.shared.queue_space.clone().acquire_many_owned(permits).await;
        permit.map(Some).map_err(|_| self.shared.stop_error())
    }

    /// Changes the view and queues the same change, in one step, so that the log has the order
    /// that callers saw.
    fn submit(
        &self,
        permit: Option<OwnedSemaphorePermit>,
        urgency: SyncUrgency,
        done: CompletionGuard,
        change: impl FnOnce(&mut LogView, u64) -> Result<Vec<LogRecord>, Error>,
    ) -> Result<(), Error> {
        let mut inner = self.shared.lock();
        let number = inner.last_call + 1;
        let records = match inner.stop_error.clone() {
            Some(error) => Err(error),
            None => change(&mut inner.view, number),
        };
        let records = match records {
            Ok(records) => records,
            Err(error) => {
                drop(inner);
                return reject(done, error);
            }
        };
        inner.last_call = number;
        if urgency == SyncUrgency::Close {
            inner.stop_error = Some(Error::Closed);
        }
        let sent =
            self.queue.send(WriteRequest { records, number, urgency, done, _permit: permit });
        drop(inner);
        // Without a writer the call is dropped, which calls `done` with an error, outside the lock.
        sent.map_err(|_| self.shared.stop_error())
    }
}

/// The bytes that a call counts in the queue on top of its payloads.
const CALL_OVERHEAD_BYTES: usize = 128;

fn check_size(what: &'static str, bytes: usize, limit: usize) -> Result<(), Error> {
    if bytes > limit { Err(Error::TooLarge { what, bytes, limit }) } else { Ok(()) }
}

fn check_entries(entries: &[LogEntry]) -> Result<usize, Error> {
    let mut bytes = 0;
    for LogEntry { payload, .. } in entries {
        check_size("an entry", payload.len(), MAX_ENTRY_BYTES)?;
        bytes += payload.len();
    }
    check_size("an append", bytes, MAX_APPEND_BYTES)?;
    Ok(bytes + entries.len() * CALL_OVERHEAD_BYTES)
}

fn reject(done: CompletionGuard, error: Error) -> Result<(), Error> {
    done.call(Err(error.clone()));
    Err(error)
}

fn completion_channel() -> (CompletionCallback, oneshot::Receiver<Result<(), Error>>) {
    let (send, receive) = oneshot::channel();
    // The caller may have stopped waiting.
    (Box::new(move |result| drop(send.send(result))), receive)
}

async fn wait(durable: oneshot::Receiver<Result<(), Error>>) -> Result<(), Error> {
    durable.await.unwrap_or_else(|_| Err(Error::Failed(Arc::new(Error::Stopped))))
}

/// Carries out a planned read. Adjacent entries of a segment share one disk read.
fn read(group: u32, items: Vec<ReadItem>) -> Result<Vec<LogEntry>, Error> {
    let mut entries = Vec::with_capacity(items.len());
    let mut items = items.into_iter().peekable();
    while let Some(item) = items.next() {
        let (index, at, segment) = match item {
            ReadItem::Memory(entry) => {
                entries.push(entry);
                continue;
            }
            ReadItem::Disk(index, at, segment) => (index, at, segment),
        };
        let mut requested = vec![(group, index, at)];
        while let Some(ReadItem::Disk(index, at, _)) =
            items.next_if(|next| matches!(next, ReadItem::Disk(_, _, s) if s.id == segment.id))
        {
            requested.push((group, index, at));
        }
        let payloads = segment.read(&requested)?;
        let read_entries = requested.iter().zip(payloads);
        entries.extend(read_entries.map(|(&(_, index, _), payload)| LogEntry { index, payload }));
    }
    Ok(entries)
}
