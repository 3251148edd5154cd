//! The state that results from applying the log's frames in order. Pure: recovery and the writer use the
//! same function, so a restart finds exactly the writer's state.

use crate::frame::frame_bytes;
use crate::record::{FrameKind, GroupSummary, LogRecord};
use bytes::Bytes;
use std::collections::BTreeMap;

/// The location of an entry's frame.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct FrameLocation {
    /// Id of the segment.
    pub segment: u64,
    /// Where the frame begins; segments are smaller than 4 GiB.
    pub offset: u32,
    pub payload_bytes: u32,
}

impl FrameLocation {
    pub(crate) fn frame_bytes(&self) -> u64 {
        frame_bytes(self.payload_bytes as usize)
    }
}

/// A group's summary, which every checkpoint repeats, and the locations of its entries.
#[derive(Debug, Default)]
pub(crate) struct GroupImage {
    pub summary: GroupSummary,
    /// During replay, an index within `summary.bounds` may be missing because compaction moved its entry to a later
    /// frame. [`LogImage::check_complete`] checks that none is missing at the end.
    pub entries: BTreeMap<u64, FrameLocation>,
}

/// The state of the log after its last frame.
#[derive(Debug, Default)]
pub(crate) struct LogImage {
    pub groups: BTreeMap<u32, GroupImage>,
    /// Bytes of live entries by segment; a segment without any is dead.
    live: BTreeMap<u64, u64>,
    preamble: Option<PendingPreamble>,
}

/// A segment's preamble (its checkpoint and moved entries) takes effect atomically, so it is collected here until its
/// last frame.
#[derive(Debug, Default)]
struct PendingPreamble {
    groups: BTreeMap<u32, GroupSummary>,
    moved: Vec<(u32, u64, FrameLocation)>,
}

/// The error for a frame that is inconsistent with the frames before it.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
#[error("{0}")]
pub(crate) struct InconsistentFrame(String);

fn inconsistent<T>(reason: impl Into<String>) -> Result<T, InconsistentFrame> {
    Err(InconsistentFrame(reason.into()))
}

impl LogImage {
    /// Applies the frame of `record` that was found or written at `at`.
    pub(crate) fn apply(
        &mut self,
        record: &LogRecord<impl AsRef<[u8]>>,
        at: FrameLocation,
    ) -> Result<(), InconsistentFrame> {
        let LogRecord { kind, group, slot, index, ref payload } = *record;
        let payload = payload.as_ref();
        if self.preamble.is_some() != matches!(kind, FrameKind::Group | FrameKind::Ready)
            && !matches!(kind, FrameKind::Begin | FrameKind::Moved | FrameKind::Free)
        {
            let place = if self.preamble.is_some() { "inside" } else { "outside" };
            return inconsistent(format!(
                "a frame of kind {} is not allowed {place} a preamble",
                kind as u8
            ));
        }
        match kind {
            FrameKind::Begin => self.preamble = Some(PendingPreamble::default()),
            FrameKind::Group => return self.apply_summary(group, payload),
            FrameKind::Ready => return self.finish_preamble(index),
            FrameKind::Entry => return self.apply_entry(group, index, at),
            FrameKind::Moved => match &mut self.preamble {
                Some(preamble) => preamble.moved.push((group, index, at)),
                None => return self.apply_moved(group, index, at),
            },
            FrameKind::Truncate => self.truncate(group, index),
            FrameKind::Purge => self.purge(group, index, Bytes::copy_from_slice(payload)),
            FrameKind::Put => {
                let registers = &mut self.groups.entry(group).or_default().summary.registers;
                registers.insert(slot, Bytes::copy_from_slice(payload));
            }
            FrameKind::Drop => self.drop_group(group),
            FrameKind::Mark | FrameKind::Free => {}
        }
        Ok(())
    }

    /// Discards an unfinished preamble, and returns whether there was one.
    pub(crate) fn abandon_preamble(&mut self) -> bool {
        self.preamble.take().is_some()
    }

    /// The records of a checkpoint: one summary per group.
    pub(crate) fn checkpoint(&self) -> Vec<LogRecord> {
        self.groups
            .iter()
            .map(|(&id, group)| LogRecord::new(FrameKind::Group, id, 0, group.summary.encode()))
            .collect()
    }

    /// Bytes of live entries in a segment.
    pub(crate) fn live_bytes(&self, segment: u64) -> u64 {
        self.live.get(&segment).copied().unwrap_or(0)
    }

    /// Bytes of all live entries.
    pub(crate) fn all_live_bytes(&self) -> u64 {
        self.live.values().sum()
    }

    /// The live entries of a segment.
    pub(crate) fn live_entries(&self, segment: u64) -> Vec<(u32, u64)> {
        let groups = self.groups.iter();
        groups
            .flat_map(|(&id, group)| group.entries.iter().map(move |(&index, at)| (id, index, at)))
            .filter(|(_, _, at)| at.segment == segment)
            .map(|(id, index, _)| (id, index))
            .collect()
    }

