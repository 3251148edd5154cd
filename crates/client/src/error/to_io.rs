//! The conversion to the error of readers and writers.

use super::Error;
use model::{ErrorKind, Subject};
use std::io;
use transport::SecretError;

/// Keeps the error inside, where `io::Error::downcast` and `io::Error::get_ref` find it.
///
/// | Error | [`io::ErrorKind`] |
/// |---|---|
/// | `NoSuch…`, `NotFound` | `NotFound` |
/// | `Denied`, a credentials file that others can read | `PermissionDenied` |
/// | `AlreadyExists` | `AlreadyExists` |
/// | `Invalid`, `RangeNotSatisfiable`, a malformed credentials file | `InvalidInput` |
/// | `Corrupt`, `EtagMismatch`, `LengthMismatch` | `InvalidData` |
/// | `Exhausted` or `BelowQuorum` because volumes are full | `StorageFull` |
/// | any other `Exhausted` | `QuotaExceeded` |
/// | `Unavailable`, any other `BelowQuorum` | `ResourceBusy` |
/// | `DeadlineReached` | `TimedOut` |
/// | `Source`, `Destination`, an unreadable credentials file | that of the cause |
/// | `Indeterminate`, `Precondition`, `Conflict`, `Drained`, `Internal` | `Other` |
///
/// The kind is never `Interrupted` or `WouldBlock`, after which callers repeat a call without asking.
impl From<Error> for io::Error {
    fn from(error: Error) -> Self {
        Self::new(io_kind(&error), error)
    }
}

fn io_kind(error: &Error) -> io::ErrorKind {
    match error {
        Error::Source(cause)
        | Error::Destination(cause)
        | Error::Credentials(SecretError::Io { source: cause, .. }) => match cause.kind() {
            io::ErrorKind::Interrupted | io::ErrorKind::WouldBlock => io::ErrorKind::Other,
            kind => kind,
        },
        Error::DeadlineReached { .. } => io::ErrorKind::TimedOut,
        Error::EtagMismatch { .. } | Error::LengthMismatch { .. } => io::ErrorKind::InvalidData,
        Error::Exhausted(limit) if !matches!(limit.subject, Subject::Volume | Subject::Node) => {
            io::ErrorKind::QuotaExceeded
        }
        _ => match error.kind() {
            ErrorKind::Invalid => io::ErrorKind::InvalidInput,
            ErrorKind::Unauthenticated | ErrorKind::Denied => io::ErrorKind::PermissionDenied,
            ErrorKind::NotFound => io::ErrorKind::NotFound,
            ErrorKind::AlreadyExists => io::ErrorKind::AlreadyExists,
            ErrorKind::Exhausted => io::ErrorKind::StorageFull,
            ErrorKind::Unavailable => io::ErrorKind::ResourceBusy,
            ErrorKind::Corrupt => io::ErrorKind::InvalidData,
            ErrorKind::Indeterminate
            | ErrorKind::Precondition
            | ErrorKind::Conflict
            | ErrorKind::Drained
            | ErrorKind::Internal => io::ErrorKind::Other,
        },
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_kind_fits_and_the_error_is_kept() {
        let of = |kind, subject| Error::from(model::Error::new(kind, subject, "no"));
        let cases = [
            (of(ErrorKind::NotFound, Subject::Container), io::ErrorKind::NotFound),
            (of(ErrorKind::Unauthenticated, Subject::User), io::ErrorKind::PermissionDenied),
            (of(ErrorKind::Exhausted, Subject::Account), io::ErrorKind::QuotaExceeded),
            (of(ErrorKind::Exhausted, Subject::Volume), io::ErrorKind::StorageFull),
            (Error::corrupt("no"), io::ErrorKind::InvalidData),
            (Error::unavailable("no"), io::ErrorKind::ResourceBusy),
            (Error::indeterminate("no"), io::ErrorKind::Other),
            (Error::RangeNotSatisfiable { start: 1, size: 1 }, io::ErrorKind::InvalidInput),
            (Error::DeadlineReached { stage: "writing" }, io::ErrorKind::TimedOut),
            (Error::Source(io::ErrorKind::IsADirectory.into()), io::ErrorKind::IsADirectory),
            (Error::Destination(io::ErrorKind::Interrupted.into()), io::ErrorKind::Other),
        ];
        for (error, expected) in cases {
            let (kind, message) = (error.kind(), error.to_string());
            let converted = io::Error::from(error);
            assert_eq!((converted.kind(), converted.to_string()), (expected, message));
            assert_eq!(converted.downcast::<Error>().unwrap().kind(), kind);
        }
    }
}
