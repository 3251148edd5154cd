//! The partition's own record, which every command writes, and the hash over all other records.

use super::{Record, RecordKey, RecordKind, clock::ClockHistory, get, put};
use crate::{
    Fatal, LogTime, Reserved, StateHash,
    added::{self, AddedField},
    codec,
    replay::Features,
    txn::Txn,
};
use kvstore::Read;
use model::{VolumeId, level};
use serde::{Deserialize, Serialize};

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct PartitionRecord {
    /// The latest time of any applied entry.
    pub(crate) log_time: LogTime,
    /// The GC watermark, in milliseconds. Write ids minted before it are rejected.
    pub(crate) gc_watermark: u64,
    pub(crate) feature_level: u32,
    /// The highest version number assigned to any object, so that none is reused.
    pub(crate) last_version: u64,
    /// The last sequence number assigned to a queue entry.
    pub(crate) next_sequence: u64,
    /// Entries of the deletion queue.
    pub(crate) deletions: u64,
    /// Entries of the repair queue.
    pub(crate) repairs: u64,
    /// States in the outbox.
    pub(crate) outbox: u64,
    /// Recorded replies.
    pub(crate) requests: u64,
    /// A lower bound on the log time of recorded replies, so that scans skip the expired ones.
    pub(crate) oldest_request: LogTime,
    /// A lower bound on the log time of blob tombstones.
    pub(crate) oldest_tombstone: LogTime,
    /// Blobs with a staged chunk map.
    pub(crate) staged: u64,
    /// Volumes whose chunks count as lost, in order.
    pub(crate) lost_volumes: Vec<VolumeId>,
    /// Added in format 2.
    #[serde(skip)]
    pub(crate) small: SmallCounters,
    /// Queued transitions.
    #[serde(skip)]
    pub(crate) transitions: u64,
    /// Feature level 13.
    #[serde(skip)]
    pub(crate) clock: ClockHistory,
}

/// The counters of a partition's small objects.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct SmallCounters {
    /// Objects with inline data that is not packed yet.
    pub unpacked: u64,
    pub unpacked_bytes: u64,
    /// The bytes of unpacked objects, with each object counted as at least 1 KiB.
    pub unpacked_weight: u64,
    /// A lower bound on the numbers of unpacked objects.
    pub lowest_unpacked: u64,
    pub packs: u64,
    /// Their bytes, in use or not, without parity.
    pub pack_bytes: u64,
    /// Live objects in packs.
    pub packed: u64,
    pub packed_bytes: u64,
    /// Bytes that were ever moved from one pack into another.
    pub moved_bytes: u64,
}

impl Record for PartitionRecord {
    const FORMAT: u8 = 2;

    fn encode(&self) -> codec::Encoded {
        if self.clock != ClockHistory::default() {
            // Stored in the reserved option after the number of transitions.
            let clock = Some((&self.clock, None::<Reserved>));
            let counters = Some((self.small, Some((self.transitions, clock))));
            return codec::in_format(2, &(self, counters));
        }
        match self.transitions {
            0 => added::encode(self, self.small),
            // Stored in the reserved option after the counters of small objects.
            count => codec::in_format(2, &(self, Some((self.small, AddedField(count))))),
        }
    }

    fn read_rest<'a>(&mut self, format: u8, bytes: &'a [u8]) -> codec::Rest<'a> {
        if format == 1 {
            return Ok(bytes);
        }
        let (counters, rest) = postcard::take_from_bytes::<Option<_>>(bytes)?;
        let (small, more) = counters.unwrap_or_default();
        self.small = small;
        (self.transitions, AddedField(self.clock)) = Option::unwrap_or_default(more);
        Ok(rest)
    }
}

impl Record for StateHash {}

impl PartitionRecord {
    pub(crate) fn read(view: &dyn Read) -> Result<Self, Fatal> {
        let partition: Self = get(view, Self::key().as_bytes())?.unwrap_or_default();
        if partition.feature_level > level::HIGHEST {
            let (level, known) = (partition.feature_level, level::HIGHEST);
            return Err(Fatal::FeatureLevel { level, known });
        }
        Ok(partition)
    }

    pub(crate) fn write(&self, txn: &mut Txn) -> Result<(), Fatal> {
        put(txn, Self::key(), self)
    }

    pub(crate) fn features(&self) -> Features {
        Features::of(self.feature_level)
    }

    pub(crate) fn sequence(&mut self) -> u64 {
        self.next_sequence += 1;
        self.next_sequence
    }

    fn key() -> RecordKey {
        RecordKey::new(RecordKind::Partition)
    }
}

/// The key of the hash.
pub(crate) fn digest_key() -> RecordKey {
    RecordKey::new(RecordKind::Digest)
}
