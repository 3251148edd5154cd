//! Detects hung disks by watching the progress of calls. A hung disk returns no error; its calls just never
//! finish.

use disk::{DirEntry, Disk, DiskHardware, DiskQueue, DiskSpace, File, FileSize, OpenMode};
use parking_lot::Mutex;
use std::{
    io,
    path::Path,
    sync::{
        Arc,
        atomic::{AtomicBool, AtomicU32, AtomicU64, Ordering::Relaxed},
    },
    time::Duration,
};
use tokio::time::Instant;

/// The interval between checks of a disk.
pub(crate) const CHECK_INTERVAL: Duration = Duration::from_secs(1);

/// Consecutive checks without progress after which a disk counts as hung. A merely busy disk finishes some call in that
/// time, and clients also give up on a chunk after such a stall.
const MAX_STALLED_CHECKS: u32 = 5;

/// A disk is assumed to spin up at most this often.
const MIN_SPIN_UP_INTERVAL: Duration = Duration::from_secs(5 * 60);

/// The progress of one kind of call.
#[derive(Debug, Default)]
struct CallProgress {
    in_flight: AtomicU64,
    finished: AtomicU64,
    /// The number of finished calls at the last check.
    finished_at_last_check: AtomicU64,
    /// Consecutive checks that found calls in flight and none newly finished.
    stalled_checks: AtomicU32,
}

impl CallProgress {
    fn run<T>(&self, call: impl FnOnce() -> T) -> T {
        self.in_flight.fetch_add(1, Relaxed);
        let result = call();
        self.finished.fetch_add(1, Relaxed);
        self.in_flight.fetch_sub(1, Relaxed);
        result
    }

    fn check(&self) {
        let finished = self.finished.load(Relaxed);
        let has_progressed = self.finished_at_last_check.swap(finished, Relaxed) != finished;
        match has_progressed || self.in_flight.load(Relaxed) == 0 {
            true => self.stalled_checks.store(0, Relaxed),
            false => _ = self.stalled_checks.fetch_add(1, Relaxed),
        }
    }
}

/// Kinds of reads, by rising dependence on the disk. A file system may still know its free space and cached
/// names when its disk is dead.
#[derive(Debug, Clone, Copy)]
enum ReadKind {
    /// Statistics of the file system or of an open file.
    Statistics,
    /// Lookups and directory listings.
    Names,
    /// File data.
    Data,
}

/// Counters of the calls to a volume's disk. Reads are counted separately, because many hung disks still
/// serve reads, at least from the cache.
#[derive(Debug, Default)]
pub(crate) struct DiskCalls {
    /// Indexed by [`ReadKind`].
    reads: [CallProgress; 3],
    changes: CallProgress,
    /// The moving average of the time of reads and syncs, in microseconds.
    latency: AtomicU64,
    /// Whether any call may have to wait for the disk to spin up. The server cannot know when that is: a disk also spins
    /// down while all reads hit the page cache.
    may_spin_up: AtomicBool,
    /// When the disk last seemed to finish a spin-up.
    spun_up_at: Mutex<Option<Instant>>,
}

impl DiskCalls {
    /// Gives every call the time that a sleeping disk needs.
    pub(crate) fn allow_spin_up(&self) {
        self.may_spin_up.store(true, Relaxed);
    }

    /// Whether a spin-up explains the duration of a call. A disk that is slow again and again has no such excuse.
    fn waited_for_spin_up(&self, start: Instant) -> bool {
        if !self.may_spin_up.load(Relaxed) || start.elapsed() < CHECK_INTERVAL {
            return false;
        }
        let mut spun_up_at = self.spun_up_at.lock();
        spun_up_at.take_if(|at| at.elapsed() >= MIN_SPIN_UP_INTERVAL);
        start < *spun_up_at.get_or_insert_with(Instant::now)
    }

    fn hangs(&self, calls: &CallProgress) -> bool {
        let stalled_checks = calls.stalled_checks.load(Relaxed);
        if self.may_spin_up.load(Relaxed) {
            CHECK_INTERVAL * stalled_checks >= model::SPIN_UP_TIME
        } else {
            stalled_checks >= MAX_STALLED_CHECKS
        }
    }

    /// How long recent reads and syncs took on average, in microseconds.
    pub(crate) fn latency_micros(&self) -> u64 {
        self.latency.load(Relaxed)
    }

