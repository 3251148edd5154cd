//! Records which part of a container's history the removal of a revision destroys.
//!
//! A *rewind* makes a container's objects as they were at an earlier time. It cannot do that for a time at which a
//! removed revision was current, so the container keeps those periods as its `lost_history`.

use super::{ApplyContext, ObjectAddress, ObjectRevisions};
use crate::{
    Date, Fatal,
    kv::objects::version::{self, VersionRecord},
};
use model::{Version, level};

impl ObjectRevisions<'_> {
    /// Adds the period in which a revision was current to the lost history. Must precede the revision's removal.
    pub(super) fn record_loss(
        &mut self,
        cx: &ApplyContext,
        version: Version,
        record: &VersionRecord,
    ) -> Result<(), Fatal> {
        // A hidden container is an unfinished snapshot, which no client has seen.
        if cx.partition.feature_level < level::LOST_HISTORY || self.container.is_hidden() {
            return Ok(());
        }
        let now = cx.date();
        if !self.container.versioning.has_ids() {
            // Without versioning, every overwrite removes a version. Counting all of the past as lost needs only one
            // period, which keeps the container's record small.
            self.container.lost_history.add(0..now.as_micros());
            return Ok(());
        }
        // A delete marker that hides no version makes no difference to the history.
        if record.is_marker() && !self.covers_a_version(cx, version)? {
            return Ok(());
        }
        let end = self.last_current_at(cx, version)?;
        // If a wrong clock has dated this revision or the next, the period is unknown.
        let period = if record.created <= end { record.created..end } else { Date::MIN..now };
        self.container.lost_history.add(period.start.as_micros()..period.end.as_micros());
        Ok(())
    }

    /// Whether the next older revision exists, and is a version rather than another delete marker.
    fn covers_a_version(&self, cx: &ApplyContext, marker: Version) -> Result<bool, Fatal> {
        let ObjectAddress { container, name } = self.object;
        let older = version::before(&cx.txn, container, name, marker)?;
        Ok(older.is_some_and(|(_, older)| !older.is_marker()))
    }

    /// The date until which a revision was current: now, or the creation of the next newer revision.
    fn last_current_at(&self, cx: &ApplyContext, version: Version) -> Result<Date, Fatal> {
        let now = cx.date();
        let was_made_current =
            self.links().current.is_some_and(|link| link.version == Some(version));
        if was_made_current || self.newest_version() == Some(version) {
            return Ok(now);
        }
        let ObjectAddress { container, name } = self.object;
        match version::after(&cx.txn, container, name, version)? {
            Some((_, newer)) => Ok(newer.created.min(now)),
            None => Ok(now),
        }
    }
}
