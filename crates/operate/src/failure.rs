//! The errors of tasks.

use model::ErrorKind;
use std::fmt;

/// A usage error; nothing was attempted.
#[derive(Debug)]
pub struct UsageError(pub String);

impl fmt::Display for UsageError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

impl std::error::Error for UsageError {}

/// Creates a [`UsageError`] with a formatted message.
#[macro_export]
macro_rules! usage {
    ($($message:tt)*) => { anyhow::Error::new($crate::failure::UsageError(format!($($message)*))) };
}

/// An error that a command can mend. Only the command line shows the advice.
#[derive(Debug)]
pub struct AdvisedError {
    pub kind: ErrorKind,
    pub message: String,
    /// Follows the message, and names a whole command.
    pub advice: String,
}

impl fmt::Display for AdvisedError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.message)
    }
}

impl std::error::Error for AdvisedError {}

/// Formats an error and all its causes on one line.
pub fn chain(error: &anyhow::Error) -> String {
    error.chain().map(ToString::to_string).collect::<Vec<_>>().join(": ")
}

/// The kind of a task's error. One without a kind is a conflict between the task and the state of the store.
pub fn kind(error: &anyhow::Error) -> ErrorKind {
    let of_cause = |cause: &(dyn std::error::Error + 'static)| {
        if cause.is::<UsageError>() {
            return Some(ErrorKind::Invalid);
        }
        if let Some(error) = cause.downcast_ref::<AdvisedError>() {
            return Some(error.kind);
        }
        let of_client = cause.downcast_ref::<client::Error>().map(client::Error::kind);
        of_client.or_else(|| cause.downcast_ref::<model::Error>().map(|error| error.kind))
    };
    error.chain().find_map(of_cause).unwrap_or(ErrorKind::Conflict)
}
