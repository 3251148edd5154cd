//! The revisions of an object: its versions and delete markers. Nothing else creates or removes version records, so the
//! counters, the expiry index, the blob owners, the content ids, the aliases and the replication queue always
//! match them.
//!
//! From feature level 2 on, the newest revision records which version is current and which revision is the null
//! revision ([`RevisionLinks`]). Below that feature level, the newest revision is current, and there is no null
//! revision.
//!
//! The null revision has the version id `null`, as in S3. Every other revision is *numbered*: its number is its id.

mod access;
mod attributes;
mod counters;
mod find;
mod history;
mod indexes;
mod links;
mod timeline;
mod upgrade;
mod writers;

pub(crate) use find::stored;

use super::lock;
use crate::{
    Fatal, LogTime, UnixSeconds,
    error::ApplyError,
    kv::{
        self,
        chunks::{chunk_map, owner},
        containers::container::ContainerRecord,
        objects::{
            content::{self, ContentIndexEntry},
            metadata,
            version::{self, RevisionLinks, StoredRevision, VersionBody, VersionRecord},
        },
        properties,
        replication::{alias, superseded},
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
    micros,
};
use counters::LiveVersion;
use model::{BlobId, ContainerId, Description, ObjectName, PolicyName, Revision, Rules, Version};

/// The distance between version numbers, in microseconds of log time.
const VERSION_STEP: u64 = 10;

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

/// How much of a version's data a cut keeps.
#[derive(Clone, Copy)]
pub(crate) struct CutPoint {
    pub(crate) extents: usize,
    /// The kept metachunks of the last kept extent.
    pub(crate) metachunks: u32,
}

impl CutPoint {
    /// Keeps no data.
    pub(crate) const START: Self = Self { extents: 0, metachunks: 0 };
}

/// Records an append, a truncation or the discarding of a version's data.
pub(crate) fn data_changed(cx: &ApplyContext, record: &mut VersionRecord) {
    record.mirror_hash = None;
    served_data_changed(cx, record);
}

/// Records that readers of a version get other bytes from now on.
pub(crate) fn served_data_changed(cx: &ApplyContext, record: &mut VersionRecord) {
    record.modified = cx.date();
    if cx.features().has_data_times() {
        record.data_modified = Some(record.modified);
    }
}

/// Records a change that leaves a version's data as it is, so that a rewind can still restore the data.
pub(crate) fn metadata_changed(cx: &ApplyContext, record: &mut VersionRecord) {
    if cx.features().has_data_times() && record.data_modified.is_none() {
        record.data_modified = Some(record.modified);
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
        let marker: VersionRecord = kv::decode(&key, &value)?;
        if let Some(id) = marker.foreign.id {
            let (_, name, _) = version::parse(&key)?;
            cx.txn.delete(alias::key(container, &name, &id).into_bytes());
        }
        cx.txn.delete(key);
    }
    Ok(complete)
}

/// Runs a command on the revisions of one object. Saves the container if the command has changed its counters or has
/// set `modifies`.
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
    let (result, modifies) = with(cx, &mut container, object, |cx, revisions| {
        revisions.rules = rules;
        let result = command(cx, revisions)?;
        Ok((result, revisions.modifies))
    })?;
    if modifies || counters(&container) != before {
        container.modified = cx.latest_date(&container);
        container::save(cx, object.container, &container)?;
    }
    Ok(result)
}

