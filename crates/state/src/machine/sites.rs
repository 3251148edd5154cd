//! Remotes, account mirrors and their shared items. `bucket` has the commands for containers, and `one_writer` the rule
//! for a site that follows the other one.
//!
//! A *remote* is another site, and a *mirror* copies an account between this site and a remote. A *shared item* is an
//! identity or an access key that a mirror copies, and its *mark* records what the source had. An *order* gives a
//! mirror its role; later orders have higher numbers.
//!
//! In a *switch*, the sites swap roles. The source first stops the writes and sends the last ones (`Draining`), and
//! then has the other site take over (`HandingOver`).

pub(crate) mod bucket;
pub(super) mod one_writer;

use super::{
    ApplyContext,
    admin::{cluster, suspension},
};
use crate::{
    AccessKeyRef, Command, CommandResponse, PutAccessKey, SetSite, SetSuspended, Share,
    SuspensionTarget,
    error::ApplyError,
    kv::{
        self,
        admin::access_key,
        key::RecordKey,
        sites::{self, MarkRecord, MirrorRecord, MirroredSuspension, RemoteRecord},
    },
    read,
    reason::Reason,
};
use model::{
    AccountName, AccountNumber, Hash,
    sites::{AccountMirror, MirrorRole, SharedMark, SharedName, restriction::Restriction},
};

/// Gateways list all remotes and mirrors every second.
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
        SetSite::Share(command) => share(cx, command, Vec::new())?,
        SetSite::ShareRestricted(command, restrictions) => {
            share(cx, command, restrictions.clone())?
        }
        SetSite::FollowSuspension { account, order, is_suspended } => {
            follow_suspension(cx, account, *order, *is_suspended)?;
        }
    }
    Ok(CommandResponse::Done)
}

/// Rejects a new `key` if `max` keys with the prefix `all` exist.
fn check_room(
    cx: &ApplyContext,
    key: &RecordKey,
    all: &RecordKey,
    max: usize,
) -> Result<(), ApplyError> {
    let is_new = !cx.has(key.as_bytes())?;
    if is_new && kv::scan(&cx.txn, all).count() >= max {
        return Err(Reason::TooManySites { max }.into());
    }
    Ok(())
}

/// Creates an account mirror, or replaces the revision that the caller has read. An `order` of 0 asks for a new order.
fn put_mirror(
    cx: &mut ApplyContext,
    mut mirror: AccountMirror,
) -> Result<CommandResponse, ApplyError> {
    let key = sites::mirror_key(AccountNumber::of(&mirror.account));
    let mut last_revision = 0;
    let mut last_order: u64 = 0;
    let mut suspension = MirroredSuspension::default();
    if let Some(MirrorRecord(stored, stored_suspension)) =
        kv::get::<MirrorRecord>(&cx.txn, key.as_bytes())?
    {
        if stored.account != mirror.account {
            return Err(Reason::AccountNumberTaken { account: mirror.account }.into());
        }
        last_revision = stored.revision;
        last_order = stored.order;
        suspension = stored_suspension;
    }
    if mirror.revision != last_revision {
        return Err(Reason::MirrorChanged.into());
    }
    check_room(cx, &key, &sites::mirrors(), MAX_MIRRORS)?;

    let is_new_order = mirror.order == 0;
    if is_new_order {
        // Unlike a log index, log time also rises across a restore.
        mirror.order = cx.log_time().as_micros().max(last_order.saturating_add(1));
    }
    mirror.revision = cx.index;
    let response = CommandResponse::Written { id: mirror.order, revision: cx.index, created: 0 };
    kv::put(&mut cx.txn, key, &MirrorRecord(mirror, suspension))?;
    Ok(response)
}

/// Runs the commands that change a shared item, and updates its mark. Rejected if the mirror's order or the item has
/// changed since the caller read them.
fn share(
    cx: &mut ApplyContext,
    command: &Share,
    restrictions: Vec<Restriction>,
) -> Result<(), ApplyError> {
    let Share { account, order, name, expected, commands, source } = command;
    let mirror = sites::mirror(&cx.txn, account)?;
    let is_current_order = mirror.is_some_and(|mirror| mirror.order == *order);
    if !is_current_order || item_digest(cx, account, name)? != *expected {
        return Err(Reason::MirrorChanged.into());
    }
    for command in commands {
        super::execute(cx, command)?;
    }

    // Only an item that both sites have keeps a mark.
    let key = sites::mark_key(account, name);
    if let Some(local_digest) = item_digest(cx, account, name)?
        && let Some((source_item, source_digest)) = source.clone()
    {
        let mark = SharedMark { source: source_digest, local: local_digest };
        let record = MarkRecord { name: name.clone(), mark, source: source_item, restrictions };
        kv::put(&mut cx.txn, key, &record)?;
    } else {
        cx.txn.delete(key.into_bytes());
    }
    Ok(())
}

