//! Access keys and the master key.

use crate::{
    Failure,
    kv::{self, admin::access_key},
};
use kvstore::Read;
use model::{AccessKey, AccessKeyDetails, AccessKeyId, Sealed, UserName};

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
) -> Result<Option<(AccessKeyDetails, Sealed)>, Failure> {
    Ok(access_key::read(view, id)?.map(|record| {
        let access_key::AccessKeyRecord { user, secret, created, enabled, policy, .. } = record;
        let mut details =
            AccessKeyDetails::new(AccessKey { id: id.clone(), user, created, enabled, policy });
        details.expires = record.expiry.map(|expiry| expiry.at);
        details.is_created_by_user = record.is_created_by_user;
        (details, secret)
    }))
}

/// A page of the keys of one user or of all users, sorted by user and id, and whether there are more.
pub fn list_access_keys(
    view: &dyn Read,
    user: Option<&UserName>,
    after: Option<&AccessKey>,
) -> Result<(Vec<AccessKeyDetails>, bool), Failure> {
    let within = user.map_or_else(access_key::index, access_key::user_prefix);
    // A cursor never leads to the keys of another user.
    let after = after.map(|key| access_key::index_key(user.unwrap_or(&key.user), &key.id).u8(0));
    let mut keys = Vec::new();
    for pair in kv::between(view, after.as_ref().unwrap_or(&within), &within) {
        if keys.len() == MAX_PAGE_KEYS {
            return Ok((keys, true));
        }
        keys.extend(
            find_access_key(view, &access_key::parse_index_key(&pair?.0)?)?.map(|(key, _)| key),
        );
    }
    Ok((keys, false))
}
