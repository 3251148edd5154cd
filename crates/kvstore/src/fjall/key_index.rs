//! The keys of a range that has many tombstones, so that a scan can look up each key instead of passing them.

use crate::Change;
use crate::gaps::{self, KeyRange, PlannedScan};
use parking_lot::Mutex;
use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::{Duration, Instant};

/// How many written keys an index takes. Beyond that, its range shrinks from the far end.
const MAX_WRITTEN_KEYS: usize = 10_000;

/// The most complete indexes of a partition. The least recently used one is dropped.
const MAX_INDEXES: usize = 8;

/// An unused index is kept this long, for the retry of a call that timed out while the index was built.
const LIFETIME: Duration = Duration::from_secs(300);

/// Lists at least each key of a range that has a value, in every snapshot that is taken once the index is complete.
pub struct KeyIndex {
    state: Mutex<IndexState>,
    descending: bool,
    max_keys: usize,
}

struct IndexState {
    range: KeyRange,
    keys: BTreeSet<Vec<u8>>,
    /// When a planned scan last needed the index. `None` until the index is complete.
    used: Option<Instant>,
}

impl KeyIndex {
    /// An incomplete index, whose builder will insert up to `pairs` keys.
    pub fn new(scan: &PlannedScan, pairs: usize) -> Self {
        let state = IndexState { range: scan.keys.clone(), keys: BTreeSet::new(), used: None };
        let max_keys = pairs + MAX_WRITTEN_KEYS;
        Self { state: Mutex::new(state), descending: scan.descending, max_keys }
    }

    /// Records that a key has a value.
    pub fn insert(&self, key: &Vec<u8>) {
        let mut state = self.state.lock();
        if !state.range.contains(key) {
            return;
        }
        state.keys.insert(key.clone());
        if state.keys.len() > self.max_keys {
            let farthest = if self.descending { state.keys.first() } else { state.keys.last() };
            if let Some(farthest) = farthest.cloned() {
                state.end_before(farthest, self.descending);
            }
        }
    }

    /// Records that a key has no value. A complete index keeps the key, because earlier snapshots need it.
    fn forget(&self, key: &[u8]) {
        let mut state = self.state.lock();
        if state.used.is_none() {
            state.keys.remove(key);
        }
    }

    /// Gives up a key and the range beyond it.
    pub fn end_before(&self, key: Vec<u8>) {
        self.state.lock().end_before(key, self.descending);
    }

    /// Completes the index, or renews its lifetime.
    pub fn mark_used(&self) {
        self.state.lock().used = Some(Instant::now());
    }

    /// Whether a scan would begin within the index.
    pub fn covers_start(&self, scan: &KeyRange, descending: bool) -> bool {
        self.state.lock().covers_start(scan, descending)
    }

    /// The next key of a scan, which then leaves `unread`. `None` once `unread` begins outside the index.
    pub fn next_key(&self, unread: &mut KeyRange, descending: bool) -> Option<Vec<u8>> {
        let state = self.state.lock();
        if !state.covers_start(unread, descending) {
            return None;
        }
        let mut keys = state.keys.range(unread.clone());
        let key = if descending { keys.next_back() } else { keys.next() }.cloned();
        let passed = key.as_deref().map_or_else(|| state.range.clone(), only);
        *unread = gaps::split_range(unread, passed, descending);
        key
    }

    fn used(&self) -> Option<Instant> {
        self.state.lock().used
    }

    fn range(&self) -> KeyRange {
        self.state.lock().range.clone()
    }
}

/// The range with exactly one key.
fn only(key: &[u8]) -> KeyRange {
    key.to_vec()..gaps::successor(key)
}

impl IndexState {
    fn covers_start(&self, scan: &KeyRange, descending: bool) -> bool {
        let KeyRange { start, end } = &self.range;
        let is_within = match descending {
            false => *start <= scan.start && scan.start < *end,
            true => *start < scan.end && scan.end <= *end,
        };
        is_within && !scan.is_empty()
    }

    fn end_before(&mut self, key: Vec<u8>, descending: bool) {
        if !self.range.contains(&key) {
            return;
        }
        if descending {
            self.range.start = gaps::successor(&key);
            self.keys = self.keys.split_off(&self.range.start);
        } else {
            self.keys.split_off(&key);
            self.range.end = key;
        }
    }
}

/// The indexes of a partition, oldest first.
#[derive(Default)]
pub struct KeyIndexes(Vec<Arc<KeyIndex>>);

impl KeyIndexes {
    /// From now on, the index learns of each write.
    pub fn add(&mut self, index: Arc<KeyIndex>) {
        self.0.push(index);
    }

    pub fn remove(&mut self, index: &Arc<KeyIndex>) {
        self.0.retain(|other| !Arc::ptr_eq(other, index));
    }

    /// Lets snapshots use an index, in place of those within its range.
    pub fn complete(&mut self, index: &KeyIndex) {
        let KeyRange { start, end } = index.range();
        self.0.retain(|other| {
            let range = other.range();
            other.used().is_none() || range.start < start || end < range.end
        });
        index.mark_used();
        let complete = self.completed();
        if complete.len() > MAX_INDEXES
            && let Some(oldest) = complete.iter().min_by_key(|index| index.used())
        {
            self.remove(oldest);
        }
    }

    pub fn remove_expired(&mut self) {
        self.0.retain(|index| index.used().is_none_or(|used| used.elapsed() < LIFETIME));
    }

    /// A writer must call this before a snapshot can see the batch.
    pub fn record_write(&self, batch: &[Change]) {
        for index in &self.0 {
            for (key, value) in batch {
                match value {
                    Some(_) => index.insert(key),
                    None => index.forget(key),
                }
            }
        }
    }

    /// The indexes that a new snapshot may use, newest first.
    pub fn completed(&self) -> Vec<Arc<KeyIndex>> {
        self.0.iter().rev().filter(|index| index.used().is_some()).cloned().collect()
    }
}
