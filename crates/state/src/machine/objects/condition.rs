//! Conditions of commands on objects.

use super::{Context, revisions::Revisions};
use crate::{
    Failure,
    kv::head::{Head, Versioned},
    read::missing_object,
};
use model::{
    Condition, Error, ErrorKind, MAX_CONDITIONS, ObjectName, Precondition, Rules, Subject, Which,
};

/// Refuses a command unless all its conditions hold of a revision.
pub(super) fn check(
    cx: &Context,
    revisions: &Revisions,
    which: Which,
    conditions: &[Condition],
) -> Result<(), Failure> {
    check_all(cx, revisions, which, conditions, false)
}

/// The same for a removal. By the rules of S3, a delete marker is a version without content.
pub(super) fn check_removal(
    cx: &Context,
    revisions: &Revisions,
    which: Which,
    conditions: &[Condition],
) -> Result<(), Failure> {
    check_all(cx, revisions, which, conditions, revisions.rules == Rules::S3)
}

fn check_all(
    cx: &Context,
    revisions: &Revisions,
    which: Which,
    conditions: &[Condition],
    markers: bool,
) -> Result<(), Failure> {
    if conditions.is_empty() {
        return Ok(());
    }
    if conditions.len() > MAX_CONDITIONS {
        let message = format!("a request has at most {MAX_CONDITIONS} conditions");
        return Err(Error::invalid(message).into());
    }
    let found = revisions.shown(cx, which)?.filter(|(_, head)| !head.is_over(cx.passed()));
    let number = found.as_ref().map(|(version, _)| *version);
    let version = found.as_ref().map(|(_, head)| head).filter(|head| !head.is_marker());
    let is_present = version.is_some() || markers && found.is_some();
    let is_current = revisions.current(cx)?.map(|(current, _)| current) == number;
    let is_newest = revisions.newest().map(|(newest, _)| *newest) == number;
    let has_etag = |wanted: &str| {
        let etag = version.and_then(|head| head.notes.etag.clone().or_else(|| head.content_etag()));
        etag.is_some_and(|etag| etag.eq_ignore_ascii_case(wanted))
    };
    let ends = |head: &Head| revisions.current_until().filter(|_| is_current).or(head.delete_at);
    for condition in conditions {
        let holds = match condition {
            Condition::Absent => version.is_none(),
            Condition::Present => is_present,
            Condition::Version(wanted) => number == Some(*wanted),
            Condition::Etag(wanted) => has_etag(wanted),
            Condition::NotEtag(unwanted) => !has_etag(unwanted),
            Condition::Modified(at) => version.is_some_and(|head| head.modified / 1_000_000 == *at),
            Condition::Size(bytes) => version.is_some_and(|head| head.size == *bytes),
            Condition::EndsAt(at) => version.and_then(ends) == Some(*at),
            Condition::Covered => found.is_some() && !is_current && !is_newest,
            Condition::Latest(latest) => check_latest(cx, revisions, latest).map(|()| true)?,
        };
        match (holds, is_present) {
            (true, _) => {}
            (false, true) => return Err(unmet(revisions.object.name, found.as_ref()).into()),
            (false, false) => return Err(missing_object(revisions.object.name, which).into()),
        }
    }
    Ok(())
}

/// Whether there is no live object whose latest version is this one, at a time in microseconds
/// since 1970: a delete marker or an expired version is none.
pub(super) fn is_absent(latest: Option<&Versioned>, now: u64) -> bool {
    latest.is_none_or(|(_, head)| head.is_marker() || head.is_over(now))
}

/// Refuses a command unless its precondition holds of the current version.
pub(super) fn check_latest(
    cx: &Context,
    revisions: &Revisions,
    condition: &Precondition,
) -> Result<(), Failure> {
    let latest = revisions.current(cx)?;
    let met = match condition {
        Precondition::None => true,
        Precondition::Absent => is_absent(latest.as_ref(), cx.passed()),
        Precondition::Version(wanted) => {
            [latest.as_ref().map(|(version, _)| *version), revisions.pointer]
                .contains(&Some(*wanted))
        }
        Precondition::Etag(wanted) => {
            let etag = latest.as_ref().and_then(|(_, head)| head.content_etag());
            etag.is_some_and(|etag| etag.eq_ignore_ascii_case(wanted))
        }
    };
    if met { Ok(()) } else { Err(unmet(revisions.object.name, latest.as_ref()).into()) }
}

fn unmet(name: &ObjectName, found: Option<&Versioned>) -> Error {
    let found = match found.map(|(version, head)| (version, head, head.content_etag())) {
        None => "does not exist".to_owned(),
        Some((version, head, _)) if head.is_marker() => format!("was deleted at {version}"),
        Some((version, _, Some(etag))) => format!("is at version {version} with tag {etag}"),
        Some((version, _, None)) => format!("is at version {version}"),
    };
    let message = format!("object {name} {found}, which the request's condition excludes");
    Error::new(ErrorKind::Precondition, Subject::Object, message)
}
