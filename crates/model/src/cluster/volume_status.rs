//! A volume's history as the directory partition records it, and its health as heartbeats report it.

use crate::Error;
use serde::{Deserialize, Serialize};

/// A volume's status: the directory partition's record of its history. Times are microseconds since 1970.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Standing {
    /// When the volume was removed. A removed volume is permanently out.
    pub removed: Option<u64>,
    /// When the volume went down, if it is down.
    pub down_since: Option<u64>,
    /// The end of a pause, during which the volume may be down without triggering repair.
    pub paused_until: Option<u64>,
    /// The map epoch in which the volume was found rolled back to an older state; 0 if that never happened.
    pub reverted: u64,
    /// The map epoch in which an operator last allowed the deletion of its garbage; 0 if never.
    pub garbage_allowed: u64,
    /// Its disk, as of its last registration.
    pub drive: Option<Drive>,
    /// Its class, and whether it is remote. Stored in a separate record.
    #[serde(skip)]
    pub kind: crate::VolumeKind,
}

/// A volume's disk. Fields that the operating system does not report are empty.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Drive {
    /// The volume's directory.
    pub path: String,
    /// The device's number, `major:minor`.
    pub device: String,
    /// The model name.
    pub model: String,
    /// The serial number.
    pub serial: String,
}

impl Drive {
    /// The maximum length of each field, in bytes.
    const MAX_BYTES: usize = 4096;

    /// Rejects fields that are too long.
    pub fn check(&self) -> Result<(), Error> {
        let Self { path, device, model, serial } = self;
        if [path, device, model, serial].iter().any(|field| field.len() > Self::MAX_BYTES) {
            let max_bytes = Self::MAX_BYTES;
            return Err(Error::invalid(format!(
                "a disk's path or name has over {max_bytes} bytes"
            )));
        }
        Ok(())
    }
}

/// How long a disk that may sleep has to respond.
pub const SPIN_UP_TIME: std::time::Duration = std::time::Duration::from_secs(30);

/// A volume's health, from its latest heartbeat.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Vitals {
    /// How long its recent reads and syncs took on average, in microseconds; 0 if there were none.
    pub latency_micros: u64,
    /// Whether the volume has long been much slower than the others. It then receives few new chunks.
    pub slow: bool,
    /// Seconds by which its server's clock is ahead of the cluster's; 0 if the skew is at most 5 s.
    pub clock_ahead_seconds: i64,
    /// Scrub progress. `None` while heartbeats are missing, or if the server runs an older release.
    pub scrub: Option<ScrubStatus>,
    /// The error with which a remote volume currently rejects changes. This does not mean that its chunks are lost.
    #[serde(skip)]
    pub trouble: Option<String>,
    /// The exhausted resource, if the volume is full. Servers of older releases do not report it.
    #[serde(skip)]
    pub shortage: Option<String>,
    /// The name of its disk, such as `sda`. Volumes of one server that have any disk in common report the same name.
    #[serde(default)]
    pub disk: Option<String>,
    /// Present if the volume's server runs without the volume.
    #[serde(skip)]
    pub absence: Option<crate::Absence>,
    /// Whether less than a tenth of its inodes is free.
    #[serde(skip)]
    pub few_inodes: bool,
    /// The bytes that its server leaves free; 0 if they are not known.
    #[serde(skip)]
    pub reserve: u64,
}

/// The progress of a volume's scrub.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ScrubStatus {
    /// The start of the last complete pass, in microseconds since 1970.
    pub read_since: Option<u64>,
    /// The damaged chunks that the current pass has found or, between passes, that the last one found.
    pub damaged: u64,
    /// The progress of the current pass, in thousandths.
    pub permille: Option<u32>,
    /// Whether the current pass will not finish within its period.
    pub late: bool,
    /// The recent read rate, in bytes per second.
    pub bytes_per_second: u64,
    /// The map epoch of the scrub request that the last complete pass satisfied, as in [`crate::WorkerSetting`].
    pub requested: u64,
    /// The error, if the scrub is failing.
    pub trouble: Option<String>,
}
