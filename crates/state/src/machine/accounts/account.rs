//! Accounts, and the container states that are reported to them.

use crate::{
    CommandResponse, ContainerState, Fatal, PropertyChanges,
    error::ApplyError,
    kv::{
        self,
        accounts::{
            account::{self, AccountRecord, AccountTotals},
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

/// Creates an account. An existing account stays as it is, and keeps its properties.
pub(crate) fn create(
    cx: &mut ApplyContext,
    name: &AccountName,
    properties: &Properties,
) -> Result<CommandResponse, ApplyError> {
    validate::properties(properties)?;
    if find(cx, name)?.is_some() {
        return Ok(CommandResponse::Created { created: false });
    }
    let account = empty_account(cx);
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
/// even if earlier ones were lost or duplicated. Each state comes with its container's date of creation, if known.
pub(crate) fn apply_states<'a>(
    cx: &mut ApplyContext,
    source: PartitionId,
    states: impl Iterator<Item = (&'a ContainerState, Option<u64>)>,
) -> Result<CommandResponse, ApplyError> {
    let key = inbound::key(source);
    let stored: inbound::AppliedIndex = kv::get(&cx.txn, key.as_bytes())?.unwrap_or_default();
    let mut last_applied = stored.0;
    for (state, created) in states {
        if state.index > last_applied {
            last_applied = state.index;
            apply_state(cx, state, created)?;
        }
    }
    kv::put(&mut cx.txn, key, &inbound::AppliedIndex(last_applied))?;
    Ok(CommandResponse::Done)
}

/// Updates a container in its account's list and totals.
fn apply_state(
    cx: &mut ApplyContext,
    state: &ContainerState,
    created: Option<u64>,
) -> Result<(), Fatal> {
    let key = listing::key(&state.account, &state.container);
    let listed: Option<ListedContainer> = kv::get(&cx.txn, key.as_bytes())?;
    let is_deleted = state.counters.is_none();
    if is_deleted && listed.is_none() {
        return Ok(());
    }

    // The first state of a container creates its account if necessary.
    let mut account = find(cx, &state.account)?.unwrap_or_else(|| empty_account(cx));
    replace_counters(cx, &mut account.totals, listed.as_ref(), state);
    // If the totals are being recomputed, this container may already have been counted.
    if let Some(refresh) = &mut account.refresh
        && state.container <= refresh.upto
    {
        replace_counters(cx, &mut refresh.totals, listed.as_ref(), state);
    }
    kv::put(&mut cx.txn, account::key(&state.account), &account)?;

    match state.counters {
        Some(counters) => kv::put(&mut cx.txn, key, &ListedContainer { counters, created })?,
        None => cx.txn.delete(key.into_bytes()),
    }
    Ok(())
}

fn replace_counters(
    cx: &mut ApplyContext,
    totals: &mut AccountTotals,
    old: Option<&ListedContainer>,
    new: &ContainerState,
) {
    if let Some(old) = old {
        totals.remove(&mut cx.txn, &old.counters);
    }
    if let Some(counters) = &new.counters {
        totals.add(counters);
    }
}

fn empty_account(cx: &ApplyContext) -> AccountRecord {
    AccountRecord { created: cx.date(), ..AccountRecord::default() }
}

fn find(cx: &ApplyContext, name: &AccountName) -> Result<Option<AccountRecord>, Fatal> {
    kv::get(&cx.txn, account::key(name).as_bytes())
}
