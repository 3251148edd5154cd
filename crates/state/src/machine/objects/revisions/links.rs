//! The links of the newest revision: which version is current, and which is the null revision.
//!
//! A *revision* is a version or a delete marker. The *null revision* has the version id `null`, as in S3; the id of
//! every other revision is its number. Without a `current` link, the newest revision is current without a time limit.
//! Records of format 1, which release 0.1 wrote, have no links.

use super::{ApplyContext, NextCurrent, ObjectRevisions};
use crate::{
    Date, Fatal, UnixSeconds,
    error::ApplyError,
    kv::objects::version::{self, CurrentLink, RevisionLinks, StoredRevision, VersionRecord},
    reason::Reason,
};
use model::{CurrentVersion, Description, Version, sites::SET_ASIDE};

/// The most revisions that a removal visits in search of one that is not set aside.
const MAX_SET_ASIDE: usize = 1000;

/// The link that says that no version is current from now on.
fn no_current_version(cx: &ApplyContext) -> CurrentLink {
    CurrentLink { version: None, until: None, since: cx.date() }
}

impl ObjectRevisions<'_> {
    /// Makes a version current, permanently or until a time in seconds since 1970.
    pub(crate) fn make_current(
        &mut self,
        cx: &mut ApplyContext,
        version: Version,
        until: Option<UnixSeconds>,
    ) -> Result<(), Fatal> {
        let Some(newest) = self.newest_version() else { return Ok(()) };
        let mut links = self.links();
        let newest_is_null = links.null_revision == Some(newest);
        if newest_is_null && version != newest {
            // The newest revision gets its number as its id, because the next null revision would otherwise replace it.
            links.null_revision = None;
        }
        links.current = Some(CurrentLink { version: Some(version), until, since: cx.date() });
        self.set_links(cx, links)
    }

    /// Leaves the object without a current version. No revision is added or removed.
    pub(crate) fn clear_current(&mut self, cx: &mut ApplyContext) -> Result<(), Fatal> {
        let current = Some(no_current_version(cx));
        self.set_links(cx, RevisionLinks { current, ..self.links() })
    }

    /// Changes when `version`, the current one, stops being current. No id changes.
    pub(crate) fn set_current_until(
        &mut self,
        cx: &mut ApplyContext,
        version: Version,
        until: Option<UnixSeconds>,
    ) -> Result<(), Fatal> {
        let current = Some(CurrentLink { version: Some(version), until, since: cx.date() });
        self.set_links(cx, RevisionLinks { current, ..self.links() })
    }

    /// The argument for [`Self::set_current`] that makes `version` current in the same way as now, for a caller that
    /// removes and rewrites the version. `Unchanged` if the version is not current.
    pub(crate) fn keeping_current(&self, version: Version) -> CurrentVersion {
        match self.links().current {
            Some(CurrentLink { version: current, since, until }) if current == Some(version) => {
                CurrentVersion::Version {
                    version,
                    since: Some(since.as_micros()),
                    until: until.map(UnixSeconds::as_secs),
                }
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
            CurrentVersion::None => Some(no_current_version(cx)),
            CurrentVersion::Version { version, since, until } => {
                let Some((_, record)) = self.find(cx, version)? else {
                    let object = self.object.name.clone();
                    return Err(Reason::NoSuchVersion { object, version }.into());
                };
                let since = since.map_or(record.created, Date::from_micros);
                let until = until.map(UnixSeconds::from_secs);
                Some(CurrentLink { version: Some(version), until, since })
            }
        };
        Ok(self.set_links(cx, RevisionLinks { current, ..self.links() })?)
    }

    /// Makes a revision of a replica the null revision, or gives it its number as id.
    pub(crate) fn set_null(
        &mut self,
        cx: &mut ApplyContext,
        version: Version,
        is_null: bool,
    ) -> Result<(), Fatal> {
        let Some((_, mut record)) = self.find(cx, version)? else { return Ok(()) };
        if record.is_null(version) == is_null {
            return Ok(());
        }
        // Either way, the revision that was null so far stops being so, and gets its number as id.
        self.number_null(cx)?;

        // Both the revision itself and the newest one record which is the null revision.
        let null_revision = if is_null { Some(version) } else { None };
        record.links = Some(RevisionLinks { null_revision, current: record.current() });
        self.change(cx, (version, record), None)?;
        self.set_links(cx, RevisionLinks { null_revision, ..self.links() })
    }

    /// Inserts a revision of a snapshot or a replica. Only `current` changes which version is current, and an object
    /// begins without a current version. So the order of imports does not matter.
    pub(crate) fn import(
        &mut self,
        cx: &mut ApplyContext,
        revision: StoredRevision,
        description: Description,
        is_null: bool,
        current: Option<CurrentLink>,
    ) -> Result<(), Fatal> {
        let (version, mut record) = revision;
        let mut own_links = RevisionLinks::default();
        if is_null {
            self.number_null(cx)?;
            own_links.null_revision = Some(version);
        }
        record.links = Some(own_links);

        // What the import does not set stays as it is, whichever revision is the newest afterwards.
        let newest_links = RevisionLinks {
            null_revision: own_links.null_revision.or(self.links().null_revision),
            current: Some(current.unwrap_or(self.explicit_current(cx))),
        };
        if self.would_be_newest(version) {
            // The revision that is covered now no longer names the current version.
            self.set_links(cx, RevisionLinks { current: None, ..self.links() })?;
        }
        self.insert(cx, version, record, description)?;
        self.set_links(cx, newest_links)
    }

    /// The link to the current version, even where none is stored because the newest revision is current.
    pub(super) fn explicit_current(&self, cx: &ApplyContext) -> CurrentLink {
        // An object without revisions counts as deleted from now on, so that no purge removes it early.
        let Some((version, newest)) = &self.newest else { return no_current_version(cx) };
        let to_newest = CurrentLink { version: Some(*version), until: None, since: newest.created };
        newest.current().unwrap_or(to_newest)
    }

    /// Inserts a version record of format 1. If it is the newest, it references no other revision.
    pub(crate) fn import_flat(
        &mut self,
        cx: &mut ApplyContext,
        version: Version,
        record: VersionRecord,
        description: Description,
    ) -> Result<(), Fatal> {
        if self.would_be_newest(version) {
            self.number_null(cx)?;
            self.set_links(cx, RevisionLinks::default())?;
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

    fn would_be_newest(&self, version: Version) -> bool {
        self.newest_version().is_none_or(|newest| newest < version)
    }

    /// The links of the newest revision.
    pub(super) fn links(&self) -> RevisionLinks {
        self.newest.as_ref().and_then(|(_, record)| record.links).unwrap_or_default()
    }

    /// The links that the newest revision must have once `removed` is gone.
    pub(super) fn links_without(
        &self,
        cx: &ApplyContext,
        removed: Version,
        next: NextCurrent,
    ) -> Result<RevisionLinks, Fatal> {
        let mut current = self.links().current;
        let removes_current = self.explicit_current(cx).version == Some(removed);
        if removes_current {
            current = match next {
                NextCurrent::None => Some(no_current_version(cx)),
                NextCurrent::Newest => self.link_to_newest_without(cx, removed)?,
            };
        }
        let null_revision = match self.null(cx)? {
            Some((null, _)) if null != removed => Some(null),
            _ => None,
        };
        Ok(RevisionLinks { null_revision, current })
    }

    /// The `current` link after the removal of the current revision. It leads to the newest remaining revision that is
    /// not set aside, or to no version if the search finds none. Returns `None` if no revision had to be skipped,
    /// because the newest revision is current without a link.
    ///
    /// A version is *set aside* if a mirror has given it up, and only its compliance lock still keeps it.
    fn link_to_newest_without(
        &self,
        cx: &ApplyContext,
        removed: Version,
    ) -> Result<Option<CurrentLink>, Fatal> {
        // No version can be set aside without object lock, or below this feature level.
        if self.container.lock.is_none() || !cx.features().has_one_writer() {
            return Ok(None);
        }
        let mut has_skipped = false;
        let mut next = self.newest.clone();
        for _ in 0..MAX_SET_ASIDE {
            let Some((version, record)) = next else { break };
            if version != removed {
                let is_set_aside = !record.is_marker()
                    && record.delete_at == Some(UnixSeconds::from_secs(SET_ASIDE));
                if !is_set_aside {
                    let link =
                        CurrentLink { version: Some(version), until: None, since: record.created };
                    return Ok(has_skipped.then_some(link));
                }
                has_skipped = true;
            }
            next = version::before(&cx.txn, self.object.container, self.object.name, version)?;
        }
        Ok(has_skipped.then(|| no_current_version(cx)))
    }

    /// Changes the links of the newest revision. A record of format 1 has none, and stays as it is.
    pub(super) fn set_links(
        &mut self,
        cx: &mut ApplyContext,
        mut links: RevisionLinks,
    ) -> Result<(), Fatal> {
        let Some((version, record)) = &self.newest else { return Ok(()) };
        let Some(old_links) = record.links else { return Ok(()) };
        if let Some(current) = links.current {
            // That the newest revision is permanently current needs no link.
            let is_implied = current.version == Some(*version) && current.until.is_none();
            // A hidden container is an unfinished snapshot, where `import` may still add a newer revision that takes
            // over this link. Without the link, `explicit_current` would replace its `since` with `created`.
            let needs_date = self.container.is_hidden() && current.since != record.created;
            if is_implied && !needs_date {
                links.current = None;
            }
        }
        if links == old_links {
            return Ok(());
        }
        let changed = (*version, VersionRecord { links: Some(links), ..record.clone() });
        self.change(cx, changed, None)
    }
}
