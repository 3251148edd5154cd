//! The last restore.

use crate::kv::{Record, RecordKey, RecordKind};

impl Record for model::Recovery {}

pub(crate) fn key() -> RecordKey {
    RecordKey::new(RecordKind::Recovery)
}
