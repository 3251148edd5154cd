//! The part of the observer that knows how old a replica's state is, in the scenario of disasters.

use super::{Observer, State};
use crate::raft_group::LogId;
use model::PartitionId;

impl Observer {
    /// Until a restore, checks no log entry, and only records when each was first applied.
    pub fn only_time_entries(&self) {
        self.0.lock().entry_times = Some(Default::default());
    }

    /// The simulated time at which any replica of a partition first applied an entry beyond `index`, if one has.
    pub fn time_of_entry_after(&self, partition: PartitionId, index: u64) -> Option<u64> {
        let state = self.0.lock();
        let later =
            state.entry_times.as_ref()?.range((partition, index + 1)..=(partition, u64::MAX));
        later.map(|(_, time)| *time).min()
    }
}

impl State {
    pub(super) fn time_entry(&mut self, partition: PartitionId, applied: &[u8]) {
        if let Some(times) = &mut self.entry_times
            && let Ok(entry) = postcard::from_bytes::<LogId>(applied)
        {
            times.entry((partition, entry.index)).or_insert(self.now_micros);
        }
    }
}
