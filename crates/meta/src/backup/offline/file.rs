//! A backup file as a source of partitions.
//!
//! A restore can take each partition from another backup or stopped node. To choose, it compares their *summaries*,
//! which say how new each partition is.

use super::{
    DirectorySummary, MAX_IDLE_TIME, PartitionState, SourceSummary, StateTimes, TIMES_KEY,
};
use crate::{
    Error,
    backup::{BackupReader, damaged},
    consensus::raft::{self, APPLIED_KEY, EachPair},
};
use disk::{Disk, File};
use kvstore::{Change, MemoryStore, Store};
use model::PartitionId;
use serde::de::DeserializeOwned;
use state::read::{self, RecordInventory};
use std::{collections::BTreeMap, io, path::PathBuf, sync::Arc};

pub(super) struct BackupFile {
    pub path: PathBuf,
    file: Arc<dyn File>,
    /// Where each partition's snapshot begins.
    offsets: BTreeMap<PartitionId, u64>,
}

impl BackupFile {
    /// Reads and verifies the whole file. Blocks.
    pub fn open(disk: Arc<dyn Disk>, path: PathBuf) -> Result<(Self, SourceSummary), Error> {
        let mut reader = BackupReader::open(&*disk, &path)?;
        let header = reader.header;
        let mut offsets = BTreeMap::new();
        let mut summary = SourceSummary {
            cluster: header.cluster,
            partitions: header.partitions,
            node: None,
            directory: DirectorySummary::default(),
            states: BTreeMap::new(),
        };
        for id in header.partitions_in_file_order() {
            offsets.insert(id, reader.offset);
            let mut records = Vec::new();
            reader.verify_partition(&path, id, &mut |key, value| {
                // Only the records that the summary needs are kept in memory.
                if id == PartitionId::DIRECTORY || RecordInventory::is_in_summary(key) {
                    records.push((key.to_vec(), Some(value.to_vec())));
                }
            })?;
            add_partition(&mut summary, id, records, header.time)
                .map_err(|error| damaged(&path, format_args!("partition {id}: {error}")))?;
        }
        reader.verify_end(&path)?;
        Ok((Self { path, file: reader.file, offsets }, summary))
    }

    /// Passes each record of a partition to `each`. Blocks.
    pub fn scan(&self, id: PartitionId, each: &mut EachPair<'_>) -> io::Result<()> {
        let mut offset = *self.offsets.get(&id).ok_or(io::ErrorKind::NotFound)?;
        raft::scan_at(&*self.file, &mut offset, each).map(drop)
    }
}

/// Loads a partition's `records` into a temporary store, and adds the partition's state to `summary`.
fn add_partition(
    summary: &mut SourceSummary,
    id: PartitionId,
    mut records: Vec<Change>,
    backup_time: u64,
) -> io::Result<()> {
    let last_log_id = decode_record(&records, APPLIED_KEY)?;
    let recorded_times = decode_record(&records, TIMES_KEY)?;

    // The keys with this prefix, such as the two above, describe the snapshot and are no part of the state.
    records.retain(|(key, _)| key.first() != Some(&state::DRIVER_PREFIX));
    let store = MemoryStore::new();
    store.write(records).map_err(io::Error::other)?;
    let view = store.snapshot();
    if id == PartitionId::DIRECTORY {
        summary.directory = DirectorySummary::read(&*view).map_err(io::Error::other)?;
    }
    let last_entry_date = read::status(&*view).map_err(io::Error::other)?.date.as_micros();
    let times = recorded_times.unwrap_or(times_by_header(backup_time, last_entry_date));
    let state = PartitionState::read(&*view, last_log_id, times).map_err(io::Error::other)?;
    summary.states.insert(id, state);
    Ok(())
}

fn decode_record<T: DeserializeOwned>(records: &[Change], wanted: &[u8]) -> io::Result<Option<T>> {
    let Some((_, Some(value))) = records.iter().find(|(key, _)| key == wanted) else {
        return Ok(None);
    };
    postcard::from_bytes(value).map(Some).map_err(io::Error::other)
}

/// The times of a partition for which the backup records none.
///
/// Such a backup is either a live one, which is complete up to its header's time, or an offline backup of an earlier
/// release, whose header has the time at which the file was written, perhaps long after the nodes stopped. Even an idle
/// partition logs an entry within `MAX_IDLE_TIME`. So one whose last entry is older had stopped, and counts as complete
/// only up to that entry.
fn times_by_header(header_time: u64, last_entry_date: u64) -> StateTimes {
    let was_running = header_time <= last_entry_date.saturating_add(MAX_IDLE_TIME);
    let complete_until = if was_running { header_time } else { last_entry_date };
    StateTimes { time: header_time, complete_until }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_header_does_not_vouch_for_a_partition_that_had_stopped() {
        assert_eq!(times_by_header(7 + MAX_IDLE_TIME, 7).complete_until, 7 + MAX_IDLE_TIME);
        assert_eq!(times_by_header(8 + MAX_IDLE_TIME, 7).complete_until, 7);
    }
}
