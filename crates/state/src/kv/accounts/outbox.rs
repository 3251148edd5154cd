//! Container states that await delivery to their accounts, by the log index of the change. Only a
//! container's latest state matters: a pointer locates it, and the next state replaces it.

use super::listing;
use crate::{
    ContainerCounters, codec,
    kv::{Record, RecordKey, RecordKind},
};
use model::{AccountName, ContainerId, ContainerName};
use serde::{Deserialize, Serialize};

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct OutboxEntry {
    pub(crate) account: AccountName,
    pub(crate) container: ContainerName,
    pub(crate) counters: Option<ContainerCounters>,
    /// Absent in format 1.
    #[serde(skip)]
    pub(crate) created: Option<u64>,
}

/// The log index of a container's state.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct OutboxPointer(pub(crate) u64);

impl Record for OutboxEntry {
    const FORMAT: u8 = 2;

    fn encode(&self) -> codec::Encoded {
        listing::encode_dated(self, self.created)
    }

    fn read_rest<'a>(&mut self, format: u8, bytes: &'a [u8]) -> codec::Rest<'a> {
        listing::read_date(&mut self.created, format, bytes)
    }
}

impl Record for OutboxPointer {}

pub(crate) fn all() -> RecordKey {
    RecordKey::new(RecordKind::Outbox)
}

pub(crate) fn key(index: u64) -> RecordKey {
    all().u64(index)
}

pub(crate) fn pointer_key(container: &ContainerId) -> RecordKey {
    RecordKey::new(RecordKind::OutboxPointer).bytes(&container.0)
}