/// Records whether the source has suspended an account. At a site that follows the source, the account is then
/// suspended if the source or this site itself has suspended it.
fn follow_suspension(
    cx: &mut ApplyContext,
    account: &AccountName,
    order: u64,
    by_source: bool,
) -> Result<(), ApplyError> {
    let record = sites::mirror_record(&cx.txn, account)?.filter(|record| record.0.order == order);
    let MirrorRecord(mirror, before) = record.ok_or(Reason::MirrorChanged)?;
    let mut by_this_site = false;
    if mirror.role.follows() {
        by_this_site = before.is_local(read::is_account_suspended(&cx.txn, account)?);
        let target = SuspensionTarget::Account(account.clone());
        suspension::set(cx, &SetSuspended { target, suspended: by_source || by_this_site })?;
    }
    let record = MirrorRecord(mirror, MirroredSuspension { by_source, by_this_site });
    Ok(kv::put(&mut cx.txn, sites::mirror_key(AccountNumber::of(account)), &record)?)
}

fn item_digest(
    cx: &ApplyContext,
    account: &AccountName,
    name: &SharedName,
) -> Result<Option<Hash>, ApplyError> {
    let item = read::shared_item(&cx.txn, account, name)?;
    Ok(item.map(|item| item.digest))
}

/// Rejects a change of rights during a switch, if it might no longer reach the other site. A grant is rejected as soon
/// as the writes of objects stop, and a revocation only during the handover.
pub(crate) fn check_not_switching(cx: &ApplyContext, command: &Command) -> Result<(), ApplyError> {
    if !cx.features().has_sites() {
        return Ok(());
    }
    if let Some(account) = account_of_grant(command)
        && let Some(mirror) = sites::mirror(&cx.txn, account)?
        && matches!(mirror.role, MirrorRole::Draining | MirrorRole::HandingOver)
    {
        return Err(Reason::AccountSwitching { account: mirror.account }.into());
    }
    if let Some(account) = account_of_revocation(cx, command)?
        && let Some(mirror) = sites::mirror(&cx.txn, &account)?
        && mirror.role == MirrorRole::HandingOver
    {
        return Err(Reason::AccountSwitching { account }.into());
    }
    Ok(())
}

/// The account in which a command may grant access.
fn account_of_grant(command: &Command) -> Option<&AccountName> {
    match command {
        Command::PutUser(put) => put.name.account(),
        Command::PutIdentity(put) => put.identity.name.account.as_ref(),
        Command::PutAccessKey(put) => account_of_new_secret(put),
        Command::PutExpiringKey(expiring) => account_of_new_secret(&expiring.put),
        _ => None,
    }
}

/// The account in which a command may revoke access.
fn account_of_revocation(
    cx: &ApplyContext,
    command: &Command,
) -> Result<Option<AccountName>, ApplyError> {
    let account = match command {
        Command::DeleteUser { name } => name.account().cloned(),
        Command::DeleteIdentity { name, .. } => name.account.clone(),
        Command::SetSuspended(set) => match &set.target {
            SuspensionTarget::User(user) => user.account().cloned(),
            SuspensionTarget::Account(_) | SuspensionTarget::Grants(_) => None,
        },
        Command::DeleteAccessKey(key) => account_of_key(cx, key)?,
        Command::PutAccessKey(PutAccessKey::Existing { key, .. }) => account_of_key(cx, key)?,
        Command::PutExpiringKey(expiring) => match &expiring.put {
            PutAccessKey::Existing { key, .. } => account_of_key(cx, key)?,
            _ => None,
        },
        _ => None,
    };
    Ok(account)
}

fn account_of_key(
    cx: &ApplyContext,
    key: &AccessKeyRef,
) -> Result<Option<AccountName>, ApplyError> {
    let Some(record) = access_key::read(&cx.txn, &key.id)? else { return Ok(None) };
    Ok(record.user.account().cloned())
}

fn account_of_new_secret(put: &PutAccessKey) -> Option<&AccountName> {
    match put {
        PutAccessKey::New { user, .. }
        | PutAccessKey::Own { user, .. }
        | PutAccessKey::Admin { user, .. }
        | PutAccessKey::Secret { user, .. } => user.account(),
        PutAccessKey::Existing { .. } => None,
    }
}
