//! The disk of one volume, watched for progress. A disk that hangs fails no call: it never
//! answers one.

use crate::server::Volumes;
use disk::{Disk, Entry, File, Mode, Space};
use std::{
    convert::Infallible,
    io,
    path::Path,
    sync::{
        Arc,
        atomic::{AtomicU32, AtomicU64, Ordering::Relaxed},
    },
    time::Duration,
};

/// Between two looks at a disk.
const LOOK_EVERY: Duration = Duration::from_secs(1);

/// Looks in a row without progress after which a disk hangs. A busy disk ends some call in that
/// time, and clients give up a chunk that stands still as long.
const PATIENCE: u32 = 5;

/// How far the calls of one kind get.
#[derive(Debug, Default)]
struct Progress {
    under_way: AtomicU64,
    ended: AtomicU64,
    /// How many had ended at the last look.
    seen: AtomicU64,
    /// Looks in a row that found calls under way, and none ended since the look before.
    still: AtomicU32,
}

impl Progress {
    fn run<T>(&self, call: impl FnOnce() -> T) -> T {
        self.under_way.fetch_add(1, Relaxed);
        let answer = call();
        self.ended.fetch_add(1, Relaxed);
        self.under_way.fetch_sub(1, Relaxed);
        answer
    }

    fn look(&self) {
        let ended = self.ended.load(Relaxed);
        let moved = self.seen.swap(ended, Relaxed) != ended;
        match moved || self.under_way.load(Relaxed) == 0 {
            true => self.still.store(0, Relaxed),
            false => _ = self.still.fetch_add(1, Relaxed),
        }
    }

    fn hangs(&self) -> bool {
        self.still.load(Relaxed) >= PATIENCE
    }
}

/// The things that a call reads. The later ones need more of the disk: a file system may know its
/// space, and names that were looked for before, although its disk is dead.
#[derive(Debug, Clone, Copy)]
enum Read {
    /// Numbers of the file system or of an open file.
    Numbers,
    /// Names.
    Names,
    /// Contents of files.
    Contents,
}

/// The calls to a volume's disk. Reads are counted apart: many that hang write no more and still
/// read, from memory at least.
#[derive(Debug, Default)]
pub(crate) struct Calls {
    /// By what they read.
    reads: [Progress; 3],
    changes: Progress,
    /// The moving average of the time of reads and syncs, in microseconds.
    latency: AtomicU64,
}

impl Calls {
    /// How long recent reads and syncs took on average, in microseconds.
    pub(crate) fn latency_micros(&self) -> u64 {
        self.latency.load(Relaxed)
    }

    /// Runs a read or a sync, and weighs its time in. A sample that another thread overwrites is no loss.
    fn timed<T>(&self, call: impl FnOnce() -> T) -> T {
        let start = tokio::time::Instant::now();
        let answer = call();
        let took = start.elapsed().as_micros() as u64;
        self.latency.store((self.latency.load(Relaxed) * 31 + took) / 32, Relaxed);
        answer
    }
    /// Runs a call that reads. Its end is progress for calls that need no more of the disk than it
    /// did, and says nothing of the others.
    fn read<T>(&self, what: Read, call: impl FnOnce() -> T) -> T {
        let (lesser, this) = self.reads.split_at(what as usize);
        let answer = this[0].run(call);
        lesser.iter().for_each(|progress| _ = progress.ended.fetch_add(1, Relaxed));
        answer
    }

    /// Looks once; called every [`LOOK_EVERY`]. Looks are counted, not seconds: after a pause of
    /// the whole process nothing has hung.
    pub(crate) fn look(&self) {
        self.reads.iter().for_each(Progress::look);
        self.changes.look();
    }

    /// Whether the last look found calls that made no progress.
    fn stand_still(&self) -> bool {
        self.reads.iter().chain([&self.changes]).any(|calls| calls.still.load(Relaxed) > 0)
    }

    /// Whether the disk answers no reads.
    pub(crate) fn reads_hang(&self) -> bool {
        self.reads.iter().any(Progress::hangs)
    }

    /// Whether the disk ends no changes, or answers nothing at all.
    pub(crate) fn changes_hang(&self) -> bool {
        self.changes.hangs() || self.reads_hang()
    }
}

/// Looks at every volume's disk, for as long as the server runs.
pub(crate) async fn run(volumes: Arc<Volumes>) -> Infallible {
    loop {
        tokio::time::sleep(LOOK_EVERY).await;
        volumes.all().iter().for_each(|volume| volume.look());
    }
}

