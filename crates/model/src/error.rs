//! The error that crosses service boundaries.

mod cause;
pub mod rejection;
mod wire;

pub use cause::{ErrorCause, QuotaExcess, QuotaScope, QuotaUnit, ReplicaRefusal};

use crate::TraceId;
use serde::{Deserialize, Serialize};
use std::fmt;

/// The category of a failure, from which a caller decides how to react.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum ErrorKind {
    /// The request is invalid; do not retry it.
    Invalid,
    /// The caller is not authenticated.
    Unauthenticated,
    /// The caller lacks the permission.
    Denied,
    /// The resource does not exist.
    NotFound,
    /// The resource to be created already exists.
    AlreadyExists,
    /// A condition the caller stated does not hold.
    Precondition,
    /// The resource's state forbids the operation (not empty, frozen, re-created meanwhile).
    Conflict,
    /// Free space, a quota or a limit is exhausted.
    Exhausted,
    /// The operation certainly had no effect; a later retry may succeed.
    Unavailable,
    /// The operation may or may not have taken effect.
    Indeterminate,
    /// Stored data is damaged beyond repair.
    Corrupt,
    /// A bug in Cairn.
    Internal,
    /// The object's data was discarded on purpose; only its metadata remains.
    Drained,
}

impl ErrorKind {
    /// Every kind, in the order of its wire number (counted from 1).
    pub const ALL: [ErrorKind; 13] = [
        Self::Invalid,
        Self::Unauthenticated,
        Self::Denied,
        Self::NotFound,
        Self::AlreadyExists,
        Self::Precondition,
        Self::Conflict,
        Self::Exhausted,
        Self::Unavailable,
        Self::Indeterminate,
        Self::Corrupt,
        Self::Internal,
        Self::Drained,
    ];

    /// The machine-readable name.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Invalid => "invalid",
            Self::Unauthenticated => "unauthenticated",
            Self::Denied => "denied",
            Self::NotFound => "not_found",
            Self::AlreadyExists => "already_exists",
            Self::Precondition => "precondition",
            Self::Conflict => "conflict",
            Self::Exhausted => "exhausted",
            Self::Unavailable => "unavailable",
            Self::Indeterminate => "indeterminate",
            Self::Corrupt => "corrupt",
            Self::Internal => "internal",
            Self::Drained => "drained",
        }
    }
}

impl fmt::Display for ErrorKind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.as_str())
    }
}

/// The kind of resource that an error concerns. Callers use it to distinguish errors of one kind.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum Subject {
    /// Nothing in particular.
    Request,
    /// An account.
    Account,
    /// A container.
    Container,
    /// An object, or a version of one.
    Object,
    /// A chunk.
    Chunk,
    /// A volume.
    Volume,
    /// A node.
    Node,
    /// A storage policy.
    Policy,
    /// A partition of the metadata.
    Partition,
    /// A user.
    User,
}

impl Subject {
    /// Every subject, in the order of its wire number (counted from 0).
    pub const ALL: [Subject; 10] = [
        Self::Request,
        Self::Account,
        Self::Container,
        Self::Object,
        Self::Chunk,
        Self::Volume,
        Self::Node,
        Self::Policy,
        Self::Partition,
        Self::User,
    ];
}

/// A failure as services report it: its kind, its subject, and a message that states what failed, where, and what to
/// do.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
pub struct Error {
    /// The category of the failure.
    pub kind: ErrorKind,
    /// The kind of resource concerned.
    pub subject: Subject,
    /// The message for people. Programs read the other fields.
    pub message: String,
    /// The cause, if it is one that callers react to. It is no part of a stored error.
    #[serde(skip)]
    pub cause: Option<ErrorCause>,
    /// The trace ID of the failed call, which the client library adds. It is displayed after the message.
    #[serde(skip)]
    pub trace: Option<TraceId>,
}

impl fmt::Display for Error {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.message)?;
        self.trace.iter().try_for_each(|trace| write!(f, " (trace {trace})"))
    }
}

impl From<std::convert::Infallible> for Error {
    fn from(never: std::convert::Infallible) -> Self {
        match never {}
    }
}

impl Error {
    /// An error about `subject`.
    pub fn new(kind: ErrorKind, subject: Subject, message: impl Into<String>) -> Self {
        Self { kind, subject, message: message.into(), cause: None, trace: None }
    }

    /// Names the cause.
    #[must_use]
    pub fn with_cause(self, cause: ErrorCause) -> Self {
        Self { cause: Some(cause), ..self }
    }

    /// The cause, if it is one that callers react to.
    pub fn cause(&self) -> Option<&ErrorCause> {
        self.cause.as_ref()
    }

    /// Whether the error has this cause.
    pub fn is(&self, cause: ErrorCause) -> bool {
        self.cause == Some(cause)
    }

    /// Puts a text before the message.
    #[must_use]
    pub fn prefixed(self, prefix: &str) -> Self {
        Self { message: format!("{prefix}{}", self.message), ..self }
    }

    /// Turns the error of a step or an attempt into an error of the whole request, which has this kind. Only a cause
    /// that describes the cluster stays: a caller would take any other for the verdict on its request.
    #[must_use]
    pub fn restated(self, kind: ErrorKind) -> Self {
        use ErrorCause::*;
        let cause = self.cause.filter(|cause| match cause {
            Overloaded | OtherPublicKey | Unreachable | NoNodeResponded => true,
            // Callers take these to mean that nothing has changed.
            SetStaysDown | NeedsLevel => kind == ErrorKind::Unavailable,
            _ => false,
        });
        Self { kind, subject: Subject::Request, cause, ..self }
    }

    /// The request is invalid.
    pub fn invalid(message: impl Into<String>) -> Self {
        Self::new(ErrorKind::Invalid, Subject::Request, message)
    }

    /// `subject` does not exist.
    pub fn not_found(subject: Subject, message: impl Into<String>) -> Self {
        Self::new(ErrorKind::NotFound, subject, message)
    }

    /// The operation had no effect; a later retry may succeed.
    pub fn unavailable(message: impl Into<String>) -> Self {
        Self::new(ErrorKind::Unavailable, Subject::Request, message)
    }

    /// The operation may have taken effect.
    pub fn indeterminate(message: impl Into<String>) -> Self {
        Self::new(ErrorKind::Indeterminate, Subject::Request, message)
    }

    /// A bug in Cairn.
    pub fn internal(message: impl Into<String>) -> Self {
        Self::new(ErrorKind::Internal, Subject::Request, message)
    }
}

#[cfg(test)]
mod tests;
