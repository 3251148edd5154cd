//! The segment files. All functions block, and only the writer calls them.

use crate::config::Config;
use crate::controls::WriterControls;
use crate::error::Error;
use crate::frame::{self, FrameHeader};
use crate::image::{FrameLocation, LogImage};
use crate::record::{FrameKind, LogRecord, SegmentManifest};
use crate::recover::{RecoveredLog, RecoveredSegment, recover};
use crate::segment::{SegmentFile, SyncedLog, SyncedSegment, file_name};
use bytes::Bytes;
use disk::{Disk, OpenMode, is_full};
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::io::{self, IoSlice};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;
use tokio::time::Instant;

/// The write buffer is freed if a rare large batch has grown it beyond this size.
const BUFFER_BYTES: usize = 8 << 20;

/// A segment's bytes for future batches when the disk is too full for the usual size. Enough for thousands
/// of deletes.
const LOW_SPACE_SEGMENT_BYTES: u64 = 1 << 20;

/// A batch below this size is followed by zeros, unless its blocks have been written before. The sync of a new block also
/// commits the file system's journal, which costs a hard disk two more seeks, and any disk more bytes than a small batch.
const SMALL_BATCH_BYTES: u64 = 128 << 10;

/// The length of those zeros. A hard disk writes them in the time of one seek.
const ZEROS_BYTES: u64 = 1 << 20;

/// When a segment last had to be smaller than usual, for lack of space.
pub(crate) type LastShortage = Arc<Mutex<Option<Instant>>>;

/// The time of the fastest sync since the value was last taken.
pub(crate) type FastestSync = Arc<Mutex<Option<Duration>>>;

/// The segments, and the state that follows from their frames.
pub(crate) struct SegmentStore {
    pub image: LogImage,
    pub segments: BTreeMap<u64, OpenSegment>,
    pub config: Config,
    pub controls: Arc<WriterControls>,
    disk: Arc<dyn Disk>,
    dir: PathBuf,
    /// Id of the segment that is written.
    active: u64,
    /// The offset of its next frame.
    offset: u64,
    /// False if the file system never overwrites a block. Zeros then save nothing, and use up the allocated space.
    writes_zeros: bool,
    /// The end of the zeros that were written into it.
    zeros_end: u64,
    /// Sequence of the last frame written.
    sequence: u64,
    /// Sequence of the last frame synced.
    durable: u64,
    /// Whether a frame on disk proves that all frames except marks were synced.
    is_sync_proven: bool,
    buffer: Vec<u8>,
    /// The segment being compacted, and its remaining entries.
    pub compacting: Option<(u64, Vec<(u32, u64)>)>,
    /// The sequence of the last frame that recovery found.
    pub recovered_sequence: u64,
    pub last_shortage: LastShortage,
    pub fastest_sync: FastestSync,
    _lock: Box<dyn Send + Sync>,
}

/// An open segment with its size and state.
pub(crate) struct OpenSegment {
    pub segment: Arc<SegmentFile>,
    /// Length of the file.
    pub bytes: u64,
    /// Bytes of its checkpoint, if this process wrote it.
    pub checkpoint_bytes: u64,
    /// The sequence of its last frame that is known to be synced; 0 for the active segment.
    synced: u64,
    /// Whether a synced `Free` frame has released the segment.
    freed: bool,
    /// Whether a live entry is unreadable, which prevents compaction.
    pub damaged: bool,
}

/// The locations of a committed batch.
pub(crate) struct CommittedBatch {
    /// The location of each record of the batch.
    pub locations: Vec<FrameLocation>,
    /// Entries that compaction rewrote: group, index, old location, new location.
    pub moved: Vec<(u32, u64, FrameLocation, FrameLocation)>,
    /// Newly created segments.
    pub opened: Vec<Arc<SegmentFile>>,
}

/// Where frames were written.
struct WrittenFrames {
    opened: Option<Arc<SegmentFile>>,
    maintenance: Vec<FrameLocation>,
    records: Vec<FrameLocation>,
}

impl OpenSegment {
    fn new(segment: SegmentFile, bytes: u64, synced: u64) -> OpenSegment {
        OpenSegment {
            segment: Arc::new(segment),
            bytes,
            checkpoint_bytes: 0,
            synced,
            freed: false,
            damaged: false,
        }
    }
}

