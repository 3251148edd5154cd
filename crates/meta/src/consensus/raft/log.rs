//! One partition's log, kept in the log shared by the process.
//!
//! The shared log has a *group* for each partition, with its entries and a few *registers*, which are small numbered
//! values. A partition can leave this node and return. Each such replica, an *incarnation*, uses the same group, so the
//! *fence* of a discarded replica is closed to end its reads.

use super::{CommandBatch, EncodedEntry, Entry, LogId, TypeConfig, Vote};
use crate::{
    LogEvent, TestHooks,
    peers::window::MAX_ENTRIES_BYTES,
    storage::fence::{DISCARDED, StorageFence},
};
use bytes::Bytes;
use model::PartitionId;
use openraft::{
    EntryPayload, LogState, RaftLogReader,
    storage::{IOFlushed, RaftLogStorage},
};
use std::{collections::VecDeque, fmt::Debug, io, ops::Bound, ops::RangeBounds, sync::Arc};
use tokio::sync::watch;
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
    incarnation: u64,
    fence: Arc<StorageFence>,
    hooks: TestHooks,
    unsynced: watch::Sender<UnsyncedAppends>,
}

/// The appends that readers of the log see already, but that a crash would lose.
#[derive(Default)]
struct UnsyncedAppends {
    /// The first log index of each append. They ascend, because a truncation waits for all earlier appends.
    first_indexes: VecDeque<u64>,
    has_failed: bool,
}

impl UnsyncedAppends {
    /// Whether the entry at `index` is not synced yet.
    fn include(&self, index: u64) -> bool {
        self.first_indexes.front().is_some_and(|first| *first <= index)
    }
}

impl LogStore {
    /// The log of the replica of partition `group` on `node`.
    pub fn new(node: u64, group: u32, wal: Wal) -> Self {
        Self {
            node,
            group,
            wal,
            incarnation: 0,
            fence: Arc::default(),
            hooks: TestHooks::default(),
            unsynced: watch::Sender::default(),
        }
    }

    pub fn with_incarnation(self, incarnation: u64) -> Self {
        Self { incarnation, ..self }
    }

    pub fn with_hooks(self, hooks: TestHooks) -> Self {
        Self { hooks, ..self }
    }

    pub fn incarnation(&self) -> u64 {
        self.incarnation
    }

    /// The fence that ends the reads of this handle and of its clones.
    pub fn fence(&self) -> Arc<StorageFence> {
        self.fence.clone()
    }

    /// Tells the simulation's checkers what is on disk.
    pub fn report(&self, event: LogEvent) {
        if let Some(on_log) = &self.hooks.on_log {
            on_log(PartitionId(self.group), event);
        }
    }

    pub fn report_opened(&self) -> Result<(), io::Error> {
        let vote = self.vote()?.map(|vote| (vote.leader_id.term, vote.leader_id.node_id));
        self.report(LogEvent::Opened {
            incarnation: self.incarnation,
            vote,
            last: self.last_index(),
        });
        Ok(())
    }

    fn vote(&self) -> Result<Option<Vote>, io::Error> {
        self.wal.get(self.group, VOTE).map(|bytes| decode(&bytes)).transpose()
    }

    pub fn encoded_vote(&self) -> Option<Vec<u8>> {
        self.wal.get(self.group, VOTE).map(Vec::from)
    }

    /// Saves the [`Self::encoded_vote`] of an earlier incarnation, so that the node cannot vote twice in a term. The
    /// vote is saved as not committed, so that this replica does not take its candidate for the leader.
    pub async fn inherit_vote(&self, encoded: &[u8]) -> Result<(), io::Error> {
        let mut vote: Vote = decode(encoded)?;
        vote.committed = false;
        self.wal.put(self.group, VOTE, encode(&vote)?).await.map_err(io::Error::other)
    }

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
    pub async fn has_entry(&self, id: LogId) -> Result<bool, io::Error> {
        let entries = self.read(id.index..=id.index, usize::MAX).await?;
        Ok(entries.first().is_some_and(|entry| entry.log_id == id))
    }

