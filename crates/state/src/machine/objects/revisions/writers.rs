//! Records who adds, changes or removes a revision, so that a rewind can undo the changes of one access key.
//!
//! An `Authorship` names the creator (`writer`) and the last change in place (`edit`). Of earlier changes it keeps only
//! `edit.other_writer_date`: the date of the last change by anybody other than `edit.writer`, or 0 if there was none.
//! `cx.writer` is the sender of the log entry, if the entry names one.

use super::{ApplyContext, ObjectAddress, ObjectRevisions};
use crate::{
    Date, Fatal,
    kv::{
        containers::irreversible::{ChangeKind, IrreversibleChange},
        objects::version::VersionRecord,
    },
};
use model::{Authorship, Version, Versioning};

impl ObjectRevisions<'_> {
    /// The authorship of a revision that is about to become the newest; `None` if the entry names no sender.
    pub(super) fn new_authorship(&self, cx: &ApplyContext) -> Option<Authorship> {
        let mut authorship = Authorship::new(cx.writer.clone()?);
        // A link means that the newest revision so far was not simply current, which a rewind has to know.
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
        if self.has_timelines(cx) {
            // Otherwise a change of the lock would count as a possible change of the tags or the ACL.
            record.timeline.edited = Some(record.last_edit());
        }
        record
            .authorship
            .get_or_insert_with(Authorship::unknown)
            .record_edit(writer, cx.date().as_micros());
        self.change(cx, (version, record), None)
    }

    /// Records those who took part in a completed upload, besides its completer, as having changed its version in
    /// place. In `upload`, `writer` is the upload's creator, and `edit` is the last other writer who took part.
    pub(crate) fn record_upload_writers(
        &mut self,
        cx: &mut ApplyContext,
        version: Version,
        upload: Authorship,
    ) -> Result<(), Fatal> {
        let Some((_, mut record)) = self.find(cx, version)? else { return Ok(()) };
        let authorship = record.authorship.get_or_insert_with(Authorship::unknown);
        let completer = authorship.writer.clone();
        let creator = upload.writer;
        // The completer is the version's `writer` already, so an edit that names nobody else is dropped.
        authorship.edit = upload.edit.filter(|edit| {
            let has_earlier_writer = edit.other_writer_date > 0;
            !edit.writer.is_same(&completer) || has_earlier_writer
        });
        if !creator.is_same(&completer) {
            authorship.record_edit(creator, cx.date().as_micros());
        }
        self.change(cx, (version, record), None)
    }

    /// Records who removes a revision from a container that keeps every version. Also keeps who changed the revision
    /// in place, because a tag can make a lifecycle rule delete a version.
    pub(super) fn record_deleter(
        &self,
        cx: &mut ApplyContext,
        record: &VersionRecord,
    ) -> Result<(), Fatal> {
        let keeps_all =
            matches!(self.container.versioning, Versioning::Unlimited | Versioning::Keep(_));
        // Other modes of versioning delete versions routinely, and a hidden container is an unfinished snapshot.
        if !keeps_all || self.container.is_hidden() {
            return Ok(());
        }
        let ObjectAddress { container, name } = self.object;
        cx.record_irreversible(container, ChangeKind::Deletion, Some(name))?;
        let Some(Authorship { edit: Some(edit), .. }) = &record.authorship else { return Ok(()) };
        let kind = ChangeKind::EditOfDeletedVersion;
        let has_earlier_writer = edit.other_writer_date > 0;
        if has_earlier_writer {
            let earlier = IrreversibleChange::by_unknown_writer(
                kind,
                Date::from_micros(edit.other_writer_date),
            );
            cx.add_irreversible(container, earlier)?;
        }
        let writer = edit.writer.clone();
        let last = IrreversibleChange {
            kind,
            writer,
            date: Date::from_micros(edit.date),
            object: Some(name.clone()),
        };
        cx.add_irreversible(container, last)
    }
}
