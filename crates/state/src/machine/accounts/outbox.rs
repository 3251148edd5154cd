//! The outbox: container states that await delivery to their accounts.

use crate::{
    CommandResponse, ContainerCounters, Fatal,
    error::ApplyError,
    kv::{self, accounts::outbox, containers::container::ContainerRecord},
    machine::ApplyContext,
};
use model::{AccountName, ContainerId, ContainerName, level};

/// Queues the state of a container after this entry.
pub(crate) fn announce(cx: &mut ApplyContext, container: &ContainerRecord) -> Result<(), Fatal> {
    let counters = ContainerCounters {
        objects: container.objects,
        bytes: container.bytes,
        live_objects: container.live_objects,
        live_bytes: container.live_bytes,
        modified: container.modified,
    };
    let created = (cx.partition.feature_level >= level::ACCESS_KEYS).then_some(container.created);
    queue(cx, &container.account, &container.name, Some(counters), created)
}

/// Queues the deletion of a container.
pub(crate) fn announce_deleted(
    cx: &mut ApplyContext,
    account: &AccountName,
    container: &ContainerName,
) -> Result<(), Fatal> {
    queue(cx, account, container, None, None)
}

/// Replaces the container's previous state if that is still undelivered, because states are absolute.
fn queue(
    cx: &mut ApplyContext,
    account: &AccountName,
    container: &ContainerName,
    counters: Option<ContainerCounters>,
    created: Option<u64>,
) -> Result<(), Fatal> {
    let pointer = outbox::pointer_key(&ContainerId::of(account, container));
    match kv::get::<outbox::OutboxPointer>(&cx.txn, pointer.as_bytes())? {
        Some(before) => cx.txn.delete(outbox::key(before.0).into_bytes()),
        None => cx.partition.outbox += 1,
    }
    let (account, container) = (account.clone(), container.clone());
    let state = outbox::OutboxEntry { account, container, counters, created };
    kv::put(&mut cx.txn, outbox::key(cx.index), &state)?;
    kv::put(&mut cx.txn, pointer, &outbox::OutboxPointer(cx.index))
}

/// Removes delivered states. Those that were replaced in the meantime are already gone.
pub(crate) fn delivered(
    cx: &mut ApplyContext,
    indexes: &[u64],
) -> Result<CommandResponse, ApplyError> {
    for index in indexes {
        let key = outbox::key(*index);
        let Some(state) = kv::get::<outbox::OutboxEntry>(&cx.txn, key.as_bytes())? else {
            continue;
        };
        let container = ContainerId::of(&state.account, &state.container);
        cx.txn.delete(key.into_bytes());
        cx.txn.delete(outbox::pointer_key(&container).into_bytes());
        cx.partition.outbox = cx.partition.outbox.saturating_sub(1);
    }
    Ok(CommandResponse::Done)
}
