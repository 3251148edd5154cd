//! A replica of one partition: how the rest of the crate proposes commands and reads state.

use crate::{
    circle::Circle,
    proposals::{Entrance, Lanes, Pending, propose_batches},
    raft::{EncodedEntry, LogId, Raft},
    reached::Reached,
    room::Room,
    standing::Standing,
};
use bytes::Bytes;
use model::{Error, ErrorKind, PartitionId, Recovery, RequestId, Subject};
use openraft::{
    RaftMetrics, ServerState,
    error::{CheckIsLeaderError, RaftError},
};
use std::{future::Future, sync::Arc, time::Duration};
use store::{Read, Store};
use tokio::sync::{
    Mutex,
    mpsc::{self, error::SendTimeoutError},
    oneshot, watch,
};
use tokio::time::{Instant, timeout, timeout_at};

/// How long a command may wait for its quorum, and a read for its round.
pub const DEADLINE: Duration = Duration::from_secs(10);

/// Why a replica did not do what it was asked to.
#[derive(Debug, Clone)]
pub enum Refusal {
    /// The partition refused, or it failed.
    Failed(Error),
    /// This replica does not lead; perhaps the one at this address does.
    NotLeader {
        /// Where the leader is thought to be.
        leader: Option<String>,
        /// Whether the command had entered the log of this replica: then it may still come to
        /// be, and a repetition must carry the same request id.
        proposed: bool,
    },
}

impl From<Error> for Refusal {
    fn from(error: Error) -> Self {
        Self::Failed(error)
    }
}

/// For workers, which only try again.
impl From<Refusal> for Error {
    fn from(refusal: Refusal) -> Self {
        match refusal {
            Refusal::Failed(error) => error,
            Refusal::NotLeader { .. } => Self::indeterminate("another node leads the partition"),
        }
    }
}

impl From<store::Error> for Refusal {
    fn from(error: store::Error) -> Self {
        Self::Failed(Error::internal(error.to_string()))
    }
}

/// The parts that a replica consists of.
pub struct Replica {
    /// Its consensus.
    pub raft: Raft,
    /// Its state.
    pub store: Arc<dyn Store>,
    /// Up to which index it has applied its log.
    pub applied: watch::Receiver<u64>,
    /// The last index of the log when the replica was opened.
    pub opened_at: u64,
    /// How far its state has come.
    pub reached: Arc<Reached>,
}

/// A replica of a partition. Cheap to clone.
#[derive(Clone)]
pub struct Partition(Arc<Inner>);

struct Inner {
    id: PartitionId,
    node: u64,
    replica: Replica,
    standing: Arc<Standing>,
    room: Arc<Room>,
    proposals: Entrance,
    /// Readers that wait for the next read-index round.
    readers: mpsc::UnboundedSender<oneshot::Sender<Result<(), Refusal>>>,
    /// Held by whoever works on the outbox or deletions of this partition, one at a time.
    turn: Mutex<Turn>,
    /// When a leader was last heard.
    heard_leader: parking_lot::Mutex<Instant>,
    /// Until when this replica leaves the lead to others.
    yields_until: parking_lot::Mutex<Instant>,
}

/// How far the workers of a partition are.
#[derive(Debug, Default)]
pub struct Turn {
    /// The index up to which nothing is left in the outbox.
    pub outbox: u64,
    /// The due time before which nothing is left in the queue of deletions.
    pub deletions: u64,
    /// While the store is full: the due time up to which deletions were made early.
    pub early: u64,
}

impl Partition {
    /// A handle on a replica that runs; its tasks end with the last handle.
    pub fn new(
        id: PartitionId,
        node: u64,
        replica: Replica,
        standing: Arc<Standing>,
        room: Arc<Room>,
    ) -> Self {
        let (proposals, queue) = Lanes::new();
        let (readers, waiting) = mpsc::unbounded_channel();
        tokio::spawn(propose_batches(
            replica.raft.clone(),
            replica.store.clone(),
            standing.clone(),
            queue,
        ));
        tokio::spawn(confirm_reads(replica.raft.clone(), waiting));
        let turn = Mutex::default();
        let [heard_leader, yields_until] = [Instant::now(); 2].map(parking_lot::Mutex::new);
        Self(Arc::new(Inner {
            id,
            node,
            replica,
            standing,
            room,
            proposals,
            readers,
            turn,
            heard_leader,
            yields_until,
        }))
    }

