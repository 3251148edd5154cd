//! The cause of an error on the wire.

use super::{Error, ErrorCause, ErrorKind, ReplicaRefusal, Subject, rejection};

impl Error {
    /// The cause as JSON. A server also sends `null`, by which a receiver tells it from release 0.5.
    pub fn encode_cause(&self) -> String {
        serde_json::to_string(&self.cause).unwrap_or_default()
    }

    /// Adds the cause that has arrived with the error. A cause of a later release is ignored.
    #[must_use]
    pub fn with_encoded_cause(self, encoded: Option<&[u8]>) -> Self {
        let cause = match encoded {
            Some(json) => serde_json::from_slice(json).unwrap_or(None),
            None => cause_in_0_5(&self),
        };
        Self { cause, ..self }
    }
}

/// Recognizes the errors of release 0.5 that change what a caller does. Remove it when the floor rises.
///
/// A name in a message can contain any of the texts. So a text has a fixed kind, subject and place.
fn cause_in_0_5(error: &Error) -> Option<ErrorCause> {
    use {ErrorKind::*, ReplicaRefusal::*};
    let begins = |text| error.message.starts_with(text);
    let ends = |text| error.message.ends_with(text);
    Some(match (error.kind, error.subject) {
        (NotFound, Subject::Container) => ErrorCause::NoSuchContainer(
            error.message.strip_prefix("there is no container ")?.parse().ok()?,
        ),
        (Unavailable, Subject::Container) => ErrorCause::Frozen,
        // These conflicts end with a name.
        (Conflict, Subject::Container) if begins("another job ") => return None,
        (Conflict, Subject::Container)
            if ends(rejection::FROZEN_UNTIL_THAWED) || ends("is frozen for good") =>
        {
            ErrorCause::Frozen
        }
        (Conflict, Subject::Container) => {
            let refusals = [ReadOnly, NotReplica, SessionEnded, OtherSource, SourceRestored];
            ErrorCause::Replica(refusals.into_iter().find(|refusal| ends(refusal.ending()))?)
        }
        (Exhausted, _) if begins("the write exceeds a quota") => ErrorCause::QuotaExceeded(None),
        (Invalid, Subject::Policy) if begins("bucket ") && ends("client and feature level 12") => {
            ErrorCause::NeedsEncryption
        }
        (Unauthenticated, Subject::User) if begins("the user or the key ") => {
            ErrorCause::WrongPassword
        }
        (Unauthenticated, Subject::User) if ends("lift the suspension") => ErrorCause::Suspended,
        (Unavailable, _) if begins("the request needs feature level") => ErrorCause::NeedsLevel,
        (Unavailable, Subject::Volume) if ends("for uploads: see `cairn cluster status`") => {
            ErrorCause::VolumesStayDown
        }
        (Unavailable, Subject::Request) if ends("stopped responding: see `cairn member list`") => {
            ErrorCause::SetStaysDown
        }
        (Unavailable, _) if begins("this chunk server has too many") => {
            ErrorCause::TooManyTransfers
        }
        (Unavailable | Indeterminate, Subject::Request) if ends("see `cairn top`") => {
            ErrorCause::Overloaded
        }
        _ => return None,
    })
}
