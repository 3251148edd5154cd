//! Recomputes the totals of an account, and clears its container list.

use crate::{
    CommandResponse, ContainerCounters, Fatal,
    error::ApplyError,
    kv::{
        self,
        accounts::{
            account::{self, AccountRecord, AccountTotals, PartialTotals},
            listing,
        },
    },
    machine::ApplyContext,
    read,
};
use kvstore::Read;
use model::{AccountName, ContainerName};
use std::ops::Bound;

/// Maximum number of containers that one command adds up or removes.
pub(crate) const MAX_CONTAINERS_PER_COMMAND: usize = 1000;

/// Adds up the next containers of the list. At the end of the list, the result replaces the account's totals.
pub(crate) fn refresh(
    cx: &mut ApplyContext,
    name: &AccountName,
) -> Result<CommandResponse, ApplyError> {
    let mut account = read::existing_account(&cx.txn, name)?;
    let (next, complete) = listed_after(cx, name, account.refresh.as_ref().map(|r| &r.upto))?;
    for (container, counters) in next {
        let new = || PartialTotals { upto: container.clone(), totals: AccountTotals::default() };
        let refresh = account.refresh.get_or_insert_with(new);
        refresh.upto = container;
        refresh.totals.add(&counters);
    }
    if complete {
        account.totals = account.refresh.take().map(|refresh| refresh.totals).unwrap_or_default();
    }
    kv::put(&mut cx.txn, account::key(name), &account)?;
    Ok(CommandResponse::AccountRefreshed { complete })
}

/// Removes the first containers from the list.
pub(crate) fn flush(
    cx: &mut ApplyContext,
    name: &AccountName,
) -> Result<CommandResponse, ApplyError> {
    let AccountRecord { created, totals: mut sums, .. } = read::existing_account(&cx.txn, name)?;
    let (first, complete) = listed_after(cx, name, None)?;
    for (container, counters) in first {
        cx.txn.delete(listing::key(name, &container).into_bytes());
        sums.remove(&counters);
    }
    if complete {
        sums = AccountTotals::default();
    }
    let account = AccountRecord { created, totals: sums, refresh: None };
    kv::put(&mut cx.txn, account::key(name), &account)?;
    Ok(CommandResponse::AccountFlushed { complete })
}

/// The listed containers that follow `after`, and whether they are the last.
fn listed_after(
    cx: &ApplyContext,
    account: &AccountName,
    after: Option<&ContainerName>,
) -> Result<(Vec<(ContainerName, ContainerCounters)>, bool), Fatal> {
    let all = listing::all(account);
    let from = match after {
        Some(container) => listing::key(account, container).u8(0),
        None => all.clone(),
    };
    let end = all.successor();
    let mut containers = Vec::new();
    for pair in cx.txn.range(Bound::Included(from.as_bytes()), Bound::Excluded(&end), false) {
        if containers.len() >= MAX_CONTAINERS_PER_COMMAND {
            return Ok((containers, false));
        }
        let (key, value) = pair?;
        let name = listing::name(&key)?.parse().map_err(|_| kv::malformed_key(&key))?;
        containers.push((name, kv::decode::<listing::ListedContainer>(&key, &value)?.counters));
    }
    Ok((containers, true))
}
