//! Recorded replies by request id, and an index of those ids by age.

use super::{Record, RecordKey, RecordKind, key::KeyParser, malformed_key};
use crate::{CommandResponse, Fatal, LogTime, Reply, reason::Reason};
use model::RequestId;
use serde::{Deserialize, Serialize};

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct RequestRecord {
    /// Log time of the command.
    pub(crate) at: LogTime,
    pub(crate) outcome: RecordedOutcome,
}

/// The result of a command, as it is recorded. The first two variants have the encoding of a [`Reply`], which is
/// what releases 0.1 and 0.2 record.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum RecordedOutcome {
    Accepted(CommandResponse),
    /// Only releases 0.1 and 0.2 have written it.
    RejectedWithMessage(model::Error),
    Rejected(Reason),
}

impl RecordedOutcome {
    pub(crate) fn into_reply(self) -> Reply {
        match self {
            Self::Accepted(response) => Ok(response),
            Self::RejectedWithMessage(error) => Err(error),
            Self::Rejected(reason) => Err(reason.to_error()),
        }
    }
}

impl Record for RequestRecord {}

pub(crate) fn key(request: &RequestId) -> RecordKey {
    RecordKey::new(RecordKind::Request).bytes(&request.0)
}

/// Ids in the order of their commands: by log time, then by log index.
pub(crate) fn expiry() -> RecordKey {
    RecordKey::new(RecordKind::RequestExpiry)
}

pub(crate) fn expiry_key(at: LogTime, index: u64, request: &RequestId) -> RecordKey {
    expiry().log_time(at).u64(index).bytes(&request.0)
}

/// Parses an index key into log time and request id.
pub(crate) fn parse_expiry(key: &[u8]) -> Result<(LogTime, RequestId), Fatal> {
    let mut parts = KeyParser::of(key);
    let at = parts.log_time();
    let _index = parts.u64();
    let entry = at.zip(parts.fixed().map(RequestId));
    entry.and_then(|entry| parts.end(entry)).ok_or_else(|| malformed_key(key))
}
