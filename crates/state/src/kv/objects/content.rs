//! Which version has a content id. Written and removed in the version's own batch.

use crate::kv::{Record, RecordKey, RecordKind};
use model::{ContainerId, ContentId, ObjectName, Version};
use serde::{Deserialize, Serialize};

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct ContentIndexEntry {
    pub(crate) object: ObjectName,
    pub(crate) version: Version,
}

impl Record for ContentIndexEntry {}

pub(crate) fn key(container: &ContainerId, content: &ContentId) -> RecordKey {
    RecordKey::new(RecordKind::Content).bytes(&container.0).bytes(&content.0)
}
