//! Errors for display on a page: what happened, and what to do next.

use crate::format::sentence;
use client::ErrorKind;
use gateway::{
    NotReadyError,
    http::{body::BodyError, query::InvalidQueryText},
    objects::error::{self, Error},
};
use http::StatusCode;
use model::{ErrorCause, PartitionId};
use std::fmt::Display;

/// The result type of the console's handlers.
pub type Result<T> = std::result::Result<T, ConsoleError>;

/// Why a request failed.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ConsoleError {
    pub kind: ErrorKind,
    /// The error message.
    pub text: String,
    /// The field that the error is about, if the handler knows it.
    pub field: Option<FieldRef>,
}

/// A field of a form.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct FieldRef {
    pub name: String,
    /// Which of the fields with this name.
    pub row: usize,
}

/// Names the field that the error of a result is about: see [`ConsoleError::at`].
pub trait AtField<T> {
    fn at(self, field: &str) -> Result<T>;
}

impl<T, E: Into<ConsoleError>> AtField<T> for std::result::Result<T, E> {
    fn at(self, field: &str) -> Result<T> {
        self.map_err(|error| error.into().at(field))
    }
}

impl ConsoleError {
    /// Creates an error of the given kind.
    pub fn new(kind: ErrorKind, text: &(impl Display + ?Sized)) -> Self {
        Self { kind, text: text.to_string(), field: None }
    }

    /// An invalid request.
    pub fn invalid(text: impl Display) -> Self {
        Self::new(ErrorKind::Invalid, &text)
    }

    /// Names the field that the error is about, unless it has one, or no other input would help.
    pub fn at(self, field: &str) -> Self {
        self.at_row(field, 0)
    }

    /// Like [`Self::at`], for a field that a form has in each of several rows.
    pub fn at_row(mut self, field: &str, row: usize) -> Self {
        if self.field.is_none() && self.step_in_form().is_none() {
            self.field = Some(FieldRef { name: field.to_owned(), row });
        }
        self
    }

    /// The message as a sentence, for a response that does not show the field.
    pub fn sentence_with_field(&self) -> String {
        match &self.field {
            Some(field) => format!("{} The field is \"{}\".", sentence(&self.text), field.name),
            None => sentence(&self.text),
        }
    }

    /// What to do next, if that is not to correct the form.
    pub fn step_in_form(&self) -> Option<&'static str> {
        use ErrorKind::*;
        match self.kind {
            Invalid | NotFound | Drained | AlreadyExists | Precondition | Conflict => None,
            _ => Some(self.presentation().2),
        }
    }

    /// The refusal of a change after which a storage policy could not be written. `why` begins with the policy's name.
    pub fn stops_uploads(why: &str) -> Self {
        Self::invalid(format!("nothing was changed, because uploads would fail: policy {why}"))
    }

    /// The error for a form that was filled in for an earlier state of a setting.
    pub fn changed_meanwhile() -> Self {
        Self::new(ErrorKind::Conflict, "the setting was changed since the page was loaded")
    }

    /// The error for a cluster partition (partition 0) without a responsive leader.
    pub fn outage() -> Self {
        NotReadyError::Unreachable.into()
    }

    /// The HTTP status, the page's heading, and advice on what to do next.
    pub fn presentation(&self) -> (StatusCode, &'static str, &'static str) {
        use {ErrorKind::*, StatusCode as S};
        match self.kind {
            Invalid => (S::BAD_REQUEST, "Invalid request", "Go back, and correct it."),
            Unauthenticated => (S::FORBIDDEN, "You are not logged in", "Log in, then try again."),
            Denied => (S::FORBIDDEN, "Access denied", "Ask an operator for access."),
            NotFound | Drained => (S::NOT_FOUND, "Not found", "Go back, and reload that page."),
            AlreadyExists | Precondition | Conflict => {
                (S::CONFLICT, "Conflict", "Go back, and reload that page.")
            }
            Exhausted => {
                (S::INSUFFICIENT_STORAGE, "Limit reached", "Free some space, or ask an operator.")
            }
            Unavailable => {
                (S::SERVICE_UNAVAILABLE, "Temporarily unavailable", "Try again in a moment.")
            }
            Indeterminate => (
                S::SERVICE_UNAVAILABLE,
                "The result is unknown",
                "Go back, and reload that page to see the current state.",
            ),
            Corrupt | Internal => (
                S::INTERNAL_SERVER_ERROR,
                "Internal error",
                "Contact an operator: the Health page may show the cause.",
            ),
        }
    }
}

