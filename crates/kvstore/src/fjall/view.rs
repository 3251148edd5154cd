//! Snapshot reads through a partition's buffers and keyspace.

use super::buffer::{BufferSnapshot, BufferedValue};
use super::key_index::KeyIndex;
use crate::gaps::{self, KeyRange, PlannedScan};
use crate::{Error, MAX_KEY_BYTES, Pairs, RESERVED_KEY, Read, bounds};
use ::fjall::{AbstractTree, Keyspace, Readable, Slice, Snapshot};
use lsm_tree::Guard;
use std::cmp::Ordering;
use std::ops::Bound::{self, Excluded, Included};
use std::sync::Arc;
use std::time::{Duration, Instant};

/// The engine hides its tombstones, so only timing reveals them. An iterator step that takes this long has skipped
/// hundreds.
const COSTLY_STEP: Duration = Duration::from_micros(100);

/// A step through the engine's tables that takes this long is recorded as a gap, wherever in a scan it occurs. So
/// a repeated scan of 1,000 pairs spends at most 0.4 s on tombstones.
const COSTLY_STORED_STEP: Duration = Duration::from_micros(400);

/// A scan that takes less gets no index.
const MIN_INDEXED_SCAN: Duration = Duration::from_millis(2);

/// About the time to look up a key. An index pays off if a scan takes longer than this for each pair.
const LOOKUP_TIME: Duration = Duration::from_micros(20);

/// A snapshot of all layers of a partition.
pub struct PartitionSnapshot {
    pub active: BufferSnapshot,
    /// The older buffer, while it is written to the keyspace.
    pub sealed: Option<BufferSnapshot>,
    /// `None` if the engine has stored nothing yet.
    pub stored: Option<(Keyspace, Snapshot)>,
    pub indexes: Vec<Arc<KeyIndex>>,
}

impl PartitionSnapshot {
    /// The buffers, newest first.
    fn buffers(&self) -> impl DoubleEndedIterator<Item = &BufferSnapshot> {
        std::iter::once(&self.active).chain(&self.sealed)
    }

    /// The iterator holds the buffers and tables that it reads, so it outlives this snapshot.
    pub fn merged_pairs(
        &self,
        from: Bound<&[u8]>,
        to: Bound<&[u8]>,
        descending: bool,
    ) -> Pairs<'static> {
        let Some(range) = bounds::normalise(from, to) else {
            return Box::new(std::iter::empty());
        };
        self.overlay_buffers(self.keyspace_pairs(range.clone(), descending), &range, descending)
    }

    fn overlay_buffers<'a>(
        &self,
        stored: Pairs<'a>,
        range: &bounds::KeyBounds,
        descending: bool,
    ) -> Pairs<'a> {
        self.buffers().rev().fold(stored, |older, buffer| {
            overlay(older, buffer.clone().into_range(range.clone(), descending), descending)
        })
    }

    /// As `merged_pairs`, but records the long runs of tombstones in the engine.
    ///
    /// Only the engine's own steps show where those are: a merge reads the next stored pair before it returns a
    /// buffered one, and so passes tombstones that lie beyond the last pair that its caller reads.
    fn watched_pairs(&self, keys: KeyRange, descending: bool) -> Pairs<'_> {
        let Some(range) = bounds::normalise(Included(&keys.start), Excluded(&keys.end)) else {
            return Box::new(std::iter::empty());
        };
        let mut stored = self.keyspace_pairs(range.clone(), descending);
        let mut previous: Option<Vec<u8>> = None;
        let mut has_failed = false;
        let watched = std::iter::from_fn(move || {
            let began = Instant::now();
            let pair = stored.next();
            let cost = began.elapsed();
            has_failed |= matches!(pair, Some(Err(_)));
            let key = pair.as_ref().and_then(|pair| pair.as_ref().ok()).map(|(key, _)| key);
            if cost >= COSTLY_STORED_STEP && !has_failed {
                let (low, high) =
                    if descending { (key, previous.as_ref()) } else { (previous.as_ref(), key) };
                let start = low.map_or_else(|| keys.start.clone(), |low| gaps::successor(low));
                self.add_outer_gaps(start..high.unwrap_or(&keys.end).clone(), cost);
            }
            if let Some(key) = key {
                previous.get_or_insert_default().clone_from(key);
            }
            pair
        });
        self.overlay_buffers(Box::new(watched), &range, descending)
    }

    /// Of a range without stored pairs, records the gaps before the first buffered pair and after the last.
    fn add_outer_gaps(&self, keys: KeyRange, cost: Duration) {
        let Some(range) = bounds::normalise(Included(&keys.start), Excluded(&keys.end)) else {
            return;
        };
        let outermost = |descending| {
            let mut pairs = self.overlay_buffers(Box::new(std::iter::empty()), &range, descending);
            pairs.find_map(Result::ok).map(|(key, _)| key)
        };
        match outermost(false).zip(outermost(true)) {
            Some((first, last)) => {
                self.active.add_gap(keys.start..first, cost / 2);
                self.active.add_gap(gaps::successor(&last)..keys.end, cost / 2);
            }
            None => self.active.add_gap(keys, cost),
        }
    }

    /// Inserts the first keys of a scan into an index. Returns whether the index makes that scan faster.
    ///
    /// This uses no gap, because a write can end a gap at any time, and the scan would then be slow after all.
    pub fn fill_index(
        &self,
        index: &KeyIndex,
        scan: &PlannedScan,
        pairs: usize,
    ) -> Result<bool, Error> {
        let PlannedScan { keys, descending, .. } = scan;
        if let Some(earlier) = self.index_at_start(keys, *descending) {
            earlier.mark_used();
        }
        let began = Instant::now();
        let mut found = 0;
        for pair in self.indexed_pairs(keys.clone(), *descending) {
            let (key, _) = pair?;
            if found as usize == pairs {
                index.end_before(key);
                break;
            }
            index.insert(&key);
            found += 1;
        }
        Ok(began.elapsed() > MIN_INDEXED_SCAN + LOOKUP_TIME * found)
    }

    fn index_at_start(&self, range: &KeyRange, descending: bool) -> Option<&KeyIndex> {
        self.indexes.iter().map(Arc::as_ref).find(|index| index.covers_start(range, descending))
    }

    /// The pairs of a range. The first ones are looked up by an index, if there is one.
    fn indexed_pairs(&self, mut unread: KeyRange, descending: bool) -> Pairs<'_> {
        let Some(index) = self.index_at_start(&unread, descending) else {
            return self.watched_pairs(unread, descending);
        };
        let mut rest: Option<Pairs<'_>> = None;
        Box::new(std::iter::from_fn(move || {
            while rest.is_none() {
                let Some(key) = index.next_key(&mut unread, descending) else {
                    rest = Some(self.watched_pairs(std::mem::take(&mut unread), descending));
                    break;
                };
                match self.get(&key) {
                    Ok(Some(value)) => return Some(Ok((key, value))),
                    Ok(None) => {}
                    Err(error) => {
                        rest = Some(Box::new(std::iter::once(Err(error))));
                    }
                }
            }
            rest.as_mut()?.next()
        }))
    }

    fn keyspace_pairs(&self, range: bounds::KeyBounds, descending: bool) -> Pairs<'static> {
        let Some((keyspace, snapshot)) = &self.stored else {
            return Box::new(std::iter::empty());
        };
        let keyspace = keyspace.clone();
        // The tree's iterator, unlike the snapshot's, does not stop the garbage collection of the whole database.
        let mut pairs = keyspace.tree.range(range, snapshot.seqno(), None);
        let pairs = std::iter::from_fn(move || {
            // The files of a cleared keyspace are deleted with its last handle.
            let _files = &keyspace;
            let pair = if descending { pairs.next_back() } else { pairs.next() }?;
            let pair = pair.into_inner().map(|(key, value)| (key.to_vec(), value.to_vec()));
            Some(pair.map_err(|error| Error::engine("read", error)))
        });
        Box::new(pairs.filter(|pair| !pair.as_ref().is_ok_and(|(key, _)| key == RESERVED_KEY)))
    }
}

