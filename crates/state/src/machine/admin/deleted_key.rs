//! Keeps the IDs of deleted access keys from users. Clients and declarations may still name such an ID.

use crate::{
    Fatal,
    error::ApplyError,
    kv::{
        self,
        admin::access_key::{self, DeletedKey},
    },
    machine::ApplyContext,
    reason::Reason,
};
use model::{AccessKeyId, UserName, level};

/// The number of deleted IDs that are kept for each account.
const MAX_DELETED_KEYS: usize = 1000;

/// Records the deletion of some keys of a user, and forgets the oldest IDs of the account.
pub(super) fn record(
    cx: &mut ApplyContext,
    user: &UserName,
    ids: &[AccessKeyId],
    is_by_user: bool,
) -> Result<(), Fatal> {
    if cx.partition.feature_level < level::KEY_EXPIRY {
        return Ok(());
    }
    let deleted = DeletedKey { user: user.clone(), is_by_user, index: cx.index, reserved: None };
    for id in ids {
        kv::put(&mut cx.txn, access_key::deleted_key(id), &deleted)?;
        kv::put(&mut cx.txn, access_key::deleted_order_key(id, &deleted), id)?;
    }
    let kept: Vec<_> =
        kv::scan(&cx.txn, &access_key::deleted_in_account(user)).collect::<Result<_, _>>()?;
    let excess = kept.len().saturating_sub(MAX_DELETED_KEYS);
    for (key, value) in kept.into_iter().take(excess) {
        let id = kv::decode(&key, &value)?;
        cx.txn.delete(access_key::deleted_key(&id).into_bytes());
        cx.txn.delete(key);
    }
    Ok(())
}

/// Frees an ID for a new key. An operator gets any ID, and a user only that of a key which the user deleted.
pub(super) fn reuse(
    cx: &mut ApplyContext,
    id: &AccessKeyId,
    acting_user: Option<&UserName>,
) -> Result<(), ApplyError> {
    let key = access_key::deleted_key(id);
    let Some(deleted) = kv::get::<DeletedKey>(&cx.txn, key.as_bytes())? else { return Ok(()) };
    let may_reuse = acting_user.is_none_or(|user| deleted.is_by_user && deleted.user == *user);
    if !may_reuse {
        return Err(Reason::AccessKeyIdReserved { key: id.clone() }.into());
    }
    cx.txn.delete(key.into_bytes());
    cx.txn.delete(access_key::deleted_order_key(id, &deleted).into_bytes());
    Ok(())
}
