//! The part of a snapshot that some reads have touched, so that another process can repeat those reads.
//!
//! An excerpt has key ranges, and all pairs within them. A read outside the ranges fails: it never finds a key absent.
//!
//! The encoding is a sequence of items. An item is a tag byte and two fields, and a field is a little-endian `u32`
//! length and that many bytes. Tag 0 is a pair. Tag 1 is a range with an exclusive end. Ranges come last, so a
//! truncated excerpt covers fewer keys, and lacks no pair of those.

use crate::{
    Error, MAX_KEY_BYTES, Pair, Pairs, Read,
    gaps::{KeyRange, between, successor},
};
use parking_lot::Mutex;
use std::{collections::BTreeMap, ops::Bound};

/// A [`Recorder`] fails the read that takes its excerpt beyond about this size.
pub const MAX_EXCERPT_BYTES: usize = 24 << 20;

const PAIR: u8 = 0;
const RANGE: u8 = 1;

/// The tag and the two lengths.
const ITEM_OVERHEAD: usize = 9;

/// A view that records what is read through it.
pub struct Recorder<'a> {
    view: &'a dyn Read,
    recording: Mutex<Recording>,
}

#[derive(Default)]
struct Recording {
    pairs: BTreeMap<Vec<u8>, Vec<u8>>,
    /// One range for each read, as far as the read got.
    ranges: Vec<KeyRange>,
    bytes: usize,
}

impl Recording {
    fn count_item(&mut self, first: &[u8], second: &[u8]) -> Result<(), Error> {
        self.bytes += ITEM_OVERHEAD + first.len() + second.len();
        if self.bytes > MAX_EXCERPT_BYTES {
            return Err(Error::Excerpt { fault: "is too large" });
        }
        Ok(())
    }

    fn add_pair(&mut self, key: &[u8], value: &[u8]) -> Result<(), Error> {
        if !self.pairs.contains_key(key) {
            self.count_item(key, value)?;
            self.pairs.insert(key.to_vec(), value.to_vec());
        }
        Ok(())
    }
}

impl<'a> Recorder<'a> {
    pub fn new(view: &'a dyn Read) -> Self {
        Self { view, recording: Mutex::default() }
    }

    /// The input of [`Excerpt::decode`].
    pub fn finish(self) -> Vec<u8> {
        let recording = self.recording.into_inner();
        let mut bytes = Vec::new();
        for (key, value) in &recording.pairs {
            put_item(&mut bytes, PAIR, key, value);
        }
        for range in merged(recording.ranges) {
            put_item(&mut bytes, RANGE, &range.start, &range.end);
        }
        bytes
    }
}

impl Read for Recorder<'_> {
    fn get(&self, key: &[u8]) -> Result<Option<Vec<u8>>, Error> {
        let value = self.view.get(key)?;
        let mut recording = self.recording.lock();
        if let Some(value) = &value {
            recording.add_pair(key, value)?;
        }
        let range = key.to_vec()..successor(key);
        recording.count_item(&range.start, &range.end)?;
        recording.ranges.push(range);
        Ok(value)
    }

    fn range<'a>(&'a self, from: Bound<&[u8]>, to: Bound<&[u8]>, descending: bool) -> Pairs<'a> {
        let wanted = key_range(from, to);
        let mut recording = self.recording.lock();
        if let Err(error) = recording.count_item(&wanted.start, &wanted.end) {
            return Box::new(std::iter::once(Err(error)));
        }
        let index = recording.ranges.len();
        recording.ranges.push(KeyRange::default());
        let pairs = Some(self.view.range(from, to, descending));
        Box::new(RecordedScan { recording: &self.recording, index, wanted, descending, pairs })
    }
}

struct RecordedScan<'a> {
    recording: &'a Mutex<Recording>,
    /// This scan's place in the recording's ranges.
    index: usize,
    wanted: KeyRange,
    descending: bool,
    /// `None` after an error, so that the early end is not taken for the end of the range.
    pairs: Option<Pairs<'a>>,
}

impl RecordedScan<'_> {
    fn record(&self, (key, value): Pair) -> Result<Pair, Error> {
        let mut recording = self.recording.lock();
        recording.add_pair(&key, &value)?;
        recording.ranges[self.index] = if self.descending {
            key.clone()..self.wanted.end.clone()
        } else {
            self.wanted.start.clone()..successor(&key)
        };
        Ok((key, value))
    }
}

