//! Maps the errors of the client library and of object operations to S3 errors.

use crate::{
    http::body::BodyError,
    objects::{audit_trail::outcome_of, error, shared::level::NotReadyError},
};
use audit::Outcome;
use client::{Error, ErrorKind, types::Subject};
use http::{HeaderMap, Response};
use s3::{
    Code,
    xml::{XmlWriter, lossy},
};

/// The message of the only `SlowDown` after which a request may have been applied.
const OVERLOADED: &str =
    "Please reduce your request rate: the store is overloaded. The change may have been made.";

/// The precondition headers of writes and deletes.
const CONDITIONS: [&str; 5] = [
    "If-Match",
    "If-None-Match",
    "x-amz-if-match-initiated-time",
    "x-amz-if-match-last-modified-time",
    "x-amz-if-match-size",
];

/// An S3 error. Every failure in the gateway converts into one.
#[derive(Debug, Clone)]
pub struct S3Error(pub s3::Error);

/// A result with an S3 error.
pub type Result<T, E = S3Error> = std::result::Result<T, E>;

/// The result of a handler.
pub type S3Result = Result<Response<transport::Body>>;

impl S3Error {
    /// There is no such bucket.
    pub fn no_bucket() -> Self {
        Self(Code::NoSuchBucket.because("The specified bucket does not exist."))
    }

    /// There is no such object.
    pub fn no_key() -> Self {
        Self(Code::NoSuchKey.because("The specified key does not exist."))
    }

    /// There is no such upload.
    pub fn no_upload() -> Self {
        let text = "The specified upload does not exist. It may have been aborted or completed.";
        Self(Code::NoSuchUpload.because(text))
    }

    /// A condition of the request does not hold.
    pub fn precondition() -> Self {
        let text = "At least one of the pre-conditions you specified did not hold.";
        Self(Code::PreconditionFailed.because(text))
    }

    /// The condition in this header does not hold.
    pub fn precondition_of(header: &str) -> Self {
        Self(Self::precondition().0.detail("Condition", header))
    }

    /// Adds the header of the failed precondition to the error, if the request has only one.
    pub fn with_failed_condition(self, request: &HeaderMap) -> Self {
        if self.0.code != Code::PreconditionFailed || !self.0.details.is_empty() {
            return self;
        }
        let mut sent = CONDITIONS.into_iter().filter(|name| request.contains_key(*name));
        match (sent.next(), sent.next()) {
            (Some(header), None) => Self::precondition_of(header),
            _ => self,
        }
    }

    /// Whether a limit has rejected the request before it changed anything.
    pub fn is_throttled(&self) -> bool {
        self.0.code == Code::SlowDown && self.0.cause != Some(s3::ErrorCause::Overloaded)
    }

    /// The outcome for the audit log.
    pub fn outcome(&self) -> Outcome {
        if self.is_throttled() { Outcome::Denied } else { outcome_of(self.0.code.status()) }
    }

    /// The XML body of the error response.
    pub fn to_xml(&self, request_id: &str) -> String {
        // Messages quote the request and clients print them, so control characters are replaced.
        let printable =
            |text: &str| lossy(text).replace(|c: char| c.is_control() && c != '\n', "\u{fffd}");
        let mut xml = XmlWriter::bare("Error");
        xml.text("Code", self.0.code.name()).text("Message", printable(&self.0.message));
        for (element, text) in &self.0.details {
            xml.text(element, printable(text));
        }
        xml.text("RequestId", request_id);
        xml.finish()
    }
}

impl From<s3::Error> for S3Error {
    fn from(error: s3::Error) -> Self {
        Self(error)
    }
}

impl From<NotReadyError> for S3Error {
    fn from(cause: NotReadyError) -> Self {
        Self(Code::ServiceUnavailable.because(cause.to_string()))
    }
}

