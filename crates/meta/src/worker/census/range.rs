//! Counts the metachunks in one range of a partition's records, for the census.
//!
//! The ranges of versions and parts are scanned concurrently, and then merged. The packs are scanned last, because only
//! the versions show how much of a pack is under object lock.
//!
//! A *redundancy goal* names the failures that a policy must survive. An extent's *margin* is the number of further
//! volumes that it can lose after the host failures that its goal names.

use crate::storage::goal_watch::GoalCheck;
use diagnosis::CensusBuilder;
use model::{BlobId, LockedData};
use state::{
    Date, LockClock,
    read::{self, ChunkMapCursor},
};
use std::{collections::BTreeMap, sync::Arc, time::Duration};
use tokio::time::Instant;

/// Records and chunk locations per step, which holds one view for a few milliseconds.
const STEP_RECORDS: usize = if cfg!(test) { 2 } else { 8192 };

/// The position and the counts of a range.
#[derive(Clone)]
pub(super) struct RangeScan {
    pub(super) builder: CensusBuilder,
    /// The bytes that redundancy goals must rewrite, by [`placement::GoalRules::margin`].
    pub(super) outdated: BTreeMap<i32, u64>,
    /// Whether any extent misses its goal or needs rewriting.
    pub(super) has_goal_work: bool,
    /// When the census began, in microseconds of cluster time.
    pub(super) began: u64,
    /// The time spent on scanning pages.
    pub(super) took: Duration,
    check: Arc<GoalCheck>,
    /// The locked data of the extents and packs that the scan has not reached yet.
    locked: BTreeMap<BlobId, LockedData>,
    cursor: ChunkMapCursor,
    /// The cursor at which the range is finished.
    end: ChunkMapCursor,
    /// The end of each full page so far.
    page_ends: Vec<ChunkMapCursor>,
}

impl RangeScan {
    /// The range of all versions and parts.
    pub(super) fn new(builder: CensusBuilder, check: Arc<GoalCheck>, began: u64) -> Self {
        Self {
            builder,
            outdated: BTreeMap::new(),
            has_goal_work: false,
            began,
            took: Duration::ZERO,
            check,
            locked: BTreeMap::new(),
            cursor: ChunkMapCursor::default(),
            end: ChunkMapCursor::before_packs(),
            page_ends: Vec::new(),
        }
    }

    /// Splits a new range at ascending positions.
    pub(super) fn split(mut self, cuts: &[ChunkMapCursor]) -> Vec<Self> {
        let mut ranges = Vec::new();
        for cut in cuts {
            ranges.push(Self { end: cut.clone(), ..self.clone() });
            self.cursor = cut.clone();
        }
        ranges.push(self);
        ranges
    }

    /// Joins a finished range with the finished range that follows it.
    pub(super) fn merge(mut self, next: Self) -> Self {
        self.builder.merge(next.builder);
        for (margin, bytes) in next.outdated {
            *self.outdated.entry(margin).or_default() += bytes;
        }
        for (blob, data) in next.locked {
            *self.locked.entry(blob).or_default() += data;
        }
        self.has_goal_work |= next.has_goal_work;
        self.took += next.took;
        self.page_ends.extend(next.page_ends);
        Self { cursor: next.cursor, end: next.end, ..self }
    }

    /// The positions that divide the scanned records into at most `count` ranges of similar size.
    pub(super) fn cuts(&self, count: usize) -> Vec<ChunkMapCursor> {
        let pages_per_range = (self.page_ends.len() + 1).div_ceil(count.max(1));
        self.page_ends.iter().skip(pages_per_range - 1).step_by(pages_per_range).cloned().collect()
    }

    pub(super) fn is_finished(&self) -> bool {
        self.cursor == self.end
    }

    pub(super) fn includes_packs(&self) -> bool {
        self.end == ChunkMapCursor::end()
    }

    pub(super) fn include_packs(&mut self) {
        self.end = ChunkMapCursor::end();
    }

    /// Scans the next page, and returns its number of chunks. Counts the inline objects, notes the locked data of each
    /// blob, and then counts the extents.
    pub(super) fn scan_page(&mut self, view: &dyn kvstore::Read) -> Result<u64, state::Failure> {
        let start = Instant::now();
        let mut chunks = 0;
        let page = read::chunk_maps_between(view, &self.cursor, &self.end, STEP_RECORDS)?;
        let has_queue = read::status(view)?.repairs > 0;
        let now = LockClock::without_jumps(Date::from_micros(self.began));
        for (policy, bytes, lock) in page.inline {
            self.builder.add_inline(policy, bytes, now.binds(lock));
        }
        for (blob, lock, data) in page.locks {
            if now.binds(lock) {
                *self.locked.entry(blob).or_default() += data;
            }
        }
        let rules = &self.check.rules;
        for (extent, usage) in page.extents.iter().zip(page.uses) {
            let queued = if has_queue {
                read::queued_positions(view, &extent.blob)?
            } else {
                BTreeMap::new()
            };
            let mut locked = self.locked.remove(&extent.blob).unwrap_or_default();
            // Objects may have left a pack since the scan saw them.
            locked.objects = locked.objects.min(usage.objects);
            locked.bytes = locked.bytes.min(usage.bytes);
            self.builder.add_extent(extent, usage, locked, rules.spread(extent), &queued);
            chunks += (extent.metachunks.len() * extent.method.width()) as u64;
            // Locked data is never re-encoded with less redundancy, so the goal has no work here.
            let is_all_locked = locked.bytes == usage.bytes;
            if is_all_locked && rules.weakens(extent) {
                continue;
            }
            self.has_goal_work = self.has_goal_work || self.check.finds_work(extent, usage);
            if usage.kind.follows_goals() && rules.needs_rewrite(extent) {
                *self.outdated.entry(rules.margin(extent)).or_default() += usage.bytes;
            }
        }
        self.page_ends.extend(page.next.clone());
        self.cursor = page.next.unwrap_or_else(|| self.end.clone());
        self.took += start.elapsed();
        Ok(chunks)
    }
}