impl SegmentStore {
    /// Locks the directory, replays the log, and starts a new segment.
    pub(crate) fn open(
        disk: Arc<dyn Disk>,
        dir: PathBuf,
        config: Config,
    ) -> Result<SegmentStore, Error> {
        config.check()?;
        disk.create_dir_all(&dir).map_err(Error::io("create", &dir))?;
        let lock = disk.lock(&dir.join("LOCK")).map_err(|e| match e.kind() {
            io::ErrorKind::WouldBlock => Error::Locked { dir: dir.clone() },
            _ => Error::io("lock", &dir)(e),
        })?;
        let recovery = recover(&*disk, &dir)?;
        clean_up_after_crash(&*disk, &dir, &recovery)?;
        let unproven = recovery.unproven_entries();
        let payloads = match recovery.segments.last() {
            Some(recovered) => recovered.segment.read(&unproven)?,
            None => Vec::new(),
        };
        let moves = unproven.iter().zip(payloads);
        let moves = moves.map(|(&(g, index, _), p)| LogRecord::new(FrameKind::Moved, g, index, p));
        let moves: Vec<LogRecord> = moves.collect();
        let proven = recovery.proven;
        let open = |RecoveredSegment { segment, end, last_sequence: last }| {
            (segment.id, OpenSegment::new(segment, end, last.min(proven)))
        };
        let mut storage = SegmentStore {
            image: recovery.image,
            segments: recovery.segments.into_iter().map(open).collect(),
            config,
            controls: Arc::default(),
            writes_zeros: !disk.copies_on_write(&dir),
            disk,
            dir,
            active: 0,
            offset: 0,
            zeros_end: 0,
            sequence: recovery.sequence,
            durable: proven,
            is_sync_proven: false,
            buffer: Vec::new(),
            compacting: None,
            recovered_sequence: recovery.sequence,
            last_shortage: LastShortage::default(),
            fastest_sync: FastestSync::default(),
            _lock: lock,
        };
        storage.write(&moves, &[], true)?;
        Ok(storage)
    }

    /// Writes and syncs a batch, together with the next step of any compaction. An error is fatal: nothing may be
    /// written afterwards.
    pub(crate) fn commit(&mut self, records: &[LogRecord]) -> Result<CommittedBatch, Error> {
        let (mut maintenance, sources) = self.next_moves()?;
        let dead = self.dead_segments();
        maintenance.extend(dead.iter().map(|id| LogRecord::free(*id)));
        let rotate = self.must_be_replaced(self.active);
        if records.is_empty() && maintenance.is_empty() && !rotate {
            return Ok(CommittedBatch {
                locations: Vec::new(),
                moved: Vec::new(),
                opened: Vec::new(),
            });
        }
        let only_marks = records.iter().all(|record| record.kind == FrameKind::Mark);
        let written = self.write(&maintenance, records, rotate)?;
        self.is_sync_proven = only_marks && maintenance.is_empty() && !rotate;
        for id in dead {
            self.segments.entry(id).and_modify(|open| open.freed = true);
        }
        let moved = sources.into_iter().zip(written.maintenance);
        let moved = moved.map(|((group, index, from), to)| (group, index, from, to)).collect();
        let opened = written.opened.into_iter().collect();
        Ok(CommittedBatch { locations: written.records, moved, opened })
    }

    /// Deletes the segments that were freed.
    pub(crate) fn delete_freed(&mut self) -> Result<Vec<u64>, Error> {
        let freed = self.segments.iter().filter(|(_, open)| open.freed);
        let freed: Vec<u64> = freed.map(|(id, _)| *id).collect();
        for id in &freed {
            if let Some(open) = self.segments.remove(id) {
                let path = &open.segment.path;
                self.disk.remove_file(path).map_err(Error::io("remove", path))?;
            }
        }
        if !freed.is_empty() {
            self.disk.sync_dir(&self.dir).map_err(Error::io("sync", &self.dir))?;
        }
        Ok(freed)
    }

    /// Sealed segments without live entries. Each newer segment's checkpoint repeats their other state.
    pub(crate) fn dead_segments(&self) -> Vec<u64> {
        let sealed = self.segments.iter().filter(|(id, open)| **id != self.active && !open.freed);
        sealed.map(|(id, _)| *id).filter(|id| self.image.live_bytes(*id) == 0).collect()
    }

    /// The number of segment files, and their total bytes.
    pub(crate) fn files(&self) -> (usize, u64) {
        (self.segments.len(), self.segments.values().map(|open| open.bytes).sum())
    }

