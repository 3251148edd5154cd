//! The revisions of an object: its versions and delete markers. Nothing else creates or removes version records, so the
//! counters, the expiry index, the blob owners, the content ids, the aliases and the replication queue always
//! match them.
//!
//! From feature level 2 on, the newest revision records which version is current and which revision is the null
//! revision ([`RevisionLinks`]). Below that feature level, the newest revision is current, and there is no null
//! revision.

mod access;
mod find;
mod history;
mod indexes;
mod links;

pub(crate) use find::stored;

use super::lock;
use crate::{
    Fatal,
    error::ApplyError,
    kv::{
        self,
        chunks::{chunk_map, owner},
        containers::container::ContainerRecord,
        objects::{
            content::{self, ContentIndexEntry},
            metadata,
            version::{
                self, CurrentLink, RevisionLinks, StoredRevision, VersionBody, VersionRecord,
            },
        },
        properties,
        replication::alias,
    },
    machine::{
        ApplyContext,
        chunks::{
            extents::{self, VersionRef},
            remove::{self, disown},
        },
        containers::{container, snapshot::MAX_VERSION_LEAD},
        multipart::orphan_parts,
        packs::inline,
    },
};
use model::{
    BlobId, ContainerId, Description, ObjectName, PolicyName, Revision, Rules, Version, level,
};

/// An object of a container.
#[derive(Clone, Copy)]
pub(crate) struct ObjectAddress<'a> {
    pub(crate) container: &'a ContainerId,
    pub(crate) name: &'a ObjectName,
}

impl<'a> ObjectAddress<'a> {
    /// One of its versions.
    pub(crate) fn at(self, version: Version) -> VersionRef<'a> {
        VersionRef { container: self.container, object: self.name, version }
    }
}

/// Which version is current once the current one is removed.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum NextCurrent {
    /// The newest remaining revision.
    Newest,
    /// No version.
    None,
}

/// Records an append, a truncation or the discarding of a version's data.
pub(crate) fn data_changed(cx: &ApplyContext, record: &mut VersionRecord) {
    record.mirror_hash = None;
    served_data_changed(cx, record);
}

/// Records that readers of a version get other bytes from now on.
pub(crate) fn served_data_changed(cx: &ApplyContext, record: &mut VersionRecord) {
    record.modified = cx.date();
    if cx.partition.feature_level >= level::DATA_TIMES {
        record.data_modified = Some(record.modified);
    }
}

/// Records a change that leaves a version's data as it is, so that a rewind can still restore the data.
pub(crate) fn metadata_changed(cx: &ApplyContext, record: &mut VersionRecord) {
    if cx.partition.feature_level >= level::DATA_TIMES {
        record.data_modified.get_or_insert(record.modified);
    }
    record.modified = cx.date();
}

/// Removes up to `limit` delete markers from a container that holds nothing else. Returns whether none remain.
pub(crate) fn remove_markers(
    cx: &mut ApplyContext,
    container: &ContainerId,
    limit: usize,
) -> Result<bool, Fatal> {
    let all = kv::scan(&cx.txn, &version::all(container)).take(limit + 1);
    let markers: Vec<_> = all.collect::<Result<_, _>>()?;
    let complete = markers.len() <= limit;
    for (key, value) in markers.into_iter().take(limit) {
        if let Some(id) = kv::decode::<VersionRecord>(&key, &value)?.foreign.id {
            cx.txn.delete(alias::key(container, &version::parse(&key)?.1, &id).into_bytes());
        }
        cx.txn.delete(key);
    }
    Ok(complete)
}

/// Runs a command on the revisions of one object, and saves the container if that changed.
pub(crate) fn edit<T>(
    cx: &mut ApplyContext,
    object: ObjectAddress,
    rules: Rules,
    command: impl FnOnce(&mut ApplyContext, &mut ObjectRevisions) -> Result<T, ApplyError>,
) -> Result<T, ApplyError> {
    let mut container = container::writable(cx, object.container)?;
    let counters = |record: &ContainerRecord| {
        [record.objects, record.bytes, record.live_objects, record.live_bytes]
    };
    let before = counters(&container);
    let mut revisions = ObjectRevisions::open(cx, &mut container, object)?;
    revisions.rules = rules;
    let result = command(cx, &mut revisions)?;
    if revisions.modifies || counters(&container) != before {
        container.modified = cx.latest_date(&container);
        container::save(cx, object.container, &container)?;
    }
    Ok(result)
}

