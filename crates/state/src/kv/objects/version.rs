//! Version records: the attributes that listings show, and the location of the data. Their key kind is
//! `RecordKind::Head`.

use crate::{
    Date, Fatal, LockClock, Reserved, SmallVersion, UnixSeconds, codec,
    kv::{
        Record, RecordKey, RecordKind, decode, get, key::KeyParser, malformed_key,
        partition::PartitionRecord, scan,
    },
};
use kvstore::Read;
use model::{
    AccountName, Assembly, Authorship, BlobId, Checksum, ContainerId, ContentId, Foreign, Hash,
    Lock, Metachunk, Method, Notes, ObjectName, PolicyName, Retention, Rules, SmallPlace, Timeline,
    UploadId, Version,
};
use serde::{Deserialize, Serialize};
use std::{borrow::Cow, cmp::Reverse, ops::Bound};

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct VersionRecord {
    /// The blob that the version was created with; zeros for a delete marker and for inline data.
    pub(crate) blob: BlobId,
    /// Zeros for a delete marker.
    pub(crate) content: ContentId,
    /// The stored bytes, which include `overhead`.
    pub(crate) size: u64,
    pub(crate) hash: Option<Hash>,
    pub(crate) md5: Option<[u8; 16]>,
    /// Format 1 appends the listing attributes (`notes`) to it.
    pub(crate) media_type: String,
    pub(crate) policy: PolicyName,
    pub(crate) created: Date,
    pub(crate) modified: Date,
    /// When the version expires; indexed in `kv::objects::expiry`. A delete marker has no
    /// index entry, and holds the time at which the covered version expired, or `None` after a deletion.
    pub(crate) delete_at: Option<UnixSeconds>,
    pub(crate) body: VersionBody,
    #[serde(skip)]
    pub(crate) lock: Lock,
    #[serde(skip)]
    pub(crate) notes: Notes,
    #[serde(skip)]
    pub(crate) checksum: Option<Checksum>,
    /// Links to other revisions of the object; absent in format 1.
    #[serde(skip)]
    pub(crate) links: Option<RevisionLinks>,
    /// Whether this is a snapshot's copy of a release 0.1 pointer. The copy remains a pointer.
    #[serde(skip)]
    pub(crate) copied_pointer: bool,
    /// Absent: the container's account.
    #[serde(skip)]
    pub(crate) owner: Option<AccountName>,
    /// The bytes that authenticated encryption adds.
    #[serde(skip)]
    pub(crate) overhead: u64,
    /// Its id and ETag in the store from which it was imported.
    #[serde(skip)]
    pub(crate) foreign: Foreign,
    /// No change of its data is later than this date. Absent until the version is changed in place.
    #[serde(skip)]
    pub(crate) data_modified: Option<Date>,
    /// For a version without a hash: the BLAKE3 of its present data, once replication has sent or received that. Only
    /// healing uses it, because `hash` is part of the ETag.
    #[serde(skip)]
    pub(crate) mirror_hash: Option<Hash>,
    /// Set if the default retention began while log time was ahead of the clock.
    #[serde(skip)]
    pub(crate) later_retention: Option<LaterRetention>,
    /// From format 3 on.
    #[serde(skip)]
    pub(crate) authorship: Option<Authorship>,
    /// Empty below format 4.
    #[serde(skip)]
    pub(crate) timeline: Timeline,
}

/// A default retention as log time counts it. If the clock reaches that start, it may have been behind, so this
/// retention binds too.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct LaterRetention {
    pub(crate) start: Date,
    pub(crate) until: UnixSeconds,
}

/// The links from a version record to revisions of its object.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct RevisionLinks {
    /// The object's null revision when the version record was written. A null revision references itself; any other
    /// revision has its number as id.
    pub(crate) null_revision: Option<Version>,
    /// On the newest revision only: the current version. If absent, the newest revision is current without a time
    /// limit.
    pub(crate) current: Option<CurrentLink>,
}

/// Which version of an object is current.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct CurrentLink {
    /// `None` if no version is current.
    pub(crate) version: Option<Version>,
    /// When it ceases to be current.
    pub(crate) until: Option<UnixSeconds>,
    /// The date at which it became current.
    pub(crate) since: Date,
}

