//! Index of uploads with orphan parts, by the time from which the parts may be removed.

use crate::{
    Fatal,
    kv::{RecordKey, RecordKind, between, key::KeyParser, malformed_key},
};
use kvstore::Read;
use model::UploadId;

pub(crate) fn key(due: u64, upload: &UploadId) -> RecordKey {
    RecordKey::new(RecordKind::Leftover).u64(due).bytes(&upload.0)
}

/// The entries that are due at a log time or later, each with its time.
pub(crate) fn from(
    view: &dyn Read,
    due: u64,
) -> impl Iterator<Item = Result<(u64, UploadId), Fatal>> {
    let all = RecordKey::new(RecordKind::Leftover);
    between(view, &all.clone().u64(due), &all).map(|pair| {
        let (key, _) = pair?;
        let mut parts = KeyParser::of(&key);
        let entry = parts.u64().zip(parts.fixed().map(UploadId));
        entry.and_then(|entry| parts.end(entry)).ok_or_else(|| malformed_key(&key))
    })
}
