//! Puts the commands of a partition into its log, in batches.

mod lanes;

pub use lanes::{Entrance, Lanes};

use crate::{
    partition::{DEADLINE, Refusal, unknown},
    raft::{Batch, EncodedEntry, MESSAGE_BYTES, Raft, Replies, sequence},
    standing::Standing,
};
use model::Error;
use openraft::error::{ClientWriteError, ForwardToLeader};
use std::{sync::Arc, time::Duration};
use store::Store;
use tokio::{
    sync::{OwnedSemaphorePermit, Semaphore, oneshot},
    time::{Instant, timeout},
};

/// Batches a partition has under way: the next one travels while the one before it is synced.
/// A single voter sends nothing, so it has one under way and the next grows meanwhile.
const BATCHES_AHEAD: u32 = 2;

/// Bytes of a batch of a single voter. Others keep to [`MESSAGE_BYTES`].
const ALONE_BYTES: usize = 512 * 1024;

/// How long after a batch a single voter waits for the next commands of its callers. A batch costs
/// as much processor time as several commands.
const LINGER: Duration = Duration::from_millis(2);

/// With fewer callers at once, nothing is waited for.
const LINGER_CALLERS: usize = 3;

/// A command that waits to be put into the log.
pub struct Pending {
    /// As the log keeps it.
    pub entry: EncodedEntry,
    /// The time that it carries.
    pub time: u64,
    /// The feature level at which it was encoded.
    pub level: u32,
    /// Whether it does something else where an object has expired.
    pub depends_on_expiry: bool,
    /// Whether it carries a small content.
    pub has_content: bool,
    /// The parts that it makes a version of.
    pub parts: u64,
    /// Takes its answer.
    pub answer: oneshot::Sender<Result<state::Reply, Refusal>>,
}

/// Gathers what waits into batches and puts them into the log. Everything that arrives while a
/// batch is synced shares the next sync.
pub async fn propose_batches(
    raft: Raft,
    store: Arc<dyn Store>,
    standing: Arc<Standing>,
    mut lanes: Lanes,
) {
    // The latest time that a command carried.
    let mut log_time = 0;
    let ahead = Arc::new(Semaphore::new(BATCHES_AHEAD as usize));
    let mut answered = 0;
    loop {
        let alone = raft.metrics().borrow().membership_config.voter_ids().count() == 1;
        let (permits, bytes) =
            if alone { (BATCHES_AHEAD, ALONE_BYTES) } else { (1, MESSAGE_BYTES) };
        let Ok(permit) = ahead.clone().acquire_many_owned(permits).await else { return };
        let callers = answered + lanes.waiting();
        let expected = if alone && callers >= LINGER_CALLERS { callers } else { 1 };
        if !lanes.gather(expected, Instant::now() + LINGER).await {
            return;
        }
        let mut batch = lanes.take(bytes);
        answered = batch.len();
        if batch.is_empty() {
            continue;
        }
        log_time = batch.iter().map(|pending| pending.time).fold(log_time, u64::max);
        let clock = standing.now();
        if log_time > clock
            && batch.iter().any(|pending| pending.depends_on_expiry)
            && let Err(refusal) = spare_unexpired(&raft, &*store, clock, &mut batch).await
        {
            for pending in batch {
                let _ = pending.answer.send(Err(refusal.clone()));
            }
            continue;
        }
        write(&raft, batch, permit).await;
    }
}

/// Hands a batch to consensus. A task gives its answers, and holds the permit until then.
async fn write(raft: &Raft, batch: Vec<Pending>, permit: OwnedSemaphorePermit) {
    let (entries, answers): (Vec<_>, Vec<_>) =
        batch.into_iter().map(|p| (p.entry, p.answer)).unzip();
    // The library keeps the order in which batches are handed over.
    match raft.client_write_ff(Batch(entries)).await {
        Ok(answered) => {
            tokio::spawn(async move {
                // The library never answers for an entry that a snapshot from another
                // leader has covered; others must not wait for that.
                let result = timeout(DEADLINE, answered).await;
                drop(permit);
                let Ok(result) = result else { return };
                give_answers(result.map(|r| r.map(|w| w.data)).ok(), answers);
            });
        }
        Err(fatal) => {
            let error = Error::unavailable(format!("the partition has stopped: {fatal}"));
            for answer in answers {
                let _ = answer.send(Err(error.clone().into()));
            }
        }
    }
}

/// Changes the commands of a batch so that none takes an object for expired that is not by the
/// clock. Each command is checked against the state that it will meet.
async fn spare_unexpired(
    raft: &Raft,
    store: &dyn Store,
    clock: u64,
    batch: &mut [Pending],
) -> Result<(), Refusal> {
    // Once this is answered, all that was put into the log before is applied here.
    let Ok(Ok(settled)) = timeout(DEADLINE, raft.client_write(Batch(Vec::new()))).await else {
        return Err(Refusal::NotLeader { leader: None, proposed: false });
    };
    let index = settled.log_id.index + 1;
    let failed = |fatal: state::Fatal| Error::internal(fatal.to_string());
    let view = store.snapshot();
    let mut state = state::Batch::new(&*view);
    for (ordinal, pending) in batch.iter_mut().enumerate() {
        let entry = state::Entry::decode(sequence(index, ordinal), &pending.entry.0);
        let mut entry = entry.map_err(failed)?;
        if pending.depends_on_expiry {
            entry.command.spare_unexpired(state.view(), clock).map_err(failed)?;
            pending.entry = EncodedEntry(entry.encode(pending.level)?.into());
        }
        let _ = state.apply(&entry).map_err(failed)?;
    }
    Ok(())
}

type Written = Result<Replies, ClientWriteError<u64, openraft::BasicNode>>;

fn give_answers(
    result: Option<Written>,
    answers: Vec<oneshot::Sender<Result<state::Reply, Refusal>>>,
) {
    match result {
        Some(Ok(replies)) => {
            for (answer, reply) in answers.into_iter().zip(replies.0) {
                let _ = answer.send(Ok(reply));
            }
        }
        Some(Err(error)) => {
            let leader = match error {
                ClientWriteError::ForwardToLeader(ForwardToLeader { leader_node, .. }) => {
                    leader_node.map(|n| n.addr)
                }
                ClientWriteError::ChangeMembershipError(_) => None,
            };
            for answer in answers {
                let leader = leader.clone();
                let _ = answer.send(Err(Refusal::NotLeader { leader, proposed: true }));
            }
        }
        None => {
            for answer in answers {
                let _ = answer.send(Err(unknown("the partition stopped before it answered")));
            }
        }
    }
}
