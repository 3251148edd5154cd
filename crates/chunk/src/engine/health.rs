//! A volume's health: failure, hangs, load, and the resulting score.

use crate::{VolumeError, engine::watchdog::DiskCalls};
use disk::{DeviceCounters, DiskSpace, InodeCounts};
use parking_lot::Mutex;
use std::{
    fmt,
    panic::{AssertUnwindSafe, catch_unwind},
    path::{Path, PathBuf},
    sync::{
        Arc, OnceLock,
        atomic::{AtomicBool, AtomicU32, AtomicUsize, Ordering},
    },
};
use tokio::sync::Notify;

/// Total buffer bytes of all requests of a server. With more requests, each buffer shrinks. Uploads use up to twice
/// this, because they fill one batch while they write another.
const BUFFERS_BYTES: usize = 16 << 20;

/// The least and the most that one request prefetches. A hard disk reads 1 MiB in the time of a seek, and with 4 MiB
/// spends three quarters of its time reading.
const PREFETCH_BYTES: (usize, usize) = (1 << 20, 4 << 20);

/// The page cache that the prefetches of a server's requests share. More might be evicted before it is read.
const ALL_PREFETCH_BYTES: usize = 256 << 20;

/// The smallest buffer of a request; smaller ones cost more in calls than they save.
const MIN_BUFFER_BYTES: usize = 64 * 1024;

/// Maximum bytes per write. Larger than a read, because each write switches to another thread and back: at
/// 256 KiB, thread wakeups took a fifth of the time.
const WRITE_BYTES: usize = 1 << 20;

/// The health of a volume, shared by all tasks that work on it.
#[derive(Debug)]
pub struct HealthMonitor {
    path: PathBuf,
    reserve_bytes: Option<u64>,
    failed: OnceLock<VolumeFailure>,
    calls: Arc<DiskCalls>,
    /// Whether the disk was hung at the last check.
    hung: AtomicBool,
    /// Notified by each check that finds the disk hung.
    found_hung: Notify,
    /// Whether the file system was read-only at the last query of its space.
    read_only: AtomicBool,
    /// Why the volume was full at the last heartbeat.
    full_reason: Mutex<Option<FullReason>>,
    /// Whether the file system has rejected a write for lack of space, and no probe has passed since.
    out_of_space: AtomicBool,
    read_errors: AtomicU32,
    rejected_for_space: AtomicBool,
    in_flight: AtomicUsize,
    /// Requests in flight on all volumes of the server, which share its memory.
    server_in_flight: Arc<AtomicUsize>,
}

/// Why a volume is out of service.
#[derive(Debug, thiserror::Error)]
pub enum VolumeFailure {
    #[error("another volume is at its path")]
    Replaced,
    #[error("its volume.json is missing; its disk may have been unmounted")]
    Missing,
    /// The disk is still at its path.
    #[error("cannot read its volume.json: {0}")]
    Unreadable(std::io::Error),
    #[error("{0}")]
    Other(String),
}

/// The failure reason of a volume whose code panicked.
pub(crate) const PANICKED: &str = "its code panicked; the server's log has the message";

/// The reserved inodes of a file system with `total` inodes.
pub(crate) fn inode_reserve(total: u64) -> u64 {
    (total / 100).clamp(256, 4096)
}

impl HealthMonitor {
    /// Creates the state of a healthy volume. `reserve_bytes` is as in [`Config`](crate::Config). `server_in_flight`
    /// counts the requests of all volumes of a server.
    pub fn new(
        path: &Path,
        reserve_bytes: Option<u64>,
        server_in_flight: Arc<AtomicUsize>,
    ) -> Arc<Self> {
        Arc::new(Self {
            path: path.into(),
            reserve_bytes,
            failed: OnceLock::new(),
            calls: Arc::default(),
            hung: AtomicBool::new(false),
            found_hung: Notify::new(),
            read_only: AtomicBool::new(false),
            full_reason: Mutex::default(),
            out_of_space: AtomicBool::new(false),
            read_errors: AtomicU32::new(0),
            rejected_for_space: AtomicBool::new(false),
            in_flight: AtomicUsize::new(0),
            server_in_flight,
        })
    }

    /// Takes the volume out of service until it is opened again. Only the first reason is kept.
    pub fn fail(&self, reason: impl Into<String>) {
        self.fail_with(VolumeFailure::Other(reason.into()));
    }

