//! Access keys, their index by user, and the master key (in the directory alone).

use super::{Key, Kind, Record, get, key::Parts, misshapen};
use crate::Fatal;
use model::{AccessKeyId, AccountName, Sealed, UserName};
use serde::{Deserialize, Serialize};
use store::Read;

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct AccessKey {
    pub(crate) user: UserName,
    pub(crate) secret: Sealed,
    pub(crate) created: u64,
    pub(crate) enabled: bool,
    pub(crate) policy: Option<String>,
}

/// The master key under each secret that opens it.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct MasterKey(pub(crate) Vec<Sealed>);

impl Record for AccessKey {}
impl Record for MasterKey {}

pub(crate) fn master() -> Key {
    Key::new(Kind::MasterKey)
}

pub(crate) fn key(id: &AccessKeyId) -> Key {
    Key::new(Kind::AccessKey).name(id.as_str())
}

pub(crate) fn read(view: &dyn Read, id: &AccessKeyId) -> Result<Option<AccessKey>, Fatal> {
    get(view, key(id).as_bytes())
}

pub(crate) fn index() -> Key {
    Key::new(Kind::UserAccessKey)
}

pub(crate) fn of_user(user: &UserName) -> Key {
    index().name(user.account().map_or("", AccountName::as_str)).name(user.user())
}

pub(crate) fn index_key(user: &UserName, id: &AccessKeyId) -> Key {
    of_user(user).name(id.as_str())
}

/// The id in a key of the index.
pub(crate) fn indexed(key: &[u8]) -> Result<AccessKeyId, Fatal> {
    let mut parts = Parts::of(key);
    let id = std::iter::from_fn(|| parts.name()).nth(2);
    id.and_then(|id| parts.end(id)?.parse().ok()).ok_or_else(|| misshapen(key))
}
