//! Detects hung disks by watching the progress of calls. A hung disk returns no error; its calls just never
//! finish.
//!
//! Calls also stop finishing on a busy disk, when they all wait for one journal commit. That disk gets more time.

mod watched_disk;

pub(crate) use watched_disk::watch_disk;

use disk::{DeviceCounters, DiskQueue, WorkKind};
use model::VolumeId;
use parking_lot::Mutex;
use std::{
    sync::{
        Arc,
        atomic::{AtomicBool, AtomicU32, AtomicU64, Ordering::Relaxed},
    },
    time::Duration,
};
use tokio::time::Instant;
use transport::VolumeQueue;

/// The interval between checks of a disk.
pub(crate) const CHECK_INTERVAL: Duration = Duration::from_secs(1);

/// Consecutive checks without progress after which a disk counts as hung, unless it is busy.
const MAX_STALLED_CHECKS: u32 = 5;

/// The same for a disk that is busy, or may be spinning up.
const MAX_BUSY_CHECKS: u32 = model::SPIN_UP_TIME.as_secs() as u32;

/// A device without counters is taken to be busy while it has this much to write: seconds of work for a shingled disk.
const BUSY_UNSYNCED_BYTES: u64 = 16 << 20;

/// A disk is assumed to spin up at most this often.
const MIN_SPIN_UP_INTERVAL: Duration = Duration::from_secs(5 * 60);

/// For how long some work has waited without progress.
#[derive(Debug, Default)]
struct Standstill {
    /// The amount of finished work at the last check.
    finished: AtomicU64,
    /// Consecutive checks that found work waiting and none newly finished.
    checks: AtomicU32,
    /// The latest of those checks in a row at which the disk was not busy either.
    idle_checks: AtomicU32,
}

impl Standstill {
    fn check(&self, is_waiting: bool, finished: u64, is_busy: bool) {
        let has_progressed = self.finished.swap(finished, Relaxed) != finished;
        if has_progressed || !is_waiting {
            self.checks.store(0, Relaxed);
            self.idle_checks.store(0, Relaxed);
            return;
        }
        self.checks.fetch_add(1, Relaxed);
        // Only progress ends a hang.
        if is_busy && !self.is_hang() {
            self.idle_checks.store(0, Relaxed);
        } else {
            self.idle_checks.fetch_add(1, Relaxed);
        }
    }

    fn is_hang(&self) -> bool {
        self.idle_checks.load(Relaxed) >= MAX_STALLED_CHECKS
            || self.checks.load(Relaxed) >= MAX_BUSY_CHECKS
    }
}

/// The progress of one kind of call.
#[derive(Debug, Default)]
struct CallProgress {
    in_flight: AtomicU64,
    finished: AtomicU64,
    standstill: Standstill,
}

/// A call in flight, until this value is dropped.
struct CallGuard<'a>(&'a CallProgress);

impl Drop for CallGuard<'_> {
    fn drop(&mut self) {
        self.0.in_flight.fetch_sub(1, Relaxed);
    }
}

