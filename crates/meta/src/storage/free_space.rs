//! The free space on the data directory's disk, and which commands it allows.
//!
//! The reserve is for files that a node must always be able to write: log segments, the state stores' tables
//! and their compaction output, and snapshots. Commands that grow the metadata are rejected once free bytes or
//! inodes fall below it. Deletes are still accepted, because they free space, but stop before the disk is
//! completely full: a failed write to the log or a state store is fatal, whereas a full node still serves reads.
//! While the log or a state store waits for space, no command is accepted.
//!
//! The *ballast* is a set of files that the node deletes to gain space when other programs have filled the disk.

mod ballast;

pub use ballast::Ballast;

use crate::Config;
use diagnosis::DiskStatus;
use model::{Error, ErrorCause, ErrorKind, NodeId, Subject};
use parking_lot::Mutex;
use std::{
    fmt,
    path::PathBuf,
    sync::{
        Arc,
        atomic::{AtomicBool, AtomicU64, Ordering},
    },
    time::Duration,
};
use tokio::time::{Instant, timeout};
use wal::Wal;

/// Maximum age of the measurement used to admit a command. A measurement costs microseconds, and a fast
/// disk writes a few megabytes in this time.
const MAX_MEASUREMENT_AGE: Duration = Duration::from_millis(10);

/// How long a command waits for a measurement.
const MEASURE_TIMEOUT: Duration = Duration::from_secs(1);

/// Free bytes below which no command is accepted: the combined write buffers of all state stores. Inline data needs no
/// allowance, because it is already rejected at the reserve. This is less than chunk servers leave free on a disk that
/// they share with the node.
pub const MIN_FREE_BYTES: u64 = 32 << 20;

/// With a small reserve, the minimum is the reserve divided by this, if that is less than [`MIN_FREE_BYTES`].
const MIN_FREE_DIVISOR: u64 = 8;

/// The reserve of inodes: some tables and snapshots for each partition.
const RESERVE_INODES: u64 = 512;

/// Free inodes below which no command is accepted.
const MIN_FREE_INODES: u64 = 64;

/// A disk is being filled for [`FILLING_TIME`] after it has lost this much free space between two measurements.
const FILLING_BYTES: u64 = 8 << 20;

const FILLING_TIME: Duration = Duration::from_secs(3);

fn min_free_bytes(reserve_bytes: u64) -> u64 {
    MIN_FREE_BYTES.min(reserve_bytes / MIN_FREE_DIVISOR)
}

/// Why a node accepts only deletes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum SpaceShortage {
    Bytes,
    Inodes,
    Quota,
    WaitingWrite,
}

impl fmt::Display for SpaceShortage {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Bytes => "its free space has reached the reserve",
            Self::Inodes => "its free inodes have reached the reserve",
            Self::Quota => "a quota of its file system is exhausted",
            Self::WaitingWrite => "a write of the metadata waits for space",
        })
    }
}

/// A measurement of free space.
#[derive(Debug, Clone, Copy)]
pub struct SpaceMeasurement {
    /// The size of the file system, in bytes.
    pub total: u64,
    /// Bytes that the file system reports as free.
    pub free: u64,
    /// Bytes that the node can count on: fewer under a quota, and none without inodes.
    pub usable: u64,
    pub shortage: Option<SpaceShortage>,
}

/// Watches the free space of a node's data directory.
pub struct SpaceMonitor {
    node: NodeId,
    data_dir: PathBuf,
    reserve_bytes: u64,
    wal: Wal,
    ballast: Option<Ballast>,
    /// The last measurement, and when it finished.
    last: Mutex<Option<(Instant, SpaceMeasurement)>>,
    /// Held during a measurement. Other callers wait and share its result.
    measuring: tokio::sync::Mutex<()>,
    /// When a write was last rejected for lack of space, on this disk or on volumes.
    last_rejection: Mutex<Option<Instant>>,
    /// When a measurement last found [`FILLING_BYTES`] less free space than the one before.
    last_drop: Mutex<Option<Instant>>,
    /// Counts the state stores that wait for space to sync: each holds a clone.
    pub waiting_syncs: Arc<()>,
    /// The size of the log above which it takes no inline data.
    pub max_log_bytes: AtomicU64,
    /// Whether the node holds space that it frees by itself when the store is full.
    pub has_space_to_free: AtomicBool,
}

