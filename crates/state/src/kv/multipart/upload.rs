//! Open uploads, in the order in which they are listed. A record never changes; the counters of an
//! upload are in its layout.

use super::{Key, Kind, Record, key::Parts, misshapen};
use crate::{Fatal, Reserved};
use model::{
    ContainerId, Description, Error, Lock, ObjectName, PolicyName, Protection, Subject, UploadId,
    UserName,
};
use serde::{Deserialize, Serialize};

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Upload {
    pub(crate) created: u64,
    pub(crate) initiator: Option<UserName>,
    pub(crate) policy: PolicyName,
    pub(crate) description: Description,
    pub(crate) protection: Protection,
    pub(crate) lock: Lock,
    pub(crate) reserved: Option<Reserved>,
}

impl Record for Upload {}

pub(crate) fn all(container: &ContainerId) -> Key {
    Key::new(Kind::Upload).bytes(&container.0)
}

pub(crate) fn key(container: &ContainerId, name: &str, id: &UploadId) -> Key {
    all(container).name(name).bytes(&id.0)
}

pub(crate) fn parse(key: &[u8]) -> Result<(ObjectName, UploadId), Fatal> {
    let mut parts = Parts::of(key);
    let entry = parts.fixed::<{ ContainerId::LEN }>().and_then(|_| {
        let entry = (parts.name()?.parse().ok()?, UploadId(parts.fixed()?));
        parts.end(entry)
    });
    entry.ok_or_else(|| misshapen(key))
}

/// The subject tells a missing upload from a missing object, which a condition may ask for.
pub(crate) fn missing(name: &ObjectName, id: &UploadId) -> Error {
    Error::not_found(Subject::Request, format!("object {name} has no open upload {id}"))
}
