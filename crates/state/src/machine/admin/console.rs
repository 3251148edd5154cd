//! The console's logouts and share links. Expired links leave with the next one that is added. Logouts never leave
//! by the clock, whose correction would revive their logins.

use crate::{
    CommandResponse, Fatal,
    error::ApplyError,
    kv::{
        self,
        admin::console::{self, Logouts, ShareLinkCount, ShareLinkExpiry, ShareLinkRecord},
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
    let first = console::expiring_at(principal, 0);
    let last = console::expiring_at(principal, cx.date().second().as_secs());
    let expired: Vec<_> = kv::between(&cx.txn, &first, &last).collect::<Result<_, _>>()?;
    for (key, value) in expired {
        let ShareLinkExpiry(owner, id) = kv::decode(&key, &value)?;
        remove_link(cx, &owner, &id)?;
    }
    remove_link(cx, principal, &link.id)?;
    for (key, max) in console::count_keys(principal).into_iter().zip([MAX_LINKS, MAX_ACCOUNT_LINKS])
    {
        let ShareLinkCount(count) = kv::get(&cx.txn, key.as_bytes())?.unwrap_or_default();
        if count >= max as u64 {
            return Err(Reason::TooManyShareLinks { max }.into());
        }
        kv::put(&mut cx.txn, key, &ShareLinkCount(count + 1))?;
    }
    let key = console::link_key(principal, link.id.as_str());
    kv::put(&mut cx.txn, key, &ShareLinkRecord(link.clone(), None))?;
    let entry = ShareLinkExpiry(principal.clone(), link.id.clone());
    kv::put(&mut cx.txn, console::expiry_key(link), &entry)?;
    Ok(CommandResponse::Done)
}

pub(crate) fn delete_link(
    cx: &mut ApplyContext,
    principal: &IdentityName,
    id: &AccessKeyId,
) -> Result<CommandResponse, ApplyError> {
    remove_link(cx, principal, id)?;
    Ok(CommandResponse::Done)
}

/// Removes a link, if it exists, together with its entry in the index and its share of the counts.
fn remove_link(
    cx: &mut ApplyContext,
    principal: &IdentityName,
    id: &AccessKeyId,
) -> Result<(), Fatal> {
    let key = console::link_key(principal, id.as_str());
    let Some(ShareLinkRecord(link, _)) = kv::get(&cx.txn, key.as_bytes())? else { return Ok(()) };
    cx.txn.delete(key.into_bytes());
    cx.txn.delete(console::expiry_key(&link).into_bytes());
    for key in console::count_keys(principal) {
        let ShareLinkCount(mut count) = kv::get(&cx.txn, key.as_bytes())?.unwrap_or_default();
        cx.txn.decrease("share_links", &mut count, 1);
        if count == 0 {
            cx.txn.delete(key.into_bytes());
        } else {
            kv::put(&mut cx.txn, key, &ShareLinkCount(count))?;
        }
    }
    Ok(())
}

/// Removes the records of a user or IAM role whose logins and sessions have all ended.
pub(super) fn remove_all(cx: &mut ApplyContext, principal: &IdentityName) -> Result<(), Fatal> {
    if cx.partition.feature_level < level::ENDED_LOGINS {
        return Ok(());
    }
    let logouts = console::logouts_key(principal);
    if cx.has(logouts.as_bytes())? {
        cx.txn.delete(logouts.into_bytes());
    }
    let links: Vec<_> =
        kv::scan(&cx.txn, &console::links_of(principal)).collect::<Result<_, _>>()?;
    for (key, value) in links {
        let ShareLinkRecord(link, _) = kv::decode(&key, &value)?;
        remove_link(cx, principal, &link.id)?;
    }
    Ok(())
}
