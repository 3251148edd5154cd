//! Access keys, their index by user, the IDs of deleted keys, and the master key (only in the directory).

use crate::{
    Fatal, LogTime, Reserved, added, codec,
    kv::{Record, RecordKey, RecordKind, get, key::KeyParser, malformed_key},
};
use kvstore::Read;
use model::{AccessKeyId, AccountName, Sealed, UserName};
use serde::{Deserialize, Serialize};

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct AccessKeyRecord {
    pub(crate) user: UserName,
    pub(crate) secret: Sealed,
    pub(crate) created: LogTime,
    pub(crate) enabled: bool,
    pub(crate) policy: Option<String>,
    /// Added in format 2.
    #[serde(skip)]
    pub(crate) by_user: UserRestrictions,
    /// Added in format 3.
    #[serde(skip)]
    pub(crate) expiry: Option<KeyExpiry>,
    /// Added in format 3.
    #[serde(skip)]
    pub(crate) is_created_by_user: bool,
    /// Added to format 3 at feature level 15.
    #[serde(skip)]
    pub(crate) is_admin: bool,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct KeyExpiry {
    /// In seconds since 1970. Only readers compare it with a clock.
    pub(crate) at: u64,
    /// Whether the key's user has set it, and may therefore lift it.
    pub(crate) is_by_user: bool,
}

/// The end of format 3.
type KeyExtension = (UserRestrictions, Option<KeyExpiry>, bool, added::AddedField<bool>);

/// The last recorded use of a key. A record of its own, so that a use changes nothing that mirrors compare.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct KeyUse {
    /// Since 1970.
    pub(crate) seconds: u64,
    pub(crate) reserved: Option<Reserved>,
}

/// Keeps the ID of a deleted key from users.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct DeletedKey {
    pub(crate) user: UserName,
    /// Whether that user deleted the key, and may therefore use the ID again.
    pub(crate) is_by_user: bool,
    /// Log index of the deletion.
    pub(crate) index: u64,
    pub(crate) reserved: Option<Reserved>,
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

    pub(crate) fn expiry_of_operator(&self) -> Option<u64> {
        self.expiry.filter(|expiry| !expiry.is_by_user).map(|expiry| expiry.at)
    }
}

/// The master key, encrypted under each valid secret.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct MasterKey(pub(crate) Vec<Sealed>);

impl Record for AccessKeyRecord {
    const FORMAT: u8 = 3;

    fn encode(&self) -> codec::Encoded {
        if self.expiry.is_none() && !self.is_created_by_user && !self.is_admin {
            return added::encode(self, self.by_user);
        }
        let extension: KeyExtension =
            (self.by_user, self.expiry, self.is_created_by_user, added::AddedField(self.is_admin));
        codec::in_format(3, &(self, extension))
    }

    fn read_rest<'a>(&mut self, format: u8, bytes: &'a [u8]) -> codec::Rest<'a> {
        if format < 3 {
            return added::read_rest(&mut self.by_user, format, bytes);
        }
        let (extension, rest) = postcard::take_from_bytes::<KeyExtension>(bytes)?;
        (self.by_user, self.expiry, self.is_created_by_user, added::AddedField(self.is_admin)) =
            extension;
        Ok(rest)
    }
}

impl Record for MasterKey {}
impl Record for KeyUse {}
impl Record for DeletedKey {}
impl Record for AccessKeyId {}

pub(crate) fn master_key() -> RecordKey {
    RecordKey::new(RecordKind::MasterKey)
}

pub(crate) fn key(id: &AccessKeyId) -> RecordKey {
    RecordKey::new(RecordKind::AccessKey).name(id.as_str())
}

pub(crate) fn read(view: &dyn Read, id: &AccessKeyId) -> Result<Option<AccessKeyRecord>, Fatal> {
    get(view, key(id).as_bytes())
}

pub(crate) fn use_key(id: &AccessKeyId) -> RecordKey {
    RecordKey::new(RecordKind::AccessKeyUse).name(id.as_str())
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

pub(crate) fn deleted_key(id: &AccessKeyId) -> RecordKey {
    RecordKey::new(RecordKind::DeletedKey).name(id.as_str())
}

/// The key prefix of the deleted keys of a user's account.
pub(crate) fn deleted_in_account(user: &UserName) -> RecordKey {
    RecordKey::new(RecordKind::DeletedKeyOrder).name(user.account().map_or("", AccountName::as_str))
}

pub(crate) fn deleted_order_key(id: &AccessKeyId, deleted: &DeletedKey) -> RecordKey {
    deleted_in_account(&deleted.user).u64(deleted.index).name(id.as_str())
}
