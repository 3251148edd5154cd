//! Containers as their account lists them.

use crate::{
    ContainerCounters, Fatal, Reserved,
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

    fn encode(&self) -> postcard::Result<Vec<u8>> {
        encode_dated(self, self.created)
    }

    fn read_rest<'a>(&mut self, format: u8, bytes: &'a [u8]) -> postcard::Result<&'a [u8]> {
        read_date(&mut self.created, format, bytes)
    }
}

/// The value of a record whose format 2 adds the time of a container's creation.
pub(super) fn encode_dated(
    record: &impl Serialize,
    created: Option<u64>,
) -> postcard::Result<Vec<u8>> {
    match created {
        Some(created) => postcard::to_extend(&(record, created, None::<Reserved>), vec![2]),
        None => postcard::to_extend(record, vec![1]),
    }
}

/// Reads the creation time that [`encode_dated`] wrote, and returns the remaining bytes.
pub(super) fn read_date<'a>(
    created: &mut Option<u64>,
    format: u8,
    bytes: &'a [u8],
) -> postcard::Result<&'a [u8]> {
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