/// The same disk, with its calls counted.
pub(crate) fn counted(disk: Arc<dyn Disk>, calls: Arc<Calls>) -> Arc<dyn Disk> {
    Arc::new(Watched { disk, calls })
}

struct Watched {
    disk: Arc<dyn Disk>,
    calls: Arc<Calls>,
}

impl Watched {
    fn read<T>(&self, what: Read, call: impl FnOnce(&dyn Disk) -> T) -> T {
        self.calls.read(what, || call(&*self.disk))
    }

    fn change<T>(&self, call: impl FnOnce(&dyn Disk) -> T) -> T {
        self.calls.changes.run(|| call(&*self.disk))
    }
}

impl Disk for Watched {
    fn open(&self, path: &Path, mode: Mode) -> io::Result<Arc<dyn File>> {
        let file = match mode {
            Mode::Read | Mode::ReadWrite => self.read(Read::Names, |disk| disk.open(path, mode)),
            Mode::CreateNew => self.change(|disk| disk.open(path, mode)),
        };
        Ok(Arc::new(WatchedFile { file: file?, calls: self.calls.clone() }))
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
    fn create_dir_all(&self, path: &Path) -> io::Result<()> {
        self.change(|disk| disk.create_dir_all(path))
    }
    fn sync_dir(&self, path: &Path) -> io::Result<()> {
        self.change(|disk| disk.sync_dir(path))
    }
    fn read_dir(&self, path: &Path) -> io::Result<Vec<Entry>> {
        self.read(Read::Names, |disk| disk.read_dir(path))
    }
    fn exists(&self, path: &Path) -> io::Result<bool> {
        self.read(Read::Names, |disk| disk.exists(path))
    }
    fn space(&self, path: &Path) -> io::Result<Space> {
        self.read(Read::Numbers, |disk| disk.space(path))
    }
    fn file_system(&self, path: &Path) -> io::Result<Option<u64>> {
        self.read(Read::Numbers, |disk| disk.file_system(path))
    }
    fn lock(&self, path: &Path) -> io::Result<Box<dyn Send + Sync>> {
        self.change(|disk| disk.lock(path))
    }
    fn descriptors(&self) -> u64 {
        self.disk.descriptors()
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
    calls: Arc<Calls>,
}

impl File for WatchedFile {
    /// Not counted: bytes from memory say nothing about the disk. A miss can start a read ahead, which
    /// waits if the disk's queue is full, so a disk that stands still is not asked.
    fn read_cached(&self, buf: &mut [u8], offset: u64) -> bool {
        !self.calls.stand_still() && self.file.read_cached(buf, offset)
    }
    fn read_at(&self, buf: &mut [u8], offset: u64) -> io::Result<usize> {
        self.calls.read(Read::Contents, || self.calls.timed(|| self.file.read_at(buf, offset)))
    }
    fn write_all_at(&self, bufs: &[io::IoSlice<'_>], offset: u64) -> io::Result<()> {
        self.calls.changes.run(|| self.file.write_all_at(bufs, offset))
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
        self.calls.read(Read::Numbers, || self.file.len())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn looks(progress: &Progress, count: u32) -> bool {
        (0..count).for_each(|_| progress.look());
        progress.hangs()
    }

    #[test]
    fn calls_that_end_are_progress_and_none_under_way_is_rest() {
        let progress = Progress::default();
        assert!(!looks(&progress, 100), "nothing is asked of it");
        progress.run(|| {
            assert!(!looks(&progress, PATIENCE - 1));
            // A slow call beside others that end: the disk is busy.
            progress.run(|| ());
            assert!(!looks(&progress, PATIENCE));
            assert!(looks(&progress, 1));
            progress.run(|| ());
            assert!(!looks(&progress, 1), "it goes on");
            assert!(looks(&progress, PATIENCE));
        });
        assert!(!looks(&progress, 1), "the last call ended");
    }

    #[test]
    fn calls_that_memory_answers_do_not_hide_reads_that_hang() {
        let calls = Calls::default();
        let seconds = |count: u32, others: &[Read]| {
            for _ in 0..count {
                others.iter().for_each(|what| calls.read(*what, || ()));
                calls.look();
            }
            calls.reads_hang()
        };
        calls.read(Read::Contents, || {
            assert!(!seconds(PATIENCE - 1, &[Read::Numbers, Read::Names]));
            assert!(seconds(1, &[Read::Numbers, Read::Names]));
        });
        assert!(!seconds(1, &[]), "it has ended");
        calls.read(Read::Names, || {
            assert!(!seconds(2 * PATIENCE, &[Read::Contents]), "the disk is busy, and reads");
            assert!(seconds(PATIENCE, &[Read::Numbers]));
        });
    }
}
