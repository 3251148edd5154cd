//! Key ranges that are known to be empty (gaps), so that scans can skip the tombstones in them.
//!
//! A removed key leaves a tombstone until the next compaction, and a scan passes each one. Repeatedly removing the
//! first key of a range would therefore take quadratic time.

use crate::{Error, Pair, Pairs};
use parking_lot::Mutex;
use std::mem::{replace, take};
use std::ops::Bound::{self, Excluded, Included, Unbounded};
use std::time::Duration;

/// The maximum number of gaps.
const MAX_GAPS: usize = 32;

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
pub struct GapCache(Mutex<Vec<KeyGap>>);

impl Clone for GapCache {
    fn clone(&self) -> Self {
        Self(Mutex::new(self.0.lock().clone()))
    }
}

#[derive(Clone)]
struct KeyGap {
    keys: KeyRange,
    /// Whether a new key has split the gap since a scan last passed it.
    was_split: bool,
    /// The time that scans took to find the gap.
    cost: Duration,
    /// The cost, less the credit of each gap that was evicted since this one was last used.
    credit: Duration,
}

impl GapCache {
    /// Records that a range is empty, and how long a scan took to learn that.
    pub fn add(&self, mut keys: KeyRange, mut cost: Duration) {
        let mut gaps = self.0.lock();
        gaps.retain_mut(|KeyGap { keys: known, cost: known_cost, .. }| {
            let touches = known.start <= keys.end && keys.start <= known.end;
            if touches {
                let KeyRange { start, end } = take(known);
                keys = start.min(take(&mut keys.start))..end.max(take(&mut keys.end));
                cost += *known_cost;
            }
            !touches
        });
        push(&mut gaps, KeyGap { keys, was_split: false, cost, credit: cost });
    }

    /// Records that a key has a value. The owner must call this for every key that it writes.
    pub fn record_write(&mut self, key: &[u8]) {
        let gaps = self.0.get_mut();
        let contains = |gap: &KeyGap| &gap.keys.start[..] <= key && key < &gap.keys.end[..];
        let Some(gap) = gaps.iter().position(contains).map(|at| gaps.remove(at)) else { return };
        // A second split drops a cheap gap. Keys often arrive in order, as at the end of a queue, and the half that
        // receives a second key then has no tombstones to skip.
        if !gap.was_split || gap.cost >= COSTLY_GAP {
            let cost = gap.cost / 2;
            for keys in [gap.keys.start..key.to_vec(), successor(key)..gap.keys.end] {
                push(gaps, KeyGap { keys, was_split: true, cost, credit: cost });
            }
        }
    }

    /// The first gap that a scan of a range meets. That counts as a use of the gap.
    pub fn first_in(&self, range: &KeyRange, descending: bool) -> Option<KeyRange> {
        let mut gaps = self.0.lock();
        let overlapping =
            gaps.iter_mut().filter(|gap| gap.keys.start < range.end && range.start < gap.keys.end);
        let order = |a: &&mut KeyGap, b: &&mut KeyGap| a.keys.start.cmp(&b.keys.start);
        let gap = if descending { overlapping.max_by(order) } else { overlapping.min_by(order) }?;
        gap.credit = gap.cost;
        Some(gap.keys.clone())
    }
}

fn push(gaps: &mut Vec<KeyGap>, gap: KeyGap) {
    if gap.keys.is_empty() {
        return;
    }
    if gaps.len() == MAX_GAPS
        && let Some(cheapest) = (0..MAX_GAPS).min_by_key(|&at| gaps[at].credit)
    {
        let evicted = gaps.remove(cheapest);
        for kept in gaps.iter_mut() {
            kept.credit -= evicted.credit;
        }
    }
    gaps.push(gap);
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
