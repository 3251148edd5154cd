//! Reservations of bucket names, each in the slot of its name.

use crate::kv::{Record, RecordKey, RecordKind};
use model::{Claim, ContainerName};

impl Record for Claim {}

pub(crate) fn key(bucket: &ContainerName) -> RecordKey {
    RecordKey::new(RecordKind::Bucket).name(bucket.as_str())
}
