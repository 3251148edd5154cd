//! Object lock: [`permit`] is the one place that allows a version to be removed or changed, and [`permit_conversion`]
//! the one that allows its data to get another encoding.
//!
//! A version is locked by a legal hold, or by a retention until a date. No error of the clock may end a retention
//! early, so the time that a large jump forward has skipped counts only once the jump is confirmed.

use super::{
    condition,
    revisions::{self, ObjectAddress},
};
use crate::{
    CommandResponse, Date, LockContainer, LockObject, UnixSeconds,
    error::ApplyError,
    kv::{
        containers::{container::ContainerRecord, irreversible::ChangeKind},
        objects::version::{LaterRetention, VersionRecord},
        replication::{replica, source},
    },
    machine::{ApplyContext, containers::container},
    reason::Reason,
};
use model::{
    BlobId, ContainerId, ContainerLock, Lock, LockMode, Method, ObjectName, PolicyName, Retention,
    Rules, Version, sites::is_site_user,
};
use std::collections::BTreeSet;

/// Rejects removing or changing a locked version. `bypass` overrides a governance retention.
pub(crate) fn permit(
    cx: &ApplyContext,
    name: &ObjectName,
    version: Version,
    record: &VersionRecord,
    bypass: bool,
) -> Result<(), Reason> {
    if record.lock.hold {
        return Err(Reason::LegalHold { object: name.clone(), version });
    }
    permit_retention(cx, name, version, record, bypass)
}

/// As [`permit`], but ignores a legal hold.
pub(crate) fn permit_retention(
    cx: &ApplyContext,
    name: &ObjectName,
    version: Version,
    record: &VersionRecord,
    bypass: bool,
) -> Result<(), Reason> {
    let now = cx.lock_clock(record);
    let Some(Retention { mode, until }) = record.retention(now) else {
        return Ok(());
    };
    if bypass && mode == LockMode::Governance {
        return Ok(());
    }
    let object = name.clone();
    let seconds_left = |date: Date| until.saturating_sub(date.second().as_secs());
    // The retention binds, so only the reason is left to choose. It may have ended by the clock, but not by
    // `undoubted`, which is the time without the clock's unconfirmed jumps.
    let ended_in_unconfirmed_jump = seconds_left(now.clock()) == 0 && now.undoubted() < now.clock();
    if ended_in_unconfirmed_jump {
        let seconds = seconds_left(now.undoubted());
        return Err(Reason::RetentionEndedInJump { object, version, seconds });
    }
    Err(Reason::UnderRetention { object, version, mode, seconds: seconds_left(now.clock()) })
}

/// How to know whether a conversion, which gives data another encoding, lowers its redundancy.
#[derive(Clone, Copy)]
pub(crate) enum Rating<'a> {
    /// Redundancy falls if the new code has less parity.
    ByParity,
    /// Redundancy falls for these blobs: [`RatedConversion::weakened`](crate::RatedConversion::weakened).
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
        match self {
            Self::ByParity => false,
            // Inline data has no blob, and is listed as `NONE`.
            Self::Weakens(blobs) => blobs.contains(&BlobId::NONE),
        }
    }
}

/// Rejects a conversion to `policy` that `weakens` a locked version. Nothing bypasses this, but an admin can remove a
/// governance retention first.
pub(crate) fn permit_conversion(
    cx: &ApplyContext,
    name: &ObjectName,
    version: Version,
    record: &VersionRecord,
    policy: &PolicyName,
    weakens: bool,
) -> Result<(), Reason> {
    let is_enforced = cx.features().keeps_redundancy();
    if is_enforced && weakens && cx.is_locked(record) {
        let object = name.clone();
        return Err(Reason::WeakensLockedVersion { object, version, policy: policy.clone() });
    }
    Ok(())
}

/// The lock of a new version: the requested one, with the container's default retention if none was requested. If log
/// time is ahead of the clock, also returns that default retention as counted from log time.
pub(crate) fn for_new_version(
    cx: &ApplyContext,
    container: &ContainerRecord,
    requested: Lock,
) -> Result<(Lock, Option<LaterRetention>), Reason> {
    if !requested.is_empty() {
        check_requested(cx, container, requested.retention)?;
    }
    if requested.retention.is_some() {
        return Ok((requested, None));
    }
    let Some(default) = container.lock.and_then(|lock| lock.default) else {
        return Ok((requested, None));
    };
    let end_seconds =
        |start: Date| start.as_micros().div_ceil(1_000_000) + default.period.seconds();
    let start = cx.retention_start(container)?;
    let retention = Retention { mode: default.mode, until: end_seconds(start) };
    let lock = Lock { retention: Some(retention), ..requested };

    // If log time is ahead of the clock, either may be the wrong one. So the period is also counted from log time.
    let later_start = cx.log_time().assumed_date();
    if later_start.is_future(start) {
        let until = UnixSeconds::from_secs(end_seconds(later_start));
        return Ok((lock, Some(LaterRetention { start: later_start, until })));
    }
    Ok((lock, None))
}

