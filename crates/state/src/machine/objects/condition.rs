//! Checks the conditions of commands on objects.
//!
//! A `Condition` is about the revision (a version or a delete marker) that the command addresses. A `Precondition` is
//! always about the current revision, which is also called the *latest*.

use super::revisions::ObjectRevisions;
use crate::{
    Date, Fatal, UnixSeconds,
    error::ApplyError,
    kv::objects::version::{StoredRevision, VersionRecord},
    machine::ApplyContext,
    reason::Reason,
};
use model::{Condition, MAX_CONDITIONS, ObjectName, Precondition, Rules, Version, Which, level};

/// Whether a delete marker meets [`Condition::Present`].
#[derive(Clone, Copy, PartialEq, Eq)]
enum Markers {
    Present,
    Absent,
}

/// The facts about the addressed revision that conditions ask for.
struct AddressedRevision {
    /// `None` if the revision is missing or has expired.
    revision: Option<StoredRevision>,
    is_present: bool,
    /// Whether the revision meets [`Condition::Covered`].
    is_covered: bool,
    /// When the version stops being current or else expires, in seconds since 1970.
    ends_at: Option<UnixSeconds>,
}

impl AddressedRevision {
    const MISSING: Self =
        Self { revision: None, is_present: false, is_covered: false, ends_at: None };

    fn read(
        cx: &ApplyContext,
        revisions: &ObjectRevisions,
        which: Which,
        markers: Markers,
    ) -> Result<Self, Fatal> {
        let revision = revisions.visible(cx, which)?;
        let current = revisions.current(cx)?;
        let Some((number, record)) = revision else { return Ok(Self::MISSING) };
        // Expiry is judged without the unconfirmed jumps of the clock, so that a wrong jump cannot let a write replace
        // a version as absent.
        if record.is_expired(cx.lock_clock(&record).undoubted()) {
            return Ok(Self::MISSING);
        }
        let is_current = current.is_some_and(|(current, _)| current == number);
        let is_newest = revisions.newest().is_some_and(|(newest, _)| *newest == number);
        let may_be_newest = cx.partition.feature_level >= level::TIMELINES;
        let is_covered = !is_current && (!is_newest || may_be_newest);
        let is_present = !record.is_marker() || markers == Markers::Present;
        let ends_at = if record.is_marker() {
            None
        } else if is_current {
            revisions.current_until().or(record.delete_at)
        } else {
            record.delete_at
        };
        Ok(Self { revision: Some((number, record)), is_present, is_covered, ends_at })
    }

    fn number(&self) -> Option<Version> {
        self.revision.as_ref().map(|(number, _)| *number)
    }

    fn last_return(&self) -> Option<u64> {
        self.revision.as_ref().map(|(_, record)| record.timeline.last_return())
    }

    /// The record, unless the revision is a delete marker.
    fn version(&self) -> Option<&VersionRecord> {
        match &self.revision {
            Some((_, record)) if !record.is_marker() => Some(record),
            _ => None,
        }
    }

    /// The rejection for a condition that does not hold.
    fn rejection(&self, name: &ObjectName, which: Which) -> Reason {
        if self.is_present {
            unmet(name, self.revision.as_ref())
        } else {
            Reason::missing_object(name, which)
        }
    }
}

/// Rejects a command unless all its conditions hold for a revision.
pub(crate) fn check(
    cx: &ApplyContext,
    revisions: &ObjectRevisions,
    which: Which,
    conditions: &[Condition],
) -> Result<(), ApplyError> {
    check_all(cx, revisions, which, conditions, Markers::Absent)
}

/// As [`check`], for a removal. By the rules of S3, a delete marker counts as a version without data.
pub(crate) fn check_removal(
    cx: &ApplyContext,
    revisions: &ObjectRevisions,
    which: Which,
    conditions: &[Condition],
) -> Result<(), ApplyError> {
    let markers = match revisions.rules {
        Rules::S3 => Markers::Present,
        Rules::Swift => Markers::Absent,
    };
    check_all(cx, revisions, which, conditions, markers)
}

