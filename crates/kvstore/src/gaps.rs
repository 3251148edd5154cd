//! Key ranges that are known to be empty (gaps), so that scans can skip the tombstones in them.
//!
//! A removed key leaves a tombstone until the next compaction, and a scan passes each one. Repeatedly removing the
//! first key of a range would therefore take quadratic time.

use crate::{Error, Pair, Pairs};
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::mem::{replace, take};
use std::ops::Bound::{self, Excluded, Included, Unbounded};
use std::time::Duration;

/// The maximum number of gaps. A write may scan 1,000 versions of its object, with a gap behind each.
const MAX_GAPS: usize = 4096;

/// A scan looks for new gaps only before each of its first few pairs; this many. A source may report further gaps
/// itself.
const WATCHED_PAIRS: u8 = 4;

/// A gap that cost this much to find is split by any number of new keys.
const COSTLY_GAP: Duration = Duration::from_millis(10);

/// The keys from `start` up to, but excluding, `end`.
pub type KeyRange = std::ops::Range<Vec<u8>>;

/// A scan that is about to run where it must not take long. See [`Store::prepare_scan`](crate::Store::prepare_scan).
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PlannedScan {
    /// The range of the scan.
    pub keys: KeyRange,
    /// Whether the scan begins at the last key.
    pub descending: bool,
    /// How many pairs the scan reads at most.
    pub pairs: usize,
}

/// Converts two bounds to a range; `None` if there is no upper bound.
pub fn between(from: Bound<&[u8]>, to: Bound<&[u8]>) -> Option<KeyRange> {
    let end = match to {
        Included(key) => successor(key),
        Excluded(key) => key.to_vec(),
        Unbounded => return None,
    };
    let start = match from {
        Included(key) => key.to_vec(),
        Excluded(key) => successor(key),
        Unbounded => Vec::new(),
    };
    Some(start..end)
}

pub(crate) fn successor(key: &[u8]) -> Vec<u8> {
    [key, &[0]].concat()
}

/// Empty ranges that neither overlap nor touch.
///
/// Eviction is by GreedyDual: a gap stays for longer the more it cost to find. So the many small gaps of ordinary
/// requests do not displace one that saves seconds.
#[derive(Default)]
pub struct GapCache(Mutex<Gaps>);

impl Clone for GapCache {
    fn clone(&self) -> Self {
        Self(Mutex::new(self.0.lock().clone()))
    }
}

#[derive(Clone, Default)]
struct Gaps {
    by_start: BTreeMap<Vec<u8>, KeyGap>,
    /// The highest priority of an evicted gap.
    evicted_priority: Duration,
}

#[derive(Clone)]
struct KeyGap {
    end: Vec<u8>,
    /// Whether a new key has split the gap since a scan last passed it.
    was_split: bool,
    /// The time that scans took to find the gap.
    cost: Duration,
    /// The cost, plus the `evicted_priority` at the gap's last use. The lowest priorities are evicted.
    priority: Duration,
}

impl Gaps {
    /// The last gap that starts within a bound, with its start.
    fn last_up_to(&self, bound: Bound<&[u8]>) -> Option<(&Vec<u8>, &KeyGap)> {
        self.by_start.range::<[u8], _>((Unbounded, bound)).next_back()
    }

    fn start_of_gap_with(&self, key: &[u8]) -> Option<&Vec<u8>> {
        let (start, gap) = self.last_up_to(Included(key))?;
        (key < &gap.end[..]).then_some(start)
    }

    fn remove_touching(&mut self, keys: &KeyRange) -> Option<(Vec<u8>, KeyGap)> {
        let (start, gap) = self.last_up_to(Included(&keys.end))?;
        if gap.end < keys.start {
            return None;
        }
        self.by_start.remove_entry(&start.clone())
    }

    fn insert(&mut self, keys: KeyRange, cost: Duration, was_split: bool) {
        if keys.is_empty() {
            return;
        }
        if self.by_start.len() == MAX_GAPS {
            self.evict_half();
        }
        let priority = self.evicted_priority + cost;
        self.by_start.insert(keys.start, KeyGap { end: keys.end, was_split, cost, priority });
    }

    fn evict_half(&mut self) {
        let mut priorities: Vec<_> = self.by_start.values().map(|gap| gap.priority).collect();
        let median = *priorities.select_nth_unstable(MAX_GAPS / 2).1;
        self.by_start.retain(|_, gap| gap.priority > median);
        self.evicted_priority = median;
    }
}

impl GapCache {
    /// Records that a range is empty, and how long a scan took to learn that.
    pub fn add(&self, mut keys: KeyRange, mut cost: Duration) {
        if keys.is_empty() {
            return;
        }
        let mut gaps = self.0.lock();
        while let Some((start, known)) = gaps.remove_touching(&keys) {
            keys = start.min(keys.start)..known.end.max(keys.end);
            cost += known.cost;
        }
        gaps.insert(keys, cost, false);
    }

