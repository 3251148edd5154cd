//! Maps errors to a kind, a message and an exit code.

use model::{ErrorCause, ErrorKind};
use operate::failure::AdvisedError;
pub use operate::{
    failure::{UsageError, chain},
    usage,
};
use serde::Serialize;
use std::fmt;
use transport::SecretError;

/// The exit codes. Scripts rely on the numbers.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Exit {
    /// Success.
    Ok = 0,
    /// The operation failed.
    Failure = 1,
    /// The request is invalid.
    Usage = 2,
    /// The cluster, or too much of it, does not respond.
    Unreachable = 3,
    /// The caller lacks the permission.
    Denied = 4,
    /// The resource does not exist.
    NotFound = 5,
    /// The resource already exists, or a precondition failed.
    Conflict = 6,
    /// A signal interrupted the command.
    Interrupted = 130,
}

impl Exit {
    /// Maps an error kind to its exit code.
    fn of(kind: ErrorKind) -> Self {
        match kind {
            ErrorKind::Invalid => Self::Usage,
            ErrorKind::Unauthenticated | ErrorKind::Denied => Self::Denied,
            ErrorKind::NotFound => Self::NotFound,
            ErrorKind::AlreadyExists
            | ErrorKind::Precondition
            | ErrorKind::Conflict
            | ErrorKind::Drained => Self::Conflict,
            ErrorKind::Unavailable => Self::Unreachable,
            ErrorKind::Exhausted
            | ErrorKind::Indeterminate
            | ErrorKind::Corrupt
            | ErrorKind::Internal => Self::Failure,
        }
    }
}

impl From<Exit> for std::process::ExitCode {
    fn from(exit: Exit) -> Self {
        Self::from(exit as u8)
    }
}

/// The failure of several items, with a line for each.
#[derive(Debug)]
pub struct BatchError(pub String);

impl fmt::Display for BatchError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

impl std::error::Error for BatchError {}

/// A refusal that needs several lines to say how to go on.
#[derive(Debug)]
pub struct RefusalError {
    pub kind: Option<ErrorKind>,
    pub text: String,
}

impl fmt::Display for RefusalError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.text)
    }
}

impl std::error::Error for RefusalError {}

/// A command gets no cluster map, and leaves the explanation to `cairn cluster status`.
#[derive(Debug)]
pub struct OutageError(pub client::Error);

impl fmt::Display for OutageError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}; `cairn cluster status` says why, and what to do", self.0)
    }
}

impl std::error::Error for OutageError {}

/// The command was interrupted by the named signal.
#[derive(Debug)]
pub struct InterruptedError(pub &'static str);

impl fmt::Display for InterruptedError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "interrupted by {}", self.0)
    }
}

impl std::error::Error for InterruptedError {}

/// An error as it is printed, with its exit code.
#[derive(Debug, PartialEq, Eq, Serialize)]
pub struct ErrorReport {
    /// The error's kind: the name of an [`ErrorKind`], `mismatch` for data with the wrong ETag or length, `range` for a
    /// range beyond the end of an object, `failure` for a local error, or `interrupted`.
    pub kind: &'static str,
    /// What failed, where, and why.
    pub message: String,
    /// Whether line breaks in the message are printed. Otherwise they may come from a stored name, and are escaped.
    #[serde(skip)]
    pub has_lines: bool,
    #[serde(skip)]
    exit: Exit,
}

impl ErrorReport {
    /// An invalid command line.
    pub fn usage(message: String) -> Self {
        Self { kind: ErrorKind::Invalid.as_str(), message, has_lines: true, exit: Exit::Usage }
    }

    /// The exit code.
    pub fn exit(&self) -> Exit {
        self.exit
    }
}

