//! The write buffer: a partition's newest changes, held in memory in front of the engine.
//!
//! A key has one entry, however often it changes. A key that is added and removed again has none.

use crate::gaps::{GapCache, KeyRange};
use crate::{Change, Error, bounds::KeyBounds};
use ::fjall::Slice;
use parking_lot::RwLock;
use std::collections::{BTreeMap, btree_map::Entry};
use std::ops::Bound;
use std::sync::Arc;
use std::time::Duration;

/// The memory overhead of an entry, in addition to its key and value.
const ENTRY_BYTES: u64 = 96;

/// Values of at least this length are counted separately. Most are inline data that is removed within seconds.
const LARGE_BYTES: usize = 1024;

/// A value, or `None` where a removal hides the value of an older layer.
pub type BufferedValue = Option<Slice>;

/// The memory that a buffer uses, in bytes.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct BufferSize {
    /// All entries except those with large values.
    pub records: u64,
    /// Entries with large values.
    pub large: u64,
}

impl BufferSize {
    /// The counter that an entry belongs to, and the entry's size.
    fn counter_and_size(&mut self, key: &[u8], value: &BufferedValue) -> (&mut u64, u64) {
        let length = value.as_ref().map_or(0, |value| value.len());
        let counter = if length < LARGE_BYTES { &mut self.records } else { &mut self.large };
        (counter, ENTRY_BYTES + (key.len() + length) as u64)
    }
}

/// Identifies the interval between two batches. Each snapshot taken in that interval holds a reference.
type BatchEpoch = Arc<()>;

/// The entries as of an epoch, for the keys that have changed since.
type UndoLog = BTreeMap<Slice, Option<BufferedValue>>;

/// The buffered changes, by key.
#[derive(Default)]
pub struct WriteBuffer {
    entries: BTreeMap<Slice, BufferedValue>,
    size: BufferSize,
    current_epoch: BatchEpoch,
    /// Earlier epochs that open snapshots still read.
    earlier_epochs: Vec<(BatchEpoch, UndoLog)>,
    /// Ranges that are currently empty in all layers.
    gaps: GapCache,
}

impl WriteBuffer {
    /// The empty buffer that follows this one. It inherits the gaps, because a sync removes no tombstone.
    pub fn successor(&self) -> Self {
        Self { gaps: self.gaps.clone(), ..Self::default() }
    }

    pub fn entries(&self) -> &BTreeMap<Slice, BufferedValue> {
        &self.entries
    }

    pub fn size(&self) -> BufferSize {
        self.size
    }

    /// Applies a batch. `exists_below` returns whether an older layer has a value for a key.
    pub fn write(
        &mut self,
        batch: Vec<Change>,
        exists_below: impl Fn(&[u8]) -> Result<bool, Error>,
    ) {
        self.earlier_epochs.retain(|(epoch, _)| Arc::strong_count(epoch) > 1);
        if Arc::strong_count(&self.current_epoch) > 1 {
            self.earlier_epochs.push((std::mem::take(&mut self.current_epoch), UndoLog::new()));
        }
        for (key, value) in batch {
            if value.is_some() {
                self.gaps.record_write(&key);
            }
            // A needless tombstone is harmless, so a failed read does not fail the batch.
            let needs_no_tombstone = value.is_none()
                && self.entries.contains_key(&key[..])
                && matches!(exists_below(&key), Ok(false));
            self.set(key.into(), (!needs_no_tombstone).then(|| value.map(Slice::from)));
        }
    }

    /// Sets or removes the entry of a key.
    fn set(&mut self, key: Slice, entry: Option<BufferedValue>) {
        if let Some(value) = &entry {
            let (counter, bytes) = self.size.counter_and_size(&key, value);
            *counter += bytes;
        }
        let before = match entry {
            Some(value) => self.entries.insert(key.clone(), value),
            None => self.entries.remove(&key),
        };
        if let Some(value) = &before {
            let (counter, bytes) = self.size.counter_and_size(&key, value);
            *counter -= bytes;
        }
        for (_, undo) in &mut self.earlier_epochs {
            if let Entry::Vacant(first_change) = undo.entry(key.clone()) {
                first_change.insert(before.clone());
            }
        }
    }

    fn undo(&self, epoch: &BatchEpoch) -> Option<&UndoLog> {
        self.earlier_epochs
            .iter()
            .find(|(earlier, _)| Arc::ptr_eq(earlier, epoch))
            .map(|(_, undo)| undo)
    }

    /// Whether no key of a range has changed since an epoch.
    fn is_unchanged(&self, epoch: &BatchEpoch, range: &KeyRange) -> bool {
        let bounds = (Bound::Included(&range.start[..]), Bound::Excluded(&range.end[..]));
        self.undo(epoch).is_none_or(|undo| undo.range::<[u8], _>(bounds).next().is_none())
    }

    fn entry_at(&self, epoch: &BatchEpoch, key: &[u8]) -> Option<BufferedValue> {
        match self.undo(epoch).and_then(|undo| undo.get(key)) {
            Some(before) => before.clone(),
            None => self.entries.get(key).cloned(),
        }
    }
}

/// A snapshot of a buffer.
#[derive(Clone)]
pub struct BufferSnapshot {
    buffer: Arc<RwLock<WriteBuffer>>,
    epoch: BatchEpoch,
}

impl BufferSnapshot {
    pub fn take(buffer: &Arc<RwLock<WriteBuffer>>) -> Self {
        Self { epoch: buffer.read().current_epoch.clone(), buffer: buffer.clone() }
    }

    /// The entry of a key.
    pub fn get(&self, key: &[u8]) -> Option<BufferedValue> {
        self.buffer.read().entry_at(&self.epoch, key)
    }

    /// The first gap in a range, if it was already a gap in this snapshot.
    pub fn first_gap(&self, range: &KeyRange, descending: bool) -> Option<KeyRange> {
        let buffer = self.buffer.read();
        buffer.gaps.first_in(range, descending).filter(|gap| buffer.is_unchanged(&self.epoch, gap))
    }

    /// Records a gap that this snapshot found, if the range is still empty.
    pub fn add_gap(&self, gap: KeyRange, cost: Duration) {
        let buffer = self.buffer.read();
        if buffer.is_unchanged(&self.epoch, &gap) {
            buffer.gaps.add(gap, cost);
        }
    }

    /// The entries of a range. The buffer's lock is released between entries.
    pub fn into_range(
        self,
        range: KeyBounds,
        descending: bool,
    ) -> impl Iterator<Item = (Slice, BufferedValue)> {
        let (mut from, mut to) = (range.0.map(Slice::from), range.1.map(Slice::from));
        let step = move || {
            let buffer = self.buffer.read();
            let bounds = (from.as_ref(), to.as_ref());
            let changed =
                buffer.undo(&self.epoch).and_then(|undo| first_key(undo, bounds, descending));
            let keys = first_key(&buffer.entries, bounds, descending).into_iter().chain(changed);
            let key = if descending { keys.max() } else { keys.min() }?.clone();
            *(if descending { &mut to } else { &mut from }) = Bound::Excluded(key.clone());
            Some(buffer.entry_at(&self.epoch, &key).map(|value| (key, value)))
        };
        std::iter::from_fn(step).flatten()
    }
}

fn first_key<'a, V>(
    map: &'a BTreeMap<Slice, V>,
    bounds: (Bound<&Slice>, Bound<&Slice>),
    descending: bool,
) -> Option<&'a Slice> {
    let mut keys = map.range::<Slice, _>(bounds).map(|(key, _)| key);
    if descending { keys.next_back() } else { keys.next() }
}
