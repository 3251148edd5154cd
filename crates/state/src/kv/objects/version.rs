//! Heads of versions: what listings show, and where the bytes are.

use super::{Key, Kind, Record, decode, key::Parts, misshapen};
use crate::{Fatal, SmallVersion, added::Added};
use model::{
    AccountName, Assembly, BlobId, Checksum, ContainerId, ContentId, Hash, Lock, Metachunk, Method,
    Notes, ObjectName, PolicyName, Retention, Rules, SmallPlace, UploadId, Version,
};
use serde::{Deserialize, Serialize};
use store::Read;

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Head {
    /// The blob with which the version was made; zeros for a delete marker, and for a content that
    /// came in its command.
    pub(crate) blob: BlobId,
    /// Zeros for a delete marker.
    pub(crate) content: ContentId,
    pub(crate) size: u64,
    pub(crate) hash: Option<Hash>,
    pub(crate) md5: Option<[u8; 16]>,
    /// Format 1 stores the notes behind it.
    pub(crate) media_type: String,
    pub(crate) policy: PolicyName,
    pub(crate) created: u64,
    pub(crate) modified: u64,
    /// When the version goes by itself, in seconds since 1970: its entry under `kv::expiry`. Of a
    /// delete marker, which has no such entry: when what it covers was over, unless that was
    /// deleted.
    pub(crate) delete_at: Option<u64>,
    pub(crate) body: Body,
    #[serde(skip)]
    pub(crate) lock: Lock,
    #[serde(skip)]
    pub(crate) notes: Notes,
    #[serde(skip)]
    pub(crate) checksum: Option<Checksum>,
    /// Links to other revisions of the object; absent in format 1.
    #[serde(skip)]
    pub(crate) links: Option<Links>,
    /// Whether it is a snapshot's copy of a pointer of the first release, which stays one.
    #[serde(skip)]
    pub(crate) copied_pointer: bool,
    /// Absent: the container's account.
    #[serde(skip)]
    pub(crate) owner: Option<AccountName>,
}

/// The links from a head to revisions of its object.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Links {
    /// The object's null revision when the head was written. A null revision names itself; one that
    /// no longer does has its number as id.
    pub(crate) null_revision: Option<Version>,
    /// On the newest revision only: the current version. Absent: the newest revision is current, and
    /// does not cease to be.
    pub(crate) current: Option<Current>,
}

/// Which version of an object is current.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Current {
    /// Absent: none is.
    pub(crate) version: Option<Version>,
    /// When it ceases to be current, in seconds since 1970.
    pub(crate) until: Option<u64>,
    /// Log time at which it became current, in microseconds.
    pub(crate) since: u64,
}

/// What a version's bytes are. The numbers of the variants are permanent; `Symlink` and
/// `Remote` are reserved.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Body {
    Marker,
    Extents(Vec<Extent>),
    Waiting {
        number: u64,
    },
    /// The parts of the upload whose id is the head's blob. `method` is that of the first with bytes.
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
pub(crate) struct Extent {
    pub(crate) blob: BlobId,
    pub(crate) origin: BlobId,
    pub(crate) policy: PolicyName,
    pub(crate) method: Method,
    pub(crate) chunk_blocks: u32,
    /// Bytes of content in it.
    pub(crate) bytes: u64,
    /// How many rows the chunk table has; never none.
    pub(crate) rows: u32,
    /// All of them, or none where they are in pages.
    pub(crate) inline: Vec<Metachunk>,
}

impl Record for Head {
    const FORMAT: u8 = 2;

    fn encode(&self) -> postcard::Result<Vec<u8>> {
        let Some(links) = self.links else {
            let flat = Self { media_type: self.flat_media_type(), ..self.clone() };
            return postcard::to_extend(&(flat, UNUSED), vec![1]);
        };
        let rest = (links, self.lock, &self.notes, &self.checksum, self.copied_pointer);
        postcard::to_extend(&(self, rest, Added(self.owner.as_ref())), vec![2])
    }

    fn read_rest<'a>(&mut self, format: u8, bytes: &'a [u8]) -> postcard::Result<&'a [u8]> {
        if format == 1 {
            let (media_type, notes) = Notes::split(&self.media_type);
            self.media_type.truncate(media_type.len());
            self.notes = notes;
            return bytes.strip_prefix(&UNUSED).ok_or(postcard::Error::DeserializeBadEncoding);
        }
        let ((links, lock, notes, checksum, copied_pointer, Added(owner)), rest) =
            postcard::take_from_bytes(bytes)?;
        (self.links, self.lock, self.notes, self.checksum) = (Some(links), lock, notes, checksum);
        (self.copied_pointer, self.owner) = (copied_pointer, owner);
        Ok(rest)
    }
}

/// The end of format 1: two fields that no command ever set.
const UNUSED: [u8; 2] = [0, 0];

/// Whether a time in seconds since 1970 has come at `now`, in microseconds.
fn has_come(seconds: u64, now: u64) -> bool {
    seconds.saturating_mul(1_000_000) <= now
}

