//! Changes on top of a view, readable before they are written.

use crate::Underflow;
use kvstore::{
    Error, Pair, Pairs, Read,
    gaps::{self, GapCache, KeyRange},
};
use std::{collections::BTreeMap, iter::Peekable, ops::Bound, time::Duration};

/// Up to this many changes in a range, a scan steps over removals instead of tracking gaps.
const FEW_CHANGES: usize = 16;

/// New values by key; `None` where a key is removed.
pub(crate) type Changes = BTreeMap<Vec<u8>, Option<Vec<u8>>>;

type ChangesIn<'a> = std::collections::btree_map::Range<'a, Vec<u8>, Option<Vec<u8>>>;

/// A view with changes laid over it. Reads see the changes.
pub(crate) struct Txn<'a> {
    view: &'a dyn Read,
    changes: Changes,
    gaps: GapCache,
    pub(crate) underflows: Vec<Underflow>,
}

impl<'a> Txn<'a> {
    pub(crate) fn new(view: &'a dyn Read) -> Self {
        Self { view, changes: BTreeMap::new(), gaps: GapCache::default(), underflows: Vec::new() }
    }

    pub(crate) fn put(&mut self, key: Vec<u8>, value: Vec<u8>) {
        self.gaps.record_write(&key);
        self.changes.insert(key, Some(value));
    }

    pub(crate) fn delete(&mut self, key: Vec<u8>) {
        self.changes.insert(key, None);
    }

    pub(crate) fn extend(&mut self, changes: impl IntoIterator<Item = kvstore::Change>) {
        for (key, value) in changes {
            match value {
                Some(value) => self.put(key, value),
                None => self.delete(key),
            }
        }
    }

    /// The change of a key, if it has one.
    pub(crate) fn change(&self, key: &[u8]) -> Option<&Option<Vec<u8>>> {
        self.changes.get(key)
    }

    /// Forgets every change.
    pub(crate) fn clear(&mut self) {
        *self = Self::new(self.view);
    }

    /// The changed keys that begin with a byte.
    pub(crate) fn changed_keys(&self, first: u8) -> Vec<Vec<u8>> {
        let from = (Bound::Included(&[first][..]), Bound::Unbounded);
        let keys = self.changes.range::<[u8], _>(from).map(|(key, _)| key);
        keys.take_while(|key| key.first() == Some(&first)).cloned().collect()
    }

    /// The view without the changes.
    pub(crate) fn unchanged(&self) -> &'a dyn Read {
        self.view
    }

    /// The changes, in the order of their keys.
    pub(crate) fn into_changes(self) -> Changes {
        self.changes
    }

    fn changes_in(&self, from: Bound<&[u8]>, to: Bound<&[u8]>) -> ChangesIn<'_> {
        // A `BTreeMap` panics on inverted bounds, whereas a key-value store returns an empty range.
        let is_empty = match (from, to) {
            (Bound::Included(a), Bound::Included(b)) => a > b,
            (Bound::Included(a) | Bound::Excluded(a), Bound::Included(b) | Bound::Excluded(b)) => {
                a >= b
            }
            _ => false,
        };
        if is_empty { ChangesIn::default() } else { self.changes.range::<[u8], _>((from, to)) }
    }
}

impl Read for Txn<'_> {
    fn get(&self, key: &[u8]) -> Result<Option<Vec<u8>>, Error> {
        match self.changes.get(key) {
            Some(change) => Ok(change.clone()),
            None => self.view.get(key),
        }
    }

    fn range<'a>(&'a self, from: Bound<&[u8]>, to: Bound<&[u8]>, descending: bool) -> Pairs<'a> {
        let changes = self.changes_in(from, to);
        if changes.clone().nth(FEW_CHANGES).is_some()
            && let Some(range) = gaps::between(from, to)
        {
            return gaps::scan(self, range, descending);
        }
        overlay(self.view.range(from, to, descending), changes, descending)
    }
}

