//! Conditions of commands on objects.

use super::revisions::ObjectRevisions;
use crate::{
    error::ApplyError,
    kv::objects::version::{StoredRevision, VersionRecord},
    machine::ApplyContext,
    reason::Reason,
};
use model::{Condition, MAX_CONDITIONS, ObjectName, Precondition, Rules, Which, level};

/// Rejects a command unless all its conditions hold for a revision.
pub(crate) fn check(
    cx: &ApplyContext,
    revisions: &ObjectRevisions,
    which: Which,
    conditions: &[Condition],
) -> Result<(), ApplyError> {
    check_all(cx, revisions, which, conditions, false)
}

/// As [`check`], for a removal. By the rules of S3, a delete marker counts as a version without data.
pub(crate) fn check_removal(
    cx: &ApplyContext,
    revisions: &ObjectRevisions,
    which: Which,
    conditions: &[Condition],
) -> Result<(), ApplyError> {
    check_all(cx, revisions, which, conditions, revisions.rules == Rules::S3)
}

fn check_all(
    cx: &ApplyContext,
    revisions: &ObjectRevisions,
    which: Which,
    conditions: &[Condition],
    markers: bool,
) -> Result<(), ApplyError> {
    if conditions.is_empty() {
        return Ok(());
    }
    if conditions.len() > MAX_CONDITIONS {
        return Err(Reason::TooManyConditions.into());
    }
    // A version that only an unconfirmed jump of the clock has expired must not be replaced as absent.
    let is_expired = |record: &VersionRecord| record.is_expired(cx.undoubted_clock(record));
    let revision = revisions.visible(cx, which)?.filter(|(_, record)| !is_expired(record));
    let number = revision.as_ref().map(|(version, _)| *version);
    let version = revision.as_ref().map(|(_, record)| record).filter(|record| !record.is_marker());
    let is_present = version.is_some() || markers && revision.is_some();
    let is_current = revisions.current(cx)?.map(|(current, _)| current) == number;
    let is_newest = revisions.newest().map(|(newest, _)| *newest) == number;
    let has_etag = |etag: &str| version.is_some_and(|record| matches_etag(cx, record, etag));
    let expires_at = |record: &VersionRecord| {
        revisions.current_until().filter(|_| is_current).or(record.delete_at)
    };
    for condition in conditions {
        let holds = match condition {
            Condition::Absent => version.is_none(),
            Condition::Present => is_present,
            Condition::Version(expected) => number == Some(*expected),
            Condition::Etag(expected) => has_etag(expected),
            Condition::NotEtag(excluded) => !has_etag(excluded),
            Condition::Modified(at) => {
                version.is_some_and(|record| record.modified / 1_000_000 == *at)
            }
            Condition::Size(bytes) => version.is_some_and(|record| record.clear_size() == *bytes),
            Condition::EndsAt(at) => version.and_then(expires_at) == Some(*at),
            Condition::Covered => revision.is_some() && !is_current && !is_newest,
            Condition::Latest(latest) => check_latest(cx, revisions, latest).map(|()| true)?,
        };
        match (holds, is_present) {
            (true, _) => {}
            (false, true) => return Err(unmet(revisions.object.name, revision.as_ref()).into()),
            (false, false) => {
                return Err(Reason::missing_object(revisions.object.name, which).into());
            }
        }
    }
    Ok(())
}

fn matches_etag(cx: &ApplyContext, record: &VersionRecord, expected: &str) -> bool {
    let is_expected = |etag: String| etag.eq_ignore_ascii_case(expected);
    let stored_etag = record.notes.etag.clone().or_else(|| record.content_etag());
    if stored_etag.is_some_and(is_expected) {
        return true;
    }
    cx.partition.feature_level >= level::SUBSTITUTE_ETAGS
        && record.substitute_etag().is_some_and(is_expected)
}

/// Whether an object with this latest revision is absent at `now`, in microseconds since 1970. A delete marker or an
/// expired version counts as absent.
pub(crate) fn is_absent(latest: Option<&StoredRevision>, now: u64) -> bool {
    latest.is_none_or(|(_, record)| record.is_marker() || record.is_expired(now))
}

/// Rejects a command unless its precondition holds for the current version.
pub(crate) fn check_latest(
    cx: &ApplyContext,
    revisions: &ObjectRevisions,
    condition: &Precondition,
) -> Result<(), ApplyError> {
    let latest = revisions.current(cx)?;
    let met = match condition {
        Precondition::None => true,
        Precondition::Absent => {
            let clock = latest.as_ref().map_or(0, |(_, record)| cx.undoubted_clock(record));
            is_absent(latest.as_ref(), clock)
        }
        Precondition::Version(expected) => {
            [latest.as_ref().map(|(version, _)| *version), revisions.pointer]
                .contains(&Some(*expected))
        }
        Precondition::Etag(expected) => {
            let etag = latest.as_ref().and_then(|(_, record)| record.content_etag());
            etag.is_some_and(|etag| etag.eq_ignore_ascii_case(expected))
        }
    };
    if met { Ok(()) } else { Err(unmet(revisions.object.name, latest.as_ref()).into()) }
}

fn unmet(name: &ObjectName, revision: Option<&StoredRevision>) -> Reason {
    let object = name.clone();
    let Some((version, record)) = revision else {
        return Reason::ConditionOnMissingObject { object };
    };
    let version = *version;
    match record.content_etag() {
        _ if record.is_marker() => Reason::ConditionOnDeletedObject { object, version },
        Some(etag) => Reason::ConditionOnEtag { object, version, etag },
        None => Reason::ConditionOnVersion { object, version },
    }
}