    pub(crate) fn fail_with(&self, failure: VolumeFailure) {
        let reason = failure.to_string();
        if self.failed.set(failure).is_ok() {
            tracing::error!(volume = %self.path.display(), reason, "the volume failed");
            metrics::counter!("cairn_volume_failures_total").increment(1);
        }
    }

    /// Runs blocking work of the volume. A panic in it fails this volume, and reaches no caller.
    pub(crate) fn catch_panic<T>(
        &self,
        work: impl FnOnce() -> Result<T, VolumeError>,
    ) -> Result<T, VolumeError> {
        catch_unwind(AssertUnwindSafe(work)).unwrap_or_else(|_| {
            self.fail(PANICKED);
            Err(VolumeError::Failed { path: self.path.clone(), reason: PANICKED.into() })
        })
    }

    /// Takes the volume out of service for a shutdown, which does not count as a failure.
    pub fn close(&self) {
        let _ = self.failed.set(VolumeFailure::Other("the server is stopping".to_owned()));
    }

    /// Why the volume failed, if it did.
    pub fn failed(&self) -> Option<&VolumeFailure> {
        self.failed.get()
    }

    /// The counters of the disk's calls.
    pub(crate) fn calls(&self) -> Arc<DiskCalls> {
        self.calls.clone()
    }

    /// Checks whether the disk makes progress. Called once a second.
    pub(crate) fn check_progress(&self, read_counters: impl FnOnce() -> Option<DeviceCounters>) {
        self.calls.check(read_counters);
        let hangs = self.calls.changes_hang();
        if hangs {
            self.found_hung.notify_waiters();
        }
        if self.hung.swap(hangs, Ordering::Relaxed) == hangs {
            return;
        }
        let volume = self.path.display();
        match hangs {
            true => {
                tracing::error!(%volume, "the volume's disk hangs: the volume accepts no new chunks");
                metrics::counter!("cairn_volume_hangs_total").increment(1);
            }
            false => tracing::info!(%volume, "the volume's disk responds again"),
        }
    }

    /// Waits for a read, but fails if the disk's reads hang meanwhile. A client would take the disk for busy, and wait long.
    pub(crate) async fn unless_reads_hang<T>(
        &self,
        read: impl Future<Output = Result<T, VolumeError>>,
    ) -> Result<T, VolumeError> {
        let hang = async {
            while !self.calls.reads_hang() {
                self.found_hung.notified().await;
            }
        };
        tokio::select! {
            biased;
            result = read => result,
            () = hang => Err(self.hung_error()),
        }
    }

    /// Records whether the file system is read-only.
    pub(crate) fn note_read_only(&self, read_only: bool) {
        if self.read_only.swap(read_only, Ordering::Relaxed) == read_only {
            return;
        }
        let volume = self.path.display();
        match read_only {
            true => tracing::error!(%volume, "the volume is read-only: it accepts no new chunks"),
            false => tracing::info!(%volume, "the volume is writable again"),
        }
    }

    /// Why the volume accepts no chunks regardless of free space: it has failed, is hung, or is read-only.
    pub fn problem(&self) -> Option<String> {
        let temporary = || self.write_error().map(|error| error.to_string());
        self.failed().map(ToString::to_string).or_else(temporary)
    }

    /// Why the volume temporarily rejects changes, although it has not failed.
    fn write_error(&self) -> Option<VolumeError> {
        if self.calls.changes_hang() {
            return Some(self.hung_error());
        }
        let read_only = self.read_only.load(Ordering::Relaxed);
        read_only.then(|| VolumeError::ReadOnly { path: self.path.clone() })
    }

    fn hung_error(&self) -> VolumeError {
        VolumeError::Hangs { path: self.path.clone() }
    }

    /// Rejects work on a failed volume.
    pub fn check(&self) -> Result<(), VolumeError> {
        match self.failed() {
            None => Ok(()),
            Some(reason) => {
                Err(VolumeError::Failed { path: self.path.clone(), reason: reason.to_string() })
            }
        }
    }

    /// The reserved bytes of a file system of `total` bytes. Deletes and the file system need free space, and a
    /// file system slows down long before it is full.
    pub fn reserve(&self, total: u64) -> u64 {
        self.reserve_bytes.unwrap_or(model::Capacity::default_reserve(total))
    }

    /// Counts a chunk that could not be read.
    pub fn note_read_error(&self) {
        self.read_errors.fetch_add(1, Ordering::Relaxed);
        metrics::counter!("cairn_chunk_read_errors_total").increment(1);
    }

