//! Uploads that have parts to remove, by the time from which those may go.

use super::{Key, Kind, between, key::Parts, misshapen};
use crate::Fatal;
use model::UploadId;
use store::Read;

pub(crate) fn key(due: u64, upload: &UploadId) -> Key {
    Key::new(Kind::Leftover).u64(due).bytes(&upload.0)
}

/// The entries that are due at a log time or later, each with its time.
pub(crate) fn from(
    view: &dyn Read,
    due: u64,
) -> impl Iterator<Item = Result<(u64, UploadId), Fatal>> {
    let all = Key::new(Kind::Leftover);
    between(view, &all.clone().u64(due), &all).map(|pair| {
        let (key, _) = pair?;
        let mut parts = Parts::of(&key);
        let entry = parts.u64().zip(parts.fixed().map(UploadId));
        entry.and_then(|entry| parts.end(entry)).ok_or_else(|| misshapen(&key))
    })
}
