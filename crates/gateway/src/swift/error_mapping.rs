//! The mapping from errors to HTTP statuses.

use crate::{
    http::{body::BodyError, headers, path::InvalidPathName, query},
    objects::{
        address::FullObjectName, attributes::entry::DELETE_MARKER_TYPE, error,
        shared::level::NotReadyError,
    },
    swift::{
        error::{SwiftError, challenge},
        path::{SwiftAccount, SwiftTarget, invalid_utf8},
        versions,
    },
};
use client::{Error, ErrorKind};
use http::{HeaderName, HeaderValue, StatusCode, header};

/// 499, Swift's status for a client that disconnected while sending its body.
pub fn client_closed() -> StatusCode {
    StatusCode::from_u16(499).unwrap_or(StatusCode::BAD_REQUEST)
}

impl From<&BodyError> for SwiftError {
    fn from(error: &BodyError) -> Self {
        Self::new(match error {
            BodyError::Timeout => StatusCode::REQUEST_TIMEOUT,
            BodyError::Broken(_) => client_closed(),
            BodyError::TooLarge => StatusCode::PAYLOAD_TOO_LARGE,
        })
    }
}

fn location(full_name: &FullObjectName) -> String {
    SwiftTarget::of(full_name).url_path()
}

impl From<BodyError> for SwiftError {
    fn from(error: BodyError) -> Self {
        Self::from(&error)
    }
}

impl From<query::InvalidQueryText> for SwiftError {
    fn from(_: query::InvalidQueryText) -> Self {
        invalid_utf8()
    }
}

impl From<headers::InvalidHeaderText> for SwiftError {
    fn from(_: headers::InvalidHeaderText) -> Self {
        Self::bad_request("Metadata must be valid UTF-8")
    }
}

impl From<NotReadyError> for SwiftError {
    fn from(cause: NotReadyError) -> Self {
        Self::with_message(StatusCode::SERVICE_UNAVAILABLE, cause.to_string())
    }
}

impl From<InvalidPathName> for SwiftError {
    fn from(_: InvalidPathName) -> Self {
        invalid_utf8()
    }
}

impl From<error::Error> for SwiftError {
    fn from(error: error::Error) -> Self {
        use error::Error::*;
        let conflict = |text: String| Self::with_message(StatusCode::CONFLICT, text);
        let version = HeaderName::from_static(versions::VERSION_ID_HEADER);
        match error {
            Client(error) => Self::from(&*error),
            NotFound => Self::not_found(),
            DeleteMarker(marker) => Self::not_found()
                .header(header::CONTENT_TYPE, HeaderValue::from_static(DELETE_MARKER_TYPE))
                .text_header(version, &versions::format_id(marker)),
            Unauthenticated(account) => Self::new(StatusCode::UNAUTHORIZED).text_header(
                header::WWW_AUTHENTICATE,
                &challenge(&SwiftAccount::from_stored_name(&account).to_string()),
            ),
            Denied => Self::new(StatusCode::FORBIDDEN),
            Busy | TooDeep => Self::new(StatusCode::CONFLICT),
            // 503 rather than Swift's 498 (rate limited), because more clients retry a 503.
            SlowDown => {
                Self::with_message(StatusCode::SERVICE_UNAVAILABLE, format!("Slow down: {error}"))
                    .header(header::RETRY_AFTER, 1)
            }
            RateLimited => {
                Self::with_message(StatusCode::TOO_MANY_REQUESTS, format!("Slow down: {error}"))
                    .header(header::RETRY_AFTER, 1)
            }
            Changed | Unreadable(_) => conflict(error.to_string()),
            TooManyLinks(max) => {
                conflict(format!("Too many levels of symbolic links, maximum allowed is {max}"))
            }
            TargetMismatch { expected, found } => conflict(format!(
                "Object Etag '{found}' does not match X-Symlink-Target-Etag header '{expected}'"
            )),
            Target(full_name, error) => {
                Self::from(*error).text_header(header::CONTENT_LOCATION, &location(&full_name))
            }
            // The segment is not disclosed: the client may have no right to know that it exists.
            Segment(_, error) => match Self::from(*error) {
                failure if failure.status.is_server_error() => failure,
                _ => Self::new(StatusCode::CONFLICT),
            },
            SegmentListing(_, error) => Self::from(*error),
            NeedsKey => Self::with_message(StatusCode::FORBIDDEN, error.to_string()),
            KeyUnavailable(text) => Self::with_message(StatusCode::SERVICE_UNAVAILABLE, text),
            Interrupted | WrongMasterKey => {
                Self::with_message(StatusCode::INTERNAL_SERVER_ERROR, error.to_string())
            }
            ArchiveDenied(text) => Self::with_message(StatusCode::FORBIDDEN, text),
            NoArchive => Self::new(StatusCode::PRECONDITION_FAILED),
            ExpiryMismatch => {
                let text = "X-If-Delete-At and X-Delete-At do not match";
                Self::with_message(StatusCode::PRECONDITION_FAILED, text)
            }
        }
    }
}

