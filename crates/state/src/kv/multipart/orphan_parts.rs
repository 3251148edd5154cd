//! Index of uploads with orphan parts, by the time from which the parts may be removed.

use crate::{
    Fatal, LogTime,
    kv::{RecordKey, RecordKind, between, key::KeyParser, malformed_key},
};
use kvstore::Read;
use model::UploadId;

pub(crate) fn key(due: LogTime, upload: &UploadId) -> RecordKey {
    RecordKey::new(RecordKind::Leftover).log_time(due).bytes(&upload.0)
}

/// The entries that are due at a log time or later, each with its time.
pub(crate) fn from(
    view: &dyn Read,
    due: LogTime,
) -> impl Iterator<Item = Result<(LogTime, UploadId), Fatal>> {
    let all = RecordKey::new(RecordKind::Leftover);
    between(view, &all.clone().log_time(due), &all).map(|pair| {
        let (key, _) = pair?;
        let mut parts = KeyParser::of(&key);
        let entry = parts.log_time().zip(parts.fixed().map(UploadId));
        entry.and_then(|entry| parts.end(entry)).ok_or_else(|| malformed_key(&key))
    })
}
