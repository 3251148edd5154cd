//! Events that wait for delivery, by container and in the order of the log.

use super::{Key, Kind, Record, between, job::JobRecord, key::Parts, misshapen};
use crate::Fatal;
use model::{Cause, ContainerId, EventId, EventKind, ObjectName, VersionId};
use serde::{Deserialize, Serialize};
use store::{Pairs, Read};

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Event {
    pub(crate) kind: EventKind,
    pub(crate) time: u64,
    pub(crate) object: ObjectName,
    pub(crate) version: Option<VersionId>,
    pub(crate) size: u64,
    pub(crate) etag: Option<String>,
    pub(crate) cause: Cause,
}

impl Record for Event {}

fn all(container: &ContainerId) -> Key {
    Key::new(Kind::Event).bytes(&container.0)
}

pub(crate) fn key(container: &ContainerId, id: EventId) -> Key {
    all(container).u64(id.sequence).bytes(&id.number.to_be_bytes())
}

/// The events of a container, the oldest first.
pub(crate) fn waiting<'a>(view: &'a dyn Read, id: &ContainerId, job: &JobRecord) -> Pairs<'a> {
    between(view, &job.removed.map_or_else(|| all(id), |removed| key(id, removed)), &all(id))
}

pub(crate) fn id(key: &[u8]) -> Result<EventId, Fatal> {
    let parse = |mut parts: Parts| {
        parts.fixed::<32>()?;
        let id = EventId { sequence: parts.u64()?, number: u16::from_be_bytes(parts.fixed()?) };
        parts.end(id)
    };
    parse(Parts::of(key)).ok_or_else(|| misshapen(key))
}
