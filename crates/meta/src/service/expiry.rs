//! Lets the attempts of a call expire, so that a request which the network has delayed cannot overwrite what its client
//! has written since.
//!
//! A client sends each attempt with an expiry, by its estimate of the node's clock. After that time, the attempt's
//! command no longer enters the log.

use super::{
    Services, auth::rights::is_daemon, release::stated_level, scan_ahead::scan_ahead,
    sender::Sender,
};
use crate::consensus::partition::{Partition, RequestError};
use model::{Error, RequestId, level};
use proto::{ATTEMPT_LIFETIME, CLOCK_TRAILER, EXPIRES_HEADER};
use state::{Command, CommandResponse};
use tonic::{Request, Status};

/// By how many microseconds a client's estimate of this node's clock may be ahead.
const MAX_CLOCK_ERROR: u64 = 1_000_000;

/// The longest lifetime of a forwarded call, in microseconds. The receiving node accepts an expiry that is 0 to 11 s
/// away by its own clock (`remaining_lifetime`). With 6 s, that clock may be 5 s ahead or behind.
const MAX_FORWARDED_LIFETIME: u64 = 6_000_000;

impl Services {
    /// A clone that serves one call, and knows the call's expiry and sender.
    pub(super) fn for_call(&self, request: &Request<()>) -> Self {
        let header = request.metadata().get(EXPIRES_HEADER);
        let expires = header.and_then(|value| value.to_str().ok()?.parse().ok());
        let accepts_recent = request.metadata().contains_key(proto::RECENT_READ_HEADER);
        Self {
            node: self.node.clone(),
            expires,
            accepts_recent,
            sender: Sender::of(request),
            serves_user: !is_daemon(request),
            reads_compressed: stated_level(request) >= Some(level::COMPRESSION),
        }
    }

    /// Adds the node's clock to an error, so that the client can correct the expiry of its next attempt.
    pub(super) fn with_clock(&self, mut status: Status) -> Status {
        if self.expires.is_some() {
            status.metadata_mut().insert(CLOCK_TRAILER, self.node.now().into());
        }
        status
    }

    /// Wraps a message for another node, so that it expires with this call.
    pub(super) fn forwarded<T>(&self, message: T) -> Result<Request<T>, Error> {
        let mut request = Request::new(message);
        if let Some(expires) = self.expires {
            let clock = self.node.now();
            let lifetime = remaining_lifetime(expires, clock)?.min(MAX_FORWARDED_LIFETIME);
            request.metadata_mut().insert(EXPIRES_HEADER, (clock + lifetime).into());
        }
        Ok(request)
    }

    /// Proposes a command, unless the call has expired.
    pub(super) async fn propose_in_time(
        &self,
        partition: &Partition,
        request: Option<RequestId>,
        command: Command,
    ) -> Result<CommandResponse, RequestError> {
        scan_ahead(&self.node, partition, &command).await?;
        let clock = self.node.now();
        let lifetime = match self.expires {
            Some(expires) if !may_be_late(&command) => Some(remaining_lifetime(expires, clock)?),
            _ => None,
        };
        self.check_not_being_fenced(partition, &command)?;
        self.check_event_backlog(partition, &command)?;
        let has_writer = command.records_writer() || command.changes_identity();
        let writer = has_writer.then(|| self.sender.writer());
        partition.propose_within(clock, lifetime, writer, request, command).await
    }
}

/// Whether a command may be proposed after its call has expired, because it overwrites nothing that a client wrote.
/// Except for `Abort`, these commands are proposed after a scan, which can take longer than an attempt lives.
fn may_be_late(command: &Command) -> bool {
    matches!(
        command,
        Command::Abort { .. }
            | Command::CorrectCounters(_)
            | Command::RefreshContainer { .. }
            | Command::RaiseFeatureLevel { .. }
            | Command::SuspendUnusedGrants(_)
    )
}

/// The microseconds until an attempt expires. An expiry that is too far ahead would be no bound, and is rejected too.
fn remaining_lifetime(expires: u64, clock: u64) -> Result<u64, Error> {
    let longest = ATTEMPT_LIFETIME.as_micros() as u64 + MAX_CLOCK_ERROR;
    match expires.checked_sub(clock) {
        Some(remaining) if remaining <= longest => Ok(remaining),
        _ => Err(Error::unavailable(format!(
            "the request took more than {} s to reach the log, or the node's clock has changed: check the \
             network and the load of the metadata nodes",
            ATTEMPT_LIFETIME.as_secs()
        ))),
    }
}
