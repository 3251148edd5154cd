//! Puts the commands of a partition into its log, in batches.

use crate::{
    partition::{DEADLINE, Refusal, unknown},
    raft::{Batch, EncodedEntry, MAX_BATCH, MESSAGE_BYTES, Raft, Replies, sequence},
    standing::Standing,
};
use model::Error;
use openraft::error::{ClientWriteError, ForwardToLeader};
use std::sync::Arc;
use store::Store;
use tokio::{
    sync::{mpsc, oneshot},
    time::timeout,
};

/// Batches a partition has under way: the next one travels while the one before it is synced.
const BATCHES_AHEAD: usize = 2;

/// Parts that the completions of one batch read at most, so that it is applied before callers give up.
const BATCH_PARTS: u64 = 50_000;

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
    mut queue: mpsc::Receiver<Pending>,
) {
    // The latest time that a command carried.
    let mut log_time = 0;
    let ahead = Arc::new(tokio::sync::Semaphore::new(BATCHES_AHEAD));
    let mut next = None;
    loop {
        let Some(first) = (match next.take() {
            Some(first) => Some(first),
            None => queue.recv().await,
        }) else {
            return;
        };
        let Ok(permit) = ahead.clone().acquire_owned().await else { return };
        // Nobody waits for it any more, and it is not in the log: it need not come to be.
        if first.answer.is_closed() {
            continue;
        }
        let (mut bytes, mut parts) = (first.entry.0.len(), first.parts);
        let mut batch = vec![first];
        while batch.len() < MAX_BATCH {
            let Ok(pending) = queue.try_recv() else { break };
            bytes += pending.entry.0.len();
            parts += pending.parts;
            if bytes > MESSAGE_BYTES || parts > BATCH_PARTS {
                next = Some(pending);
                break;
            }
            batch.push(pending);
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
