//! Accounts and their totals. Properties are stored separately, because every container report
//! rewrites this record.

use crate::{
    ContainerCounters, Date,
    kv::{Record, RecordKey, RecordKind},
    txn::Txn,
};
use model::{AccountName, ContainerName};
use serde::{Deserialize, Serialize};

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct AccountRecord {
    pub(crate) created: Date,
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
        self.containers = self.containers.saturating_add(1);
        self.objects = self.objects.saturating_add(counters.objects);
        self.bytes = self.bytes.saturating_add(counters.bytes);
        self.live_objects = self.live_objects.saturating_add(counters.live_objects);
        self.live_bytes = self.live_bytes.saturating_add(counters.live_bytes);
    }

    /// Subtracts one container from the totals.
    pub(crate) fn remove(&mut self, txn: &mut Txn, counters: &ContainerCounters) {
        txn.decrease("account.containers", &mut self.containers, 1);
        txn.decrease("account.objects", &mut self.objects, counters.objects);
        txn.decrease("account.bytes", &mut self.bytes, counters.bytes);
        txn.decrease("account.live_objects", &mut self.live_objects, counters.live_objects);
        txn.decrease("account.live_bytes", &mut self.live_bytes, counters.live_bytes);
    }
}

impl Record for AccountRecord {}

pub(crate) fn key(account: &AccountName) -> RecordKey {
    RecordKey::new(RecordKind::Account).name(account.as_str())
}
