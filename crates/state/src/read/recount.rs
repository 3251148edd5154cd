//! Recounts the versions of a container, to verify its counters.

use crate::{
    CorrectCounters, Failure,
    kv::{
        containers::container,
        decode, malformed_key,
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
        let from = match self.last_key.is_empty() {
            true => Bound::Included(all.as_bytes().to_vec()),
            false => Bound::Excluded(self.last_key.clone()),
        };
        let from = from.as_ref().map(Vec::as_slice);
        let end = all.successor();
        let mut visited = 0;
        for pair in view.range(from, Bound::Excluded(&end), false).take(STEP) {
            let (key, value) = pair?;
            let version_record: VersionRecord = decode(&key, &value)?;
            // The newest version of a name comes first.
            let name = version::split(&key)?.0;
            let is_latest = self.last_key.is_empty() || version::split(&self.last_key)?.0 != name;
            if !version_record.is_marker() {
                self.objects += 1;
                self.bytes = self.bytes.saturating_add(version_record.clear_size());
            }
            if is_latest {
                let name = version::name(&key)?.parse().map_err(|_| malformed_key(&key))?;
                let newest = (version::split(&key)?.1, version_record);
                let current = version::marked_current(view, id, &name, newest)?;
                if let Some((_, current)) = current.filter(|(_, record)| !record.is_marker()) {
                    self.live_objects += 1;
                    self.live_bytes = self.live_bytes.saturating_add(current.clear_size());
                }
            }
            self.last_key = key.to_vec();
            visited += 1;
        }
        Ok(visited < STEP)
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
        Ok(Some(correction).filter(|correction| !correction.is_empty()))
    }
}
