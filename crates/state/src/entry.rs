//! Log entries and their encoding.

use crate::{Command, Fatal, ImportBody, VersionPayload, codec, replay::Features};
use model::{Error, ErrorKind, RequestId, Subject, Writer, clock::ClockJump, level};
use serde::{Deserialize, Serialize};

/// The largest encoded entry.
pub const MAX_ENTRY_BYTES: usize = 256 * 1024;

/// Most entries have fewer bytes than this apart from inline data, and are encoded without a second allocation.
const TYPICAL_ENTRY_BYTES: usize = 768;

/// The first byte of an entry with a writer. The writer follows, and then an entry of format 2, 3 or 4.
const WRITER_FORMAT: u8 = 5;

/// A command with the time and the request id that its proposer gave it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Entry {
    /// The log index: given by the log, not encoded.
    pub index: u64,
    /// The proposer's clock, in microseconds since 1970, or more where log time is ahead of it.
    /// Log time follows it, but never decreases.
    pub time: u64,
    /// By how many microseconds `time` is ahead of the proposer's clock. Entries below feature level 2 do not carry it.
    pub ahead: u64,
    /// A recent jump of the proposer's clock. Entries below feature level 13 do not carry it.
    pub jump: Option<ClockJump>,
    /// The log time after which the command is rejected. Entries below feature level 13 do not carry it.
    pub expires: Option<u64>,
    /// The sender of a command that [records one](Command::records_writer). Entries below feature level 13 do not
    /// carry it.
    pub writer: Option<Writer>,
    /// The client's idempotency key, under which the reply is stored.
    pub request: Option<RequestId>,
    pub command: Command,
}

#[derive(Serialize, Deserialize)]
struct EntryBody<C> {
    time: u64,
    request: Option<RequestId>,
    command: C,
}

impl Command {
    /// The size of the command's inline data, or 0.
    pub fn inline_data_bytes(&self) -> usize {
        match self {
            Self::StoreObject(command) => match &command.content {
                VersionPayload::Bytes { bytes, .. } => bytes.len(),
                VersionPayload::Chunks { .. } => 0,
            },
            Self::ImportObject(command) => match &command.body {
                ImportBody::Bytes { bytes, .. } => bytes.len(),
                _ => 0,
            },
            Self::WithinQuota(within) => within.command.inline_data_bytes(),
            _ => 0,
        }
    }

    /// Whether the command changes a user, an identity or an access key. At a site that has only a copy of the account,
    /// it depends on the sender whether that is permitted.
    pub fn changes_identity(&self) -> bool {
        matches!(
            self,
            Self::PutUser(_)
                | Self::PutIdentity(_)
                | Self::PutAccessKey(_)
                | Self::PutExpiringKey(_)
                | Self::SetSuspended(_)
        )
    }

    /// The container whose objects or settings a client's command changes.
    pub fn changed_container(&self) -> Option<&model::ContainerId> {
        Some(match self {
            Self::Commit(command) => &command.container,
            Self::StoreObject(command) => &command.container,
            Self::CompleteUpload(command) => &command.container,
            Self::DeleteObject(command) => &command.container,
            Self::RemoveObject(command) => &command.container,
            Self::DescribeObject(command) => &command.container,
            Self::UpdateObject(command) => &command.container,
            Self::MakeCurrent(command) => &command.container,
            Self::LockObject(command) => &command.container,
            Self::Truncate(command) => &command.container,
            Self::Drain(command) => &command.container,
            Self::Purge(command) => &command.container,
            Self::Flush(command) => &command.container,
            Self::FlushUnlocked(command) => &command.flush.container,
            Self::PutDocument(command) => &command.container,
            Self::UpdateContainer(command) => &command.container,
            Self::LockContainer(crate::LockContainer::Existing(container, _))
            | Self::DeleteContainer { container }
            | Self::DeleteEmptyContainer { container, .. } => container,
            Self::WithinQuota(within) => return within.command.changed_container(),
            _ => return None,
        })
    }

    /// Whether the command can make a change that a rewind of its sender's key must revert or report.
    pub fn records_writer(&self) -> bool {
        match self {
            Self::Commit(_)
            | Self::StoreObject(_)
            | Self::CompleteUpload(_)
            | Self::DeleteObject(_)
            | Self::RemoveObject(_)
            | Self::DescribeObject(_)
            | Self::UpdateObject(_)
            | Self::LockObject(_)
            | Self::Truncate(_)
            | Self::CreateUpload(_)
            | Self::StorePart(_)
            | Self::AbortUpload(_)
            | Self::Purge(_)
            | Self::Flush(_)
            | Self::FlushUnlocked(_)
            | Self::SyncObject(_)
            | Self::PutDocument(_)
            | Self::LockContainer(_)
            | Self::UpdateContainer(_)
            | Self::DeleteContainer { .. }
            | Self::DeleteEmptyContainer { .. }
            | Self::Drain(_) => true,
            Self::WithinQuota(within) => within.command.records_writer(),
            _ => false,
        }
    }
}

