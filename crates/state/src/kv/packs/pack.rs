//! Packs: their chunks, their utilization, and the index of those that may be worth compacting.

use super::inline::MIN_WEIGHT;
use crate::{
    Fatal, LogTime, Reserved,
    kv::{
        Record, RecordKey, RecordKind, get, key::KeyParser, malformed_key,
        objects::version::ExtentRecord,
    },
};
use kvstore::Read;
use model::BlobId;
use serde::{Deserialize, Serialize};

/// A pack with fewer bytes in use may be merged into a larger one.
const MIN_LIVE_BYTES: u64 = 4 << 20;

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct PackRecord {
    /// Log time at which it was stored.
    pub(crate) created: LogTime,
    pub(crate) extent: ExtentRecord,
    pub(crate) reserved: Option<Reserved>,
}

/// The utilization of a pack. Times are log time in microseconds.
///
/// Between the commands that store a pack, it looks partly unused; the last command clears both times.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct PackUse {
    /// Bytes of all objects that were written into it, without padding and the table of contents.
    pub content_bytes: u64,
    /// The number of live objects.
    pub objects: u32,
    pub bytes: u64,
    /// Since when it holds dead data.
    pub first_removed: Option<LogTime>,
    /// Since when less than half of `content_bytes` is live.
    pub below_half: Option<LogTime>,
    /// Until when its chunks are kept for objects that were moved out of it; 0 if none was.
    pub keep_until: LogTime,
}

impl Record for PackRecord {}
impl Record for PackUse {}

impl PackUse {
    /// Whether it is fragmented: it holds dead data, or fewer than 4,096 objects with less than 4 MiB in all.
    pub fn is_fragmented(&self) -> bool {
        let weight = self.bytes.max(u64::from(self.objects) * MIN_WEIGHT);
        self.first_removed.is_some() || weight < MIN_LIVE_BYTES
    }

    /// Updates the timestamps to match the counters.
    pub(crate) fn with_timestamps(self, now: LogTime) -> Self {
        let unused = self.content_bytes.saturating_sub(self.bytes);
        Self {
            first_removed: (unused > 0).then_some(self.first_removed.unwrap_or(now)),
            below_half: (unused > self.bytes).then_some(self.below_half.unwrap_or(now)),
            ..self
        }
    }
}

pub(crate) fn all() -> RecordKey {
    RecordKey::new(RecordKind::Pack)
}

pub(crate) fn key(id: &BlobId) -> RecordKey {
    all().bytes(&id.0)
}

pub(crate) fn use_key(id: &BlobId) -> RecordKey {
    RecordKey::new(RecordKind::PackUse).bytes(&id.0)
}

pub(crate) fn fragmented_key(id: &BlobId) -> RecordKey {
    RecordKey::new(RecordKind::Worn).bytes(&id.0)
}

/// Parses the pack's id from a pack, utilization or compaction index key.
pub(crate) fn parse(key: &[u8]) -> Result<BlobId, Fatal> {
    let mut parts = KeyParser::of(key);
    parts.fixed().and_then(|id| parts.end(BlobId(id))).ok_or_else(|| malformed_key(key))
}

pub(crate) fn read(view: &dyn Read, id: &BlobId) -> Result<Option<PackRecord>, Fatal> {
    get(view, key(id).as_bytes())
}
