//! Records when revisions become current and noncurrent, for lifecycle rules, for the choice of the newest versions,
//! and for rewinds.
//!
//! A revision is usually current from its creation until that of the next newer one, which needs no record. Every other
//! change is a [`Turn`]. Turns come from comparing the current revision before and after a command, so they cover every
//! command, and omit the states within one.

use super::{ApplyContext, ObjectAddress, ObjectRevisions};
use crate::{
    Date, Fatal,
    kv::objects::version::{self, CurrentLink, VersionRecord},
};
use model::{Turn, TurnKind, Version, level};

/// The current revision of an object before a command.
#[derive(Clone, Copy)]
pub(super) struct FormerCurrent {
    link: CurrentLink,
    /// Whether it is the newest revision, and has been current since its creation.
    is_plain: bool,
}

impl ObjectRevisions<'_> {
    /// A hidden container is an unfinished snapshot, whose revisions arrive in any order.
    pub(super) fn has_timelines(&self, cx: &ApplyContext) -> bool {
        cx.partition.feature_level >= level::TIMELINES && !self.container.is_hidden()
    }

    /// The argument for [`Self::record_turns`]; `None` if no turns are recorded.
    pub(super) fn current_before_command(
        &mut self,
        cx: &mut ApplyContext,
    ) -> Result<Option<FormerCurrent>, Fatal> {
        if !self.has_timelines(cx) {
            return Ok(None);
        }
        let link = self.explicit_current(cx);
        let Some((newest, record)) = &self.newest else {
            return Ok(Some(FormerCurrent { link, is_plain: false }));
        };
        let newest = *newest;
        let is_plain = link.version == Some(newest) && record.timeline.last_turn().is_none();
        // A version that was made current before the upgrade, or that a snapshot has copied, has only its link.
        if let Some(older) = link.version.filter(|version| *version != newest)
            && !self.container.role.replica
            && let Some((_, record)) = self.find(cx, older)?
            && record.timeline.last_turn().is_none()
        {
            let log_time = newest.0.saturating_add(1);
            let turn = Turn { kind: TurnKind::Current, date: link.since.as_micros(), log_time };
            self.add_turn(cx, older, turn)?;
        }
        Ok(Some(FormerCurrent { link, is_plain }))
    }

    /// Records how a command has changed the current revision.
    pub(super) fn record_turns(
        &mut self,
        cx: &mut ApplyContext,
        before: FormerCurrent,
    ) -> Result<(), Fatal> {
        let after = self.explicit_current(cx);
        let lapsed_at = lapse(before.link, cx.clock());
        let is_renewed = lapsed_at.is_some() && after.until != before.link.until;
        if after.version == before.link.version && !is_renewed {
            return Ok(());
        }
        let log_time = self.turn_log_time(cx);
        let turn = |kind, date: Date| Turn { kind, date: date.as_micros(), log_time };
        let returned = after.version.filter(|version| Some(*version) <= self.newest_when_opened);
        if let Some(former) = before.link.version {
            let ended = lapsed_at.unwrap_or(cx.date());
            let was_absent = lapsed_at.is_some() || after.version.is_none();
            if !before.is_plain || was_absent || returned.is_some() {
                self.add_turn(cx, former, turn(TurnKind::Noncurrent, ended))?;
            }
            // A replica also lacks a current version between the steps of a transfer. Its source sends the real times.
            if was_absent
                && !self.container.role.replica
                && let Some(newest) = self.newest_version()
            {
                self.add_turn(cx, newest, turn(TurnKind::Absent, ended))?;
            }
        }
        if let Some(returned) = returned {
            let now = cx.date();
            self.add_turn(cx, returned, turn(TurnKind::Current, now))?;
        }
        Ok(())
    }

    /// Passes what a removed revision told about the others to the next older one: when that was covered, and when
    /// the object had no current revision. Must follow the removal.
    pub(super) fn hand_down_turns(
        &mut self,
        cx: &mut ApplyContext,
        removed: Version,
        record: &VersionRecord,
    ) -> Result<(), Fatal> {
        let Some(newest) = self.newest_version() else { return Ok(()) };
        let was_newest = newest < removed;
        let absences = record.timeline.turns.iter().filter(|turn| turn.kind == TurnKind::Absent);
        let absences = Vec::from_iter(absences.copied());
        if !self.has_timelines(cx) || (!was_newest && absences.is_empty()) {
            return Ok(());
        }
        let ObjectAddress { container, name } = self.object;
        let Some((older, mut heir)) = version::before(&cx.txn, container, name, removed)? else {
            return Ok(());
        };
        let lacks_end = was_newest && heir.timeline.last_turn().is_none();
        if heir.pointer().is_some() || (!lacks_end && absences.is_empty()) {
            return Ok(());
        }
        if lacks_end {
            let date = record.created.as_micros();
            heir.timeline.push(Turn { kind: TurnKind::Noncurrent, date, log_time: removed.0 });
        }
        for absence in absences {
            heir.timeline.push(absence);
        }
        self.change(cx, (older, heir), None)
    }

    /// Above the numbers of the object's earlier revisions, and not above that of any later one.
    fn turn_log_time(&self, cx: &ApplyContext) -> u64 {
        let after_object = self.newest_when_opened.map_or(0, |newest| newest.0.saturating_add(1));
        // A replica's numbers are log times of its source.
        if self.container.role.replica {
            return after_object;
        }
        let has_added = self.newest_version() > self.newest_when_opened;
        let after_partition = cx.partition.last_version.saturating_add(u64::from(!has_added));
        after_object.max(after_partition).max(cx.log_time().as_micros())
    }

    fn add_turn(
        &mut self,
        cx: &mut ApplyContext,
        version: Version,
        turn: Turn,
    ) -> Result<(), Fatal> {
        let Some((_, mut record)) = self.find(cx, version)? else { return Ok(()) };
        record.timeline.push(turn);
        self.change(cx, (version, record), None)
    }
}

/// When the linked version reached its time limit, if it has.
fn lapse(link: CurrentLink, clock: Date) -> Option<Date> {
    let limit = link.until?.date();
    (limit <= clock).then(|| limit.max(link.since))
}