    /// Records that a key has a value. The owner must call this for every key that it writes.
    pub fn record_write(&mut self, key: &[u8]) {
        let gaps = self.0.get_mut();
        let Some(start) = gaps.start_of_gap_with(key).cloned() else { return };
        let Some(gap) = gaps.by_start.remove(&start) else { return };
        // A second split drops a cheap gap. Keys often arrive in order, as at the end of a queue, and the half that
        // receives a second key then has no tombstones to skip.
        if !gap.was_split || gap.cost >= COSTLY_GAP {
            gaps.insert(start..key.to_vec(), gap.cost / 2, true);
            gaps.insert(successor(key)..gap.end, gap.cost / 2, true);
        }
    }

    /// The first gap that a scan of a range meets. That counts as a use of the gap.
    pub fn first_in(&self, range: &KeyRange, descending: bool) -> Option<KeyRange> {
        let mut gaps = self.0.lock();
        let start = if descending {
            gaps.last_up_to(Excluded(&range.end))?.0
        } else if let Some(start) = gaps.start_of_gap_with(&range.start) {
            start
        } else {
            gaps.by_start.range::<[u8], _>((Included(&range.start[..]), Unbounded)).next()?.0
        };
        let start = start.clone();
        let evicted_priority = gaps.evicted_priority;
        let gap = gaps.by_start.get_mut(&start)?;
        if range.end <= start || gap.end <= range.start {
            return None;
        }
        gap.priority = evicted_priority + gap.cost;
        Some(start..gap.end.clone())
    }
}

/// A snapshot that has tombstones, and caches its gaps.
pub trait ScanSource: Sync {
    /// The pairs of a non-empty range, without skipping any gaps.
    fn read(&self, range: &KeyRange, descending: bool) -> Pairs<'_>;

    /// As [`GapCache::first_in`].
    fn first_gap(&self, range: &KeyRange, descending: bool) -> Option<KeyRange>;

    /// As [`GapCache::add`].
    fn add_gap(&self, gap: KeyRange, cost: Duration);

    /// Runs one step of a scan. Returns its cost if the step may have passed many tombstones.
    fn measure(&self, step: &mut dyn FnMut()) -> Option<Duration>;
}

/// The pairs of a range. The scan skips known gaps, and reports new ones.
pub fn scan(source: &dyn ScanSource, range: KeyRange, descending: bool) -> Pairs<'_> {
    Box::new(GapScan {
        source,
        descending,
        pairs: None,
        ends_at_gap: false,
        beyond_gap: range.clone(),
        beyond_last_pair: range,
        pairs_to_watch: WATCHED_PAIRS,
    })
}

struct GapScan<'a> {
    source: &'a dyn ScanSource,
    descending: bool,
    /// The iterator over the pairs up to the next gap.
    pairs: Option<Pairs<'a>>,
    ends_at_gap: bool,
    beyond_gap: KeyRange,
    /// The keys beyond the last returned pair, while the scan still looks for new gaps.
    beyond_last_pair: KeyRange,
    pairs_to_watch: u8,
}

impl GapScan<'_> {
    /// The next pair, and whether a known gap lay before it.
    fn step(&mut self) -> (Option<Result<Pair, Error>>, bool) {
        let mut skipped = false;
        loop {
            if let Some(pair) = self.pairs.as_mut().and_then(Iterator::next) {
                return (Some(pair), skipped);
            }
            self.pairs = None;
            skipped |= take(&mut self.ends_at_gap);
            let mut piece = take(&mut self.beyond_gap);
            if piece.is_empty() {
                return (None, skipped);
            }
            if let Some(gap) = self.source.first_gap(&piece, self.descending) {
                self.beyond_gap = split_range(&mut piece, gap, self.descending);
                self.ends_at_gap = true;
            }
            self.pairs = (!piece.is_empty()).then(|| self.source.read(&piece, self.descending));
        }
    }
}

/// Truncates `range` where a scan reaches `middle`, and returns the keys beyond `middle`.
pub(crate) fn split_range(range: &mut KeyRange, middle: KeyRange, descending: bool) -> KeyRange {
    match descending {
        false => middle.end..replace(&mut range.end, middle.start),
        true => replace(&mut range.start, middle.end)..middle.start,
    }
}

impl Iterator for GapScan<'_> {
    type Item = Result<Pair, Error>;

    fn next(&mut self) -> Option<Self::Item> {
        if self.pairs_to_watch == 0 {
            return self.step().0;
        }
        self.pairs_to_watch -= 1;
        let (source, mut pair, mut skipped) = (self.source, None, false);
        let cost = source.measure(&mut || (pair, skipped) = self.step());
        let mut passed = take(&mut self.beyond_last_pair);
        match &pair {
            Some(Ok((key, _))) => {
                self.beyond_last_pair =
                    split_range(&mut passed, key.clone()..successor(key), self.descending);
            }
            Some(Err(_)) => (passed, self.pairs_to_watch) = (KeyRange::default(), 0),
            None => {}
        }
        if (cost.is_some() || skipped) && !passed.is_empty() {
            source.add_gap(passed, cost.unwrap_or_default());
        }
        pair
    }
}

#[cfg(test)]
mod tests;
