//! Open uploads, in the order in which they are listed. Only the writers in a record change; the counters of an
//! upload are in its layout.

use crate::{
    Date, Fatal,
    kv::{Record, RecordKey, RecordKind, key::KeyParser, malformed_key},
    reason::Reason,
};
use model::{
    Authorship, ContainerId, Description, Lock, ObjectName, PolicyName, Protection, UploadId,
    UserName,
};
use serde::{Deserialize, Serialize};

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct UploadRecord {
    pub(crate) created: Date,
    pub(crate) initiator: Option<UserName>,
    pub(crate) policy: PolicyName,
    pub(crate) description: Description,
    pub(crate) protection: Protection,
    pub(crate) lock: Lock,
    /// The creator, and as the change in place the last other writer.
    #[serde(with = "crate::added")]
    pub(crate) writers: Option<Authorship>,
}

impl Record for UploadRecord {}

pub(crate) fn all(container: &ContainerId) -> RecordKey {
    RecordKey::new(RecordKind::Upload).bytes(&container.0)
}

pub(crate) fn key(container: &ContainerId, name: &str, id: &UploadId) -> RecordKey {
    all(container).name(name).bytes(&id.0)
}

pub(crate) fn parse(key: &[u8]) -> Result<(ObjectName, UploadId), Fatal> {
    let mut parts = KeyParser::of(key);
    let entry = parts.fixed::<{ ContainerId::LEN }>().and_then(|_| {
        let entry = (parts.name()?.parse().ok()?, UploadId(parts.fixed()?));
        parts.end(entry)
    });
    entry.ok_or_else(|| malformed_key(key))
}

/// The reason for a missing upload. Its subject distinguishes it from a missing object, which a condition can cause.
pub(crate) fn missing(name: &ObjectName, id: &UploadId) -> Reason {
    Reason::NoSuchUpload { object: name.clone(), upload: *id }
}
