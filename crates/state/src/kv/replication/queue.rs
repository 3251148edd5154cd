//! The queue of a source's changed names. Each name has a pointer, and an entry in one of two lists that are ordered by
//! time: the pending names and the failed ones. Only [`Queue`] changes these records, so they agree with its counts.

use super::renames::Renames;
use crate::{
    Fatal, LogTime, codec,
    kv::{self, IndexEntry, Record, RecordKey, RecordKind, key::KeyParser, malformed_key},
    replay::Features,
    txn::Txn,
};
use kvstore::Read;
use model::{ContainerId, ObjectName, ReplicationFailure, Version};
use serde::{Deserialize, Serialize};

/// The fields of a [`model::Change`] that are stored.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub(crate) struct ChangePointer {
    pub(crate) since: LogTime,
    pub(crate) stamp: u64,
    pub(crate) sent: Option<Version>,
    pub(crate) failure: Option<ReplicationFailure>,
    /// Added in format 2.
    #[serde(skip)]
    pub(crate) changed: Option<LogTime>,
    /// The lowest version that has changed since the name was queued; `None` if any may differ. Added in format 3.
    #[serde(skip)]
    pub(crate) lowest: Option<Version>,
    /// Added in format 4.
    #[serde(skip)]
    pub(crate) renames: Renames,
}

impl Record for ChangePointer {
    const FORMAT: u8 = 4;

    fn encode(&self) -> codec::Encoded {
        match (self.changed, self.lowest) {
            (Some(changed), lowest) if self.renames != Renames::default() => {
                codec::in_format(4, &(self, changed, lowest, &self.renames))
            }
            (Some(changed), Some(lowest)) => codec::in_format(3, &(self, changed, lowest)),
            (Some(changed), None) => codec::in_format(2, &(self, changed)),
            (None, _) => codec::in_format(1, self),
        }
    }

    fn read_rest<'a>(&mut self, format: u8, bytes: &'a [u8]) -> codec::Rest<'a> {
        if format == 1 {
            return Ok(bytes);
        }
        let (changed, rest) = postcard::take_from_bytes(bytes)?;
        self.changed = Some(changed);
        if format == 2 {
            return Ok(rest);
        }
        if format == 3 {
            let (lowest, rest) = postcard::take_from_bytes(rest)?;
            self.lowest = Some(lowest);
            return Ok(rest);
        }
        let ((lowest, renames), rest) = postcard::take_from_bytes(rest)?;
        (self.lowest, self.renames) = (lowest, renames);
        Ok(rest)
    }
}

/// The summary of a queue. An empty queue has no record.
#[derive(Debug, Default, PartialEq, Serialize, Deserialize)]
pub(crate) struct Queue {
    pub(crate) pending: QueueList,
    pub(crate) failed: QueueList,
}

#[derive(Debug, Default, PartialEq, Serialize, Deserialize)]
pub(crate) struct QueueList {
    pub(crate) length: u64,
    /// The time of the first entry. Scans start here, to skip the tombstones of removed entries.
    oldest: Option<LogTime>,
    /// Whether the first entry may have been removed, so that `oldest` is only a lower bound.
    #[serde(skip)]
    is_stale: bool,
}

impl Record for Queue {}

impl QueueList {
    pub(crate) fn add(&mut self, since: LogTime) {
        self.length += 1;
        self.oldest = Some(self.oldest.map_or(since, |oldest| oldest.min(since)));
    }
}

impl Queue {
    pub(crate) fn key(id: &ContainerId) -> RecordKey {
        RecordKey::new(RecordKind::ChangeQueue).bytes(&id.0)
    }

    pub(crate) fn read(view: &dyn Read, id: &ContainerId) -> Result<Self, Fatal> {
        Ok(kv::get(view, Self::key(id).as_bytes())?.unwrap_or_default())
    }

    /// The time of the oldest entry of both lists.
    pub(crate) fn oldest(&self) -> Option<LogTime> {
        self.pending.oldest.into_iter().chain(self.failed.oldest).min()
    }

    pub(crate) fn list(&mut self, failed: bool) -> &mut QueueList {
        if failed { &mut self.failed } else { &mut self.pending }
    }

    /// The time and name of up to `limit` entries of a list.
    pub(crate) fn entries(
        &self,
        view: &dyn Read,
        (id, failed): (&ContainerId, bool),
        after: Option<&(LogTime, ObjectName)>,
        limit: usize,
    ) -> Result<Vec<(LogTime, ObjectName)>, Fatal> {
        let list = if failed { &self.failed } else { &self.pending };
        let Some(oldest) = list.oldest.filter(|_| list.length > 0) else { return Ok(Vec::new()) };
        let from = match after.filter(|(since, _)| *since >= oldest) {
            Some((since, name)) => entry_key(id, failed, *since, name).u8(0),
            None => list_key(id, failed).log_time(oldest),
        };
        let parse = |mut parts: KeyParser| {
            parts.fixed::<{ ContainerId::LEN + 1 }>()?;
            Some((parts.log_time()?, parts.name()?.parse::<ObjectName>().ok()?))
        };
        let mut entries = Vec::new();
        for pair in kv::between(view, &from, &list_key(id, failed)).take(limit) {
            let (key, _) = pair?;
            entries.push(parse(KeyParser::of(&key)).ok_or_else(|| malformed_key(&key))?);
        }
        Ok(entries)
    }

