//! Sorts the gateway's errors into the kinds of the replica API.

use gateway::{objects::error::Error as ObjectError, s3::error::S3Error};
use model::ReplicaRefusal;
use replication::{ERROR_HEADER, ErrorKind};
use s3::Code;

/// A result with a [`ReplicaError`].
pub type Result<T> = std::result::Result<T, ReplicaError>;

/// The failure of a request or of one change.
#[derive(Debug, Clone)]
pub struct ReplicaError(pub replication::Error);

impl ReplicaError {
    /// Creates an error.
    pub fn new(kind: ErrorKind, message: impl Into<String>) -> Self {
        Self(replication::Error::new(kind, message))
    }

    /// The error for a request that breaks the rules of the API.
    pub fn rejected(message: impl Into<String>) -> Self {
        Self::new(ErrorKind::Rejected, message)
    }
}

impl From<replication::Error> for ReplicaError {
    fn from(error: replication::Error) -> Self {
        Self(error)
    }
}

impl From<S3Error> for ReplicaError {
    fn from(error: S3Error) -> Self {
        let is_throttled = error.is_throttled();
        let S3Error(error) = error;
        let kind = match error.code {
            Code::QuotaExceeded | Code::InsufficientCapacity => ErrorKind::Full,
            Code::SlowDown if is_throttled => ErrorKind::Busy,
            Code::BadDigest => ErrorKind::Corrupt,
            Code::RequestTimeout | Code::NoSuchBucket => ErrorKind::Unavailable,
            code if code.status().is_server_error() => ErrorKind::Unavailable,
            _ => ErrorKind::Rejected,
        };
        Self::new(kind, error.message)
    }
}

impl From<client::Error> for ReplicaError {
    fn from(error: client::Error) -> Self {
        let kind = match error.replica_refusal() {
            Some(ReplicaRefusal::NotReplica) => ErrorKind::NotReplica,
            Some(ReplicaRefusal::SessionEnded) => ErrorKind::StaleSession,
            Some(ReplicaRefusal::OtherSource) => ErrorKind::OtherSource,
            Some(ReplicaRefusal::SourceRestored) => ErrorKind::SourceRestored,
            // No other name would fare better.
            _ if error.is_frozen() => ErrorKind::Unavailable,
            _ if error.is_locked() => ErrorKind::Locked,
            _ if error.kind() == client::ErrorKind::AlreadyExists => ErrorKind::Rejected,
            _ => return S3Error::from(error).into(),
        };
        Self::new(kind, error.to_string())
    }
}

impl From<model::Error> for ReplicaError {
    fn from(error: model::Error) -> Self {
        client::Error::from(error).into()
    }
}

impl From<ObjectError> for ReplicaError {
    fn from(error: ObjectError) -> Self {
        match error {
            // The objects that do not need this key must not wait for it.
            ObjectError::KeyUnavailable(reason) => Self::rejected(reason),
            error => S3Error::from(error).into(),
        }
    }
}

impl From<ReplicaError> for S3Error {
    fn from(ReplicaError(replication::Error { kind, message }): ReplicaError) -> Self {
        use ErrorKind::*;
        let code = match kind {
            Denied | Locked => Code::AccessDenied,
            NotReplica | OtherSource | SourceRestored | StaleSession => Code::InvalidBucketState,
            Unavailable => Code::ServiceUnavailable,
            Busy => Code::SlowDown,
            Full => Code::InsufficientCapacity,
            Corrupt => Code::BadDigest,
            Rejected | Source => Code::InvalidRequest,
        };
        Self(code.because(message).header(ERROR_HEADER, kind as u8))
    }
}
