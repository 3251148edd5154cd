//! The suspensions of users and accounts (only in the directory).

use crate::{
    Fatal, Reserved,
    kv::{self, Record, RecordKey, RecordKind},
};
use kvstore::Read;
use model::{AccountName, Suspension, UserName};
use serde::{Deserialize, Serialize};

/// The record stays when a suspension is lifted, so that the tokens and sessions from before it stay invalid.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct SuspensionRecord {
    pub(crate) is_suspended: bool,
    /// The number of suspensions so far.
    pub(crate) count: u64,
    /// Log index of the last suspension.
    pub(crate) index: u64,
    pub(crate) reserved: Option<Reserved>,
}

impl Record for SuspensionRecord {}

/// The combined effect of the records of a user or IAM role and of its account.
pub(crate) struct SuspensionEffect {
    pub(crate) suspension: Option<Suspension>,
    /// The lowest valid credential generation.
    pub(crate) credential_generation: u64,
    /// Adds to the identity's session generation.
    pub(crate) session_generations: u64,
}

pub(crate) fn accounts() -> RecordKey {
    RecordKey::new(RecordKind::Suspension).u8(0)
}

pub(crate) fn account_key(account: &AccountName) -> RecordKey {
    accounts().name(account.as_str())
}

pub(crate) fn user_key(user: &UserName) -> RecordKey {
    let account = user.account().map_or("", AccountName::as_str);
    RecordKey::new(RecordKind::Suspension).u8(1).name(account).name(user.user())
}

pub(crate) fn grants_key(account: &AccountName) -> RecordKey {
    RecordKey::new(RecordKind::Suspension).u8(2).name(account.as_str())
}

/// Parses the account's name from a key.
pub(crate) fn account_name(key: &[u8]) -> Result<AccountName, Fatal> {
    let mut parts = kv::key::KeyParser::of(key);
    let name = parts.fixed::<1>().and_then(|_| parts.name());
    name.and_then(|name| parts.end(name)?.parse().ok()).ok_or_else(|| kv::malformed_key(key))
}

pub(crate) fn read(view: &dyn Read, key: &RecordKey) -> Result<SuspensionRecord, Fatal> {
    Ok(kv::get(view, key.as_bytes())?.unwrap_or_default())
}

/// The effect on a user, or without one on the IAM roles of the account.
pub(crate) fn effect(
    view: &dyn Read,
    account: Option<&AccountName>,
    user: Option<&UserName>,
) -> Result<SuspensionEffect, Fatal> {
    let read_any = |key: Option<RecordKey>| match key {
        Some(key) => read(view, &key),
        None => Ok(SuspensionRecord::default()),
    };
    let of_user = read_any(user.map(user_key))?;
    let of_account = read_any(account.map(account_key))?;
    let suspension = if of_user.is_suspended {
        Some(Suspension::User)
    } else {
        of_account.is_suspended.then_some(Suspension::Account)
    };
    Ok(SuspensionEffect {
        suspension,
        credential_generation: of_user.index.max(of_account.index),
        session_generations: of_user.count.saturating_add(of_account.count),
    })
}
