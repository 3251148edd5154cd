//! Revisions as readers see them: with their ids, and whether they are current.

use crate::{
    Failure, Fatal,
    compat::format1,
    kv::{
        containers::container::{self, ContainerRecord, Format1Ids},
        objects::version::{self, CurrentLink, StoredRevision, VersionRecord},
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
    pub(super) newest: Version,
    marked: Option<CurrentLink>,
}

impl NewestRevision {
    /// The current version, or the delete marker in its place.
    pub(super) fn current(self) -> Option<Version> {
        self.marked.map_or(Some(self.newest), |current| current.version)
    }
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

    pub(super) fn newest_revision(
        &self,
        newest: Version,
        record: &VersionRecord,
    ) -> NewestRevision {
        NewestRevision {
            newest,
            marked: record.current().or_else(|| self.rules.and_then(|_| record.pointer())),
        }
    }

    /// A revision, if it is visible to the reader's protocol.
    pub(super) fn find(
        &self,
        name: &ObjectName,
        which: Which,
    ) -> Result<Option<(NewestRevision, StoredRevision)>, Fatal> {
        let Some((newest, record)) = version::latest(self.view, self.id, name)? else {
            return Ok(None);
        };
        let top = self.newest_revision(newest, &record);
        let requested = match which {
            Which::Current => top.current(),
            Which::Null => record.links.map_or(Some(newest), |links| links.null_revision),
            Which::Number(version) => Some(version),
        };
        let Some(version) = requested else { return Ok(None) };
        let candidate = match version == newest {
            true => Some(record),
            false => version::exact(self.view, self.id, name, version)?,
        };
        let Some(record) = candidate.filter(|record| record.is_visible(self.rules)) else {
            return Ok(None);
        };
        let matches = which != Which::Null || self.is_null(name, top, version, &record)?;
        Ok(matches.then_some((top, (version, record))))
    }

    fn is_null(
        &self,
        name: &ObjectName,
        top: NewestRevision,
        version: Version,
        record: &VersionRecord,
    ) -> Result<bool, Fatal> {
        // The next write replaces it in any case, so listings need not read its properties.
        if record.links.is_none()
            && version == top.newest
            && !self.container.versioning.has_ids()
            && self.container.format1_ids == Some(Format1Ids::Null)
        {
            return Ok(!record.is_marker());
        }
        self.is_stored_null(name, top, version, record)
    }

    /// Whether a revision is the null revision, whatever the container's versioning.
    pub(super) fn is_stored_null(
        &self,
        name: &ObjectName,
        top: NewestRevision,
        version: Version,
        record: &VersionRecord,
    ) -> Result<bool, Fatal> {
        if record.links.is_some() || version != top.newest {
            return Ok(record.is_null(version));
        }
        format1::is_null(self.view, (self.id, &self.container), name, (version, record))
    }

    /// The entry of a revision, without properties and tags.
    pub(super) fn entry(
        &self,
        name: ObjectName,
        top: NewestRevision,
        version: Version,
        record: &VersionRecord,
    ) -> Result<ObjectEntry, Fatal> {
        let latest = top.current() == Some(version);
        let marked = top.marked.filter(|_| latest);
        Ok(ObjectEntry {
            id: self.container.id_of(version, self.is_null(&name, top, version, record)?),
            name,
            version,
            latest,
            current_since: marked.map(|current| current.since),
            current_until: marked.and_then(|current| current.until),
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
            created: record.created,
            modified: record.modified,
            delete_at: record.delete_at,
            properties: None,
            tags: None,
        })
    }
}

/// Bytes of the versions that a new version of an object would remove at `now`, in microseconds
/// since 1970.
pub fn replaced_bytes(
    view: &dyn Read,
    id: &ContainerId,
    name: &ObjectName,
    now: u64,
) -> Result<u64, Failure> {
    let reader = RevisionReader::new(view, id, container::existing(view, id)?, None)?;
    let replaced = match reader.container.versioning {
        Versioning::Suspended | Versioning::Disabled => {
            let newest = version::latest(view, id, name)?;
            Vec::from_iter(newest.filter(|(version, record)| record.is_replaceable(*version)))
        }
        Versioning::Paused => {
            Vec::from_iter(reader.find(name, Which::Null)?.map(|candidate| candidate.1))
        }
        Versioning::Newest(kept) => {
            let is_locked = |record: &VersionRecord| record.is_locked(now);
            version::surplus(view, id, name, kept.saturating_sub(1), now, is_locked)?
        }
        Versioning::Unlimited | Versioning::Keep(_) => Vec::new(),
    };
    Ok(replaced.iter().fold(0, |sum, (_, record)| sum.saturating_add(record.clear_size())))
}
