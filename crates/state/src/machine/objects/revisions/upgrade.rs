//! Upgrades the newest revision of an object from format 1, which release 0.1 wrote, to format 2, which has links. The
//! *links* of the newest revision say which version is current, and which revision has the version id `null`.
//!
//! Release 0.1 made an older version current with a *pointer*: an empty version that references the older one. The
//! upgrade replaces the pointer with a link.

use super::{ApplyContext, ObjectRevisions};
use crate::{
    Fatal,
    error::ApplyError,
    kv::{
        format1,
        objects::version::{CurrentLink, RevisionLinks},
    },
};
use model::Version;

impl ObjectRevisions<'_> {
    /// Upgrades the revision that is the newest when the revisions are opened.
    pub(super) fn upgrade_newest(&mut self, cx: &mut ApplyContext) -> Result<(), ApplyError> {
        if !self.may_upgrade(cx) {
            return Ok(());
        }
        let Some((version, record)) = &self.newest else { return Ok(()) };
        let version = *version;
        if let Some(current) = record.pointer() {
            return self.replace_pointer(cx, version, current);
        }
        if record.links.is_none() {
            let is_null = format1::is_null(
                &cx.txn,
                self.object.container,
                self.container,
                self.object.name,
                version,
                record,
            )?;
            let null_revision = if is_null { Some(version) } else { None };
            self.add_missing_links(cx, RevisionLinks { null_revision, current: None })?;
        }
        Ok(())
    }

    /// Upgrades the revision that has become the newest through a removal.
    ///
    /// In format 1, only the newest revision can be a valid pointer or the null revision, and this revision had a newer
    /// one above it. So a pointer is erased instead of becoming a link, and a version keeps its number as its id.
    pub(super) fn upgrade_after_removal(
        &mut self,
        cx: &mut ApplyContext,
    ) -> Result<(), ApplyError> {
        if self.may_upgrade(cx) {
            self.erase_newest_pointers(cx)?;
            self.add_missing_links(cx, RevisionLinks::default())?;
        }
        Ok(())
    }

    /// The hidden target of a snapshot is not upgraded, because it must have the same revisions as its source.
    fn may_upgrade(&self, cx: &ApplyContext) -> bool {
        cx.features().has_revision_links() && !self.container.is_hidden()
    }

    /// Replaces the newest revision, a pointer to `current`, with a link in the revision below it.
    fn replace_pointer(
        &mut self,
        cx: &mut ApplyContext,
        pointer: Version,
        mut current: CurrentLink,
    ) -> Result<(), ApplyError> {
        self.pointer = Some(pointer);
        self.erase_newest_pointers(cx)?;
        self.add_missing_links(cx, RevisionLinks::default())?;
        let target = self.visible(cx, current.version.into())?;
        let is_dangling = target.is_none_or(|(_, record)| record.is_marker());
        if is_dangling {
            current.version = None;
            current.until = None;
        }
        self.set_links(cx, RevisionLinks { current: Some(current), ..self.links() })?;
        Ok(self.update_live_counters(cx)?)
    }

    /// Erases the newest revision for as long as that is a pointer.
    fn erase_newest_pointers(&mut self, cx: &mut ApplyContext) -> Result<(), ApplyError> {
        while let Some((version, record)) = &self.newest
            && record.pointer().is_some()
        {
            let version = *version;
            let pointer = record.clone();
            // A pointer has no chunks, so it needs no grace period.
            self.erase(cx, version, &pointer, 0)?;
        }
        Ok(())
    }

    /// Rewrites the newest revision in format 2 with these links, unless it has that format already.
    fn add_missing_links(
        &mut self,
        cx: &mut ApplyContext,
        links: RevisionLinks,
    ) -> Result<(), Fatal> {
        let Some((version, record)) = &self.newest else { return Ok(()) };
        if record.links.is_some() {
            return Ok(());
        }
        let version = *version;
        let mut record = record.clone();
        record.links = Some(links);
        self.change(cx, (version, record), None)
    }
}