/// The revisions of an object. Opening or changing them updates the counters in `container`, which the caller writes.
pub(crate) struct ObjectRevisions<'a> {
    pub(crate) container: &'a mut ContainerRecord,
    pub(crate) object: ObjectAddress<'a>,
    /// The protocol whose rules apply.
    pub(crate) rules: Rules,
    /// Whether versions under governance retention may be removed.
    pub(crate) bypass: bool,
    /// Whether the command modifies the container even if the counters stay.
    pub(crate) modifies: bool,
    /// The release 0.1 pointer that was the newest revision, and was removed when the revisions were opened. Callers
    /// may have seen it as the latest version.
    pub(crate) pointer: Option<Version>,
    /// The alias of the revision that was removed last, for its event.
    pub(crate) removed_alias: Option<String>,
    /// Whether this command has queued the name for replication.
    is_queued: bool,
    newest: Option<StoredRevision>,
    /// False only if the newest revision is the only one, so that removing it needs no second scan.
    may_have_older: bool,
    /// The number of the newest revision when the revisions were opened.
    last: Option<Version>,
    /// The current version, with its size, as the container counts it.
    counted: Option<(Version, u64)>,
}

impl<'a> ObjectRevisions<'a> {
    pub(crate) fn open(
        cx: &mut ApplyContext,
        container: &'a mut ContainerRecord,
        object: ObjectAddress<'a>,
    ) -> Result<Self, ApplyError> {
        let (newest, may_have_older) =
            version::latest_and_has_older(&cx.txn, object.container, object.name)?;
        let last = newest.as_ref().map(|(version, _)| *version);
        let mut revisions = Self {
            container,
            object,
            rules: Rules::S3,
            bypass: false,
            modifies: false,
            pointer: None,
            removed_alias: None,
            is_queued: false,
            newest,
            may_have_older,
            last,
            counted: None,
        };
        revisions.counted = revisions.live_size(cx)?;
        revisions.upgrade_format(cx, false)?;
        Ok(revisions)
    }

    /// The number for a new revision: log time in steps of 10 microseconds, and above every earlier number, so that
    /// none is reused.
    pub(crate) fn next_version(&self, cx: &mut ApplyContext) -> Version {
        let own = self.last.map_or(0, |version| version.0);
        let horizon = cx.partition.last_version.max(cx.now().saturating_add(MAX_VERSION_LEAD));
        if cx.has_dates() && own > horizon {
            // The object came from a partition whose log time is far ahead. Its numbers keep that lead, and so rise
            // with time even if the newest revision is removed.
            let created = self.newest.as_ref().map_or(u64::MAX, |(_, newest)| newest.created);
            let steps = cx.date().saturating_sub(created) / 10 + 1;
            return Version(own.saturating_add(steps * 10));
        }
        let last = cx.partition.last_version.max(own);
        let now = cx.now().div_ceil(10).saturating_mul(10);
        cx.partition.last_version = now.max(last.saturating_add(10));
        Version(cx.partition.last_version)
    }

    /// Writes a new newest revision. It is the null revision unless it is `numbered`.
    pub(crate) fn add(
        &mut self,
        cx: &mut ApplyContext,
        numbered: bool,
        version: Version,
        mut record: VersionRecord,
        description: Description,
    ) -> Result<(), Fatal> {
        if cx.has_links() {
            let mut covered = RevisionLinks { current: None, ..self.links() };
            if !numbered || self.rules == Rules::Swift {
                self.number_null(cx)?;
                covered.null_revision = None;
            }
            self.link(cx, covered)?;
            let null_revision = if numbered { covered.null_revision } else { Some(version) };
            record.links = Some(RevisionLinks { null_revision, current: None });
        }
        self.insert(cx, version, record, description)
    }

