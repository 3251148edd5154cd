//! Recomputes the totals of an account, and clears its container list.

use crate::{
    CommandResponse, ContainerCounters, Fatal,
    error::ApplyError,
    kv::{
        self,
        accounts::{
            account::{self, AccountTotals, PartialTotals},
            listing,
        },
    },
    machine::ApplyContext,
    read,
};
use model::{AccountName, ContainerName};

/// Maximum number of containers that one command adds up or removes.
pub(crate) const MAX_CONTAINERS_PER_COMMAND: usize = 1000;

/// The part of an account's container list that one command works on.
struct ContainerPage {
    containers: Vec<(ContainerName, ContainerCounters)>,
    is_last: bool,
}

/// Adds up the next containers of the list. At the end of the list, the result replaces the account's totals.
pub(crate) fn refresh(
    cx: &mut ApplyContext,
    name: &AccountName,
) -> Result<CommandResponse, ApplyError> {
    let mut account = read::existing_account(&cx.txn, name)?;
    let mut totals = AccountTotals::default();
    let mut last_counted = None;
    if let Some(partial) = account.refresh.take() {
        totals = partial.totals;
        last_counted = Some(partial.upto);
    }

    let page = read_page(cx, name, last_counted.as_ref())?;
    for (container, counters) in page.containers {
        totals.add(&counters);
        last_counted = Some(container);
    }

    if page.is_last {
        account.totals = totals;
    } else {
        account.refresh = last_counted.map(|upto| PartialTotals { upto, totals });
    }
    kv::put(&mut cx.txn, account::key(name), &account)?;
    Ok(CommandResponse::AccountRefreshed { complete: page.is_last })
}

/// Removes the first containers from the list and from the totals, and cancels a running refresh.
pub(crate) fn flush(
    cx: &mut ApplyContext,
    name: &AccountName,
) -> Result<CommandResponse, ApplyError> {
    let mut account = read::existing_account(&cx.txn, name)?;
    let page = read_page(cx, name, None)?;
    for (container, counters) in page.containers {
        cx.txn.delete(listing::key(name, &container).into_bytes());
        account.totals.remove(&mut cx.txn, &counters);
    }
    if page.is_last {
        account.totals = AccountTotals::default();
    }
    account.refresh = None;
    kv::put(&mut cx.txn, account::key(name), &account)?;
    Ok(CommandResponse::AccountFlushed { complete: page.is_last })
}

/// The listed containers that follow `after`, or the first ones.
fn read_page(
    cx: &ApplyContext,
    account: &AccountName,
    after: Option<&ContainerName>,
) -> Result<ContainerPage, Fatal> {
    let prefix = listing::all(account);
    let from = match after {
        // Appending a zero byte gives the next possible key.
        Some(container) => listing::key(account, container).u8(0),
        None => prefix.clone(),
    };
    let rest_of_list = kv::between(&cx.txn, &from, &prefix);
    let mut containers = Vec::new();
    for pair in rest_of_list {
        if containers.len() >= MAX_CONTAINERS_PER_COMMAND {
            return Ok(ContainerPage { containers, is_last: false });
        }
        let (key, value) = pair?;
        let name = listing::name(&key)?.parse().map_err(|_| kv::malformed_key(&key))?;
        let listed: listing::ListedContainer = kv::decode(&key, &value)?;
        containers.push((name, listed.counters));
    }
    Ok(ContainerPage { containers, is_last: true })
}
