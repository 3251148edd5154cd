//! The one table from what went wrong to statuses.

use crate::{
    http::{body::BodyError, headers, path::NoName, query},
    objects::{entry::DELETED, error, level::NotReady, place::Names},
    swift::{
        path::{Account, Target, invalid_utf8},
        refusal::{Refusal, challenge},
        versions,
    },
};
use client::{Error, ErrorKind};
use http::{HeaderName, HeaderValue, StatusCode, header};

/// 499, which Swift gives where the client went away in the middle of its body.
pub fn client_closed() -> StatusCode {
    StatusCode::from_u16(499).unwrap_or(StatusCode::BAD_REQUEST)
}

impl From<&BodyError> for Refusal {
    fn from(error: &BodyError) -> Self {
        Self::new(match error {
            BodyError::Timeout => StatusCode::REQUEST_TIMEOUT,
            BodyError::Broken(_) => client_closed(),
            BodyError::TooLarge => StatusCode::PAYLOAD_TOO_LARGE,
        })
    }
}

fn location(names: &Names) -> String {
    Target::of(names).url_path()
}

impl From<BodyError> for Refusal {
    fn from(error: BodyError) -> Self {
        Self::from(&error)
    }
}

impl From<query::NotUtf8> for Refusal {
    fn from(_: query::NotUtf8) -> Self {
        invalid_utf8()
    }
}

impl From<headers::NotUtf8> for Refusal {
    fn from(_: headers::NotUtf8) -> Self {
        Self::bad("Metadata must be valid UTF-8")
    }
}

impl From<NotReady> for Refusal {
    fn from(why: NotReady) -> Self {
        Self::says(StatusCode::SERVICE_UNAVAILABLE, why.to_string())
    }
}

impl From<NoName> for Refusal {
    fn from(_: NoName) -> Self {
        invalid_utf8()
    }
}

impl From<error::Error> for Refusal {
    fn from(error: error::Error) -> Self {
        use error::Error::*;
        let conflict = |text: String| Self::says(StatusCode::CONFLICT, text);
        let version = HeaderName::from_static(versions::ID);
        match error {
            Store(error) => Self::from(&*error),
            Absent => Self::not_found(),
            Deleted(marker) => Self::not_found()
                .header(header::CONTENT_TYPE, HeaderValue::from_static(DELETED))
                .with(version, &versions::id(marker)),
            Unauthenticated(account) => Self::new(StatusCode::UNAUTHORIZED)
                .with(header::WWW_AUTHENTICATE, &challenge(&Account::named(&account).to_string())),
            Denied => Self::new(StatusCode::FORBIDDEN),
            Busy | TooDeep => Self::new(StatusCode::CONFLICT),
            Changed | Unreadable(_) => conflict(error.to_string()),
            TooManyLinks(most) => {
                conflict(format!("Too many levels of symbolic links, maximum allowed is {most}"))
            }
            OtherTarget { expected, found } => conflict(format!(
                "Object Etag '{found}' does not match X-Symlink-Target-Etag header '{expected}'"
            )),
            Target(names, error) => {
                Self::from(*error).with(header::CONTENT_LOCATION, &location(&names))
            }
            // Clients do not learn which segment: they may have no right to know what there is.
            Segment(_, error) => match Self::from(*error) {
                refusal if refusal.status.is_server_error() => refusal,
                _ => Self::new(StatusCode::CONFLICT),
            },
            Segments(_, error) => Self::from(*error),
            NeedsKey => Self::says(StatusCode::FORBIDDEN, error.to_string()),
            Interrupted | WrongSeal => {
                Self::says(StatusCode::INTERNAL_SERVER_ERROR, error.to_string())
            }
            QuotaExceeded => Self::says(StatusCode::PAYLOAD_TOO_LARGE, "Upload exceeds quota."),
            NoArchive => Self::new(StatusCode::PRECONDITION_FAILED),
            ExpiresOtherwise => {
                let text = "X-If-Delete-At and X-Delete-At do not match";
                Self::says(StatusCode::PRECONDITION_FAILED, text)
            }
        }
    }
}

impl From<Error> for Refusal {
    fn from(error: Error) -> Self {
        Self::from(&error)
    }
}

impl From<&Error> for Refusal {
    fn from(error: &Error) -> Self {
        if let Error::Source(source) = error {
            // The source of a copy could not be read.
            if let Some(error) = error::behind(error) {
                return Self::from(error.clone());
            }
            let reason = source.get_ref();
            let reason = reason.and_then(|inner| inner.downcast_ref::<BodyError>());
            return reason.map_or_else(|| Self::new(client_closed()), Self::from);
        }
        if error.kind() == ErrorKind::Indeterminate {
            tracing::warn!(%error, "the outcome of a request is not known");
            let text = "It is not known whether this was done. Look before you try again.";
            return Self::says(StatusCode::SERVICE_UNAVAILABLE, text);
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
                // Internal errors are for the log alone: they name addresses.
                tracing::warn!(%error, %status, "a request failed");
                Self::new(status)
            }
            // Nor are its versions anybody's business who asked for a condition.
            false if status == StatusCode::NOT_FOUND || error.kind() == ErrorKind::Precondition => {
                Self::new(status)
            }
            false => Self::says(status, error.to_string()),
        }
    }
}
