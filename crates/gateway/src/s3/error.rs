//! The one table from failures of the store to S3's refusals.

use crate::{
    http::body::BodyError,
    objects::{error, level::NotReady},
};
use client::{Error, ErrorKind};
use http::Response;
use s3::{Code, xml::Writer};

/// A refusal in S3's words. Every failure in the gateway converts into one.
#[derive(Debug, Clone)]
pub struct Refusal(pub s3::Error);

/// The outcome of a step of a handler.
pub type Result<T, E = Refusal> = std::result::Result<T, E>;

/// The outcome of a handler.
pub type Outcome = Result<Response<transport::Body>>;

impl Refusal {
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

    /// The body of the answer.
    pub fn document(&self, request_id: &str) -> String {
        // Messages quote requests, and parsers refuse most control characters even as references.
        let plain = |text: &str| text.replace(|c: char| c.is_control() && c != '\n', "\u{fffd}");
        let mut xml = Writer::bare("Error");
        xml.text("Code", self.0.code.name()).text("Message", plain(&self.0.message));
        for (element, text) in &self.0.details {
            xml.text(element, plain(text));
        }
        xml.text("RequestId", request_id);
        xml.finish()
    }
}

impl From<s3::Error> for Refusal {
    fn from(error: s3::Error) -> Self {
        Self(error)
    }
}

impl From<NotReady> for Refusal {
    fn from(why: NotReady) -> Self {
        Self(Code::ServiceUnavailable.because(why.to_string()))
    }
}

impl From<BodyError> for Refusal {
    fn from(error: BodyError) -> Self {
        let code = match error {
            BodyError::Timeout => Code::RequestTimeout,
            BodyError::Broken(_) => Code::IncompleteBody,
            BodyError::TooLarge => Code::MaxMessageLengthExceeded,
        };
        Self(code.because(error.to_string()))
    }
}

impl From<error::Error> for Refusal {
    fn from(error: error::Error) -> Self {
        use error::Error::*;
        Self(match error {
            Store(error) => return Self::from(&*error),
            Absent => return Self::no_key(),
            ExpiresOtherwise => return Self::precondition(),
            Target(_, error) => return Self::from(*error),
            Deleted(id) => Code::MethodNotAllowed
                .because("The specified version is a delete marker.")
                .header("x-amz-delete-marker", true)
                .header("x-amz-version-id", s3::version::text(id)),
            Unauthenticated(_) | Denied => Code::AccessDenied.because("Access Denied"),
            Busy => Code::OperationAborted.because("Others change the object too. Try again."),
            // Clients do not learn which segment: they may have no right to know of it.
            Segment(_, error) | Segments(_, error) => match Self::from(*error).0 {
                inner if inner.code.status().is_server_error() => inner,
                inner if inner.code == Code::AccessDenied => inner,
                _ => Code::InvalidObjectState
                    .because("The object is a large object of Swift that lacks a segment."),
            },
            Changed | Unreadable(_) | TooDeep | TooManyLinks(_) | OtherTarget { .. } => {
                Code::InvalidObjectState.because(format!("The object cannot be read: {error}."))
            }
            NeedsKey => Code::InvalidRequest
                .because("The object is encrypted with a customer's key. Send that key."),
            Interrupted | WrongSeal => Code::InternalError.because(error.to_string()),
            QuotaExceeded => Code::QuotaExceeded.because("The upload exceeds a quota."),
            NoArchive => Code::InvalidBucketState
                .because("The container that Swift names for older versions does not exist."),
        })
    }
}

impl From<Error> for Refusal {
    fn from(error: Error) -> Self {
        Self::from(&error)
    }
}

impl From<&Error> for Refusal {
    fn from(error: &Error) -> Self {
        if let Some(behind) = error::behind(error) {
            return Self::from(behind.clone());
        }
        let code = match error {
            Error::Source(source) => match source.get_ref().and_then(|it| it.downcast_ref()) {
                Some(refusal) => return Self(s3::Error::clone(refusal)),
                None => Code::IncompleteBody,
            },
            Error::NoSuchAccount(_) | Error::NoSuchContainer(_) => return Self::no_bucket(),
            Error::NoSuchObject(_) => return Self::no_key(),
            Error::NoSuchUpload(_) => return Self::no_upload(),
            Error::EtagMismatch { .. } => Code::BadDigest,
            Error::LengthMismatch { .. } => Code::IncompleteBody,
            Error::RangeNotSatisfiable { .. } => Code::InvalidRange,
            Error::DeadlineReached { .. } => Code::RequestTimeout,
            Error::Conflict(_) if error.is_frozen() => Code::InvalidBucketState,
            _ => match error.kind() {
                ErrorKind::Invalid | ErrorKind::NotFound => Code::InvalidRequest,
                ErrorKind::Unauthenticated | ErrorKind::Denied => Code::AccessDenied,
                ErrorKind::Drained => Code::InvalidObjectState,
                ErrorKind::AlreadyExists | ErrorKind::Precondition => return Self::precondition(),
                ErrorKind::Conflict => Code::OperationAborted,
                ErrorKind::Exhausted => return exhausted(error),
                ErrorKind::Unavailable
                | ErrorKind::Indeterminate
                | ErrorKind::Corrupt
                | ErrorKind::Internal => return failed(error),
            },
        };
        Self(code.because(error.to_string()))
    }
}

/// Not 503: SDKs would send the body again.
fn exhausted(error: &Error) -> Refusal {
    tracing::warn!(%error, "a request found no room");
    let text = "A quota or the space of the store is used up. Delete objects, or ask the operator.";
    Refusal(Code::QuotaExceeded.because(text))
}

/// The words of such errors are for the log alone: they name addresses.
fn failed(error: &Error) -> Refusal {
    tracing::warn!(%error, "a request failed");
    Refusal(match error.kind() {
        ErrorKind::Indeterminate => Code::ServiceUnavailable
            .because("It is not known whether this was done. Look before you try again."),
        ErrorKind::Unavailable => {
            Code::ServiceUnavailable.because("The store cannot do this now. Try again.")
        }
        _ => Code::InternalError.because("The store failed. The gateway's log has the cause."),
    })
}
