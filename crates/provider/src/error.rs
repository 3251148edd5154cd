//! Errors of calls, classified by remedy.

use crate::api::{ApiError, ApiErrorKind};
use http::{HeaderMap, header};
use std::time::Duration;

/// A call that failed.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{message}")]
pub struct Error {
    /// The error's kind, which determines the remedy.
    pub kind: FailureKind,
    /// A message for operators.
    pub message: String,
}

/// The kinds of failures.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum FailureKind {
    /// There is no such file.
    NotFound,
    /// The key or the login is rejected, perhaps only for this file.
    Denied,
    /// A transient error: retry after at least this time.
    Transient(Duration),
    /// The account or the bucket needs an operator: a spending cap, a wrong clock, an untrusted certificate, or a
    /// missing bucket.
    Account,
    /// The provider does not support the call.
    Unsupported,
    /// Any other rejection.
    Other,
}

impl Error {
    pub(crate) fn new(kind: FailureKind, message: impl Into<String>) -> Self {
        Self { kind, message: message.into() }
    }

    pub(crate) fn transient(message: impl Into<String>) -> Self {
        Self::new(FailureKind::Transient(Duration::ZERO), message)
    }

    pub(crate) fn malformed() -> Self {
        Self::transient("cannot parse the provider's response")
    }

    /// Classifies a response by its status and the provider's error code, which HEAD responses lack. The
    /// provider's message is omitted, because it may repeat a key or a token.
    pub(crate) fn from_response(status: u16, code: &str, headers: &HeaderMap) -> Self {
        let seconds = headers.get(header::RETRY_AFTER).and_then(|value| value.to_str().ok());
        let seconds: u64 = seconds.and_then(|text| text.parse().ok()).unwrap_or(0);
        let retry_after = Duration::from_secs(seconds.min(3600));
        let code: String =
            code.chars().filter(|c| c.is_ascii_alphanumeric() || *c == '_').take(60).collect();
        let (kind, advice) = match (status, &*code) {
            (_, code) if code.ends_with("cap_exceeded") => {
                (FailureKind::Account, ": raise the cap of the account")
            }
            (status, code) if status == 507 || code.ends_with("QuotaExceeded") => {
                (FailureKind::Account, ": the bucket is full; delete objects, or raise its quota")
            }
            (_, "RequestTimeTooSkewed") => (FailureKind::Account, ": set this machine's clock"),
            (_, "NoSuchBucket" | "bad_bucket_id") => {
                (FailureKind::Account, ": create the bucket, or correct its URL")
            }
            (301 | 307, _) | (_, "AuthorizationHeaderMalformed") => {
                (FailureKind::Account, ": check region and endpoint")
            }
            // AWS responds to an expired token with 400.
            (401 | 403, _) | (400, "" | "ExpiredToken") => {
                (FailureKind::Denied, ": check the key file, and the key's permissions")
            }
            (404, _) | (_, "file_not_present") => (FailureKind::NotFound, ""),
            (405 | 501, _) => (FailureKind::Unsupported, ""),
            (408 | 429 | 500.., _) | (_, "RequestTimeout") => {
                (FailureKind::Transient(retry_after), "")
            }
            _ => (FailureKind::Other, ""),
        };
        Self::new(
            kind,
            format!("the provider returned {status} {code}").trim_end().to_owned() + advice,
        )
    }
}

impl From<ApiError> for Error {
    fn from(error: ApiError) -> Self {
        match error.kind {
            ApiErrorKind::Rejected => {
                Self::from_response(error.status, &error.code, &error.headers)
            }
            ApiErrorKind::Malformed => Self::malformed(),
            // Retries do not help.
            ApiErrorKind::Invalid | ApiErrorKind::Untrusted => {
                Self::new(FailureKind::Account, error.message)
            }
            _ => Self::transient(format!("no response from the provider: {error}")),
        }
    }
}
