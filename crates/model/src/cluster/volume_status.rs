//! The history of a volume as the directory records it, and its condition as heartbeats tell it.

use crate::Error;
use serde::{Deserialize, Serialize};

/// The directory's record of a volume's past. Times are microseconds since 1970.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Standing {
    /// When it was removed. A removed volume is out, and never comes back.
    pub removed: Option<u64>,
    /// Since when it is down.
    pub down_since: Option<u64>,
    /// Until when it may be off without repair.
    pub paused_until: Option<u64>,
    /// The epoch of the map in which it came back as an older copy of itself; 0 if it never did.
    pub reverted: u64,
    /// The epoch of the map in which an operator last allowed its garbage to go; 0 if none did.
    pub garbage_allowed: u64,
    /// Its disk, as of its last registration.
    pub drive: Option<Drive>,
    /// Its class, and whether it is a bucket. That has a record of its own.
    #[serde(skip)]
    pub kind: crate::VolumeKind,
}

/// The disk of a volume. Fields that the machine does not tell are empty.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Drive {
    /// The volume's directory.
    pub path: String,
    /// The device's number, `major:minor`.
    pub device: String,
    /// The maker's name for it.
    pub model: String,
    /// The number on its label.
    pub serial: String,
}

impl Drive {
    /// The longest field, in bytes.
    const MAX_BYTES: usize = 4096;

    /// Refuses fields that are out of bounds.
    pub fn check(&self) -> Result<(), Error> {
        let Self { path, device, model, serial } = self;
        if [path, device, model, serial].iter().any(|field| field.len() > Self::MAX_BYTES) {
            let most = Self::MAX_BYTES;
            return Err(Error::invalid(format!("a disk's path or name has over {most} bytes")));
        }
        Ok(())
    }
}

/// The condition of a volume by its latest heartbeat.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Vitals {
    /// How long its recent reads and syncs took on average, in microseconds; 0 if there were none.
    pub latency_micros: u64,
    /// Whether it has been much slower than the others for long. It gets hardly any new chunks then.
    pub slow: bool,
    /// Seconds by which its server's clock is ahead of the cluster's; 0 if that is 5 s at most.
    pub clock_ahead_seconds: i64,
    /// Absent while it is unheard, and of a server of an older release.
    pub scrub: Option<ScrubStatus>,
    /// Why a bucket takes no changes for now. Its chunks are not lost by that.
    #[serde(skip)]
    pub trouble: Option<String>,
}

/// How far the reading of a volume's chunks is.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ScrubStatus {
    /// The start of the last complete pass, in microseconds since 1970.
    pub read_since: Option<u64>,
    /// Damaged chunks that this pass found.
    pub damaged: u64,
    /// Thousandths of the pass under way.
    pub permille: Option<u32>,
    /// Whether that pass will not end within its period.
    pub late: bool,
    /// Bytes read in a second, lately.
    pub bytes_per_second: u64,
    /// The request for a pass that the last complete one answered, as in [`crate::WorkerSetting`].
    pub requested: u64,
    /// Why the scrub fails, if it does.
    pub trouble: Option<String>,
}
