//! Object lock: [`permit`] is the one place that allows a version to be removed or changed.

use super::{
    Context, condition, container,
    revisions::{self, Object},
};
use crate::{
    Answer, Failure, LockContainer, LockObject,
    kv::{container::Container, head::Head},
};
use model::{
    ContainerId, Error, ErrorKind, Lock, LockMode, ObjectName, Retention, Rules, Subject, Version,
};

/// Refuses to remove or change a version that is locked. `bypass` passes a governance retention.
pub(super) fn permit(
    cx: &Context,
    (name, version): (&ObjectName, Version),
    head: &Head,
    bypass: bool,
) -> Result<(), Error> {
    if head.lock.hold {
        return Err(denied(name, version, "is under a legal hold: release the hold first"));
    }
    permit_retention(cx, (name, version), head, bypass)
}

fn permit_retention(
    cx: &Context,
    (name, version): (&ObjectName, Version),
    head: &Head,
    bypass: bool,
) -> Result<(), Error> {
    let Some(Retention { mode, until }) = head.retention(cx.passed()) else { return Ok(()) };
    let advice = match mode {
        LockMode::Governance if bypass => return Ok(()),
        LockMode::Governance => "wait, or have an admin bypass the retention",
        LockMode::Compliance => "nobody can shorten that",
    };
    let left = match until - cx.passed() / 1_000_000 {
        seconds @ ..=7200 => format!("{seconds} s"),
        seconds @ ..=172_800 => format!("{} hours", seconds.div_ceil(3600)),
        seconds => format!("{} days", seconds.div_ceil(86_400)),
    };
    Err(denied(name, version, &format!("is locked in {mode} mode for another {left}: {advice}")))
}

fn denied(name: &ObjectName, version: Version, reason: &str) -> Error {
    let message = format!("version {version} of object {name} {reason}");
    Error::new(ErrorKind::Denied, Subject::Object, message)
}

/// The lock of a new version: the one it brings, with the container's default if it has no retention.
pub(super) fn of_new(cx: &Context, container: &Container, brought: Lock) -> Result<Lock, Error> {
    if !brought.is_empty() {
        check_asked(cx, container, brought.retention)?;
    }
    let default = container.lock.and_then(|lock| lock.default).map(|default| Retention {
        mode: default.mode,
        until: cx.now().div_ceil(1_000_000) + default.period.seconds(),
    });
    Ok(Lock { retention: brought.retention.or(default), ..brought })
}

/// The last second of the year 9999: later times cannot be shown, and are milliseconds by mistake.
const LATEST_END: u64 = 253_402_300_799;

fn check_asked(cx: &Context, container: &Container, asked: Option<Retention>) -> Result<(), Error> {
    if container.lock.is_none() {
        let name = &container.name;
        let message = format!("container {name} has no object lock: turn it on first");
        return Err(Error::new(ErrorKind::Invalid, Subject::Container, message));
    }
    let allowed = cx.passed() / 1_000_000 + 1..=LATEST_END;
    if asked.is_some_and(|retention| !allowed.contains(&retention.until)) {
        return Err(Error::invalid("a retention must end in the future, before the year 10000"));
    }
    Ok(())
}

/// Refuses object lock in a container that keeps no versions.
pub(super) fn check_versioning(container: &Container) -> Result<(), Error> {
    if container.lock.is_none() || container.versioning.keeps_versions() {
        return Ok(());
    }
    let message = format!("container {} must keep versions for its object lock", container.name);
    Err(Error::new(ErrorKind::Conflict, Subject::Container, message))
}

pub(super) fn lock_container(cx: &mut Context, command: &LockContainer) -> Result<Answer, Failure> {
    let (LockContainer::Existing(_, lock) | LockContainer::New(_, lock)) = command;
    lock.default.map_or(Ok(()), |default| default.period.check())?;
    let (id, created) = match command {
        LockContainer::Existing(id, _) => (*id, false),
        LockContainer::New(new, _) => match container::create(cx, new)? {
            Answer::Created { created: true } => {
                (ContainerId::of(&new.account, &new.container), true)
            }
            exists => return Ok(exists),
        },
    };
    let mut container = container::writable(cx, &id)?;
    (container.lock, container.modified) = (Some(*lock), cx.now());
    check_versioning(&container)?;
    container::save(cx, &id, &container)?;
    Ok(Answer::Created { created })
}

pub(super) fn lock_object(cx: &mut Context, command: &LockObject) -> Result<Answer, Failure> {
    let object = Object { container: &command.container, name: &command.object };
    revisions::edit(cx, object, Rules::S3, |cx, revisions| {
        check_asked(cx, revisions.container, command.retention.flatten())?;
        condition::check(cx, revisions, command.which, &command.conditions)?;
        let (version, mut head) = revisions.unexpired(cx, command.which)?;
        if let Some(asked) = command.retention {
            let both = head.lock.retention.zip(asked);
            if !both.is_some_and(|(old, new)| new.mode == old.mode && new.until >= old.until) {
                permit_retention(cx, (object.name, version), &head, command.bypass)?;
            }
            head.lock.retention = asked;
        }
        head.lock.hold = command.hold.unwrap_or(head.lock.hold);
        let stored = revisions.stored(version, &head);
        revisions.change(cx, (version, head), None)?;
        Ok(Answer::Stored(stored))
    })
}
