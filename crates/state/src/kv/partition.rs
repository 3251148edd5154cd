//! What a partition knows of itself, in one record that every command writes, and the hash over
//! all other records.

use super::{Key, Kind, Record, get, put};
use crate::{Fatal, StateHash, added, txn::Txn};
use model::VolumeId;
use serde::{Deserialize, Serialize};
use store::Read;

/// The highest feature level that this build knows.
pub const FEATURE_LEVEL: u32 = 11;

/// The level from which the store decides about versions, and writes records of format 2.
pub const VERSIONS_LEVEL: u32 = 2;

/// The level from which containers can keep only their newest versions.
pub(crate) const NEWEST_LEVEL: u32 = 3;

/// The level of object lock.
pub(crate) const LOCKS_LEVEL: u32 = 4;

/// The level of access keys, bucket names and creation times in listings.
pub const KEYS_LEVEL: u32 = 5;

/// The level of uploads made of parts, and of owners, grants and encryption.
pub const UPLOADS_LEVEL: u32 = 6;

/// The level of documents of containers.
pub const DOCUMENTS_LEVEL: u32 = 7;

/// The level of events and jobs.
pub const EVENTS_LEVEL: u32 = 8;

/// The level of small contents and packs.
pub const SMALL_LEVEL: u32 = 9;

/// The level of workers' passes and settings, and of the standing of volumes.
pub const UPKEEP_LEVEL: u32 = 10;

/// The level of changing members, tokens and restores.
pub const MEMBERS_LEVEL: u32 = 11;

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Partition {
    /// The latest time a command brought, in microseconds since 1970.
    pub(crate) log_time: u64,
    /// Write ids minted before it, in milliseconds, are refused.
    pub(crate) fence: u64,
    pub(crate) feature_level: u32,
    /// The latest version given to any object: no version is ever given twice.
    pub(crate) last_version: u64,
    /// The next number that tells entries of the queues apart.
    pub(crate) next_sequence: u64,
    /// Entries of the deletion queue.
    pub(crate) deletions: u64,
    /// Entries of the repair queue.
    pub(crate) repairs: u64,
    /// States in the outbox.
    pub(crate) outbox: u64,
    /// Answers kept.
    pub(crate) requests: u64,
    /// Log time before which no answer was given that is still kept: the store need not step
    /// over those that expired.
    pub(crate) oldest_request: u64,
    /// Log time before which no blob was barred that still is.
    pub(crate) oldest_barred: u64,
    /// Blobs that rows are staged for.
    pub(crate) staged: u64,
    /// Volumes whose chunks count as lost, in order.
    pub(crate) lost: Vec<VolumeId>,
    /// Format 2.
    #[serde(skip)]
    pub(crate) small: SmallCounters,
}

/// The counters of a partition's small contents.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct SmallCounters {
    /// Contents that wait for a pack.
    pub waiting: u64,
    /// Their bytes.
    pub waiting_bytes: u64,
    /// The same, where each content counts as 1 KiB at least.
    pub waiting_weight: u64,
    /// No content with a lower number waits.
    pub lowest_waiting: u64,
    /// Packs.
    pub packs: u64,
    /// Their bytes, in use or not, without parity.
    pub pack_bytes: u64,
    /// Contents in use in packs.
    pub packed: u64,
    /// Their bytes.
    pub packed_bytes: u64,
    /// Bytes that were ever moved from one pack into another.
    pub moved_bytes: u64,
}

impl Record for Partition {
    const FORMAT: u8 = 2;

    fn encode(&self) -> postcard::Result<Vec<u8>> {
        added::encode(self, self.small)
    }

    fn read_rest<'a>(&mut self, format: u8, bytes: &'a [u8]) -> postcard::Result<&'a [u8]> {
        added::read_rest(&mut self.small, format, bytes)
    }
}

impl Record for StateHash {}

impl Partition {
    pub(crate) fn read(view: &dyn Read) -> Result<Self, Fatal> {
        let partition: Self = get(view, Self::key().as_bytes())?.unwrap_or_default();
        if partition.feature_level > FEATURE_LEVEL {
            let (level, known) = (partition.feature_level, FEATURE_LEVEL);
            return Err(Fatal::FeatureLevel { level, known });
        }
        Ok(partition)
    }

    pub(crate) fn write(&self, txn: &mut Txn) -> Result<(), Fatal> {
        put(txn, Self::key(), self)
    }

    pub(crate) fn sequence(&mut self) -> u64 {
        self.next_sequence += 1;
        self.next_sequence
    }

    fn key() -> Key {
        Key::new(Kind::Partition)
    }
}

/// The key of the hash.
pub(crate) fn digest_key() -> Key {
    Key::new(Kind::Digest)
}
