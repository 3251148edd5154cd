//! Errors of the replica API, by what the sender must do about them.

use model::FailureReason;
use provider::api::{ApiError, ApiErrorKind};
use serde::{Deserialize, Serialize};

/// The header of an error response that has the number of the [`ErrorKind`].
pub const ERROR_HEADER: &str = "x-cairn-replica-error";

/// A result with an [`Error`].
pub type Result<T, E = Error> = std::result::Result<T, E>;

/// The failure of a request, or of one change in a batch.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
#[error("{message}")]
pub struct Error {
    pub kind: ErrorKind,
    /// The cause, for an operator.
    pub message: String,
}

/// Why a request failed. It has had no effect, unless the kind is `Unavailable`. The numbers are on the wire.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum ErrorKind {
    /// The key or the clock is wrong, or the user lacks a right or is not the accepted one.
    Denied,
    /// The bucket was never accepted as a replica, or was promoted.
    NotReplica,
    /// The replica belongs to another source.
    OtherSource,
    /// The source was restored since its last session.
    SourceRestored,
    /// A later session was opened, or the replica was restored.
    StaleSession,
    /// No replica answered. The request may still take effect, until a new session is opened.
    Unavailable,
    /// The replica has too many requests under way.
    Busy,
    /// The replica is out of space or over a quota.
    Full,
    /// A compliance retention at the replica keeps a version.
    Locked,
    /// The data does not match its hash.
    Corrupt,
    /// The replica rejects the change for another reason.
    Rejected,
    /// The sender's stream of data failed.
    Source,
}

impl ErrorKind {
    /// Whether the session must not be used any more.
    pub fn ends_session(self) -> bool {
        use ErrorKind::*;
        matches!(
            self,
            Denied | NotReplica | OtherSource | SourceRestored | StaleSession | Unavailable
        )
    }

    /// The reason that a replication job records.
    pub fn reason(self) -> FailureReason {
        match self {
            Self::Denied => FailureReason::Denied,
            Self::NotReplica | Self::OtherSource => FailureReason::NotReplica,
            Self::SourceRestored | Self::StaleSession => FailureReason::Other,
            Self::Unavailable | Self::Busy => FailureReason::Unreachable,
            Self::Full => FailureReason::Full,
            Self::Locked => FailureReason::Locked,
            Self::Corrupt | Self::Rejected => FailureReason::Rejected,
            Self::Source => FailureReason::Unreadable,
        }
    }
}

impl Error {
    /// Creates an error.
    pub fn new(kind: ErrorKind, message: impl Into<String>) -> Self {
        Self { kind, message: message.into() }
    }

    /// Adds the remedy to the error of a call that a site of an unsupported release rejects.
    pub(crate) fn with_upgrade_advice(self) -> Self {
        if self.kind != ErrorKind::Rejected {
            return self;
        }
        let message = format!(
            "{}; if the other site is more than one release behind, upgrade it to release 0.5 or \
             later, and run `cairn cluster upgrade` there",
            self.message
        );
        Self { message, ..self }
    }
}

impl From<ApiError> for Error {
    fn from(error: ApiError) -> Self {
        let number = error.header(ERROR_HEADER).and_then(|number| number.parse().ok());
        if let Some(kind) = number.and_then(|number: u8| postcard::from_bytes(&[number]).ok()) {
            return Self::new(kind, error.message);
        }
        let (kind, advice) = match (error.status, error.code.as_str()) {
            _ if error.kind == ApiErrorKind::Body => {
                return Self::new(ErrorKind::Source, error.message);
            }
            (401 | 403, _) | (_, "AuthorizationHeaderMalformed") => (ErrorKind::Denied, ""),
            (_, "NoSuchBucket") => (
                ErrorKind::Unavailable,
                "; `cairn replication accept BUCKET -a ACCOUNT --user USER` at the target creates it",
            ),
            (_, "SlowDown") => (ErrorKind::Busy, ""),
            (413, _) => {
                (ErrorKind::Rejected, "; a proxy before the target limits the size of requests")
            }
            // A proxy or one old gateway may answer like this, so it does not show that the replica is gone.
            (400 | 404 | 405 | 412 | 501, _) => (
                ErrorKind::Unavailable,
                "; the target must be the S3 gateway of a Cairn release that has replicas; a remote \
                 for any other store needs mode = \"copy\"",
            ),
            _ => (ErrorKind::Unavailable, ""),
        };
        Self::new(kind, format!("{error}{advice}"))
    }
}
