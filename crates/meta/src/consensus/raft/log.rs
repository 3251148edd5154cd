//! One partition's log, kept in the log shared by the process.

use super::{CommandBatch, EncodedEntry, LogId, StorageError, TypeConfig};
use crate::peers::connections::MESSAGE_BYTES;
use bytes::Bytes;
use openraft::{
    AnyError, Entry, EntryPayload, LogState, RaftLogReader, StorageIOError, Vote,
    storage::{LogFlushed, RaftLogStorage},
};
use std::{fmt::Debug, io, ops::Bound, ops::RangeBounds};
use wal::Wal;

/// The register of the shared log that holds a partition's vote.
const VOTE: u8 = 0;

/// The register that holds the last entry known to be committed. Register 1 of the directory's group
/// is in use ([`crate::peers::admission_state`]).
const COMMITTED: u8 = 2;

/// A partition's view of the shared log.
#[derive(Clone)]
pub struct LogStore {
    node: u64,
    group: u32,
    wal: Wal,
}

impl LogStore {
    /// The log of the replica of partition `group` on `node`.
    pub fn new(node: u64, group: u32, wal: Wal) -> Self {
        Self { node, group, wal }
    }

    /// The node that stores this log.
    pub fn node(&self) -> u64 {
        self.node
    }

    /// The last purged index, if any.
    pub fn purged(&self) -> Option<u64> {
        self.wal.purged(self.group).map(|(index, _)| index)
    }

    /// The last index, whether present or purged.
    pub fn last_index(&self) -> Option<u64> {
        self.wal.bounds(self.group).map(|(_, last)| last).max(self.purged())
    }

    /// Whether the log has an entry with exactly this id.
    pub async fn has_entry(&self, id: LogId) -> Result<bool, StorageError> {
        let entries = self.read(id.index..=id.index, usize::MAX).await?;
        Ok(entries.first().is_some_and(|entry| entry.log_id == id))
    }

    /// Removes the entries from an index on.
    pub async fn truncate_from(&self, index: u64) -> Result<(), StorageError> {
        self.wal.truncate(self.group, index).await.map_err(write_failed)
    }

    async fn read(
        &self,
        range: impl RangeBounds<u64>,
        max_bytes: usize,
    ) -> Result<Vec<Entry<TypeConfig>>, StorageError> {
        let Some((first, last)) = self.wal.bounds(self.group) else { return Ok(Vec::new()) };
        let from = match range.start_bound() {
            Bound::Included(from) => *from,
            Bound::Excluded(before) => before + 1,
            Bound::Unbounded => first,
        };
        let to = match range.end_bound() {
            Bound::Included(last) => last + 1,
            Bound::Excluded(to) => *to,
            Bound::Unbounded => last + 1,
        };
        let (from, to) = (from.max(first), to.min(last + 1));
        if from >= to {
            return Ok(Vec::new());
        }
        let entries =
            self.wal.entries(self.group, from..to, max_bytes).await.map_err(read_failed)?;
        entries.iter().map(|e| decode_entry(&e.payload)).collect()
    }
}

fn read_failed(error: impl std::error::Error + 'static) -> StorageError {
    StorageIOError::read_logs(AnyError::new(&error)).into()
}

fn write_failed(error: impl std::error::Error + 'static) -> StorageError {
    StorageIOError::write_logs(AnyError::new(&error)).into()
}

fn decode<T: serde::de::DeserializeOwned>(bytes: &[u8]) -> Result<T, StorageError> {
    // `Bytes` in a proposal borrow while decoding; the result owns its data.
    postcard::from_bytes(bytes).map_err(read_failed)
}

/// As [`decode`], but the commands of the entry share its bytes.
fn decode_entry(bytes: &Bytes) -> Result<Entry<TypeConfig>, StorageError> {
    /// The variant index of `EntryPayload::Normal`.
    const NORMAL: u32 = 1;
    let Ok(((log_id, NORMAL), batch)) = postcard::take_from_bytes::<(LogId, u32)>(bytes) else {
        return decode(bytes);
    };
    let commands: Vec<&[u8]> = postcard::from_bytes(batch).map_err(read_failed)?;
    let commands = commands.into_iter().map(|command| EncodedEntry(bytes.slice_ref(command)));
    Ok(Entry { log_id, payload: EntryPayload::Normal(CommandBatch(commands.collect())) })
}

fn encode(value: &impl serde::Serialize) -> Result<Bytes, StorageError> {
    super::encode(value).map_err(write_failed)
}

/// The vote with which a replica of `node` restarts: a former leader gives up its leadership.
///
/// Openraft would let the leader continue in its term. But the leader has forgotten which entries were committed, and
/// no new entry would establish that, so it could serve reads that miss acknowledged writes. A new term begins with a
/// blank entry, whose commit implies that of all earlier ones. The change affects no other node.
fn without_leadership(vote: Vote<u64>, node: u64) -> Vote<u64> {
    let was_leader = vote.leader_id().voted_for() == Some(node);
    Vote { committed: vote.committed && !was_leader, ..vote }
}