/// Where a version's data is. Variant indexes are permanent; `Symlink` and `Remote` are reserved.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum VersionBody {
    Marker,
    Extents(Vec<ExtentRecord>),
    Waiting {
        number: u64,
    },
    /// The parts of the upload whose id is the version record's blob. `method` is that of the first nonempty part.
    Parts {
        count: u32,
        method: Option<Method>,
    },
    Symlink,
    Drained,
    Remote,
    Packed {
        pack: BlobId,
        offset: u64,
    },
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct ExtentRecord {
    pub(crate) blob: BlobId,
    pub(crate) origin: BlobId,
    pub(crate) policy: PolicyName,
    pub(crate) method: Method,
    pub(crate) chunk_blocks: u32,
    /// Bytes of data in it.
    pub(crate) bytes: u64,
    /// How many metachunks the chunk map has; at least one.
    pub(crate) metachunk_count: u32,
    /// All metachunks, or empty if they are stored in pages.
    pub(crate) inline: Vec<Metachunk>,
}

impl Record for VersionRecord {
    const FORMAT: u8 = 4;

    fn encode(&self) -> codec::Encoded {
        let Some(links) = self.links else {
            let flat = Self { media_type: self.flat_media_type(), ..self.clone() };
            return codec::in_format(1, &(flat, UNUSED));
        };
        let rest = (links, self.lock, &self.notes, &self.checksum, self.copied_pointer);
        // The owner, the overhead, the foreign attributes, the two times and `mirror_hash` are each in the reserved
        // option after the previous one.
        let mirror_hash = self.mirror_hash.map(|hash| (hash, None::<Reserved>));
        let has_times =
            self.data_modified.is_some() || self.later_retention.is_some() || mirror_hash.is_some();
        let times = (self.data_modified, self.later_retention, mirror_hash);
        let has_foreign = self.foreign != Foreign::default() || has_times;
        let foreign = has_foreign.then_some((&self.foreign, has_times.then_some(times)));
        let has_more = self.overhead > 0 || has_foreign;
        let more = has_more.then_some((self.overhead, foreign));
        let added = (self.owner.is_some() || has_more).then_some((&self.owner, more));
        if self.timeline != Timeline::default() {
            let history = (&self.authorship, &self.timeline, None::<Reserved>);
            return codec::in_format(4, &(self, rest, added, history));
        }
        match &self.authorship {
            Some(authorship) => {
                codec::in_format(3, &(self, rest, added, authorship, None::<Reserved>))
            }
            None => codec::in_format(2, &(self, rest, added)),
        }
    }

    fn read_rest<'a>(&mut self, format: u8, bytes: &'a [u8]) -> codec::Rest<'a> {
        if format == 1 {
            let (media_type, notes) = Notes::split(&self.media_type);
            self.media_type.truncate(media_type.len());
            self.notes = notes;
            return bytes.strip_prefix(&UNUSED).ok_or(postcard::DeserializerError::TrailingBytes);
        }
        let ((links, lock, notes, checksum, copied_pointer, added), rest) =
            postcard::take_from_bytes(bytes)?;
        (self.links, self.lock, self.notes, self.checksum) = (Some(links), lock, notes, checksum);
        let (owner, more) = Option::unwrap_or_default(added);
        let foreign;
        (self.overhead, foreign) = Option::unwrap_or_default(more);
        let times;
        (self.foreign, times) = Option::unwrap_or_default(foreign);
        let mirror_hash: Option<(Hash, Option<Reserved>)>;
        (self.data_modified, self.later_retention, mirror_hash) = Option::unwrap_or_default(times);
        self.mirror_hash = mirror_hash.map(|(hash, _)| hash);
        (self.copied_pointer, self.owner) = (copied_pointer, owner);
        if format == 2 {
            return Ok(rest);
        }
        if format == 4 {
            let ((authorship, timeline, _), rest) =
                postcard::take_from_bytes::<(Option<Authorship>, Timeline, Option<Reserved>)>(
                    rest,
                )?;
            self.authorship = authorship;
            self.timeline = timeline;
            return Ok(rest);
        }
        let ((authorship, _), rest) =
            postcard::take_from_bytes::<(Authorship, Option<Reserved>)>(rest)?;
        self.authorship = Some(authorship);
        Ok(rest)
    }
}

/// The end of format 1: two fields that no command ever set.
const UNUSED: [u8; 2] = [0, 0];

impl VersionRecord {
    /// The size that users see, and that counters and quotas add up.
    pub(crate) fn clear_size(&self) -> u64 {
        self.size.saturating_sub(self.overhead)
    }

    pub(crate) fn is_marker(&self) -> bool {
        self.body == VersionBody::Marker
    }

    pub(crate) fn is_drained(&self) -> bool {
        self.body == VersionBody::Drained
    }

    pub(crate) fn is_multipart(&self) -> bool {
        self.parts().is_some()
    }

    /// The multipart upload whose parts hold its data.
    pub(crate) fn parts(&self) -> Option<Assembly> {
        let VersionBody::Parts { count, .. } = self.body else { return None };
        Some(Assembly { upload: UploadId(self.blob.0), count })
    }

