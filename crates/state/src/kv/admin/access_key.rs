//! Access keys, their index by user, and the master key (only in the directory).

use crate::{
    Fatal, added,
    kv::{Record, RecordKey, RecordKind, get, key::KeyParser, malformed_key},
};
use kvstore::Read;
use model::{AccessKeyId, AccountName, Sealed, UserName};
use serde::{Deserialize, Serialize};

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct AccessKeyRecord {
    pub(crate) user: UserName,
    pub(crate) secret: Sealed,
    pub(crate) created: u64,
    pub(crate) enabled: bool,
    pub(crate) policy: Option<String>,
    /// Added in format 2.
    #[serde(skip)]
    pub(crate) by_user: UserRestrictions,
}

/// The restrictions of a key that its user has set, and may therefore lift. All others are an operator's, also those
/// from before feature level 12.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct UserRestrictions {
    pub(crate) disabled: bool,
    pub(crate) policy: bool,
}

impl AccessKeyRecord {
    pub(crate) fn is_disabled_by_operator(&self) -> bool {
        !self.enabled && !self.by_user.disabled
    }

    pub(crate) fn has_policy_of_operator(&self) -> bool {
        self.policy.is_some() && !self.by_user.policy
    }
}

/// The master key, encrypted under each valid secret.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct MasterKey(pub(crate) Vec<Sealed>);

impl Record for AccessKeyRecord {
    const FORMAT: u8 = 2;

    fn encode(&self) -> postcard::Result<Vec<u8>> {
        added::encode(self, self.by_user)
    }

    fn read_rest<'a>(&mut self, format: u8, bytes: &'a [u8]) -> postcard::Result<&'a [u8]> {
        added::read_rest(&mut self.by_user, format, bytes)
    }
}

impl Record for MasterKey {}

pub(crate) fn master_key() -> RecordKey {
    RecordKey::new(RecordKind::MasterKey)
}

pub(crate) fn key(id: &AccessKeyId) -> RecordKey {
    RecordKey::new(RecordKind::AccessKey).name(id.as_str())
}

pub(crate) fn read(view: &dyn Read, id: &AccessKeyId) -> Result<Option<AccessKeyRecord>, Fatal> {
    get(view, key(id).as_bytes())
}

pub(crate) fn index() -> RecordKey {
    RecordKey::new(RecordKind::UserAccessKey)
}

pub(crate) fn user_prefix(user: &UserName) -> RecordKey {
    index().name(user.account().map_or("", AccountName::as_str)).name(user.user())
}

pub(crate) fn index_key(user: &UserName, id: &AccessKeyId) -> RecordKey {
    user_prefix(user).name(id.as_str())
}

/// The id in a key of the index.
pub(crate) fn parse_index_key(key: &[u8]) -> Result<AccessKeyId, Fatal> {
    let mut parts = KeyParser::of(key);
    let id = std::iter::from_fn(|| parts.name()).nth(2);
    id.and_then(|id| parts.end(id)?.parse().ok()).ok_or_else(|| malformed_key(key))
}
