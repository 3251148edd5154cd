//! Proposes a command to a replica, and waits for its result.
//!
//! A single server keeps *copies* of its metadata on its data disks, and starts from the newest copy if the original is
//! lost. So a proposal has three steps: check that the copies can be written, append the command to the log and apply
//! it, and wait for the copies as long as the command's `Urgency` requires. A rejection waits too, since
//! it may tell the caller that an earlier attempt has succeeded.

use super::{DEADLINE, Partition, RequestError, stopping_error, unknown_outcome};
use crate::{
    consensus::{
        proposals::{LaneSender, PendingCommand},
        raft::EncodedEntry,
    },
    storage::copies::Urgency,
};
use bytes::Bytes;
use model::{Administrative, ErrorKind, PartitionId, RequestId};
use std::sync::atomic::Ordering;
use tokio::{
    sync::{mpsc::error::SendTimeoutError, oneshot},
    time::{Instant, timeout_at},
};

impl Partition {
    /// Replicates a command, and returns its result once it is applied locally. `clock` is this node's clock.
    pub async fn propose(
        &self,
        clock: u64,
        request: Option<RequestId>,
        command: state::Command,
    ) -> Result<state::CommandResponse, RequestError> {
        self.propose_within(clock, None, None, request, command).await
    }

    /// Like [`Self::propose`], for a command that is rejected once log time has advanced by `lifetime` microseconds.
    /// The revisions that the command adds or changes record `writer`.
    pub async fn propose_within(
        &self,
        clock: u64,
        lifetime: Option<u64>,
        writer: Option<model::Writer>,
        request: Option<RequestId>,
        command: state::Command,
    ) -> Result<state::CommandResponse, RequestError> {
        if !self.is_converted() {
            // A new leader may not have applied the conversion yet. This waits until it has, or else fails.
            drop(Box::pin(self.linearizable_view()).await?);
        }
        self.replicate(clock, lifetime, writer, request, command).await
    }

    /// Like [`Self::propose`], for the commands that convert the partition.
    pub async fn propose_conversion(
        &self,
        clock: u64,
        command: state::Command,
    ) -> Result<state::CommandResponse, RequestError> {
        self.replicate(clock, None, None, None, command).await
    }

    async fn replicate(
        &self,
        clock: u64,
        lifetime: Option<u64>,
        writer: Option<model::Writer>,
        request: Option<RequestId>,
        command: state::Command,
    ) -> Result<state::CommandResponse, RequestError> {
        self.check_is_leader()?;
        self.inner.admission.check_log()?;
        let copies = &self.inner.replica.copies;
        let urgency = self.urgency_of_copy(&command, request.is_some());
        if let Err(refusal) = copies.admit(urgency) {
            if refusal.kind == ErrorKind::Exhausted {
                // Deleted chunks and the log are then freed early.
                self.inner.space.note_rejection();
            }
            return Err(refusal.into());
        }
        // The clone counts this command as waiting, for the detection of stalls.
        let waiting = self.inner.progress.commands.clone();
        let appending = self.append(clock, lifetime, writer, request, command);
        let reply = self.await_unless_disk_hangs(true, appending).await?;
        // The wait for the copies must not count as a stall of the partition: a disk may have to spin up.
        drop(waiting);
        let is_acknowledged_change = !matches!(urgency, Urgency::Idle | Urgency::Background);
        if is_acknowledged_change && reply.is_ok() {
            let applied = *self.inner.replica.applied.borrow();
            self.inner.last_change.fetch_max(applied, Ordering::Relaxed);
        }
        let copied = copies.wait_before_reply(urgency).await;
        if copied.is_err() && urgency == Urgency::Revocation && reply.is_ok() {
            let message = "the revocation is in effect, but too few data disks have a copy of it, \
                           so the loss of the system disk could undo it: see `cairn status`";
            return Err(model::Error::indeterminate(message).into());
        }
        copied?;
        Ok(reply?)
    }

    /// How soon a command must reach the copies that a single server keeps of its metadata on the data disks.
    /// `is_requested` is false for the commands of workers.
    fn urgency_of_copy(&self, command: &state::Command, is_requested: bool) -> Urgency {
        use state::Command;
        let copies = &self.inner.replica.copies;
        let is_directory = self.id() == PartitionId::DIRECTORY;
        match command {
            // These occur even if nobody writes, and must not wake the disks. They record the date, the workers'
            // passes, and the use of access keys.
            Command::OutboxDelivered { indexes } if indexes.is_empty() => Urgency::Idle,
            Command::AdvanceWorker(_) | Command::RecordKeyUses(_) => Urgency::Idle,
            // These must not wait for the copies, whose disks may have to spin up: a chunk server sends no heartbeat
            // while it registers a volume.
            Command::RegisterVolume(_)
            | Command::OpenVolume(_)
            | Command::OpenKind { .. }
            | Command::SetLiveness { .. } => Urgency::Background,
            // Without a quorum of copies, a server must still start, and an operator must be able to give disks up.
            Command::SetAdministrative { administrative: Administrative::Out, .. } => {
                Urgency::IfPossible
            }
            _ if self.is_startup_command(command) => Urgency::IfPossible,
            _ if copies.is_starting() && (is_directory || !copies.has_members()) => {
                Urgency::IfPossible
            }
            // A start from any quorum of the copies must bring back no deleted user or key.
            _ if may_revoke(command) => Urgency::Revocation,
            _ if copies.lacks_space() && (!is_requested || may_free_space(command)) => {
                Urgency::IfPossible
            }
            _ if is_directory => Urgency::BeforeReply,
            _ => Urgency::WithinLag,
        }
    }

