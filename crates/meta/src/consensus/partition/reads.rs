//! Views of a replica's state, and what each of them is sure to include.
//!
//! A linearizable view usually needs a *read-index round*, in which a quorum confirms that this replica still leads. A
//! recent view relies on the quorum's last response instead, and a local view on nothing.

use super::{DEADLINE, LEASE, MAX_LEADER_SILENCE, Partition, RequestError, stopping_error};
use crate::{
    consensus::raft::{Raft, TypeConfig, address_of},
    peers::admission_state::AdmissionState,
};
use kvstore::Read;
use model::{Error, ErrorKind, Subject};
use openraft::{
    LinearizerOption, RaftMetrics, ReadPolicy, ServerState,
    async_runtime::WatchReceiver,
    errors::{LinearizableReadError, RaftError},
};
use std::sync::Arc;
use std::sync::atomic::Ordering;
use tokio::{
    sync::{mpsc, oneshot},
    time::{Instant, timeout, timeout_at},
};

impl Partition {
    /// A log index that covers everything acknowledged before the call.
    pub async fn read_index(&self) -> Result<u64, RequestError> {
        drop(self.view_at_any_level().await?);
        Ok(*self.inner.replica.applied.borrow())
    }

    /// Confirms leadership and returns a linearizable view, which includes everything acknowledged before the call.
    pub async fn linearizable_view(&self) -> Result<Box<dyn Read>, RequestError> {
        self.wait_until_current().await?;
        self.check_is_converted()?;
        self.current_view()
    }

    /// As [`Self::linearizable_view`], also of a partition that is not converted yet.
    pub async fn view_at_any_level(&self) -> Result<Box<dyn Read>, RequestError> {
        self.wait_until_current().await?;
        self.current_view()
    }

    /// Returns once this replica is known to lead, and has applied everything acknowledged before the call.
    async fn wait_until_current(&self) -> Result<(), RequestError> {
        if self.is_sole_leader() {
            return Ok(());
        }
        self.check_is_leader()?;
        // The clone counts this read as waiting, for the detection of stalls.
        let _waiting = self.inner.progress.reads.clone();
        self.await_unless_disk_hangs(false, self.confirm_leadership()).await?;
        self.inner.progress.confirmed_reads.fetch_add(1, Ordering::Relaxed);
        Ok(())
    }

    fn current_view(&self) -> Result<Box<dyn Read>, RequestError> {
        let view = self.inner.replica.store.snapshot();
        // The partition has left this node meanwhile, so the store may already be cleared.
        if self.is_closed() {
            return Err(RequestError::NotLeader { leader: None, proposed: false });
        }
        Ok(view)
    }

    /// A view that includes everything acknowledged [`proto::RECENT_READ_AGE`] ago, if this replica leads and a quorum
    /// has responded to it since.
    ///
    /// Such a view costs no round trip. It suffices to admit a write, because a deposed leader commits nothing.
    pub fn recent_view(&self) -> Option<Box<dyn Read>> {
        let is_recent = {
            let metrics = self.inner.replica.raft.metrics();
            let metrics = metrics.borrow_watched();
            let confirmed = metrics.last_quorum_acked;
            self.is_caught_up_leader(&metrics)
                && confirmed
                    .is_some_and(|at| openraft::Instant::elapsed(&*at) < proto::RECENT_READ_AGE)
        };
        // After the start of a handover, the successor may lead before this replica learns of it.
        let is_handing_over =
            self.inner.handover_at.lock().is_some_and(|at| at.elapsed() < MAX_LEADER_SILENCE);
        (is_recent && !is_handing_over && !self.is_yielding() && self.is_converted())
            .then(|| self.inner.replica.store.snapshot())
    }

    /// Returns once a quorum has confirmed that this replica leads.
    async fn confirm_leadership(&self) -> Result<(), RequestError> {
        let (reply_to, receiver) = oneshot::channel();
        self.inner.readers.send(reply_to).map_err(|_| stopping_error())?;
        let deadline = Instant::now() + DEADLINE;
        match timeout_at(deadline, receiver).await {
            Ok(Ok(result)) => result,
            // `confirm_reads` drops its readers when it is stopped, and also when a round times out.
            Ok(Err(_)) if Instant::now() < deadline => Err(stopping_error()),
            Ok(Err(_)) | Err(_) => Err(self.timeout_error(ErrorKind::Unavailable)),
        }
    }

    /// A view of this replica alone, which may be behind.
    pub fn local_view(&self) -> Box<dyn Read> {
        self.inner.replica.store.snapshot()
    }

    /// Whether this replica is the only voter, and [has caught up](Self::is_caught_up_leader).
    ///
    /// Reads then need no read-index round: no other node can have acknowledged anything, and this node acknowledges
    /// only applied commands. A second voter is visible here before it can help commit anything.
    fn is_sole_leader(&self) -> bool {
        let metrics = self.inner.replica.raft.metrics();
        let metrics = metrics.borrow_watched();
        let voters = metrics.membership_config.membership().get_joint_config();
        let is_sole_voter =
            matches!(&voters[..], [only] if only.len() == 1 && only.contains(&self.inner.node));
        is_sole_voter && self.is_caught_up_leader(&metrics)
    }

    /// Whether this replica leads, and has applied everything that was acknowledged before its start and its term.
    fn is_caught_up_leader(&self, metrics: &RaftMetrics<TypeConfig>) -> bool {
        // After a restart, a sole voter may still lead in the same term, with entries that are not applied yet.
        let caught_up = metrics.last_applied.is_some_and(|applied| {
            applied.leader_id.term == metrics.current_term
                && applied.index >= self.inner.replica.opened_at
        });
        caught_up && metrics.state == ServerState::Leader && metrics.running_state.is_ok()
    }
}

/// Serves all waiting readers with one shared read-index round.
pub(super) async fn confirm_reads(
    raft: Raft,
    admission: Arc<AdmissionState>,
    mut requests: mpsc::UnboundedReceiver<oneshot::Sender<Result<(), RequestError>>>,
) {
    while let Some(first) = requests.recv().await {
        let mut readers = vec![first];
        while let Ok(reader) = requests.try_recv() {
            readers.push(reader);
        }
        let quorum_timeout = LEASE + transport::load::lag() + admission.loads.lag_of_peers();
        let round = LinearizerOption::from(ReadPolicy::ReadIndex).with_wait_timeout(quorum_timeout);
        // A leader that is deposed before its first entry is committed could wait for that commit forever. The readers
        // have then reached their own deadlines.
        let Ok(confirmed) = timeout(DEADLINE, raft.ensure_linearizable(round)).await else {
            continue;
        };
        let result = confirmed.map(drop).map_err(read_error);
        for reader in readers {
            let _ = reader.send(result.clone());
        }
    }
}

fn read_error(error: RaftError<TypeConfig, LinearizableReadError<TypeConfig>>) -> RequestError {
    match error {
        RaftError::APIError(LinearizableReadError::ForwardToLeader(forward)) => {
            let leader = forward.leader_node.map(|node| address_of(&node).to_owned());
            RequestError::NotLeader { leader, proposed: false }
        }
        RaftError::APIError(LinearizableReadError::QuorumNotEnough(_)) => {
            Error::unavailable("the partition's leader does not reach a quorum of metadata nodes")
                .into()
        }
        RaftError::Fatal(fatal) => Error::new(
            ErrorKind::Unavailable,
            Subject::Partition,
            format!("the partition has stopped: {}", crate::error::stop_reason(&fatal)),
        )
        .into(),
    }
}
