//! Tombstones of blobs that must not be committed: the upload was aborted, or the blob was committed
//! and later removed, and a delayed retry of the commit must not bring it back.

use crate::{
    Fatal, LogTime,
    kv::{Record, RecordKey, RecordKind, key::KeyParser, malformed_key},
};
use model::BlobId;
use serde::{Deserialize, Serialize};

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct BlobTombstone {
    /// Log time at which the tombstone was written.
    pub(crate) written_at: LogTime,
    /// Whether the blob had been committed.
    pub(crate) committed: bool,
}

impl Record for BlobTombstone {}

pub(crate) fn key(blob: &BlobId) -> RecordKey {
    RecordKey::new(RecordKind::Barred).bytes(&blob.0)
}

/// The index of tombstones by age.
pub(crate) fn expiry() -> RecordKey {
    RecordKey::new(RecordKind::BarredExpiry)
}

pub(crate) fn expiry_key(at: LogTime, blob: &BlobId) -> RecordKey {
    expiry().log_time(at).bytes(&blob.0)
}

/// Parses an index key into log time and blob.
pub(crate) fn parse_expiry(key: &[u8]) -> Result<(LogTime, BlobId), Fatal> {
    let mut parts = KeyParser::of(key);
    let entry = parts.log_time().zip(parts.fixed().map(BlobId));
    entry.and_then(|entry| parts.end(entry)).ok_or_else(|| malformed_key(key))
}