impl SpaceMonitor {
    /// Watches the data directory that holds `wal`.
    pub fn new(node: NodeId, config: &Config, wal: Wal, ballast: Option<Ballast>) -> Self {
        if let Some(ballast) = ballast.clone() {
            wal.set_space_release(Box::new(move |failures| ballast.make_space_for_log(failures)));
        }
        Self {
            node,
            data_dir: config.data_dir.clone(),
            reserve_bytes: config.reserve_bytes,
            wal,
            ballast,
            last: Mutex::default(),
            measuring: tokio::sync::Mutex::default(),
            last_rejection: Mutex::default(),
            last_drop: Mutex::default(),
            waiting_syncs: Arc::default(),
            max_log_bytes: AtomicU64::new(u64::MAX),
            has_space_to_free: AtomicBool::new(false),
        }
    }

    pub fn last_measurement(&self) -> Option<SpaceMeasurement> {
        self.last.lock().map(|(_, measurement)| measurement)
    }

    /// Whether the last measurement allows only deletes.
    pub fn is_low(&self) -> bool {
        self.last_measurement().is_some_and(|measurement| measurement.shortage.is_some())
    }

    /// Whether the last measurement allows no command at all.
    pub fn is_exhausted(&self) -> bool {
        self.last_measurement().is_some_and(|measurement| self.lacks_room(measurement, 0))
    }

    /// Whether no command can be accepted once `bytes` more are on the disk.
    fn lacks_room(&self, measurement: SpaceMeasurement, bytes: u64) -> bool {
        measurement.usable < min_free_bytes(self.reserve_bytes) + bytes || self.has_waiting_write()
    }

    /// Whether the log or a state store waits for space.
    fn has_waiting_write(&self) -> bool {
        self.wal.waits_for_space() || Arc::strong_count(&self.waiting_syncs) > 1
    }

    /// The cause and the remedy, while the log or a state store waits for space.
    pub fn waiting_write(&self) -> Option<String> {
        self.has_waiting_write().then(|| self.full_error(SpaceShortage::WaitingWrite).message)
    }

    /// Whether the disk is nearly full and still losing space, so that the free space may be gone in a moment.
    pub fn is_being_filled(&self) -> bool {
        self.is_low() && self.last_drop.lock().is_some_and(|at| at.elapsed() < FILLING_TIME)
    }

    /// Records that a write was rejected for lack of space, on this disk or on volumes.
    pub fn note_rejection(&self) {
        *self.last_rejection.lock() = Some(Instant::now());
    }

    /// Whether a write was rejected for lack of space within the last `span`.
    pub fn has_rejected_within(&self, span: Duration) -> bool {
        self.last_rejection.lock().is_some_and(|at| at.elapsed() < span)
    }

    /// Creates or deletes the ballast as the disk requires. `is_busy` means that the node has changes to write.
    pub async fn maintain_ballast(&self, is_busy: bool) {
        // A write that waits has deleted the ballast, and needs any space that returns.
        if let Some(ballast) = &self.ballast
            && !self.has_waiting_write()
        {
            // A timeout is ignored here: a hung disk is detected when the log is written.
            let _timed_out = timeout(MEASURE_TIMEOUT, ballast.maintain(is_busy)).await;
        }
    }

    /// Measures the free space.
    ///
    /// # Errors
    /// The file system does not report it.
    pub async fn measure(&self) -> Result<SpaceMeasurement, wal::Error> {
        self.measure_within(Duration::ZERO).await
    }

    /// The last measurement if it is younger than `age`, or else a new one.
    async fn measure_within(&self, age: Duration) -> Result<SpaceMeasurement, wal::Error> {
        let recent = || self.last.lock().filter(|(at, _)| at.elapsed() < age);
        if let Some((_, measurement)) = recent() {
            return Ok(measurement);
        }
        let _guard = self.measuring.lock().await;
        if let Some((_, measurement)) = recent() {
            return Ok(measurement);
        }
        let previous_shortage =
            self.last_measurement().and_then(|measurement| measurement.shortage);
        let measurement = self.assess(self.wal.space().await?, previous_shortage);
        let previous = self.last.lock().replace((Instant::now(), measurement));
        if previous.is_some_and(|(_, it)| it.free.saturating_sub(measurement.free) > FILLING_BYTES)
        {
            *self.last_drop.lock() = Some(Instant::now());
        }
        if measurement.shortage == previous_shortage {
            return Ok(measurement);
        }
        match measurement.shortage {
            Some(why) => tracing::error!(
                free = measurement.free,
                reserve = self.reserve_bytes,
                "the metadata disk is nearly full, so only deletes are accepted: {why}"
            ),
            None => tracing::info!(
                free = measurement.free,
                "the metadata disk has enough free space again"
            ),
        }
        Ok(measurement)
    }

