//! Puts the commands of a partition into its log, in batches.
//!
//! Commands wait in two queues, the *lanes*. For each batch, `propose_batches` takes permits, gathers commands, and
//! submits them as one log entry. A batch is *full* if it had no room for a waiting command. A *send window* is the
//! number of bytes that may be unacknowledged on the link to a follower.

mod lanes;

pub use lanes::{CommandLanes, LaneSender};

use super::{
    partition::{DEADLINE, LEASE, RequestError, unknown_outcome},
    raft::{BatchReplies, CommandBatch, EncodedEntry, Raft, TypeConfig, address_of},
};
use crate::peers::{
    admission_state::AdmissionState, connections::PeerConnections, window::MIN_WINDOW_BYTES,
};
use futures::future::maybe_done;
use model::{Error, ErrorKind, rejection::overloaded};
use openraft::{
    async_runtime::WatchReceiver,
    errors::{ClientWriteError, ForwardReason},
    impls::ProgressResponder,
};
use std::{pin::pin, sync::Arc, time::Duration};
use tokio::{
    sync::{OwnedSemaphorePermit, Semaphore, oneshot},
    time::{Instant, timeout},
};

/// The permits that limit a partition's batches in flight. A batch takes:
///
/// - usually half of them, so that the next batch is sent while the previous one is synced;
/// - only [`full_batch_permits`] if it is full, so that enough batches are in flight to use a large send window;
/// - all of them on a single voter, which has no followers to send to. The next batch grows meanwhile.
const PERMITS: usize = 64;

/// A batch that takes longer than this is *slow*. It then keeps only the permits for its bytes, so that commands do not
/// wait for a long round trip.
const SLOW_BATCH: Duration = Duration::from_millis(20);

/// The fewest permits that a slow batch keeps.
const MIN_PERMITS: usize = 8;

/// Maximum batch size of a single voter. Larger groups use [`MIN_WINDOW_BYTES`].
const SOLO_BATCH_BYTES: usize = 512 * 1024;

/// How long a single voter waits after a batch for its callers' next commands. A batch costs as much CPU time as
/// several commands.
const LINGER: Duration = Duration::from_millis(2);

/// With fewer concurrent callers, a batch does not linger.
const LINGER_CALLERS: usize = 3;

/// A command that waits to be put into the log.
pub struct PendingCommand {
    /// The command, encoded for the log.
    pub entry: EncodedEntry,
    /// Whether it carries inline data.
    pub has_inline_data: bool,
    /// The number of multipart upload parts that the command assembles.
    pub parts: u64,
    /// Receives its result.
    pub reply_to: oneshot::Sender<Result<state::Reply, RequestError>>,
}

/// Collects waiting commands into batches, and appends them to the log. All commands that arrive during one sync share
/// the next sync.
pub async fn propose_batches(
    raft: Raft,
    admission: Arc<AdmissionState>,
    peers: Arc<PeerConnections>,
    mut lanes: CommandLanes,
) {
    let in_flight = Arc::new(Semaphore::new(PERMITS));
    let mut last_batch_len = 0;
    let mut was_full = false;
    loop {
        let is_sole_voter =
            raft.metrics().borrow_watched().membership_config.voter_ids().count() == 1;
        let permits = if is_sole_voter {
            PERMITS
        } else if was_full {
            full_batch_permits(&peers)
        } else {
            PERMITS / 2
        };
        let Ok(mut permit) = in_flight.clone().acquire_many_owned(permits as u32).await else {
            return;
        };

        // The callers of the last batch are likely to send their next commands soon.
        let callers = last_batch_len + lanes.queued();
        let expected = if is_sole_voter && callers >= LINGER_CALLERS { callers } else { 1 };
        if !lanes.gather(expected, Instant::now() + LINGER).await {
            return;
        }
        let max_bytes = if is_sole_voter { SOLO_BATCH_BYTES } else { MIN_WINDOW_BYTES };
        let batch = lanes.take(max_bytes);
        last_batch_len = batch.len();
        was_full = !is_sole_voter && lanes.has_left_commands();
        if was_full {
            // A full batch keeps fewer permits than it may have taken.
            let excess = permits.saturating_sub(full_batch_permits(&peers));
            drop(permit.split(excess));
        }
        if batch.is_empty() {
            continue;
        }

        // The permits beyond those that a slow batch keeps are split off, so that they can be released early.
        let extra_permit = if is_sole_voter {
            None
        } else {
            let kept = slow_batch_permits(&batch, &peers);
            permit.split(permit.num_permits().saturating_sub(kept))
        };
        let lag = transport::load::lag() + admission.loads.lag_of_peers();
        write_batch(&raft, batch, permit, extra_permit, lag).await;
    }
}

