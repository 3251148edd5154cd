//! Numbered batches, so that a test can verify that a store holds a prefix of the batches written.

use kvstore::{Change, Store};
use std::collections::BTreeMap;
use std::ops::Bound::Unbounded;

const APPLIED: &[u8] = b"applied";

/// A store's progress: how often it was cleared, and the batches since the last time.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct WriteProgress {
    pub clears: u64,
    pub batches: u64,
}

/// The value of a batch's own key. Some are larger than a page, and none compresses to nothing.
pub fn payload(at: WriteProgress) -> Vec<u8> {
    let mut word = (at.clears << 32 | at.batches).wrapping_mul(0x9e37_79b9_7f4a_7c15) | 1;
    let length = if at.batches.is_multiple_of(50) { 9000 } else { 200 + word % 400 };
    let next = |_| {
        word ^= word << 13;
        word ^= word >> 7;
        word ^= word << 17;
        word as u8 & 15
    };
    (0..length).map(next).collect()
}

/// The key of a batch. Keys do not sort in the order of their batches, so that tables overlap.
fn key(batch: u64) -> Vec<u8> {
    [b"batch/", &batch.reverse_bits().to_be_bytes()[..]].concat()
}

/// Batch `at` changes two keys: its own, and one that records the progress.
pub fn batch(at: WriteProgress) -> Vec<Change> {
    let applied = [at.clears.to_be_bytes(), at.batches.to_be_bytes()].concat();
    vec![(key(at.batches), Some(payload(at))), (APPLIED.to_vec(), Some(applied))]
}

/// Returns a store's progress. Panics unless the store holds exactly the batches up to that point. An empty store does
/// not record how often it was cleared.
pub fn progress(store: &dyn Store) -> WriteProgress {
    let snapshot = store.snapshot();
    let pairs = snapshot.range(Unbounded, Unbounded, false).map(|pair| pair.expect("reads"));
    let mut pairs_by_key: BTreeMap<_, _> = pairs.collect();
    let Some(applied) = pairs_by_key.remove(APPLIED) else {
        assert!(
            pairs_by_key.is_empty(),
            "{} keys exist, but no progress is recorded",
            pairs_by_key.len()
        );
        return WriteProgress::default();
    };
    let number = |bytes: &[u8]| u64::from_be_bytes(bytes.try_into().expect("8 bytes"));
    let at = WriteProgress { clears: number(&applied[..8]), batches: number(&applied[8..]) };
    assert_eq!(pairs_by_key.len() as u64, at.batches, "not one key per batch up to {at:?}");
    for batches in 1..=at.batches {
        let expected = payload(WriteProgress { batches, ..at });
        assert!(pairs_by_key.get(&key(batches)) == Some(&expected), "batch {batches} of {at:?}");
    }
    at
}
