//! The console's logouts and share links. Expired links leave with the next one that is added. Logouts never leave
//! by the clock, whose correction would revive their logins.

use crate::{
    CommandResponse, Fatal,
    error::ApplyError,
    kv::{
        self,
        admin::console::{self, Logouts, ShareLinkRecord},
    },
    machine::ApplyContext,
    read,
    reason::Reason,
};
use model::{
    AccessKeyId, IdentityName,
    iam::{ConsoleLogin, ShareLink},
    level,
};

/// The most logouts that are kept singly for a user or IAM role.
const MAX_LOGOUTS: usize = 500;

/// The most links of a user or IAM role, and of an account.
const MAX_LINKS: usize = 1000;
const MAX_ACCOUNT_LINKS: usize = 10_000;

/// Never rejected: if there are too many logouts, the oldest logins end too.
pub(crate) fn end_login(
    cx: &mut ApplyContext,
    login: &ConsoleLogin,
) -> Result<CommandResponse, ApplyError> {
    let key = console::logouts_key(&login.principal);
    let mut logouts: Logouts = kv::get(&cx.txn, key.as_bytes())?.unwrap_or_default();
    if logouts.contains(login) || read::find_identity(&cx.txn, &login.principal)?.is_none() {
        return Ok(CommandResponse::Done);
    }
    logouts.by_expiry.entry(login.expires).or_default().push(login.id);
    let count: usize = logouts.by_expiry.values().map(Vec::len).sum();
    if count > MAX_LOGOUTS
        && let Some((expires, _)) = logouts.by_expiry.pop_first()
    {
        logouts.all_until = expires;
    }
    kv::put(&mut cx.txn, key, &logouts)?;
    Ok(CommandResponse::Done)
}

pub(crate) fn put_link(
    cx: &mut ApplyContext,
    link: &ShareLink,
) -> Result<CommandResponse, ApplyError> {
    let principal = &link.principal;
    if read::find_identity(&cx.txn, principal)?.is_none() {
        return Err(Reason::NoSuchIdentity { name: principal.clone() }.into());
    }
    let now = cx.date().second().as_secs();
    let stored: Vec<_> =
        kv::scan(&cx.txn, &console::links_of_account(principal)).collect::<Result<_, _>>()?;
    let mut of_account = 0;
    let mut of_principal = 0;
    for (key, value) in stored {
        let ShareLinkRecord(other, _) = kv::decode(&key, &value)?;
        if other.expires <= now {
            cx.txn.delete(key);
        } else {
            of_account += 1;
            of_principal += usize::from(other.principal == *principal);
        }
    }
    if of_principal >= MAX_LINKS {
        return Err(Reason::TooManyShareLinks { max: MAX_LINKS }.into());
    }
    if of_account >= MAX_ACCOUNT_LINKS {
        return Err(Reason::TooManyShareLinks { max: MAX_ACCOUNT_LINKS }.into());
    }
    let key = console::link_key(principal, link.id.as_str());
    kv::put(&mut cx.txn, key, &ShareLinkRecord(link.clone(), None))?;
    Ok(CommandResponse::Done)
}

pub(crate) fn delete_link(
    cx: &mut ApplyContext,
    principal: &IdentityName,
    id: &AccessKeyId,
) -> Result<CommandResponse, ApplyError> {
    let key = console::link_key(principal, id.as_str());
    if cx.has(key.as_bytes())? {
        cx.txn.delete(key.into_bytes());
    }
    Ok(CommandResponse::Done)
}

/// Removes the records of a user or IAM role whose logins and sessions have all ended.
pub(super) fn remove_all(cx: &mut ApplyContext, principal: &IdentityName) -> Result<(), Fatal> {
    if cx.partition.feature_level < level::ENDED_LOGINS {
        return Ok(());
    }
    for prefix in [console::logouts_key(principal), console::links_of(principal)] {
        let stored: Vec<_> = kv::scan(&cx.txn, &prefix).collect::<Result<_, _>>()?;
        for (key, _) in stored {
            cx.txn.delete(key);
        }
    }
    Ok(())
}
