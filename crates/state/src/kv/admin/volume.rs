//! Volumes by number, and their numbers by identity (only in the directory).

use crate::{
    added, codec,
    kv::{Record, RecordKey, RecordKind},
};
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
    /// Added in format 2.
    #[serde(skip)]
    pub(crate) history: VolumeHistory,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct VolumeHistory {
    /// The random number of its last start, if it registered with one.
    pub(crate) last_start: Option<u64>,
    pub(crate) status: Standing,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct VolumeNumber(pub(crate) VolumeId);

impl Record for VolumeRecord {
    const FORMAT: u8 = 2;

    fn encode(&self) -> codec::Encoded {
        added::encode(self, self.history.clone())
    }

    fn read_rest<'a>(&mut self, format: u8, bytes: &'a [u8]) -> codec::Rest<'a> {
        added::read_rest(&mut self.history, format, bytes)
    }
}

impl Record for VolumeNumber {}

impl From<VolumeRecord> for model::Volume {
    fn from(record: VolumeRecord) -> Self {
        Self {
            id: record.id,
            identity: record.identity,
            address: record.address,
            location: record.location,
            capacity: record.capacity,
            free: record.free,
            // Scores are not logged: the receiver of heartbeats overlays them on the map.
            score: 100,
            liveness: record.liveness,
            administrative: record.administrative,
            trouble: None,
            standing: record.history.status,
            vitals: Default::default(),
        }
    }
}

pub(crate) fn all() -> RecordKey {
    RecordKey::new(RecordKind::Volume)
}

pub(crate) fn key(id: VolumeId) -> RecordKey {
    all().u32(id.0)
}

/// The [`VolumeNumber`]s of the volumes that are newer than the metadata.
pub(crate) fn all_newer() -> RecordKey {
    RecordKey::new(RecordKind::NewerVolume)
}

pub(crate) fn newer_key(id: VolumeId) -> RecordKey {
    all_newer().u32(id.0)
}

pub(crate) fn identity_key(identity: &str) -> RecordKey {
    RecordKey::new(RecordKind::VolumeIdentity).name(identity)
}