    /// Whether the log has an entry with exactly this id, or was purged up to that entry.
    pub async fn knows_entry(&self, id: LogId) -> Result<bool, io::Error> {
        match self.wal.purged(self.group) {
            Some((index, marker)) if index == id.index => Ok(decode::<LogId>(&marker)? == id),
            _ => self.has_entry(id).await,
        }
    }

    /// The term of the entry at an index, if the log has one.
    pub async fn term_at(&self, index: u64) -> Result<Option<u64>, io::Error> {
        let entries = self.read(index..=index, usize::MAX).await?;
        Ok(entries.first().map(|entry| entry.log_id.leader_id.term))
    }

    /// Waits until an entry of the log is on this node's disk. The other replicas can commit it before that.
    pub async fn wait_until_synced(&self, index: u64) -> Result<(), io::Error> {
        let mut unsynced = self.unsynced.subscribe();
        match unsynced.wait_for(|appends| appends.has_failed || !appends.include(index)).await {
            Ok(appends) if !appends.has_failed => Ok(()),
            _ => Err(io::Error::other(format!("the log failed before it synced entry {index}"))),
        }
    }

    /// Removes the entries from an index on.
    pub async fn truncate_from(&self, index: u64) -> Result<(), io::Error> {
        self.wal.truncate(self.group, index).await.map_err(io::Error::other)?;
        self.report(LogEvent::Truncated(index));
        Ok(())
    }

    /// Reads entries, but fails if the fence was closed meanwhile: a task that outlives its replica must not send or
    /// apply the entries of the next incarnation.
    async fn read(
        &self,
        range: impl RangeBounds<u64>,
        max_bytes: usize,
    ) -> Result<Vec<Entry>, io::Error> {
        let entries = self.read_unfenced(range, max_bytes).await;
        if self.fence.is_closed() { Err(io::Error::other(DISCARDED)) } else { entries }
    }

    async fn read_unfenced(
        &self,
        range: impl RangeBounds<u64>,
        max_bytes: usize,
    ) -> Result<Vec<Entry>, io::Error> {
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
        let from = from.max(first);
        let to = to.min(last + 1);
        if from >= to {
            return Ok(Vec::new());
        }
        let entries =
            self.wal.entries(self.group, from..to, max_bytes).await.map_err(io::Error::other)?;
        entries.iter().map(|entry| decode_entry(&entry.payload)).collect()
    }
}

fn decode<T: serde::de::DeserializeOwned>(bytes: &[u8]) -> Result<T, io::Error> {
    postcard::from_bytes(bytes).map_err(io::Error::other)
}

/// As [`decode`], but the entry's commands are slices of `bytes` instead of copies. An entry is encoded as its log id,
/// the variant index of its payload, and that payload.
fn decode_entry(bytes: &Bytes) -> Result<Entry, io::Error> {
    /// The variant index of `EntryPayload::Normal`.
    const NORMAL: u32 = 1;
    let Ok(((log_id, NORMAL), batch)) = postcard::take_from_bytes::<(LogId, u32)>(bytes) else {
        return decode(bytes);
    };
    let commands: Vec<&[u8]> = postcard::from_bytes(batch).map_err(io::Error::other)?;
    let commands = commands.into_iter().map(|command| EncodedEntry(bytes.slice_ref(command)));
    Ok(Entry { log_id, payload: EntryPayload::Normal(CommandBatch(commands.collect())) })
}

fn encode(value: &impl serde::Serialize) -> Result<Bytes, io::Error> {
    super::encode(value).map_err(io::Error::other)
}

impl RaftLogReader<TypeConfig> for LogStore {
    async fn try_get_log_entries<RB: RangeBounds<u64> + Clone + Debug + Send>(
        &mut self,
        range: RB,
    ) -> Result<Vec<Entry>, io::Error> {
        self.read(range, usize::MAX).await
    }

    async fn read_vote(&mut self) -> Result<Option<Vote>, io::Error> {
        self.vote()
    }

    async fn limited_get_log_entries(
        &mut self,
        start: u64,
        end: u64,
    ) -> Result<Vec<Entry>, io::Error> {
        self.read(start..end, MAX_ENTRIES_BYTES).await
    }
}