    /// Writes a delete marker as the newest revision. `expired_at` is set if the object expired instead of being
    /// deleted.
    pub(crate) fn add_marker(
        &mut self,
        cx: &mut ApplyContext,
        numbered: bool,
        policy: PolicyName,
        expired_at: Option<u64>,
    ) -> Result<Revision, Fatal> {
        let version = self.next_version(cx);
        let marker = VersionRecord {
            delete_at: expired_at,
            ..VersionRecord::marker(policy, cx.date(), cx.date())
        };
        self.add(cx, numbered, version, marker, Description::default())?;
        Ok(Revision { version, id: self.container.id_of(version, !numbered), marker: true })
    }

    /// Inserts a revision at any position, with its index entries.
    fn insert(
        &mut self,
        cx: &mut ApplyContext,
        version: Version,
        mut record: VersionRecord,
        description: Description,
    ) -> Result<(), Fatal> {
        let VersionRef { container, object, .. } = self.object.at(version);
        self.may_have_older |= self.newest.is_some();
        if !record.is_marker() {
            self.container.objects += 1;
            self.container.bytes = self.container.bytes.saturating_add(record.clear_size());
            let key = properties::object_key(container, object, version);
            metadata::write_new(&mut cx.txn, key, &mut record, description)?;
            let index_entry = ContentIndexEntry { object: object.clone(), version };
            kv::put(&mut cx.txn, content::key(container, &record.content), &index_entry)?;
            if record.blob != BlobId::NONE || cx.partition.feature_level < level::SMALL_OBJECTS {
                kv::put(&mut cx.txn, owner::key(&record.blob), &self.object.at(version).owner())?;
            }
        }
        self.schedule(cx, version, None, record.due())?;
        self.index_alias(cx, version, None, record.foreign.id.as_deref())?;
        self.write(cx, version, record)
    }

    /// Writes a changed revision, and its metadata if that changed too.
    pub(crate) fn change(
        &mut self,
        cx: &mut ApplyContext,
        (version, mut record): StoredRevision,
        description: Option<Description>,
    ) -> Result<(), Fatal> {
        if cx.has_links() {
            record.links.get_or_insert_default();
        }
        if let Some(description) = description {
            let key = properties::object_key(self.object.container, self.object.name, version);
            let (_, access) = metadata::read_all(&cx.txn, &key, &record)?;
            metadata::write(&mut cx.txn, key, &mut record, (description, access))?;
        }
        let before =
            self.find(cx, version)?.map(|(_, old)| (old.clear_size(), old.due(), old.foreign.id));
        let (size, due, alias) = before.unwrap_or_default();
        self.container.bytes =
            self.container.bytes.saturating_add(record.clear_size()).saturating_sub(size);
        self.schedule(cx, version, due, record.due())?;
        self.index_alias(cx, version, alias.as_deref(), record.foreign.id.as_deref())?;
        self.write(cx, version, record)
    }

    /// Removes a revision with all its records. Its chunks are kept for `grace`.
    pub(crate) fn remove(
        &mut self,
        cx: &mut ApplyContext,
        revision: StoredRevision,
        next: NextCurrent,
        grace: u64,
    ) -> Result<(), ApplyError> {
        let (version, current) = (revision.0, self.links().current);
        let marked = current.map_or(self.newest_version(), |current| current.version);
        let current = match next {
            _ if marked != Some(version) => current,
            NextCurrent::None => Some(CurrentLink { version: None, until: None, since: cx.date() }),
            NextCurrent::Newest => None,
        };
        let null_revision = self.null(cx)?.map(|(null, _)| null).filter(|null| *null != version);
        self.record_loss(cx, &revision)?;
        self.removed_alias.clone_from(&revision.1.foreign.id);
        self.erase(cx, revision, grace)?;
        self.upgrade_format(cx, true)?;
        self.link(cx, RevisionLinks { null_revision, current })?;
        Ok(self.count(cx)?)
    }

