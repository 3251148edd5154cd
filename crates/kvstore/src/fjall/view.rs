//! Reads of one moment, through a partition's buffers and its keyspace.

use super::buffer::{Buffered, Value};
use crate::{Error, MAX_KEY_BYTES, Pairs, RESERVED_KEY, Read, bounds};
use ::fjall::{Keyspace, Readable, Slice, Snapshot};
use std::cmp::Ordering;
use std::ops::Bound;

/// The layers of a partition at one moment.
pub struct View {
    /// The newer one first.
    pub buffers: [Option<Buffered>; 2],
    pub keyspace: Keyspace,
    pub snapshot: Snapshot,
}

impl View {
    fn stored(&self, range: bounds::Range, descending: bool) -> Pairs<'_> {
        let mut pairs = self.snapshot.range(&self.keyspace, range);
        let pairs = std::iter::from_fn(move || {
            let pair = if descending { pairs.next_back() } else { pairs.next() }?;
            let pair = pair.into_inner().map(|(key, value)| (key.to_vec(), value.to_vec()));
            Some(pair.map_err(|error| Error::engine("read", error)))
        });
        Box::new(pairs.filter(|pair| !pair.as_ref().is_ok_and(|(key, _)| key == RESERVED_KEY)))
    }
}

impl Read for View {
    fn get(&self, key: &[u8]) -> Result<Option<Vec<u8>>, Error> {
        // The engine panics on keys it could not hold.
        if key.is_empty() || key.len() > MAX_KEY_BYTES || key == RESERVED_KEY {
            return Ok(None);
        }
        let buffered = self.buffers.iter().flatten().find_map(|buffer| buffer.get(key));
        let value = buffered.map_or_else(|| self.snapshot.get(&self.keyspace, key), Ok);
        let value = value.map_err(|error| Error::engine("read", error))?;
        Ok(value.map(|value| value.to_vec()))
    }

    fn range<'a>(&'a self, from: Bound<&[u8]>, to: Bound<&[u8]>, descending: bool) -> Pairs<'a> {
        let Some(range) = bounds::normalise(from, to) else {
            return Box::new(std::iter::empty());
        };
        let stored = self.stored(range.clone(), descending);
        self.buffers.iter().flatten().rev().fold(stored, |older, buffer| {
            overlay(older, buffer.range(range.clone(), descending), descending)
        })
    }
}

/// The pairs of an older layer as the entries of a newer one change them.
fn overlay<'a>(
    older: Pairs<'a>,
    newer: impl Iterator<Item = (Slice, Value)> + Send + 'a,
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
