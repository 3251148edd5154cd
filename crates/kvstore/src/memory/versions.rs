//! An ordered map that keeps old values for as long as a snapshot can see them.

use crate::bounds::KeyBounds;
use parking_lot::Mutex;
use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;

/// A value, shared between the versions and the durable state.
pub type SharedValue = Arc<[u8]>;

/// Keys with their values by sequence number. Each batch has one number.
///
/// The cost of a write depends only on its own keys, however large the map is and however many snapshots are open.
/// Values that no snapshot can see are dropped through the queue `superseded`.
#[derive(Default)]
pub struct VersionedMap {
    sequence: u64,
    /// Values of a key, oldest first; `None` where the key was removed.
    keys: BTreeMap<Vec<u8>, Vec<(u64, Option<SharedValue>)>>,
    /// The number of open snapshots at each sequence number.
    open_snapshots: BTreeMap<u64, usize>,
    /// Keys that got a new value, with its sequence number. Once every snapshot sees that number, the key's older
    /// values can be dropped.
    superseded: VecDeque<(u64, Vec<u8>)>,
}

/// A view of [`VersionedMap`] at one sequence number.
pub struct MapSnapshot {
    versions: Arc<Mutex<VersionedMap>>,
    sequence: u64,
}

impl VersionedMap {
    /// Creates a versioned map without history.
    pub fn from_map(map: &BTreeMap<Vec<u8>, SharedValue>) -> Self {
        let first =
            |(key, value): (&Vec<u8>, &SharedValue)| (key.clone(), vec![(0, Some(value.clone()))]);
        Self { keys: map.iter().map(first).collect(), ..Self::default() }
    }

    /// Writes a batch; the last change of a key wins.
    pub fn write(&mut self, batch: &[(Vec<u8>, Option<SharedValue>)]) {
        self.sequence += 1;
        for (key, value) in batch {
            let values = self.keys.entry(key.clone()).or_default();
            match values.last_mut() {
                Some((sequence, last)) if *sequence == self.sequence => *last = value.clone(),
                _ => values.push((self.sequence, value.clone())),
            }
            if values.len() > 1 || value.is_none() {
                self.superseded.push_back((self.sequence, key.clone()));
            }
        }
        self.prune();
    }

    /// Opens a snapshot of everything written so far.
    pub fn snapshot(this: &Arc<Mutex<Self>>) -> MapSnapshot {
        let mut versions = this.lock();
        let sequence = versions.sequence;
        *versions.open_snapshots.entry(sequence).or_default() += 1;
        MapSnapshot { versions: this.clone(), sequence }
    }

    /// Drops the values that no snapshot can see.
    fn prune(&mut self) {
        let oldest = self.open_snapshots.keys().next().copied().unwrap_or(self.sequence);
        while let Some((sequence, _)) = self.superseded.front()
            && *sequence <= oldest
            && let Some((_, key)) = self.superseded.pop_front()
        {
            // An earlier entry of the queue may already have removed the key.
            let Some(values) = self.keys.get_mut(&key) else { continue };
            let oldest_visible = values.iter().rposition(|(sequence, _)| *sequence <= oldest);
            values.drain(..oldest_visible.unwrap_or(0));
            // No older value remains below this removal, so the tombstone can be dropped too.
            if matches!(values.first(), Some((sequence, None)) if *sequence <= oldest) {
                values.remove(0);
            }
            if values.is_empty() {
                self.keys.remove(&key);
            }
        }
    }
}

impl MapSnapshot {
    /// The value of a key.
    pub fn get(&self, key: &[u8]) -> Option<SharedValue> {
        self.visible_value(self.versions.lock().keys.get(key)?)
    }

    /// The first pair of a range, from its start or its end.
    pub fn first(&self, range: &KeyBounds, descending: bool) -> Option<(Vec<u8>, SharedValue)> {
        let versions = self.versions.lock();
        let mut keys = versions.keys.range::<Vec<u8>, _>((range.0.as_ref(), range.1.as_ref()));
        loop {
            let (key, values) = if descending { keys.next_back()? } else { keys.next()? };
            if let Some(value) = self.visible_value(values) {
                return Some((key.clone(), value));
            }
        }
    }

    fn visible_value(&self, values: &[(u64, Option<SharedValue>)]) -> Option<SharedValue> {
        let mut newest_first = values.iter().rev();
        let (_, value) = newest_first.find(|(sequence, _)| *sequence <= self.sequence)?;
        value.clone()
    }
}

impl Drop for MapSnapshot {
    fn drop(&mut self) {
        let mut versions = self.versions.lock();
        if let Some(count) = versions.open_snapshots.get_mut(&self.sequence) {
            *count -= 1;
            if *count == 0 {
                versions.open_snapshots.remove(&self.sequence);
            }
        }
        versions.prune();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn values_that_no_snapshot_sees_are_dropped() {
        let versions = Arc::new(Mutex::new(VersionedMap::default()));
        let change = |value: Option<&str>| {
            let value = value.map(|value| SharedValue::from(value.as_bytes()));
            versions.lock().write(&[(b"key".to_vec(), value)]);
        };
        let assert_versions_held = |count| {
            let versions = versions.lock();
            assert_eq!(versions.keys.values().map(Vec::len).sum::<usize>(), count);
        };

        change(Some("one"));
        change(Some("two"));
        assert_versions_held(1);
        let two = VersionedMap::snapshot(&versions);
        change(Some("three"));
        let three = VersionedMap::snapshot(&versions);
        change(None);
        assert_versions_held(3);
        assert_eq!(three.get(b"key").as_deref(), Some(&b"three"[..]));
        drop(three);
        assert_eq!(two.get(b"key").as_deref(), Some(&b"two"[..]));
        drop(two);
        assert_versions_held(0);
        assert!(versions.lock().keys.is_empty());
        assert!(versions.lock().superseded.is_empty());
    }
}
