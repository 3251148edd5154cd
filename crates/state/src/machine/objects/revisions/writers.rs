//! Records who adds, changes or removes a revision, so that a rewind can undo one key's changes.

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
        record
            .authorship
            .get_or_insert_with(Authorship::unknown)
            .record_edit(writer, cx.date().as_micros());
        self.change(cx, (version, record), None)
    }

    /// Records the other writers of a completed upload as having changed its version in place.
    pub(crate) fn record_upload_writers(
        &mut self,
        cx: &mut ApplyContext,
        version: Version,
        upload: Authorship,
    ) -> Result<(), Fatal> {
        let Some((_, mut record)) = self.find(cx, version)? else { return Ok(()) };
        let authorship = record.authorship.get_or_insert_with(Authorship::unknown);
        let completer = authorship.writer.clone();
        authorship.edit = upload
            .edit
            .filter(|edit| !edit.writer.is_same(&completer) || edit.other_writer_date > 0);
        if !upload.writer.is_same(&completer) {
            authorship.record_edit(upload.writer, cx.date().as_micros());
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
        if !keeps_all || self.container.is_hidden() {
            return Ok(());
        }
        let ObjectAddress { container, name } = self.object;
        cx.record_irreversible(container, ChangeKind::Deletion, Some(name))?;
        let Some(Authorship { edit: Some(edit), .. }) = &record.authorship else { return Ok(()) };
        let kind = ChangeKind::EditOfDeletedVersion;
        if edit.other_writer_date > 0 {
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
