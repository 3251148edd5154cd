//! Compares the entries that two sites have in one range of positions.

use crate::{entry::Entry, wire};
use model::{Hash, ObjectName};
use std::cmp::Ordering;

const CONTEXT: &str = "cairn range digest v1";

/// Computes a [`digest`] entry by entry.
pub struct RangeDigest(Box<blake3::Hasher>);

impl Default for RangeDigest {
    fn default() -> Self {
        Self(Box::new(blake3::Hasher::new_derive_key(CONTEXT)))
    }
}

impl RangeDigest {
    /// Adds the next entry.
    pub fn push(&mut self, entry: &Entry) {
        self.0.update(&wire::encode(&entry.compared()));
    }

    /// The digest of the entries so far.
    pub fn finish(&self) -> Hash {
        Hash(self.0.finalize().into())
    }
}

/// A hash that is equal for two lists exactly if their entries [match](Entry::matches).
pub fn digest<'a>(entries: impl IntoIterator<Item = &'a Entry>) -> Hash {
    let mut digest = RangeDigest::default();
    entries.into_iter().for_each(|entry| digest.push(entry));
    digest.finish()
}

/// An object whose entries differ.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Difference {
    pub name: ObjectName,
    /// Whether the replica has a version that the source lacks.
    pub only_at_replica: bool,
}

/// The objects that differ between two listings of the same range, in order.
pub fn differences(source: &[Entry], replica: &[Entry]) -> Vec<Difference> {
    let mut differences = Vec::<Difference>::new();
    for pair in pairs(source, replica) {
        let (name, only_at_replica) = match pair {
            Pair::Both(source, replica) if source.matches(replica) => continue,
            Pair::Both(entry, _) | Pair::Source(entry) => (&entry.name, false),
            Pair::Replica(entry) => (&entry.name, true),
        };
        match differences.last_mut() {
            Some(last) if last.name == *name => last.only_at_replica |= only_at_replica,
            _ => differences.push(Difference { name: name.clone(), only_at_replica }),
        }
    }
    differences
}

/// The entries that the source and the replica have at one position.
pub(crate) enum Pair<'a> {
    Source(&'a Entry),
    Both(&'a Entry, &'a Entry),
    Replica(&'a Entry),
}

/// Merges two listings.
pub(crate) fn pairs<'a>(
    source: &'a [Entry],
    replica: &'a [Entry],
) -> impl Iterator<Item = Pair<'a>> {
    let (mut source, mut replica) = (source.iter().peekable(), replica.iter().peekable());
    std::iter::from_fn(move || {
        let order = match (source.peek(), replica.peek()) {
            (Some(source), Some(replica)) => source.position().cmp(&replica.position()),
            (Some(_), None) => Ordering::Less,
            (None, _) => Ordering::Greater,
        };
        Some(match order {
            Ordering::Less => Pair::Source(source.next()?),
            Ordering::Equal => Pair::Both(source.next()?, replica.next()?),
            Ordering::Greater => Pair::Replica(replica.next()?),
        })
    })
}
