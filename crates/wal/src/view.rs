//! The state visible to callers: every accepted call, whether or not it is on disk yet.

use crate::error::Error;
use crate::image::{FrameLocation, LogImage};
use crate::record::{FrameKind, LogRecord};
use crate::segment::SegmentFile;
use crate::wal::LogEntry;
use bytes::Bytes;
use std::collections::{BTreeMap, VecDeque};
use std::ops::Range;
use std::sync::Arc;

/// The overhead that is counted for each cached payload, so that the number of small ones is also bounded.
const CACHE_OVERHEAD: usize = 128;

/// The visible state of all groups.
pub(crate) struct LogView {
    logs: BTreeMap<u32, GroupLog>,
    segments: BTreeMap<u64, Arc<SegmentFile>>,
    /// Cached entries in the order they became durable. Entries removed since then still count.
    cached: VecDeque<(u32, u64, FrameLocation)>,
    cached_bytes: usize,
    cache_bytes: usize,
}

/// One group.
#[derive(Default)]
struct GroupLog {
    purged: Option<(u64, Bytes)>,
    registers: BTreeMap<u8, Bytes>,
    /// Index of the first slot.
    first: u64,
    slots: VecDeque<EntrySlot>,
    /// Payload bytes of the group before the first slot, see [`EntrySlot::end`].
    base: u64,
}

struct EntrySlot {
    /// The running total of the group's payload bytes, including this entry. Only differences are meaningful.
    end: u64,
    state: EntryState,
}

enum EntryState {
    /// In the queue, as part of the call with this number.
    Pending(u64, Bytes),
    Stored(FrameLocation, Option<Bytes>),
}

/// One entry of a planned read: either in memory, or at a location on disk.
pub(crate) enum ReadItem {
    Memory(LogEntry),
    Disk(u64, FrameLocation, Arc<SegmentFile>),
}

impl LogView {
    pub(crate) fn new(
        image: &LogImage,
        segments: impl Iterator<Item = Arc<SegmentFile>>,
        cache_bytes: usize,
    ) -> LogView {
        let logs = image.groups.iter().map(|(&id, group)| {
            let summary = &group.summary;
            let mut log = GroupLog {
                purged: summary.purged.clone(),
                registers: summary.registers.clone(),
                first: summary.bounds.map_or(0, |(first, _)| first),
                ..GroupLog::default()
            };
            for at in group.entries.values() {
                log.push(at.payload_bytes as usize, EntryState::Stored(*at, None));
            }
            (id, log)
        });
        LogView {
            logs: logs.collect(),
            segments: segments.map(|segment| (segment.id, segment)).collect(),
            cached: VecDeque::new(),
            cached_bytes: 0,
            cache_bytes,
        }
    }

    /// Adds entries as part of call `number`.
    pub(crate) fn append(
        &mut self,
        group: u32,
        entries: Vec<LogEntry>,
        number: u64,
    ) -> Result<Vec<LogRecord>, Error> {
        let Some(start) = entries.first().map(|entry| entry.index) else { return Ok(Vec::new()) };
        let log = self.logs.get(&group);
        let start = log.and_then(GroupLog::next_index).unwrap_or(start);
        for (entry, expected) in entries.iter().zip(start..) {
            if entry.index != expected || entry.index == u64::MAX {
                return Err(Error::Gap { group, expected, found: entry.index });
            }
        }
        let log = self.logs.entry(group).or_default();
        if log.slots.is_empty() {
            log.first = start;
        }
        let record = |LogEntry { index, payload }: LogEntry| {
            log.push(payload.len(), EntryState::Pending(number, payload.clone()));
            LogRecord::new(FrameKind::Entry, group, index, payload)
        };
        Ok(entries.into_iter().map(record).collect())
    }

    /// Removes entries from an index on.
    pub(crate) fn truncate(&mut self, group: u32, from: u64) -> Vec<LogRecord> {
        let Some(log) = self.logs.get_mut(&group) else { return Vec::new() };
        let keep = from.saturating_sub(log.first) as usize;
        if keep >= log.slots.len() {
            return Vec::new();
        }
        log.slots.truncate(keep);
        vec![LogRecord::new(FrameKind::Truncate, group, from, Bytes::new())]
    }

    /// Removes entries up to an index.
    pub(crate) fn purge(&mut self, group: u32, upto: u64, marker: Bytes) -> Vec<LogRecord> {
        let log = self.logs.entry(group).or_default();
        if log.purged.as_ref().is_some_and(|(purged, _)| *purged >= upto) {
            return Vec::new();
        }
        while log.first <= upto
            && let Some(slot) = log.slots.pop_front()
        {
            log.first += 1;
            log.base = slot.end;
        }
        log.purged = Some((upto, marker.clone()));
        vec![LogRecord::new(FrameKind::Purge, group, upto, marker)]
    }

    pub(crate) fn put(&mut self, group: u32, slot: u8, value: Bytes) -> Vec<LogRecord> {
        self.logs.entry(group).or_default().registers.insert(slot, value.clone());
        vec![LogRecord::put(group, slot, value)]
    }

    pub(crate) fn drop_group(&mut self, group: u32) -> Vec<LogRecord> {
        let known = self.logs.remove(&group).map(|_| ());
        known
            .map(|()| LogRecord::new(FrameKind::Drop, group, 0, Bytes::new()))
            .into_iter()
            .collect()
    }

    pub(crate) fn get(&self, group: u32, slot: u8) -> Option<Bytes> {
        self.logs.get(&group)?.registers.get(&slot).cloned()
    }