    /// The number of read errors since the last call.
    pub(crate) fn take_read_errors(&self) -> u32 {
        self.read_errors.swap(0, Ordering::Relaxed)
    }

    /// Records that a chunk was rejected for lack of space.
    pub(crate) fn note_full(&self) {
        self.rejected_for_space.store(true, Ordering::Relaxed);
    }

    /// Whether a chunk was rejected for lack of space since the last call.
    pub(crate) fn take_rejected_for_space(&self) -> bool {
        self.rejected_for_space.swap(false, Ordering::Relaxed)
    }

    /// Records whether the file system rejects writes for lack of space.
    pub(crate) fn set_out_of_space(&self, is_out: bool) {
        self.out_of_space.store(is_out, Ordering::Relaxed);
    }

    /// Whether the file system rejects writes for lack of space, whatever it reports as free.
    pub(crate) fn is_out_of_space(&self) -> bool {
        self.out_of_space.load(Ordering::Relaxed)
    }

    /// Records, at each heartbeat, why the volume is full.
    pub(crate) fn set_full_reason(&self, full_reason: Option<FullReason>) {
        *self.full_reason.lock() = full_reason;
    }

    /// The volume's problem, in a sentence for operators; `None` if it is healthy.
    pub fn warning(&self) -> Option<String> {
        let (path, full_reason) = (self.path.display(), *self.full_reason.lock());
        let full = full_reason
            .map(|why| format!("volume {path} is full, and accepts only deletes: {why}"));
        self.problem().map(|why| format!("volume {path} does not work: {why}")).or(full)
    }

    /// The number of requests in flight.
    pub fn in_flight(&self) -> usize {
        self.in_flight.load(Ordering::Relaxed)
    }

    /// The largest size of one read buffer; a request has two. The total for all requests is bounded as far as
    /// one block per buffer allows, so that memory does not grow with the load. Readers hash and decode whole blocks
    /// faster than parts of them.
    pub(crate) fn buffer_bytes(&self) -> usize {
        let blocks = (self.share_of(BUFFERS_BYTES) / 2 / MIN_BUFFER_BYTES).max(1);
        blocks * stripe::FULL_BLOCK_BYTES
    }

    /// How far the page cache is filled ahead of one request.
    pub(crate) fn prefetch_bytes(&self) -> u64 {
        let (min, max) = PREFETCH_BYTES;
        self.share_of(ALL_PREFETCH_BYTES).clamp(min, max) as u64
    }

    /// The bytes that one request writes at a time.
    pub(crate) fn batch_bytes(&self) -> usize {
        self.share_of(BUFFERS_BYTES).clamp(MIN_BUFFER_BYTES, WRITE_BYTES)
    }

    /// One request's share of `total_bytes`.
    fn share_of(&self, total_bytes: usize) -> usize {
        total_bytes / self.server_in_flight.load(Ordering::Relaxed).max(1)
    }

    /// Like [`HealthMonitor::admit`], for a request that changes the volume.
    pub fn admit_change(self: &Arc<Self>) -> Result<RequestGuard, VolumeError> {
        match self.write_error() {
            Some(error) => Err(error),
            None => self.admit(),
        }
    }

    /// Admits a request, which counts as in flight until the guard is dropped. A hung disk gets no more
    /// requests, because each would hold a thread that other volumes need.
    pub fn admit(self: &Arc<Self>) -> Result<RequestGuard, VolumeError> {
        self.check()?;
        if self.calls.reads_hang() {
            return Err(self.hung_error());
        }
        self.server_in_flight.fetch_add(1, Ordering::Relaxed);
        self.in_flight.fetch_add(1, Ordering::Relaxed);
        Ok(RequestGuard(self.clone()))
    }
}

/// The guard of a request in flight.
#[derive(Debug)]
pub struct RequestGuard(Arc<HealthMonitor>);

impl Drop for RequestGuard {
    fn drop(&mut self) {
        self.0.in_flight.fetch_sub(1, Ordering::Relaxed);
        self.0.server_in_flight.fetch_sub(1, Ordering::Relaxed);
    }
}

/// The measurements that a score is computed from.
#[derive(Debug, Clone, Copy)]
pub struct ScoreInputs {
    /// The volume's total and free space.
    pub space: DiskSpace,
    /// The reserved bytes.
    pub reserve: u64,
    /// Requests in flight.
    pub in_flight: usize,
    /// Read errors since the last measurement.
    pub read_errors: u32,
    /// Whether a chunk was rejected for lack of space since the last measurement.
    pub rejected: bool,
    /// Whether the file system rejects writes for lack of space.
    pub out_of_space: bool,
    /// Whether the volume failed or hangs.
    pub failed: bool,
}

