//! The links of the newest revision: which version is current, and which is the null revision.

use super::{ApplyContext, ObjectRevisions};
use crate::{
    Fatal,
    compat::format1,
    error::ApplyError,
    kv::objects::version::{CurrentLink, RevisionLinks, StoredRevision},
    reason::Reason,
};
use model::{CurrentVersion, Description, Version};

impl ObjectRevisions<'_> {
    /// Makes a version current, permanently or until a time in seconds since 1970; with `None`, no version is current.
    /// A newer null revision gets its number as its id, because the next null revision would otherwise replace it.
    pub(crate) fn make_current(
        &mut self,
        cx: &mut ApplyContext,
        version: Option<Version>,
        until: Option<u64>,
    ) -> Result<(), Fatal> {
        let (newest, mut null_revision) = (self.newest_version(), self.links().null_revision);
        if version.is_some() && version != newest && null_revision == newest {
            null_revision = None;
        }
        let current = Some(CurrentLink { version, until, since: cx.date() });
        self.link(cx, RevisionLinks { null_revision, current })
    }

    /// Changes when `version`, the current one, stops being current. No id changes.
    pub(crate) fn set_current_until(
        &mut self,
        cx: &mut ApplyContext,
        version: Version,
        until: Option<u64>,
    ) -> Result<(), Fatal> {
        let current = Some(CurrentLink { version: Some(version), until, since: cx.date() });
        self.link(cx, RevisionLinks { current, ..self.links() })
    }

    /// The argument of [`Self::set_current`] that keeps `version` current, if it is, after it is rewritten.
    pub(crate) fn keeping_current(&self, version: Version) -> CurrentVersion {
        match self.links().current {
            Some(CurrentLink { version: current, since, until }) if current == Some(version) => {
                CurrentVersion::Version { version, since: Some(since), until }
            }
            None if self.newest_version() == Some(version) => CurrentVersion::Newest,
            _ => CurrentVersion::Unchanged,
        }
    }

    /// Sets the current version of a replica's object. No id changes.
    pub(crate) fn set_current(
        &mut self,
        cx: &mut ApplyContext,
        current: CurrentVersion,
    ) -> Result<(), ApplyError> {
        let current = match current {
            CurrentVersion::Unchanged => return Ok(()),
            CurrentVersion::Newest => None,
            CurrentVersion::None => {
                Some(CurrentLink { version: None, until: None, since: cx.date() })
            }
            CurrentVersion::Version { version, since, until } => {
                let missing =
                    || Reason::NoSuchVersion { object: self.object.name.clone(), version };
                let created = self.find(cx, version)?.ok_or_else(missing)?.1.created;
                Some(CurrentLink { version: Some(version), until, since: since.unwrap_or(created) })
            }
        };
        Ok(self.link(cx, RevisionLinks { current, ..self.links() })?)
    }

    /// Makes a revision of a replica the null revision, or gives it its number as id.
    pub(crate) fn set_null(
        &mut self,
        cx: &mut ApplyContext,
        version: Version,
        is_null: bool,
    ) -> Result<(), Fatal> {
        let changed =
            self.find(cx, version)?.filter(|(_, record)| record.is_null(version) != is_null);
        let Some((_, mut record)) = changed else { return Ok(()) };
        self.number_null(cx)?;
        let null_revision = is_null.then_some(version);
        record.links = Some(RevisionLinks { null_revision, current: record.current() });
        self.change(cx, (version, record), None)?;
        self.link(cx, RevisionLinks { null_revision, ..self.links() })
    }

    /// Inserts a revision of a snapshot or a replica. No version is current until one arrives with `current`, so the
    /// order of imports does not matter.
    pub(crate) fn import(
        &mut self,
        cx: &mut ApplyContext,
        (version, mut record): StoredRevision,
        description: Description,
        (is_null, current): (bool, Option<CurrentLink>),
    ) -> Result<(), Fatal> {
        if is_null {
            self.number_null(cx)?;
        }
        let own = is_null.then_some(version);
        // Without a current version, the object counts as deleted from now on, so that no purge removes it early.
        let since = self.newest.as_ref().map_or(cx.date(), |(_, newest)| newest.created);
        let implied = CurrentLink { version: self.newest_version(), until: None, since };
        let links = RevisionLinks {
            null_revision: own.or(self.links().null_revision),
            current: current.or(self.links().current).or(Some(implied)),
        };
        if self.newest_version() < Some(version) {
            self.link(cx, RevisionLinks { current: None, ..self.links() })?;
        }
        record.links = Some(RevisionLinks { null_revision: own, current: None });
        self.insert(cx, version, record, description)?;
        self.link(cx, links)
    }

    /// Inserts a version record of format 1. If it is the newest, it references no other revision.
    pub(crate) fn import_flat(
        &mut self,
        cx: &mut ApplyContext,
        (version, record): StoredRevision,
        description: Description,
    ) -> Result<(), Fatal> {
        if self.newest_version() < Some(version) {
            self.number_null(cx)?;
            self.link(cx, RevisionLinks::default())?;
        }
        self.insert(cx, version, record, description)
    }

    /// Gives the null revision its number as id.
    pub(super) fn number_null(&mut self, cx: &mut ApplyContext) -> Result<(), Fatal> {
        let Some((null, mut record)) = self.null(cx)? else { return Ok(()) };
        record.links = Some(RevisionLinks { null_revision: None, current: record.current() });
        self.change(cx, (null, record), None)
    }

    pub(super) fn newest_version(&self) -> Option<Version> {
        self.newest.as_ref().map(|(version, _)| *version)
    }

    pub(super) fn links(&self) -> RevisionLinks {
        self.newest.as_ref().and_then(|(_, record)| record.links).unwrap_or_default()
    }

    /// Changes the links of the newest revision, if it has any.
    pub(super) fn link(
        &mut self,
        cx: &mut ApplyContext,
        mut links: RevisionLinks,
    ) -> Result<(), Fatal> {
        let Some((version, record)) = &self.newest else { return Ok(()) };
        links.current.take_if(|current| {
            // In the target of a snapshot, newer revisions may follow and need this time.
            let is_needed = self.container.is_hidden() && current.since != record.created;
            current.version == Some(*version) && current.until.is_none() && !is_needed
        });
        if record.links.is_none_or(|before| before == links) {
            return Ok(());
        }
        let (version, mut record) = (*version, record.clone());
        record.links = Some(links);
        self.change(cx, (version, record), None)
    }

    /// Converts the newest version record to format 2, and removes the pointers above it. A record that was not the
    /// newest before gets its number as its id, and such a pointer no longer references anything.
    ///
    /// The target of a snapshot is left unchanged, because it must have the same revisions as its source.
    pub(super) fn upgrade_format(
        &mut self,
        cx: &mut ApplyContext,
        mut was_covered: bool,
    ) -> Result<(), ApplyError> {
        if !cx.has_links() || self.container.is_hidden() {
            return Ok(());
        }
        let mut current = None;
        while let Some(pointer) =
            self.newest.as_ref().filter(|(_, newest)| newest.pointer().is_some())
        {
            if !std::mem::replace(&mut was_covered, true) {
                (self.pointer, current) = (Some(pointer.0), pointer.1.pointer());
            }
            self.erase(cx, pointer.clone(), 0)?;
        }
        if let Some((version, record)) =
            self.newest.as_ref().filter(|(_, newest)| newest.links.is_none())
        {
            let (version, mut record) = (*version, record.clone());
            let container = (self.object.container, &*self.container);
            let is_null = !was_covered
                && format1::is_null(&cx.txn, container, self.object.name, (version, &record))?;
            record.links =
                Some(RevisionLinks { null_revision: is_null.then_some(version), current: None });
            self.change(cx, (version, record), None)?;
        }
        if let Some(mut current) = current {
            let target = self.visible(cx, current.version.into())?;
            if target.is_none_or(|(_, record)| record.is_marker()) {
                (current.version, current.until) = (None, None);
            }
            self.link(cx, RevisionLinks { current: Some(current), ..self.links() })?;
            self.count(cx)?;
        }
        Ok(())
    }
}
