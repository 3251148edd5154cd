//! The failures of calls, by their remedies.

use http::StatusCode;
use std::time::Duration;

/// A call that failed.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{message}")]
pub struct Error {
    /// Its remedy.
    pub kind: Kind,
    /// Words for operators.
    pub message: String,
}

/// The kinds of failures.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Kind {
    /// There is no such file.
    NotFound,
    /// The key or the login is refused, perhaps for this file alone.
    Denied,
    /// It may work when it is repeated, after at least this time.
    Passing(Duration),
    /// The account or the bucket needs an operator: a cap, a clock, a bucket that is gone.
    Account,
    /// The provider does not know the call.
    Unsupported,
    /// Any other refusal.
    Other,
}

impl Error {
    pub(crate) fn new(kind: Kind, message: impl Into<String>) -> Self {
        Self { kind, message: message.into() }
    }

    pub(crate) fn passing(message: impl Into<String>) -> Self {
        Self::new(Kind::Passing(Duration::ZERO), message)
    }

    /// Of an answer with the provider's code, which an answer to HEAD lacks. The provider's own words are left out:
    /// they may repeat a key or a token.
    pub(crate) fn of(status: StatusCode, code: &str, retry_after: Duration) -> Self {
        let code: String =
            code.chars().filter(|c| c.is_ascii_alphanumeric() || *c == '_').take(60).collect();
        let (kind, advice) = match (status.as_u16(), &*code) {
            (_, code) if code.ends_with("cap_exceeded") => {
                (Kind::Account, ": raise the cap of the account")
            }
            (_, "RequestTimeTooSkewed") => (Kind::Account, ": set this machine's clock"),
            (_, "NoSuchBucket" | "bad_bucket_id") => {
                (Kind::Account, ": create the bucket, or correct its URL")
            }
            (301 | 307, _) | (_, "AuthorizationHeaderMalformed") => {
                (Kind::Account, ": check region and endpoint")
            }
            // AWS answers an expired token with 400.
            (401 | 403, _) | (400, "" | "ExpiredToken") => {
                (Kind::Denied, ": check the key file, and the key's rights")
            }
            (404, _) | (_, "file_not_present") => (Kind::NotFound, ""),
            (405 | 501, _) => (Kind::Unsupported, ""),
            (408 | 429 | 500.., _) | (_, "RequestTimeout") => (Kind::Passing(retry_after), ""),
            _ => (Kind::Other, ""),
        };
        Self::new(
            kind,
            format!("the provider answers {} {code}", status.as_u16()).trim_end().to_owned()
                + advice,
        )
    }
}
