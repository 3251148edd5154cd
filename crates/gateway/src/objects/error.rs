//! Errors of object operations. Each protocol maps them to its own responses.

use crate::objects::address::FullObjectName;
use client::{AccountName, ContainerName, ErrorKind, types::VersionId};
use std::sync::Arc;

/// Why an operation on an object failed.
#[derive(Debug, Clone, thiserror::Error)]
pub enum Error {
    /// An error from the client library.
    #[error(transparent)]
    Client(Arc<client::Error>),
    /// The object or its container does not exist, or has expired.
    #[error("the object or its bucket does not exist")]
    NotFound,
    /// The version is a delete marker.
    #[error("the version is a delete marker")]
    DeleteMarker(VersionId),
    /// The action requires authentication in this account.
    #[error("this request to account {0} requires authentication")]
    Unauthenticated(AccountName),
    /// The caller may not do this.
    #[error("access denied")]
    Denied,
    /// Every attempt conflicted with a concurrent change.
    #[error("the object is being changed concurrently: try again")]
    Busy,
    /// The sender's share of the memory for transfers is used up.
    #[error("too many transfers are under way: run fewer at a time")]
    SlowDown,
    /// The sender exceeds its limit of requests or of concurrent transfers.
    #[error("your limit of requests per second or of concurrent transfers is reached")]
    RateLimited,
    /// The object changed after it was referenced.
    #[error("the object has changed since it was referenced")]
    Changed,
    /// A manifest or symlink is invalid.
    #[error("{0}")]
    Unreadable(&'static str),
    /// Manifests are nested too deeply.
    #[error("manifests are nested too deeply")]
    TooDeep,
    /// A chain of symlinks is too long.
    #[error("more than {0} levels of symbolic links")]
    TooManyLinks(u8),
    /// The target of a static symlink has another MD5 than the link expects.
    #[error("the target's MD5 is '{found}', but the static symlink expects '{expected}'")]
    TargetMismatch {
        /// The MD5 that the symlink expects.
        expected: String,
        /// The target's actual MD5.
        found: String,
    },
    /// The target of a symlink cannot be read.
    #[error("cannot read the symlink's target {0}: {1}")]
    Target(FullObjectName, Box<Error>),
    /// A segment of a large object cannot be read.
    #[error("cannot read the segment {0}: {1}")]
    Segment(FullObjectName, Box<Error>),
    /// The segments of a large object cannot be listed.
    #[error("cannot list the segments in bucket {0}: {1}")]
    SegmentListing(ContainerName, Box<Error>),
    /// The task that was opening a segment was cancelled or panicked.
    #[error("opening a segment was interrupted")]
    Interrupted,
    /// The archive container does not exist, or the archived name would be too long.
    #[error("cannot archive the old version: the archive does not exist, or the name is too long")]
    NoArchive,
    /// A policy denies a step of archiving. The text is fit for the client.
    #[error("{0}")]
    ArchiveDenied(String),
    /// The object's expiry differs from the one in the request.
    #[error("the object has a different expiry time")]
    ExpiryMismatch,
    /// The object is encrypted with SSE-C, and the key was not provided.
    #[error(
        "the object is encrypted with a customer-provided key (SSE-C): read it through S3, with \
     that key"
    )]
    NeedsKey,
    /// The object's data key is not sealed under this cluster's master key.
    #[error("the cluster's master key cannot decrypt the object's data key")]
    WrongMasterKey,
    /// A wrapping key cannot be obtained at present. The text is fit for the client.
    #[error("{0}")]
    KeyUnavailable(String),
}

impl Error {
    /// The error's kind. A missing segment or symlink target counts as corruption.
    pub fn kind(&self) -> ErrorKind {
        match self {
            Self::Client(error) => error.kind(),
            Self::NotFound | Self::DeleteMarker(_) => ErrorKind::NotFound,
            Self::Unauthenticated(_) => ErrorKind::Unauthenticated,
            Self::Denied | Self::ArchiveDenied(_) | Self::NeedsKey => ErrorKind::Denied,
            Self::Busy => ErrorKind::Conflict,
            Self::SlowDown | Self::RateLimited => ErrorKind::Unavailable,
            Self::Target(_, error) | Self::Segment(_, error) | Self::SegmentListing(_, error) => {
                match error.kind() {
                    ErrorKind::NotFound => ErrorKind::Corrupt,
                    kind => kind,
                }
            }
            Self::Changed
            | Self::Unreadable(_)
            | Self::WrongMasterKey
            | Self::TooDeep
            | Self::TooManyLinks(_)
            | Self::TargetMismatch { .. } => ErrorKind::Corrupt,
            Self::KeyUnavailable(_) => ErrorKind::Unavailable,
            Self::Interrupted => ErrorKind::Internal,
            Self::NoArchive | Self::ExpiryMismatch => ErrorKind::Precondition,
        }
    }

    /// Whether a symlink's target is missing.
    pub fn is_dangling(&self) -> bool {
        matches!(self, Self::Target(_, error) if error.is_not_found())
    }

    /// Whether this is a not-found error.
    pub fn is_not_found(&self) -> bool {
        self.kind() == ErrorKind::NotFound
    }
}

/// What every API says if a write got no answer in time.
pub const UNKNOWN_OUTCOME: &str =
    "The outcome is unknown: the change may have been made. Check before you retry.";

impl From<client::Error> for Error {
    fn from(error: client::Error) -> Self {
        Self::Client(Arc::new(error))
    }
}

/// The message of an error. A refusal loses its trace ID, because no log says more about it.
pub fn plain_message(error: &client::Error) -> String {
    use client::Error::*;
    match error {
        Invalid(refusal)
        | Denied(refusal)
        | NoSuchAccount(refusal)
        | NoSuchContainer(refusal)
        | NoSuchObject(refusal)
        | NoSuchUpload(refusal)
        | NotFound(refusal)
        | AlreadyExists(refusal)
        | Precondition(refusal)
        | Conflict(refusal)
        | Exhausted(refusal)
        | Drained(refusal) => refusal.message.clone(),
        failure => failure.to_string(),
    }
}

/// The gateway error behind a client error: a failed read of the upload's source.
pub fn gateway_cause(error: &client::Error) -> Option<&Error> {
    match error {
        client::Error::Source(source) => source.get_ref()?.downcast_ref(),
        _ => None,
    }
}