    /// Removes the records of a revision, if its lock permits. The caller updates the links.
    fn erase(
        &mut self,
        cx: &mut ApplyContext,
        (version, record): StoredRevision,
        grace: u64,
    ) -> Result<(), ApplyError> {
        let ObjectAddress { container, name } = self.object;
        lock::permit(cx, (name, version), &record, self.bypass)?;
        cx.txn.delete(version::key(container, name.as_str(), version).into_bytes());
        cx.txn.delete(properties::object_key(container, name, version).into_bytes());
        self.schedule(cx, version, record.due(), None)?;
        self.index_alias(cx, version, record.foreign.id.as_deref(), None)?;
        self.queue_change(cx)?;
        if self.newest_version() == Some(version) {
            self.newest = match self.may_have_older {
                true => version::latest(&cx.txn, container, name)?,
                false => None,
            };
        }
        if record.is_marker() {
            return Ok(());
        }
        self.container.objects = self.container.objects.saturating_sub(1);
        self.container.bytes = self.container.bytes.saturating_sub(record.clear_size());
        cx.txn.delete(content::key(container, &record.content).into_bytes());
        inline::release(cx, &record, grace)?;
        for extent in record.extents() {
            remove::extent(cx, extent, grace)?;
        }
        if let Some(parts) = record.parts() {
            orphan_parts::drop_parts(cx, &parts.upload, grace)?;
        }
        for blob in record.blobs() {
            disown(cx, &blob)?;
        }
        Ok(())
    }

    /// Keeps only the first `extents` of a version, and the first `metachunks` of the last kept extent. Parts and small
    /// objects are dropped entirely. The caller writes the version record.
    pub(crate) fn cut(
        &self,
        cx: &mut ApplyContext,
        (version, record): &mut StoredRevision,
        (extents, metachunks): (usize, u32),
        grace: u64,
    ) -> Result<(), ApplyError> {
        lock::permit(cx, (self.object.name, *version), record, false)?;
        inline::release(cx, record, grace)?;
        if let Some(parts) = record.parts() {
            orphan_parts::drop_parts(cx, &parts.upload, grace)?;
        }
        let VersionBody::Extents(all) = &mut record.body else { return Ok(()) };
        for dropped in all.split_off(extents) {
            remove::extent(cx, &dropped, grace)?;
            // The blob that the version was created with keeps its owner until the version is removed.
            if dropped.blob != record.blob {
                disown(cx, &dropped.blob)?;
            }
        }
        if let Some(last) = all.last_mut()
            && metachunks < last.metachunk_count
        {
            last.bytes = chunk_map::bytes(&cx.txn, last, metachunks)?;
            remove::extent_tail(cx, last, metachunks, grace)?;
        }
        Ok(())
    }

    fn write(
        &mut self,
        cx: &mut ApplyContext,
        version: Version,
        record: VersionRecord,
    ) -> Result<(), Fatal> {
        extents::write_version(cx, self.object.at(version), &record)?;
        self.queue_change(cx)?;
        if self.newest_version().is_none_or(|newest| newest <= version) {
            self.newest = Some((version, record));
        }
        self.count(cx)
    }

    /// The number and size of the current version, unless it is a delete marker.
    fn live_size(&self, cx: &ApplyContext) -> Result<Option<(Version, u64)>, Fatal> {
        let size_of = |(version, record): &StoredRevision| {
            (!record.is_marker()).then_some((*version, record.clear_size()))
        };
        match &self.newest {
            Some((_, record)) if record.current().is_some() => {
                Ok(self.marked_current(cx)?.as_ref().and_then(size_of))
            }
            newest => Ok(newest.as_ref().and_then(size_of)),
        }
    }

    /// Updates the container's live counters with the version that is current now.
    fn count(&mut self, cx: &ApplyContext) -> Result<(), Fatal> {
        let after = self.live_size(cx)?;
        let before = std::mem::replace(&mut self.counted, after);
        let ContainerRecord { live_objects, live_bytes, .. } = &mut *self.container;
        match (before, after) {
            (Some((before, old_size)), Some((after, new_size))) if before == after => {
                *live_bytes = live_bytes.saturating_add(new_size).saturating_sub(old_size);
            }
            _ => {
                if let Some((_, size)) = before {
                    *live_objects = live_objects.saturating_sub(1);
                    *live_bytes = live_bytes.saturating_sub(size);
                }
                if let Some((_, size)) = after {
                    *live_objects += 1;
                    *live_bytes = live_bytes.saturating_add(size);
                }
            }
        }
        Ok(())
    }
}