    /// The synced bytes of the segments that are still needed.
    pub(crate) fn synced_log(&self) -> SyncedLog {
        let needed = self.segments.iter().filter(|(_, open)| !open.freed);
        let segments = needed.map(|(id, open)| SyncedSegment {
            id: *id,
            path: open.segment.path.clone(),
            file: open.segment.file.clone(),
            length: if *id == self.active { self.offset } else { open.bytes },
        });
        SyncedLog { sequence: self.durable, segments: segments.collect() }
    }

    /// Whether a segment can be deleted.
    pub(crate) fn has_freed(&self) -> bool {
        self.segments.values().any(|open| open.freed)
    }

    /// Whether a restart would find proof that all that was written had been synced.
    pub(crate) fn is_sync_proven(&self) -> bool {
        self.is_sync_proven
    }

    /// Sequence of the last frame synced.
    pub(crate) fn synced(&self) -> u64 {
        self.durable
    }

    pub(crate) fn active(&self) -> u64 {
        self.active
    }

    /// Writes and syncs a batch: first the `maintenance` records (moved entries and freed segments), then the callers'
    /// `records`. Starts a new segment if `rotate` is set or the active one is full.
    fn write(
        &mut self,
        maintenance: &[LogRecord],
        records: &[LogRecord],
        rotate: bool,
    ) -> Result<WrittenFrames, Error> {
        let bytes: u64 = maintenance.iter().chain(records).map(LogRecord::bytes).sum();
        let full =
            self.segments.get(&self.active).is_none_or(|open| self.offset + bytes > open.bytes);
        let mut opening = Vec::new();
        let mut ready = None;
        let mut sealed = None;
        if rotate || full {
            self.segments.entry(self.active).and_modify(|open| open.synced = self.durable);
            let synced = self.segments.iter().filter(|(_, open)| !open.freed);
            let synced = synced.map(|(id, open)| (*id, open.synced)).collect();
            opening.push(LogRecord::begin(&SegmentManifest(synced)));
            opening.extend(self.image.checkpoint());
            let groups = opening.len() as u64 - 1;
            ready = Some(LogRecord::new(FrameKind::Ready, 0, groups, Bytes::new()));
            let checkpoint_bytes: u64 = opening.iter().chain(&ready).map(LogRecord::bytes).sum();
            sealed = Some((self.active, self.offset));
            // The checkpoint comes on top of the segment's size, or a large one would leave so little space that
            // compaction never finishes. The file is first allocated at the maximum size and then trimmed, because
            // only that detects in time that a quota is nearly exhausted.
            self.create(
                checkpoint_bytes + bytes,
                checkpoint_bytes + bytes.max(self.max_segment_bytes()),
            )?;
            self.trim(self.active, checkpoint_bytes + bytes.max(self.next_segment_bytes()))?;
            self.segments
                .entry(self.active)
                .and_modify(|open| open.checkpoint_bytes = checkpoint_bytes);
        }
        // In a new segment, moved entries belong to the preamble, which is atomic. So recovery never applies a
        // checkpoint without the entries that only this segment holds.
        let frames: Vec<&LogRecord> =
            opening.iter().chain(maintenance).chain(&ready).chain(records).collect();
        let locations = self.append(&frames)?;
        if let Some((id, end)) = sealed {
            self.disk.sync_dir(&self.dir).map_err(Error::io("sync", &self.dir))?;
            self.trim(id, end)?;
        }
        for (record, &at) in frames.iter().zip(&locations) {
            if let Err(contradiction) = self.image.apply(record, at) {
                unreachable!(
                    "the view validated this record when it was submitted: {contradiction}"
                );
            }
        }
        let opened = sealed.and_then(|_| self.segments.get(&self.active));
        let opened = opened.map(|open| open.segment.clone());
        Ok(WrittenFrames {
            opened,
            maintenance: locations[opening.len()..][..maintenance.len()].to_vec(),
            records: locations[locations.len() - records.len()..].to_vec(),
        })
    }