/// Why a volume is full.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum FullReason {
    Bytes { free: u64, reserve: u64 },
    Inodes { free: u64, reserve: u64 },
    Quota,
}

impl fmt::Display for FullReason {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Bytes { free, reserve } => {
                write!(f, "{} MiB are free, and its reserve is {} MiB", free >> 20, reserve >> 20)
            }
            Self::Inodes { free, reserve } => {
                write!(f, "{free} inodes are free, and its reserve is {reserve} inodes")
            }
            Self::Quota => f.write_str(
                "its file system reports free space but rejects writes; a quota may be used \
                 up",
            ),
        }
    }
}

/// Computes a volume's score once a second. The score falls immediately and rises slowly.
#[derive(Debug, Clone, Default)]
pub struct ScoreTracker {
    score: Option<u8>,
    /// Recent read errors. The count drops by one every [`ERROR_DECAY_HEARTBEATS`].
    errors: u32,
    heartbeats: u32,
    /// Whether the previous heartbeat saw a chunk rejected for lack of space. A rejection marks the volume full for two
    /// heartbeats, so that the metadata nodes see all volumes that rejected one upload as full at the same time.
    rejected: bool,
    /// Why the volume is full. It stays full until a quarter more than the reserve is free; otherwise the space
    /// freed by a rejected upload would attract the next one.
    full_reason: Option<FullReason>,
}

/// Maximum points gained per heartbeat, so that a recovered volume regains load gradually.
const MAX_SCORE_GAIN: u8 = 5;
/// The points that a read error costs.
const ERROR_COST: u32 = 10;
/// Maximum read errors counted; this many bring any score down to 1.
const MAX_ERRORS: u32 = 10;
const ERROR_DECAY_HEARTBEATS: u32 = 6;
/// The number of concurrent requests that halves the score.
const HALF_SCORE_REQUESTS: u64 = 64;

impl ScoreTracker {
    /// Takes the measurements of a heartbeat, and returns the new score.
    pub fn update(&mut self, inputs: &ScoreInputs) -> u8 {
        self.heartbeats = self.heartbeats.wrapping_add(1);
        if self.heartbeats.is_multiple_of(ERROR_DECAY_HEARTBEATS) {
            self.errors = self.errors.saturating_sub(1);
        }
        self.errors = self.errors.saturating_add(inputs.read_errors).min(MAX_ERRORS);
        self.full_reason = self.find_full_reason(inputs);
        self.rejected = inputs.rejected;
        let target = self.target(inputs);
        let score = match self.score {
            Some(last) => target.min(last.saturating_add(MAX_SCORE_GAIN)),
            None => target,
        };
        self.score = Some(score);
        score
    }

    /// Why the volume was full at the last heartbeat.
    pub(crate) fn full_reason(&self) -> Option<FullReason> {
        self.full_reason
    }

    fn find_full_reason(&self, inputs: &ScoreInputs) -> Option<FullReason> {
        let is_short = |free: u64, reserve: u64| {
            free <= reserve.saturating_add(if self.full_reason.is_some() { reserve / 4 } else { 0 })
        };
        let ScoreInputs { space: DiskSpace { free, inodes, .. }, reserve, .. } = *inputs;
        if is_short(free, reserve) {
            Some(FullReason::Bytes { free, reserve })
        } else if let Some(InodeCounts { total, free }) = inodes
            && is_short(free, inode_reserve(total))
        {
            Some(FullReason::Inodes { free, reserve: inode_reserve(total) })
        } else if inputs.out_of_space {
            Some(FullReason::Quota)
        } else {
            (inputs.rejected || self.rejected).then_some(FullReason::Bytes { free, reserve })
        }
    }

