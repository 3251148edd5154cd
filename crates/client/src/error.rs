//! Errors, grouped by what the caller can do about them.

mod advice;
mod to_io;

pub(crate) use advice::network_advice;

use model::{ErrorCause, ErrorKind, ReplicaRefusal, Subject, TraceId, VolumeId};
use serde::Serialize;
use std::{fmt, io, path::Path};
use transport::SecretError;

/// Why a call failed. [`Error::kind`] returns the category.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum Error {
    /// The request is invalid; do not retry it.
    #[error(transparent)]
    Invalid(model::Error),
    /// The user or the password is wrong, the user lacks permission, or an object lock forbids the change
    /// ([`Error::is_locked`]).
    #[error(transparent)]
    Denied(model::Error),
    /// The account does not exist.
    #[error(transparent)]
    NoSuchAccount(model::Error),
    /// The container does not exist.
    #[error(transparent)]
    NoSuchContainer(model::Error),
    /// The object, or the requested version, does not exist.
    #[error(transparent)]
    NoSuchObject(model::Error),
    /// The multipart upload does not exist, or was aborted or completed.
    #[error(transparent)]
    NoSuchUpload(model::Error),
    /// Another resource, such as a volume, a policy or a node, does not exist.
    #[error(transparent)]
    NotFound(model::Error),
    /// The resource to be created already exists.
    #[error(transparent)]
    AlreadyExists(model::Error),
    /// The precondition does not hold.
    #[error(transparent)]
    Precondition(model::Error),
    /// The resource's state forbids the call: it is not empty, is frozen until it is thawed ([`Error::is_frozen`]), or
    /// was re-created in the meantime.
    #[error(transparent)]
    Conflict(model::Error),
    /// Free space, a quota or another limit is exhausted.
    #[error(transparent)]
    Exhausted(model::Error),
    /// The operation had no effect; a later retry may succeed.
    #[error(transparent)]
    Unavailable(model::Error),
    /// The operation may or may not have taken effect: check before retrying. The message says so too.
    #[error("{0}; the change may have been made, so check before you retry")]
    Indeterminate(model::Error),
    /// The data is unrecoverable: too many chunks are lost or corrupt.
    #[error(transparent)]
    Corrupt(model::Error),
    /// The object's data was deliberately discarded; only its metadata remains.
    #[error(transparent)]
    Drained(model::Error),
    /// The credentials file cannot be read, or is readable by anyone but its owner.
    #[error(transparent)]
    Credentials(SecretError),
    /// A bug in Cairn.
    #[error(transparent)]
    Internal(model::Error),
    /// The deadline of an upload passed before it was committed. Nothing was stored.
    #[error("the deadline passed before {stage} finished; nothing was stored")]
    DeadlineReached {
        /// The stage that did not finish in time.
        stage: &'static str,
    },
    /// A range starts beyond the end of the object.
    #[error("the range starts at byte {start}, but the object has {size} bytes")]
    RangeNotSatisfiable {
        /// The first requested byte.
        start: u64,
        /// The object's size in bytes.
        size: u64,
    },
    /// The data does not match the expected hash. Nothing was stored.
    #[error("the data's {algorithm} is {actual}, but {expected} was expected")]
    EtagMismatch {
        /// `BLAKE3` or `MD5`.
        algorithm: &'static str,
        /// The ETag or hash that the caller expected.
        expected: String,
        /// The hash of the received data.
        actual: String,
    },
    /// The source's length differs from the expected length. Nothing was stored.
    #[error("the source supplied {actual} bytes, but the expected length is {expected}")]
    LengthMismatch {
        /// The length that the caller specified.
        expected: u64,
        /// The number of bytes read. If the source was too long, this is a lower bound.
        actual: u64,
    },
    /// Reading the source of an upload failed. Nothing was stored.
    #[error("cannot read the source of the upload")]
    Source(#[source] io::Error),
    /// Writing to the destination of a download failed.
    #[error("cannot write to the destination of the download")]
    Destination(#[source] io::Error),
    /// Too few chunks were written for the write quorum. Nothing was stored.
    #[error(
        "metachunk {metachunk} is durable on {durable} of the {needed} volumes that a write \
         needs: {}",
        FailureList(failures)
    )]
    BelowQuorum {
        /// The index of the metachunk.
        metachunk: u32,
        /// The number of acknowledged chunks.
        durable: usize,
        /// The write quorum.
        needed: usize,
        /// Which volumes failed, and why.
        failures: Vec<VolumeFailure>,
    },
}