/// The permits for a batch of [`MIN_WINDOW_BYTES`]. All permits together stand for twice the largest send window.
fn full_batch_permits(peers: &PeerConnections) -> usize {
    PERMITS / 2 * MIN_WINDOW_BYTES / peers.largest_window_bytes()
}

/// The permits that a batch keeps after [`SLOW_BATCH`], in proportion to its bytes.
fn slow_batch_permits(batch: &[PendingCommand], peers: &PeerConnections) -> usize {
    let bytes: usize = batch.iter().map(|pending| pending.entry.0.len()).sum();
    (full_batch_permits(peers) * bytes / MIN_WINDOW_BYTES).max(MIN_PERMITS)
}

/// Submits a batch to Raft. A task delivers the results, and holds `permit` until then. It holds `extra_permit` for at
/// most [`SLOW_BATCH`]. `lag` is the delay that busy processors add to a message, on this node and its slowest peer
/// together.
async fn write_batch(
    raft: &Raft,
    batch: Vec<PendingCommand>,
    permit: OwnedSemaphorePermit,
    extra_permit: Option<OwnedSemaphorePermit>,
    lag: Duration,
) {
    let (entries, senders): (Vec<_>, Vec<_>) =
        batch.into_iter().map(|pending| (pending.entry, pending.reply_to)).unzip();
    // Openraft preserves the order in which batches are submitted.
    let (responder, response) = ProgressResponder::complete_only();
    match raft.client_write_ff(CommandBatch(entries), Some(responder)).await {
        Ok(()) => {
            tokio::spawn(async move {
                // Openraft never responds for an entry that another leader's snapshot has replaced. Later batches must
                // not wait for it.
                let mut response = pin!(maybe_done(timeout(DEADLINE, response)));
                if let Some(extra_permit) = extra_permit {
                    let _ = timeout(SLOW_BATCH, &mut response).await;
                    drop(extra_permit);
                }
                response.as_mut().await;
                drop(permit);
                let Some(Ok(result)) = response.take_output() else { return };
                let result = result.ok().map(|written| written.map(|response| response.data));
                send_replies(result, senders, lag);
            });
        }
        Err(fatal) => {
            let error = Error::unavailable(format!("the partition has stopped: {fatal}"));
            for reply_to in senders {
                let _ = reply_to.send(Err(error.clone().into()));
            }
        }
    }
}

type WriteResult = Result<BatchReplies, ClientWriteError<TypeConfig>>;

/// Passes the result of a batch to the callers of its commands. `None` means that Raft stopped without a result.
fn send_replies(
    result: Option<WriteResult>,
    senders: Vec<oneshot::Sender<Result<state::Reply, RequestError>>>,
    lag: Duration,
) {
    match result {
        Some(Ok(replies)) => {
            for (reply_to, reply) in senders.into_iter().zip(replies.0) {
                let _ = reply_to.send(Ok(reply));
            }
        }
        // Openraft rejects commands once the followers' responses are older than the lease. If the nodes lag this much,
        // the likely cause is an overload, and not a new leader.
        Some(Err(ClientWriteError::ForwardToLeader(forward)))
            if forward.reason == ForwardReason::LeaseExpired && lag >= LEASE / 2 =>
        {
            let error =
                overloaded(ErrorKind::Unavailable, "the replicas wait for their processors");
            for reply_to in senders {
                let _ = reply_to.send(Err(error.clone().into()));
            }
        }
        Some(Err(error)) => {
            // `proposed` tells the caller that the commands may have entered the log, and may still be committed.
            let (leader, proposed) = match error {
                ClientWriteError::ForwardToLeader(forward) => {
                    (forward.leader_node, forward.reason == ForwardReason::NotLeader)
                }
                ClientWriteError::LogEntryDiscarded(forward) => (forward.leader_node, true),
                _ => (None, true),
            };
            for reply_to in senders {
                let leader = leader.as_ref().map(|node| address_of(node).to_owned());
                let _ = reply_to.send(Err(RequestError::NotLeader { leader, proposed }));
            }
        }
        None => {
            for reply_to in senders {
                let _ = reply_to
                    .send(Err(unknown_outcome("the partition stopped before it responded")));
            }
        }
    }
}
