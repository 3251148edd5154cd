//! Refusals of metadata servers, and how a call goes on after each.

use crate::Error;
use model::{ErrorKind, Subject};
use tonic::Status;

/// An answer that is no success, and how a call goes on after it.
pub(crate) struct Refusal {
    pub(crate) error: model::Error,
    /// Ask again, here or elsewhere.
    pub(crate) repeat: bool,
    /// The call may have been applied.
    pub(crate) unknown: bool,
    pub(crate) leader: Option<String>,
}

impl Refusal {
    pub(crate) fn of(status: &Status) -> Self {
        let mut error = proto::from_status(status);
        if never_left(status) {
            error.kind = ErrorKind::Unavailable;
        }
        let moved = error.subject == Subject::Partition;
        // A frozen container stays so for longer than a call lasts: its caller decides.
        let frozen = error.kind == ErrorKind::Unavailable && error.subject == Subject::Container;
        let passing = matches!(error.kind, ErrorKind::Unavailable | ErrorKind::Indeterminate);
        Self {
            repeat: !needs_level(&error) && (moved || (passing && !frozen)),
            unknown: error.kind == ErrorKind::Indeterminate,
            leader: proto::leader_of(status).map(str::to_owned),
            error,
        }
    }

    /// Whether this is the partition's final verdict. Other refusals say nothing about earlier
    /// attempts.
    pub(super) fn is_by_the_partition(&self) -> bool {
        !self.is_of_the_caller() && !self.is_by_one_server()
    }

    /// Whether the server does not let the caller do this. A lock refuses every caller.
    pub(super) fn is_of_the_caller(&self) -> bool {
        matches!(self.error.kind, ErrorKind::Unauthenticated | ErrorKind::Denied)
            && self.error.subject != Subject::Object
    }

    /// Whether another server may well take the same call.
    fn is_by_one_server(&self) -> bool {
        match self.error.kind {
            ErrorKind::Internal => true,
            // An earlier try may reach the log after the level was raised.
            ErrorKind::Unavailable if needs_level(&self.error) => true,
            ErrorKind::Exhausted => self.error.subject == Subject::Node,
            // A server whose map is old does not know the newest policies.
            _ => self.error.subject == Subject::Policy,
        }
    }

    /// A call that was not sent.
    pub(super) fn before(error: Error) -> Self {
        let kind = error.kind();
        let error = model::Error::new(kind, Subject::Request, error.to_string());
        let repeat = matches!(kind, ErrorKind::Unavailable | ErrorKind::Indeterminate);
        Self { error, repeat, unknown: false, leader: None }
    }
}

/// Whether no connection came about, so that the server cannot have seen the call.
fn never_left(status: &Status) -> bool {
    let mut cause = std::error::Error::source(status);
    while let Some(error) = cause {
        if error.is::<tonic::ConnectError>() {
            return true;
        }
        cause = error.source();
    }
    false
}

/// Whether the request is above the level of the partition, or of the server's release.
fn needs_level(error: &model::Error) -> bool {
    error.kind == ErrorKind::Unavailable && error.message.starts_with(proto::NEEDS_LEVEL)
}

/// Explains the refusal of a request of `level` by a server whose release lacks that level. Such a
/// server denies methods that it does not know, and calls unknown values invalid.
pub(crate) fn explain_older(status: Status, level: u32) -> Status {
    let older = proto::level_of(&status).is_some_and(|known| known < level);
    if !older || !matches!(proto::from_status(&status).kind, ErrorKind::Denied | ErrorKind::Invalid)
    {
        return status;
    }
    proto::to_status(&model::Error::unavailable(format!(
        "{} {level}, and a metadata node runs an older release: install the new one on every \
         node; a cluster then needs `cairn cluster upgrade`",
        proto::NEEDS_LEVEL
    )))
}
