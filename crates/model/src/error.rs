//! The error that crosses service boundaries.

use crate::ErrorCondition;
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
#[derive(Debug, Clone, Eq, Serialize, Deserialize, thiserror::Error)]
#[error("{message}")]
pub struct Error {
    /// The category of the failure.
    pub kind: ErrorKind,
    /// The kind of resource concerned.
    pub subject: Subject,
    /// The human-readable message.
    pub message: String,
    /// The condition, if its sender has named it. Read it with [`Self::condition`]. Recorded replies do not store it.
    #[serde(skip)]
    pub code: Option<ErrorCondition>,
}

/// An error equals its recorded copy, which has no code.
impl PartialEq for Error {
    fn eq(&self, other: &Self) -> bool {
        (self.kind, self.subject, &self.message, self.condition())
            == (other.kind, other.subject, &other.message, other.condition())
    }
}

impl Error {
    /// An error about `subject`.
    pub fn new(kind: ErrorKind, subject: Subject, message: impl Into<String>) -> Self {
        Self { kind, subject, message: message.into(), code: None }
    }

    /// Marks the error with a condition, which then holds whatever is added to its message.
    #[must_use]
    pub fn with_condition(self, condition: ErrorCondition) -> Self {
        Self { code: Some(condition), ..self }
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