impl Read for PartitionSnapshot {
    fn get(&self, key: &[u8]) -> Result<Option<Vec<u8>>, Error> {
        // The engine panics on keys it could not hold.
        if key.is_empty() || key.len() > MAX_KEY_BYTES || key == RESERVED_KEY {
            return Ok(None);
        }
        let buffered = self.buffers().find_map(|buffer| buffer.get(key));
        let value = match (buffered, &self.stored) {
            (Some(value), _) => Ok(value),
            (None, Some((keyspace, snapshot))) => snapshot.get(keyspace, key),
            (None, None) => Ok(None),
        };
        let value = value.map_err(|error| Error::engine("read", error))?;
        Ok(value.map(|value| value.to_vec()))
    }

    fn range<'a>(&'a self, from: Bound<&[u8]>, to: Bound<&[u8]>, descending: bool) -> Pairs<'a> {
        match gaps::between(from, to) {
            Some(range) => gaps::scan(self, range, descending),
            None => self.merged_pairs(from, to, descending),
        }
    }
}

impl gaps::ScanSource for PartitionSnapshot {
    fn read(&self, range: &KeyRange, descending: bool) -> Pairs<'_> {
        self.indexed_pairs(range.clone(), descending)
    }

    fn first_gap(&self, range: &KeyRange, descending: bool) -> Option<KeyRange> {
        self.active.first_gap(range, descending)
    }

    fn add_gap(&self, gap: KeyRange, cost: Duration) {
        self.active.add_gap(gap, cost);
    }

    fn measure(&self, step: &mut dyn FnMut()) -> Option<Duration> {
        let began = Instant::now();
        step();
        Some(began.elapsed()).filter(|cost| *cost >= COSTLY_STEP)
    }
}

/// Merges the pairs of an older layer with the changes of a newer one.
fn overlay<'a>(
    older: Pairs<'a>,
    newer: impl Iterator<Item = (Slice, BufferedValue)> + Send + 'a,
    descending: bool,
) -> Pairs<'a> {
    let (mut older, mut newer) = (older.fuse().peekable(), newer.peekable());
    Box::new(std::iter::from_fn(move || {
        while let Some((changed, _)) = newer.peek() {
            let order = match older.peek() {
                Some(Ok((key, _))) if descending => changed[..].cmp(key),
                Some(Ok((key, _))) => key[..].cmp(changed),
                Some(Err(_)) => Ordering::Less,
                None => Ordering::Greater,
            };
            match order {
                Ordering::Less => break,
                Ordering::Equal => drop(older.next()),
                Ordering::Greater => {}
            }
            if let Some((key, Some(value))) = newer.next() {
                return Some(Ok((key.to_vec(), value.to_vec())));
            }
        }
        older.next()
    }))
}
