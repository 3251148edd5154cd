//! Reserves the IDs of deleted access keys, so that other users cannot take them. Clients and declarations may still
//! name such an ID.

use super::KeyActor;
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
use model::{AccessKeyId, UserName};

/// The number of deleted IDs that are kept for each account.
const MAX_DELETED_KEYS: usize = 1000;

/// Records the deletion of some keys of a user, and forgets the oldest IDs of the account.
pub(super) fn record(
    cx: &mut ApplyContext,
    user: &UserName,
    ids: &[AccessKeyId],
    actor: KeyActor,
) -> Result<(), Fatal> {
    if !cx.features().reserves_key_ids() {
        return Ok(());
    }
    let is_by_user = actor == KeyActor::User;
    let deleted = DeletedKey { user: user.clone(), is_by_user, index: cx.index, reserved: None };
    for id in ids {
        kv::put(&mut cx.txn, access_key::deleted_key(id), &deleted)?;
        kv::put(&mut cx.txn, access_key::deleted_order_key(id, &deleted), id)?;
    }
    forget_oldest(cx, user)
}

/// Leaves at most [`MAX_DELETED_KEYS`] IDs in the user's account.
fn forget_oldest(cx: &mut ApplyContext, user: &UserName) -> Result<(), Fatal> {
    let oldest_first: Vec<_> =
        kv::scan(&cx.txn, &access_key::deleted_in_account(user)).collect::<Result<_, _>>()?;
    let excess = oldest_first.len().saturating_sub(MAX_DELETED_KEYS);
    for (key, value) in oldest_first.into_iter().take(excess) {
        let id = kv::decode(&key, &value)?;
        cx.txn.delete(access_key::deleted_key(&id).into_bytes());
        cx.txn.delete(key);
    }
    Ok(())
}

/// Frees an ID for a new key of `user`. An operator gets any ID, and users only those of keys that they deleted
/// themselves.
pub(super) fn reuse(
    cx: &mut ApplyContext,
    id: &AccessKeyId,
    user: &UserName,
    actor: KeyActor,
) -> Result<(), ApplyError> {
    let key = access_key::deleted_key(id);
    let Some(deleted) = kv::get::<DeletedKey>(&cx.txn, key.as_bytes())? else { return Ok(()) };
    let may_reuse = match actor {
        KeyActor::Operator => true,
        KeyActor::User => deleted.is_by_user && deleted.user == *user,
    };
    if !may_reuse {
        return Err(Reason::AccessKeyIdReserved { key: id.clone() }.into());
    }
    cx.txn.delete(key.into_bytes());
    cx.txn.delete(access_key::deleted_order_key(id, &deleted).into_bytes());
    Ok(())
}
