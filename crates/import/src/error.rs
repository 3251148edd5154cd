//! Failures, by how much of the import they stop.

use crate::retry::{Cause, is_expired};
use model::{Error, ErrorKind, Subject};
use provider::api::{ApiError, ApiErrorKind};
use std::{fmt::Display, time::Duration};

/// Why a version was not copied or compared.
#[derive(Debug)]
pub enum Failure {
    /// The version was deleted or overwritten after it was listed.
    Changed,
    /// The transfer broke, and may succeed if repeated.
    Transient(String),
    /// The gateway asks for fewer requests.
    Busy(String),
    /// The version differs for this reason. The pass continues.
    Differs(String),
    /// The pass cannot continue. After `Indeterminate`, a pass in a new session may succeed.
    Fatal(Error),
}

impl From<ApiError> for Failure {
    fn from(error: ApiError) -> Self {
        let is_fatal = error.kind == ApiErrorKind::Unreachable
            || is_expired(&error)
            || ["NoSuchBucket", "RequestTimeTooSkewed"].contains(&&*error.code);
        match error.status {
            _ if is_fatal => Self::Fatal(at_source(error)),
            404 | 412 => Self::Changed,
            // While versioning is suspended, a delete marker replaces the null version.
            405 if error.header("x-amz-delete-marker") == Some("true") => Self::Changed,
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
            Source => Self::broken(error),
            Busy => Self::Busy(format!("the gateway is busy: {error}")),
            Locked | Rejected => Self::Differs(format!("rejected: {error}")),
            _ => Self::Fatal(at_replica(error)),
        }
    }
}

impl Failure {
    /// Why another attempt may succeed, if it may.
    pub fn cause(&self) -> Option<Cause> {
        match self {
            Self::Transient(_) => Some(Cause::Failure),
            Self::Busy(_) => Some(Cause::Throttle(Duration::ZERO)),
            Self::Changed | Self::Differs(_) | Self::Fatal(_) => None,
        }
    }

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
    let mut failure = of_request("the source", "--ca-file", &error);
    if let (301 | 307, Some(region)) = (error.status, error.header("x-amz-bucket-region")) {
        failure.message +=
            &format!("; the bucket is in {region}, so import it from that region's endpoint");
    }
    failure
}

pub fn at_gateway(error: ApiError) -> Error {
    of_request("the gateway", "--gateway-ca-file", &error)
}

fn of_request(server: &str, ca_flag: &str, error: &ApiError) -> Error {
    let kind = match error.status {
        401 | 403 => ErrorKind::Denied,
        404 => ErrorKind::NotFound,
        409 => ErrorKind::Conflict,
        498 => ErrorKind::Unavailable,
        _ if error.is_transient() => ErrorKind::Unavailable,
        _ if error.kind == ApiErrorKind::Malformed => ErrorKind::Corrupt,
        _ => ErrorKind::Invalid,
    };
    match error.kind == ApiErrorKind::Untrusted {
        true => new(kind, format!("{server}: {error}; {ca_flag} takes that file")),
        false => new(kind, format!("{server}: {error}")),
    }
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

pub fn about(subject: &str, error: Error) -> Error {
    new(error.kind, format!("{subject}: {}", error.message))
}
