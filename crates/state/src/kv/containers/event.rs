//! Events that wait for delivery, by container and in the order of the log.

use crate::{
    Date, Fatal, added, codec,
    kv::{Record, RecordKey, RecordKind, between, get, key::KeyParser, malformed_key},
};
use kvstore::{Pairs, Read};
use model::{Cause, ContainerId, EventId, EventKind, ObjectName, VersionId};
use serde::{Deserialize, Serialize};

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct EventRecord {
    pub(crate) kind: EventKind,
    pub(crate) time: Date,
    pub(crate) object: ObjectName,
    pub(crate) version: Option<VersionId>,
    pub(crate) size: u64,
    pub(crate) etag: Option<String>,
    pub(crate) cause: Cause,
    /// The alias of the revision; added in format 2.
    #[serde(skip)]
    pub(crate) alias: Option<String>,
}

impl Record for EventRecord {
    const FORMAT: u8 = 2;

    fn encode(&self) -> codec::Encoded {
        added::encode(self, self.alias.as_ref())
    }

    fn read_rest<'a>(&mut self, format: u8, bytes: &'a [u8]) -> codec::Rest<'a> {
        added::read_rest(&mut self.alias, format, bytes)
    }
}

/// The notification configurations that were replaced or deleted while events were queued, the oldest first. Each has the
/// last event that was queued under it.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct FormerRules(pub(crate) Vec<(EventId, Vec<u8>)>);

impl Record for FormerRules {}

pub(crate) fn former_rules_key(container: &ContainerId) -> RecordKey {
    RecordKey::new(RecordKind::FormerRules).bytes(&container.0)
}

pub(crate) fn former_rules(view: &dyn Read, id: &ContainerId) -> Result<FormerRules, Fatal> {
    Ok(get(view, former_rules_key(id).as_bytes())?.unwrap_or_default())
}

fn all(container: &ContainerId) -> RecordKey {
    RecordKey::new(RecordKind::Event).bytes(&container.0)
}

pub(crate) fn key(container: &ContainerId, id: EventId) -> RecordKey {
    all(container).u64(id.sequence).bytes(&id.number.to_be_bytes())
}

/// The events of a container that are later than `after`, the oldest first.
pub(crate) fn pending<'a>(
    view: &'a dyn Read,
    id: &ContainerId,
    after: Option<EventId>,
) -> Pairs<'a> {
    between(view, &after.map_or_else(|| all(id), |after| key(id, after).u8(0)), &all(id))
}

pub(crate) fn id(key: &[u8]) -> Result<EventId, Fatal> {
    let parse = |mut parts: KeyParser| {
        parts.fixed::<32>()?;
        let id = EventId { sequence: parts.u64()?, number: u16::from_be_bytes(parts.fixed()?) };
        parts.end(id)
    };
    parse(KeyParser::of(key)).ok_or_else(|| malformed_key(key))
}