impl From<BodyError> for S3Error {
    fn from(error: BodyError) -> Self {
        let code = match error {
            BodyError::Timeout => Code::RequestTimeout,
            BodyError::Broken(_) => Code::IncompleteBody,
            BodyError::TooLarge => Code::MaxMessageLengthExceeded,
        };
        Self(code.because(error.to_string()))
    }
}

impl From<error::Error> for S3Error {
    fn from(error: error::Error) -> Self {
        use error::Error::*;
        Self(match error {
            Client(error) => return Self::from(&*error),
            NotFound => return Self::no_key(),
            ExpiryMismatch => return Self::precondition(),
            Target(_, error) => return Self::from(*error),
            DeleteMarker(id) => Code::MethodNotAllowed
                .because("The specified version is a delete marker.")
                .header("x-amz-delete-marker", true)
                .header("x-amz-version-id", s3::version::text(id)),
            Unauthenticated(_) | Denied => Code::AccessDenied.because("Access Denied"),
            Busy => Code::OperationAborted
                .because("The object is being changed concurrently. Try again."),
            SlowDown => Code::SlowDown
                .because("Please reduce your request rate: too many transfers are under way."),
            RateLimited => {
                Code::SlowDown.because(format!("Please reduce your request rate: {error}."))
            }
            // The segment is not disclosed: the client may have no right to know that it exists.
            Segment(_, error) | SegmentListing(_, error) => match Self::from(*error).0 {
                inner if inner.code.status().is_server_error() => inner,
                inner if inner.code == Code::AccessDenied => inner,
                _ => Code::InvalidObjectState.because(
                    "The object is a Swift large object, and one of its segments is missing \
                     or has changed.",
                ),
            },
            Changed | Unreadable(_) | TooDeep | TooManyLinks(_) | TargetMismatch { .. } => {
                Code::InvalidObjectState.because(format!("The object cannot be read: {error}."))
            }
            NeedsKey => Code::InvalidRequest.because(
                "The object is encrypted with a customer-provided key (SSE-C). Send that \
                 key.",
            ),
            KeyUnavailable(text) => Code::ServiceUnavailable.because(text),
            Interrupted | WrongMasterKey => Code::InternalError.because(error.to_string()),
            ArchiveDenied(text) => Code::AccessDenied.because(text),
            NoArchive => Code::InvalidBucketState
                .because("The bucket's Swift archive for older versions does not exist."),
        })
    }
}

impl From<Error> for S3Error {
    fn from(error: Error) -> Self {
        Self::from(&error)
    }
}

impl From<&Error> for S3Error {
    fn from(error: &Error) -> Self {
        if let Some(cause) = error::gateway_cause(error) {
            return Self::from(cause.clone());
        }
        let code = match error {
            Error::Source(source) => {
                match source.get_ref().and_then(|inner| inner.downcast_ref()) {
                    Some(failure) => return Self(s3::Error::clone(failure)),
                    None => Code::IncompleteBody,
                }
            }
            Error::NoSuchAccount(_) | Error::NoSuchContainer(_) => return Self::no_bucket(),
            Error::NoSuchObject(_) => return Self::no_key(),
            Error::NoSuchUpload(_) => return Self::no_upload(),
            Error::EtagMismatch { .. } => Code::BadDigest,
            Error::LengthMismatch { .. } => Code::IncompleteBody,
            Error::RangeNotSatisfiable { .. } => Code::InvalidRange,
            Error::DeadlineReached { .. } => Code::RequestTimeout,
            Error::Conflict(_) if error.is_frozen() || error.replica_refusal().is_some() => {
                Code::InvalidBucketState
            }
            _ => match error.kind() {
                ErrorKind::Invalid | ErrorKind::NotFound => Code::InvalidRequest,
                ErrorKind::Unauthenticated | ErrorKind::Denied => Code::AccessDenied,
                ErrorKind::Drained => Code::InvalidObjectState,
                ErrorKind::AlreadyExists | ErrorKind::Precondition => return Self::precondition(),
                ErrorKind::Conflict => Code::OperationAborted,
                ErrorKind::Exhausted => return capacity_error(error),
                ErrorKind::Unavailable
                | ErrorKind::Indeterminate
                | ErrorKind::Corrupt
                | ErrorKind::Internal => return server_error(error),
            },
        };
        Self(code.because(error.to_string()))
    }
}

