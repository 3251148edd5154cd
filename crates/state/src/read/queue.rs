//! Queries of the queues that workers process.

use crate::{
    ContainerState, DatedState, DeletionKey, Failure, LogTime, RepairKey,
    kv::{
        self,
        accounts::outbox as kv_outbox,
        chunks::{deletion, repair},
        key::KeyParser,
    },
};
use kvstore::Read;
use model::{BlobId, ChunkName, ContainerId, UploadId, VolumeId};
use std::ops::Bound;

/// The approximate maximum number of chunks in one batch of deletions.
const MAX_DUE_CHUNKS: usize = 16_384;

/// Container states to deliver to their accounts.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct OutboxBatch {
    /// In order of their indexes, without gaps.
    pub states: Vec<DatedState>,
    /// The cursor: every state up to this index is in this batch or an earlier one.
    pub upto: u64,
    /// Whether more states follow.
    pub more: bool,
}

/// Up to `limit` states after index `after`. Future states get higher indexes, so a worker can resume where it stopped.
/// It should, because the key-value store can be slow to step over the tombstones of delivered entries.
pub fn outbox(view: &dyn Read, after: u64, limit: usize) -> Result<OutboxBatch, Failure> {
    let from = kv_outbox::key(after);
    let end = kv_outbox::all().successor();
    let pairs = view.range(Bound::Excluded(from.as_bytes()), Bound::Excluded(&end), false);
    let mut batch = OutboxBatch { states: Vec::new(), upto: after, more: false };
    for pair in pairs {
        let (key, value) = pair?;
        if batch.states.len() >= limit {
            batch.more = true;
            break;
        }
        let index = KeyParser::of(&key).u64().ok_or_else(|| kv::malformed_key(&key))?;
        let kv_outbox::OutboxEntry { account, container, counters, created } =
            kv::decode(&key, &value)?;
        batch.upto = index;
        let state = ContainerState { index, account, container, counters };
        batch.states.push(DatedState { state, created });
    }
    Ok(batch)
}

/// The log index of a container's undelivered state, if there is one. A call whose effect must be visible in the
/// account waits until this is `None`, or greater than its own index.
pub fn undelivered(view: &dyn Read, container: &ContainerId) -> Result<Option<u64>, Failure> {
    let key = kv_outbox::pointer_key(container);
    let pointer: Option<kv_outbox::OutboxPointer> = kv::get(view, key.as_bytes())?;
    Ok(pointer.map(|pointer| pointer.0))
}

/// An entry of the deletion queue.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct DueDeletion {
    pub key: DeletionKey,
    /// The chunks to delete.
    pub chunks: Vec<(VolumeId, ChunkName)>,
}

/// The first entries of the deletion queue that are due between `from` and `now`: at most
/// `limit`, and not many more than 16,384 chunks.
///
/// A worker that knows that no earlier entries remain should pass `from`, because stepping over removed entries can be
/// slow in the key-value store.
pub fn due_deletions(
    view: &dyn Read,
    from: LogTime,
    now: LogTime,
    limit: usize,
) -> Result<Vec<DueDeletion>, Failure> {
    let from = deletion::all().log_time(from);
    let end = deletion::all().log_time(now + LogTime::RESOLUTION);
    let pairs =
        view.range(Bound::Included(from.as_bytes()), Bound::Excluded(end.as_bytes()), false);
    let mut due = Vec::new();
    let mut chunk_count = 0;
    for pair in pairs.take(limit) {
        let (key, value) = pair?;
        let record: deletion::DeletionRecord = kv::decode(&key, &value)?;
        let chunks: Vec<_> = record.chunks().collect();
        chunk_count += chunks.len();
        due.push(DueDeletion { key: deletion::parse(&key)?, chunks });
        if chunk_count >= MAX_DUE_CHUNKS {
            break;
        }
    }
    Ok(due)
}

/// The blobs of up to `limit` entries of the deletion queue after `after`, due or not.
pub fn deleted_blobs(
    view: &dyn Read,
    after: Option<DeletionKey>,
    limit: usize,
) -> Result<Vec<(DeletionKey, BlobId)>, Failure> {
    let from = after.map_or(deletion::all(), deletion::key);
    let end = deletion::all().successor();
    let pairs = view.range(Bound::Excluded(from.as_bytes()), Bound::Excluded(&end), false);
    let mut page = Vec::new();
    let mut bytes = 0;
    for pair in pairs.take(limit) {
        let (key, value) = pair?;
        bytes += value.len();
        let record: deletion::DeletionRecord = kv::decode(&key, &value)?;
        page.push((deletion::parse(&key)?, record.blob));
        if bytes >= crate::read::MAX_PAGE_BYTES {
            break;
        }
    }
    Ok(page)
}

/// The earliest log time, from `from` on, at which orphan parts may be removed.
pub fn earliest_orphan_due(view: &dyn Read, from: LogTime) -> Result<Option<LogTime>, Failure> {
    let Some(earliest) = orphan_parts(view, from).next() else { return Ok(None) };
    let (due, _) = earliest?;
    Ok(Some(due))
}

/// The uploads that have parts to remove at log time `from` or later, each with its time, in order.
pub fn orphan_parts(
    view: &dyn Read,
    from: LogTime,
) -> impl Iterator<Item = Result<(LogTime, UploadId), Failure>> {
    kv::multipart::orphan_parts::from(view, from).map(|entry| entry.map_err(Failure::from))
}

/// An entry of the repair queue.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct QueuedRepair {
    pub key: RepairKey,
    /// The metachunk to repair.
    pub repair: repair::RepairRecord,
}

/// Up to `limit` entries of the repair queue after `after`, the most endangered first.
pub fn repairs(
    view: &dyn Read,
    after: Option<RepairKey>,
    limit: usize,
) -> Result<Vec<QueuedRepair>, Failure> {
    let from = after.map_or(repair::all(), repair::key);
    let end = repair::all().successor();
    let pairs = view.range(Bound::Excluded(from.as_bytes()), Bound::Excluded(&end), false);
    let mut page = Vec::new();
    for pair in pairs.take(limit) {
        let (key, value) = pair?;
        page.push(QueuedRepair { key: repair::parse(&key)?, repair: kv::decode(&key, &value)? });
    }
    Ok(page)
}
