//! The console's logouts and share links (only in the directory).

use crate::{
    Reserved,
    kv::{Record, RecordKey, RecordKind},
};
use model::{
    AccessKeyId, AccountName, Hash, IdentityName,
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

#[derive(Default, Serialize, Deserialize)]
pub(crate) struct ShareLinkCount(pub(crate) u64);

/// An entry of the index by expiry: the link's principal and id.
#[derive(Serialize, Deserialize)]
pub(crate) struct ShareLinkExpiry(pub(crate) IdentityName, pub(crate) AccessKeyId);

impl Record for Logouts {}
impl Record for ShareLinkCount {}
impl Record for ShareLinkExpiry {}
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

/// The keys of the counts of `principal`, and of its account.
pub(crate) fn count_keys(principal: &IdentityName) -> [RecordKey; 2] {
    let kind = RecordKind::ShareLinkCount;
    [of_principal(kind, principal), of_account(kind, principal)]
}

/// The key prefix of the links that expire in one second, in the account of `principal`.
pub(crate) fn expiring_at(principal: &IdentityName, second: u64) -> RecordKey {
    of_account(RecordKind::ShareLinkExpiry, principal).u64(second)
}

pub(crate) fn expiry_key(link: &ShareLink) -> RecordKey {
    let principal = &link.principal;
    let key = expiring_at(principal, link.expires);
    key.u8(principal.kind as u8).name(&principal.name).name(link.id.as_str())
}

pub(crate) fn links_of(principal: &IdentityName) -> RecordKey {
    of_principal(RecordKind::ShareLink, principal)
}

pub(crate) fn link_key(principal: &IdentityName, id: &str) -> RecordKey {
    links_of(principal).name(id)
}
