//! Requests and replies, independent of the protocol. Times are Unix seconds. A *revision* is an object version or a
//! delete marker.

use model::{Lock, LockMode, Retention, Version, Versioning, Which};

/// The protocol of a request.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Protocol {
    /// S3's API at a gateway.
    S3,
    /// Swift's API at a gateway.
    Swift,
    /// The client library, with S3 semantics.
    Native,
    /// The client library's calls `Commit` and `DeleteObject`, whose writes return no version ids.
    LegacyClient,
}

/// A new version.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Put {
    /// The size in bytes.
    pub size: u64,
    /// The `X-Delete-At` time.
    pub expires_at: Option<u64>,
    /// Whether the PUT fails if the object has a current version.
    pub if_absent: bool,
    /// The retention and legal hold.
    pub lock: Lock,
    /// The number of parts of an S3 multipart upload, at most 3, or 0 for a plain PUT.
    pub parts: u64,
}

/// Whether a request bypasses governance retention.
pub type Bypass = bool;

/// A request about an object or its container.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Request {
    /// Stores a version.
    Put(Put),
    /// Reads a version.
    Get(Which),
    /// Reads the headers of a version.
    Head(Which),
    /// Replaces the current version's user metadata with a note, and sets or clears its expiry.
    Post(u64, Option<u64>),
    /// Deletes the object or a revision.
    Delete(Which, Bypass),
    /// Makes a version current, permanently or until a time.
    Restore(Version, Option<u64>),
    /// Lists the revisions.
    List,
    /// Sets or removes the retention of a version.
    Retain(Which, Option<Retention>, Bypass),
    /// Sets or releases the legal hold of a version.
    Hold(Which, bool),
    /// Changes the container's versioning.
    Configure(Versioning),
    /// Enables object lock on the container, with a default retention of one day or with none.
    LockContainer(Option<LockMode>),
    /// Keeps only this number of versions of each object in the container.
    Purge(u32),
    /// Empties the container: removes all revisions that are not locked.
    Flush,
}

impl Request {
    /// Whether the request changes nothing.
    pub fn is_read(self) -> bool {
        matches!(self, Self::Get(_) | Self::Head(_) | Self::List)
    }

    /// Whether the request affects all objects of the container.
    pub fn affects_container(self) -> bool {
        matches!(self, Self::Configure(_) | Self::LockContainer(_) | Self::Purge(_) | Self::Flush)
    }

    /// The request's name in summaries.
    pub fn name(self) -> &'static str {
        match self {
            Self::Put(Put { parts: 1.., .. }) => "multipart upload",
            Self::Put(Put { if_absent: true, .. }) => "put if absent",
            Self::Put(Put { expires_at: Some(_), .. }) => "put until",
            Self::Put(_) => "put",
            Self::Get(_) => "get",
            Self::Head(_) => "head",
            Self::Post(..) => "post",
            Self::Delete(Which::Current, _) => "delete",
            Self::Delete(Which::Null, _) => "delete null",
            Self::Delete(Which::Number(_), false) => "delete version",
            Self::Delete(Which::Number(_), true) => "delete with bypass",
            Self::Restore(..) => "restore",
            Self::List => "list versions",
            Self::Retain(..) => "retain",
            Self::Hold(..) => "hold",
            Self::Configure(_) => "set versioning",
            Self::LockContainer(_) => "lock container",
            Self::Purge(_) => "purge",
            Self::Flush => "flush",
        }
    }
}

/// The result of a request.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Status {
    /// The request succeeded.
    Done,
    /// There is no such version.
    Missing,
    /// A current version exists, and must not be overwritten.
    Exists,
    /// A lock prevented the request.
    Locked,
    /// The request had no effect, for a reason that reveals nothing about the object.
    Rejected,
    /// The request may have taken effect, or may still do so.
    Unknown,
    /// The reply is wrong in every state, such as an unexpected HTTP status or data that no client stored.
    Unexpected,
}

impl Status {
    /// Whether the status reveals something about the object.
    pub fn is_definite(self) -> bool {
        !matches!(self, Self::Rejected | Self::Unknown)
    }
}

/// The attributes of a revision in a reply. Attributes that the reply lacks have their default values.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct RevisionFacts {
    /// The size in bytes, or 0 for a delete marker.
    pub size: u64,
    /// Whether the revision is current.
    pub current: bool,
    /// When the revision stops being current, or else when it expires.
    pub expires_at: Option<u64>,
    /// The user metadata set by the last POST.
    pub note: Option<u64>,
    /// The retention and legal hold. A default retention is capped at the [horizon](crate::machine::HORIZON_SECONDS).
    pub lock: Lock,
}

/// A reply. Clients identify a revision by its number, and the null revision by `None`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Reply<Id = Option<Version>> {
    /// The result of the request.
    pub status: Status,
    /// The revisions that were added, read or listed, newest first.
    pub revisions: Vec<(Id, RevisionFacts)>,
}

impl<Id> Reply<Id> {
    /// Creates a reply with the id of a new revision, if one was added.
    pub fn with_id(status: Status, id: Option<Id>) -> Self {
        Self { status, revisions: Vec::from_iter(id.map(|id| (id, RevisionFacts::default()))) }
    }
}

impl<Id> From<Status> for Reply<Id> {
    fn from(status: Status) -> Self {
        Self::with_id(status, None)
    }
}

impl std::fmt::Display for Reply {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{:?}", self.status)?;
        for (id, RevisionFacts { size, current, expires_at, note, lock }) in &self.revisions {
            let words = [
                Some(id.map_or("null".to_owned(), |version| version.to_string())),
                (*size > 0).then(|| format!("{size} bytes")),
                current.then(|| "current".to_owned()),
                expires_at.map(|expires_at| format!("expires {expires_at}")),
                note.map(|note| format!("note {note}")),
                lock.retention
                    .map(|retention| format!("{} until {}", retention.mode, retention.until)),
                lock.hold.then(|| "held".to_owned()),
            ];
            write!(f, " ({})", Vec::from_iter(words.into_iter().flatten()).join(", "))?;
        }
        Ok(())
    }
}