fn check_all(
    cx: &ApplyContext,
    revisions: &ObjectRevisions,
    which: Which,
    conditions: &[Condition],
    markers: Markers,
) -> Result<(), ApplyError> {
    if conditions.is_empty() {
        return Ok(());
    }
    if conditions.len() > MAX_CONDITIONS {
        return Err(Reason::TooManyConditions.into());
    }
    let addressed = AddressedRevision::read(cx, revisions, which, markers)?;
    let version = addressed.version();
    let has_etag = |etag: &str| version.is_some_and(|record| matches_etag(cx, record, etag));
    for condition in conditions {
        let holds = match condition {
            Condition::Absent => version.is_none(),
            Condition::Present => addressed.is_present,
            Condition::Version(expected) => addressed.number() == Some(*expected),
            Condition::Etag(expected) => has_etag(expected),
            Condition::NotEtag(excluded) => !has_etag(excluded),
            Condition::Modified(seconds) => {
                version.is_some_and(|record| record.modified.second().as_secs() == *seconds)
            }
            Condition::Size(bytes) => version.is_some_and(|record| record.clear_size() == *bytes),
            Condition::EndsAt(at) => addressed.ends_at == Some(UnixSeconds::from_secs(*at)),
            Condition::Covered => addressed.is_covered,
            Condition::StillCovered { last_return } => {
                addressed.is_covered && addressed.last_return() == Some(*last_return)
            }
            Condition::UnchangedSince(date) => version
                .is_some_and(|record| record.timeline.edited.is_none_or(|edited| edited <= *date)),
            // This condition is on the current version, and has its own rejection.
            Condition::Latest(precondition) => {
                check_latest(cx, revisions, precondition)?;
                continue;
            }
        };
        if !holds {
            return Err(addressed.rejection(revisions.object.name, which).into());
        }
    }
    Ok(())
}

/// Whether `expected` is the version's ETag, or the substitute that S3 shows for a version without an MD5.
fn matches_etag(cx: &ApplyContext, record: &VersionRecord, expected: &str) -> bool {
    let is_expected = |etag: String| etag.eq_ignore_ascii_case(expected);
    let stored_etag = record.notes.etag.clone().or_else(|| record.content_etag());
    if stored_etag.is_some_and(is_expected) {
        return true;
    }
    cx.features().has_substitute_etags() && record.substitute_etag().is_some_and(is_expected)
}

/// Whether an object with this latest revision is absent at `now`, in microseconds since 1970. A delete marker or an
/// expired version counts as absent.
fn is_absent(latest: Option<&StoredRevision>, now: Date) -> bool {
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
        Precondition::Absent => match &latest {
            Some((_, record)) => is_absent(latest.as_ref(), cx.lock_clock(record).undoubted()),
            None => true,
        },
        Precondition::Version(expected) => {
            let is_current = latest.as_ref().is_some_and(|(version, _)| version == expected);
            // Release 0.1 made an older version current with a pointer, an empty version. Opening the revisions has
            // removed it, but the caller may have seen it as the latest version.
            is_current || revisions.pointer == Some(*expected)
        }
        Precondition::Etag(expected) => {
            let etag = latest.as_ref().and_then(|(_, record)| record.content_etag());
            etag.is_some_and(|etag| etag.eq_ignore_ascii_case(expected))
        }
    };
    if met { Ok(()) } else { Err(unmet(revisions.object.name, latest.as_ref()).into()) }
}

/// The rejection that tells the caller what was found in place of the expected revision.
fn unmet(name: &ObjectName, revision: Option<&StoredRevision>) -> Reason {
    let object = name.clone();
    let Some((version, record)) = revision else {
        return Reason::ConditionOnMissingObject { object };
    };
    let version = *version;
    if record.is_marker() {
        return Reason::ConditionOnDeletedObject { object, version };
    }
    match record.content_etag() {
        Some(etag) => Reason::ConditionOnEtag { object, version, etag },
        None => Reason::ConditionOnVersion { object, version },
    }
}