    /// Its number.
    pub fn id(&self) -> PartitionId {
        self.0.id
    }

    /// Its consensus, for peers' messages.
    pub fn raft(&self) -> &Raft {
        &self.0.replica.raft
    }

    /// Its store, for what needs no consistency with other replicas.
    pub fn store(&self) -> &Arc<dyn Store> {
        &self.0.replica.store
    }

    /// The time that a command would carry now, with this clock.
    pub fn time(&self, clock: u64) -> u64 {
        self.0.replica.reached.time.next(clock)
    }

    /// Its feature level, as far as this replica has applied the log.
    pub fn level(&self) -> u32 {
        self.0.replica.reached.level()
    }

    /// Changes whenever something was applied.
    pub fn applied(&self) -> watch::Receiver<u64> {
        self.0.replica.applied.clone()
    }

    /// The metrics of its consensus.
    pub fn metrics(&self) -> RaftMetrics<u64, openraft::BasicNode> {
        self.0.replica.raft.metrics().borrow().clone()
    }

    /// Whether this replica leads, as far as it knows, and should.
    pub fn leads(&self) -> bool {
        self.0.replica.raft.metrics().borrow().state == ServerState::Leader && !self.stands_aside()
    }

    /// Whether this replica leaves the lead to others.
    pub fn stands_aside(&self) -> bool {
        self.0.standing.stands_aside() || Instant::now() < *self.0.yields_until.lock()
    }

    /// Leaves the lead to others for some time. The library cannot hand it over.
    pub fn yield_for(&self, time: Duration) {
        *self.0.yields_until.lock() = Instant::now() + time;
    }

    /// Takes note of a leader's message.
    pub fn hear_leader(&self) {
        *self.0.heard_leader.lock() = Instant::now();
    }

    /// The time since the last one.
    pub fn silence(&self) -> Duration {
        self.0.heard_leader.lock().elapsed()
    }

    /// Its voters and learners, as far as this replica's log goes.
    pub fn circle(&self) -> Circle {
        Circle::of(&self.0.replica.raft.metrics().borrow().membership_config)
    }

    /// The same, unless they are being changed.
    pub fn settled_circle(&self) -> Option<Circle> {
        let metrics = self.metrics();
        let circle = Circle::of(&metrics.membership_config);
        (circle.halves.len() == 1 && metrics.last_applied >= *metrics.membership_config.log_id())
            .then_some(circle)
    }

    /// The recovery that is under way. A record that cannot be read counts as one, so nothing is deleted.
    pub fn recovery(&self) -> Option<Recovery> {
        let last =
            state::read::recovery(&*self.local()).unwrap_or_else(|_| Some(Recovery::default()));
        last.filter(|it| it.finished.is_none())
    }

    /// A log index that covers everything acknowledged before the call.
    pub async fn read_index(&self) -> Result<u64, Refusal> {
        drop(self.read().await?);
        Ok(*self.0.replica.applied.borrow())
    }

    /// The leader's address, as far as this replica knows. A replica that stands aside does not name
    /// itself: while its consensus waits for the disk, it does not hear of another leader.
    pub fn leader_address(&self) -> Option<String> {
        let metrics = self.0.replica.raft.metrics();
        let metrics = metrics.borrow();
        let aside = self.stands_aside();
        let leader = metrics.current_leader.filter(|leader| !(aside && self.is_on(*leader)))?;
        let node = metrics.membership_config.nodes().find(|(id, _)| **id == leader)?;
        Some(self.0.standing.address(leader, &node.1.addr))
    }

    /// Puts a command through consensus and gives its answer, once it is applied here. `clock` is
    /// this node's.
    pub async fn propose(
        &self,
        clock: u64,
        request: Option<RequestId>,
        command: state::Command,
    ) -> Result<state::Answer, Refusal> {
        self.check_leads()?;
        self.0.standing.check_log()?;
        self.unless_others_lead(true, self.enter(clock, request, command)).await
    }