    pub(crate) fn bounds(&self, group: u32) -> Option<(u64, u64)> {
        self.logs.get(&group)?.bounds()
    }

    pub(crate) fn purged(&self, group: u32) -> Option<(u64, Bytes)> {
        self.logs.get(&group)?.purged.clone()
    }

    pub(crate) fn groups(&self) -> Vec<u32> {
        let known = self.logs.iter().filter(|(_, log)| {
            log.purged.is_some() || !log.slots.is_empty() || !log.registers.is_empty()
        });
        known.map(|(&id, _)| id).collect()
    }

    pub(crate) fn bytes_after(&self, group: u32, index: u64) -> u64 {
        let Some(log) = self.logs.get(&group) else { return 0 };
        let total = log.slots.back().map_or(log.base, |slot| slot.end);
        let before = match index.checked_sub(log.first) {
            Some(at) => log.slots.get(at as usize).map_or(total, |slot| slot.end),
            None => log.base,
        };
        total - before
    }

    /// The groups that have an entry in the segment `id`, or in an older one.
    pub(crate) fn groups_up_to_segment(&self, id: u64) -> Vec<u32> {
        let is_old =
            |slot: &EntrySlot| matches!(slot.state, EntryState::Stored(at, _) if at.segment <= id);
        let groups = self.logs.iter().filter(|(_, log)| log.slots.iter().any(is_old));
        groups.map(|(&group, _)| group).collect()
    }

    /// The ids of the segment files, oldest first.
    pub(crate) fn segment_ids(&self) -> impl Iterator<Item = u64> {
        self.segments.keys().copied()
    }

    /// The entries of a range that exist, until their payloads exceed `max_bytes`.
    pub(crate) fn plan_read(
        &self,
        group: u32,
        range: Range<u64>,
        max_bytes: usize,
    ) -> Vec<ReadItem> {
        let Some(log) = self.logs.get(&group) else { return Vec::new() };
        let (mut items, mut bytes) = (Vec::new(), 0);
        let start = range.start.max(log.first);
        let skip = (start - log.first).min(log.slots.len() as u64) as usize;
        for (index, slot) in (start..range.end).zip(log.slots.range(skip..)) {
            let (length, item) = match &slot.state {
                EntryState::Pending(_, payload) | EntryState::Stored(_, Some(payload)) => {
                    let payload = payload.clone();
                    (payload.len(), ReadItem::Memory(LogEntry { index, payload }))
                }
                EntryState::Stored(at, None) => {
                    let Some(segment) = self.segments.get(&at.segment) else { break };
                    (at.payload_bytes as usize, ReadItem::Disk(index, *at, segment.clone()))
                }
            };
            bytes += length;
            if bytes > max_bytes && !items.is_empty() {
                break;
            }
            items.push(item);
        }
        items
    }

    pub(crate) fn add_segment(&mut self, segment: Arc<SegmentFile>) {
        self.segments.insert(segment.id, segment);
    }

    pub(crate) fn remove_segment(&mut self, id: u64) {
        self.segments.remove(&id);
    }

    /// Records that an entry of call `number` is on disk.
    pub(crate) fn mark_stored(&mut self, group: u32, index: u64, number: u64, at: FrameLocation) {
        let Some(slot) = self.slot(group, index) else { return };
        // The index may have been truncated and appended again since.
        let EntryState::Pending(pending, payload) = &slot.state else { return };
        if *pending == number {
            slot.state = EntryState::Stored(at, Some(payload.clone()));
            self.cached.push_back((group, index, at));
            self.cached_bytes += at.payload_bytes as usize + CACHE_OVERHEAD;
            self.evict();
        }
    }

    /// Records that compaction has moved an entry.
    pub(crate) fn mark_moved(
        &mut self,
        group: u32,
        index: u64,
        from: FrameLocation,
        to: FrameLocation,
    ) {
        if let Some(EntrySlot { state: EntryState::Stored(at, _), .. }) = self.slot(group, index)
            && *at == from
        {
            *at = to;
        }
    }

    fn evict(&mut self) {
        while self.cached_bytes > self.cache_bytes
            && let Some((group, index, at)) = self.cached.pop_front()
        {
            self.cached_bytes -= at.payload_bytes as usize + CACHE_OVERHEAD;
            // If the index was appended again, the new payload is evicted early, which is harmless.
            if let Some(EntrySlot { state: EntryState::Stored(_, cached), .. }) =
                self.slot(group, index)
            {
                *cached = None;
            }
        }
    }

    fn slot(&mut self, group: u32, index: u64) -> Option<&mut EntrySlot> {
        let log = self.logs.get_mut(&group)?;
        let at = index.checked_sub(log.first)?;
        log.slots.get_mut(usize::try_from(at).ok()?)
    }
}

impl GroupLog {
    fn push(&mut self, bytes: usize, state: EntryState) {
        let before = self.slots.back().map_or(self.base, |slot| slot.end);
        self.slots.push_back(EntrySlot { end: before + bytes as u64, state });
    }

    fn bounds(&self) -> Option<(u64, u64)> {
        let last = self.first + (self.slots.len() as u64).checked_sub(1)?;
        Some((self.first, last))
    }

    /// The next index to append; `None` if any index is allowed.
    fn next_index(&self) -> Option<u64> {
        let purged = self.purged.as_ref().map(|(purged, _)| *purged);
        self.bounds().map(|(_, last)| last).or(purged).map(|last| last + 1)
    }
}
