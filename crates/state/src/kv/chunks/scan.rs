//! Scans of the partition's chunk maps for the chunks of a volume.

use crate::{
    LogTime, PackCursor, PartCursor, ScanCursor,
    added::{self, AddedField},
    codec,
    kv::{Record, RecordKey, RecordKind},
};
use model::VolumeId;
use serde::{Deserialize, Serialize};

/// A scan of a partition's chunk maps for the chunks of a volume.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct VolumeScan {
    pub volume: VolumeId,
    /// Where it resumes; `None` at the first metachunk, and after the last version.
    pub cursor: Option<ScanCursor>,
    /// Versions visited.
    pub versions: u64,
    /// Chunks found and queued for repair.
    pub found: u64,
    /// Log time of its start.
    pub started: LogTime,
    /// Log time of its end.
    pub finished: Option<LogTime>,
    /// Where it resumes among the parts of uploads, after the last version (format 2).
    #[serde(skip)]
    pub parts: Option<PartCursor>,
    /// Where it resumes among the packs, after the last part.
    #[serde(skip)]
    pub packs: Option<PackCursor>,
}

impl Record for VolumeScan {
    const FORMAT: u8 = 2;

    fn encode(&self) -> codec::Encoded {
        match self.packs {
            // Stored in the reserved option after the parts.
            Some(_) => codec::in_format(2, &(self, Some((self.parts, AddedField(self.packs))))),
            None => added::encode(self, self.parts),
        }
    }

    fn read_rest<'a>(&mut self, format: u8, bytes: &'a [u8]) -> codec::Rest<'a> {
        if format == 1 {
            return Ok(bytes);
        }
        let (cursors, rest) = postcard::take_from_bytes::<Option<_>>(bytes)?;
        (self.parts, AddedField(self.packs)) = cursors.unwrap_or_default();
        Ok(rest)
    }
}

pub(crate) fn all() -> RecordKey {
    RecordKey::new(RecordKind::VolumeScan)
}

pub(crate) fn key(volume: VolumeId) -> RecordKey {
    all().u32(volume.0)
}
