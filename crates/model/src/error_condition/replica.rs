//! The rejections of a replica.

use super::ErrorCondition;
use crate::{ContainerName, Error, ErrorKind, Subject};

/// The rejections that gateways must tell apart. Each is a *conflict* about a container. Its position is its number on
/// the wire, so add new ones at the end.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ReplicaRefusal {
    /// A client tried to change a replica.
    ReadOnly,
    /// The container is not a replica.
    NotReplica,
    /// A later session was opened, or the replica was restored.
    SessionEnded,
    /// The replica belongs to another source.
    OtherSource,
    /// The source has another generation than in the last session.
    SourceRestored,
}

impl ReplicaRefusal {
    pub(super) const ALL: [Self; 5] = [
        Self::ReadOnly,
        Self::NotReplica,
        Self::SessionEnded,
        Self::OtherSource,
        Self::SourceRestored,
    ];

    /// The end of the message, after the container's name. Release 0.5 matches it.
    pub fn ending(self) -> &'static str {
        match self {
            Self::ReadOnly => {
                "is a read-only replica; to make it writable, end its import with `cairn import \
                 --finish`, or its mirror with `cairn replication promote`"
            }
            Self::NotReplica => "is not a replica; `cairn replication accept` makes it one",
            Self::SessionEnded => "has ended this session, because of a later session or a restore",
            Self::OtherSource => {
                "is the replica of another source; `cairn replication accept --discard` gives up its objects"
            }
            Self::SourceRestored => {
                "may have newer data than its source, which was restored from a backup"
            }
        }
    }

    /// The error for a container.
    pub fn error(self, container: &ContainerName) -> Error {
        let message = format!("container {container} {}", self.ending());
        Error::new(ErrorKind::Conflict, Subject::Container, message)
            .with_condition(ErrorCondition::Replica(self))
    }

    /// Recognizes such an error.
    pub fn of(error: &Error) -> Option<Self> {
        match error.condition() {
            Some(ErrorCondition::Replica(refusal)) => Some(refusal),
            _ => None,
        }
    }

    pub(super) fn of_message(message: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|refusal| message.ends_with(refusal.ending()))
    }
}
