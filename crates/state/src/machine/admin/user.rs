//! Users.

use super::{access_key, account_number, cluster, has_records, identity, members};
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
    if command.create {
        create(cx, command)?;
    } else {
        update(cx, command)?;
    }
    Ok(CommandResponse::Done)
}

fn create(cx: &mut ApplyContext, command: &PutUser) -> Result<(), ApplyError> {
    let name = &command.name;
    if find(cx, name)?.is_some() {
        return Err(Reason::UserExists { user: name.clone() }.into());
    }
    let role = command.role.ok_or(Reason::IncompleteUser)?;
    let key_hash = command.key.clone().ok_or(Reason::IncompleteUser)?;
    if let Some(account) = name.account()
        && cx.features().has_identities()
    {
        account_number::reserve(cx, account)?;
    }
    add_to_index(cx, name)?;
    let now = cx.date();
    let record = UserRecord { role, key_hash, revision: cx.index, created: now, changed: now };
    save(cx, name, &record)
}

fn update(cx: &mut ApplyContext, command: &PutUser) -> Result<(), ApplyError> {
    let name = &command.name;
    let before = existing(cx, name)?;
    let role = command.role.unwrap_or(before.role);
    if role != Role::Operator {
        check_not_last_operator(cx, name, &before)?;
    }
    let key_hash = command.key.clone().unwrap_or_else(|| before.key_hash.clone());
    if role == before.role && key_hash == before.key_hash {
        return Ok(());
    }
    end_tokens(cx, &before)?;
    let record = UserRecord { role, key_hash, revision: cx.index, changed: cx.date(), ..before };
    save(cx, name, &record)
}

/// Ends the logins and the login links of a user, whose password stays.
pub(super) fn end_logins(cx: &mut ApplyContext, name: &UserName) -> Result<(), ApplyError> {
    let before = existing(cx, name)?;
    end_tokens(cx, &before)?;
    let record = UserRecord { revision: cx.index, ..before };
    save(cx, name, &record)
}

/// Ends the join tokens and login links that a revoked user may have created. Only operators create them, and a token
/// does not record which operator.
pub(super) fn end_tokens(cx: &mut ApplyContext, revoked: &UserRecord) -> Result<(), Fatal> {
    if revoked.role == Role::Operator && cx.partition.feature_level >= level::ENDED_LOGINS {
        members::drop_all_tokens(cx)?;
    }
    Ok(())
}

/// Writes a user's record, if the role is possible for a user of this name.
fn save(cx: &mut ApplyContext, name: &UserName, record: &UserRecord) -> Result<(), ApplyError> {
    if name.check_role(record.role).is_err() {
        return Err(Reason::WrongRole { user: name.clone(), role: record.role }.into());
    }
    Ok(kv::put(&mut cx.txn, user::key(name), record)?)
}

/// Removes a user with its access keys, its identity and its suspension.
pub(crate) fn delete(
    cx: &mut ApplyContext,
    name: &UserName,
) -> Result<CommandResponse, ApplyError> {
    let record = existing(cx, name)?;
    check_not_last_operator(cx, name, &record)?;
    end_tokens(cx, &record)?;
    if cx.features().has_suspensions() {
        cx.txn.delete(suspension::user_key(name).into_bytes());
    }
    cx.txn.delete(user::key(name).into_bytes());
    if cx.features().has_user_index() {
        cx.txn.delete(user::index_key(name.account(), name.user()).into_bytes());
    }
    access_key::remove_all(cx, name)?;
    identity::remove(cx, &IdentityName::of_user(name))?;
    Ok(CommandResponse::Done)
}

fn add_to_index(cx: &mut ApplyContext, name: &UserName) -> Result<(), Fatal> {
    if cx.features().has_user_index() {
        kv::put(&mut cx.txn, user::index_key(name.account(), name.user()), &IndexEntry)?;
    }
    Ok(())
}

/// Indexes the users that predate the upgrade.
pub(crate) fn index_all(cx: &mut ApplyContext) -> Result<(), Fatal> {
    let mut names = Vec::new();
    for pair in kv::scan(&cx.txn, &user::all()) {
        let (key, _) = pair?;
        names.push(user::name(&key)?);
    }
    for name in &names {
        add_to_index(cx, name)?;
    }
    Ok(())
}

/// Whether a user exists whose name differs from `name` at most in case.
pub(super) fn exists_in_any_case(cx: &ApplyContext, name: &UserName) -> Result<bool, Fatal> {
    if cx.features().has_user_index() {
        let same_name = user::any_case(name.account(), name.user());
        return has_records(cx, &same_name);
    }
    for pair in kv::scan(&cx.txn, &user::account_prefix(name.account())) {
        let (key, _) = pair?;
        if user::name(&key)?.user().eq_ignore_ascii_case(name.user()) {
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
    if record.role == Role::Operator && !has_other_active_operator(cx, name)? {
        return Err(Reason::LastOperator { user: name.clone() }.into());
    }
    Ok(())
}

fn has_other_active_operator(cx: &ApplyContext, name: &UserName) -> Result<bool, ApplyError> {
    let own_key = user::key(name).into_bytes();
    // Operators belong to no account.
    for pair in kv::scan(&cx.txn, &user::account_prefix(None)) {
        let (key, value) = pair?;
        let record: UserRecord = kv::decode(&key, &value)?;
        let is_other_operator = key != own_key && record.role == Role::Operator;
        if is_other_operator && !is_suspended(cx, &user::name(&key)?)? {
            return Ok(true);
        }
    }
    Ok(false)
}

/// Whether the user itself is suspended, whatever its account is.
pub(super) fn is_suspended(cx: &ApplyContext, name: &UserName) -> Result<bool, ApplyError> {
    Ok(suspension::read(&cx.txn, &suspension::user_key(name))?.is_suspended)
}

pub(super) fn existing(cx: &ApplyContext, name: &UserName) -> Result<UserRecord, ApplyError> {
    Ok(find(cx, name)?.ok_or_else(|| Reason::NoSuchUser { user: name.clone() })?)
}

fn find(cx: &ApplyContext, name: &UserName) -> Result<Option<UserRecord>, ApplyError> {
    Ok(kv::get(&cx.txn, user::key(name).as_bytes())?)
}