    /// Runs a read or a sync, and adds its duration to the average. Losing a sample to a race is harmless.
    fn timed<T>(&self, call: impl FnOnce() -> T) -> T {
        let start = Instant::now();
        let result = call();
        // A spin-up would stay in the average of an idle disk, and mark the disk as slow.
        if self.waited_for_spin_up(start) {
            return result;
        }
        let took = start.elapsed().as_micros() as u64;
        self.latency.store((self.latency.load(Relaxed) * 31 + took) / 32, Relaxed);
        result
    }
    /// Runs a read. Its completion counts as progress for its own kind, and for kinds that depend less on the
    /// disk.
    fn read<T>(&self, kind: ReadKind, call: impl FnOnce() -> T) -> T {
        let (lesser, this) = self.reads.split_at(kind as usize);
        let result = this[0].run(call);
        lesser.iter().for_each(|progress| _ = progress.finished.fetch_add(1, Relaxed));
        result
    }

    /// Checks once; called every [`CHECK_INTERVAL`]. Counts checks rather than seconds, so that a pause of the whole
    /// process is not mistaken for a hang.
    pub(crate) fn check(&self) {
        self.reads.iter().for_each(CallProgress::check);
        self.changes.check();
    }

    /// Whether the last check found calls that made no progress.
    fn is_stalled(&self) -> bool {
        self.reads.iter().chain([&self.changes]).any(|calls| calls.stalled_checks.load(Relaxed) > 0)
    }

    /// Whether reads are hung.
    pub(crate) fn reads_hang(&self) -> bool {
        self.reads.iter().any(|calls| self.hangs(calls))
    }

    /// Whether changes or reads are hung.
    pub(crate) fn changes_hang(&self) -> bool {
        self.hangs(&self.changes) || self.reads_hang()
    }
}

/// Wraps a disk, to count its calls and queue its work.
pub(crate) fn watch_disk(disk: Arc<dyn Disk>, calls: Arc<DiskCalls>) -> Arc<dyn Disk> {
    Arc::new(WatchedDisk { disk, calls, queue: Arc::default() })
}

struct WatchedDisk {
    disk: Arc<dyn Disk>,
    calls: Arc<DiskCalls>,
    queue: Arc<DiskQueue>,
}

impl WatchedDisk {
    fn read<T>(&self, kind: ReadKind, call: impl FnOnce(&dyn Disk) -> T) -> T {
        self.calls.read(kind, || call(&*self.disk))
    }

    fn change<T>(&self, call: impl FnOnce(&dyn Disk) -> T) -> T {
        self.calls.changes.run(|| call(&*self.disk))
    }
}

impl Disk for WatchedDisk {
    fn open(&self, path: &Path, mode: OpenMode) -> io::Result<Arc<dyn File>> {
        let file = match mode {
            OpenMode::Read | OpenMode::ReadWrite => {
                self.read(ReadKind::Names, |disk| disk.open(path, mode))
            }
            OpenMode::CreateNew => self.change(|disk| disk.open(path, mode)),
        };
        Ok(Arc::new(WatchedFile { file: file?, calls: self.calls.clone() }))
    }
    fn can_open_cached(&self, path: &Path) -> bool {
        self.read(ReadKind::Statistics, |disk| disk.can_open_cached(path))
    }
    /// Not counted, because a cached path shows nothing about the disk.
    fn open_cached(&self, path: &Path) -> Option<(Arc<dyn File>, u64)> {
        let (file, length) = self.disk.open_cached(path)?;
        Some((Arc::new(WatchedFile { file, calls: self.calls.clone() }), length))
    }
    fn rename(&self, from: &Path, to: &Path) -> io::Result<()> {
        self.change(|disk| disk.rename(from, to))
    }
    fn rename_new(&self, from: &Path, to: &Path) -> io::Result<()> {
        self.change(|disk| disk.rename_new(from, to))
    }
    fn hard_link(&self, from: &Path, to: &Path) -> io::Result<()> {
        self.change(|disk| disk.hard_link(from, to))
    }
    fn remove_file(&self, path: &Path) -> io::Result<()> {
        self.change(|disk| disk.remove_file(path))
    }
    fn create_dir(&self, path: &Path) -> io::Result<()> {
        self.change(|disk| disk.create_dir(path))
    }
    fn create_dir_all(&self, path: &Path) -> io::Result<()> {
        self.change(|disk| disk.create_dir_all(path))
    }
    fn sync_dir(&self, path: &Path) -> io::Result<()> {
        self.change(|disk| disk.sync_dir(path))
    }
    fn read_dir(&self, path: &Path) -> io::Result<Vec<DirEntry>> {
        self.read(ReadKind::Names, |disk| disk.read_dir(path))
    }
    fn file_size(&self, path: &Path) -> io::Result<FileSize> {
        self.read(ReadKind::Names, |disk| disk.file_size(path))
    }
    fn exists(&self, path: &Path) -> io::Result<bool> {
        self.read(ReadKind::Names, |disk| disk.exists(path))
    }
    fn space(&self, path: &Path) -> io::Result<DiskSpace> {
        self.read(ReadKind::Statistics, |disk| disk.space(path))
    }
    fn file_system(&self, path: &Path) -> io::Result<Option<u64>> {
        self.read(ReadKind::Statistics, |disk| disk.file_system(path))
    }
    fn hardware(&self, path: &Path) -> DiskHardware {
        self.read(ReadKind::Statistics, |disk| disk.hardware(path))
    }
    fn lock(&self, path: &Path) -> io::Result<Box<dyn Send + Sync>> {
        self.change(|disk| disk.lock(path))
    }
    fn descriptors(&self) -> u64 {
        self.disk.descriptors()
    }
    fn queue(&self) -> Option<Arc<DiskQueue>> {
        Some(self.queue.clone())
    }
    fn blocks(&self) -> bool {
        self.disk.blocks()
    }
    fn delay(&self) -> Duration {
        self.disk.delay()
    }
}