    /// Appends a command to the log, and waits for its result.
    async fn append(
        &self,
        clock: u64,
        lifetime: Option<u64>,
        writer: Option<model::Writer>,
        request: Option<RequestId>,
        command: state::Command,
    ) -> Result<state::Reply, RequestError> {
        self.inner.admission.check_clock()?;
        if !self.is_startup_command(&command) {
            self.inner.space.check().await?;
        }
        let applied_state = &self.inner.replica.applied_state;
        let time = applied_state.time.next(clock);
        let level = applied_state.level();
        if command.level() > level && self.inner.admission.awaits_upgrade.load(Ordering::Relaxed) {
            // The automatic upgrade is pending. Clients retry this error, unlike the error for a feature level that an
            // operator has to upgrade.
            return Err(model::Error::unavailable("the cluster is still starting").into());
        }
        let parts = command.assembled_parts();
        let has_inline_data = command.inline_data_bytes() > 0;
        // `time` is log time, which never goes back, and so can be ahead of the clock. The entry also reports a recent
        // jump of the clock, which may be wrong.
        let ahead = time.saturating_sub(clock);
        let jump = applied_state.time.clock_jump(clock).filter(|_| !self.trusts_clock());
        let expires = lifetime.map(|lifetime| time.saturating_add(lifetime));
        let entry = state::Entry { index: 0, time, ahead, jump, expires, writer, request, command };
        let entry = EncodedEntry(Bytes::from(entry.encode(level)?));
        let (reply_to, receiver) = oneshot::channel();
        let pending = PendingCommand { entry, has_inline_data, parts, reply_to };
        submit(&self.inner.proposals, pending, receiver, |kind| self.timeout_error(kind)).await
    }

    /// Whether a node proposes the command once at startup. It must be able to start and serve reads while it refuses
    /// changes.
    fn is_startup_command(&self, command: &state::Command) -> bool {
        use state::Command;
        !self.is_converted()
            || matches!(command, Command::RaiseFeatureLevel { .. } | Command::UpdateNode { .. })
    }
}

/// Whether a command of the directory can take a right away.
fn may_revoke(command: &state::Command) -> bool {
    use state::{Command, PutAccessKey};
    let changes_key = |put: &PutAccessKey| {
        matches!(put, PutAccessKey::Existing { .. } | PutAccessKey::Secret { .. })
    };
    match command {
        Command::PutUser(put) => !put.create,
        Command::PutIdentity(put) => !put.creates(),
        Command::PutAccessKey(put) => changes_key(put),
        Command::PutExpiringKey(expiring) => changes_key(&expiring.put),
        Command::DeleteUser { .. }
        | Command::DeleteIdentity { .. }
        | Command::DeleteAccessKey(_)
        | Command::SetSuspended(_)
        | Command::EndLogin(_)
        | Command::DeleteShareLink { .. }
        | Command::PutKmsKey(..)
        | Command::DeleteKmsKey { .. }
        | Command::SetSite(_) => true,
        _ => false,
    }
}

/// Whether a command deletes data, or is one with which an operator tends the disks.
fn may_free_space(command: &state::Command) -> bool {
    use state::Command;
    let changes_rights = matches!(
        command,
        Command::PutUser(_)
            | Command::PutAccessKey(_)
            | Command::PutExpiringKey(_)
            | Command::PutDocument(_)
            | Command::LockObject(_)
    );
    !command.grows() && !changes_rights
}

/// Queues a command and waits for its result, both within one [`DEADLINE`]. A command that is still queued at the
/// deadline never enters the log. Otherwise a retry with inline data could arrive there after the result of its first
/// attempt was forgotten, and be applied twice (see `service::objects::inline::age`).
async fn submit(
    sender: &LaneSender,
    pending: PendingCommand,
    receiver: oneshot::Receiver<Result<state::Reply, RequestError>>,
    timeout_error: impl FnOnce(ErrorKind) -> RequestError,
) -> Result<state::Reply, RequestError> {
    let deadline = Instant::now() + DEADLINE;
    match sender.send(pending, DEADLINE).await {
        Ok(()) => {}
        Err(SendTimeoutError::Closed(_)) => return Err(stopping_error()),
        Err(SendTimeoutError::Timeout(_)) => return Err(timeout_error(ErrorKind::Unavailable)),
    }
    match timeout_at(deadline, receiver).await {
        Ok(Ok(reply)) => reply,
        // The command was dropped without a reply. Before the deadline, that is reported as a stop of the partition.
        // Afterwards it counts as a timeout, because a batch that times out also drops its commands.
        Ok(Err(_)) if Instant::now() < deadline => {
            Err(unknown_outcome("the partition stopped before it responded"))
        }
        Ok(Err(_)) | Err(_) => Err(timeout_error(ErrorKind::Indeterminate)),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::consensus::proposals::CommandLanes;

    #[tokio::test(start_paused = true)]
    async fn waiting_for_queue_capacity_counts_against_the_deadline() {
        let command = || {
            let (reply_to, receiver) = oneshot::channel();
            let (entry, has_inline_data) = (EncodedEntry(Bytes::new()), true);
            (PendingCommand { entry, has_inline_data, parts: 0, reply_to }, receiver)
        };
        let (sender, mut lanes) = CommandLanes::new();
        while sender.send(command().0, DEADLINE).await.is_ok() {}
        let (start, (pending, receiver)) = (Instant::now(), command());
        let (outcome, _) =
            tokio::join!(submit(&sender, pending, receiver, |_| stopping_error()), async {
                tokio::time::sleep(DEADLINE / 2).await;
                lanes.take(1)
            });
        assert!(outcome.is_err());
        assert_eq!((start.elapsed(), lanes.queued()), (DEADLINE, 1));
        assert!(lanes.take(1).is_empty());
    }
}
