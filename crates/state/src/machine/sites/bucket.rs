//! Fences, drills, and the settings that a replica gets from its source.
//!
//! A *fence* stops the writes and lifecycle rules of a container. A *drill* makes a replica writable for a test.
//!
//! An *order* gives the mirror of a whole account its role, such as source or replica. Later orders have higher
//! numbers. Gateways carry out an order container by container, and each of those commands has the order's number. A
//! command without a number concerns one container alone.

use crate::{
    CommandResponse, Fatal, PropertyChanges, PutDocument, SetBucketSite, UpdateContainer,
    error::ApplyError,
    kv::{
        self,
        containers::container::{self as containers, ContainerRecord},
        sites,
    },
    machine::{
        ApplyContext,
        containers::{configuration, container, job},
        replication::{addressed, replica},
    },
    reason::Reason,
};
use model::{
    ContainerId, Frozen,
    sites::{BucketChange, Configuration, Revocation},
};

/// Changes a container's part in a mirror. The container remembers the last order of its account's mirror, and rejects
/// the earlier orders that a stalled gateway may still follow.
pub(crate) fn set(
    cx: &mut ApplyContext,
    command: &SetBucketSite,
) -> Result<CommandResponse, ApplyError> {
    let id = &command.container;
    let mut container = addressed(cx, id, command.incarnation)?;
    // 0 if no order has reached the container.
    let last_order = sites::bucket(&cx.txn, id)?.order;
    if command.order.is_some_and(|order| order < last_order) {
        return Err(Reason::MirrorChanged.into());
    }
    let mut complete = true;
    match &command.change {
        BucketChange::Fence { rule } => {
            let has_expected_rule = rule.is_none() || *rule == container.role.rule;
            if has_expected_rule {
                set_fenced(cx, id, &mut container, true)?;
            }
        }
        BucketChange::Unfence => {
            // An order may lift only a fence that an earlier order has set. If no order has reached the container, any
            // fence comes from the container's own replication, and stays. The order is not recorded either, or a
            // repetition of this command would find `last_order` set, and would lift the fence.
            let is_first_order = command.order.is_some() && last_order == 0;
            if is_first_order {
                return Ok(CommandResponse::Progress { complete: true });
            }
            set_fenced(cx, id, &mut container, false)?;
        }
        BucketChange::Promote { is_drill } => {
            complete = replica::promote(cx, id, &mut container, *is_drill)?;
        }
        BucketChange::Accept { user, contents } => {
            complete = replica::accept(cx, id, &mut container, user, *contents)?;
        }
        // These two write the container's record themselves, and record no order.
        BucketChange::Configure(change) => return configure(cx, command, &container, change),
        BucketChange::Revoke(change) => return revoke(cx, command, container, change),
        BucketChange::Report { warnings, shared_denies } => {
            sites::update_bucket(&mut cx.txn, id, |site| {
                site.warnings.clone_from(warnings);
                if let Some(shared) = shared_denies {
                    site.shared_denies.clone_from(shared);
                }
            })?;
        }
        BucketChange::AddLostHistory(periods) => {
            periods.iter().for_each(|period| container.lost_history.add(period.clone()));
        }
    }
    if let Some(order) = command.order {
        sites::update_bucket(&mut cx.txn, id, |site| site.order = order)?;
    }
    kv::put(&mut cx.txn, containers::key(id), &container)?;
    Ok(CommandResponse::Progress { complete })
}

fn set_fenced(
    cx: &mut ApplyContext,
    id: &ContainerId,
    container: &mut ContainerRecord,
    is_fenced: bool,
) -> Result<(), Fatal> {
    if container.role.fenced == is_fenced {
        return Ok(());
    }
    container.role.fenced = is_fenced;
    job::reschedule_lifecycle(cx, id, container)
}

fn set_frozen(
    cx: &mut ApplyContext,
    command: &SetBucketSite,
    frozen: Frozen,
) -> Result<(), ApplyError> {
    let mut container = addressed(cx, &command.container, command.incarnation)?;
    container.frozen = frozen;
    Ok(kv::put(&mut cx.txn, containers::key(&command.container), &container)?)
}

