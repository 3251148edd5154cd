//! Remotes, account mirrors and their shared items. `bucket` has the commands for containers.

pub(crate) mod bucket;

use super::{ApplyContext, admin::cluster};
use crate::{
    Command, CommandResponse, PutAccessKey, SetSite, Share, SuspensionTarget,
    error::ApplyError,
    kv::{
        self,
        admin::access_key,
        key::RecordKey,
        sites::{self, MarkRecord, MirrorRecord, RemoteRecord},
    },
    read,
    reason::Reason,
};
use model::{
    AccountNumber, level,
    sites::{AccountMirror, MirrorRole, SharedMark},
};

/// Gateways list all of them every second.
const MAX_REMOTES: usize = 100;
const MAX_MIRRORS: usize = 500;

pub(crate) fn set(cx: &mut ApplyContext, command: &SetSite) -> Result<CommandResponse, ApplyError> {
    cluster::existing(cx)?;
    match command {
        SetSite::PutRemote(remote) => {
            let key = sites::remote_key(&remote.name);
            check_room(cx, &key, &sites::remotes(), MAX_REMOTES)?;
            kv::put(&mut cx.txn, key, &RemoteRecord(remote.clone(), None))?;
        }
        SetSite::DeleteRemote(name) => {
            let mirrors = read::sites(&cx.txn, None)?.mirrors;
            if let Some(mirror) = mirrors.into_iter().find(|mirror| mirror.remote == *name) {
                return Err(Reason::RemoteInUse { account: mirror.account }.into());
            }
            cx.txn.delete(sites::remote_key(name).into_bytes());
        }
        SetSite::PutMirror(mirror) => return put_mirror(cx, mirror.clone()),
        SetSite::DeleteMirror(account) => {
            if sites::mirror(&cx.txn, account)?.is_some() {
                cx.txn.delete(sites::mirror_key(AccountNumber::of(account)).into_bytes());
            }
        }
        SetSite::Share(command) => share(cx, command)?,
    }
    Ok(CommandResponse::Done)
}

fn check_room(
    cx: &ApplyContext,
    key: &RecordKey,
    all: &RecordKey,
    max: usize,
) -> Result<(), ApplyError> {
    if !cx.has(key.as_bytes())? && kv::scan(&cx.txn, all).count() >= max {
        return Err(Reason::TooManySites { max }.into());
    }
    Ok(())
}

fn put_mirror(
    cx: &mut ApplyContext,
    mut mirror: AccountMirror,
) -> Result<CommandResponse, ApplyError> {
    let key = sites::mirror_key(AccountNumber::of(&mirror.account));
    let before = kv::get::<MirrorRecord>(&cx.txn, key.as_bytes())?.map(|record| record.0);
    if before.as_ref().is_some_and(|before| before.account != mirror.account) {
        return Err(Reason::AccountNumberTaken { account: mirror.account }.into());
    }
    if mirror.revision != before.as_ref().map_or(0, |before| before.revision) {
        return Err(Reason::MirrorChanged.into());
    }
    check_room(cx, &key, &sites::mirrors(), MAX_MIRRORS)?;
    if mirror.order == 0 {
        // Unlike a log index, log time also rises across a restore.
        mirror.order = cx.now().max(before.map_or(0, |before| before.order).saturating_add(1));
    }
    mirror.revision = cx.index;
    let response = CommandResponse::Written { id: mirror.order, revision: cx.index, created: 0 };
    kv::put(&mut cx.txn, key, &MirrorRecord(mirror, None))?;
    Ok(response)
}

fn share(cx: &mut ApplyContext, command: &Share) -> Result<(), ApplyError> {
    let Share { account, order, name, expected, commands, source } = command;
    let digest = |cx: &ApplyContext| {
        read::shared_item(&cx.txn, account, name).map(|found| found.map(|found| found.digest))
    };
    let is_ordered = sites::mirror(&cx.txn, account)?.is_some_and(|mirror| mirror.order == *order);
    if !is_ordered || digest(cx)? != *expected {
        return Err(Reason::MirrorChanged.into());
    }
    for command in commands {
        super::execute(cx, command)?;
    }
    let key = sites::mark_key(account, name);
    match (source.clone(), digest(cx)?) {
        (Some((item, source)), Some(local)) => {
            let mark = SharedMark { source, local };
            let record = MarkRecord { name: name.clone(), mark, source: item, reserved: None };
            kv::put(&mut cx.txn, key, &record)?;
        }
        _ => cx.txn.delete(key.into_bytes()),
    }
    Ok(())
}

/// Rejects a grant that the last pass of a switch could miss. Revocations go on until the handover.
pub(crate) fn check_not_switching(cx: &ApplyContext, command: &Command) -> Result<(), ApplyError> {
    let account = match command {
        Command::PutUser(put) => put.name.account(),
        Command::PutIdentity(put) => put.identity.name.account.as_ref(),
        Command::PutAccessKey(put) => account_of_new_secret(put),
        Command::PutExpiringKey(expiring) => account_of_new_secret(&expiring.put),
        _ => None,
    };
    if let Some(account) = account
        && cx.partition.feature_level >= level::SITES
        && let Some(mirror) = sites::mirror(&cx.txn, account)?
        && matches!(mirror.role, MirrorRole::Draining | MirrorRole::HandingOver)
    {
        return Err(Reason::AccountSwitching { account: mirror.account }.into());
    }
    if cx.partition.feature_level >= level::SITES
        && let Some(account) = account_of_revocation(cx, command)?
        && let Some(mirror) = sites::mirror(&cx.txn, &account)?
        && mirror.role == MirrorRole::HandingOver
    {
        return Err(Reason::AccountSwitching { account }.into());
    }
    Ok(())
}

fn account_of_revocation(
    cx: &ApplyContext,
    command: &Command,
) -> Result<Option<model::AccountName>, ApplyError> {
    let key = match command {
        Command::DeleteUser { name } => return Ok(name.account().cloned()),
        Command::DeleteIdentity { name, .. } => return Ok(name.account.clone()),
        Command::SetSuspended(set) => match &set.target {
            SuspensionTarget::User(user) => return Ok(user.account().cloned()),
            SuspensionTarget::Account(_) | SuspensionTarget::Grants(_) => return Ok(None),
        },
        Command::DeleteAccessKey(key)
        | Command::PutAccessKey(PutAccessKey::Existing { key, .. }) => key,
        Command::PutExpiringKey(expiring) => match &expiring.put {
            PutAccessKey::Existing { key, .. } => key,
            _ => return Ok(None),
        },
        _ => return Ok(None),
    };
    Ok(access_key::read(&cx.txn, &key.id)?.and_then(|record| record.user.account().cloned()))
}

fn account_of_new_secret(put: &PutAccessKey) -> Option<&model::AccountName> {
    match put {
        PutAccessKey::New { user, .. }
        | PutAccessKey::Own { user, .. }
        | PutAccessKey::Secret { user, .. } => user.account(),
        PutAccessKey::Existing { .. } => None,
    }
}
