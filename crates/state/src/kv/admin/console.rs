//! The console's logouts and share links (only in the directory).

use crate::{
    Reserved,
    kv::{Record, RecordKey, RecordKind},
};
use model::{
    AccountName, Hash, IdentityName,
    iam::{ConsoleLogin, ShareLink},
};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// The logins of a user or IAM role that have ended before their expiry.
#[derive(Default, Serialize, Deserialize)]
pub(crate) struct Logouts {
    /// Every login with this expiry or an earlier one has ended. It stands for the entries that did not fit.
    pub(crate) all_until: u64,
    /// The ids of the ended logins, by their expiry.
    pub(crate) by_expiry: BTreeMap<u64, Vec<Hash>>,
    pub(crate) reserved: Option<Reserved>,
}

#[derive(Serialize, Deserialize)]
pub(crate) struct ShareLinkRecord(pub(crate) ShareLink, pub(crate) Option<Reserved>);

impl Record for Logouts {}
impl Record for ShareLinkRecord {}

impl Logouts {
    pub(crate) fn contains(&self, login: &ConsoleLogin) -> bool {
        let ids = self.by_expiry.get(&login.expires);
        login.expires <= self.all_until || ids.is_some_and(|ids| ids.contains(&login.id))
    }
}

fn of_account(kind: RecordKind, principal: &IdentityName) -> RecordKey {
    RecordKey::new(kind).name(principal.account.as_ref().map_or("", AccountName::as_str))
}

fn of_principal(kind: RecordKind, principal: &IdentityName) -> RecordKey {
    of_account(kind, principal).u8(principal.kind as u8).name(&principal.name)
}

pub(crate) fn logouts_key(principal: &IdentityName) -> RecordKey {
    of_principal(RecordKind::Logouts, principal)
}

/// The key prefix of the links of all users and IAM roles in the account of `principal`.
pub(crate) fn links_of_account(principal: &IdentityName) -> RecordKey {
    of_account(RecordKind::ShareLink, principal)
}

pub(crate) fn links_of(principal: &IdentityName) -> RecordKey {
    of_principal(RecordKind::ShareLink, principal)
}

pub(crate) fn link_key(principal: &IdentityName, id: &str) -> RecordKey {
    links_of(principal).name(id)
}