impl gaps::ScanSource for Txn<'_> {
    fn read(&self, range: &KeyRange, descending: bool) -> Pairs<'_> {
        let (from, to) = (Bound::Included(&range.start[..]), Bound::Excluded(&range.end[..]));
        overlay(self.view.range(from, to, descending), self.changes_in(from, to), descending)
    }

    fn first_gap(&self, range: &KeyRange, descending: bool) -> Option<KeyRange> {
        self.gaps.first_in(range, descending)
    }

    fn add_gap(&self, gap: KeyRange, cost: Duration) {
        self.gaps.add(gap, cost);
    }

    fn measure(&self, step: &mut dyn FnMut()) -> Option<Duration> {
        step();
        Some(Duration::ZERO)
    }
}

/// A view as it would be after changes, which are not written.
pub fn overlaid(view: &dyn Read, changes: Vec<kvstore::Change>) -> impl Read {
    let mut txn = Txn::new(view);
    txn.extend(changes);
    txn
}

/// The pairs of a range, with the changes in that range laid over them.
fn overlay<'a>(under: Pairs<'a>, over: ChangesIn<'a>, descending: bool) -> Pairs<'a> {
    if over.clone().next().is_none() {
        return under;
    }
    let under = under.peekable();
    match descending {
        false => Box::new(OverlayMerge { under, over: over.peekable(), descending }),
        true => Box::new(OverlayMerge { under, over: over.rev().peekable(), descending }),
    }
}

/// Merges two ordered sequences. For a key in both, `over` wins.
struct OverlayMerge<'a, I: Iterator<Item = (&'a Vec<u8>, &'a Option<Vec<u8>>)>> {
    under: Peekable<Pairs<'a>>,
    over: Peekable<I>,
    descending: bool,
}

impl<'a, I: Iterator<Item = (&'a Vec<u8>, &'a Option<Vec<u8>>)>> Iterator for OverlayMerge<'a, I> {
    type Item = Result<Pair, Error>;

    fn next(&mut self) -> Option<Self::Item> {
        loop {
            let Some((over, _)) = self.over.peek() else { return self.under.next() };
            match self.under.peek() {
                Some(Ok((under, _))) => {
                    let order = under.cmp(over);
                    let order = if self.descending { order.reverse() } else { order };
                    if order.is_lt() {
                        return self.under.next();
                    }
                    if order.is_eq() {
                        self.under.next();
                    }
                }
                Some(Err(_)) => return self.under.next(),
                None => {}
            }
            if let Some((key, Some(value))) = self.over.next() {
                return Some(Ok((key.clone(), value.clone())));
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use kvstore::{MemoryStore, Store};
    use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};

    /// Counts the pairs that scans read.
    struct Counting(Box<dyn Read>, AtomicUsize);

    impl Read for Counting {
        fn get(&self, key: &[u8]) -> Result<Option<Vec<u8>>, Error> {
            self.0.get(key)
        }

        fn range<'a>(&'a self, from: Bound<&[u8]>, to: Bound<&[u8]>, down: bool) -> Pairs<'a> {
            Box::new(self.0.range(from, to, down).inspect(|_| _ = self.1.fetch_add(1, Relaxed)))
        }
    }

    #[test]
    fn removing_the_first_key_again_and_again_reads_each_key_a_few_times() {
        let store = MemoryStore::new();
        store
            .write((0..1000_u16).map(|n| (n.to_be_bytes().into(), Some(vec![]))).collect())
            .unwrap();
        let view = Counting(store.snapshot(), AtomicUsize::new(0));
        let first = |txn: &Txn| {
            txn.range(Bound::Unbounded, Bound::Excluded(&[255]), false)
                .next()
                .map(|pair| pair.unwrap().0)
        };
        let mut txn = Txn::new(&view);
        while let Some(key) = first(&txn) {
            txn.delete(key);
        }
        assert!(view.1.load(Relaxed) < 3000, "{:?}", view.1);

        txn.put(vec![1], Vec::new());
        assert_eq!(first(&txn), Some(vec![1]));
        txn.clear();
        assert_eq!(first(&txn), Some(vec![0, 0]));
    }
}