    /// The location of its data, if it is inline or packed.
    pub(crate) fn small_location(&self) -> Option<SmallPlace> {
        match self.body {
            VersionBody::Waiting { number } => Some(SmallPlace::Waiting { number }),
            VersionBody::Packed { pack, offset } => Some(SmallPlace::Packed { pack, offset }),
            _ => None,
        }
    }

    /// How its data is encoded, if it has chunks of its own.
    pub(crate) fn method(&self) -> Option<Method> {
        match self.body {
            VersionBody::Parts { method, .. } => method,
            _ => self.extents().first().map(|extent| extent.method),
        }
    }

    pub(crate) fn is_expired(&self, now: Date) -> bool {
        self.expiry_under(self.lock_at(now)).is_some_and(|expiry| expiry.date() <= now)
    }

    /// When the version expires, if it has this lock.
    pub(crate) fn expiry_under(&self, lock: Lock) -> Option<UnixSeconds> {
        if self.is_marker() {
            return None;
        }
        lock.expiry(self.delete_at.map(UnixSeconds::as_secs)).map(UnixSeconds::from_secs)
    }

    /// Its lock at `now`, which includes the [`LaterRetention`] once that has begun.
    pub(crate) fn lock_at(&self, now: Date) -> Lock {
        let mut lock = self.lock;
        if let (Some(retention), Some(later)) = (&mut lock.retention, self.later_retention)
            && !later.start.is_future(now)
        {
            retention.until = retention.until.max(later.until.as_secs());
        }
        lock
    }

    /// Its lock at the date of the partition's last entry.
    pub(crate) fn visible_lock(&self, view: &dyn Read) -> Result<Lock, Fatal> {
        if self.later_retention.is_none() {
            return Ok(self.lock);
        }
        let partition = PartitionRecord::read(view)?;
        Ok(self.lock_at(partition.clock.estimate(partition.log_time)))
    }

    /// Its retention, unless that has ended. A retention that has ended only by an unconfirmed jump still binds.
    pub(crate) fn retention(&self, now: LockClock) -> Option<Retention> {
        let running_at = |date: Date| {
            let retention = self.lock_at(date).retention?;
            (UnixSeconds::from_secs(retention.until).date() > date).then_some(retention)
        };
        running_at(now.clock()).or_else(|| running_at(now.undoubted()))
    }

    pub(crate) fn is_locked(&self, now: LockClock) -> bool {
        self.lock.hold || self.retention(now).is_some()
    }

    /// Whether the revision is visible to a protocol. With `None`, every revision is.
    pub(crate) fn is_visible(&self, rules: Option<Rules>) -> bool {
        match rules {
            Some(Rules::Swift) if self.is_marker() => self.delete_at.is_none(),
            Some(Rules::Swift | Rules::S3) => self.pointer().is_none(),
            None => true,
        }
    }

    /// The current version, as the newest revision records it ([`RevisionLinks::current`]).
    pub(crate) fn current(&self) -> Option<CurrentLink> {
        self.links.and_then(|links| links.current)
    }

    /// Whether the revision, which has this number, is the null revision.
    pub(crate) fn is_null(&self, version: Version) -> bool {
        self.links.is_some_and(|links| links.null_revision == Some(version))
    }

    /// Whether a write to a container without version ids replaces this revision, the newest. A version
    /// from a time with versioning is kept unless it is permanently current.
    pub(crate) fn is_replaceable(&self, version: Version) -> bool {
        self.is_null(version) || self.current().is_none()
    }

    /// Whether the version that it references has ceased to be current.
    pub(crate) fn has_current_lapsed(&self, now: Date) -> bool {
        let until = self.current().and_then(|current| current.until);
        until.is_some_and(|second| second.date() <= now)
    }

    /// The time of its entry in the expiry index: when the version expires, or the
    /// version that it references ceases to be current.
    pub(crate) fn due(&self) -> Option<UnixSeconds> {
        let until = self.current().and_then(|current| current.until);
        self.expiry_under(self.lock).into_iter().chain(until).min()
    }

    /// The date since which the version has had its tags, ACL, metadata and expiry, in microseconds since 1970.
    pub(crate) fn last_edit(&self) -> u64 {
        self.timeline.last_edit(self.modified.as_micros(), self.authorship.as_ref())
    }

