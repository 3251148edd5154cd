//! The classes of volumes and policies (only in the directory). Those without a class have no record.

use crate::kv::{Record, RecordKey, RecordKind};
use model::{Class, PolicyName, VolumeId, VolumeKind};
use serde::{Deserialize, Serialize};

/// Kept when the volume is removed, because chunk maps may still reference the volume.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct VolumeClassRecord(pub(crate) VolumeId, pub(crate) VolumeKind);

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct PolicyClassRecord(pub(crate) PolicyName, pub(crate) Class);

impl Record for VolumeClassRecord {}
impl Record for PolicyClassRecord {}

pub(crate) fn volumes() -> RecordKey {
    RecordKey::new(RecordKind::VolumeClass)
}

pub(crate) fn policies() -> RecordKey {
    RecordKey::new(RecordKind::PolicyClass)
}
