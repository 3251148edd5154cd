//! Users.

use super::MAX_PAGE_ENTRIES;
use crate::{
    Failure,
    kv::{
        self,
        admin::user::{self, UserRecord},
    },
};
use kvstore::Read;
use model::{AccountName, KeyHash, User, UserName};
use std::ops::Bound;

/// A user and the hash of its key, if there is such a user.
pub fn find_user(view: &dyn Read, name: &UserName) -> Result<Option<(User, KeyHash)>, Failure> {
    let record: Option<UserRecord> = kv::get(view, user::key(name).as_bytes())?;
    Ok(record.map(|record| (to_model(name.clone(), &record), record.key_hash)))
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
    let from = from.max(within.into_bytes()).min(end.clone());
    let mut users = Vec::new();
    for pair in view.range(Bound::Included(&from), Bound::Excluded(&end), false) {
        let (key, value) = pair?;
        if users.len() as u32 >= limit.min(MAX_PAGE_ENTRIES) {
            return Ok((users, true));
        }
        let record: UserRecord = kv::decode(&key, &value)?;
        users.push(to_model(user::name(&key)?, &record));
    }
    Ok((users, false))
}

fn to_model(name: UserName, record: &UserRecord) -> User {
    let UserRecord { role, revision, created, changed, .. } = *record;
    User { name, role, revision, created, changed }
}
