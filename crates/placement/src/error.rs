//! Placement errors.

use model::{ErrorKind, Method, Subject};

/// Why a metachunk cannot be placed.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum Error {
    /// The method needs more volumes than the cluster has, so retrying does not help.
    #[error("{method} needs {} volumes; {exist} exist", method.width())]
    TooWide {
        /// The erasure code or number of copies.
        method: Method,
        /// Volumes that are not out.
        exist: usize,
    },
    /// Enough volumes exist, but too many are down, locked, full or avoided.
    #[error(
        "{method} needs {} volumes; {exist} exist, {take} accept chunks, and {avoided} of \
         those are excluded",
        method.width()
    )]
    TooFew {
        /// The erasure code or number of copies.
        method: Method,
        /// Volumes that are not out.
        exist: usize,
        /// Volumes that are up, in and not full.
        take: usize,
        /// The writable volumes that the caller asked to avoid.
        avoided: usize,
    },
}

impl From<Error> for model::Error {
    fn from(error: Error) -> Self {
        let (kind, subject) = match error {
            Error::TooWide { .. } => (ErrorKind::Invalid, Subject::Policy),
            Error::TooFew { .. } => (ErrorKind::Unavailable, Subject::Volume),
        };
        Self::new(kind, subject, error.to_string())
    }
}
