//! The outbox: container states that await delivery to their accounts.
//!
//! A state is stored under the log index that queued it. Each container has a pointer to its undelivered state.

use crate::{
    CommandResponse, ContainerCounters, Fatal,
    error::ApplyError,
    kv::{
        self,
        accounts::outbox::{self, OutboxEntry, OutboxPointer},
        containers::container::ContainerRecord,
    },
    machine::ApplyContext,
};
use model::{AccountName, ContainerId, ContainerName};

/// Queues the state of a container after this entry.
pub(crate) fn announce(cx: &mut ApplyContext, container: &ContainerRecord) -> Result<(), Fatal> {
    let counters = ContainerCounters {
        objects: container.objects,
        bytes: container.bytes,
        live_objects: container.live_objects,
        live_bytes: container.live_bytes,
        modified: container.modified.as_micros(),
    };
    let reports_creation_date = cx.features().has_creation_dates();
    let state = OutboxEntry {
        account: container.account.clone(),
        container: container.name.clone(),
        counters: Some(counters),
        created: if reports_creation_date { Some(container.created.as_micros()) } else { None },
    };
    queue(cx, &state)
}

/// Queues the deletion of a container.
pub(crate) fn announce_deleted(
    cx: &mut ApplyContext,
    account: &AccountName,
    container: &ContainerName,
) -> Result<(), Fatal> {
    let state = OutboxEntry {
        account: account.clone(),
        container: container.clone(),
        counters: None,
        created: None,
    };
    queue(cx, &state)
}

/// Replaces the container's previous state if that is still undelivered, because states are absolute.
fn queue(cx: &mut ApplyContext, state: &OutboxEntry) -> Result<(), Fatal> {
    let pointer_key = outbox::pointer_key(&ContainerId::of(&state.account, &state.container));
    match kv::get::<OutboxPointer>(&cx.txn, pointer_key.as_bytes())? {
        Some(OutboxPointer(previous)) => cx.txn.delete(outbox::key(previous).into_bytes()),
        None => cx.partition.outbox += 1,
    }
    kv::put(&mut cx.txn, outbox::key(cx.index), state)?;
    kv::put(&mut cx.txn, pointer_key, &OutboxPointer(cx.index))
}

/// Removes delivered states. Those that were replaced in the meantime are already gone.
pub(crate) fn delivered(
    cx: &mut ApplyContext,
    indexes: &[u64],
) -> Result<CommandResponse, ApplyError> {
    for index in indexes {
        let key = outbox::key(*index);
        let Some(state) = kv::get::<OutboxEntry>(&cx.txn, key.as_bytes())? else {
            continue;
        };
        let container = ContainerId::of(&state.account, &state.container);
        cx.txn.delete(key.into_bytes());
        cx.txn.delete(outbox::pointer_key(&container).into_bytes());
        cx.txn.decrease("partition.outbox", &mut cx.partition.outbox, 1);
    }
    Ok(CommandResponse::Done)
}
