//! Object lock: [`permit`] is the one place that allows a version to be removed or changed, and [`permit_conversion`]
//! the one that allows its data to get another encoding.

use super::{
    condition,
    revisions::{self, ObjectAddress},
};
use crate::{
    CommandResponse, LockContainer, LockObject,
    error::ApplyError,
    kv::{
        containers::container::ContainerRecord,
        objects::version::{LaterRetention, VersionRecord},
        replication::source,
    },
    machine::{ApplyContext, containers::container},
    reason::Reason,
};
use model::{
    BlobId, ContainerId, ContainerLock, Lock, LockMode, Method, ObjectName, PolicyName, Retention,
    Rules, Version, clock::is_future, level,
};
use std::collections::BTreeSet;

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

/// As [`permit`], but ignores a legal hold.
pub(crate) fn permit_retention(
    cx: &ApplyContext,
    (name, version): (&ObjectName, Version),
    record: &VersionRecord,
    bypass: bool,
) -> Result<(), Reason> {
    let Some(Retention { mode, until }) = record.retention(cx.lock_clock(record)) else {
        return Ok(());
    };
    if bypass && mode == LockMode::Governance {
        return Ok(());
    }
    let seconds = until.saturating_sub(cx.expiry_clock() / 1_000_000);
    let undoubted_clock = cx.undoubted_clock(record);
    if seconds == 0 && undoubted_clock < cx.expiry_clock() {
        let seconds = until.saturating_sub(undoubted_clock / 1_000_000);
        return Err(Reason::RetentionEndedInJump { object: name.clone(), version, seconds });
    }
    Err(Reason::UnderRetention { object: name.clone(), version, mode, seconds })
}

/// How to know whether a conversion lowers redundancy.
#[derive(Clone, Copy)]
pub(crate) enum Rating<'a> {
    /// It does if the new code has less parity.
    ByParity,
    /// It does for these blobs: [`RatedConversion::weakened`](crate::RatedConversion::weakened).
    Weakens(&'a BTreeSet<BlobId>),
}

impl Rating<'_> {
    /// Whether the data of a blob loses redundancy.
    pub(crate) fn weakens(self, blob: &BlobId, old: Method, new: Method) -> bool {
        match self {
            Self::ByParity => new.parity() < old.parity(),
            Self::Weakens(blobs) => blobs.contains(blob),
        }
    }

    /// Whether inline data gets less redundancy than its policy promised.
    pub(crate) fn weakens_inline(self) -> bool {
        matches!(self, Self::Weakens(blobs) if blobs.contains(&BlobId::NONE))
    }
}

/// Rejects a conversion to `policy` that `weakens` a locked version. Nothing bypasses this, but an admin can remove a
/// governance retention first.
pub(crate) fn permit_conversion(
    cx: &ApplyContext,
    (name, version): (&ObjectName, Version),
    record: &VersionRecord,
    policy: &PolicyName,
    weakens: bool,
) -> Result<(), Reason> {
    let is_enforced = cx.partition.feature_level >= level::KEPT_REDUNDANCY;
    if is_enforced && weakens && cx.is_locked(record) {
        let object = name.clone();
        return Err(Reason::WeakensLockedVersion { object, version, policy: policy.clone() });
    }
    Ok(())
}

/// The lock of a new version: the requested one, with the container's default retention if none was requested.
pub(crate) fn for_new_version(
    cx: &ApplyContext,
    container: &ContainerRecord,
    requested: Lock,
) -> Result<(Lock, Option<LaterRetention>), Reason> {
    if !requested.is_empty() {
        check_requested(cx, container, requested.retention)?;
    }
    let default = container.lock.and_then(|lock| lock.default);
    let (None, Some(default)) = (requested.retention, default) else {
        return Ok((requested, None));
    };
    let end = |start: u64| start.div_ceil(1_000_000) + default.period.seconds();
    let start = cx.retention_start(container)?;
    let retention = Some(Retention { mode: default.mode, until: end(start) });
    let later = LaterRetention { start: cx.now(), until: end(cx.now()) };
    Ok((Lock { retention, ..requested }, is_future(later.start, start).then_some(later)))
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

/// Checks a lock that a replica takes over from its source. The retention may have ended.
pub(crate) fn check_copied(container: &ContainerRecord, lock: Lock) -> Result<(), Reason> {
    if container.lock.is_none() && !lock.is_empty() {
        return Err(Reason::ObjectLockOff { container: container.name.clone() });
    }
    if lock.retention.is_some_and(|retention| retention.until > MAX_RETAIN_UNTIL) {
        return Err(Reason::InvalidRetentionEnd);
    }
    Ok(())
}

/// Whether a new retention has the mode of the old one, and lasts at least as long.
pub(crate) fn extends(old: Option<Retention>, new: Option<Retention>) -> bool {
    old.zip(new).is_some_and(|(old, new)| new.mode == old.mode && new.until >= old.until)
}

pub(crate) fn check_default(lock: ContainerLock) -> Result<(), Reason> {
    let checked = lock.default.map_or(Ok(()), |default| default.period.check());
    checked.map_err(|_| Reason::InvalidDefaultRetention)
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
    check_default(*lock)?;
    let (id, created) = match command {
        LockContainer::Existing(id, _) => (*id, false),
        LockContainer::New(new, _) => match container::create(cx, new)? {
            CommandResponse::Created { created: true } => {
                (ContainerId::of(&new.account, &new.container), true)
            }
            exists => return Ok(exists),
        },
    };
    let mut container = container::configurable(cx, &id)?;
    if container.lock != Some(*lock) {
        source::interrupt(&mut cx.txn, &id, cx.partition.log_time)?;
    }
    container.lock = Some(*lock);
    container.modified = cx.latest_date(&container);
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
            if !extends(record.lock_at(cx.expiry_clock()).retention, requested) {
                permit_retention(cx, (object.name, version), &record, command.bypass)?;
                record.later_retention = None;
            }
            record.lock.retention = requested;
        }
        record.lock.hold = command.hold.unwrap_or(record.lock.hold);
        let stored = revisions.stored(version, &record);
        revisions.change(cx, (version, record), None)?;
        Ok(CommandResponse::Stored(stored))
    })
}
