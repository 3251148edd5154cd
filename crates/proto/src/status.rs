//! Conversions between errors and gRPC statuses.

use crate::{LEVEL_HEADER, v1};
use model::{Error, ErrorCause, ErrorKind, Subject};
use std::{io, iter::successors};
use tonic::{Code, Status, metadata::MetadataValue};

/// Trailer with the kind of an error.
const KIND: &str = "x-cairn-kind";
/// Trailer with the subject of an error.
const SUBJECT: &str = "x-cairn-subject";
/// Trailer with the cause of an error.
const CAUSE: &str = "x-cairn-cause-bin";
/// Trailer with the address of the leader, at which the caller should retry.
pub const LEADER: &str = "x-cairn-leader";

fn code(kind: ErrorKind) -> Code {
    match kind {
        ErrorKind::Invalid => Code::InvalidArgument,
        ErrorKind::Unauthenticated => Code::Unauthenticated,
        ErrorKind::Denied => Code::PermissionDenied,
        ErrorKind::NotFound => Code::NotFound,
        ErrorKind::AlreadyExists => Code::AlreadyExists,
        ErrorKind::Precondition => Code::FailedPrecondition,
        ErrorKind::Conflict => Code::Aborted,
        ErrorKind::Exhausted => Code::ResourceExhausted,
        ErrorKind::Unavailable => Code::Unavailable,
        ErrorKind::Indeterminate => Code::Unknown,
        ErrorKind::Corrupt => Code::DataLoss,
        ErrorKind::Internal => Code::Internal,
        ErrorKind::Drained => Code::FailedPrecondition,
    }
}

/// The numbers of an error's kind and subject.
fn numbers(error: &Error) -> (usize, usize) {
    let kind = ErrorKind::ALL.iter().position(|k| *k == error.kind).map_or(0, |at| at + 1);
    let subject = Subject::ALL.iter().position(|s| *s == error.subject).unwrap_or(0);
    (kind, subject)
}

/// Decodes the wire number of an error kind.
fn kind_of(number: usize) -> Option<ErrorKind> {
    ErrorKind::ALL.get(number.checked_sub(1)?).copied()
}

/// The gRPC status for an error.
pub fn to_status(error: &Error) -> Status {
    let mut status = Status::new(code(error.kind), error.message.clone());
    let number = |n: usize| MetadataValue::from(n as u64);
    let (kind, subject) = numbers(error);
    status.metadata_mut().insert(KIND, number(kind));
    status.metadata_mut().insert(SUBJECT, number(subject));
    let cause = MetadataValue::from_bytes(error.encode_cause().as_bytes());
    status.metadata_mut().insert_bin(CAUSE, cause);
    status.metadata_mut().insert(LEVEL_HEADER, model::level::HIGHEST.into());
    status
}

impl From<Error> for v1::Failure {
    fn from(error: Error) -> Self {
        let (kind, subject) = numbers(&error);
        let cause = Some(error.encode_cause());
        Self { kind: kind as u32, subject: subject as u32, message: error.message, cause }
    }
}

impl From<v1::Failure> for Error {
    fn from(m: v1::Failure) -> Self {
        let subject = Subject::ALL.get(m.subject as usize).copied();
        // An unknown kind from a later release is still an error.
        let kind = kind_of(m.kind as usize).unwrap_or(ErrorKind::Internal);
        let error = Self::new(kind, subject.unwrap_or(Subject::Request), m.message);
        error.with_encoded_cause(m.cause.as_deref().map(str::as_bytes))
    }
}

/// The error that a status represents. A status that did not come from a Cairn server (a broken connection,
/// a timeout) leaves the outcome unknown, so it is *indeterminate*. Only the caller can know that the
/// request was never sent.
pub fn from_status(status: &Status) -> Error {
    let number = |key| -> Option<usize> { status.metadata().get(key)?.to_str().ok()?.parse().ok() };
    let kind = number(KIND).and_then(kind_of);
    let subject = number(SUBJECT).and_then(|n| Subject::ALL.get(n)).copied();
    let error = Error::new(
        kind.unwrap_or(match status.code() {
            Code::Unauthenticated => ErrorKind::Unauthenticated,
            Code::PermissionDenied => ErrorKind::Denied,
            Code::InvalidArgument | Code::OutOfRange => ErrorKind::Invalid,
            Code::Unimplemented => ErrorKind::Internal,
            _ => ErrorKind::Indeterminate,
        }),
        subject.unwrap_or(Subject::Request),
        status.message(),
    );
    if kind.is_none() {
        return Error { cause: local_cause(status), ..error };
    }
    let cause = status.metadata().get_bin(CAUSE).and_then(|value| value.to_bytes().ok());
    error.with_encoded_cause(cause.as_deref())
}

/// The cause for which this process has given up the connection.
fn local_cause(status: &Status) -> Option<ErrorCause> {
    let mut sources = successors(std::error::Error::source(status), |error| error.source());
    let failure = sources.find_map(|error| error.downcast_ref::<io::Error>())?;
    failure.get_ref()?.downcast_ref::<Error>()?.cause.clone()
}

/// The leader's address in a status, if it has one.
pub fn leader_of(status: &Status) -> Option<&str> {
    status.metadata().get(LEADER)?.to_str().ok()
}

/// The highest feature level that the sender of a status supports; `None` if the sender is not a Cairn server.
pub fn level_of(status: &Status) -> Option<u32> {
    match status.metadata().get(LEVEL_HEADER) {
        Some(level) => level.to_str().ok()?.parse().ok(),
        None => status.metadata().contains_key(KIND).then_some(1),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_kind_and_subject_round_trips() {
        for kind in ErrorKind::ALL {
            for subject in Subject::ALL {
                let error = Error::new(kind, subject, "what, where, what to do");
                assert_eq!(from_status(&to_status(&error)), error);
                assert_eq!(Error::from(v1::Failure::from(error.clone())), error);
            }
        }
    }

    #[test]
    fn a_cause_travels_whatever_the_message_says() {
        let error =
            Error::unavailable("reworded").with_cause(ErrorCause::LoginThrottled { seconds: 3 });
        assert_eq!(from_status(&to_status(&error)), error);
        assert_eq!(Error::from(v1::Failure::from(error.clone())), error);
    }

    #[test]
    fn the_previous_release_sends_only_a_text() {
        let error = model::rejection::node_needs_level(15);
        let mut status = to_status(&error);
        status.metadata_mut().remove_bin(CAUSE);
        assert_eq!(from_status(&status), error);
        assert_eq!(Error::from(v1::Failure { cause: None, ..error.clone().into() }), error);
    }

    #[test]
    fn a_broken_connection_is_indeterminate() {
        let error = from_status(&Status::unavailable("connection reset"));
        assert_eq!(error.kind, ErrorKind::Indeterminate);
    }
}