impl Head {
    pub(crate) fn is_marker(&self) -> bool {
        self.body == Body::Marker
    }

    pub(crate) fn is_drained(&self) -> bool {
        self.body == Body::Drained
    }

    pub(crate) fn is_parts(&self) -> bool {
        self.parts().is_some()
    }

    /// The upload whose parts are its content.
    pub(crate) fn parts(&self) -> Option<Assembly> {
        let Body::Parts { count, .. } = self.body else { return None };
        Some(Assembly { upload: UploadId(self.blob.0), count })
    }

    /// The place of its content, if that is small.
    pub(crate) fn small_place(&self) -> Option<SmallPlace> {
        match self.body {
            Body::Waiting { number } => Some(SmallPlace::Waiting { number }),
            Body::Packed { pack, offset } => Some(SmallPlace::Packed { pack, offset }),
            _ => None,
        }
    }

    /// How its content is encoded, if it has chunks of its own.
    pub(crate) fn method(&self) -> Option<Method> {
        match self.body {
            Body::Parts { method, .. } => method,
            _ => self.extents().first().map(|extent| extent.method),
        }
    }

    /// Whether the time at which it expires has come at `now`, in microseconds since 1970.
    pub(crate) fn is_over(&self, now: u64) -> bool {
        self.expires().is_some_and(|seconds| has_come(seconds, now))
    }

    /// When the version expires, in seconds since 1970.
    fn expires(&self) -> Option<u64> {
        self.lock.expiry(self.delete_at).filter(|_| !self.is_marker())
    }

    /// Its retention, unless that has ended at `now`.
    pub(crate) fn retention(&self, now: u64) -> Option<Retention> {
        self.lock.retention.filter(|retention| !has_come(retention.until, now))
    }

    pub(crate) fn is_locked(&self, now: u64) -> bool {
        self.lock.hold || self.retention(now).is_some()
    }

    /// Whether a protocol shows the revision; without one, all are shown.
    pub(crate) fn is_shown(&self, rules: Option<Rules>) -> bool {
        match rules {
            Some(Rules::Swift) if self.is_marker() => self.delete_at.is_none(),
            Some(Rules::Swift | Rules::S3) => self.pointer().is_none(),
            None => true,
        }
    }

    /// The current version, as the newest revision names it ([`Links::current`]).
    pub(crate) fn current(&self) -> Option<Current> {
        self.links.and_then(|links| links.current)
    }

    /// Whether the revision, which has this number, is the null revision.
    pub(crate) fn is_null(&self, version: Version) -> bool {
        self.links.is_some_and(|links| links.null_revision == Some(version))
    }

    /// Whether a container without ids replaces the revision, which is the newest and has this number.
    /// A version from a time when versions were kept stays unless it is current for good.
    pub(crate) fn is_replaceable(&self, version: Version) -> bool {
        self.is_null(version) || self.current().is_none()
    }

    /// Whether the version that it names has ceased to be current.
    pub(crate) fn has_let_go(&self, now: u64) -> bool {
        let until = self.current().and_then(|current| current.until);
        until.is_some_and(|seconds| has_come(seconds, now))
    }

    /// The time of its entry in the expiry index, in seconds since 1970: the version expires, or the
    /// one that it names ceases to be current.
    pub(crate) fn due(&self) -> Option<u64> {
        let until = self.current().and_then(|current| current.until);
        self.expires().into_iter().chain(until).min()
    }

    /// Whether its entry in that index is due at `now`, in microseconds since 1970.
    pub(crate) fn is_due(&self, now: u64) -> bool {
        self.due().is_some_and(|seconds| has_come(seconds, now))
    }

    /// A delete marker.
    pub(crate) fn marker(policy: PolicyName, created: u64, modified: u64) -> Self {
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
            body: Body::Marker,
            lock: Lock::default(),
            notes: Notes::default(),
            checksum: None,
            links: None,
            copied_pointer: false,
            owner: None,
        }
    }

    /// The blobs that belong to the version: the one it was made with, and those of its extents.
    pub(crate) fn blobs(&self) -> impl Iterator<Item = BlobId> + '_ {
        let made_with = (self.blob != BlobId::NONE).then_some(self.blob);
        let others = self.extents().iter().map(|extent| extent.blob);
        made_with.into_iter().chain(others.filter(|blob| *blob != self.blob))
    }

    /// The extents; none for a marker, a drained version, a small content or one of parts.
    pub(crate) fn extents(&self) -> &[Extent] {
        match &self.body {
            Body::Extents(extents) => extents,
            _ => &[],
        }
    }

    /// The media type with the notes behind it.
    pub(crate) fn flat_media_type(&self) -> String {
        match self.notes.is_empty() {
            true => self.media_type.clone(),
            false => format!("{}{}", self.media_type, self.notes),
        }
    }

    /// The MD5 of the content, else its BLAKE3, in hexadecimal. Parts have the tag of their completion.
    pub(crate) fn content_etag(&self) -> Option<String> {
        if self.is_parts() {
            return self.notes.etag.clone();
        }
        let md5 = self.md5.map(|md5| format!("{:032x}", u128::from_be_bytes(md5)));
        md5.or_else(|| self.hash.map(|hash| hash.to_string()))
    }
}

