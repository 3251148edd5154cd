//! Applies one log entry to a store, on any thread.

use crate::{
    config::TestHooks,
    consensus::raft::{
        BatchReplies, CommandBatch, EncodedEntry, LogId, changed_keys::ChangedKeys, sequence,
    },
    storage::applied_state::AppliedState,
};
use kvstore::{Change, Store, SyncNeed};
use model::PartitionId;
use state::{Command, Underflow};
use std::{io, sync::Arc};

/// A log entry, with all that applying it needs.
pub(super) struct EntryWrite {
    pub(super) partition: PartitionId,
    pub(super) store: Arc<dyn Store>,
    pub(super) applied_state: Arc<AppliedState>,
    pub(super) log_id: LogId,
    /// `None` for Raft's own entries.
    pub(super) commands: Option<Vec<state::Entry>>,
    /// The new applied log id, and the membership.
    pub(super) raft_records: Vec<Change>,
    /// Set if the store records the keys that each entry changes, for incremental snapshots.
    pub(super) changed_keys: Option<ChangedKeys>,
    /// The index up to which the log is purged.
    pub(super) purged: u64,
}

/// What an applied entry changes in the state machine.
pub(super) struct AppliedEntry {
    pub(super) log_id: LogId,
    pub(super) changed_keys: Option<ChangedKeys>,
    pub(super) replies: BatchReplies,
}

impl EntryWrite {
    /// Whether a command may scan, or the write may overfill the store's buffer and so sync it.
    pub(super) fn may_take_long(&self) -> bool {
        self.commands.iter().flatten().any(|entry| scans_container(&entry.command))
            || self.store.sync_need() != SyncNeed::None
    }

    /// Applies every command in a single write with the new applied index, so that a crash leaves all of it or nothing.
    pub(super) fn run(mut self) -> io::Result<AppliedEntry> {
        let mut replies = Vec::new();
        let mut changes = Vec::new();
        let mut status = None;
        if let Some(commands) = &self.commands {
            let view = self.store.snapshot();
            let mut batch = state::EntryBatch::new(&*view);
            replies = apply_all(&mut batch, commands)?;
            report_underflows(self.partition, batch.underflows());
            status = Some(state::read::status(batch.view()).map_err(io::Error::other)?);
            changes = batch.into_changes().map_err(io::Error::other)?;
            if let Some(changed_keys) = &mut self.changed_keys {
                changed_keys.record(&*view, self.log_id.index, self.purged, &mut changes)?;
            }
        }
        changes.extend(self.raft_records);
        // This writes the changes to the store, and checks new chunk maps against the redundancy goals.
        self.applied_state.goal_watch.write(&*self.store, changes).map_err(io::Error::other)?;
        if let Some(status) = status {
            self.applied_state.update(&status);
        }
        let replies = BatchReplies(replies);
        Ok(AppliedEntry { log_id: self.log_id, changed_keys: self.changed_keys, replies })
    }
}

/// Logs and counts each underflow: a command has subtracted more from a counter than the counter held. In the builds of
/// the tests and the simulation, an underflow is also a panic.
fn report_underflows(partition: PartitionId, underflows: &[Underflow]) {
    let panics = TestHooks::panics_at_underflow();
    for Underflow { counter, missing } in underflows {
        metrics::counter!("cairn_counter_underflows_total", "counter" => *counter).increment(1);
        tracing::error!(
            %partition,
            counter,
            missing,
            "a counter in the metadata was too low, and is now 0; this is a bug in Cairn, so please report this line"
        );
        assert!(!panics, "{counter} of partition {partition} was {missing} too low");
    }
}

/// Decodes the commands of the log entry at `index`.
pub(super) fn decode_all(index: u64, commands: CommandBatch) -> io::Result<Vec<state::Entry>> {
    let decode = |(ordinal, encoded): (usize, EncodedEntry)| {
        state::Entry::decode(sequence(index, ordinal), &encoded.0).map_err(io::Error::other)
    };
    commands.0.into_iter().enumerate().map(decode).collect()
}

pub(super) fn apply_all(
    batch: &mut state::EntryBatch,
    commands: &[state::Entry],
) -> io::Result<Vec<state::Reply>> {
    commands.iter().map(|command| batch.apply(command).map_err(io::Error::other)).collect()
}

/// Whether a command scans a range of keys that may hold any number of tombstones: the objects of a container, or all
/// parts and packs.
fn scans_container(command: &Command) -> bool {
    state::scans_container(command) || matches!(command, Command::RecordScan(_))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    #[should_panic(expected = "container.objects of partition 3 was 2 too low")]
    fn an_underflow_fails_a_test() {
        report_underflows(
            PartitionId(3),
            &[Underflow { counter: "container.objects", missing: 2 }],
        );
    }
}
