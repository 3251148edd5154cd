//! Object lock: [`permit`] is the one place that allows a version to be removed or changed.

use super::{
    condition,
    revisions::{self, ObjectAddress},
};
use crate::{
    CommandResponse, LockContainer, LockObject,
    error::ApplyError,
    kv::{containers::container::ContainerRecord, objects::version::VersionRecord},
    machine::{ApplyContext, containers::container},
    reason::Reason,
};
use model::{ContainerId, Lock, LockMode, ObjectName, Retention, Rules, Version};

/// Rejects removing or changing a locked version. `bypass` overrides a governance retention.
pub(crate) fn permit(
    cx: &ApplyContext,
    (name, version): (&ObjectName, Version),
    record: &VersionRecord,
    bypass: bool,
) -> Result<(), Reason> {
    if record.lock.hold {
        return Err(Reason::LegalHold { object: name.clone(), version });
    }
    permit_retention(cx, (name, version), record, bypass)
}

fn permit_retention(
    cx: &ApplyContext,
    (name, version): (&ObjectName, Version),
    record: &VersionRecord,
    bypass: bool,
) -> Result<(), Reason> {
    let Some(Retention { mode, until }) = record.retention(cx.expiry_clock()) else {
        return Ok(());
    };
    if bypass && mode == LockMode::Governance {
        return Ok(());
    }
    let seconds = until - cx.expiry_clock() / 1_000_000;
    Err(Reason::UnderRetention { object: name.clone(), version, mode, seconds })
}

/// The lock of a new version: the requested one, with the container's default retention if none was requested.
pub(crate) fn for_new_version(
    cx: &ApplyContext,
    container: &ContainerRecord,
    requested: Lock,
) -> Result<Lock, Reason> {
    if !requested.is_empty() {
        check_requested(cx, container, requested.retention)?;
    }
    let default = container.lock.and_then(|lock| lock.default).map(|default| Retention {
        mode: default.mode,
        until: cx.now().div_ceil(1_000_000) + default.period.seconds(),
    });
    Ok(Lock { retention: requested.retention.or(default), ..requested })
}

/// The last second of the year 9999. Later times cannot be formatted, and are probably milliseconds by mistake.
const MAX_RETAIN_UNTIL: u64 = 253_402_300_799;

fn check_requested(
    cx: &ApplyContext,
    container: &ContainerRecord,
    requested: Option<Retention>,
) -> Result<(), Reason> {
    if container.lock.is_none() {
        let name = &container.name;
        return Err(Reason::ObjectLockOff { container: name.clone() });
    }
    let allowed = cx.expiry_clock() / 1_000_000 + 1..=MAX_RETAIN_UNTIL;
    if requested.is_some_and(|retention| !allowed.contains(&retention.until)) {
        return Err(Reason::InvalidRetentionEnd);
    }
    Ok(())
}

/// Rejects object lock in a container that keeps no versions.
pub(crate) fn check_versioning(container: &ContainerRecord) -> Result<(), Reason> {
    if container.lock.is_none() || container.versioning.keeps_versions() {
        return Ok(());
    }
    Err(Reason::LockNeedsVersioning { container: container.name.clone() })
}

pub(crate) fn lock_container(
    cx: &mut ApplyContext,
    command: &LockContainer,
) -> Result<CommandResponse, ApplyError> {
    let (LockContainer::Existing(_, lock) | LockContainer::New(_, lock)) = command;
    if lock.default.is_some_and(|default| default.period.check().is_err()) {
        return Err(Reason::InvalidDefaultRetention.into());
    }
    let (id, created) = match command {
        LockContainer::Existing(id, _) => (*id, false),
        LockContainer::New(new, _) => match container::create(cx, new)? {
            CommandResponse::Created { created: true } => {
                (ContainerId::of(&new.account, &new.container), true)
            }
            exists => return Ok(exists),
        },
    };
    let mut container = container::writable(cx, &id)?;
    (container.lock, container.modified) = (Some(*lock), cx.now());
    check_versioning(&container)?;
    container::save(cx, &id, &container)?;
    Ok(CommandResponse::Created { created })
}

pub(crate) fn lock_object(
    cx: &mut ApplyContext,
    command: &LockObject,
) -> Result<CommandResponse, ApplyError> {
    let object = ObjectAddress { container: &command.container, name: &command.object };
    revisions::edit(cx, object, Rules::S3, |cx, revisions| {
        check_requested(cx, revisions.container, command.retention.flatten())?;
        condition::check(cx, revisions, command.which, &command.conditions)?;
        let (version, mut record) = revisions.unexpired(cx, command.which)?;
        if let Some(requested) = command.retention {
            let old_and_new = record.lock.retention.zip(requested);
            if !old_and_new.is_some_and(|(old, new)| new.mode == old.mode && new.until >= old.until)
            {
                permit_retention(cx, (object.name, version), &record, command.bypass)?;
            }
            record.lock.retention = requested;
        }
        record.lock.hold = command.hold.unwrap_or(record.lock.hold);
        let stored = revisions.stored(version, &record);
        revisions.change(cx, (version, record), None)?;
        Ok(CommandResponse::Stored(stored))
    })
}
