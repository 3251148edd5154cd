//! Records: the kinds of frames and the meaning of their fields. Pure.

use crate::frame::frame_bytes;
use bytes::{Buf, BufMut, Bytes};
use std::collections::BTreeMap;

/// The format version of new segments.
pub(crate) const VERSION: u64 = 1;
/// The start of a [`FrameKind::Begin`] frame's payload, which identifies the file in a hex dump.
const MAGIC: &[u8] = b"CAIRNWAL";

/// The kinds of frames; the numbers are permanent.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[repr(u8)]
pub(crate) enum FrameKind {
    /// First frame of a segment. Index: format version. Payload: [`SegmentManifest`].
    Begin = 1,
    /// Checkpoint of one group. Payload: [`GroupSummary`].
    Group = 2,
    /// End of the preamble. Index: how many groups the checkpoint has.
    Ready = 3,
    /// A new last entry of a group.
    Entry = 4,
    /// A live entry, rewritten so that an older segment can be deleted.
    Moved = 5,
    /// Removes the entries from the index on.
    Truncate = 6,
    /// Removes the entries up to the index. Payload: the marker.
    Purge = 7,
    /// A register's value.
    Put = 8,
    /// Removes a whole group.
    Drop = 9,
    /// Carries only its durable sequence, as proof of the previous sync.
    Mark = 10,
    /// Announces the deletion of an older segment. Index: its id.
    Free = 11,
}

impl FrameKind {
    pub(crate) fn from_byte(byte: u8) -> Option<FrameKind> {
        use FrameKind::*;
        [Begin, Group, Ready, Entry, Moved, Truncate, Purge, Put, Drop, Mark, Free]
            .into_iter()
            .find(|&kind| kind as u8 == byte)
    }
}

/// The contents of a frame, without its position in the log.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct LogRecord<P = Bytes> {
    pub kind: FrameKind,
    pub group: u32,
    pub slot: u8,
    pub index: u64,
    pub payload: P,
}

impl LogRecord {
    pub(crate) fn new(kind: FrameKind, group: u32, index: u64, payload: Bytes) -> LogRecord {
        LogRecord { kind, group, slot: 0, index, payload }
    }

    pub(crate) fn begin(manifest: &SegmentManifest) -> LogRecord {
        LogRecord::new(FrameKind::Begin, 0, VERSION, manifest.encode())
    }

    pub(crate) fn free(segment: u64) -> LogRecord {
        LogRecord::new(FrameKind::Free, 0, segment, Bytes::new())
    }

    pub(crate) fn mark() -> LogRecord {
        LogRecord::new(FrameKind::Mark, 0, 0, Bytes::new())
    }

    pub(crate) fn put(group: u32, slot: u8, value: Bytes) -> LogRecord {
        LogRecord { kind: FrameKind::Put, group, slot, index: 0, payload: value }
    }

    /// Bytes of its frame.
    pub(crate) fn bytes(&self) -> u64 {
        frame_bytes(self.payload.len())
    }
}

/// A segment's list of its predecessors: their IDs, and the sequence up to which each was synced. If
/// recovery finds less, data was lost.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct SegmentManifest(pub BTreeMap<u64, u64>);

impl SegmentManifest {
    fn encode(&self) -> Bytes {
        let mut out = MAGIC.to_vec();
        for (id, synced) in &self.0 {
            out.put_u64_le(*id);
            out.put_u64_le(*synced);
        }
        out.into()
    }

    /// Returns `None` if the bytes are malformed.
    pub(crate) fn decode(bytes: &[u8]) -> Option<SegmentManifest> {
        let mut input = bytes.strip_prefix(MAGIC)?;
        let mut manifest = SegmentManifest::default();
        while !input.is_empty() {
            let id = input.try_get_u64_le().ok()?;
            manifest.0.insert(id, input.try_get_u64_le().ok()?);
        }
        Some(manifest)
    }
}

/// A group's checkpoint: everything except the entries themselves.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct GroupSummary {
    /// Last index purged and its marker.
    pub purged: Option<(u64, Bytes)>,
    /// First and last index.
    pub bounds: Option<(u64, u64)>,
    /// Values by slot.
    pub registers: BTreeMap<u8, Bytes>,
}

impl GroupSummary {
    pub(crate) fn encode(&self) -> Bytes {
        let mut out = Vec::new();
        out.put_u8(u8::from(self.purged.is_some()) | u8::from(self.bounds.is_some()) << 1);
        if let Some((first, last)) = self.bounds {
            out.put_u64_le(first);
            out.put_u64_le(last);
        }
        if let Some((index, marker)) = &self.purged {
            out.put_u64_le(*index);
            out.put_u32_le(marker.len() as u32);
            out.put_slice(marker);
        }
        for (slot, value) in &self.registers {
            out.put_u8(*slot);
            out.put_u32_le(value.len() as u32);
            out.put_slice(value);
        }
        out.into()
    }

    /// Returns `None` if the bytes are malformed.
    pub(crate) fn decode(bytes: &[u8]) -> Option<GroupSummary> {
        let mut input = bytes;
        let mut summary = GroupSummary::default();
        let flags = input.try_get_u8().ok().filter(|flags| flags & !3 == 0)?;
        if flags & 2 != 0 {
            let (first, last) = (input.try_get_u64_le().ok()?, input.try_get_u64_le().ok()?);
            summary.bounds = (first <= last).then_some((first, last));
            summary.bounds?;
        }
        if flags & 1 != 0 {
            summary.purged = Some((input.try_get_u64_le().ok()?, take_value(&mut input)?));
        }
        while !input.is_empty() {
            let slot = input.get_u8();
            summary.registers.insert(slot, take_value(&mut input)?);
        }
        Some(summary)
    }
}

fn take_value(input: &mut &[u8]) -> Option<Bytes> {
    let length = input.try_get_u32_le().ok()? as usize;
    let (value, rest) = input.split_at_checked(length)?;
    *input = rest;
    Some(Bytes::copy_from_slice(value))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn kinds_round_trip() {
        for byte in 0..=255 {
            if let Some(kind) = FrameKind::from_byte(byte) {
                assert_eq!(kind as u8, byte);
            }
        }
        assert_eq!((1..=11).filter_map(FrameKind::from_byte).count(), 11);
        assert_eq!(FrameKind::from_byte(0), None);
        assert_eq!(FrameKind::from_byte(12), None);
    }

    #[test]
    fn summaries_round_trip_and_no_prefix_panics() {
        let summary = GroupSummary {
            purged: Some((41, Bytes::from_static(b"term 3"))),
            bounds: Some((42, 50)),
            registers: [(0, Bytes::from_static(b"vote")), (9, Bytes::new())].into(),
        };
        for summary in [summary, GroupSummary::default()] {
            let bytes = summary.encode();
            assert_eq!(GroupSummary::decode(&bytes), Some(summary));
            for length in 0..bytes.len() {
                let _ = GroupSummary::decode(&bytes[..length]);
            }
        }
        let manifest = SegmentManifest([(1, 7), (8, 9)].into());
        assert_eq!(SegmentManifest::decode(&manifest.encode()), Some(manifest.clone()));
        assert_eq!(SegmentManifest::decode(&manifest.encode()[..20]), None);
        assert_eq!(GroupSummary::decode(&[]), None);
        assert_eq!(GroupSummary::decode(&[4]), None);
    }
}
