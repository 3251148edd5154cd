//! Users (only in the directory): first those of no account, then account by account.

use crate::{
    Date, Fatal,
    kv::{Record, RecordKey, RecordKind, key::KeyParser, malformed_key},
};
use model::{AccountName, KeyHash, Role, UserName};
use serde::{Deserialize, Serialize};

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct UserRecord {
    pub(crate) role: Role,
    pub(crate) key_hash: KeyHash,
    /// Log index of the last change of role or key.
    pub(crate) revision: u64,
    pub(crate) created: Date,
    pub(crate) changed: Date,
}

impl Record for UserRecord {}

pub(crate) fn all() -> RecordKey {
    RecordKey::new(RecordKind::User)
}

/// The key prefix for the users of an account, or for those without one. No account has an empty name.
pub(crate) fn account_prefix(account: Option<&AccountName>) -> RecordKey {
    all().name(account.map_or("", AccountName::as_str))
}

pub(crate) fn key(name: &UserName) -> RecordKey {
    account_prefix(name.account()).name(name.user())
}

/// The key prefix of the index of an account's users, which ignores case.
pub(crate) fn index_prefix(account: Option<&AccountName>) -> RecordKey {
    RecordKey::new(RecordKind::UserIndex).name(account.map_or("", AccountName::as_str))
}

/// The key prefix in that index of the users whose names differ from `user` at most in case.
pub(crate) fn any_case(account: Option<&AccountName>, user: &str) -> RecordKey {
    index_prefix(account).name(&user.to_ascii_lowercase())
}

pub(crate) fn index_key(account: Option<&AccountName>, user: &str) -> RecordKey {
    any_case(account, user).name(user)
}

/// Parses the user's name from a key.
pub(crate) fn name(key: &[u8]) -> Result<UserName, Fatal> {
    let mut parts = KeyParser::of(key);
    let names = parts.name().and_then(|account| Some((account, parts.name()?)));
    let (account, user) =
        names.and_then(|names| parts.end(names)).ok_or_else(|| malformed_key(key))?;
    let account = match account.as_str() {
        "" => None,
        account => Some(account.parse().map_err(|_| malformed_key(key))?),
    };
    UserName::new(account, &user).map_err(|_| malformed_key(key))
}
