//! Writes under the quota of an account.

use super::{Command, ImportBody};
use model::{AccountName, PartitionId, Quota, Usage};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// A command that is rejected if it would exceed the quota of its container's account. The proposer reads
/// the account's record and its other containers, because they are in other partitions.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct WithinQuota {
    /// The account's quota.
    pub quota: Quota,
    /// The account's usage in all other partitions.
    pub elsewhere: Usage,
    pub command: Command,
}

/// What a partition tells the directory about the quotas of its accounts.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct MarkQuotas {
    /// The partition that has the records of the accounts.
    pub partition: PartitionId,
    /// The log index at which that partition was read. A mark from a later index stays.
    pub index: u64,
    /// Whether each account has a quota, or is about to get one.
    pub accounts: BTreeMap<AccountName, bool>,
    /// Whether every quota of the partition is marked after this command.
    pub completes: bool,
}

impl Command {
    /// The most that a write adds to its container's usage. `None` for other commands, which no quota
    /// rejects, even though removing a delete marker can bring an object back.
    pub fn growth(&self) -> Option<Usage> {
        let imported = |body: &ImportBody| match body {
            ImportBody::Content { size, .. } => *size,
            ImportBody::Bytes { bytes, .. } => bytes.len() as u64,
            ImportBody::Marker | ImportBody::Parts { .. } => 0,
        };
        let (bytes, objects) = match self {
            Self::Commit(command) => (command.size, 1),
            Self::StoreObject(command) => (command.size, 1),
            Self::StorePart(command) => (command.size, 0),
            Self::CompleteUpload(_) | Self::MakeCurrent(_) => (0, 1),
            Self::ImportVersion(command) => (imported(&command.body), 1),
            Self::ImportObject(command) => (imported(&command.body), 1),
            Self::SyncObject(command) => {
                (imported(command.body().filter(|body| **body != ImportBody::Marker)?), 1)
            }
            Self::WithinQuota(within) => return within.command.growth(),
            _ => return None,
        };
        Some(Usage { bytes, objects })
    }
}