impl Iterator for RecordedScan<'_> {
    type Item = Result<Pair, Error>;

    fn next(&mut self) -> Option<Self::Item> {
        let Some(pair) = self.pairs.as_mut()?.next() else {
            self.recording.lock().ranges[self.index] = self.wanted.clone();
            return None;
        };
        let recorded = pair.and_then(|pair| self.record(pair));
        if recorded.is_err() {
            self.pairs = None;
        }
        Some(recorded)
    }
}

/// A view of what a [`Recorder`] has recorded.
pub struct Excerpt {
    pairs: BTreeMap<Vec<u8>, Vec<u8>>,
    /// Sorted. No two ranges touch.
    ranges: Vec<KeyRange>,
}

impl Excerpt {
    /// Reads the result of [`Recorder::finish`].
    pub fn decode(mut bytes: &[u8]) -> Result<Self, Error> {
        let malformed = || Error::Excerpt { fault: "is malformed" };
        let mut pairs = BTreeMap::new();
        let mut ranges = Vec::new();
        while let Some((tag, rest)) = bytes.split_first() {
            let (first, rest) = split_field(rest).ok_or_else(malformed)?;
            let (second, rest) = split_field(rest).ok_or_else(malformed)?;
            match *tag {
                PAIR => _ = pairs.insert(first.to_vec(), second.to_vec()),
                RANGE => ranges.push(first.to_vec()..second.to_vec()),
                _ => return Err(malformed()),
            }
            bytes = rest;
        }
        Ok(Self { pairs, ranges: merged(ranges) })
    }

    fn range_with(&self, key: &[u8]) -> Option<&KeyRange> {
        let index = self.ranges.partition_point(|range| range.end.as_slice() <= key);
        self.ranges.get(index).filter(|range| range.start.as_slice() <= key)
    }

    /// The range that has the keys just below `end`.
    fn range_below(&self, end: &[u8]) -> Option<&KeyRange> {
        let index = self.ranges.partition_point(|range| range.end.as_slice() < end);
        self.ranges.get(index).filter(|range| range.start.as_slice() < end)
    }
}

impl Read for Excerpt {
    fn get(&self, key: &[u8]) -> Result<Option<Vec<u8>>, Error> {
        self.range_with(key).ok_or_else(not_recorded)?;
        Ok(self.pairs.get(key).cloned())
    }

    fn range<'a>(&'a self, from: Bound<&[u8]>, to: Bound<&[u8]>, descending: bool) -> Pairs<'a> {
        let wanted = key_range(from, to);
        if wanted.is_empty() {
            return Box::new(std::iter::empty());
        }
        let known =
            if descending { self.range_below(&wanted.end) } else { self.range_with(&wanted.start) };
        let Some(known) = known else { return Box::new(std::iter::once(Err(not_recorded()))) };
        let ends_early = wanted.start < known.start || known.end < wanted.end;
        let error = ends_early.then(|| Err(not_recorded()));
        let keys = wanted.start.max(known.start.clone())..wanted.end.min(known.end.clone());
        let pairs = self.pairs.range(keys).map(|(key, value)| Ok((key.clone(), value.clone())));
        if descending { Box::new(pairs.rev().chain(error)) } else { Box::new(pairs.chain(error)) }
    }
}

fn not_recorded() -> Error {
    Error::Excerpt { fault: "does not cover the requested keys" }
}

fn key_range(from: Bound<&[u8]>, to: Bound<&[u8]>) -> KeyRange {
    between(from, to).unwrap_or_else(|| {
        let above_all_keys = vec![u8::MAX; MAX_KEY_BYTES + 1];
        key_range(from, Bound::Excluded(above_all_keys.as_slice()))
    })
}

/// Sorts ranges, and joins those that overlap or touch.
fn merged(mut ranges: Vec<KeyRange>) -> Vec<KeyRange> {
    ranges.retain(|range| !range.is_empty());
    ranges.sort_by(|a, b| a.start.cmp(&b.start));
    let mut joined: Vec<KeyRange> = Vec::new();
    for range in ranges {
        match joined.last_mut() {
            Some(last) if range.end <= last.end => {}
            Some(last) if range.start <= last.end => last.end = range.end,
            _ => joined.push(range),
        }
    }
    joined
}

fn put_item(bytes: &mut Vec<u8>, tag: u8, first: &[u8], second: &[u8]) {
    bytes.push(tag);
    for field in [first, second] {
        bytes.extend_from_slice(&(field.len() as u32).to_le_bytes());
        bytes.extend_from_slice(field);
    }
}

/// The first field, and the bytes after it.
fn split_field(bytes: &[u8]) -> Option<(&[u8], &[u8])> {
    let (length, rest) = bytes.split_first_chunk::<4>()?;
    rest.split_at_checked(u32::from_le_bytes(*length) as usize)
}

#[cfg(test)]
mod tests;