struct WatchedFile {
    file: Arc<dyn File>,
    calls: Arc<DiskCalls>,
}

impl File for WatchedFile {
    /// Not counted, because cached data shows nothing about the disk. Skipped on a stalled disk: a miss can
    /// start read-ahead, which blocks if the disk's queue is full.
    fn read_cached(&self, buf: &mut [u8], offset: u64) -> bool {
        !self.calls.is_stalled() && self.file.read_cached(buf, offset)
    }
    fn read_at(&self, buf: &mut [u8], offset: u64) -> io::Result<usize> {
        self.calls.read(ReadKind::Data, || self.calls.timed(|| self.file.read_at(buf, offset)))
    }
    fn write_all_at(&self, bufs: &[io::IoSlice<'_>], offset: u64) -> io::Result<()> {
        self.calls.changes.run(|| self.file.write_all_at(bufs, offset))
    }
    fn write_uncached(&self, bufs: &[io::IoSlice<'_>], offset: u64) -> io::Result<()> {
        self.calls.changes.run(|| self.file.write_uncached(bufs, offset))
    }
    fn sync_data(&self) -> io::Result<()> {
        self.calls.changes.run(|| self.calls.timed(|| self.file.sync_data()))
    }
    fn start_writeback(&self, offset: u64, len: u64) -> io::Result<()> {
        self.calls.changes.run(|| self.file.start_writeback(offset, len))
    }
    fn allocate(&self, len: u64) -> io::Result<()> {
        self.calls.changes.run(|| self.file.allocate(len))
    }
    fn set_len(&self, len: u64) -> io::Result<()> {
        self.calls.changes.run(|| self.file.set_len(len))
    }
    fn len(&self) -> io::Result<u64> {
        self.calls.read(ReadKind::Statistics, || self.file.len())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn hangs_after_checks(progress: &CallProgress, count: u32) -> bool {
        (0..count).for_each(|_| progress.check());
        DiskCalls::default().hangs(progress)
    }

    #[test]
    fn only_calls_in_flight_without_progress_count_as_a_hang() {
        let progress = CallProgress::default();
        assert!(!hangs_after_checks(&progress, 100), "an idle disk is not hung");
        progress.run(|| {
            assert!(!hangs_after_checks(&progress, MAX_STALLED_CHECKS - 1));
            // Other calls finish during a slow call: the disk is only busy.
            progress.run(|| ());
            assert!(!hangs_after_checks(&progress, MAX_STALLED_CHECKS));
            assert!(hangs_after_checks(&progress, 1));
            progress.run(|| ());
            assert!(!hangs_after_checks(&progress, 1), "the disk makes progress again");
            assert!(hangs_after_checks(&progress, MAX_STALLED_CHECKS));
        });
        assert!(!hangs_after_checks(&progress, 1), "the last call has finished");
    }

    #[test]
    fn calls_served_from_cache_do_not_hide_hung_reads() {
        let calls = DiskCalls::default();
        let seconds = |count: u32, others: &[ReadKind]| {
            for _ in 0..count {
                others.iter().for_each(|kind| calls.read(*kind, || ()));
                calls.check();
            }
            calls.reads_hang()
        };
        calls.read(ReadKind::Data, || {
            assert!(!seconds(MAX_STALLED_CHECKS - 1, &[ReadKind::Statistics, ReadKind::Names]));
            assert!(seconds(1, &[ReadKind::Statistics, ReadKind::Names]));
        });
        assert!(!seconds(1, &[]), "the read has finished");
        calls.read(ReadKind::Names, || {
            assert!(
                !seconds(2 * MAX_STALLED_CHECKS, &[ReadKind::Data]),
                "the disk is busy, but still reads"
            );
            assert!(seconds(MAX_STALLED_CHECKS, &[ReadKind::Statistics]));
        });
    }
}
