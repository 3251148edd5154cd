//! What the job does about a replica's errors.

use crate::bucket::target::{JobError, SendError};
use model::PauseReason;
use replication::{Error, ErrorKind};

impl From<Error> for JobError {
    fn from(Error { kind, message }: Error) -> Self {
        match kind {
            ErrorKind::NotReplica => Self::Pause(PauseReason::Promoted),
            ErrorKind::OtherSource => Self::Pause(PauseReason::OtherSource),
            ErrorKind::SourceRestored => Self::Pause(PauseReason::SourceRestored),
            _ => Self::retry(kind.reason(), &message),
        }
    }
}

impl From<Error> for SendError {
    fn from(error: Error) -> Self {
        if error.kind.ends_session() {
            Self::Job(error.into())
        } else {
            Self::failed(error.kind.reason(), &error.message)
        }
    }
}
