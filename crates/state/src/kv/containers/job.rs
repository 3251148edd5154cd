//! Jobs of containers, and their index by the time at which they are due.

use crate::{
    Fatal, LogTime, added, codec,
    kv::{Record, RecordKey, RecordKind, get, key::KeyParser, malformed_key},
};
use kvstore::Read;
use model::{ContainerId, EventId, Job, JobKind};
use serde::{Deserialize, Serialize};

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct JobRecord {
    pub(crate) job: Job,
    /// The event that was added last.
    pub(crate) added: Option<EventId>,
    /// No event up to this one is queued. Scans start here, to skip the tombstones of earlier events.
    pub(crate) removed: Option<EventId>,
    /// Since when a webhook has accepted no event; added in format 2.
    #[serde(skip)]
    pub(crate) failing_since: Option<LogTime>,
}

impl Record for JobRecord {
    const FORMAT: u8 = 2;

    fn encode(&self) -> codec::Encoded {
        added::encode(self, self.failing_since)
    }

    fn read_rest<'a>(&mut self, format: u8, bytes: &'a [u8]) -> codec::Rest<'a> {
        added::read_rest(&mut self.failing_since, format, bytes)
    }
}

pub(crate) fn all() -> RecordKey {
    RecordKey::new(RecordKind::Job)
}

pub(crate) fn key(container: &ContainerId, kind: JobKind) -> RecordKey {
    all().bytes(&container.0).u8(kind as u8)
}

pub(crate) fn read(
    view: &dyn Read,
    container: &ContainerId,
    kind: JobKind,
) -> Result<Option<JobRecord>, Fatal> {
    get(view, key(container, kind).as_bytes())
}

pub(crate) fn due_at(time: LogTime) -> RecordKey {
    RecordKey::new(RecordKind::JobDue).log_time(time)
}

pub(crate) fn due_key(time: LogTime, container: &ContainerId, kind: JobKind) -> RecordKey {
    due_at(time).bytes(&container.0).u8(kind as u8)
}

/// The key of the job that an index key references.
pub(crate) fn indexed(key: &[u8]) -> Result<RecordKey, Fatal> {
    let mut parts = KeyParser::of(key);
    parts.u64().ok_or_else(|| malformed_key(key))?;
    Ok(all().bytes(parts.0))
}
