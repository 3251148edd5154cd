//! Recounts the versions of a container, to verify its counters.

use crate::{
    CorrectCounters, Failure, Fatal,
    kv::{
        containers::container,
        decode,
        objects::version::{self, VersionRecord},
    },
};
use kvstore::Read;
use model::ContainerId;
use std::ops::Bound;

/// The number of versions that one step visits. It is small in tests, so that they take several steps.
const STEP: usize = if cfg!(test) { 2 } else { 4096 };

/// A scan of all versions of a container. All its steps must use the same view.
///
/// Later changes do not alter the error of the counters in that view, so the scan can take as long as it needs.
#[derive(Debug, Default)]
pub struct ContainerRecount {
    /// The last key that was counted; empty before the first.
    last_key: Vec<u8>,
    objects: u64,
    bytes: u64,
    live_objects: u64,
    live_bytes: u64,
}

impl ContainerRecount {
    /// Counts the next versions. Returns true when all are counted.
    ///
    /// # Errors
    /// The key-value store cannot be read.
    pub fn step(&mut self, view: &dyn Read, id: &ContainerId) -> Result<bool, Failure> {
        let all = version::all(id);
        let end = all.clone().successor();
        let from = if self.last_key.is_empty() {
            Bound::Included(all.as_bytes())
        } else {
            Bound::Excluded(self.last_key.as_slice())
        };
        let pairs = view.range(from, Bound::Excluded(&end), false);
        let mut visited = 0;
        for pair in pairs.take(STEP) {
            let (key, value) = pair?;
            let record: VersionRecord = decode(&key, &value)?;
            let is_newest = self.begins_object(&key)?;
            if !record.is_marker() {
                self.objects += 1;
                self.bytes = self.bytes.saturating_add(record.clear_size());
            }
            if is_newest {
                self.count_current_version(view, &key, record)?;
            }
            self.last_key = key;
            visited += 1;
        }
        Ok(visited < STEP)
    }

    /// Whether a key is the first of its object, and so that of the newest revision.
    fn begins_object(&self, key: &[u8]) -> Result<bool, Fatal> {
        let (object, _) = version::split(key)?;
        if self.last_key.is_empty() {
            return Ok(true);
        }
        let (last_object, _) = version::split(&self.last_key)?;
        Ok(object != last_object)
    }

    /// Counts an object as live if it has a current version. Takes the key and the record of its newest revision.
    fn count_current_version(
        &mut self,
        view: &dyn Read,
        key: &[u8],
        newest: VersionRecord,
    ) -> Result<(), Fatal> {
        let (id, name, version) = version::parse(key)?;
        if let Some((_, current)) = version::marked_current(view, &id, &name, (version, newest))?
            && !current.is_marker()
        {
            self.live_objects += 1;
            self.live_bytes = self.live_bytes.saturating_add(current.clear_size());
        }
        Ok(())
    }

    /// The correction for the counters, after the last step; `None` if they are correct or the container does not
    /// exist.
    ///
    /// # Errors
    /// The key-value store cannot be read.
    pub fn correction(
        self,
        view: &dyn Read,
        id: &ContainerId,
    ) -> Result<Option<CorrectCounters>, Failure> {
        let Some(stored) = container::read(view, id)? else { return Ok(None) };
        let delta = |counted: u64, stored: u64| i128::from(counted) - i128::from(stored);
        let correction = CorrectCounters {
            container: *id,
            incarnation: stored.incarnation,
            corrections: stored.corrections,
            objects: delta(self.objects, stored.objects),
            bytes: delta(self.bytes, stored.bytes),
            live_objects: delta(self.live_objects, stored.live_objects),
            live_bytes: delta(self.live_bytes, stored.live_bytes),
        };
        if correction.is_empty() { Ok(None) } else { Ok(Some(correction)) }
    }
}
