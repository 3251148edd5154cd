//! Snapshot reads through a partition's buffers and keyspace.

use super::buffer::{BufferSnapshot, BufferedValue};
use crate::gaps::{self, KeyRange, PlannedScan};
use crate::{Error, MAX_KEY_BYTES, Pairs, RESERVED_KEY, Read, bounds};
use ::fjall::{AbstractTree, Keyspace, Readable, Slice, Snapshot};
use lsm_tree::Guard;
use std::cmp::{Ordering, Reverse};
use std::ops::Bound;
use std::time::{Duration, Instant};

/// The engine hides its tombstones, so only timing reveals them. An iterator step that takes this long has skipped
/// hundreds.
const COSTLY_STEP: Duration = Duration::from_micros(100);

/// The most gaps that one search reports. The cache must keep room for those of the queues.
const MAX_FOUND_GAPS: usize = 12;

/// A snapshot of all layers of a partition.
pub struct PartitionSnapshot {
    pub active: BufferSnapshot,
    /// The older buffer, while it is written to the keyspace.
    pub sealed: Option<BufferSnapshot>,
    /// `None` if the engine has stored nothing yet.
    pub stored: Option<(Keyspace, Snapshot)>,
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
        let stored = self.keyspace_pairs(range.clone(), descending);
        self.buffers().rev().fold(stored, |older, buffer| {
            overlay(older, buffer.clone().into_range(range.clone(), descending), descending)
        })
    }

    /// The gaps of a scan that took longest to pass.
    pub fn costliest_gaps(&self, scan: &PlannedScan) -> Result<Vec<KeyRange>, Error> {
        let mut pairs = gaps::scan(self, scan.keys.clone(), scan.descending);
        let mut unread = scan.keys.clone();
        let mut found = Vec::new();
        let mut read_ahead = Duration::ZERO;
        for _ in 0..scan.pairs {
            let began = Instant::now();
            let pair = pairs.next().transpose()?;
            let cost = began.elapsed().max(read_ahead);
            let mut passed = std::mem::take(&mut unread);
            if let Some((key, _)) = pair {
                // Before a buffered key is returned, the engine passes the tombstones behind that key too.
                let is_buffered = self.buffers().any(|buffer| buffer.get(&key).is_some());
                read_ahead = if is_buffered { cost } else { Duration::ZERO };
                let end = gaps::successor(&key);
                unread = gaps::split_range(&mut passed, key..end, scan.descending);
            }
            if cost >= COSTLY_STEP {
                found.push((cost, passed));
            }
            if unread.is_empty() {
                break;
            }
        }
        found.sort_by_key(|(cost, _)| Reverse(*cost));
        Ok(found.into_iter().take(MAX_FOUND_GAPS).map(|(_, gap)| gap).collect())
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
        self.merged_pairs(Bound::Included(&range.start), Bound::Excluded(&range.end), descending)
    }

    fn first_gap(&self, range: &KeyRange, descending: bool) -> Option<KeyRange> {
        self.active.first_gap(range, descending)
    }

    fn add_gap(&self, gap: KeyRange) {
        self.active.add_gap(gap);
    }

    fn is_costly(&self, step: &mut dyn FnMut()) -> bool {
        let began = Instant::now();
        step();
        began.elapsed() >= COSTLY_STEP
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