    /// A delete marker.
    pub(crate) fn marker(policy: PolicyName, created: Date, modified: Date) -> Self {
        Self {
            blob: BlobId::NONE,
            content: ContentId([0; ContentId::LEN]),
            size: 0,
            hash: None,
            md5: None,
            media_type: String::new(),
            policy,
            created,
            modified,
            delete_at: None,
            body: VersionBody::Marker,
            lock: Lock::default(),
            notes: Notes::default(),
            checksum: None,
            links: None,
            copied_pointer: false,
            owner: None,
            overhead: 0,
            foreign: Foreign::default(),
            data_modified: None,
            mirror_hash: None,
            later_retention: None,
            authorship: None,
            timeline: Timeline::default(),
        }
    }

    /// The blobs that belong to the version: the one it was made with, and those of its extents.
    pub(crate) fn blobs(&self) -> impl Iterator<Item = BlobId> + '_ {
        let made_with = (self.blob != BlobId::NONE).then_some(self.blob);
        let others = self.extents().iter().map(|extent| extent.blob);
        made_with.into_iter().chain(others.filter(|blob| *blob != self.blob))
    }

    /// The extents; empty for a delete marker, discarded data, a small object or a multipart object.
    pub(crate) fn extents(&self) -> &[ExtentRecord] {
        match &self.body {
            VersionBody::Extents(extents) => extents,
            _ => &[],
        }
    }

    /// The media type with the listing attributes appended.
    pub(crate) fn flat_media_type(&self) -> String {
        match self.notes.is_empty() {
            true => self.media_type.clone(),
            false => format!("{}{}", self.media_type, self.notes),
        }
    }

    /// The MD5 of the data, else its BLAKE3, in hexadecimal. A multipart object has its upload's ETag.
    pub(crate) fn content_etag(&self) -> Option<String> {
        if self.is_multipart() {
            return self.notes.etag.clone();
        }
        let md5 = self.md5.map(|md5| format!("{:032x}", u128::from_be_bytes(md5)));
        md5.or_else(|| self.hash.map(|hash| hash.to_string()))
    }

    /// The ETag that S3 shows for a version that is empty and has no MD5, or that has no hash at all.
    pub(crate) fn substitute_etag(&self) -> Option<String> {
        const EMPTY_MD5: &str = "d41d8cd98f00b204e9800998ecf8427e";
        if self.notes.etag.is_some() || self.md5.is_some() {
            return None;
        }
        if self.clear_size() == 0 {
            return Some(EMPTY_MD5.to_owned());
        }
        self.hash.is_none().then(|| format!("{}{:x}", self.content, self.modified.as_micros()))
    }
}

/// The key prefix of all revisions in a container.
pub(crate) fn all(container: &ContainerId) -> RecordKey {
    RecordKey::new(RecordKind::Head).bytes(&container.0)
}

/// The key prefix of all revisions of an object. They sort newest first.
pub(crate) fn versions(container: &ContainerId, name: &str) -> RecordKey {
    all(container).name(name)
}

pub(crate) fn key(container: &ContainerId, name: &str, version: Version) -> RecordKey {
    versions(container, name).u64(!version.0)
}

/// Splits a key into its prefix, which ends with the escaped object name, and the version.
pub(crate) fn split(key: &[u8]) -> Result<(&[u8], Version), Fatal> {
    let (name, version) = key.split_last_chunk::<8>().ok_or_else(|| malformed_key(key))?;
    Ok((name, Version(!u64::from_be_bytes(*version))))
}

/// Parses the container from a key.
pub(crate) fn container(key: &[u8]) -> Result<ContainerId, Fatal> {
    KeyParser::of(key).fixed().map(ContainerId).ok_or_else(|| malformed_key(key))
}

/// Parses the object's name from a key.
pub(crate) fn name(key: &[u8]) -> Result<String, Fatal> {
    borrowed_name(key).map(Cow::into_owned)
}

/// Like [`name`], usually without a copy.
pub(crate) fn borrowed_name(key: &[u8]) -> Result<Cow<'_, str>, Fatal> {
    let mut parts = KeyParser::of(key);
    parts
        .fixed::<{ ContainerId::LEN }>()
        .and_then(|_| parts.borrowed_name())
        .ok_or_else(|| malformed_key(key))
}

/// Parses container, object name and version from a key.
pub(crate) fn parse(key: &[u8]) -> Result<(ContainerId, ObjectName, Version), Fatal> {
    Ok((container(key)?, name(key)?.parse().map_err(|_| malformed_key(key))?, split(key)?.1))
}

/// A revision as it is stored: its number and its version record.
pub(crate) type StoredRevision = (Version, VersionRecord);

/// Up to `limit` versions of an object, the newest first.
pub(crate) fn newest(
    view: &dyn Read,
    container: &ContainerId,
    name: &ObjectName,
    limit: usize,
) -> Result<Vec<StoredRevision>, Fatal> {
    scan(view, &versions(container, name.as_str())).take(limit).map(decode_revision).collect()
}

