//! Users, and the suspensions of users and accounts.

use super::{MAX_PAGE_ENTRIES, cursor::key_after};
use crate::{
    Failure, Fatal,
    kv::{
        self,
        admin::{
            suspension,
            user::{self, UserRecord},
        },
    },
};
use kvstore::Read;
use model::{AccountName, KeyHash, Suspension, User, UserName};
use std::ops::Bound;

/// A user and the hash of its key, if there is such a user.
pub fn find_user(view: &dyn Read, name: &UserName) -> Result<Option<(User, KeyHash)>, Failure> {
    let record: Option<UserRecord> = kv::get(view, user::key(name).as_bytes())?;
    let Some(record) = record else { return Ok(None) };
    Ok(Some((to_model(view, name.clone(), &record)?, record.key_hash)))
}

/// Up to `limit` (and at most 10,000) users after `after`, of one account or of all, and whether there are more. Users
/// without an account come first, then the others by account and name.
pub fn list_users(
    view: &dyn Read,
    account: Option<&AccountName>,
    after: Option<&UserName>,
    limit: u32,
) -> Result<(Vec<User>, bool), Failure> {
    let within = match account {
        Some(account) => user::account_prefix(Some(account)),
        None => user::all(),
    };
    let from = match after {
        Some(after) => user::key(after).successor(),
        None => within.clone().into_bytes(),
    };
    let end = within.clone().successor();
    // A cursor never leads to the users of another account.
    let from = from.clamp(within.into_bytes(), end.clone());
    let mut users = Vec::new();
    for pair in view.range(Bound::Included(&from), Bound::Excluded(&end), false) {
        let (key, value) = pair?;
        if users.len() as u32 >= limit.min(MAX_PAGE_ENTRIES) {
            return Ok((users, true));
        }
        let record: UserRecord = kv::decode(&key, &value)?;
        users.push(to_model(view, user::name(&key)?, &record)?);
    }
    Ok((users, false))
}

fn to_model(view: &dyn Read, name: UserName, record: &UserRecord) -> Result<User, Fatal> {
    let UserRecord { role, revision, created, changed, .. } = *record;
    // A suspension ends the user's tokens, as a new key does.
    let effect = suspension::effect(view, name.account(), Some(&name))?;
    Ok(User {
        name,
        role,
        revision: revision.max(effect.credential_generation),
        created: created.as_micros(),
        changed: changed.as_micros(),
        suspension: effect.suspension,
    })
}

/// Why a user is locked out, if it is.
pub fn user_suspension(view: &dyn Read, name: &UserName) -> Result<Option<Suspension>, Failure> {
    Ok(suspension::effect(view, name.account(), Some(name))?.suspension)
}

/// Whether an account is suspended.
pub fn is_account_suspended(view: &dyn Read, account: &AccountName) -> Result<bool, Failure> {
    Ok(suspension::read(view, &suspension::account_key(account))?.is_suspended)
}

/// Whether an account has the name of a deleted one, and may not use what other accounts have granted to that name.
pub fn are_grants_suspended(view: &dyn Read, account: &AccountName) -> Result<bool, Failure> {
    Ok(suspension::read(view, &suspension::grants_key(account))?.is_suspended)
}

/// Up to 10,000 suspended accounts after `after` in byte order, and whether there are more.
pub fn suspended_accounts(
    view: &dyn Read,
    after: Option<&AccountName>,
) -> Result<(Vec<AccountName>, bool), Failure> {
    let all = suspension::accounts();
    let from = match after {
        Some(account) => key_after(suspension::account_key(account)),
        None => all.clone(),
    };
    let mut accounts = Vec::new();
    for pair in kv::between(view, &from, &all) {
        let (key, value) = pair?;
        if accounts.len() >= MAX_PAGE_ENTRIES as usize {
            return Ok((accounts, true));
        }
        if kv::decode::<suspension::SuspensionRecord>(&key, &value)?.is_suspended {
            accounts.push(suspension::account_name(&key)?);
        }
    }
    Ok((accounts, false))
}