/// Maps a capacity or quota error. Not to 503: SDKs would send the body again.
fn capacity_error(error: &Error) -> S3Error {
    if let Some(model::ErrorCause::QuotaExceeded(excess)) = error.cause() {
        let figures = excess.as_ref().map(|excess| format!(": {excess}")).unwrap_or_default();
        return Code::QuotaExceeded.because(format!("The upload exceeds a quota{figures}.")).into();
    }
    tracing::warn!(%error, "a request was rejected for lack of space or quota");
    S3Error(match error {
        Error::Exhausted(cause)
            if !matches!(cause.subject, Subject::Chunk | Subject::Volume | Subject::Node) =>
        {
            Code::QuotaExceeded.because(
                "The request exceeds a quota or a limit. The gateway's log has the details.",
            )
        }
        _ if error.is(model::ErrorCause::DeletesRefused) => {
            Code::InsufficientCapacity.because(
                "The disk of the store's metadata is so full that even deletes fail. Ask the operator to \
                 remove other files or snapshots from it: see `cairn cluster status`.",
            )
        }
        _ => Code::InsufficientCapacity.because(
            "The store is full. Delete objects, or ask the operator: see `cairn cluster status`.",
        ),
    })
}

/// Maps a server-side failure. Its message is only logged, because it contains addresses.
fn server_error(error: &Error) -> S3Error {
    tracing::warn!(%error, "a request failed");
    if error.is(model::ErrorCause::Overloaded) {
        return S3Error(Code::SlowDown.because(OVERLOADED).with_cause(s3::ErrorCause::Overloaded));
    }
    S3Error(match error.kind() {
        ErrorKind::Indeterminate => Code::ServiceUnavailable.because(error::UNKNOWN_OUTCOME),
        ErrorKind::Unavailable => {
            Code::ServiceUnavailable.because("The store is temporarily unavailable. Try again.")
        }
        _ => Code::InternalError.because("Internal error. The gateway's log has the cause."),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn overload_is_a_slow_down_that_promises_no_outcome() {
        let timeout = model::rejection::overloaded(ErrorKind::Indeterminate, "no response");
        let error = S3Error::from(Error::from(timeout));
        assert_eq!((error.0.code, error.is_throttled()), (Code::SlowDown, false));
    }

    #[test]
    fn an_unknown_outcome_says_that_the_change_may_have_been_made() {
        let silence = model::Error::new(ErrorKind::Indeterminate, Subject::Request, "10.0.0.1");
        for cause in [silence, model::rejection::overloaded(ErrorKind::Indeterminate, "10.0.0.1")] {
            let S3Error(error) = S3Error::from(Error::from(cause));
            assert!(error.message.contains("change may have been made"), "{}", error.message);
            assert!(!error.message.contains("10.0.0.1"), "{}", error.message);
        }
    }

    #[test]
    fn a_refused_delete_is_not_told_to_delete_objects() {
        let full = model::Error::new(ErrorKind::Exhausted, Subject::Node, "node 1 is full");
        let error = Error::Exhausted(full.with_cause(model::ErrorCause::DeletesRefused));
        let S3Error(error) = S3Error::from(error);
        assert_eq!(error.code, Code::InsufficientCapacity);
        assert!(error.message.contains("even deletes fail"), "{}", error.message);
    }

    #[test]
    fn full_store_is_not_reported_as_a_quota() {
        let status = |subject| {
            let error = Error::Exhausted(model::Error::new(ErrorKind::Exhausted, subject, "no"));
            S3Error::from(error).0.code.status().as_u16()
        };
        let subjects = [Subject::Volume, Subject::Node, Subject::Container];
        assert_eq!(subjects.map(status), [507, 507, 403]);
    }
}