    /// Puts a command into the log and waits for its answer.
    async fn enter(
        &self,
        clock: u64,
        request: Option<RequestId>,
        command: state::Command,
    ) -> Result<state::Answer, Refusal> {
        self.0.standing.check_clock()?;
        // A node says these once when it starts, and must come to serve reads on a full disk.
        let is_of_the_start = matches!(
            command,
            state::Command::RaiseFeatureLevel { .. } | state::Command::UpdateNode { .. }
        );
        if !is_of_the_start {
            self.0.room.check().await?;
        }
        let reached = &self.0.replica.reached;
        let (time, level) = (reached.time.next(clock), reached.level());
        let (parts, has_content) = (command.assembled_parts(), command.content_bytes() > 0);
        let depends_on_expiry = level < state::VERSIONS_LEVEL && command.depends_on_expiry();
        let entry =
            state::Entry { index: 0, time, ahead: time.saturating_sub(clock), request, command };
        let entry = EncodedEntry(Bytes::from(entry.encode(level)?));
        let (answer, answered) = oneshot::channel();
        let pending = Pending { entry, time, level, depends_on_expiry, has_content, parts, answer };
        hand_over(self.0.id, &self.0.proposals, pending, answered).await
    }

    /// Waits for an answer of consensus until it comes, or this node's disk hangs and others can
    /// lead. Then they are to be asked, because this replica may not answer for long.
    async fn unless_others_lead<T>(
        &self,
        proposed: bool,
        answer: impl Future<Output = Result<T, Refusal>>,
    ) -> Result<T, Refusal> {
        tokio::select! {
            biased;
            answer = answer => answer,
            () = self.0.standing.hang().left_to_others() => {
                Err(Refusal::NotLeader { leader: None, proposed })
            }
        }
    }

    /// A view that has in it everything acknowledged before the call.
    pub async fn read(&self) -> Result<Box<dyn Read>, Refusal> {
        if self.leads_alone() {
            return Ok(self.0.replica.store.snapshot());
        }
        self.check_leads()?;
        self.unless_others_lead(false, self.confirm_lead()).await?;
        Ok(self.0.replica.store.snapshot())
    }

    /// Returns once a quorum has confirmed that this replica leads.
    async fn confirm_lead(&self) -> Result<(), Refusal> {
        let (answer, answered) = oneshot::channel();
        self.0.readers.send(answer).map_err(|_| stopped())?;
        match timeout(DEADLINE, answered).await {
            Ok(Ok(result)) => result,
            Ok(Err(_)) => Err(stopped()),
            Err(_) => Err(Error::unavailable(format!(
                "partition {}: no quorum of its replicas answered in time",
                self.0.id
            ))
            .into()),
        }
    }

    /// A view of this replica alone, which may be behind.
    pub fn local(&self) -> Box<dyn Read> {
        self.0.replica.store.snapshot()
    }

    /// Refuses on a replica that does not lead, and says where the leader is thought to be.
    pub fn check_leads(&self) -> Result<(), Refusal> {
        if self.leads() {
            return Ok(());
        }
        Err(Refusal::NotLeader { leader: self.leader_address(), proposed: false })
    }

    /// Whether this replica is the only voter and has applied whatever was acknowledged before it
    /// began to lead and to run: then nobody else can have acknowledged anything, and it answers
    /// only for what it has applied. A second voter shows here before anything can be committed
    /// with it.
    fn leads_alone(&self) -> bool {
        let metrics = self.0.replica.raft.metrics();
        let metrics = metrics.borrow();
        let voters = metrics.membership_config.membership().get_joint_config();
        let alone = matches!(&voters[..], [only] if only.len() == 1 && only.contains(&self.0.node));
        // After a restart it leads on in the same term, with entries that are not applied yet.
        let caught_up = metrics.last_applied.is_some_and(|applied| {
            applied.leader_id.get_term() == metrics.current_term
                && applied.index >= self.0.replica.opened_at
        });
        alone && caught_up && metrics.state == ServerState::Leader && metrics.running_state.is_ok()
    }

