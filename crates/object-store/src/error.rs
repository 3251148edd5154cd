//! Cairn's errors as those of `object_store`. The source of each is the client library's error.

use crate::bucket::CairnStore;
use cairn_client::{Error as CairnError, ErrorKind, types::ErrorCause};
use object_store::{Error, path::Path};

const STORE: &str = "Cairn";

/// The error for an argument that is rejected before any change.
pub(crate) fn invalid(reason: impl Into<Box<dyn std::error::Error + Send + Sync>>) -> Error {
    Error::Generic { store: STORE, source: reason.into() }
}

impl CairnStore {
    /// Converts the error of a call about `path`.
    pub(crate) fn error(&self, error: CairnError, path: impl AsRef<str>) -> Error {
        let path = path.as_ref().to_owned();
        let kind = error.kind();
        // Callers take `NotFound` to mean that there is no such object. A missing volume or policy does not mean that.
        let is_other_resource = matches!(error, CairnError::NotFound(_));
        let source = Box::new(with_advice(error));
        match kind {
            ErrorKind::NotFound if !is_other_resource => Error::NotFound { path, source },
            ErrorKind::AlreadyExists => Error::AlreadyExists { path, source },
            ErrorKind::Precondition => Error::Precondition { path, source },
            ErrorKind::Unauthenticated => Error::Unauthenticated { path, source },
            ErrorKind::Denied => Error::PermissionDenied { path, source },
            _ => Error::Generic { store: STORE, source },
        }
    }

    /// Converts the error of a write whose only condition is that `path` is absent.
    pub(crate) fn create_error(&self, error: CairnError, path: &Path) -> Error {
        match error {
            CairnError::Precondition(_) => {
                Error::AlreadyExists { path: path.to_string(), source: Box::new(error) }
            }
            _ => self.error(error, path),
        }
    }

    /// Converts the error of a write that must replace a certain version.
    pub(crate) fn update_error(&self, error: CairnError, path: &Path) -> Error {
        match error {
            CairnError::NoSuchObject(_) => {
                Error::Precondition { path: path.to_string(), source: Box::new(error) }
            }
            _ => self.error(error, path),
        }
    }
}

fn with_advice(mut error: CairnError) -> CairnError {
    // After several failed logins, the message no longer has their cause.
    let is_throttled = matches!(error.cause(), Some(ErrorCause::LoginThrottled { .. }));
    if let CairnError::Denied(denial) = &mut error
        && is_throttled
    {
        denial.message += "; check the credentials that the client was built with";
    }
    error
}
