//! The record of the recovery that follows the latest restore from a backup.

use crate::kv::{Record, RecordKey, RecordKind};

impl Record for model::Recovery {}

pub(crate) fn key() -> RecordKey {
    RecordKey::new(RecordKind::Recovery)
}

impl Record for model::RecoveryNote {}

pub(crate) fn note_key() -> RecordKey {
    RecordKey::new(RecordKind::RecoveryNote)
}