impl From<client::Error> for ConsoleError {
    fn from(error: client::Error) -> Self {
        Error::from(error).into()
    }
}

impl From<Error> for ConsoleError {
    fn from(error: Error) -> Self {
        if error.is_dangling() {
            return Self::new(ErrorKind::NotFound, &error);
        }
        let Error::Client(client_error) = &error else { return Self::new(error.kind(), &error) };
        if is_outage(client_error) {
            return Self::outage();
        }
        match (error::gateway_cause(client_error), &**client_error) {
            (Some(cause), _) => cause.clone().into(),
            // `Unavailable` makes the browser retry the upload.
            (_, client::Error::Source(reason)) => Self::new(ErrorKind::Unavailable, reason),
            // The metadata nodes name only the bucket's ID.
            (_, client::Error::NoSuchContainer(_)) => {
                Self::new(ErrorKind::NotFound, "the bucket does not exist")
            }
            (_, other) => Self::new(other.kind(), &error::plain_message(other)),
        }
    }
}

/// A write with an unknown result is left out, because its page must say that the change may have been made.
fn is_outage(error: &client::Error) -> bool {
    error.kind() == ErrorKind::Unavailable
        && error.is(ErrorCause::LeaderUnresponsive(PartitionId::DIRECTORY))
}

/// The error of a task.
impl From<anyhow::Error> for ConsoleError {
    fn from(error: anyhow::Error) -> Self {
        match error.downcast::<client::Error>() {
            Ok(error) => error.into(),
            Err(error) => {
                Self::new(operate::failure::kind(&error), &operate::failure::chain(&error))
            }
        }
    }
}

impl From<model::Error> for ConsoleError {
    fn from(error: model::Error) -> Self {
        Self::new(error.kind, &client::Error::from(error))
    }
}

impl From<s3::Error> for ConsoleError {
    fn from(error: s3::Error) -> Self {
        let kind = match error.code {
            s3::Code::AccessDenied => ErrorKind::Denied,
            s3::Code::IDPCommunicationError => ErrorKind::Unavailable,
            _ => ErrorKind::Invalid,
        };
        Self::new(kind, error.reason())
    }
}

impl From<NotReadyError> for ConsoleError {
    fn from(reason: NotReadyError) -> Self {
        Self::new(ErrorKind::Unavailable, &reason)
    }
}

impl From<BodyError> for ConsoleError {
    fn from(error: BodyError) -> Self {
        Self::invalid(error)
    }
}

impl From<InvalidQueryText> for ConsoleError {
    fn from(error: InvalidQueryText) -> Self {
        Self::invalid(error)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use model::rejection::leader_unresponsive;
    use std::time::Duration;

    #[test]
    fn only_a_failed_read_of_the_cluster_partition_is_an_outage() {
        let shown = |kind, partition| {
            let error = leader_unresponsive(kind, partition, Duration::from_secs(10));
            ConsoleError::from(client::Error::from(error))
        };
        assert_eq!(shown(ErrorKind::Unavailable, PartitionId::DIRECTORY), ConsoleError::outage());
        assert_ne!(shown(ErrorKind::Unavailable, PartitionId(1)), ConsoleError::outage());
        let write = shown(ErrorKind::Indeterminate, PartitionId::DIRECTORY);
        assert_eq!(write.kind, ErrorKind::Indeterminate);
    }

    #[test]
    fn an_unknown_outcome_says_that_the_change_may_have_been_made() {
        let unknown = model::Error::indeterminate("no response");
        for error in [ConsoleError::from(unknown.clone()), client::Error::from(unknown).into()] {
            let text = error.sentence_with_field();
            assert_eq!(text.matches("the change may have been made").count(), 1, "{text}");
        }
    }
}