    /// Adds a name that is not queued.
    pub(crate) fn insert(
        &mut self,
        txn: &mut Txn,
        (id, name): (&ContainerId, &ObjectName),
        pointer: &ChangePointer,
    ) -> Result<(), Fatal> {
        let failed = pointer.failure.is_some();
        self.list(failed).add(pointer.since);
        kv::put(txn, entry_key(id, failed, pointer.since, name), &IndexEntry)?;
        kv::put(txn, pointer_key(id, name), pointer)
    }

    /// Removes a name, if it is queued.
    pub(crate) fn take(
        &mut self,
        txn: &mut Txn,
        (id, name): (&ContainerId, &ObjectName),
    ) -> Result<Option<ChangePointer>, Fatal> {
        let Some(pointer) = pointer(txn, id, name)? else { return Ok(None) };
        let failed = pointer.failure.is_some();
        let list = self.list(failed);
        txn.decrease("replication queue.length", &mut list.length, 1);
        list.is_stale |= list.oldest == Some(pointer.since);
        txn.delete(entry_key(id, failed, pointer.since, name).into_bytes());
        txn.delete(pointer_key(id, name).into_bytes());
        Ok(Some(pointer))
    }

    pub(crate) fn save(&mut self, txn: &mut Txn, id: &ContainerId) -> Result<(), Fatal> {
        for failed in [false, true] {
            if std::mem::take(&mut self.list(failed).is_stale) {
                let first = self.entries(txn, (id, failed), None, 1)?.pop();
                self.list(failed).oldest = first.map(|(since, _)| since);
            }
        }
        match self.oldest() {
            Some(_) => kv::put(txn, Self::key(id), self)?,
            None => txn.delete(Self::key(id).into_bytes()),
        }
        Ok(())
    }
}

/// Records that the command with log index `stamp` changed a `version` of an object, or any. A queued name keeps its
/// time, and a failed one becomes pending again.
pub(crate) fn push(
    txn: &mut Txn,
    (id, name): (&ContainerId, &ObjectName),
    version: Option<Version>,
    now: LogTime,
    stamp: u64,
    features: Features,
) -> Result<(), Fatal> {
    let before = pointer(txn, id, name)?;
    let (since, sent) = before.as_ref().map_or((now, None), |before| (before.since, before.sent));
    let changed = features.has_change_times().then_some(now);
    let mut lowest = version.filter(|_| features.has_changed_versions());
    if let Some(before) = &before {
        // `None` sorts first.
        lowest = lowest.min(before.lowest);
    }
    let renames = before.as_ref().map(|before| before.renames.clone()).unwrap_or_default();
    let after = ChangePointer { since, stamp, sent, failure: None, changed, lowest, renames };
    if before.as_ref().is_some_and(|before| before.failure.is_none()) {
        return kv::put(txn, pointer_key(id, name), &after);
    }
    let mut queue = Queue::read(txn, id)?;
    if before.is_some() {
        queue.take(txn, (id, name))?;
    }
    queue.insert(txn, (id, name), &after)?;
    queue.save(txn, id)
}

/// Removes up to `limit` names from each list. Returns whether the queue is empty.
pub(crate) fn clear(txn: &mut Txn, id: &ContainerId, limit: usize) -> Result<bool, Fatal> {
    let mut queue = Queue::read(txn, id)?;
    for failed in [false, true] {
        for (_, name) in queue.entries(txn, (id, failed), None, limit)? {
            queue.take(txn, (id, &name))?;
        }
    }
    queue.save(txn, id)?;
    Ok(queue.oldest().is_none())
}

fn list_key(id: &ContainerId, failed: bool) -> RecordKey {
    RecordKey::new(RecordKind::Change).bytes(&id.0).u8(failed.into())
}

pub(crate) fn entry_key(
    id: &ContainerId,
    failed: bool,
    since: LogTime,
    name: &ObjectName,
) -> RecordKey {
    list_key(id, failed).log_time(since).name(name.as_str())
}

pub(crate) fn pointers(id: &ContainerId) -> RecordKey {
    RecordKey::new(RecordKind::ChangePointer).bytes(&id.0)
}

pub(crate) fn pointer_key(id: &ContainerId, name: &ObjectName) -> RecordKey {
    pointers(id).name(name.as_str())
}

pub(crate) fn parse_pointer(key: &[u8]) -> Result<(ContainerId, ObjectName), Fatal> {
    let mut parts = KeyParser::of(key);
    let id = parts.fixed().map(ContainerId);
    id.zip(parts.name().and_then(|name| name.parse().ok())).ok_or_else(|| malformed_key(key))
}

pub(crate) fn pointer(
    view: &dyn Read,
    id: &ContainerId,
    name: &ObjectName,
) -> Result<Option<ChangePointer>, Fatal> {
    kv::get(view, pointer_key(id, name).as_bytes())
}
