//! Why something cannot be done with an object. Each protocol says it in its own words.

use crate::objects::place::Names;
use client::{AccountName, ContainerName, ErrorKind, VersionId};
use std::sync::Arc;

/// Why something cannot be done with an object.
#[derive(Debug, Clone, thiserror::Error)]
pub enum Error {
    /// The store says so.
    #[error(transparent)]
    Store(Arc<client::Error>),
    /// The object or its container does not exist, or has expired.
    #[error("it does not exist")]
    Absent,
    /// The revision is a delete marker.
    #[error("the version is a delete marker")]
    Deleted(VersionId),
    /// Nobody may do this in the account without saying who it is.
    #[error("account {0} does not let everybody do this")]
    Unauthenticated(AccountName),
    /// The caller may not do this.
    #[error("the caller may not do this")]
    Denied,
    /// It changed again whenever it was looked at.
    #[error("others change it at the same time")]
    Busy,
    /// It is not what it was when it was referred to.
    #[error("it was changed")]
    Changed,
    /// It refers to its content in a way that leads to none.
    #[error("{0}")]
    Unreadable(&'static str),
    /// Manifests lead to manifests, and so on.
    #[error("manifests are nested too deep")]
    TooDeep,
    /// Links lead to links, and so on.
    #[error("it leads to more than {0} symbolic links")]
    TooManyLinks(u8),
    /// A static link leads to an object that is not the one it was made for.
    #[error("its MD5 is '{found}', and the link to it was made for '{expected}'")]
    OtherTarget {
        /// The MD5 that the link insists on.
        expected: String,
        /// That of the object which is there.
        found: String,
    },
    /// The target of a link cannot be read.
    #[error("{0} cannot be read: {1}")]
    Target(Names, Box<Error>),
    /// A segment of a large object cannot be read.
    #[error("the segment {0} cannot be read: {1}")]
    Segment(Names, Box<Error>),
    /// The segments of a large object cannot be listed.
    #[error("container {0} cannot be read: {1}")]
    Segments(ContainerName, Box<Error>),
    /// The task that opened a segment is gone.
    #[error("a segment could not be opened")]
    Interrupted,
    /// A quota of the container or its account is used up.
    #[error("the upload exceeds a quota")]
    QuotaExceeded,
    /// The container that older versions go to does not exist, or has no room for the name.
    #[error("there is no archive for what is overwritten")]
    NoArchive,
    /// The object does not expire when the request says.
    #[error("it expires at another time")]
    ExpiresOtherwise,
    /// Only the customer has the key of the content.
    #[error("it is encrypted with a customer's key: read it through S3, with that key")]
    NeedsKey,
    /// The data key of the content is not sealed under this cluster's master key.
    #[error("the cluster's master key does not open its data key")]
    WrongSeal,
}

impl Error {
    /// The kind of the failure. A content of which a part is missing is corrupt.
    pub fn kind(&self) -> ErrorKind {
        match self {
            Self::Store(error) => error.kind(),
            Self::Absent | Self::Deleted(_) => ErrorKind::NotFound,
            Self::Unauthenticated(_) => ErrorKind::Unauthenticated,
            Self::Denied | Self::NeedsKey => ErrorKind::Denied,
            Self::Busy => ErrorKind::Conflict,
            Self::Target(_, error) | Self::Segment(_, error) | Self::Segments(_, error) => {
                match error.kind() {
                    ErrorKind::NotFound => ErrorKind::Corrupt,
                    kind => kind,
                }
            }
            Self::Changed
            | Self::Unreadable(_)
            | Self::WrongSeal
            | Self::TooDeep
            | Self::TooManyLinks(_)
            | Self::OtherTarget { .. } => ErrorKind::Corrupt,
            Self::Interrupted => ErrorKind::Internal,
            Self::QuotaExceeded => ErrorKind::Exhausted,
            Self::NoArchive | Self::ExpiresOtherwise => ErrorKind::Precondition,
        }
    }

    /// Whether a link leads to nothing.
    pub fn is_dangling(&self) -> bool {
        matches!(self, Self::Target(_, error) if error.is_absent())
    }

    /// Whether there is nothing.
    pub fn is_absent(&self) -> bool {
        self.kind() == ErrorKind::NotFound
    }
}

impl From<client::Error> for Error {
    fn from(error: client::Error) -> Self {
        Self::Store(Arc::new(error))
    }
}

/// The error behind one of the store's, if a source that was read here failed.
pub fn behind(error: &client::Error) -> Option<&Error> {
    match error {
        client::Error::Source(source) => source.get_ref()?.downcast_ref(),
        _ => None,
    }
}