impl Entry {
    /// Encodes the entry, without its index, for the log of a partition at `level`. Fails with
    /// *unavailable* if the command needs a higher level, *exhausted* if the entry is too large, and
    /// *invalid* if it could not be decoded or applied: such an entry would halt every replica.
    pub fn encode(&self, level: u32) -> Result<Vec<u8>, Error> {
        let needed = self.command.level();
        if needed > level {
            return Err(model::rejection::partition_needs_level(needed, level));
        }
        if let Command::RaiseFeatureLevel { level } = self.command
            && level > level::HIGHEST
        {
            let message = format!("this build knows feature levels up to {}", level::HIGHEST);
            return Err(Error::invalid(message));
        }
        let features = Features::of(level);
        let encoded = EntryBody { time: self.time, request: self.request, command: &self.command };
        let failed =
            |e: codec::EncodeError| Error::internal(format!("a command cannot be encoded: {e}"));
        let mut buffer = Vec::with_capacity(TYPICAL_ENTRY_BYTES + self.command.inline_data_bytes());
        if let Some(writer) = &self.writer
            && features.has_writers()
        {
            buffer = postcard::serialize_with_flavor(&(WRITER_FORMAT, writer), buffer)
                .map_err(failed)?;
        }
        let lifetime = self.expires.map(|expires| expires.saturating_sub(self.time));
        let bytes = match (lifetime, self.jump) {
            (Some(lifetime), jump) if features.has_expiring_entries() => {
                postcard::serialize_with_flavor(&(4u8, self.ahead, jump, lifetime, encoded), buffer)
            }
            (_, Some(jump)) if features.has_dates() => {
                postcard::serialize_with_flavor(&(3u8, self.ahead, jump, encoded), buffer)
            }
            _ if features.has_leader_clock() => {
                postcard::serialize_with_flavor(&(2u8, self.ahead, encoded), buffer)
            }
            _ => postcard::serialize_with_flavor(&(1u8, encoded), buffer),
        };
        let bytes = bytes.map_err(failed)?;
        if bytes.len() > MAX_ENTRY_BYTES {
            return Err(Error::new(
                ErrorKind::Exhausted,
                Subject::Request,
                format!(
                    "the request takes {} bytes of the log; at most {MAX_ENTRY_BYTES} are allowed",
                    bytes.len()
                ),
            ));
        }
        Self::decode(self.index, &bytes)
            .map_err(|e| Error::invalid(format!("the request is out of bounds: {e}")))?;
        Ok(bytes)
    }

    /// Reads an entry back. Any bytes that `encode` cannot have written are fatal.
    pub fn decode(index: u64, bytes: &[u8]) -> Result<Self, Fatal> {
        let fail = |reason: String| Fatal::Entry { reason };
        let (writer, bytes) = match bytes {
            [WRITER_FORMAT, rest @ ..] => {
                let (writer, rest) =
                    postcard::take_from_bytes::<Writer>(rest).map_err(|e| fail(e.to_string()))?;
                (Some(writer), rest)
            }
            _ => (None, bytes),
        };
        let (format, body) = bytes.split_first().ok_or_else(|| fail("it is empty".into()))?;
        let clock = match format {
            1 if writer.is_none() => Ok((0, None, None, body)),
            2 => postcard::take_from_bytes(body).map(|(ahead, rest)| (ahead, None, None, rest)),
            3 => postcard::take_from_bytes(body)
                .map(|((ahead, jump), rest)| (ahead, Some(jump), None, rest)),
            4 => postcard::take_from_bytes(body)
                .map(|((ahead, jump, lifetime), rest)| (ahead, jump, Some(lifetime), rest)),
            _ => return Err(fail(format!("its format {format} is unknown"))),
        };
        let (ahead, jump, lifetime, body) = clock.map_err(|e| fail(e.to_string()))?;
        let (EntryBody { time, request, command }, rest) =
            postcard::take_from_bytes::<EntryBody<Command>>(body)
                .map_err(|e| fail(e.to_string()))?;
        if !rest.is_empty() {
            return Err(fail(format!("{} bytes follow it", rest.len())));
        }
        let expires = lifetime.map(|lifetime: u64| time.saturating_add(lifetime));
        Ok(Self { index, time, ahead, jump, expires, writer, request, command })
    }
}
