//! Failures in the words of a page: the fact, and the next step.

use crate::{
    http::{body::BodyError, query::NotUtf8},
    objects::{
        error::{self, Error},
        level::NotReady,
    },
};
use client::ErrorKind;
use http::StatusCode;
use std::fmt::Display;

/// The result of a step of a handler.
pub type Result<T> = std::result::Result<T, Failure>;

/// The reason for which a request was not carried out.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Failure {
    /// Its kind.
    pub kind: ErrorKind,
    /// The fact.
    pub text: String,
}

impl Failure {
    /// A failure of a kind.
    pub fn new(kind: ErrorKind, text: &(impl Display + ?Sized)) -> Self {
        Self { kind, text: text.to_string() }
    }

    /// A request that makes no sense.
    pub fn invalid(text: impl Display) -> Self {
        Self::new(ErrorKind::Invalid, &text)
    }

    /// The directory has no leader that answers.
    pub fn outage() -> Self {
        NotReady::Unanswered.into()
    }

    /// The status, the heading and the next step.
    pub fn words(&self) -> (StatusCode, &'static str, &'static str) {
        use {ErrorKind::*, StatusCode as S};
        match self.kind {
            Invalid => (S::BAD_REQUEST, "That cannot be done", "Go back, and correct it."),
            Unauthenticated => (S::FORBIDDEN, "You are not logged in", "Log in, then try again."),
            Denied => (S::FORBIDDEN, "That is not allowed", "An operator can tell you more."),
            NotFound | Drained => {
                (S::NOT_FOUND, "It is not there", "Go back, and load that page again.")
            }
            AlreadyExists | Precondition | Conflict => {
                (S::CONFLICT, "Something is in the way", "Go back, and load that page again.")
            }
            Exhausted => {
                (S::INSUFFICIENT_STORAGE, "A limit is reached", "Make room, or ask an operator.")
            }
            Unavailable => {
                (S::SERVICE_UNAVAILABLE, "The store cannot do that now", "Try again in a moment.")
            }
            Indeterminate => (
                S::SERVICE_UNAVAILABLE,
                "It is not known whether that was done",
                "Look before you try again.",
            ),
            Corrupt | Internal => (
                S::INTERNAL_SERVER_ERROR,
                "The store has failed",
                "Tell an operator: Health may name the cause.",
            ),
        }
    }
}

impl From<client::Error> for Failure {
    fn from(error: client::Error) -> Self {
        Error::from(error).into()
    }
}

impl From<Error> for Failure {
    fn from(error: Error) -> Self {
        if error.is_dangling() {
            return Self::new(ErrorKind::NotFound, &error);
        }
        let Error::Store(store) = &error else { return Self::new(error.kind(), &error) };
        match (error::behind(store), &**store) {
            (Some(behind), _) => behind.clone().into(),
            // The browser sends it again.
            (_, client::Error::Source(why)) => Self::new(ErrorKind::Unavailable, why),
            _ => Self::new(error.kind(), &error),
        }
    }
}

impl From<model::Error> for Failure {
    fn from(error: model::Error) -> Self {
        Self::new(error.kind, &error)
    }
}

impl From<s3::Error> for Failure {
    fn from(error: s3::Error) -> Self {
        Self::invalid(error.message)
    }
}

impl From<NotReady> for Failure {
    fn from(why: NotReady) -> Self {
        Self::new(ErrorKind::Unavailable, &why)
    }
}

impl From<BodyError> for Failure {
    fn from(error: BodyError) -> Self {
        Self::invalid(error)
    }
}

impl From<NotUtf8> for Failure {
    fn from(error: NotUtf8) -> Self {
        Self::invalid(error)
    }
}