    /// Derives the shortage and the usable bytes from `space`. A shortage ends only well above the reserve: a rejected
    /// upload frees its own space, which would otherwise end the shortage at once.
    fn assess(
        &self,
        space: wal::LogSpace,
        previous_shortage: Option<SpaceShortage>,
    ) -> SpaceMeasurement {
        let free = space.free;
        let inodes = space.inodes.unwrap_or(u64::MAX);
        let needed = |kind, reserve| {
            if previous_shortage == Some(kind) { DiskStatus::resumes_at(reserve) } else { reserve }
        };
        // The reported free space ignores quotas, so a quota shows only when an allocation fails in spite of it.
        let has_log_hit_quota = space.low && free >= self.reserve_bytes;
        let is_over_quota =
            has_log_hit_quota || self.ballast.as_ref().is_some_and(Ballast::is_over_quota);
        let shortage = if free < needed(SpaceShortage::Bytes, self.reserve_bytes) {
            Some(SpaceShortage::Bytes)
        } else if inodes < needed(SpaceShortage::Inodes, RESERVE_INODES) {
            Some(SpaceShortage::Inodes)
        } else if self.has_waiting_write() {
            Some(SpaceShortage::WaitingWrite)
        } else {
            is_over_quota.then_some(SpaceShortage::Quota)
        };
        // While only a state store waits, snapshots may still fit, and free the log's space for it.
        let usable = if inodes < MIN_FREE_INODES || self.wal.waits_for_space() {
            0
        } else if is_over_quota {
            // Under a quota, the node can count only on the space that deleting the ballast frees.
            free.min(Ballast::bytes(self.reserve_bytes))
        } else {
            free
        };
        SpaceMeasurement { total: space.total, free, usable, shortage }
    }

    /// A measurement fresh enough for a command, if available. The maintenance worker warns of a file system
    /// that does not report free space; a hung one is detected when the log is written.
    async fn recent_measurement(&self) -> Option<SpaceMeasurement> {
        timeout(MEASURE_TIMEOUT, self.measure_within(MAX_MEASUREMENT_AGE)).await.ok()?.ok()
    }

    /// Rejects a command while there is too little space for any.
    ///
    /// # Errors
    /// [`ErrorKind::Exhausted`].
    pub async fn check(&self) -> Result<(), Error> {
        self.check_after(0).await
    }

    /// As [`Self::check`], once `bytes` more are on the disk.
    pub async fn check_after(&self, bytes: u64) -> Result<(), Error> {
        let is_short = |measurement: &SpaceMeasurement| self.lacks_room(*measurement, bytes);
        let mut measurement = self.recent_measurement().await;
        if measurement.as_ref().is_some_and(is_short) && self.ballast.is_some() {
            // Deleting the ballast may free enough.
            self.maintain_ballast(true).await;
            measurement = timeout(MEASURE_TIMEOUT, self.measure()).await.ok().and_then(Result::ok);
        }
        let Some(measurement) = measurement.filter(is_short) else { return Ok(()) };
        Err(self.full_error(measurement.shortage.unwrap_or(SpaceShortage::Bytes)))
    }

    /// Rejects a command that grows the metadata while less than the reserve is free.
    ///
    /// # Errors
    /// [`ErrorKind::Exhausted`].
    pub async fn check_growth(&self) -> Result<(), Error> {
        let Some(why) =
            self.recent_measurement().await.and_then(|measurement| measurement.shortage)
        else {
            return Ok(());
        };
        self.note_rejection();
        if self.has_waiting_write() {
            return Err(self.full_error(why));
        }
        Err(self.exhausted_error(
            "nearly full: the node accepts only deletes until space is freed in",
            why,
        ))
    }

    /// Whether twice the reserve would stay free after writing `bytes`, and the log is not too large. Inline data
    /// requires that: it can be written as chunks instead, and must leave space for metadata, which cannot.
    pub async fn has_ample_space(&self, bytes: u64) -> bool {
        if self.wal.file_bytes() > self.max_log_bytes.load(Ordering::Relaxed) {
            return false;
        }
        let ample = self.reserve_bytes.saturating_mul(2).saturating_add(bytes);
        self.recent_measurement().await.is_none_or(|measurement| measurement.usable >= ample)
    }

    fn full_error(&self, why: SpaceShortage) -> Error {
        let how = "full: the node accepts no changes, not even deletes, until other files are \
                   removed from the file system of";
        self.exhausted_error(how, why).with_cause(ErrorCause::DeletesRefused)
    }

    /// `how` says how full the disk is, and ends so that the directory's path can follow.
    fn exhausted_error(&self, how: &str, why: SpaceShortage) -> Error {
        let (node, dir) = (self.node, self.data_dir.display());
        let message = format!("the disk of metadata node {node} is {how} {dir}; {why}");
        Error::new(ErrorKind::Exhausted, Subject::Node, message)
    }
}
