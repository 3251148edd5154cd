//! Scans of the partition's chunk tables for the chunks of a volume.

use super::{Key, Kind, Record};
use crate::{PartCursor, ScanCursor, added};
use model::VolumeId;
use serde::{Deserialize, Serialize};

/// A scan of a partition's chunk tables for the chunks of a volume.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct VolumeScan {
    /// The volume.
    pub volume: VolumeId,
    /// Where it goes on; none at the first row, and behind the last version.
    pub cursor: Option<ScanCursor>,
    /// Versions looked at.
    pub versions: u64,
    /// Chunks found and queued for repair.
    pub found: u64,
    /// Log time of its start, in microseconds.
    pub started: u64,
    /// Log time of its end, in microseconds.
    pub finished: Option<u64>,
    /// Where it goes on among the parts of uploads, once it is behind the last version (format 2).
    #[serde(skip)]
    pub parts: Option<PartCursor>,
}

impl Record for VolumeScan {
    const FORMAT: u8 = 2;

    fn encode(&self) -> postcard::Result<Vec<u8>> {
        added::encode(self, self.parts)
    }

    fn read_rest<'a>(&mut self, format: u8, bytes: &'a [u8]) -> postcard::Result<&'a [u8]> {
        added::read_rest(&mut self.parts, format, bytes)
    }
}

pub(crate) fn all() -> Key {
    Key::new(Kind::VolumeScan)
}

pub(crate) fn key(volume: VolumeId) -> Key {
    all().u32(volume.0)
}
