//! Fences, drills, and the settings that a replica gets from its source.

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
    sites::{BucketChange, Configuration},
};

pub(crate) fn set(
    cx: &mut ApplyContext,
    command: &SetBucketSite,
) -> Result<CommandResponse, ApplyError> {
    let id = &command.container;
    let mut container = addressed(cx, id, command.incarnation)?;
    let last_order = sites::bucket(&cx.txn, id)?.order;
    if command.order.is_some_and(|order| order < last_order) {
        return Err(Reason::MirrorChanged.into());
    }
    let mut complete = true;
    match &command.change {
        BucketChange::Fence { rule } => {
            if rule.is_none() || *rule == container.role.rule {
                set_fenced(cx, id, &mut container, true)?;
            }
        }
        BucketChange::Unfence if command.order.is_some() && last_order == 0 => {
            return Ok(CommandResponse::Progress { complete });
        }
        BucketChange::Unfence => set_fenced(cx, id, &mut container, false)?,
        BucketChange::Promote { is_drill } => {
            complete = replica::promote(cx, (id, &mut container), *is_drill)?;
        }
        BucketChange::Accept { user, contents } => {
            complete = replica::accept(cx, (id, &mut container), user, *contents)?;
        }
        // Only the change with the restrictions expects certain documents.
        BucketChange::Configure(change)
            if container.frozen == Frozen::Forever && change.expected.is_some() =>
        {
            set_frozen(cx, command, Frozen::No)?;
            let response = configure(cx, command, change)?;
            set_frozen(cx, command, Frozen::Forever)?;
            return Ok(response);
        }
        BucketChange::Configure(change) => return configure(cx, command, change),
        BucketChange::Report { warnings, shared_denies } => {
            sites::update_bucket(&mut cx.txn, id, |site| {
                site.warnings.clone_from(warnings);
                if let Some(shared) = shared_denies {
                    site.shared_denies.clone_from(shared);
                }
            })?;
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

fn configure(
    cx: &mut ApplyContext,
    command: &SetBucketSite,
    change: &Configuration,
) -> Result<CommandResponse, ApplyError> {
    let SetBucketSite { container: id, incarnation, .. } = *command;
    let before = container::in_session(cx, &id, change.session)?;
    if change.expected.as_ref().is_some_and(|expected| *expected != before.configurations) {
        return Err(Reason::MirrorChanged.into());
    }
    let mut complete = true;
    for (kind, bytes) in change.documents.clone() {
        let put = PutDocument { container: id, incarnation, kind, bytes };
        complete &=
            configuration::put(cx, &put)? == CommandResponse::DocumentPut { complete: true };
    }
    if change.properties.is_some() || change.policy.is_some() || change.removes_quota {
        let replace = |set| PropertyChanges { clear: true, remove: Vec::new(), set };
        let update = UpdateContainer {
            container: id,
            properties: change.properties.clone().map(replace).unwrap_or_default(),
            policy: change.policy.clone(),
            versioning: None,
            quota: change.removes_quota.then_some(None),
        };
        container::update(cx, &update)?;
    }
    if let Some((settings, shared_denies)) = change.source.clone() {
        sites::update_bucket(&mut cx.txn, &id, |site| {
            site.source = Some(settings);
            site.shared_denies = shared_denies;
        })?;
    }
    Ok(CommandResponse::Progress { complete })
}
