//! Records who adds a revision, and who changes a version in place, so that a rewind can undo one key's changes.

use super::{ApplyContext, ObjectRevisions};
use crate::Fatal;
use model::{Authorship, Version};

impl ObjectRevisions<'_> {
    /// The authorship of a revision that is about to cover the newest one.
    pub(super) fn new_authorship(&self, cx: &ApplyContext) -> Option<Authorship> {
        let mut authorship = Authorship::new(cx.writer.clone()?);
        authorship.replaced_current_link = self.links().current.is_some();
        Some(authorship)
    }

    /// Records that the entry's sender changed a version in place. Must follow the command's last write of the
    /// version record.
    pub(crate) fn record_edit(
        &mut self,
        cx: &mut ApplyContext,
        version: Version,
    ) -> Result<(), Fatal> {
        let Some(writer) = cx.writer.clone() else { return Ok(()) };
        let Some((_, mut record)) = self.find(cx, version)? else { return Ok(()) };
        record.authorship.get_or_insert_with(Authorship::unknown).record_edit(writer, cx.date());
        self.change(cx, (version, record), None)
    }
}