impl From<Error> for SwiftError {
    fn from(error: Error) -> Self {
        Self::from(&error)
    }
}

impl From<&Error> for SwiftError {
    fn from(error: &Error) -> Self {
        if let Some(error) = error::gateway_cause(error) {
            return Self::from(error.clone());
        }
        if let Error::Source(source) = error {
            let reason = source.get_ref();
            let reason = reason.and_then(|inner| inner.downcast_ref::<BodyError>());
            return reason.map_or_else(|| Self::new(client_closed()), Self::from);
        }
        if let Some(model::ErrorCause::QuotaExceeded(excess)) = error.cause() {
            let figures = excess.as_ref().map(|it| format!(" The {it}.")).unwrap_or_default();
            let text = format!("Upload exceeds quota.{figures}");
            return Self::reported(StatusCode::PAYLOAD_TOO_LARGE, text);
        }
        if error.is(model::ErrorCause::Overloaded) {
            tracing::warn!(%error, "a request failed");
            let text = "Slow down: the store is overloaded. The change may have been made.";
            return Self::reported(StatusCode::SERVICE_UNAVAILABLE, text)
                .header(header::RETRY_AFTER, 1);
        }
        if error.kind() == ErrorKind::Indeterminate {
            tracing::warn!(%error, "a request failed with an unknown outcome");
            return Self::reported(StatusCode::SERVICE_UNAVAILABLE, error::UNKNOWN_OUTCOME);
        }
        let status = match error {
            Error::EtagMismatch { .. } => StatusCode::UNPROCESSABLE_ENTITY,
            Error::LengthMismatch { .. } => client_closed(),
            Error::RangeNotSatisfiable { .. } => StatusCode::RANGE_NOT_SATISFIABLE,
            Error::DeadlineReached { .. } => StatusCode::REQUEST_TIMEOUT,
            Error::Drained(_) => StatusCode::GONE,
            error => match error.kind() {
                ErrorKind::Invalid => StatusCode::BAD_REQUEST,
                ErrorKind::Unauthenticated => StatusCode::UNAUTHORIZED,
                ErrorKind::Denied => StatusCode::FORBIDDEN,
                ErrorKind::NotFound | ErrorKind::Drained => StatusCode::NOT_FOUND,
                ErrorKind::AlreadyExists | ErrorKind::Precondition => {
                    StatusCode::PRECONDITION_FAILED
                }
                ErrorKind::Conflict => StatusCode::CONFLICT,
                ErrorKind::Exhausted => StatusCode::INSUFFICIENT_STORAGE,
                ErrorKind::Unavailable | ErrorKind::Indeterminate => {
                    StatusCode::SERVICE_UNAVAILABLE
                }
                ErrorKind::Corrupt | ErrorKind::Internal => StatusCode::INTERNAL_SERVER_ERROR,
            },
        };
        match status.is_server_error() {
            true => {
                // Internal errors are only logged, since they contain addresses.
                tracing::warn!(%error, %status, "a request failed");
                Self::new(status)
            }
            // A failed precondition must not disclose the object's versions.
            false if status == StatusCode::NOT_FOUND || error.kind() == ErrorKind::Precondition => {
                Self::new(status)
            }
            false => Self::with_message(status, error.to_string()),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_unknown_outcome_says_that_the_change_may_have_been_made_also_in_bulk_reports() {
        let failure = |kind| model::Error::new(kind, model::Subject::Request, "no response");
        let overload = model::rejection::overloaded(ErrorKind::Indeterminate, "no response");
        for cause in [failure(ErrorKind::Indeterminate), overload] {
            let error = SwiftError::from(Error::from(cause));
            assert!(error.text().contains("change may have been made"), "{error}");
            assert_eq!(error.report_entry(), format!("503 Service Unavailable: {}", error.text()));
        }
        let certain = SwiftError::from(Error::from(failure(ErrorKind::Unavailable)));
        assert_eq!(certain.report_entry(), "503 Service Unavailable");
    }

    #[test]
    fn overload_asks_the_client_to_retry() {
        let timeout = model::rejection::overloaded(ErrorKind::Indeterminate, "no response");
        let error = SwiftError::from(Error::from(timeout));
        assert_eq!(error.status, StatusCode::SERVICE_UNAVAILABLE);
        assert!(error.headers.contains(&(header::RETRY_AFTER, HeaderValue::from(1))));
    }
}