/// The failure of one volume.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct VolumeFailure {
    /// The volume.
    pub volume: VolumeId,
    /// The address of the volume's chunk server.
    pub address: String,
    /// The reason.
    pub reason: String,
    /// Whether the volume was full.
    pub full: bool,
    /// Whether the server counts as up, and the network may keep this client from reaching it.
    pub unreachable: bool,
    /// Whether the transfer memory of the server was used up.
    #[serde(skip)]
    pub(crate) lacks_memory: bool,
    /// Set if the request got no response.
    #[serde(skip)]
    pub(crate) fault: Option<stripe::read::ConnectionFault>,
    /// The trace ID of the upload. Only the last failure of an error has it.
    #[serde(skip)]
    pub(crate) trace: Option<TraceId>,
}

impl fmt::Display for VolumeFailure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "volume {} at {}: {}", self.volume, self.address, self.reason)?;
        self.trace.iter().try_for_each(|trace| write!(f, " (trace {trace})"))
    }
}

struct FailureList<'a>(&'a [VolumeFailure]);

impl fmt::Display for FailureList<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for (n, failure) in self.0.iter().enumerate() {
            write!(f, "{}{failure}", if n == 0 { "" } else { "; " })?;
        }
        Ok(())
    }
}

impl Error {
    /// The error's category, which determines exit codes and HTTP statuses.
    pub fn kind(&self) -> ErrorKind {
        match self {
            Self::Invalid(_) | Self::RangeNotSatisfiable { .. } => ErrorKind::Invalid,
            Self::EtagMismatch { .. } | Self::LengthMismatch { .. } => ErrorKind::Invalid,
            Self::Source(_) | Self::Destination(_) => ErrorKind::Invalid,
            Self::Credentials(SecretError::Exposed { .. }) => ErrorKind::Denied,
            Self::Credentials(_) => ErrorKind::Invalid,
            Self::Denied(error) => error.kind,
            Self::NoSuchAccount(_)
            | Self::NoSuchContainer(_)
            | Self::NoSuchObject(_)
            | Self::NoSuchUpload(_)
            | Self::NotFound(_) => ErrorKind::NotFound,
            Self::AlreadyExists(_) => ErrorKind::AlreadyExists,
            Self::Precondition(_) => ErrorKind::Precondition,
            Self::Conflict(_) => ErrorKind::Conflict,
            Self::Exhausted(_) => ErrorKind::Exhausted,
            Self::BelowQuorum { failures, .. }
                if !failures.is_empty() && failures.iter().all(|f| f.full) =>
            {
                ErrorKind::Exhausted
            }
            Self::Unavailable(_) | Self::BelowQuorum { .. } | Self::DeadlineReached { .. } => {
                ErrorKind::Unavailable
            }
            Self::Indeterminate(_) => ErrorKind::Indeterminate,
            Self::Corrupt(_) => ErrorKind::Corrupt,
            Self::Drained(_) => ErrorKind::Drained,
            Self::Internal(_) => ErrorKind::Internal,
        }
    }

    /// Whether a write was rejected because the container is frozen. With [`Error::Conflict`], the container is frozen
    /// until it is thawed. With [`Error::Unavailable`], it is frozen only while a snapshot is taken.
    pub fn is_frozen(&self) -> bool {
        self.is(ErrorCause::Frozen)
    }

    /// Whether a write was rejected because the container is a replica. The error is an [`Error::Conflict`].
    pub fn is_replica(&self) -> bool {
        self.replica_refusal() == Some(ReplicaRefusal::ReadOnly)
    }

