//! Users.

use super::{access_key, account_number, cluster, identity};
use crate::{
    CommandResponse, Fatal, PutUser,
    error::ApplyError,
    kv::{
        self, IndexEntry,
        admin::{
            suspension,
            user::{self, UserRecord},
        },
    },
    machine::ApplyContext,
    reason::Reason,
};
use model::{IdentityName, Role, UserName, level};

/// Creates a user, or changes its role or key.
pub(crate) fn put(cx: &mut ApplyContext, command: &PutUser) -> Result<CommandResponse, ApplyError> {
    // Users are stored only in the directory, which holds the cluster's record.
    cluster::existing(cx)?;
    let name = &command.name;
    let record = match (find(cx, name)?, command.create) {
        (Some(_), true) => {
            return Err(Reason::UserExists { user: name.clone() }.into());
        }
        (None, false) => return Err(missing(name).into()),
        (Some(before), false) => {
            let role = command.role.unwrap_or(before.role);
            if role != Role::Operator {
                check_not_last_operator(cx, name, &before)?;
            }
            let key = command.key.clone().unwrap_or_else(|| before.key_hash.clone());
            if (role, &key) == (before.role, &before.key_hash) {
                return Ok(CommandResponse::Done);
            }
            UserRecord { role, key_hash: key, revision: cx.index, changed: cx.date(), ..before }
        }
        (None, true) => {
            let (Some(role), Some(key)) = (command.role, command.key.clone()) else {
                return Err(Reason::IncompleteUser.into());
            };
            if let Some(account) = name.account()
                && cx.partition.feature_level >= level::IAM
            {
                account_number::reserve(cx, account, |_| ())?;
            }
            add_to_index(cx, name)?;
            let now = cx.date();
            UserRecord { role, key_hash: key, revision: cx.index, created: now, changed: now }
        }
    };
    name.check_role(record.role)
        .map_err(|_| Reason::WrongRole { user: name.clone(), role: record.role })?;
    kv::put(&mut cx.txn, user::key(name), &record)?;
    Ok(CommandResponse::Done)
}

/// Removes a user with its access keys, its identity and its suspension.
pub(crate) fn delete(
    cx: &mut ApplyContext,
    name: &UserName,
) -> Result<CommandResponse, ApplyError> {
    check_not_last_operator(cx, name, &existing(cx, name)?)?;
    if cx.partition.feature_level >= level::SUSPENSIONS {
        cx.txn.delete(suspension::user_key(name).into_bytes());
    }
    cx.txn.delete(user::key(name).into_bytes());
    if has_index(cx) {
        cx.txn.delete(user::index_key(name.account(), name.user()).into_bytes());
    }
    access_key::remove_all(cx, name)?;
    identity::remove(cx, &IdentityName::of_user(name))?;
    Ok(CommandResponse::Done)
}

fn has_index(cx: &ApplyContext) -> bool {
    cx.partition.feature_level >= level::USER_INDEX
}

fn add_to_index(cx: &mut ApplyContext, name: &UserName) -> Result<(), Fatal> {
    if has_index(cx) {
        kv::put(&mut cx.txn, user::index_key(name.account(), name.user()), &IndexEntry)?;
    }
    Ok(())
}

/// Indexes the users that predate the upgrade.
pub(crate) fn index_all(cx: &mut ApplyContext) -> Result<(), Fatal> {
    let names = kv::scan(&cx.txn, &user::all()).map(|pair| user::name(&pair?.0));
    let names: Vec<_> = names.collect::<Result<_, Fatal>>()?;
    names.iter().try_for_each(|name| add_to_index(cx, name))
}

/// Whether a user exists whose name differs from `name` at most in case.
pub(super) fn exists_in_any_case(cx: &ApplyContext, name: &UserName) -> Result<bool, Fatal> {
    if has_index(cx) {
        let same_name = user::any_case(name.account(), name.user());
        return Ok(kv::scan(&cx.txn, &same_name).next().transpose()?.is_some());
    }
    for pair in kv::scan(&cx.txn, &user::account_prefix(name.account())) {
        if user::name(&pair?.0)?.user().eq_ignore_ascii_case(name.user()) {
            return Ok(true);
        }
    }
    Ok(false)
}

/// Rejects deleting, demoting or suspending the last operator who can log in: a new one could then be created only on a
/// machine that runs a daemon.
pub(super) fn check_not_last_operator(
    cx: &ApplyContext,
    name: &UserName,
    record: &UserRecord,
) -> Result<(), ApplyError> {
    if record.role != Role::Operator {
        return Ok(());
    }
    let key = user::key(name).into_bytes();
    for pair in kv::scan(&cx.txn, &user::account_prefix(None)) {
        let (other, value) = pair.map_err(crate::Fatal::from)?;
        let record: UserRecord = kv::decode(&other, &value)?;
        if other != key && record.role == Role::Operator && !is_suspended(cx, &user::name(&other)?)?
        {
            return Ok(());
        }
    }
    Err(Reason::LastOperator { user: name.clone() }.into())
}

/// Whether the user itself is suspended, whatever its account is.
pub(super) fn is_suspended(cx: &ApplyContext, name: &UserName) -> Result<bool, ApplyError> {
    Ok(suspension::read(&cx.txn, &suspension::user_key(name))?.is_suspended)
}

pub(super) fn existing(cx: &ApplyContext, name: &UserName) -> Result<UserRecord, ApplyError> {
    Ok(find(cx, name)?.ok_or_else(|| missing(name))?)
}

fn find(cx: &ApplyContext, name: &UserName) -> Result<Option<UserRecord>, ApplyError> {
    Ok(kv::get(&cx.txn, user::key(name).as_bytes())?)
}

fn missing(name: &UserName) -> Reason {
    Reason::NoSuchUser { user: name.clone() }
}
