//! The newest changes of a partition, in memory and above the engine.
//!
//! A key has one entry, however often it changes. A key that is added and removed again has none.

use crate::{Change, Error, bounds::Range};
use ::fjall::Slice;
use parking_lot::RwLock;
use std::collections::{BTreeMap, btree_map::Entry};
use std::ops::Bound;
use std::sync::Arc;

/// Memory that an entry takes beside its key and value.
const ENTRY_BYTES: u64 = 96;

/// Values from this length on are counted apart. Most are contents that are removed within seconds.
const LARGE_BYTES: usize = 1024;

/// A value, or `None` where a removal hides the value of an older layer.
pub type Value = Option<Slice>;

/// Bytes of memory.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Size {
    /// Of all entries but those with large values.
    pub records: u64,
    /// Of entries with large values.
    pub large: u64,
}

impl Size {
    /// The counter of an entry, and its bytes.
    fn of(&mut self, key: &[u8], value: &Value) -> (&mut u64, u64) {
        let length = value.as_ref().map_or(0, |value| value.len());
        let counter = if length < LARGE_BYTES { &mut self.records } else { &mut self.large };
        (counter, ENTRY_BYTES + (key.len() + length) as u64)
    }
}

/// The time between two batches. Each view of that time holds a reference.
type Moment = Arc<()>;

/// The entries that keys had at a moment, for the keys that have changed since.
type Undo = BTreeMap<Slice, Option<Value>>;

/// Changes by key.
#[derive(Default)]
pub struct Buffer {
    entries: BTreeMap<Slice, Value>,
    size: Size,
    now: Moment,
    /// Earlier moments that views still show.
    earlier: Vec<(Moment, Undo)>,
}

impl Buffer {
    pub fn entries(&self) -> &BTreeMap<Slice, Value> {
        &self.entries
    }

    pub fn size(&self) -> Size {
        self.size
    }

    /// Takes a batch. `is_below` tells whether an older layer has a value for a key.
    pub fn write(&mut self, batch: Vec<Change>, is_below: impl Fn(&[u8]) -> Result<bool, Error>) {
        self.earlier.retain(|(moment, _)| Arc::strong_count(moment) > 1);
        if Arc::strong_count(&self.now) > 1 {
            self.earlier.push((std::mem::take(&mut self.now), Undo::new()));
        }
        for (key, value) in batch {
            // A removal that is kept in vain does no harm, so a failed read does not fail the batch.
            let vanishes = value.is_none()
                && self.entries.contains_key(&key[..])
                && matches!(is_below(&key), Ok(false));
            self.set(key.into(), (!vanishes).then(|| value.map(Slice::from)));
        }
    }

    /// Gives a key an entry, or none.
    fn set(&mut self, key: Slice, entry: Option<Value>) {
        if let Some(value) = &entry {
            let (counter, bytes) = self.size.of(&key, value);
            *counter += bytes;
        }
        let before = match entry {
            Some(value) => self.entries.insert(key.clone(), value),
            None => self.entries.remove(&key),
        };
        if let Some(value) = &before {
            let (counter, bytes) = self.size.of(&key, value);
            *counter -= bytes;
        }
        for (_, undo) in &mut self.earlier {
            if let Entry::Vacant(first_change) = undo.entry(key.clone()) {
                first_change.insert(before.clone());
            }
        }
    }

    fn undo(&self, moment: &Moment) -> Option<&Undo> {
        self.earlier.iter().find(|(earlier, _)| Arc::ptr_eq(earlier, moment)).map(|(_, undo)| undo)
    }

    fn entry_at(&self, moment: &Moment, key: &[u8]) -> Option<Value> {
        match self.undo(moment).and_then(|undo| undo.get(key)) {
            Some(before) => before.clone(),
            None => self.entries.get(key).cloned(),
        }
    }
}

/// A buffer as it was at one moment.
pub struct Buffered {
    buffer: Arc<RwLock<Buffer>>,
    moment: Moment,
}

impl Buffered {
    pub fn now(buffer: &Arc<RwLock<Buffer>>) -> Self {
        Self { moment: buffer.read().now.clone(), buffer: buffer.clone() }
    }

    /// The entry of a key.
    pub fn get(&self, key: &[u8]) -> Option<Value> {
        self.buffer.read().entry_at(&self.moment, key)
    }

    /// The entries of a range. The buffer is not locked between two of them.
    pub fn range(&self, range: Range, descending: bool) -> impl Iterator<Item = (Slice, Value)> {
        let (mut from, mut to) = (range.0.map(Slice::from), range.1.map(Slice::from));
        let step = move || {
            let buffer = self.buffer.read();
            let bounds = (from.as_ref(), to.as_ref());
            let changed = buffer.undo(&self.moment).and_then(|it| first(it, bounds, descending));
            let keys = first(&buffer.entries, bounds, descending).into_iter().chain(changed);
            let key = if descending { keys.max() } else { keys.min() }?.clone();
            *(if descending { &mut to } else { &mut from }) = Bound::Excluded(key.clone());
            Some(buffer.entry_at(&self.moment, &key).map(|value| (key, value)))
        };
        std::iter::from_fn(step).flatten()
    }
}

fn first<'a, V>(
    map: &'a BTreeMap<Slice, V>,
    bounds: (Bound<&Slice>, Bound<&Slice>),
    descending: bool,
) -> Option<&'a Slice> {
    let mut keys = map.range::<Slice, _>(bounds).map(|(key, _)| key);
    if descending { keys.next_back() } else { keys.next() }
}