/// All versions of all objects of a container.
pub(crate) fn all(container: &ContainerId) -> Key {
    Key::new(Kind::Head).bytes(&container.0)
}

/// All versions of an object, the newest first.
pub(crate) fn versions(container: &ContainerId, name: &str) -> Key {
    all(container).name(name)
}

pub(crate) fn key(container: &ContainerId, name: &str, version: Version) -> Key {
    versions(container, name).u64(!version.0)
}

/// The object's name, as it is escaped in the key, with its end; and the version.
pub(crate) fn split(key: &[u8]) -> Result<(&[u8], Version), Fatal> {
    let (name, version) = key.split_last_chunk::<8>().ok_or_else(|| misshapen(key))?;
    Ok((name, Version(!u64::from_be_bytes(*version))))
}

/// The container.
pub(crate) fn container(key: &[u8]) -> Result<ContainerId, Fatal> {
    Parts::of(key).fixed().map(ContainerId).ok_or_else(|| misshapen(key))
}

/// The object's name.
pub(crate) fn name(key: &[u8]) -> Result<String, Fatal> {
    let mut parts = Parts::of(key);
    parts.fixed::<{ ContainerId::LEN }>().and_then(|_| parts.name()).ok_or_else(|| misshapen(key))
}

/// All parts of a key.
pub(crate) fn parse(key: &[u8]) -> Result<(ContainerId, ObjectName, Version), Fatal> {
    Ok((container(key)?, name(key)?.parse().map_err(|_| misshapen(key))?, split(key)?.1))
}

/// A version as it is stored.
pub(crate) type Versioned = (Version, Head);

/// Up to `limit` versions of an object, the newest first.
pub(crate) fn newest(
    view: &dyn Read,
    container: &ContainerId,
    name: &ObjectName,
    limit: usize,
) -> Result<Vec<Versioned>, Fatal> {
    super::scan(view, &versions(container, name.as_str())).take(limit).map(versioned).collect()
}

/// The newest version of an object.
pub(crate) fn latest(
    view: &dyn Read,
    container: &ContainerId,
    name: &ObjectName,
) -> Result<Option<Versioned>, Fatal> {
    super::scan(view, &versions(container, name.as_str())).next().map(versioned).transpose()
}

/// The same, and whether the object has older revisions.
pub(crate) fn top(
    view: &dyn Read,
    container: &ContainerId,
    name: &ObjectName,
) -> Result<(Option<Versioned>, bool), Fatal> {
    let mut pairs = super::scan(view, &versions(container, name.as_str())).fuse();
    Ok((pairs.next().map(versioned).transpose()?, pairs.next().transpose()?.is_some()))
}

/// The revision that the newest one of an object names: itself, an older one, or none.
pub(crate) fn named(
    view: &dyn Read,
    container: &ContainerId,
    name: &ObjectName,
    newest: Versioned,
) -> Result<Option<Versioned>, Fatal> {
    match newest.1.current().map(|current| current.version) {
        None => Ok(Some(newest)),
        Some(None) => Ok(None),
        Some(Some(version)) if version == newest.0 => Ok(Some(newest)),
        Some(Some(version)) => {
            Ok(exact(view, container, name, version)?.map(|head| (version, head)))
        }
    }
}

/// Revisions that [`surplus`] looks at.
const SURPLUS_STEPS: usize = 1000;

/// The revisions of an object that are older than its newest `kept` versions and not locked at `now`.
/// Expired versions do not count among those that are kept.
pub(crate) fn surplus(
    view: &dyn Read,
    container: &ContainerId,
    name: &ObjectName,
    mut kept: u32,
    now: u64,
) -> Result<Vec<Versioned>, Fatal> {
    let mut revisions = newest(view, container, name, SURPLUS_STEPS)?;
    revisions.retain(|(_, head)| {
        let is_surplus = kept == 0 && !head.is_locked(now);
        let counts = !head.is_marker() && head.pointer().is_none() && !head.is_over(now);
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
) -> Result<Option<Head>, Fatal> {
    super::get(view, key(container, name.as_str(), version).as_bytes())
}

/// The head of a version, if its content is still at that place.
pub(crate) fn at_place(view: &dyn Read, at: &SmallVersion) -> Result<Option<Head>, Fatal> {
    let head = exact(view, &at.container, &at.object, at.version)?;
    Ok(head.filter(|head| head.small_place() == Some(at.place)))
}

fn versioned(pair: Result<store::Pair, store::Error>) -> Result<Versioned, Fatal> {
    let (key, value) = pair?;
    Ok((split(&key)?.1, decode(&key, &value)?))
}