/// Gives a replica the settings of its source. Even a frozen replica takes the source's restrictions, or it would stay
/// public after the source was closed.
fn configure(
    cx: &mut ApplyContext,
    command: &SetBucketSite,
    container: &ContainerRecord,
    change: &Configuration,
) -> Result<CommandResponse, ApplyError> {
    // Of the changes that a gateway sends, only the one with the restrictions sets `expected`.
    let has_restrictions = change.expected.is_some();
    let bypasses_freeze = has_restrictions && container.frozen == Frozen::Forever;
    if bypasses_freeze {
        set_frozen(cx, command, Frozen::No)?;
    }
    let response = write_settings(cx, command, change)?;
    if bypasses_freeze {
        set_frozen(cx, command, Frozen::Forever)?;
    }
    Ok(response)
}

/// Applies revocations of access to the settings of a fenced source, which takes no other
/// change. Rejected if its configurations have changed since the caller read them.
fn revoke(
    cx: &mut ApplyContext,
    command: &SetBucketSite,
    mut container: ContainerRecord,
    change: &Revocation,
) -> Result<CommandResponse, ApplyError> {
    let SetBucketSite { container: id, incarnation, .. } = *command;
    let is_fenced_source = container.role.fenced && !container.role.replica;
    if !is_fenced_source || container.configurations != change.expected {
        return Err(Reason::MirrorChanged.into());
    }
    // The fence and a freeze are lifted only within this command.
    let frozen = std::mem::replace(&mut container.frozen, Frozen::No);
    container.role.fenced = false;
    kv::put(&mut cx.txn, containers::key(&id), &container)?;
    for (kind, bytes) in change.documents.clone() {
        configuration::put(cx, &PutDocument { container: id, incarnation, kind, bytes })?;
    }
    if !change.properties.is_empty() {
        let remove = change.properties.clone();
        let properties = PropertyChanges { remove, ..PropertyChanges::default() };
        let update = UpdateContainer {
            container: id,
            properties,
            policy: None,
            versioning: None,
            quota: None,
        };
        container::update(cx, &update)?;
    }
    let mut container = addressed(cx, &id, incarnation)?;
    container.frozen = frozen;
    set_fenced(cx, &id, &mut container, true)?;
    kv::put(&mut cx.txn, containers::key(&id), &container)?;
    sites::update_bucket(&mut cx.txn, &id, |site| site.shared_denies.extend(&change.shared))?;
    Ok(CommandResponse::Progress { complete: true })
}

/// Writes the settings of `change` to a replica. The response is incomplete if the command must be repeated.
fn write_settings(
    cx: &mut ApplyContext,
    command: &SetBucketSite,
    change: &Configuration,
) -> Result<CommandResponse, ApplyError> {
    let SetBucketSite { container: id, incarnation, .. } = *command;
    let before = container::in_session(cx, &id, change.session)?;
    if let Some(expected) = &change.expected
        && *expected != before.configurations
    {
        return Err(Reason::MirrorChanged.into());
    }
    let mut complete = true;
    for (kind, bytes) in change.documents.clone() {
        let put = PutDocument { container: id, incarnation, kind, bytes };
        let response = configuration::put(cx, &put)?;
        if !matches!(response, CommandResponse::DocumentPut { complete: true }) {
            complete = false;
        }
    }
    if change.properties.is_some() || change.policy.is_some() || change.removes_quota {
        container::update(cx, &container_update(id, change))?;
    }
    if let Some((settings, shared_denies)) = change.source.clone() {
        sites::update_bucket(&mut cx.txn, &id, |site| {
            site.source = Some(settings);
            site.shared_denies = shared_denies;
        })?;
    }
    Ok(CommandResponse::Progress { complete })
}

/// The command that applies the properties, the storage policy and the quota of `change`.
fn container_update(container: ContainerId, change: &Configuration) -> UpdateContainer {
    let properties = match change.properties.clone() {
        Some(all) => PropertyChanges { clear: true, remove: Vec::new(), set: all },
        None => PropertyChanges::default(),
    };
    // `Some(None)` removes the quota, and `None` keeps it.
    let quota = if change.removes_quota { Some(None) } else { None };
    UpdateContainer {
        container,
        properties,
        policy: change.policy.clone(),
        versioning: None,
        quota,
    }
}