    fn target(&self, inputs: &ScoreInputs) -> u8 {
        let DiskSpace { total, free, .. } = inputs.space;
        let reserve = inputs.reserve;
        if inputs.failed || self.full_reason.is_some() {
            return 0;
        }
        let usable = u128::from(total.saturating_sub(reserve).max(1));
        let score = (u128::from(free - reserve) * 100 / usable).min(100) as u64;
        let score = score * HALF_SCORE_REQUESTS / (HALF_SCORE_REQUESTS + inputs.in_flight as u64);
        // A working volume with free space scores at least 1, because 0 means full.
        (score as u32).saturating_sub(self.errors * ERROR_COST).max(1) as u8
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const GIB: u64 = 1 << 30;

    fn measures(free: u64) -> ScoreInputs {
        let space = DiskSpace { total: 100 * GIB, free, read_only: false, inodes: None };
        ScoreInputs {
            space,
            reserve: GIB,
            in_flight: 0,
            read_errors: 0,
            rejected: false,
            out_of_space: false,
            failed: false,
        }
    }

    #[test]
    fn the_reserve_is_a_share_of_the_disk_unless_configured() {
        let reserve = |configured, total| {
            HealthMonitor::new(Path::new("/v"), configured, Arc::default()).reserve(total)
        };
        assert_eq!(reserve(None, 100 * GIB), GIB);
        assert_eq!(reserve(None, GIB), 64 << 20);
        assert_eq!(reserve(None, 4000 * GIB), 4 * GIB);
        assert_eq!(reserve(Some(5), 4000 * GIB), 5);
    }

    #[test]
    fn the_score_falls_immediately_and_rises_slowly() {
        let mut tracker = ScoreTracker::default();
        assert_eq!(tracker.update(&measures(100 * GIB)), 100);
        assert_eq!(tracker.update(&measures(GIB)), 0, "only the reserve is left");
        let rising: Vec<_> = (0..3).map(|_| tracker.update(&measures(100 * GIB))).collect();
        assert_eq!(rising, [5, 10, 15]);
        assert_eq!(tracker.update(&ScoreInputs { failed: true, ..measures(100 * GIB) }), 0);
    }

    #[test]
    fn a_full_volume_stays_full_until_well_above_the_reserve() {
        let mut tracker = ScoreTracker::default();
        let edge = measures(GIB + GIB / 10);
        assert_eq!(tracker.update(&edge), 1);
        assert_eq!(tracker.update(&ScoreInputs { rejected: true, ..edge }), 0);
        assert_eq!(tracker.update(&edge), 0, "the rejected upload has freed its space");
        assert_eq!(tracker.update(&measures(2 * GIB)), 1);
        assert_eq!(tracker.update(&edge), 1);
    }

    #[test]
    fn load_and_errors_lower_the_score_and_errors_decay() {
        let mut tracker = ScoreTracker::default();
        let busy = ScoreInputs { in_flight: 64, ..measures(100 * GIB) };
        assert_eq!(tracker.update(&busy), 50);
        let mut tracker = ScoreTracker::default();
        let bad = ScoreInputs { read_errors: 1000, ..measures(100 * GIB) };
        assert_eq!(tracker.update(&bad), 1, "the volume is not full");
        assert_eq!(tracker.update(&ScoreInputs { in_flight: 1 << 20, ..bad }), 1);
        let last = (0..200).map(|_| tracker.update(&measures(100 * GIB))).last();
        assert_eq!(last, Some(100));
        assert_eq!(
            ScoreTracker::default().update(&measures(GIB + GIB / 100)),
            1,
            "any free space scores at least 1"
        );
    }

    #[test]
    fn a_failed_volume_rejects_work_and_keeps_its_first_reason() {
        let health = HealthMonitor::new(Path::new("/v"), None, Arc::default());
        let guard = health.admit().unwrap();
        assert_eq!(health.in_flight(), 1);
        drop(guard);
        assert_eq!(health.in_flight(), 0);
        health.fail("first");
        health.fail("second");
        assert!(health.admit().unwrap_err().to_string().contains("first"));
    }

    #[test]
    fn requests_of_all_volumes_share_the_memory_of_the_server() {
        let server_in_flight = Arc::default();
        let volume = || HealthMonitor::new(Path::new("/v"), None, Arc::clone(&server_in_flight));
        let volumes = [volume(), volume()];
        assert_eq!(
            volumes[0].batch_bytes(),
            WRITE_BYTES,
            "a single request gets the largest useful buffer"
        );
        let guards: Vec<_> = (0..64).map(|n| volumes[n % 2].admit().unwrap()).collect();
        for volume in &volumes {
            assert_eq!(volume.batch_bytes() * guards.len(), BUFFERS_BYTES);
            assert_eq!(volume.buffer_bytes(), 2 * stripe::FULL_BLOCK_BYTES);
        }
        drop(guards);
        assert_eq!(volumes[1].batch_bytes(), WRITE_BYTES);
    }
}
