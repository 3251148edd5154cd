//! Packs: their chunks, their use, and the index of those that may be worth emptying.

use super::{Key, Kind, Record, get, head::Extent, key::Parts, misshapen, waiting::MIN_WEIGHT};
use crate::{Fatal, Reserved};
use model::BlobId;
use serde::{Deserialize, Serialize};
use store::Read;

/// A pack with fewer bytes in use may be merged into a larger one.
const THIN_BYTES: u64 = 4 << 20;

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Pack {
    /// Log time at which it was stored.
    pub(crate) created: u64,
    pub(crate) extent: Extent,
    pub(crate) reserved: Option<Reserved>,
}

/// The use of a pack. Times are log time in microseconds.
///
/// Between the commands that store a pack it looks partly unused; the last one clears both times.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct PackUse {
    /// Bytes of all contents that were written into it, without padding and directory.
    pub content_bytes: u64,
    /// Contents in use.
    pub contents: u32,
    /// Their bytes.
    pub bytes: u64,
    /// Since when it holds a content that is not in use.
    pub first_removed: Option<u64>,
    /// Since when less than half of `content_bytes` is in use.
    pub below_half: Option<u64>,
    /// Until when its chunks stay for the contents that were moved out of it; 0 if none was.
    pub keep_until: u64,
}

impl Record for Pack {}
impl Record for PackUse {}

impl PackUse {
    /// Whether it holds a content that is not in use, or fewer than 4,096 with less than 4 MiB in all.
    pub fn is_worn(&self) -> bool {
        let weight = self.bytes.max(u64::from(self.contents) * MIN_WEIGHT);
        self.first_removed.is_some() || weight < THIN_BYTES
    }

    /// The same use with times that fit its counters.
    pub(crate) fn dated(self, now: u64) -> Self {
        let unused = self.content_bytes.saturating_sub(self.bytes);
        Self {
            first_removed: (unused > 0).then_some(self.first_removed.unwrap_or(now)),
            below_half: (unused > self.bytes).then_some(self.below_half.unwrap_or(now)),
            ..self
        }
    }
}

pub(crate) fn all() -> Key {
    Key::new(Kind::Pack)
}

pub(crate) fn key(id: &BlobId) -> Key {
    all().bytes(&id.0)
}

pub(crate) fn use_key(id: &BlobId) -> Key {
    Key::new(Kind::PackUse).bytes(&id.0)
}

pub(crate) fn worn_key(id: &BlobId) -> Key {
    Key::new(Kind::Worn).bytes(&id.0)
}

/// The pack of any of these keys.
pub(crate) fn parse(key: &[u8]) -> Result<BlobId, Fatal> {
    let mut parts = Parts::of(key);
    parts.fixed().and_then(|id| parts.end(BlobId(id))).ok_or_else(|| misshapen(key))
}

pub(crate) fn read(view: &dyn Read, id: &BlobId) -> Result<Option<Pack>, Fatal> {
    get(view, key(id).as_bytes())
}
