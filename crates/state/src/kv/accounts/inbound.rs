//! The log index of the last container state applied from another partition. States up to this index
//! are stale.

use crate::kv::{Record, RecordKey, RecordKind};
use model::PartitionId;
use serde::{Deserialize, Serialize};

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct AppliedIndex(pub(crate) u64);

impl Record for AppliedIndex {}

pub(crate) fn key(source: PartitionId) -> RecordKey {
    RecordKey::new(RecordKind::Inbound).u32(source.0)
}
