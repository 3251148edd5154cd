//! Errors that reject a command, and errors that halt a replica.

use crate::reason::Reason;

/// The replica must halt: continuing could make it diverge from the others.
#[derive(Debug, thiserror::Error)]
pub enum Fatal {
    /// The key-value store that holds the state failed.
    #[error("the state store failed")]
    Store(#[from] kvstore::Error),
    /// A record is damaged, or of a format this build does not know.
    #[error("the {kind} record at {key} cannot be read: {reason}")]
    Record {
        /// The kind of the record.
        kind: &'static str,
        /// Its key, in hexadecimal.
        key: String,
        /// What is wrong with it.
        reason: String,
    },
    /// A log entry is damaged, or of a format this build does not know.
    #[error("a log entry cannot be read: {reason}")]
    Entry {
        /// What is wrong with it.
        reason: String,
    },
    /// The partition was upgraded to a feature level that this build does not support.
    #[error("the partition is at feature level {level}; this build knows levels up to {known}")]
    FeatureLevel {
        /// The partition's feature level.
        level: u32,
        /// The highest feature level of this build.
        known: u32,
    },
}

/// Why a request failed: it was rejected, or the replica must halt.
#[derive(Debug, thiserror::Error)]
pub enum Failure {
    /// Rejected; the error is returned to the caller.
    #[error(transparent)]
    Rejected(#[from] model::Error),
    /// The replica must halt.
    #[error(transparent)]
    Fatal(#[from] Fatal),
}

impl From<kvstore::Error> for Failure {
    fn from(error: kvstore::Error) -> Self {
        Self::Fatal(Fatal::Store(error))
    }
}

impl From<Reason> for Failure {
    fn from(reason: Reason) -> Self {
        Self::Rejected(reason.to_error())
    }
}

/// Why a command failed. Unlike [`Failure`], it cannot carry a message, because rejections are recorded in the state.
#[derive(Debug)]
pub(crate) enum ApplyError {
    Rejected(Reason),
    Fatal(Fatal),
}

impl From<Reason> for ApplyError {
    fn from(reason: Reason) -> Self {
        Self::Rejected(reason)
    }
}

impl From<Fatal> for ApplyError {
    fn from(fatal: Fatal) -> Self {
        Self::Fatal(fatal)
    }
}

impl From<kvstore::Error> for ApplyError {
    fn from(error: kvstore::Error) -> Self {
        Self::Fatal(Fatal::Store(error))
    }
}

/// Commands call only those queries of `read` that never reject. If one does, its message is dropped.
impl From<Failure> for ApplyError {
    fn from(failure: Failure) -> Self {
        match failure {
            Failure::Rejected(_) => Self::Rejected(Reason::QueryRejected),
            Failure::Fatal(fatal) => Self::Fatal(fatal),
        }
    }
}

impl From<ApplyError> for Failure {
    fn from(error: ApplyError) -> Self {
        match error {
            ApplyError::Rejected(reason) => reason.into(),
            ApplyError::Fatal(fatal) => Self::Fatal(fatal),
        }
    }
}
