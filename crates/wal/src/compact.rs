//! Compaction of old segments that hold only a few live entries. Without it, one idle group would pin every
//! segment after its last entries.

use crate::error::Error;
use crate::image::FrameLocation;
use crate::record::{FrameKind, LogRecord};
use crate::storage::{OpenSegment, SegmentStore};

/// A sealed segment is compacted when its live entries are less than 1/4 of its size, so rewriting one byte
/// frees at least four.
const COMPACTION_RATIO: u64 = 4;
/// One batch moves about this much (or one larger entry), so that callers do not wait long.
const MOVE_BYTES: u64 = 1 << 20;

/// An entry to be moved: its group, index and location.
type MoveSource = (u32, u64, FrameLocation);

impl SegmentStore {
    /// Whether there is background work: a segment needs to be compacted, freed or sealed.
    pub(crate) fn needs_maintenance(&self) -> bool {
        self.compacting.is_some()
            || !self.dead_segments().is_empty()
            || self.compaction_candidate().is_some()
            || self.must_be_replaced(self.active())
    }

    /// The next entries to rewrite, with their payloads.
    pub(crate) fn next_moves(&mut self) -> Result<(Vec<LogRecord>, Vec<MoveSource>), Error> {
        let in_progress = self.compacting.take();
        let Some((id, mut remaining)) =
            in_progress.or_else(|| self.compaction_candidate().map(|id| self.begin_compaction(id)))
        else {
            return Ok((Vec::new(), Vec::new()));
        };
        let mut sources: Vec<MoveSource> = Vec::new();
        let mut bytes = 0;
        while bytes < MOVE_BYTES
            && let Some((group, index)) = remaining.pop()
        {
            // Entries that were purged, truncated or replaced meanwhile need no move.
            let at = self.image.location(group, index).filter(|at| at.segment == id);
            sources.extend(at.map(|at| (group, index, at)));
            bytes += at.map_or(0, |at| at.frame_bytes());
        }
        let Some(open) = self.segments.get_mut(&id) else { return Ok((Vec::new(), Vec::new())) };
        let payloads = match open.segment.read(&sources) {
            Ok(payloads) => payloads,
            // Not fatal: the entry may be purged before it is needed, and a reader would get the same error.
            Err(error @ Error::Corrupt { .. }) => {
                tracing::error!(%error, "cannot compact a segment of the write-ahead log: an entry is damaged");
                open.damaged = true;
                return Ok((Vec::new(), Vec::new()));
            }
            Err(error) => return Err(error),
        };
        self.compacting = (!remaining.is_empty()).then_some((id, remaining));
        let moved = |(&(group, index, _), payload): (&MoveSource, _)| {
            LogRecord::new(FrameKind::Moved, group, index, payload)
        };
        let records = sources.iter().zip(payloads).map(moved).collect();
        Ok((records, sources))
    }

    /// Starts compacting a segment. Returns its id and its live entries, last first.
    fn begin_compaction(&self, id: u64) -> (u64, Vec<(u32, u64)>) {
        let mut entries = self.image.live_entries(id);
        entries.reverse();
        (id, entries)
    }

    /// The oldest segment worth compacting. The newest sealed segment is skipped unless it must be replaced,
    /// because its entries are likely to be purged soon.
    fn compaction_candidate(&self) -> Option<u64> {
        let mut sealed = self.segments.range(..self.active());
        let newest = sealed.next_back().filter(|(id, _)| self.must_be_replaced(**id));
        let is_worthwhile = |open: &OpenSegment, live| {
            let is_sparse = live < self.clamp_segment_bytes(open.bytes) / COMPACTION_RATIO;
            !open.damaged && live > 0 && (is_sparse || self.awaits_rewrite(open.segment.id))
        };
        let mut candidates = sealed.chain(newest);
        candidates
            .find(|(id, open)| is_worthwhile(open, self.image.live_bytes(**id)))
            .map(|(id, _)| *id)
    }
}
