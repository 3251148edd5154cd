//! Jobs of containers, and their index by the time at which they are due.

use super::{Key, Kind, Record, get, key::Parts, misshapen};
use crate::Fatal;
use model::{ContainerId, EventId, Job, JobKind};
use serde::{Deserialize, Serialize};
use store::Read;

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct JobRecord {
    pub(crate) job: Job,
    /// The event that was added last.
    pub(crate) added: Option<EventId>,
    /// The event that was removed last: the store need not step over those before it.
    pub(crate) removed: Option<EventId>,
}

impl Record for JobRecord {}

pub(crate) fn all() -> Key {
    Key::new(Kind::Job)
}

pub(crate) fn key(container: &ContainerId, kind: JobKind) -> Key {
    all().bytes(&container.0).u8(kind as u8)
}

pub(crate) fn read(
    view: &dyn Read,
    container: &ContainerId,
    kind: JobKind,
) -> Result<Option<JobRecord>, Fatal> {
    get(view, key(container, kind).as_bytes())
}

pub(crate) fn due_at(time: u64) -> Key {
    Key::new(Kind::JobDue).u64(time)
}

pub(crate) fn due_key(time: u64, container: &ContainerId, kind: JobKind) -> Key {
    due_at(time).bytes(&container.0).u8(kind as u8)
}

/// The key of the job that a key of the index names.
pub(crate) fn indexed(key: &[u8]) -> Result<Key, Fatal> {
    let mut parts = Parts::of(key);
    parts.u64().ok_or_else(|| misshapen(key))?;
    Ok(all().bytes(parts.0))
}
