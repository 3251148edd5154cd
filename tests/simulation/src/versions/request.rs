//! Requests and answers, whichever protocol carries them. Times are seconds since 1970.

use model::{Lock, LockMode, Retention, Version, Versioning, Which};

/// The protocol of a request.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Via {
    /// S3's API at a gateway.
    S3,
    /// Swift's API at a gateway.
    Swift,
    /// The client library, by the rules of S3.
    Native,
    /// The calls of the client library that the first release had. Every level takes them, and
    /// their changes tell no ids.
    FirstRelease,
}

/// A new version.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Put {
    /// Bytes of its content.
    pub size: u64,
    /// Its `X-Delete-At`.
    pub ends: Option<u64>,
    /// Whether it is refused while a version is current.
    pub if_absent: bool,
    /// Its lock.
    pub lock: Lock,
    /// The parts that S3 uploads it in, at most 3; 0 for a plain PUT.
    pub parts: u64,
}

/// Whether a request asks to pass a governance retention.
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
    /// Gives the current version a note as its metadata, and an end or none.
    Post(u64, Option<u64>),
    /// Deletes the object or a revision.
    Delete(Which, Bypass),
    /// Makes a version current, for good or until a time.
    Restore(Version, Option<u64>),
    /// Lists the revisions.
    List,
    /// Sets or ends the retention of a version.
    Retain(Which, Option<Retention>, Bypass),
    /// Sets or releases the legal hold of a version.
    Hold(Which, bool),
    /// Changes the container's versioning.
    Configure(Versioning),
    /// Turns on the container's lock, with a default retention of a day or with none.
    LockContainer(Option<LockMode>),
    /// Keeps so many versions of each object of the container.
    Purge(u32),
    /// Removes all revisions in the container.
    Flush,
}

impl Request {
    /// Whether it changes nothing.
    pub fn looks(self) -> bool {
        matches!(self, Self::Get(_) | Self::Head(_) | Self::List)
    }

    /// Whether it concerns all objects of the container.
    pub fn is_of_container(self) -> bool {
        matches!(self, Self::Configure(_) | Self::LockContainer(_) | Self::Purge(_) | Self::Flush)
    }

    /// Its name in summaries.
    pub fn name(self) -> &'static str {
        match self {
            Self::Put(Put { parts: 1.., .. }) => "multipart upload",
            Self::Put(Put { if_absent: true, .. }) => "put if absent",
            Self::Put(Put { ends: Some(_), .. }) => "put until",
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

/// How a request ended.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Status {
    /// It was done.
    Done,
    /// There is no such version.
    Missing,
    /// A version is current, and was not to be overwritten.
    Exists,
    /// A lock refused it.
    Locked,
    /// It was not done, for a reason that says nothing of the object.
    Refused,
    /// It may have been done, or may yet be.
    Unknown,
    /// The answer is wrong in every state: an unexpected status, say, or bytes that nobody put.
    Nonsense,
}

impl Status {
    /// Whether it says something of the object.
    pub fn is_definite(self) -> bool {
        !matches!(self, Self::Refused | Self::Unknown)
    }
}

/// The facts about a revision in an answer. Those that the answer lacks have their defaults.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Facts {
    /// Bytes of content; 0 of a delete marker.
    pub size: u64,
    /// Whether it is current.
    pub current: bool,
    /// When it ceases to be current, or else expires.
    pub ends: Option<u64>,
    /// The note of its last POST.
    pub note: Option<u64>,
    /// Its lock. A default retention ends at the [horizon](crate::machine::HORIZON_SECONDS).
    pub lock: Lock,
}

/// An answer. Clients know a revision by its number, and the null revision as `None`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Answer<Id = Option<Version>> {
    /// How the request ended.
    pub status: Status,
    /// The revisions that were added, read or listed, the newest first.
    pub revisions: Vec<(Id, Facts)>,
}

impl<Id> Answer<Id> {
    /// With the id of a new revision, if one was added.
    pub fn naming(status: Status, id: Option<Id>) -> Self {
        Self { status, revisions: Vec::from_iter(id.map(|id| (id, Facts::default()))) }
    }
}

impl<Id> From<Status> for Answer<Id> {
    fn from(status: Status) -> Self {
        Self::naming(status, None)
    }
}

impl std::fmt::Display for Answer {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{:?}", self.status)?;
        for (id, Facts { size, current, ends, note, lock }) in &self.revisions {
            let words = [
                Some(id.map_or("null".to_owned(), |version| version.to_string())),
                (*size > 0).then(|| format!("{size} bytes")),
                current.then(|| "current".to_owned()),
                ends.map(|ends| format!("ends {ends}")),
                note.map(|note| format!("note {note}")),
                lock.retention.map(|it| format!("{} until {}", it.mode, it.until)),
                lock.hold.then(|| "held".to_owned()),
            ];
            write!(f, " ({})", Vec::from_iter(words.into_iter().flatten()).join(", "))?;
        }
        Ok(())
    }
}
