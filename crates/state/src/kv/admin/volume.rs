//! Volumes by number, and their numbers by identity (in the directory alone).

use super::{Key, Kind, Record};
use crate::added;
use model::{Administrative, Liveness, Location, Standing, VolumeId};
use serde::{Deserialize, Serialize};

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct VolumeRecord {
    pub(crate) id: VolumeId,
    pub(crate) identity: String,
    pub(crate) address: String,
    pub(crate) location: Location,
    pub(crate) capacity: u64,
    pub(crate) free: u64,
    pub(crate) liveness: Liveness,
    pub(crate) administrative: Administrative,
    /// Format 2.
    #[serde(skip)]
    pub(crate) past: Past,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Past {
    /// The random number of its last start, if it registered with one.
    pub(crate) start: Option<u64>,
    pub(crate) standing: Standing,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Number(pub(crate) VolumeId);

impl Record for VolumeRecord {
    const FORMAT: u8 = 2;

    fn encode(&self) -> postcard::Result<Vec<u8>> {
        added::encode(self, self.past.clone())
    }

    fn read_rest<'a>(&mut self, format: u8, bytes: &'a [u8]) -> postcard::Result<&'a [u8]> {
        added::read_rest(&mut self.past, format, bytes)
    }
}

impl Record for Number {}

impl From<VolumeRecord> for model::Volume {
    fn from(record: VolumeRecord) -> Self {
        Self {
            id: record.id,
            identity: record.identity,
            address: record.address,
            location: record.location,
            capacity: record.capacity,
            free: record.free,
            // Scores are not logged: whoever hears heartbeats lays them over the map.
            score: 100,
            liveness: record.liveness,
            administrative: record.administrative,
            trouble: None,
            standing: record.past.standing,
            vitals: Default::default(),
        }
    }
}

pub(crate) fn all() -> Key {
    Key::new(Kind::Volume)
}

pub(crate) fn key(id: VolumeId) -> Key {
    all().u32(id.0)
}

pub(crate) fn identity_key(identity: &str) -> Key {
    Key::new(Kind::VolumeIdentity).name(identity)
}