    /// Writes frames where the last batch ended, and syncs.
    fn append(&mut self, frames: &[&LogRecord]) -> Result<Vec<FrameLocation>, Error> {
        let Some(open) = self.segments.get(&self.active) else { return Err(Error::Stopped) };
        let SegmentFile { id, tag, ref path, ref file } = *open.segment;
        self.buffer.clear();
        let mut locations = Vec::with_capacity(frames.len());
        for record in frames {
            self.sequence += 1;
            let offset = (self.offset + self.buffer.len() as u64) as u32;
            locations.push(FrameLocation {
                segment: id,
                offset,
                payload_bytes: record.payload.len() as u32,
            });
            let header = FrameHeader {
                tag,
                sequence: self.sequence,
                durable: self.durable,
                index: record.index,
                group: record.group,
                kind: record.kind as u8,
                slot: record.slot,
            };
            frame::encode(&mut self.buffer, &header, &record.payload);
        }
        let batch_bytes = self.buffer.len() as u64;
        let end = self.offset + batch_bytes;
        // A segment's first batch gets no zeros, so that a start writes no more than it must.
        let needs_zeros =
            end > self.zeros_end && batch_bytes < SMALL_BATCH_BYTES && self.offset > 0;
        if needs_zeros && self.writes_zeros {
            self.zeros_end = open.bytes.min(end + ZEROS_BYTES).max(end);
            self.buffer.resize((self.zeros_end - self.offset) as usize, 0);
        }
        let write = || file.write_all_at(&[IoSlice::new(&self.buffer)], self.offset);
        self.controls.retry_if_full(write).map_err(Error::io("write", path))?;
        let started = Instant::now();
        file.sync_data().map_err(Error::io("sync", path))?;
        let time = started.elapsed();
        let mut fastest = self.fastest_sync.lock();
        *fastest = Some(fastest.map_or(time, |earlier| earlier.min(time)));
        drop(fastest);
        metrics::histogram!("cairn_wal_sync_seconds").record(time.as_secs_f64());
        metrics::counter!("cairn_wal_bytes_total").increment(batch_bytes);
        self.durable = self.sequence;
        self.offset = end;
        if self.buffer.capacity() > BUFFER_BYTES {
            self.buffer = Vec::new();
        }
        Ok(locations)
    }

    /// Creates a file of `bytes` as the active segment. If a quota or the reserve does not allow that, the file is only
    /// a little larger than `min_bytes`.
    fn create(&mut self, min_bytes: u64, bytes: u64) -> Result<(), Error> {
        let (id, salt) = (self.sequence + 1, self.config.salt);
        let path = self.dir.join(file_name(id, salt));
        let create = || self.disk.open(&path, OpenMode::CreateNew);
        let file = self.controls.retry_if_full(create).map_err(Error::io("create", &path))?;
        let small_bytes = bytes.min(min_bytes + LOW_SPACE_SEGMENT_BYTES);
        let space = self.disk.space(&self.dir);
        let needed = self.config.reserve_bytes.saturating_add(bytes);
        let is_space_low = space.is_ok_and(|space| space.free < needed);
        let mut bytes = if is_space_low { small_bytes } else { bytes };
        match file.allocate(bytes) {
            Err(error) if is_full(&error) => {
                // The failed call may have allocated a part of the space, so release that first.
                let allocate = || file.set_len(0).and_then(|()| file.allocate(small_bytes));
                self.controls.retry_if_full(allocate).map_err(Error::io("allocate", &path))?;
                *self.last_shortage.lock() = Some(Instant::now());
                bytes = small_bytes;
            }
            allocated => allocated.map_err(Error::io("allocate", &path))?,
        }
        let segment = SegmentFile::new(&self.dir, id, salt, file);
        self.segments.insert(id, OpenSegment::new(segment, bytes, 0));
        (self.active, self.offset, self.zeros_end) = (id, 0, 0);
        Ok(())
    }

    /// Truncates a segment at `end`. Not synced, because zeros also end a segment.
    fn trim(&mut self, id: u64, end: u64) -> Result<(), Error> {
        let longer = self.segments.get_mut(&id).filter(|open| open.bytes > end);
        let Some(open) = longer else { return Ok(()) };
        let trim = || open.segment.file.set_len(end);
        self.controls.retry_if_full(trim).map_err(Error::io("trim", &open.segment.path))?;
        open.bytes = end;
        Ok(())
    }
}

/// Cleans up after a crash: removes segments that never became durable, and a torn tail. Syncs the replayed
/// data, which is only in the cache if the process died between write and sync.
fn clean_up_after_crash(disk: &dyn Disk, dir: &Path, recovery: &RecoveredLog) -> Result<(), Error> {
    if let Some(RecoveredSegment { segment: SegmentFile { path, file, .. }, end, .. }) =
        recovery.segments.last()
    {
        file.set_len(*end).map_err(Error::io("trim", path))?;
        file.sync_data().map_err(Error::io("sync", path))?;
    }
    for path in &recovery.incomplete {
        disk.remove_file(path).map_err(Error::io("remove", path))?;
    }
    disk.sync_dir(dir).map_err(Error::io("sync", dir))
}
