//! Classifies errors from metadata servers for the retry logic.

use crate::Error;
use model::{ErrorCause, ErrorKind, Subject, rejection};
use std::time::Duration;
use tonic::Status;

/// With this lag, it is the load of a process that makes calls time out.
pub(super) const OVERLOAD_LAG: Duration = Duration::from_secs(1);

/// A failed attempt, and whether to retry it.
pub struct AttemptError {
    pub error: model::Error,
    /// Whether to retry, on this server or another.
    pub retryable: bool,
    /// Whether the call may have been applied despite the error.
    pub may_be_applied: bool,
    /// The leader's address, if the server sent a hint.
    pub(crate) leader: Option<String>,
    /// Whether a server sent the error.
    pub(crate) is_response: bool,
}

impl AttemptError {
    /// The error for a response that does not convert.
    pub(super) fn invalid_response(error: model::Error) -> Self {
        Self { error, retryable: false, may_be_applied: true, leader: None, is_response: true }
    }

    pub(crate) fn from_status(status: &Status) -> Self {
        let mut error = proto::from_status(status);
        if is_connect_error(status) {
            error.kind = ErrorKind::Unavailable;
        }
        let is_wrong_partition = error.subject == Subject::Partition;
        // A container stays frozen for longer than a call lasts, so the caller decides whether to retry.
        let is_frozen = error.kind == ErrorKind::Unavailable && error.subject == Subject::Container;
        let is_transient = matches!(error.kind, ErrorKind::Unavailable | ErrorKind::Indeterminate);
        Self {
            retryable: !needs_higher_level(&error)
                && (is_wrong_partition || (is_transient && !is_frozen)),
            may_be_applied: error.kind == ErrorKind::Indeterminate,
            leader: proto::leader_of(status).map(str::to_owned),
            is_response: proto::level_of(status).is_some(),
            error,
        }
    }

    /// Whether the error shows that the partition is within reach.
    pub(super) fn is_from_leader(&self) -> bool {
        !self.retryable || self.error.subject == Subject::Volume || self.is_overload()
    }

    /// Whether a leader that works has had no time for the call.
    pub(super) fn is_overload(&self) -> bool {
        self.error.is(ErrorCause::Overloaded)
    }

    /// Whether this is the partition's final verdict. Other errors imply nothing about earlier attempts.
    pub(super) fn is_partition_verdict(&self) -> bool {
        !self.is_auth_failure() && !self.is_server_specific()
    }

    /// Whether the server rejected the caller's identity or role. An object lock, by contrast, rejects every caller.
    pub(super) fn is_auth_failure(&self) -> bool {
        matches!(self.error.kind, ErrorKind::Unauthenticated | ErrorKind::Denied)
            && self.error.subject != Subject::Object
    }

    /// Whether another server might accept the same call.
    fn is_server_specific(&self) -> bool {
        match self.error.kind {
            ErrorKind::Internal => true,
            // An earlier attempt may still reach the log after the feature level is upgraded.
            ErrorKind::Unavailable if needs_higher_level(&self.error) => true,
            // An earlier attempt may have passed this check.
            ErrorKind::Unavailable if self.error.is(ErrorCause::SetStaysDown) => true,
            ErrorKind::Exhausted => self.error.subject == Subject::Node,
            // A server with a stale map does not have the newest policies.
            _ => self.error.subject == Subject::Policy,
        }
    }

    /// The error of a call that was never sent.
    pub(super) fn not_sent(error: Error) -> Self {
        let error = model::Error { subject: Subject::Request, ..error.into_model() };
        let is_transient = matches!(error.kind, ErrorKind::Unavailable | ErrorKind::Indeterminate);
        let retryable = is_transient && !needs_higher_level(&error);
        Self { error, retryable, may_be_applied: false, leader: None, is_response: false }
    }
}

/// Marks the error of a call that has timed out as an overload, if its leader or this process was too busy.
pub(super) fn explain_timeout(error: Error, is_leader_overloaded: bool) -> Error {
    let is_overloaded = is_leader_overloaded || transport::load::lag() >= OVERLOAD_LAG;
    match error {
        Error::Unavailable(cause) | Error::Indeterminate(cause)
            if is_overloaded && !cause.is(ErrorCause::Overloaded) =>
        {
            rejection::overloaded(cause.kind, &cause.message).into()
        }
        error => error,
    }
}

/// Whether connecting failed, so that the server cannot have received the call.
fn is_connect_error(status: &Status) -> bool {
    let mut cause = std::error::Error::source(status);
    while let Some(error) = cause {
        if error.is::<tonic::ConnectError>() {
            return true;
        }
        cause = error.source();
    }
    false
}

/// Whether the request needs a higher feature level than the partition has, or than the server's release supports.
fn needs_higher_level(error: &model::Error) -> bool {
    error.is(ErrorCause::NeedsLevel)
}

/// If the server's release predates the feature level `level`, replaces its error with advice to upgrade. Such a server
/// denies unknown methods, and rejects unknown values as invalid.
pub(crate) fn explain_older_release(status: Status, level: u32) -> Status {
    let is_older_release = proto::level_of(&status).is_some_and(|known| known < level);
    if !is_older_release
        || !matches!(proto::from_status(&status).kind, ErrorKind::Denied | ErrorKind::Invalid)
    {
        return status;
    }
    proto::to_status(&rejection::node_needs_level(level))
}