impl RaftLogReader<TypeConfig> for LogStore {
    async fn try_get_log_entries<RB: RangeBounds<u64> + Clone + Debug + Send>(
        &mut self,
        range: RB,
    ) -> Result<Vec<Entry<TypeConfig>>, StorageError> {
        self.read(range, usize::MAX).await
    }

    async fn limited_get_log_entries(
        &mut self,
        start: u64,
        end: u64,
    ) -> Result<Vec<Entry<TypeConfig>>, StorageError> {
        self.read(start..end, MESSAGE_BYTES).await
    }
}

impl RaftLogStorage<TypeConfig> for LogStore {
    type LogReader = Self;

    async fn get_log_state(&mut self) -> Result<LogState<TypeConfig>, StorageError> {
        let purged: Option<LogId> = match self.wal.purged(self.group) {
            Some((_, marker)) => Some(decode(&marker)?),
            None => None,
        };
        let last = match self.wal.bounds(self.group) {
            Some((_, last)) => {
                self.read(last..=last, usize::MAX).await?.first().map(|entry| entry.log_id)
            }
            None => None,
        };
        Ok(LogState { last_purged_log_id: purged, last_log_id: last.or(purged) })
    }

    async fn get_log_reader(&mut self) -> Self {
        self.clone()
    }

    async fn save_vote(&mut self, vote: &Vote<u64>) -> Result<(), StorageError> {
        let failed = |e| StorageIOError::write_vote(AnyError::new(&e));
        let encoded = encode(vote)?;
        Ok(self.wal.put(self.group, VOTE, encoded).await.map_err(failed)?)
    }

    async fn read_vote(&mut self) -> Result<Option<Vote<u64>>, StorageError> {
        let vote = self.wal.get(self.group, VOTE).map(|bytes| decode(&bytes)).transpose()?;
        Ok(vote.map(|vote| without_leadership(vote, self.node)))
    }

    /// Needs no sync of its own. If a crash loses the value, the next leader reports what is committed.
    async fn save_committed(&mut self, committed: Option<LogId>) -> Result<(), StorageError> {
        let Some(committed) = committed else { return Ok(()) };
        let encoded = encode(&committed)?;
        self.wal.put_later(self.group, COMMITTED, encoded).await.map_err(write_failed)
    }

    /// A starting replica applies the log up to here, a few entries at a time. All later entries are read
    /// into memory together when a leader reports them committed.
    async fn read_committed(&mut self) -> Result<Option<LogId>, StorageError> {
        let saved = self.wal.get(self.group, COMMITTED).map(|bytes| decode(&bytes)).transpose()?;
        match saved {
            Some(committed) if self.has_entry(committed).await? => Ok(Some(committed)),
            // A purged entry has been applied.
            _ => Ok(None),
        }
    }

    async fn append<I>(
        &mut self,
        entries: I,
        callback: LogFlushed<TypeConfig>,
    ) -> Result<(), StorageError>
    where
        I: IntoIterator<Item = Entry<TypeConfig>> + Send,
        I::IntoIter: Send,
    {
        let entries = entries
            .into_iter()
            .map(|entry| Ok(wal::LogEntry { index: entry.log_id.index, payload: encode(&entry)? }))
            .collect::<Result<Vec<_>, StorageError>>()?;
        let done = Box::new(|result: Result<(), wal::Error>| {
            callback.log_io_completed(result.map_err(io::Error::other));
        });
        self.wal.append(self.group, entries, done).await.map_err(write_failed)
    }

    async fn truncate(&mut self, log_id: LogId) -> Result<(), StorageError> {
        self.truncate_from(log_id.index).await
    }

    async fn purge(&mut self, log_id: LogId) -> Result<(), StorageError> {
        let marker = encode(&log_id)?;
        self.wal.purge(self.group, log_id.index, marker).await.map_err(write_failed)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn commands_are_read_from_the_log_without_a_copy() {
        let log_id = LogId::new(openraft::CommittedLeaderId::new(300, 7), 1000);
        let payload =
            EntryPayload::Normal(CommandBatch(vec![EncodedEntry(vec![5; 200].into()); 2]));
        let bytes = encode(&Entry::<TypeConfig> { log_id, payload }).unwrap();
        let entry = decode_entry(&bytes).unwrap();
        assert_eq!(postcard::to_stdvec(&entry).unwrap(), bytes);
        let EntryPayload::Normal(batch) = entry.payload else {
            panic!("the entry has no commands")
        };
        assert!(batch.0.iter().all(|command| bytes.as_ptr_range().contains(&command.0.as_ptr())));
    }

    #[test]
    fn a_former_leader_restarts_as_a_follower_and_keeps_its_vote() {
        let leader_vote = Vote::new_committed(7, 3);
        assert_eq!(without_leadership(leader_vote, 3), Vote::new(7, 3));
        assert_eq!(without_leadership(leader_vote, 4), leader_vote);
    }
}