    /// Whether this is the node with `id`.
    pub fn is_on(&self, id: u64) -> bool {
        self.0.node == id
    }

    /// Makes workers take turns.
    pub async fn turn(&self) -> tokio::sync::MutexGuard<'_, Turn> {
        self.0.turn.lock().await
    }
}

fn stopped() -> Refusal {
    Error::unavailable("this metadata server is stopping").into()
}

pub fn unknown(why: &str) -> Refusal {
    Error::indeterminate(format!("{why}; the change may or may not come to be")).into()
}

/// Lets all readers that wait share one read-index round.
async fn confirm_reads(
    raft: Raft,
    mut waiting: mpsc::UnboundedReceiver<oneshot::Sender<Result<(), Refusal>>>,
) {
    while let Some(first) = waiting.recv().await {
        let mut readers = vec![first];
        while let Ok(reader) = waiting.try_recv() {
            readers.push(reader);
        }
        // A leader deposed before its first entry was committed may wait for it in vain.
        let result = match timeout(DEADLINE, raft.ensure_linearizable()).await {
            Ok(confirmed) => confirmed.map(|_: Option<LogId>| ()).map_err(refuse_read),
            Err(_) => Err(Error::unavailable("no quorum of the replicas answered in time").into()),
        };
        for reader in readers {
            let _ = reader.send(result.clone());
        }
    }
}

fn refuse_read(error: RaftError<u64, CheckIsLeaderError<u64, openraft::BasicNode>>) -> Refusal {
    match error {
        RaftError::APIError(CheckIsLeaderError::ForwardToLeader(forward)) => {
            Refusal::NotLeader { leader: forward.leader_node.map(|n| n.addr), proposed: false }
        }
        RaftError::APIError(CheckIsLeaderError::QuorumNotEnough(error)) => {
            Error::unavailable(error.to_string()).into()
        }
        RaftError::Fatal(fatal) => Error::new(
            ErrorKind::Unavailable,
            Subject::Partition,
            format!("the partition has stopped: {fatal}"),
        )
        .into(),
    }
}

/// Queues a command and waits for its answer, both within one [`DEADLINE`]. A command that is still
/// queued then never enters the log: the bound on the age of small contents relies on that.
async fn hand_over(
    id: PartitionId,
    entrance: &Entrance,
    pending: Pending,
    answered: oneshot::Receiver<Result<state::Reply, Refusal>>,
) -> Result<state::Answer, Refusal> {
    let deadline = Instant::now() + DEADLINE;
    match entrance.send(pending, DEADLINE).await {
        Ok(()) => {}
        Err(SendTimeoutError::Closed(_)) => return Err(stopped()),
        Err(SendTimeoutError::Timeout(_)) => {
            let message =
                format!("partition {id}: too many commands wait for a quorum of its replicas");
            return Err(Error::unavailable(message).into());
        }
    }
    match timeout_at(deadline, answered).await {
        Ok(Ok(reply)) => Ok(reply??),
        Ok(Err(_)) => Err(unknown("the partition stopped before it answered")),
        Err(_) => Err(unknown("no quorum of the partition's replicas answered in time")),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn the_wait_for_room_in_the_queue_counts_against_the_deadline() {
        let command = || {
            let (answer, answered) = oneshot::channel();
            let (entry, depends_on_expiry, has_content) = (EncodedEntry(Bytes::new()), false, true);
            (
                Pending {
                    entry,
                    time: 0,
                    level: 0,
                    depends_on_expiry,
                    has_content,
                    parts: 0,
                    answer,
                },
                answered,
            )
        };
        let (entrance, mut lanes) = Lanes::new();
        while entrance.send(command().0, DEADLINE).await.is_ok() {}
        let (start, (pending, answered)) = (Instant::now(), command());
        let (outcome, _) =
            tokio::join!(hand_over(PartitionId(1), &entrance, pending, answered), async {
                tokio::time::sleep(DEADLINE / 2).await;
                lanes.take(1)
            });
        assert!(outcome.is_err());
        assert_eq!((start.elapsed(), lanes.waiting()), (DEADLINE, 1));
        assert!(lanes.take(1).is_empty());
    }
}