/// The message of one of an error's causes. The library's advice after a wrong password is for programs.
fn message_of(cause: &(dyn std::error::Error + 'static)) -> String {
    if let Some(error) = cause.downcast_ref::<AdvisedError>() {
        return format!("{error}: {}", error.advice);
    }
    if !is_rejected_login(cause) {
        return cause.to_string();
    }
    format!(
        "{}; check the credentials file. If its password was changed, put the new one into its \
         field `key`. If that is lost, or a restore went back to before its user existed, \
         create another user with `cairn user create USER --role ROLE \
         --secret-file SECRET_FILE --meta HOST:PORT --out FILE`",
        model::rejection::wrong_password()
    )
}

/// Whether the store has rejected a login for its password, and not for a suspension or for too many attempts.
pub fn is_rejected_login(cause: &(dyn std::error::Error + 'static)) -> bool {
    has_cause(cause, ErrorCause::WrongPassword)
}

/// Whether an error is the library's, and has this cause.
pub fn has_cause(error: &(dyn std::error::Error + 'static), cause: ErrorCause) -> bool {
    error.downcast_ref::<client::Error>().is_some_and(|error| error.is(cause))
}

impl From<anyhow::Error> for ErrorReport {
    fn from(error: anyhow::Error) -> Self {
        let message = Vec::from_iter(error.chain().map(message_of)).join(": ");
        let (kind, exit) = if error.is::<InterruptedError>() {
            ("interrupted", Exit::Interrupted)
        } else if let Some(kind) = error.chain().find_map(data_error_kind) {
            (kind, Exit::Failure)
        } else {
            match error.chain().find_map(kind_of) {
                Some(kind) => (kind.as_str(), Exit::of(kind)),
                None => ("failure", Exit::Failure),
            }
        };
        let has_lines = error.chain().any(|cause| {
            cause.is::<UsageError>() || cause.is::<BatchError>() || cause.is::<RefusalError>()
        });
        Self { kind, message, has_lines, exit }
    }
}

/// The kind of an error that depends on the object's data, although the request was valid.
fn data_error_kind(cause: &(dyn std::error::Error + 'static)) -> Option<&'static str> {
    match cause.downcast_ref::<client::Error>()? {
        client::Error::EtagMismatch { .. } | client::Error::LengthMismatch { .. } => {
            Some("mismatch")
        }
        client::Error::RangeNotSatisfiable { .. } => Some("range"),
        _ => None,
    }
}

/// The kind of one of an error's causes.
pub fn kind_of(cause: &(dyn std::error::Error + 'static)) -> Option<ErrorKind> {
    if cause.is::<UsageError>() {
        return Some(ErrorKind::Invalid);
    }
    if cause.is::<OutageError>() {
        return Some(ErrorKind::Unavailable);
    }
    if let Some(error) = cause.downcast_ref::<AdvisedError>() {
        return Some(error.kind);
    }
    if let Some(refusal) = cause.downcast_ref::<RefusalError>() {
        return refusal.kind;
    }
    if let Some(SecretError::Exposed { .. }) = cause.downcast_ref() {
        return Some(ErrorKind::Denied);
    }
    if let Some(chunk::VolumeOpenError::OtherCluster { .. }) = cause.downcast_ref() {
        return Some(ErrorKind::Conflict);
    }
    if let Some(error) = cause.downcast_ref::<std::io::Error>()
        && error.kind() == std::io::ErrorKind::AlreadyExists
    {
        return Some(ErrorKind::AlreadyExists);
    }
    if let Some(error) = cause.downcast_ref::<client::Error>() {
        return match error {
            // These errors come from a local file or pipe, not from the cluster.
            client::Error::Source(_) => None,
            client::Error::Credentials(SecretError::Io { .. }) => None,
            error => Some(error.kind()),
        };
    }
    if let Some(error) = cause.downcast_ref::<gateway::resolve::ResolveError>() {
        return Some(error.kind());
    }
    cause.downcast_ref::<model::Error>().map(|e| e.kind)
}

#[cfg(test)]
mod tests {
    use super::*;
    use model::Subject;

    #[test]
    fn every_kind_has_its_exit_code() {
        let table = [
            (ErrorKind::Invalid, 2),
            (ErrorKind::Unauthenticated, 4),
            (ErrorKind::Denied, 4),
            (ErrorKind::NotFound, 5),
            (ErrorKind::AlreadyExists, 6),
            (ErrorKind::Precondition, 6),
            (ErrorKind::Conflict, 6),
            (ErrorKind::Exhausted, 1),
            (ErrorKind::Unavailable, 3),
            (ErrorKind::Indeterminate, 1),
            (ErrorKind::Corrupt, 1),
            (ErrorKind::Internal, 1),
            (ErrorKind::Drained, 6),
        ];
        assert_eq!(table.len(), ErrorKind::ALL.len());
        for (kind, code) in table {
            let error = anyhow::Error::new(model::Error::new(kind, Subject::Object, "why"));
            let failure = ErrorReport::from(error.context("what"));
            assert_eq!((failure.exit() as u8, failure.kind), (code, kind.as_str()));
            assert_eq!(failure.message, "what: why");
        }
    }

    #[test]
    fn an_unknown_outcome_says_that_the_change_may_have_been_made() {
        let unknown = client::Error::from(model::Error::indeterminate("no response"));
        let report = ErrorReport::from(anyhow::Error::new(unknown).context("cannot delete o"));
        assert_eq!(
            report.message,
            "cannot delete o: no response; the change may have been made, so check before you retry"
        );
    }

    #[test]
    fn local_errors_have_exit_codes() {
        let failure = ErrorReport::from(anyhow::anyhow!("the disk is full"));
        assert_eq!((failure.exit(), failure.kind), (Exit::Failure, "failure"));
        let range = client::Error::RangeNotSatisfiable { start: 5, size: 5 };
        let failure = ErrorReport::from(anyhow::Error::new(range));
        assert_eq!((failure.exit(), failure.kind), (Exit::Failure, "range"));
        let failure = ErrorReport::from(usage!("{} is not a number", "x"));
        assert_eq!((failure.exit(), failure.kind), (Exit::Usage, "invalid"));
        let json = serde_json::to_value(&failure).unwrap();
        assert_eq!(json, serde_json::json!({"kind": "invalid", "message": "x is not a number"}));
    }
}