impl RaftLogStorage<TypeConfig> for LogStore {
    type LogReader = Self;

    async fn get_log_state(&mut self) -> Result<LogState<TypeConfig>, io::Error> {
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

    async fn save_vote(&mut self, vote: &Vote) -> Result<(), io::Error> {
        self.wal.put(self.group, VOTE, encode(vote)?).await.map_err(io::Error::other)?;
        self.report(LogEvent::Voted(vote.leader_id.term, vote.leader_id.node_id));
        Ok(())
    }

    /// Needs no sync of its own. If a crash loses the value, the next leader reports what is committed.
    async fn save_committed(&mut self, committed: Option<LogId>) -> Result<(), io::Error> {
        let Some(committed) = committed else { return Ok(()) };
        let encoded = encode(&committed)?;
        self.wal.put_later(self.group, COMMITTED, encoded).await.map_err(io::Error::other)
    }

    /// Returns the last entry that was saved as committed, if the log still has it. This bounds the memory of a start:
    /// openraft applies the log up to that entry a few entries at a time, but reads all later entries into memory
    /// together when a leader reports them committed.
    async fn read_committed(&mut self) -> Result<Option<LogId>, io::Error> {
        let saved = self.wal.get(self.group, COMMITTED).map(|bytes| decode(&bytes)).transpose()?;
        match saved {
            Some(committed) if self.has_entry(committed).await? => Ok(Some(committed)),
            // A purged entry has been applied.
            _ => Ok(None),
        }
    }

    /// Returns before the sync, which `callback` reports. Waiting here would stall the replica: during this call it
    /// sends no heartbeat or entry, and confirms no read.
    async fn append<I>(
        &mut self,
        entries: I,
        callback: IOFlushed<TypeConfig>,
    ) -> Result<(), io::Error>
    where
        I: IntoIterator<Item = Entry> + Send,
        I::IntoIter: Send,
    {
        let entries = entries
            .into_iter()
            .map(|entry| Ok(wal::LogEntry { index: entry.log_id.index, payload: encode(&entry)? }))
            .collect::<Result<Vec<_>, io::Error>>()?;
        let first = entries.first().map(|entry| entry.index);
        let last = entries.last().map(|entry| entry.index);
        self.unsynced.send_modify(|appends| appends.first_indexes.extend(first));
        let unsynced = self.unsynced.clone();
        let on_log = self.hooks.on_log.clone();
        let partition = PartitionId(self.group);
        let on_sync = move |result: Result<(), wal::Error>| {
            if result.is_ok()
                && let Some(on_log) = on_log
                && let Some(last) = last
            {
                on_log(partition, LogEvent::Synced(last));
            }
            unsynced.send_modify(|appends| {
                appends.has_failed |= result.is_err();
                appends.first_indexes.retain(|index| Some(*index) != first);
            });
            callback.io_completed(result.map_err(io::Error::other));
        };
        self.wal.append(self.group, entries, Box::new(on_sync)).await.map_err(io::Error::other)
    }

    async fn truncate_after(&mut self, last: Option<LogId>) -> Result<(), io::Error> {
        self.truncate_from(last.map_or(0, |last| last.index + 1)).await
    }

    async fn purge(&mut self, log_id: LogId) -> Result<(), io::Error> {
        let marker = encode(&log_id)?;
        self.wal.purge(self.group, log_id.index, marker).await.map_err(io::Error::other)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn commands_are_read_from_the_log_without_a_copy() {
        let log_id = crate::consensus::raft::log_id(300, 7, 1000);
        let payload =
            EntryPayload::Normal(CommandBatch(vec![EncodedEntry(vec![5; 200].into()); 2]));
        let bytes = encode(&Entry { log_id, payload }).unwrap();
        let entry = decode_entry(&bytes).unwrap();
        assert_eq!(postcard::to_vec(&entry).unwrap(), bytes);
        let EntryPayload::Normal(batch) = entry.payload else {
            panic!("the entry has no commands")
        };
        assert!(batch.0.iter().all(|command| bytes.as_ptr_range().contains(&command.0.as_ptr())));
    }
}
