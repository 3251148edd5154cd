//! Inline data that is not packed yet, by sequence number.

use crate::{
    Fatal, LogTime, Reserved, codec,
    kv::{
        Record, RecordKey, RecordKind, between, key::KeyParser, malformed_key,
        partition::SmallCounters,
    },
};
use kvstore::Read;
use model::{ContainerId, ObjectName, SmallBytes, Version};
use serde::{Deserialize, Serialize};

/// The minimum size that an object counts as, because its records and names need space too.
pub(crate) const MIN_WEIGHT: u64 = 1024;

#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct InlineRecord {
    pub(crate) container: ContainerId,
    pub(crate) object: ObjectName,
    pub(crate) version: Version,
    /// Log time at which it was written.
    pub(crate) since: LogTime,
    pub(crate) reserved: Option<Reserved>,
    /// The length of `bytes`.
    pub(crate) size: usize,
    /// The end of the value. Only this module's functions fill it in, without copying.
    #[serde(skip)]
    pub(crate) bytes: SmallBytes,
}

impl Record for InlineRecord {
    fn encode(&self) -> codec::Encoded {
        Ok([&codec::in_format(1, self)?[..], &self.bytes[..]].concat())
    }

    fn read_rest<'a>(&mut self, _format: u8, bytes: &'a [u8]) -> codec::Rest<'a> {
        codec::skip(bytes, self.size)
    }
}

pub(crate) fn key(number: u64) -> RecordKey {
    RecordKey::new(RecordKind::Waiting).u64(number)
}

pub(crate) fn read(view: &dyn Read, number: u64) -> Result<Option<InlineRecord>, Fatal> {
    let key = key(number);
    view.get(key.as_bytes())?.map(|value| decode(key.as_bytes(), value)).transpose()
}

/// The records after `number`. The counters let the scan skip most tombstones.
pub(crate) fn after<'a>(
    view: &'a dyn Read,
    counters: &SmallCounters,
    number: u64,
) -> impl Iterator<Item = Result<(u64, InlineRecord), Fatal>> + use<'a> {
    let first = key(counters.lowest_unpacked.max(number.saturating_add(1)));
    let pairs = (counters.unpacked > 0)
        .then(|| between(view, &first, &RecordKey::new(RecordKind::Waiting)));
    pairs.into_iter().flatten().map(|pair| {
        let (key, value) = pair?;
        Ok((KeyParser::of(&key).u64().ok_or_else(|| malformed_key(&key))?, decode(&key, value)?))
    })
}

fn decode(key: &[u8], value: Vec<u8>) -> Result<InlineRecord, Fatal> {
    let record: InlineRecord = crate::kv::decode(key, &value)?;
    let SmallBytes(value) = SmallBytes(value.into());
    Ok(InlineRecord { bytes: value.slice(value.len() - record.size..).into(), ..record })
}
