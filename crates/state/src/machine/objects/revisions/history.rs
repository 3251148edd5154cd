//! Records which part of a container's history the removal of a revision destroys, so that a rewind can refuse.

use super::{ApplyContext, ObjectAddress, ObjectRevisions};
use crate::{
    Fatal,
    kv::objects::version::{self, StoredRevision},
};
use model::level;

impl ObjectRevisions<'_> {
    /// Records the period in which a revision was current. Must precede its removal.
    pub(super) fn record_loss(
        &mut self,
        cx: &ApplyContext,
        (version, record): &StoredRevision,
    ) -> Result<(), Fatal> {
        if cx.partition.feature_level < level::LOST_HISTORY || self.container.is_hidden() {
            return Ok(());
        }
        let now = cx.date();
        if !self.container.versioning.has_ids() {
            // Every overwrite comes here, and one period keeps the container's record small.
            self.container.lost_history.add(0..now);
            return Ok(());
        }
        let ObjectAddress { container, name } = self.object;
        if record.is_marker() {
            let older = version::before(&cx.txn, container, name, *version)?;
            let hides_nothing = older.is_none_or(|(_, older)| older.is_marker());
            if hides_nothing {
                return Ok(());
            }
        }
        let is_chosen = self.links().current.is_some_and(|link| link.version == Some(*version));
        let newer = if is_chosen || self.newest_version() == Some(*version) {
            None
        } else {
            version::after(&cx.txn, container, name, *version)?
        };
        let end = newer.map_or(now, |(_, newer)| newer.created.min(now));
        // If a wrong clock has dated one of the two, the period is unknown.
        let period = if record.created <= end { record.created..end } else { 0..now };
        self.container.lost_history.add(period);
        Ok(())
    }
}
