//! Accounts, and the container states that are reported to them.

use crate::{
    CommandResponse, ContainerState, Fatal, PropertyChanges,
    error::ApplyError,
    kv::{
        self,
        accounts::{
            account::{self, AccountRecord},
            inbound,
            listing::{self, ListedContainer},
        },
        properties,
    },
    machine::{ApplyContext, validate},
    read,
    reason::Reason,
};
use model::{AccountName, PartitionId, Properties};

pub(crate) fn create(
    cx: &mut ApplyContext,
    name: &AccountName,
    properties: &Properties,
) -> Result<CommandResponse, ApplyError> {
    validate::properties(properties)?;
    if find(cx, name)?.is_some() {
        return Ok(CommandResponse::Created { created: false });
    }
    let account = AccountRecord { created: cx.date(), ..AccountRecord::default() };
    kv::put(&mut cx.txn, account::key(name), &account)?;
    properties::write(&mut cx.txn, properties::account_key(name), properties.clone())?;
    Ok(CommandResponse::Created { created: true })
}

pub(crate) fn update(
    cx: &mut ApplyContext,
    name: &AccountName,
    changes: &PropertyChanges,
) -> Result<CommandResponse, ApplyError> {
    read::existing_account(&cx.txn, name)?;
    let key = properties::account_key(name);
    let properties = changes.apply_to(properties::read(&cx.txn, &key)?);
    validate::properties(&properties)?;
    properties::write(&mut cx.txn, key, properties)?;
    Ok(CommandResponse::Done)
}

pub(crate) fn delete(
    cx: &mut ApplyContext,
    name: &AccountName,
) -> Result<CommandResponse, ApplyError> {
    let account = read::existing_account(&cx.txn, name)?;
    let containers = account.totals.containers;
    if containers > 0 {
        return Err(Reason::AccountNotEmpty { account: name.clone(), containers }.into());
    }
    cx.txn.delete(account::key(name).into_bytes());
    cx.txn.delete(properties::account_key(name).into_bytes());
    Ok(CommandResponse::Done)
}

/// Applies container states from another partition. States are absolute and arrive in order, so the last one is correct
/// even if earlier ones were lost or duplicated.
pub(crate) fn apply_states<'a>(
    cx: &mut ApplyContext,
    source: PartitionId,
    states: impl Iterator<Item = (&'a ContainerState, Option<u64>)>,
) -> Result<CommandResponse, ApplyError> {
    let key = inbound::key(source);
    let mut applied: inbound::AppliedIndex = kv::get(&cx.txn, key.as_bytes())?.unwrap_or_default();
    for (state, created) in states {
        if state.index > applied.0 {
            applied.0 = state.index;
            apply_state(cx, state, created)?;
        }
    }
    kv::put(&mut cx.txn, key, &applied)?;
    Ok(CommandResponse::Done)
}

fn apply_state(
    cx: &mut ApplyContext,
    state: &ContainerState,
    created: Option<u64>,
) -> Result<(), Fatal> {
    let key = listing::key(&state.account, &state.container);
    let before: Option<ListedContainer> = kv::get(&cx.txn, key.as_bytes())?;
    if before.is_none() && state.counters.is_none() {
        return Ok(());
    }
    // The first state of a container creates its account if necessary.
    let new = || AccountRecord { created: cx.date(), ..AccountRecord::default() };
    let mut account = find(cx, &state.account)?.unwrap_or_else(new);
    // If the totals are being recomputed, this container may already have been counted.
    let recount = account.refresh.as_mut().filter(|refresh| state.container <= refresh.upto);
    for totals in
        [&mut account.totals].into_iter().chain(recount.map(|refresh| &mut refresh.totals))
    {
        before.iter().for_each(|listed| totals.remove(&listed.counters));
        state.counters.iter().for_each(|counters| totals.add(counters));
    }
    kv::put(&mut cx.txn, account::key(&state.account), &account)?;
    match state.counters {
        Some(counters) => kv::put(&mut cx.txn, key, &ListedContainer { counters, created }),
        None => {
            cx.txn.delete(key.into_bytes());
            Ok(())
        }
    }
}

fn find(cx: &ApplyContext, name: &AccountName) -> Result<Option<AccountRecord>, Fatal> {
    kv::get(&cx.txn, account::key(name).as_bytes())
}
