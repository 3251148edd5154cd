//! Revisions as readers see them: with their ids, and whether they are current.
//!
//! The *null revision* of an object is the one whose version id is `null`. A version record has links to that revision
//! and to the current version, unless the record has format 1, which `kv::format1` interprets.

use crate::{
    Date, Failure, Fatal, LockClock, UnixSeconds,
    kv::{
        containers::container::{self, ContainerRecord, Format1Ids},
        format1,
        objects::version::{self, CurrentLink, VersionRecord},
    },
};
use kvstore::Read;
use model::{ContainerId, ObjectEntry, ObjectName, Rules, Version, Versioning, Which};

/// Reads the revisions of a container's objects.
pub(super) struct RevisionReader<'a> {
    pub(super) view: &'a dyn Read,
    pub(super) id: &'a ContainerId,
    pub(super) rules: Option<Rules>,
    container: ContainerRecord,
}

/// What the newest revision records about its object.
#[derive(Clone, Copy)]
pub(super) struct NewestRevision {
    version: Version,
    /// `None` if the newest revision itself is current, without a time limit.
    current_link: Option<CurrentLink>,
}

impl NewestRevision {
    /// The current version, or the delete marker in its place.
    pub(super) fn current(self) -> Option<Version> {
        match self.current_link {
            Some(link) => link.version,
            None => Some(self.version),
        }
    }
}

/// A revision, with the newest revision of its object.
pub(super) struct FoundRevision {
    pub(super) newest: NewestRevision,
    pub(super) version: Version,
    pub(super) record: VersionRecord,
}

impl<'a> RevisionReader<'a> {
    pub(super) fn new(
        view: &'a dyn Read,
        id: &'a ContainerId,
        mut container: ContainerRecord,
        rules: Option<Rules>,
    ) -> Result<Self, Fatal> {
        format1::upgrade_container(view, id, &mut container)?;
        Ok(Self { view, id, rules, container })
    }

    /// Interprets the record of an object's newest revision.
    pub(super) fn newest_revision(
        &self,
        version: Version,
        record: &VersionRecord,
    ) -> NewestRevision {
        let mut current_link = record.current();
        // S3 and Swift follow a pointer of release 0.1. Other readers see the pointer as an empty version.
        let follows_pointers = self.rules.is_some();
        if current_link.is_none() && follows_pointers {
            current_link = record.pointer();
        }
        NewestRevision { version, current_link }
    }

    /// A revision, if it is visible to the reader's protocol.
    pub(super) fn find(
        &self,
        name: &ObjectName,
        which: Which,
    ) -> Result<Option<FoundRevision>, Fatal> {
        let Some((newest_version, newest_record)) = version::latest(self.view, self.id, name)?
        else {
            return Ok(None);
        };
        let newest = self.newest_revision(newest_version, &newest_record);
        let requested = match which {
            Which::Current => newest.current(),
            Which::Number(version) => Some(version),
            Which::Null => match newest_record.links {
                Some(links) => links.null_revision,
                // In format 1, only the newest revision can be the null revision.
                None => Some(newest_version),
            },
        };
        let Some(version) = requested else { return Ok(None) };
        let record = if version == newest_version {
            Some(newest_record)
        } else {
            version::exact(self.view, self.id, name, version)?
        };
        let Some(record) = record else { return Ok(None) };
        if !record.is_visible(self.rules) {
            return Ok(None);
        }
        if which == Which::Null && !self.is_null(name, newest, version, &record)? {
            return Ok(None);
        }
        Ok(Some(FoundRevision { newest, version, record }))
    }

    /// Whether a revision counts as the null revision under the container's present versioning.
    fn is_null(
        &self,
        name: &ObjectName,
        newest: NewestRevision,
        version: Version,
        record: &VersionRecord,
    ) -> Result<bool, Fatal> {
        let is_newest_in_format1 = record.links.is_none() && version == newest.version;
        let is_unversioned = !self.container.versioning.has_ids()
            && self.container.format1_ids == Some(Format1Ids::Null);
        // The next write replaces such a version in any case, so listings need not read its properties.
        if is_newest_in_format1 && is_unversioned {
            return Ok(!record.is_marker());
        }
        self.is_stored_null(name, newest, version, record)
    }

    /// Whether a revision is the null revision, whatever the container's versioning.
    pub(super) fn is_stored_null(
        &self,
        name: &ObjectName,
        newest: NewestRevision,
        version: Version,
        record: &VersionRecord,
    ) -> Result<bool, Fatal> {
        let is_newest_in_format1 = record.links.is_none() && version == newest.version;
        if is_newest_in_format1 {
            format1::is_null(self.view, self.id, &self.container, name, version, record)
        } else {
            Ok(record.is_null(version))
        }
    }

    /// The entry of a revision, without properties and tags.
    pub(super) fn entry(
        &self,
        name: ObjectName,
        newest: NewestRevision,
        version: Version,
        record: &VersionRecord,
    ) -> Result<ObjectEntry, Fatal> {
        let is_current = newest.current() == Some(version);
        let current_link = if is_current { newest.current_link } else { None };
        let is_null = self.is_null(&name, newest, version, record)?;
        Ok(ObjectEntry {
            id: self.container.id_of(version, is_null),
            name,
            version,
            latest: is_current,
            current_since: current_link.map(|link| link.since).map(Date::as_micros),
            current_until: current_link.and_then(|link| link.until).map(UnixSeconds::as_secs),
            marker: record.is_marker(),
            drained: record.is_drained(),
            content: record.content,
            size: record.clear_size(),
            hash: record.hash,
            md5: record.md5,
            mime_type: record.flat_media_type(),
            notes: record.notes.clone(),
            checksum: record.checksum.clone(),
            lock: record.visible_lock(self.view)?,
            owner: record.owner.clone(),
            parts: record.parts(),
            policy: record.policy.clone(),
            created: record.created.as_micros(),
            modified: record.modified.as_micros(),
            delete_at: record.delete_at.map(UnixSeconds::as_secs),
            properties: None,
            tags: None,
        })
    }
}

/// Bytes of the versions that a new version of an object would remove at `now`.
pub fn replaced_bytes(
    view: &dyn Read,
    id: &ContainerId,
    name: &ObjectName,
    now: Date,
) -> Result<u64, Failure> {
    let reader = RevisionReader::new(view, id, container::existing(view, id)?, None)?;
    match reader.container.versioning {
        Versioning::Suspended | Versioning::Disabled => match version::latest(view, id, name)? {
            Some((version, record)) if record.is_replaceable(version) => Ok(record.clear_size()),
            _ => Ok(0),
        },
        Versioning::Paused => {
            let null_revision = reader.find(name, Which::Null)?;
            Ok(null_revision.map_or(0, |found| found.record.clear_size()))
        }
        Versioning::Newest(kept) => {
            // The new version is one of those that are kept.
            let older_kept = kept.saturating_sub(1);
            let is_locked =
                |record: &VersionRecord| record.is_locked(LockClock::without_jumps(now));
            let surplus = version::surplus(view, id, name, older_kept, now, is_locked)?;
            Ok(surplus.iter().map(|(_, record)| record.clear_size()).fold(0, u64::saturating_add))
        }
        Versioning::Unlimited | Versioning::Keep(_) => Ok(0),
    }
}
