//! Failures, by how much of the import they stop.

use model::{Error, ErrorKind, Subject};
use provider::api::{ApiError, ApiErrorKind};
use std::{fmt::Display, time::Duration};

/// The number of times that a request, a transfer or a pass is repeated after a transient failure.
pub const RETRIES: u32 = 4;

/// Why a version was not copied or compared.
#[derive(Debug)]
pub enum Failure {
    /// The version was deleted or overwritten after it was listed.
    Changed,
    /// The transfer broke, and may succeed if repeated.
    Transient(String),
    /// The version differs for this reason. The pass continues.
    Differs(String),
    /// The pass cannot continue. After `Indeterminate`, a pass in a new session may succeed.
    Fatal(Error),
}

impl From<ApiError> for Failure {
    fn from(error: ApiError) -> Self {
        let is_fatal = error.kind == ApiErrorKind::Unreachable
            || error.status == 401
            || ["NoSuchBucket", "InvalidAccessKeyId", "ExpiredToken", "RequestTimeTooSkewed"]
                .contains(&&*error.code);
        match error.status {
            _ if is_fatal => Self::Fatal(at_source(error)),
            404 | 412 => Self::Changed,
            400 if error.message.contains("form of Server Side Encryption") => {
                Self::Differs("encrypted with SSE-C".into())
            }
            _ => Self::Differs(format!("cannot be read: {error}")),
        }
    }
}

impl From<replication::Error> for Failure {
    fn from(error: replication::Error) -> Self {
        use replication::ErrorKind::*;
        match error.kind {
            Corrupt => Self::wrong_etag(),
            Source | Busy => Self::broken(error),
            Locked | Rejected => Self::Differs(format!("rejected: {error}")),
            _ => Self::Fatal(at_replica(error)),
        }
    }
}

impl Failure {
    pub fn broken(cause: impl Display) -> Self {
        Self::Transient(format!("the transfer failed: {cause}"))
    }

    pub fn wrong_etag() -> Self {
        Self::Differs(
            "the data does not match its ETag: it is damaged, or the source needs --ignore-etags"
                .into(),
        )
    }
}

pub fn at_source(error: ApiError) -> Error {
    of_request("the source", &error)
}

pub fn at_gateway(error: ApiError) -> Error {
    of_request("the gateway", &error)
}

fn of_request(server: &str, error: &ApiError) -> Error {
    let kind = match error.status {
        401 | 403 => ErrorKind::Denied,
        404 => ErrorKind::NotFound,
        409 => ErrorKind::Conflict,
        _ if error.is_transient() => ErrorKind::Unavailable,
        _ if error.kind == ApiErrorKind::Malformed => ErrorKind::Corrupt,
        _ => ErrorKind::Invalid,
    };
    new(kind, format!("{server}: {error}"))
}

pub fn at_replica(error: replication::Error) -> Error {
    use replication::ErrorKind::*;
    let (kind, advice) = match error.kind {
        Unavailable | Busy => (ErrorKind::Indeterminate, ""),
        Denied => (
            ErrorKind::Denied,
            "; another import may run in this account, or a bucket policy denies this one",
        ),
        StaleSession => (ErrorKind::Conflict, "; another import may be running"),
        Full => (ErrorKind::Exhausted, "; make room, and run the import again"),
        _ => (ErrorKind::Conflict, ""),
    };
    new(kind, format!("the gateway: {error}{advice}"))
}

pub fn at_cluster(error: client::Error) -> Error {
    new(error.kind(), error.to_string())
}

pub fn new(kind: ErrorKind, message: impl Into<String>) -> Error {
    Error::new(kind, Subject::Container, message)
}

/// Waits before a retry. The pauses of all [`RETRIES`] add up to six seconds.
pub async fn pause(retry: u32) {
    tokio::time::sleep(Duration::from_millis(400 << retry)).await;
}
