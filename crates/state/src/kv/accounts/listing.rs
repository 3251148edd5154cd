//! Containers as their account lists them.

use super::{Key, Kind, Record, key::Parts, misshapen};
use crate::{ContainerCounters, Fatal, Reserved};
use model::{AccountName, ContainerName};
use serde::{Deserialize, Serialize};

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Listed {
    pub(crate) counters: ContainerCounters,
    /// Absent in format 1.
    #[serde(skip)]
    pub(crate) created: Option<u64>,
}

impl Record for Listed {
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

/// Reads the rest of such a record.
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

pub(crate) fn all(account: &AccountName) -> Key {
    Key::new(Kind::Listed).name(account.as_str())
}

pub(crate) fn key(account: &AccountName, container: &ContainerName) -> Key {
    all(account).name(container.as_str())
}

/// The container's name.
pub(crate) fn name(key: &[u8]) -> Result<String, Fatal> {
    let mut parts = Parts::of(key);
    let name = parts.name().and_then(|_| parts.name());
    name.and_then(|name| parts.end(name)).ok_or_else(|| misshapen(key))
}
