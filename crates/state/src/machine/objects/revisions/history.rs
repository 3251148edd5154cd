//! Records which part of a container's history the removal of a revision destroys.
//!
//! A *rewind* makes a container's objects as they were at an earlier time. It cannot do that for a time at which a
//! removed revision was current, so the container keeps those periods as its `lost_history`.

use super::{ApplyContext, ObjectAddress, ObjectRevisions};
use crate::{
    Date, Fatal,
    kv::objects::version::{self, VersionRecord},
};
use model::{TurnKind, Version};
use std::ops::Range;

impl ObjectRevisions<'_> {
    /// Adds the periods in which a revision was current to the lost history. Must precede the revision's removal.
    pub(super) fn record_loss(
        &mut self,
        cx: &ApplyContext,
        version: Version,
        record: &VersionRecord,
    ) -> Result<(), Fatal> {
        // A hidden container is an unfinished snapshot, which no client has seen.
        if !cx.features().has_lost_history() || self.container.is_hidden() {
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
        if record.is_marker() && !self.hides_a_version(cx, version, record)? {
            return Ok(());
        }
        for period in self.current_periods(cx, version, record)? {
            // If a wrong clock has dated the start or the end, the period is unknown.
            let period = if period.start <= period.end { period } else { Date::MIN..now };
            self.container.lost_history.add(period.start.as_micros()..period.end.as_micros());
        }
        Ok(())
    }

    /// Whether a rewind might find a version in the place of a delete marker, once that is removed.
    fn hides_a_version(
        &self,
        cx: &ApplyContext,
        marker: Version,
        record: &VersionRecord,
    ) -> Result<bool, Fatal> {
        let ObjectAddress { container, name } = self.object;
        let Some((_, older)) = version::before(&cx.txn, container, name, marker)? else {
            return Ok(false);
        };
        let has_turns = |record: &VersionRecord| record.timeline.last_turn().is_some();
        Ok(!older.is_marker() || has_turns(&older) || has_turns(record))
    }

    /// The periods in which a revision was current, or may have been.
    fn current_periods(
        &self,
        cx: &ApplyContext,
        version: Version,
        record: &VersionRecord,
    ) -> Result<Vec<Range<Date>>, Fatal> {
        let now = cx.date();
        let ObjectAddress { container, name } = self.object;
        let is_newest = self.newest_version() == Some(version);
        let newer =
            if is_newest { None } else { version::after(&cx.txn, container, name, version)? };
        let covered = newer.map_or(now, |(_, newer)| newer.created.min(now));

        let mut periods = Vec::new();
        let forgotten_until = Date::from_micros(record.timeline.forgotten_until);
        if record.created < forgotten_until {
            periods.push(record.created..forgotten_until);
        }
        let mut start = Some(record.created);
        for turn in record.timeline.own_turns() {
            let date = Date::from_micros(turn.date);
            let has_returned = turn.kind == TurnKind::Current;
            let end = if has_returned { covered.min(date) } else { date };
            periods.extend(start.map(|start| start..end));
            start = has_returned.then_some(date);
        }
        let was_made_current =
            self.links().current.is_some_and(|link| link.version == Some(version));
        let end = if was_made_current { now } else { covered };
        periods.extend(start.map(|start| start..end));
        Ok(periods)
    }
}