impl CallProgress {
    fn begin(&self) -> CallGuard<'_> {
        self.in_flight.fetch_add(1, Relaxed);
        CallGuard(self)
    }

    fn run<T>(&self, call: impl FnOnce() -> T) -> T {
        let _call = self.begin();
        let result = call();
        self.finished.fetch_add(1, Relaxed);
        result
    }

    fn is_waiting(&self) -> bool {
        self.in_flight.load(Relaxed) > 0
    }

    fn check(&self, is_busy: bool) {
        self.standstill.check(self.is_waiting(), self.finished.load(Relaxed), is_busy);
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
    queue: Arc<DiskQueue>,
    /// The periodic probe, which also waits if work gets stuck on its way to the disk.
    probes: CallProgress,
    /// The commits of chunks, which can also get stuck in the index.
    commits: Standstill,
    /// The number of finished syncs of files.
    syncs: AtomicU64,
    /// The bytes that open files have been given since their last sync.
    unsynced_bytes: AtomicU64,
    /// The device's counters at the last check, if calls were in flight.
    device: Mutex<Option<DeviceCounters>>,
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
    pub(crate) fn check(&self, read_counters: impl FnOnce() -> Option<DeviceCounters>) {
        let has_calls = self.all_calls().chain([&self.probes]).any(CallProgress::is_waiting);
        let counters = if has_calls { read_counters() } else { None };
        let previous = std::mem::replace(&mut *self.device.lock(), counters);
        let (is_reading, is_writing) = match (previous, counters) {
            (Some(before), Some(now)) => (before.reads != now.reads, before.writes != now.writes),
            _ => (false, self.unsynced_bytes.load(Relaxed) >= BUSY_UNSYNCED_BYTES),
        };
        let may_spin_up = self.may_spin_up.load(Relaxed);
        let is_busy = may_spin_up || is_reading || is_writing;
        for reads in &self.reads {
            reads.check(is_busy);
        }
        // A frozen file system still reads, so only writes excuse a change.
        self.changes.check(may_spin_up || is_writing);

        // A probe waits in the queue, which moves while any call finishes.
        let finished =
            self.all_calls().chain([&self.probes]).map(|calls| calls.finished.load(Relaxed));
        self.probes.standstill.check(self.probes.is_waiting(), finished.sum(), is_busy);
        // A commit takes several calls, so it always gets the time of a busy disk.
        let commits = self.queue.counts(WorkKind::Commit);
        let steps = commits.finished + self.syncs.load(Relaxed);
        self.commits.check(commits.queued + commits.running > 0, steps, true);
    }

    /// The disk's queue, as clients learn of it.
    pub(crate) fn queue_of(&self, volume: VolumeId) -> VolumeQueue {
        let general = self.queue.counts(WorkKind::General);
        let commits = self.queue.counts(WorkKind::Commit);
        let length = general.queued + general.running + commits.queued + commits.running;
        VolumeQueue { volume, length: length as u32, stored_chunks: commits.finished as u32 }
    }

    /// Watches a probe from outside the disk's queue.
    pub(crate) async fn probe<T>(&self, probe: impl Future<Output = T>) -> T {
        let _call = self.probes.begin();
        let result = probe.await;
        self.probes.finished.fetch_add(1, Relaxed);
        result
    }

    fn all_calls(&self) -> impl Iterator<Item = &CallProgress> {
        self.reads.iter().chain([&self.changes])
    }

    /// Whether the last check found calls that made no progress.
    fn is_stalled(&self) -> bool {
        self.all_calls().any(|calls| calls.standstill.checks.load(Relaxed) > 0)
    }

    /// Whether work has waited for so long that only the excuse of a busy disk keeps it from counting as hung.
    pub(crate) fn is_unresponsive(&self) -> bool {
        let calls = self.all_calls().chain([&self.probes]).map(|calls| &calls.standstill);
        let mut standstills = calls.chain([&self.commits]);
        standstills.any(|standstill| standstill.checks.load(Relaxed) >= MAX_STALLED_CHECKS)
            && !self.changes_hang()
    }

    /// Whether reads are hung.
    pub(crate) fn reads_hang(&self) -> bool {
        self.reads.iter().chain([&self.probes]).any(|calls| calls.standstill.is_hang())
    }

    /// Whether changes or reads are hung.
    pub(crate) fn changes_hang(&self) -> bool {
        self.changes.standstill.is_hang() || self.commits.is_hang() || self.reads_hang()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn hangs_after_checks(progress: &CallProgress, count: u32) -> bool {
        (0..count).for_each(|_| progress.check(false));
        progress.standstill.is_hang()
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
                calls.check(|| None);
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

    /// The number of checks until a waiting change counts as hung, given the device's counters at each second.
    fn checks_until_hang(calls: &DiskCalls, counters: fn(u64) -> Option<DeviceCounters>) -> u32 {
        calls.check(|| None);
        let _change = calls.changes.begin();
        let is_hang = |second: &u32| {
            calls.check(|| counters((*second).into()));
            calls.changes_hang()
        };
        (1..100).find(is_hang).unwrap()
    }

    #[test]
    fn a_device_that_writes_is_busy_and_not_hung() {
        let calls = DiskCalls::default();
        let writing = |writes| Some(DeviceCounters { reads: 0, writes });
        assert_eq!(checks_until_hang(&calls, writing), MAX_BUSY_CHECKS);
        let frozen = |reads| Some(DeviceCounters { reads, writes: 0 });
        assert_eq!(checks_until_hang(&calls, frozen), MAX_STALLED_CHECKS);
    }

    #[test]
    fn a_busy_device_is_unresponsive_until_it_counts_as_hung() {
        let calls = DiskCalls::default();
        let _change = calls.changes.begin();
        let is_unresponsive = |second: &u32| {
            calls.check(|| Some(DeviceCounters { reads: 0, writes: (*second).into() }));
            calls.is_unresponsive()
        };
        let seconds = Vec::from_iter((1..100).filter(is_unresponsive));
        assert_eq!(seconds, Vec::from_iter(MAX_STALLED_CHECKS..MAX_BUSY_CHECKS));
    }

    #[test]
    fn a_device_without_counters_is_busy_while_much_is_unsynced() {
        let calls = Arc::new(DiskCalls::default());
        let dir = tempfile::tempdir().unwrap();
        let disk = watch_disk(Arc::new(disk::OsDisk), calls.clone());
        let file = disk.open(&dir.path().join("chunk"), disk::OpenMode::CreateNew).unwrap();
        let data = vec![0; BUSY_UNSYNCED_BYTES as usize];
        file.write_all_at(&[std::io::IoSlice::new(&data)], 0).unwrap();
        assert_eq!(checks_until_hang(&calls, |_| None), MAX_BUSY_CHECKS);
        drop(file);
        assert_eq!(checks_until_hang(&calls, |_| None), MAX_STALLED_CHECKS);
    }

    #[tokio::test]
    async fn work_that_never_reaches_an_idle_disk_is_a_hang() {
        let calls = DiskCalls::default();
        let mut probe = Box::pin(calls.probe(std::future::pending::<()>()));
        assert!(futures::poll!(&mut probe).is_pending());
        for _ in 0..2 * MAX_BUSY_CHECKS {
            calls.read(ReadKind::Data, || ());
            calls.check(|| None);
            assert!(!calls.reads_hang(), "a long queue that moves is no hang");
        }
        (0..MAX_STALLED_CHECKS).for_each(|_| calls.check(|| None));
        assert!(calls.reads_hang());
    }
}
