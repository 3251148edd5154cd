//! Looks up revisions. A lookup reads at most three version records, however many the object has.

use super::{ApplyContext, ObjectRevisions};
use crate::{
    Fatal, StoredVersion,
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
    /// The newest revision.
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

    /// As `marked_current`, unless the revision has stopped being current.
    pub(crate) fn current(&self, cx: &ApplyContext) -> Result<Option<StoredRevision>, Fatal> {
        match &self.newest {
            Some((_, newest)) if newest.has_current_lapsed(cx.expiry_clock()) => Ok(None),
            _ => self.marked_current(cx),
        }
    }

    /// The version that a read returns. From feature level 2 on, an expired version does not count.
    pub(crate) fn live(&self, cx: &ApplyContext) -> Result<Option<StoredRevision>, Fatal> {
        let is_expired =
            |record: &VersionRecord| cx.has_links() && record.is_expired(cx.expiry_clock());
        Ok(self.current(cx)?.filter(|(_, record)| !record.is_marker() && !is_expired(record)))
    }

    /// When the current version ceases to be current, in seconds since 1970.
    pub(crate) fn current_until(&self) -> Option<u64> {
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
        if let Some(newest) = self.newest.as_ref().filter(|(newest, _)| *newest == version) {
            return Ok(Some(newest.clone()));
        }
        let record = version::exact(&cx.txn, self.object.container, self.object.name, version)?;
        Ok(record.map(|record| (version, record)))
    }

    /// The null revision.
    pub(crate) fn null(&self, cx: &ApplyContext) -> Result<Option<StoredRevision>, Fatal> {
        let Some(version) = self.links().null_revision else { return Ok(None) };
        Ok(self.find(cx, version)?.filter(|(version, record)| record.is_null(*version)))
    }

    /// The revision that an unnumbered write replaces, and that a deletion without a marker removes. A container
    /// without version ids may still have versions from a time with versioning; those are kept unless they are current.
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
        Ok(revision.filter(|(_, record)| record.is_visible(cx.has_links().then_some(self.rules))))
    }

    /// The addressed version. Fails with *not found* if it is missing or a delete marker.
    pub(crate) fn version(
        &self,
        cx: &ApplyContext,
        which: Which,
    ) -> Result<StoredRevision, ApplyError> {
        let revision = self.visible(cx, which)?.filter(|(_, record)| !record.is_marker());
        Ok(revision.ok_or_else(|| Reason::missing_object(self.object.name, which))?)
    }

    /// As `version`, but an expired version is *not found* too.
    pub(crate) fn unexpired(
        &self,
        cx: &ApplyContext,
        which: Which,
    ) -> Result<StoredRevision, ApplyError> {
        let revision = Some(self.version(cx, which)?)
            .filter(|(_, record)| !record.is_expired(cx.expiry_clock()));
        Ok(revision.ok_or_else(|| Reason::missing_object(self.object.name, which))?)
    }

    pub(crate) fn description(
        &self,
        cx: &ApplyContext,
        (version, record): &StoredRevision,
    ) -> Result<Description, Fatal> {
        let key = properties::object_key(self.object.container, self.object.name, *version);
        metadata::read(&cx.txn, &key, record)
    }

    /// A revision as responses identify it.
    pub(crate) fn revision(&self, (version, record): &StoredRevision) -> Revision {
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
        time: record.modified,
        etag: record.content_etag(),
        blob: record.blob,
        content: record.content,
        size: record.clear_size(),
        tolerance: MAX_WIDTH as u32,
        dropped: 0,
    }
}