    /// For gateways: why a replica rejected the call.
    #[doc(hidden)]
    pub fn replica_refusal(&self) -> Option<ReplicaRefusal> {
        match self.cause() {
            Some(ErrorCause::Replica(refusal)) => Some(*refusal),
            _ => None,
        }
    }

    /// The cause of the failure, if it is one that programs react to.
    pub fn cause(&self) -> Option<&ErrorCause> {
        match self {
            Self::Invalid(error)
            | Self::Denied(error)
            | Self::NoSuchContainer(error)
            | Self::Conflict(error)
            | Self::Exhausted(error)
            | Self::Unavailable(error)
            | Self::Indeterminate(error) => error.cause(),
            Self::BelowQuorum { failures, .. } if failures.iter().any(|it| it.unreachable) => {
                Some(&ErrorCause::Unreachable)
            }
            _ => None,
        }
    }

    /// Whether the failure has this cause.
    pub fn is(&self, cause: ErrorCause) -> bool {
        self.cause() == Some(&cause)
    }

    /// Whether a login with the right key was rejected because the user or its account is suspended. The error is an
    /// [`Error::Denied`].
    pub fn is_suspended(&self) -> bool {
        self.is(ErrorCause::Suspended)
    }

    /// Whether the version's retention or legal hold prevented the change.
    pub fn is_locked(&self) -> bool {
        matches!(self, Self::Denied(error) if error.subject == Subject::Object)
    }

    /// The error that a server has sent, or that describes a call to one.
    fn inner_mut(&mut self) -> Option<&mut model::Error> {
        match self {
            Self::Invalid(error)
            | Self::Denied(error)
            | Self::NoSuchAccount(error)
            | Self::NoSuchContainer(error)
            | Self::NoSuchObject(error)
            | Self::NoSuchUpload(error)
            | Self::NotFound(error)
            | Self::AlreadyExists(error)
            | Self::Precondition(error)
            | Self::Conflict(error)
            | Self::Exhausted(error)
            | Self::Unavailable(error)
            | Self::Indeterminate(error)
            | Self::Corrupt(error)
            | Self::Drained(error)
            | Self::Internal(error) => Some(error),
            Self::BelowQuorum { .. }
            | Self::DeadlineReached { .. }
            | Self::RangeNotSatisfiable { .. }
            | Self::EtagMismatch { .. }
            | Self::LengthMismatch { .. }
            | Self::Source(_)
            | Self::Destination(_)
            | Self::Credentials(_) => None,
        }
    }

    /// The error in the form that services return, without the advice for an unknown outcome.
    pub(crate) fn into_model(mut self) -> model::Error {
        self.inner_mut().cloned().unwrap_or_else(|| model::Error {
            cause: self.cause().cloned(),
            ..model::Error::new(self.kind(), Subject::Request, self.to_string())
        })
    }

    /// The error of a request that has ended as `kind` after this error of an attempt. `context` precedes the message.
    pub(crate) fn restated(self, kind: ErrorKind, context: &str) -> Self {
        self.into_model().restated(kind).prefixed(context).into()
    }

    /// Says what had been done before a call to a server failed.
    pub(crate) fn after(mut self, done: &str) -> Self {
        if let Some(error) = self.inner_mut() {
            error.message = format!("{done}: {}", error.message);
        }
        self
    }

    /// Adds the trace ID to errors that involve a server.
    pub(crate) fn traced(mut self, trace: Option<&TraceId>) -> Self {
        let Some(trace) = trace else { return self };
        if let Self::BelowQuorum { failures, .. } = &mut self {
            failures.last_mut().into_iter().for_each(|last| last.trace = Some(trace.clone()));
        } else if let Some(error) = self.inner_mut() {
            error.trace = Some(trace.clone());
        }
        self
    }

    #[doc(hidden)]
    pub fn invalid(message: impl Into<String>) -> Self {
        Self::Invalid(model::Error::invalid(message))
    }

    pub(crate) fn corrupt(message: impl Into<String>) -> Self {
        Self::Corrupt(model::Error::new(ErrorKind::Corrupt, Subject::Object, message))
    }