/// The last second of the year 9999. Later times cannot be formatted, and are probably milliseconds by mistake.
const MAX_RETAIN_UNTIL: u64 = 253_402_300_799;

/// Rejects a lock in a container without object lock, and a retention that has ended or ends too late.
fn check_requested(
    cx: &ApplyContext,
    container: &ContainerRecord,
    requested: Option<Retention>,
) -> Result<(), Reason> {
    if container.lock.is_none() {
        return Err(Reason::ObjectLockOff { container: container.name.clone() });
    }
    let Some(retention) = requested else { return Ok(()) };
    let now_seconds = cx.clock().second().as_secs();
    if retention.until <= now_seconds || retention.until > MAX_RETAIN_UNTIL {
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
    match (old, new) {
        (Some(old), Some(new)) => new.mode == old.mode && new.until >= old.until,
        _ => false,
    }
}

/// Rejects a default retention with an invalid period.
pub(crate) fn check_default(lock: ContainerLock) -> Result<(), Reason> {
    let Some(default) = lock.default else { return Ok(()) };
    default.period.check().map_err(|_| Reason::InvalidDefaultRetention)
}

/// Rejects object lock in a container that keeps no versions.
pub(crate) fn check_versioning(container: &ContainerRecord) -> Result<(), Reason> {
    if container.lock.is_none() || container.versioning.keeps_versions() {
        return Ok(());
    }
    Err(Reason::LockNeedsVersioning { container: container.name.clone() })
}

/// Sets the object lock of an existing container, or creates a container with object lock.
pub(crate) fn lock_container(
    cx: &mut ApplyContext,
    command: &LockContainer,
) -> Result<CommandResponse, ApplyError> {
    match command {
        LockContainer::Existing(id, lock) => {
            check_default(*lock)?;
            set_container_lock(cx, id, *lock)?;
            Ok(CommandResponse::Created { created: false })
        }
        LockContainer::New(new, lock) => {
            check_default(*lock)?;
            let response = container::create(cx, new)?;
            // A container that already existed stays as it is.
            if matches!(response, CommandResponse::Created { created: true }) {
                set_container_lock(cx, &ContainerId::of(&new.account, &new.container), *lock)?;
            }
            Ok(response)
        }
    }
}

fn set_container_lock(
    cx: &mut ApplyContext,
    id: &ContainerId,
    lock: ContainerLock,
) -> Result<(), ApplyError> {
    let mut container = container::configurable(cx, id)?;
    if container.lock != Some(lock) {
        // A replica that a site's user writes belongs to a mirrored account, and only the source may change its lock.
        if cx.features().has_one_writer()
            && replica::read(&cx.txn, id)?.is_some_and(|replica| is_site_user(&replica.user))
        {
            return Err(Reason::AccountIsCopy { account: container.account }.into());
        }
        // Replication must send the new setting before any later object.
        source::interrupt(&mut cx.txn, id, cx.partition.log_time)?;
    }
    if container.lock.and_then(|old| old.default) != lock.default {
        cx.record_irreversible(id, ChangeKind::Settings, None)?;
    }
    container.lock = Some(lock);
    container.modified = cx.latest_date(&container);
    check_versioning(&container)?;
    container::save(cx, id, &container)
}

/// Changes the retention or the legal hold of a version.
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
            // A retention may always be extended. For any other change, it must have ended or be bypassed.
            let existing = record.lock_at(cx.clock()).retention;
            if !extends(existing, requested) {
                permit_retention(cx, object.name, version, &record, command.bypass)?;
                record.later_retention = None;
            }
            record.lock.retention = requested;
        }
        if let Some(hold) = command.hold {
            record.lock.hold = hold;
        }
        let stored = revisions.stored(version, &record);
        revisions.change(cx, (version, record), None)?;
        revisions.record_edit(cx, version)?;
        Ok(CommandResponse::Stored(stored))
    })
}
