//! The library's errors as the exceptions of `cairn.errors`.

use client::{
    Error,
    types::{ErrorCause, QuotaScope, QuotaUnit},
};
use pyo3::prelude::*;

pub type Result<T> = std::result::Result<T, BindingError>;

/// An error that becomes an exception once its thread is attached to the interpreter.
pub enum BindingError {
    Client(Error),
    Python(PyErr),
    /// One of the caller's timeouts expired, and the call had no effect.
    TimedOut(String),
    /// The condition of an upload with `if_absent` does not hold.
    ObjectExists(Error),
}

impl BindingError {
    pub fn invalid(message: String) -> Self {
        model::Error::invalid(message).into()
    }
}

impl From<Error> for BindingError {
    fn from(error: Error) -> Self {
        Self::Client(error)
    }
}

impl From<model::Error> for BindingError {
    fn from(error: model::Error) -> Self {
        Self::Client(error.into())
    }
}

impl From<tokio::task::JoinError> for BindingError {
    fn from(error: tokio::task::JoinError) -> Self {
        model::Error::internal(format!("the call did not finish: {error}")).into()
    }
}

impl From<PyErr> for BindingError {
    fn from(error: PyErr) -> Self {
        Self::Python(error)
    }
}

impl From<BindingError> for PyErr {
    fn from(failure: BindingError) -> Self {
        match failure {
            BindingError::Python(error) => error,
            BindingError::TimedOut(message) => {
                Python::attach(|py| timed_out(py, message).unwrap_or_else(|other| other))
            }
            BindingError::Client(Error::Source(error) | Error::Destination(error)) => error.into(),
            BindingError::Client(error) => raised_as(exception_class_name(&error), &error),
            BindingError::ObjectExists(error) => raised_as("ObjectExists", &error),
        }
    }
}

fn timed_out(py: Python<'_>, message: String) -> PyResult<PyErr> {
    Ok(PyErr::from_value(py.import("cairn.errors")?.getattr("TimedOut")?.call1((message,))?))
}

fn raised_as(class: &str, error: &Error) -> PyErr {
    Python::attach(|py| exception(py, class, error).unwrap_or_else(|other| other))
}

fn exception(py: Python<'_>, class: &str, error: &Error) -> PyResult<PyErr> {
    let mut message = error.to_string();
    if let Some(cause) = std::error::Error::source(error) {
        message = format!("{message}: {cause}");
    }
    let exception = py.import("cairn.errors")?.getattr(class)?.call1((message,))?;
    exception.setattr("kind", error.kind().to_string())?;
    let has_advice =
        matches!(error.cause(), Some(ErrorCause::WrongPassword | ErrorCause::Unreachable));
    exception.setattr("_has_advice", has_advice)?;
    if let Some(ErrorCause::QuotaExceeded(Some(excess))) = error.cause() {
        match &excess.scope {
            QuotaScope::Bucket(name) => exception.setattr("container", name.as_str())?,
            QuotaScope::Account(name) => exception.setattr("account", name.as_str())?,
        }
        let unit = if excess.unit == QuotaUnit::Bytes { "bytes" } else { "objects" };
        exception.setattr("unit", unit)?;
        exception.setattr("limit", excess.limit)?;
    }
    Ok(PyErr::from_value(exception))
}

fn exception_class_name(error: &Error) -> &'static str {
    match error {
        Error::Invalid(_) => "Invalid",
        Error::Denied(_) if error.is_locked() => "Locked",
        Error::Denied(_) => "Denied",
        Error::NoSuchAccount(_) => "NoSuchAccount",
        Error::NoSuchContainer(_) => "NoSuchContainer",
        Error::NoSuchObject(_) => "NoSuchObject",
        Error::NoSuchUpload(_) | Error::NotFound(_) => "NotFound",
        Error::AlreadyExists(_) => "AlreadyExists",
        Error::Precondition(_) => "PreconditionFailed",
        Error::Conflict(_) if error.is_frozen() => "Frozen",
        Error::Conflict(_) => "Conflict",
        _ if matches!(error.cause(), Some(ErrorCause::QuotaExceeded(_))) => "QuotaExceeded",
        Error::Exhausted(_) => "Exhausted",
        Error::Unavailable(_) => "Unavailable",
        Error::BelowQuorum { .. } => "BelowQuorum",
        Error::DeadlineReached { .. } => "DeadlineReached",
        Error::Indeterminate(_) => "Indeterminate",
        Error::Corrupt(_) => "Corrupt",
        Error::Drained(_) => "Drained",
        Error::Credentials(_) => "BadCredentials",
        Error::RangeNotSatisfiable { .. } => "RangeNotSatisfiable",
        Error::EtagMismatch { .. } => "EtagMismatch",
        Error::LengthMismatch { .. } => "LengthMismatch",
        _ => "Error",
    }
}
