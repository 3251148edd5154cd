//! Which accounts have a quota (only in the directory). The limits themselves are properties of
//! the accounts, in other partitions.

use crate::{
    Fatal,
    kv::{self, Record, RecordKey, RecordKind, admin::recovery},
};
use kvstore::Read;
use model::{AccountName, PartitionId, Recovery};
use serde::{Deserialize, Serialize};

/// The greater of two marks counts, so the order of the fields matters.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(crate) struct QuotaMark {
    /// A log index of the account's partition.
    pub(crate) index: u64,
    pub(crate) has_quota: bool,
}

impl Record for QuotaMark {}

/// Says that all quotas of a partition are marked. That holds only in one generation, because a restore can pair the
/// directory with a newer partition.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct MarkedPartition {
    generation: u64,
}

impl Record for MarkedPartition {}

impl MarkedPartition {
    /// The record for the present generation.
    pub(crate) fn current(view: &dyn Read) -> Result<Self, Fatal> {
        let last: Option<Recovery> = kv::get(view, recovery::key().as_bytes())?;
        Ok(Self { generation: last.map_or(0, |recovery| recovery.era) })
    }
}

pub(crate) fn key(account: &AccountName) -> RecordKey {
    RecordKey::new(RecordKind::QuotaMark).name(account.as_str())
}

pub(crate) fn partition_key(partition: PartitionId) -> RecordKey {
    RecordKey::new(RecordKind::MarkedPartition).u32(partition.0)
}

pub(crate) fn read(view: &dyn Read, account: &AccountName) -> Result<QuotaMark, Fatal> {
    Ok(kv::get(view, key(account).as_bytes())?.unwrap_or_default())
}
