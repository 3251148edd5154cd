//! The errors of tasks.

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

/// Formats an error and all its causes on one line.
pub fn chain(error: &anyhow::Error) -> String {
    error.chain().map(ToString::to_string).collect::<Vec<_>>().join(": ")
}