/// Runs a command on the revisions of one object, and records if it has changed which revision is current. There is no
/// other way to the revisions. The caller writes `container`.
pub(crate) fn with<T>(
    cx: &mut ApplyContext,
    container: &mut ContainerRecord,
    object: ObjectAddress,
    command: impl FnOnce(&mut ApplyContext, &mut ObjectRevisions) -> Result<T, ApplyError>,
) -> Result<T, ApplyError> {
    let mut revisions = ObjectRevisions::open(cx, container, object)?;
    let before = revisions.current_before_command(cx)?;
    let unsent = revisions.unsent_version(cx)?;
    let result = command(cx, &mut revisions)?;
    if let Some(before) = before {
        revisions.record_turns(cx, before)?;
    }
    if let Some(unsent) = unsent
        && revisions.counted != Some(unsent)
    {
        superseded::add(&mut cx.txn, object.container, unsent.data)?;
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
    /// The pointer that was the newest revision, and was removed when the revisions were opened. A pointer is an empty
    /// version with which release 0.1 made an older one current. Callers may have seen it as the latest version.
    pub(crate) pointer: Option<Version>,
    /// The alias of the revision that was removed last, for its event. An alias is the version id that a revision had
    /// in the store from which it was imported.
    pub(crate) removed_alias: Option<String>,
    /// The lowest version with which this command has queued the name for replication.
    queued: Option<Version>,
    newest: Option<StoredRevision>,
    /// False only if the newest revision is the only one, so that removing it needs no second scan.
    may_have_older: bool,
    /// The number of the newest revision when the revisions were opened.
    newest_when_opened: Option<Version>,
    /// The version that the container's live counters include.
    counted: Option<LiveVersion>,
}

impl<'a> ObjectRevisions<'a> {
    /// Reads the newest revision of an object, and upgrades it if release 0.1 wrote it.
    fn open(
        cx: &mut ApplyContext,
        container: &'a mut ContainerRecord,
        object: ObjectAddress<'a>,
    ) -> Result<Self, ApplyError> {
        let (newest, may_have_older) =
            version::latest_and_has_older(&cx.txn, object.container, object.name)?;
        let newest_when_opened = newest.as_ref().map(|(version, _)| *version);
        let mut revisions = Self {
            container,
            object,
            rules: Rules::S3,
            bypass: false,
            modifies: false,
            pointer: None,
            removed_alias: None,
            queued: None,
            newest,
            may_have_older,
            newest_when_opened,
            counted: None,
        };
        revisions.counted = revisions.live_version(cx)?;
        revisions.upgrade_newest(cx)?;
        Ok(revisions)
    }

    /// The number for a new revision: log time in steps of 10 microseconds, and above every earlier number, so that
    /// none is reused.
    pub(crate) fn next_version(&self, cx: &mut ApplyContext) -> Version {
        let last_of_object = self.newest_when_opened.map_or(0, |version| version.0);
        let last_of_partition = cx.partition.last_version;
        let is_far_ahead = last_of_object > last_of_partition
            && LogTime::from_micros(last_of_object) > cx.log_time() + MAX_VERSION_LEAD;
        if cx.features().has_dates() && is_far_ahead {
            // The object came from a partition whose log time is far ahead. Its numbers keep that lead, and so rise
            // with time even if the newest revision is removed.
            let elapsed = match &self.newest {
                Some((_, newest)) => micros(cx.date().since(newest.created)),
                None => 0,
            };
            let steps = elapsed / VERSION_STEP + 1;
            return Version(last_of_object.saturating_add(steps * VERSION_STEP));
        }
        let after_last = last_of_partition.max(last_of_object).saturating_add(VERSION_STEP);
        let now_rounded_up =
            cx.log_time().as_micros().div_ceil(VERSION_STEP).saturating_mul(VERSION_STEP);
        cx.partition.last_version = now_rounded_up.max(after_last);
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
        record.authorship = self.new_authorship(cx);
        if cx.features().has_revision_links() {
            // The null revision so far gets its number as id if the new revision becomes the null revision. By Swift's
            // rules, it does so as soon as any newer revision is added.
            let mut older_null = self.links().null_revision;
            if !numbered || self.rules == Rules::Swift {
                self.number_null(cx)?;
                older_null = None;
            }
            // Only the newest revision names the current version, so the one that is covered now loses that link.
            self.set_links(cx, RevisionLinks { null_revision: older_null, current: None })?;
            let null_revision = if numbered { older_null } else { Some(version) };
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
        expired_at: Option<UnixSeconds>,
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
        let ObjectAddress { container, name: object } = self.object;
        if self.newest.is_some() {
            self.may_have_older = true;
        }
        if !record.is_marker() {
            self.container.objects += 1;
            self.container.bytes = self.container.bytes.saturating_add(record.clear_size());
            let key = properties::object_key(container, object, version);
            metadata::write_new(&mut cx.txn, key, &mut record, description)?;
            let index_entry = ContentIndexEntry { object: object.clone(), version };
            kv::put(&mut cx.txn, content::key(container, &record.content), &index_entry)?;
            // Below the feature level of small objects, `NONE` is a blob id like any other.
            let has_blob = record.blob != BlobId::NONE || !cx.features().has_small_objects();
            if has_blob {
                kv::put(&mut cx.txn, owner::key(&record.blob), &self.object.at(version).owner())?;
            }
        }
        self.index_expiry(cx, version, None, record.due())?;
        self.index_alias(cx, version, None, record.foreign.id.as_deref())?;
        self.write(cx, version, record)
    }

    /// Writes a changed revision, and its metadata if that changed too.
    pub(crate) fn change(
        &mut self,
        cx: &mut ApplyContext,
        revision: StoredRevision,
        description: Option<Description>,
    ) -> Result<(), Fatal> {
        let (version, mut record) = revision;
        if cx.features().has_revision_links() {
            // The links select the encoding. Without them, the record would be written in the old format 1, and lose
            // the fields that were added since.
            record.links.get_or_insert_default();
        }
        if let Some(description) = description {
            let key = properties::object_key(self.object.container, self.object.name, version);
            let (_, access) = metadata::read_all(&cx.txn, &key, &record)?;
            metadata::write(&mut cx.txn, key, &mut record, description, access)?;
        }
        let old = self.find(cx, version)?.map(|(_, old)| old);
        let old_size = old.as_ref().map_or(0, VersionRecord::clear_size);
        let old_due = old.as_ref().and_then(VersionRecord::due);
        let old_alias = old.and_then(|old| old.foreign.id);
        self.container.bytes = self.container.bytes.saturating_add(record.clear_size());
        cx.txn.decrease("container.bytes", &mut self.container.bytes, old_size);
        self.index_expiry(cx, version, old_due, record.due())?;
        self.index_alias(cx, version, old_alias.as_deref(), record.foreign.id.as_deref())?;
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
        let (version, record) = revision;
        let links = self.links_without(cx, version, next)?;
        self.record_loss(cx, version, &record)?;
        self.record_deleter(cx, &record)?;
        self.removed_alias.clone_from(&record.foreign.id);
        self.erase(cx, version, &record, grace)?;
        self.upgrade_after_removal(cx)?;
        self.set_links(cx, links)?;
        self.hand_down_turns(cx, version, &record)?;
        Ok(self.update_live_counters(cx)?)
    }

    /// Removes the records of a revision, if its lock permits. The caller updates the links.
    fn erase(
        &mut self,
        cx: &mut ApplyContext,
        version: Version,
        record: &VersionRecord,
        grace: u64,
    ) -> Result<(), ApplyError> {
        let ObjectAddress { container, name } = self.object;
        lock::permit(cx, name, version, record, self.bypass)?;
        cx.txn.delete(version::key(container, name.as_str(), version).into_bytes());
        cx.txn.delete(properties::object_key(container, name, version).into_bytes());
        self.index_expiry(cx, version, record.due(), None)?;
        self.index_alias(cx, version, record.foreign.id.as_deref(), None)?;
        self.queue_change(cx, version)?;
        if self.newest_version() == Some(version) {
            self.newest =
                if self.may_have_older { version::latest(&cx.txn, container, name)? } else { None };
        }
        if record.is_marker() {
            return Ok(());
        }
        cx.txn.decrease("container.objects", &mut self.container.objects, 1);
        cx.txn.decrease("container.bytes", &mut self.container.bytes, record.clear_size());
        cx.txn.delete(content::key(container, &record.content).into_bytes());
        inline::release(cx, record, grace)?;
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

    /// Drops the data of a version after `keep`. Parts and small objects are dropped entirely. The caller writes the
    /// version record.
    pub(crate) fn cut(
        &self,
        cx: &mut ApplyContext,
        version: Version,
        record: &mut VersionRecord,
        keep: CutPoint,
        grace: u64,
    ) -> Result<(), ApplyError> {
        lock::permit(cx, self.object.name, version, record, false)?;
        inline::release(cx, record, grace)?;
        if let Some(parts) = record.parts() {
            orphan_parts::drop_parts(cx, &parts.upload, grace)?;
        }
        let VersionBody::Extents(all) = &mut record.body else { return Ok(()) };
        for dropped in all.split_off(keep.extents) {
            remove::extent(cx, &dropped, grace)?;
            // The blob that the version was created with keeps its owner until the version is removed.
            if dropped.blob != record.blob {
                disown(cx, &dropped.blob)?;
            }
        }
        if let Some(last) = all.last_mut()
            && keep.metachunks < last.metachunk_count
        {
            last.bytes = chunk_map::bytes(&cx.txn, last, keep.metachunks)?;
            remove::extent_tail(cx, last, keep.metachunks, grace)?;
        }
        Ok(())
    }

    /// Writes a version record, and updates the replication queue, the cached newest revision and the live counters.
    fn write(
        &mut self,
        cx: &mut ApplyContext,
        version: Version,
        record: VersionRecord,
    ) -> Result<(), Fatal> {
        extents::write_version(cx, self.object.at(version), &record)?;
        self.queue_change(cx, version)?;
        if self.newest_version().is_none_or(|newest| newest <= version) {
            self.newest = Some((version, record));
        }
        self.update_live_counters(cx)
    }
}
