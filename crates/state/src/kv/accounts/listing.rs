//! Containers as their account lists them.

use crate::{
    ContainerCounters, Fatal, Reserved, codec,
    kv::{Record, RecordKey, RecordKind, key::KeyParser, malformed_key},
};
use model::{AccountName, ContainerName};
use serde::{Deserialize, Serialize};

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct ListedContainer {
    pub(crate) counters: ContainerCounters,
    /// Absent in format 1.
    #[serde(skip)]
    pub(crate) created: Option<u64>,
}

impl Record for ListedContainer {
    const FORMAT: u8 = 2;

    fn encode(&self) -> codec::Encoded {
        encode_dated(self, self.created)
    }

    fn read_rest<'a>(&mut self, format: u8, bytes: &'a [u8]) -> codec::Rest<'a> {
        read_date(&mut self.created, format, bytes)
    }
}

/// The value of a record whose format 2 adds the time of a container's creation.
pub(super) fn encode_dated(record: &impl Serialize, created: Option<u64>) -> codec::Encoded {
    match created {
        Some(created) => codec::in_format(2, &(record, created, None::<Reserved>)),
        None => codec::in_format(1, record),
    }
}

/// Reads the creation time that [`encode_dated`] wrote, and returns the remaining bytes.
pub(super) fn read_date<'a>(
    created: &mut Option<u64>,
    format: u8,
    bytes: &'a [u8],
) -> codec::Rest<'a> {
    if format == 1 {
        return Ok(bytes);
    }
    let ((time, _), rest) = postcard::take_from_bytes::<(_, Option<Reserved>)>(bytes)?;
    *created = Some(time);
    Ok(rest)
}

pub(crate) fn all(account: &AccountName) -> RecordKey {
    RecordKey::new(RecordKind::Listed).name(account.as_str())
}

pub(crate) fn key(account: &AccountName, container: &ContainerName) -> RecordKey {
    all(account).name(container.as_str())
}

/// Parses the container's name from a key.
pub(crate) fn name(key: &[u8]) -> Result<String, Fatal> {
    let mut parts = KeyParser::of(key);
    let name = parts.name().and_then(|_| parts.name());
    name.and_then(|name| parts.end(name)).ok_or_else(|| malformed_key(key))
}