/// The newest version of an object.
pub(crate) fn latest(
    view: &dyn Read,
    container: &ContainerId,
    name: &ObjectName,
) -> Result<Option<StoredRevision>, Fatal> {
    scan(view, &versions(container, name.as_str())).next().map(decode_revision).transpose()
}

/// As [`latest`], and also returns whether the object has older revisions.
pub(crate) fn latest_and_has_older(
    view: &dyn Read,
    container: &ContainerId,
    name: &ObjectName,
) -> Result<(Option<StoredRevision>, bool), Fatal> {
    let mut pairs = scan(view, &versions(container, name.as_str())).fuse();
    Ok((pairs.next().map(decode_revision).transpose()?, pairs.next().transpose()?.is_some()))
}

/// The next older revision.
pub(crate) fn before(
    view: &dyn Read,
    container: &ContainerId,
    name: &ObjectName,
    version: Version,
) -> Result<Option<StoredRevision>, Fatal> {
    let from = key(container, name.as_str(), version);
    let end = versions(container, name.as_str()).successor();
    let mut older = view.range(Bound::Excluded(from.as_bytes()), Bound::Excluded(&end), false);
    older.next().map(decode_revision).transpose()
}

/// The next newer revision.
pub(crate) fn after(
    view: &dyn Read,
    container: &ContainerId,
    name: &ObjectName,
    version: Version,
) -> Result<Option<StoredRevision>, Fatal> {
    let from = versions(container, name.as_str());
    let end = key(container, name.as_str(), version);
    let mut newer =
        view.range(Bound::Included(from.as_bytes()), Bound::Excluded(end.as_bytes()), true);
    newer.next().map(decode_revision).transpose()
}

/// The revision that the newest revision marks as current: itself, an older one, or none.
pub(crate) fn marked_current(
    view: &dyn Read,
    container: &ContainerId,
    name: &ObjectName,
    newest: StoredRevision,
) -> Result<Option<StoredRevision>, Fatal> {
    match newest.1.current().map(|current| current.version) {
        None => Ok(Some(newest)),
        Some(None) => Ok(None),
        Some(Some(version)) if version == newest.0 => Ok(Some(newest)),
        Some(Some(version)) => {
            Ok(exact(view, container, name, version)?.map(|record| (version, record)))
        }
    }
}

/// Maximum number of revisions that [`by_recency`] visits.
const RECENCY_STEPS: usize = 1000;

/// The newest revisions of an object, beginning with the one that was current last.
pub(crate) fn by_recency(
    view: &dyn Read,
    container: &ContainerId,
    name: &ObjectName,
) -> Result<Vec<StoredRevision>, Fatal> {
    let mut revisions = newest(view, container, name, RECENCY_STEPS)?;
    revisions.sort_by_key(|(version, record)| Reverse(record.timeline.recency(*version)));
    Ok(revisions)
}

/// The revisions of an object that follow its first `kept` versions in [`by_recency`], and are not locked.
/// Versions that have expired at `now` do not count among those that are kept.
pub(crate) fn surplus(
    view: &dyn Read,
    container: &ContainerId,
    name: &ObjectName,
    mut kept: u32,
    now: Date,
    is_locked: impl Fn(&VersionRecord) -> bool,
) -> Result<Vec<StoredRevision>, Fatal> {
    let mut revisions = by_recency(view, container, name)?;
    revisions.retain(|(_, record)| {
        let is_surplus = kept == 0 && !is_locked(record);
        let counts = !record.is_marker() && record.pointer().is_none() && !record.is_expired(now);
        kept = kept.saturating_sub(counts.into());
        is_surplus
    });
    Ok(revisions)
}

/// One version of an object.
pub(crate) fn exact(
    view: &dyn Read,
    container: &ContainerId,
    name: &ObjectName,
    version: Version,
) -> Result<Option<VersionRecord>, Fatal> {
    get(view, key(container, name.as_str(), version).as_bytes())
}

/// The version record of a version, if its data is still at the expected location.
pub(crate) fn read_if_unmoved(
    view: &dyn Read,
    at: &SmallVersion,
) -> Result<Option<VersionRecord>, Fatal> {
    let record = exact(view, &at.container, &at.object, at.version)?;
    Ok(record.filter(|record| record.small_location() == Some(at.location)))
}

fn decode_revision(pair: Result<kvstore::Pair, kvstore::Error>) -> Result<StoredRevision, Fatal> {
    let (key, value) = pair?;
    Ok((split(&key)?.1, decode(&key, &value)?))
}