    #[doc(hidden)]
    pub fn unavailable(message: impl Into<String>) -> Self {
        Self::Unavailable(model::Error::unavailable(message))
    }

    pub(crate) fn indeterminate(message: impl Into<String>) -> Self {
        Self::Indeterminate(model::Error::indeterminate(message))
    }

    #[doc(hidden)]
    pub fn internal(message: impl Into<String>) -> Self {
        Self::Internal(model::Error::internal(message))
    }
}

impl From<model::Error> for Error {
    fn from(error: model::Error) -> Self {
        match (error.kind, error.subject) {
            (ErrorKind::Invalid, _) => Self::Invalid(error),
            (ErrorKind::Unauthenticated | ErrorKind::Denied, _) => Self::Denied(error),
            (ErrorKind::NotFound, Subject::Account) => Self::NoSuchAccount(error),
            (ErrorKind::NotFound, Subject::Container) => Self::NoSuchContainer(error),
            (ErrorKind::NotFound, Subject::Object) => Self::NoSuchObject(error),
            (ErrorKind::NotFound, _) => Self::NotFound(error),
            (ErrorKind::AlreadyExists, _) => Self::AlreadyExists(error),
            (ErrorKind::Precondition, _) => Self::Precondition(error),
            (ErrorKind::Conflict, _) => Self::Conflict(error),
            (ErrorKind::Exhausted, _) => Self::Exhausted(error),
            (ErrorKind::Unavailable, _) => Self::Unavailable(error),
            (ErrorKind::Indeterminate, _) => Self::Indeterminate(error),
            (ErrorKind::Corrupt, _) => Self::Corrupt(error),
            (ErrorKind::Drained, _) => Self::Drained(error),
            (ErrorKind::Internal, _) => Self::Internal(error),
        }
    }
}

/// Prefixes an I/O error with the file's path.
pub(crate) fn with_path(path: &Path, error: io::Error) -> io::Error {
    io::Error::new(error.kind(), format!("{}: {error}", path.display()))
}

#[cfg(test)]
mod tests {
    use super::*;
    use model::Frozen;

    #[test]
    fn trace_id_is_appended_once_and_keeps_is_frozen() {
        let frozen = Frozen::Forever.refusal(&"c".parse().unwrap(), 0).unwrap();
        let trace = "order-7".parse().unwrap();
        let error = Error::from(frozen).traced(None).traced(Some(&trace)).traced(Some(&trace));
        let text = "bucket c is frozen until somebody thaws it (trace order-7)";
        assert_eq!(error.to_string(), text);
        assert!(error.is_frozen());
    }

    #[test]
    fn only_an_unknown_outcome_says_that_the_change_may_have_been_made() {
        let timeout =
            || Error::from(model::rejection::overloaded(ErrorKind::Indeterminate, "late"));
        let repeated = timeout().restated(ErrorKind::Indeterminate, "again: ");
        assert_eq!(repeated.to_string().matches("the change may have been made").count(), 1);
        let aborted = timeout().restated(ErrorKind::Unavailable, "the write was aborted; ");
        assert!(aborted.is(ErrorCause::Overloaded) && !aborted.to_string().contains("may have"));
    }

    #[test]
    fn below_quorum_is_exhausted_only_if_all_failed_volumes_are_full() {
        let failure = |full| VolumeFailure {
            volume: VolumeId(1),
            address: "127.0.0.1:1".into(),
            reason: "no".into(),
            full,
            unreachable: false,
            lacks_memory: false,
            fault: None,
            trace: None,
        };
        let kind =
            |failures| Error::BelowQuorum { metachunk: 0, durable: 0, needed: 5, failures }.kind();
        assert_eq!(kind(vec![failure(true), failure(true)]), ErrorKind::Exhausted);
        assert_eq!(kind(vec![failure(true), failure(false)]), ErrorKind::Unavailable);
        assert_eq!(kind(Vec::new()), ErrorKind::Unavailable);
    }
}
