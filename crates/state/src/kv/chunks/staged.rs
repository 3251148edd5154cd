//! Summaries of staged, uncommitted chunk maps. Their pages are stored like those of committed maps.

use crate::{
    LogTime,
    kv::{Record, RecordKey, RecordKind},
};
use model::{BlobId, Metachunk, Method};
use serde::{Deserialize, Serialize};

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct StagedRecord {
    /// Log time of the first page.
    pub(crate) staged_at: LogTime,
    pub(crate) method: Method,
    pub(crate) chunk_blocks: u32,
    pub(crate) summary: ChunkMapSummary,
}

/// The totals over a chunk map's metachunks that a commit needs.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct ChunkMapSummary {
    pub(crate) metachunk_count: u32,
    pub(crate) bytes: u64,
    /// When the oldest of their write ids was minted, in milliseconds.
    pub(crate) oldest_write: u64,
    /// Durable chunks of the metachunk that has the fewest.
    pub(crate) durable: u32,
    /// Positions without a chunk.
    pub(crate) dropped: u32,
}

impl ChunkMapSummary {
    pub(crate) const EMPTY: ChunkMapSummary = ChunkMapSummary {
        metachunk_count: 0,
        bytes: 0,
        oldest_write: u64::MAX,
        durable: u32::MAX,
        dropped: 0,
    };

    pub(crate) fn add(&mut self, metachunk: &Metachunk) {
        let durable = metachunk.durable() as u32;
        self.metachunk_count = self.metachunk_count.saturating_add(1);
        self.bytes = self.bytes.saturating_add(metachunk.length);
        self.oldest_write = self.oldest_write.min(metachunk.write.millis());
        self.durable = self.durable.min(durable);
        self.dropped = self.dropped.saturating_add(metachunk.volumes.len() as u32 - durable);
    }
}

impl Record for StagedRecord {}

pub(crate) fn key(blob: &BlobId) -> RecordKey {
    RecordKey::new(RecordKind::Staged).bytes(&blob.0)
}

// Both indexes have keys of the same form.
pub(crate) use super::tombstone::parse_expiry;

pub(crate) fn expiry() -> RecordKey {
    RecordKey::new(RecordKind::StagedExpiry)
}

pub(crate) fn expiry_key(at: LogTime, blob: &BlobId) -> RecordKey {
    expiry().log_time(at).bytes(&blob.0)
}
