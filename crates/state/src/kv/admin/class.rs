//! The classes of volumes and policies (in the directory alone). Those without a class have no record.

use super::{Key, Kind, Record};
use model::{Class, PolicyName, VolumeId, VolumeKind};
use serde::{Deserialize, Serialize};

/// It stays when the volume is removed: rows may still name it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct OfVolume(pub(crate) VolumeId, pub(crate) VolumeKind);

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct OfPolicy(pub(crate) PolicyName, pub(crate) Class);

impl Record for OfVolume {}
impl Record for OfPolicy {}

pub(crate) fn volumes() -> Key {
    Key::new(Kind::VolumeClass)
}

pub(crate) fn policies() -> Key {
    Key::new(Kind::PolicyClass)
}
