//! Bucket configurations. Their revision numbers are in the container's record.

use crate::kv::{Record, RecordKey, RecordKind};
use model::{ContainerId, DocumentKind};
use serde::{Deserialize, Serialize};

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct ConfigurationRecord(pub(crate) Vec<u8>);

impl Record for ConfigurationRecord {}

pub(crate) fn key(container: &ContainerId, kind: DocumentKind) -> RecordKey {
    RecordKey::new(RecordKind::Document).bytes(&container.0).u8(kind as u8)
}
