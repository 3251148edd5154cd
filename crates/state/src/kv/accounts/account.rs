//! Accounts and their totals. Properties are stored separately, because every container report
//! rewrites this record.

use crate::{
    ContainerCounters,
    kv::{Record, RecordKey, RecordKind},
};
use model::{AccountName, ContainerName};
use serde::{Deserialize, Serialize};

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct AccountRecord {
    pub(crate) created: u64,
    pub(crate) totals: AccountTotals,
    /// A recomputation of the totals, if one is in progress.
    pub(crate) refresh: Option<PartialTotals>,
}

/// Partial totals over the containers up to `upto`. Changes to those containers during the refresh are
/// applied here too, so that the final totals are correct.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct PartialTotals {
    pub(crate) upto: ContainerName,
    pub(crate) totals: AccountTotals,
}

/// Totals of the counters that containers reported.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct AccountTotals {
    pub(crate) containers: u64,
    pub(crate) objects: u64,
    pub(crate) bytes: u64,
    pub(crate) live_objects: u64,
    pub(crate) live_bytes: u64,
}

impl AccountTotals {
    /// Adds one container to the totals.
    pub(crate) fn add(&mut self, counters: &ContainerCounters) {
        self.apply(counters, u64::saturating_add);
    }

    /// Subtracts one container from the totals.
    pub(crate) fn remove(&mut self, counters: &ContainerCounters) {
        self.apply(counters, u64::saturating_sub);
    }

    fn apply(&mut self, counters: &ContainerCounters, change: fn(u64, u64) -> u64) {
        let ContainerCounters { objects, bytes, live_objects, live_bytes, modified: _ } = counters;
        self.containers = change(self.containers, 1);
        self.objects = change(self.objects, *objects);
        self.bytes = change(self.bytes, *bytes);
        self.live_objects = change(self.live_objects, *live_objects);
        self.live_bytes = change(self.live_bytes, *live_bytes);
    }
}

impl Record for AccountRecord {}

pub(crate) fn key(account: &AccountName) -> RecordKey {
    RecordKey::new(RecordKind::Account).name(account.as_str())
}