    /// The location of an entry.
    pub(crate) fn location(&self, group: u32, index: u64) -> Option<FrameLocation> {
        self.groups.get(&group)?.entries.get(&index).copied()
    }

    /// Checks that every entry within the bounds was found.
    pub(crate) fn check_complete(&self) -> Result<(), InconsistentFrame> {
        for (id, group) in &self.groups {
            let Some((first, last)) = group.summary.bounds else { continue };
            let mut expected = first;
            for &index in group.entries.keys() {
                if index != expected {
                    break;
                }
                expected += 1;
            }
            if expected <= last {
                return inconsistent(format!("entry {expected} of group {id} is missing"));
            }
        }
        Ok(())
    }

    fn apply_summary(&mut self, group: u32, payload: &[u8]) -> Result<(), InconsistentFrame> {
        let Some(summary) = GroupSummary::decode(payload) else {
            return inconsistent(format!("the checkpoint of group {group} cannot be read"));
        };
        if let Some(preamble) = &mut self.preamble {
            preamble.groups.insert(group, summary);
        }
        Ok(())
    }

    fn finish_preamble(&mut self, groups: u64) -> Result<(), InconsistentFrame> {
        let PendingPreamble { groups: summaries, moved } = self.preamble.take().unwrap_or_default();
        if summaries.len() as u64 != groups {
            return inconsistent(format!(
                "the checkpoint has an unexpected number of groups: {}",
                summaries.len()
            ));
        }
        let dropped: Vec<u32> =
            self.groups.keys().filter(|id| !summaries.contains_key(id)).copied().collect();
        for id in dropped {
            self.drop_group(id);
        }
        for (id, summary) in summaries {
            match summary.bounds {
                Some((first, last)) => {
                    self.remove_from(id, last.saturating_add(1));
                    self.remove_below(id, first);
                }
                None => self.remove_from(id, 0),
            }
            self.groups.entry(id).or_default().summary = summary;
        }
        moved.into_iter().try_for_each(|(group, index, at)| self.apply_moved(group, index, at))
    }

    fn apply_entry(
        &mut self,
        id: u32,
        index: u64,
        at: FrameLocation,
    ) -> Result<(), InconsistentFrame> {
        let group = self.groups.entry(id).or_default();
        let summary = &mut group.summary;
        let expected = match (&summary.bounds, &summary.purged) {
            (Some((_, last)), _) => last + 1,
            (None, Some((purged, _))) => purged + 1,
            (None, None) => index,
        };
        if index != expected {
            return inconsistent(format!(
                "group {id} has entry {index} where entry {expected} was expected"
            ));
        }
        summary.bounds = Some((summary.bounds.map_or(index, |(first, _)| first), index));
        self.insert(id, index, at);
        Ok(())
    }

    fn apply_moved(
        &mut self,
        id: u32,
        index: u64,
        at: FrameLocation,
    ) -> Result<(), InconsistentFrame> {
        let bounds = self.groups.get(&id).and_then(|group| group.summary.bounds);
        if !bounds.is_some_and(|(first, last)| first <= index && index <= last) {
            return inconsistent(format!("moved entry {index} of group {id} was not live"));
        }
        self.insert(id, index, at);
        Ok(())
    }

    fn insert(&mut self, id: u32, index: u64, at: FrameLocation) {
        *self.live.entry(at.segment).or_default() += at.frame_bytes();
        let group = self.groups.entry(id).or_default();
        if let Some(old) = group.entries.insert(index, at) {
            self.release(old);
        }
    }

    fn truncate(&mut self, id: u32, from: u64) {
        self.remove_from(id, from);
        if let Some(group) = self.groups.get_mut(&id) {
            let bounds = group.summary.bounds.filter(|&(first, _)| first < from);
            group.summary.bounds = bounds.map(|(first, last)| (first, last.min(from - 1)));
        }
    }

    fn purge(&mut self, id: u32, upto: u64, marker: Bytes) {
        self.remove_below(id, upto.saturating_add(1));
        let summary = &mut self.groups.entry(id).or_default().summary;
        let bounds = summary.bounds.filter(|&(_, last)| last > upto);
        summary.bounds = bounds.map(|(first, last)| (first.max(upto + 1), last));
        summary.purged = Some((upto, marker));
    }

    fn drop_group(&mut self, id: u32) {
        self.remove_from(id, 0);
        self.groups.remove(&id);
    }

    fn remove_from(&mut self, id: u32, from: u64) {
        let Some(group) = self.groups.get_mut(&id) else { return };
        let removed = group.entries.split_off(&from);
        removed.into_values().for_each(|at| self.release(at));
    }

    fn remove_below(&mut self, id: u32, to: u64) {
        let Some(group) = self.groups.get_mut(&id) else { return };
        let kept = group.entries.split_off(&to);
        let removed = std::mem::replace(&mut group.entries, kept);
        removed.into_values().for_each(|at| self.release(at));
    }

    fn release(&mut self, at: FrameLocation) {
        if let Some(live) = self.live.get_mut(&at.segment) {
            *live -= at.frame_bytes();
            if *live == 0 {
                self.live.remove(&at.segment);
            }
        }
    }
}
