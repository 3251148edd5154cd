//! Small contents that wait for a pack, by their numbers.

use super::{Key, Kind, Record, between, key::Parts, misshapen, partition::SmallCounters};
use crate::{Fatal, Reserved};
use model::{ContainerId, ObjectName, SmallBytes, Version};
use serde::{Deserialize, Serialize};
use store::Read;

/// The bytes that a content counts for at least: its records and names take room too.
pub(crate) const MIN_WEIGHT: u64 = 1024;

#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct Waiting {
    pub(crate) container: ContainerId,
    pub(crate) object: ObjectName,
    pub(crate) version: Version,
    /// Log time at which it was written.
    pub(crate) since: u64,
    pub(crate) reserved: Option<Reserved>,
    /// The length of `bytes`.
    pub(crate) size: usize,
    /// The end of the value. Only this module's functions read it, which do not copy it.
    #[serde(skip)]
    pub(crate) bytes: SmallBytes,
}

impl Record for Waiting {
    fn encode(&self) -> postcard::Result<Vec<u8>> {
        Ok([&postcard::to_extend(self, vec![1])?[..], &self.bytes[..]].concat())
    }

    fn read_rest<'a>(&mut self, _format: u8, bytes: &'a [u8]) -> postcard::Result<&'a [u8]> {
        bytes.get(self.size..).ok_or(postcard::Error::DeserializeUnexpectedEnd)
    }
}

pub(crate) fn key(number: u64) -> Key {
    Key::new(Kind::Waiting).u64(number)
}

pub(crate) fn read(view: &dyn Read, number: u64) -> Result<Option<Waiting>, Fatal> {
    let key = key(number);
    view.get(key.as_bytes())?.map(|value| decode(key.as_bytes(), value)).transpose()
}

/// The records with higher numbers. The counters spare the store most steps over removed ones.
pub(crate) fn after<'a>(
    view: &'a dyn Read,
    counters: &SmallCounters,
    number: u64,
) -> impl Iterator<Item = Result<(u64, Waiting), Fatal>> + use<'a> {
    let first = key(counters.lowest_waiting.max(number.saturating_add(1)));
    let pairs = (counters.waiting > 0).then(|| between(view, &first, &Key::new(Kind::Waiting)));
    pairs.into_iter().flatten().map(|pair| {
        let (key, value) = pair?;
        Ok((Parts::of(&key).u64().ok_or_else(|| misshapen(&key))?, decode(&key, value)?))
    })
}

fn decode(key: &[u8], value: Vec<u8>) -> Result<Waiting, Fatal> {
    let record: Waiting = super::decode(key, &value)?;
    let SmallBytes(value) = SmallBytes(value.into());
    Ok(Waiting { bytes: value.slice(value.len() - record.size..).into(), ..record })
}
