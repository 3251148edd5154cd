//! Access keys and the master key.

use super::cursor::key_after;
use crate::{
    Failure,
    kv::{
        self, RecordKind,
        admin::access_key,
        key::RecordKey,
        objects::{metadata, version},
    },
};
use kvstore::Read;
use model::{
    AccessKey, AccessKeyId, ContainerId, Encryption, ObjectName, Sealed, UserName, Version,
};
use std::ops::Bound;

/// Maximum number of keys in a page: 5 MiB if all have the longest policy.
const MAX_PAGE_KEYS: usize = 256;

/// The encrypted copies of the master key; empty before it is created.
pub fn master_key(view: &dyn Read) -> Result<Vec<Sealed>, Failure> {
    let found: Option<access_key::MasterKey> = kv::get(view, access_key::master_key().as_bytes())?;
    Ok(found.unwrap_or_default().0)
}

/// An access key with its encrypted secret.
pub fn find_access_key(
    view: &dyn Read,
    id: &AccessKeyId,
) -> Result<Option<(AccessKey, Sealed)>, Failure> {
    let Some(record) = access_key::read(view, id)? else { return Ok(None) };
    let last_use = kv::get::<access_key::KeyUse>(view, access_key::use_key(id).as_bytes())?;
    let key = AccessKey {
        id: id.clone(),
        user: record.user,
        created: record.created.as_micros(),
        enabled: record.enabled,
        policy: record.policy,
        expires: record.expiry.map(|expiry| expiry.at),
        is_created_by_user: record.is_created_by_user,
        is_admin: record.is_admin,
        last_used: last_use.map(|last_use| last_use.seconds),
    };
    Ok(Some((key, record.secret)))
}

/// A page of the keys of one user or of all users, sorted by user and id, and whether there are more.
pub fn list_access_keys(
    view: &dyn Read,
    user: Option<&UserName>,
    after: Option<&AccessKey>,
) -> Result<(Vec<AccessKey>, bool), Failure> {
    let prefix = match user {
        Some(user) => access_key::user_prefix(user),
        None => access_key::index(),
    };
    let from = match after {
        Some(after) => {
            // A cursor never leads to the keys of another user.
            let user = user.unwrap_or(&after.user);
            key_after(access_key::index_key(user, &after.id))
        }
        None => prefix.clone(),
    };
    let mut keys = Vec::new();
    for pair in kv::between(view, &from, &prefix) {
        if keys.len() == MAX_PAGE_KEYS {
            return Ok((keys, true));
        }
        let (index_key, _) = pair?;
        let id = access_key::parse_index_key(&index_key)?;
        if let Some((details, _secret)) = find_access_key(view, &id)? {
            keys.push(details);
        }
    }
    Ok((keys, false))
}

/// A version with its encrypted data key.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct EncryptedVersion {
    /// The version's container.
    pub container: ContainerId,
    /// The name of its object.
    pub object: ObjectName,
    /// Its number.
    pub version: Version,
    /// Its sealed key.
    pub encryption: Encryption,
}

/// The encrypted versions among the `limit` records of metadata that follow the key `after`, which is empty at first.
/// Also returns the key after which the next page starts, unless this is the last.
pub fn encrypted_versions(
    view: &dyn Read,
    after: &[u8],
    limit: usize,
) -> Result<(Vec<EncryptedVersion>, Option<Vec<u8>>), Failure> {
    let all = RecordKey::new(RecordKind::ObjectProperties);
    let (from, end) = (after.max(all.as_bytes()), all.clone().successor());
    let mut versions = Vec::new();
    for (count, pair) in (1..).zip(view.range(Bound::Excluded(from), Bound::Excluded(&end), false))
    {
        let (key, value) = pair?;
        if let Some(encryption) = metadata::decode_access(&key, &value)?.encryption {
            // The key differs from that of the version's record only in its kind.
            let (container, object, version) = version::parse(&key)?;
            versions.push(EncryptedVersion { container, object, version, encryption });
        }
        if count >= limit {
            return Ok((versions, Some(key)));
        }
    }
    Ok((versions, None))
}
