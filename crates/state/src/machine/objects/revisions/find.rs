//! Looks up revisions. A lookup reads at most three version records, however many the object has.
//!
//! A *revision* is a version or a delete marker. The *null revision* has the version id `null`, as in S3, and all
//! others are *numbered*. The newest revision links to the null revision and to the current version, which may be
//! current only until a given time.

use super::{ApplyContext, ObjectRevisions};
use crate::{
    Fatal, StoredVersion, UnixSeconds,
    error::ApplyError,
    kv::{
        containers::container::ContainerRecord,
        objects::{
            metadata,
            version::{self, StoredRevision, VersionRecord},
        },
        properties,
    },
    reason::Reason,
};
use model::{Description, MAX_WIDTH, Revision, Rules, Version, Which};

impl ObjectRevisions<'_> {
    pub(crate) fn newest(&self) -> Option<&StoredRevision> {
        self.newest.as_ref()
    }

    /// The revision that the newest one marks as current. It may be a delete marker, or have expired.
    pub(crate) fn marked_current(
        &self,
        cx: &ApplyContext,
    ) -> Result<Option<StoredRevision>, Fatal> {
        let Some(newest) = self.newest.clone() else { return Ok(None) };
        version::marked_current(&cx.txn, self.object.container, self.object.name, newest)
    }

    /// As `marked_current`, but `None` once the time until which the revision is current has passed.
    pub(crate) fn current(&self, cx: &ApplyContext) -> Result<Option<StoredRevision>, Fatal> {
        match &self.newest {
            Some((_, newest)) if newest.has_current_lapsed(cx.clock()) => Ok(None),
            _ => self.marked_current(cx),
        }
    }

    /// The version that a read returns. An expired version does not count.
    pub(crate) fn live(&self, cx: &ApplyContext) -> Result<Option<StoredRevision>, Fatal> {
        let Some((version, record)) = self.current(cx)? else { return Ok(None) };
        let is_expired = cx.features().hides_expired_versions() && record.is_expired(cx.clock());
        if record.is_marker() || is_expired {
            return Ok(None);
        }
        Ok(Some((version, record)))
    }

    /// When the current version ceases to be current.
    pub(crate) fn current_until(&self) -> Option<UnixSeconds> {
        self.links().current.and_then(|current| current.until)
    }

    /// Whether a version is kept at its expiry time, and only stops being current.
    pub(crate) fn is_kept_after_expiry(&self, numbered: bool) -> bool {
        numbered && self.rules == Rules::Swift && self.container.versioning.has_ids()
    }

    /// The revision with a number.
    pub(crate) fn find(
        &self,
        cx: &ApplyContext,
        version: Version,
    ) -> Result<Option<StoredRevision>, Fatal> {
        if self.newest_version() == Some(version) {
            return Ok(self.newest.clone());
        }
        let record = version::exact(&cx.txn, self.object.container, self.object.name, version)?;
        Ok(record.map(|record| (version, record)))
    }

    pub(crate) fn null(&self, cx: &ApplyContext) -> Result<Option<StoredRevision>, Fatal> {
        let Some(version) = self.links().null_revision else { return Ok(None) };
        // The link may be outdated, so the revision's own record decides.
        let linked = self.find(cx, version)?;
        Ok(linked.filter(|(_, record)| record.is_null(version)))
    }

    pub(crate) fn null_is_absent_or_current(&self, cx: &ApplyContext) -> Result<bool, Fatal> {
        let current = self.marked_current(cx)?;
        let null = self.null(cx)?;
        Ok(null.is_none() || null == current)
    }

    /// The revision that a write of a null revision replaces, and that a deletion without a marker removes. With
    /// version ids, that is the null revision. Without them, it is the newest revision, unless that is a numbered one
    /// from a time with versioning and is not permanently current.
    pub(crate) fn replaced(&self, cx: &ApplyContext) -> Result<Option<StoredRevision>, Fatal> {
        if self.container.versioning.has_ids() {
            return self.null(cx);
        }
        Ok(self.newest.clone().filter(|(version, record)| record.is_replaceable(*version)))
    }

    /// The revision that a request addresses, if it is visible to the request's protocol.
    pub(crate) fn visible(
        &self,
        cx: &ApplyContext,
        which: Which,
    ) -> Result<Option<StoredRevision>, Fatal> {
        let revision = match which {
            Which::Current => self.current(cx)?,
            Which::Null => self.null(cx)?,
            Which::Number(version) => self.find(cx, version)?,
        };
        if !cx.features().has_protocol_rules() {
            return Ok(revision);
        }
        Ok(revision.filter(|(_, record)| record.is_visible(Some(self.rules))))
    }

    /// The addressed version. Fails with *not found* if it is missing or a delete marker.
    pub(crate) fn version(
        &self,
        cx: &ApplyContext,
        which: Which,
    ) -> Result<StoredRevision, ApplyError> {
        match self.visible(cx, which)? {
            Some((version, record)) if !record.is_marker() => Ok((version, record)),
            _ => Err(Reason::missing_object(self.object.name, which).into()),
        }
    }

    /// As `version`, but an expired version is *not found* too.
    pub(crate) fn unexpired(
        &self,
        cx: &ApplyContext,
        which: Which,
    ) -> Result<StoredRevision, ApplyError> {
        let (version, record) = self.version(cx, which)?;
        if record.is_expired(cx.clock()) {
            return Err(Reason::missing_object(self.object.name, which).into());
        }
        Ok((version, record))
    }

    /// Reads all metadata of a version.
    pub(crate) fn description(
        &self,
        cx: &ApplyContext,
        revision: &StoredRevision,
    ) -> Result<Description, Fatal> {
        let (version, record) = revision;
        let key = properties::object_key(self.object.container, self.object.name, *version);
        metadata::read(&cx.txn, &key, record)
    }

    /// A revision as responses identify it.
    pub(crate) fn revision(&self, revision: &StoredRevision) -> Revision {
        let (version, record) = revision;
        let id = self.container.id_of(*version, record.is_null(*version));
        Revision { version: *version, id, marker: record.is_marker() }
    }

    /// The response about a version, for a command that carried no chunks.
    pub(crate) fn stored(&self, version: Version, record: &VersionRecord) -> StoredVersion {
        stored(self.container, version, record)
    }
}

/// Builds the response about a version, for a command that carried no chunks.
pub(crate) fn stored(
    container: &ContainerRecord,
    version: Version,
    record: &VersionRecord,
) -> StoredVersion {
    StoredVersion {
        id: container.id_of(version, record.is_null(version)),
        version,
        time: record.modified.as_micros(),
        etag: record.content_etag(),
        blob: record.blob,
        content: record.content,
        size: record.clear_size(),
        // The tolerance is that of the command's weakest metachunk. `MAX_WIDTH` means that it had none.
        tolerance: MAX_WIDTH as u32,
        dropped: 0,
    }
}
