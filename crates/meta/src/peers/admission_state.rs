//! A node's standing among its peers: whether it may take part, and its memory of them.

use crate::{
    circle::Circle,
    clocks::{Clocks, Off},
    hang::Hang,
    node::Clock,
    witness::{Boot, Claim, Seen, Witness},
};
use bytes::Bytes;
use model::{ErrorKind, PartitionId, Subject};
use parking_lot::Mutex;
use proto::v1;
use std::{
    collections::{BTreeMap, BTreeSet},
    sync::atomic::{AtomicBool, Ordering},
    time::Duration,
};
use tokio::{sync::watch, time::Instant};
use transport::ClusterTime;
use wal::Wal;

/// The register of the shared log, of the directory's group, that holds what is remembered.
const SLOT: u8 = 1;

/// How long a leader whose disk is full leaves the lead to others: longer than they need to elect one.
const YIELD: Duration = Duration::from_secs(15);

/// Shared by all that speaks to peers.
pub struct Standing {
    id: u64,
    boot: Boot,
    wal: Wal,
    /// Whether consensus may send and be sent to.
    admitted: AtomicBool,
    witness: Mutex<Witness>,
    /// Held while the memory is written down: a later write must have the newer state.
    writing: tokio::sync::Mutex<()>,
    /// Whether something was heard that is not written down.
    news: AtomicBool,
    clock: Clock,
    clocks: Mutex<Clocks>,
    /// The peers whose clocks count; all, while this is empty.
    voters: Mutex<BTreeSet<u64>>,
    /// Where nodes were last found. The log may not have it yet.
    addresses: Mutex<BTreeMap<u64, String>>,
    /// The cluster's time as the directory's leader tells it.
    followed: ClusterTime,
    /// Whether others may lead in place of this node because its clock is off.
    aside: AtomicBool,
    /// Whether the disk of the log hangs.
    hang: Hang,
    /// When this node began to lead, or led, with a disk without room for any command.
    full_since: Mutex<Option<Instant>>,
    /// Why no peer will count this start any more, once one has said so.
    outdated: watch::Sender<Option<String>>,
}

impl Standing {
    /// That of node `id` in one of its boots, with what its log remembers of the others.
    ///
    /// # Errors
    /// The node's memory of its peers cannot be read.
    pub fn new(id: u64, boot: Boot, wal: Wal, clock: Clock) -> Result<Self, String> {
        let witness = match wal.get(PartitionId::DIRECTORY.0, SLOT) {
            Some(bytes) => postcard::from_bytes(&bytes)
                .map_err(|e| format!("what is remembered of the peers is unreadable ({e})"))?,
            None => Witness::default(),
        };
        Ok(Self {
            id,
            boot,
            wal,
            admitted: AtomicBool::new(false),
            witness: Mutex::new(witness),
            writing: tokio::sync::Mutex::default(),
            news: AtomicBool::new(false),
            clock,
            clocks: Mutex::default(),
            voters: Mutex::default(),
            addresses: Mutex::default(),
            followed: ClusterTime::default(),
            aside: AtomicBool::new(false),
            hang: Hang::default(),
            full_since: Mutex::default(),
            outdated: watch::Sender::default(),
        })
    }

    /// This start of the node.
    pub fn boot(&self) -> Boot {
        self.boot
    }

    /// Whether this node may take part.
    pub fn admitted(&self) -> bool {
        self.admitted.load(Ordering::Acquire)
    }

    /// It may from now on.
    pub fn set_admitted(&self) {
        self.admitted.store(true, Ordering::Release);
    }

    /// Takes note of a node's address.
    pub fn found_at(&self, node: u64, address: &str) {
        self.addresses.lock().insert(node, address.to_owned());
    }

    /// Where a node was last found; otherwise the address that the log has.
    pub fn address(&self, node: u64, logged: &str) -> String {
        self.addresses.lock().get(&node).map_or(logged, String::as_str).to_owned()
    }

    /// Compares clocks with the voters of a circle from now on, and forgets the boots of nodes outside it.
    pub fn keep_to(&self, circle: &Circle) {
        *self.voters.lock() = circle.voters();
        if !circle.nodes.is_empty()
            && self.witness.lock().forget(|id| !circle.nodes.contains_key(&id))
        {
            self.news.store(true, Ordering::Relaxed);
        }
    }

    /// This node's identity, clock and synced sequence, for every message to a peer. Call it after
    /// everything that the message acknowledges is synced.
    pub fn sender(&self) -> v1::Sender {
        v1::Sender {
            node: self.id,
            boot: Some(self.boot.into()),
            synced: self.wal.synced(),
            clock: self.now(),
            time: self.time_as_leader(),
        }
    }

    /// This node's clock, in microseconds since 1970.
    pub fn now(&self) -> u64 {
        (self.clock)()
    }

    /// The cluster's time while this node leads the directory: its clock, corrected if the others'
    /// show that it is off.
    pub fn time_as_leader(&self) -> u64 {
        self.clocks.lock().correct(self.now(), Instant::now())
    }

    /// The cluster's time while another node leads the directory, once that was heard.
    pub fn time_as_follower(&self) -> Option<u64> {
        self.followed.now()
    }

    /// Takes over the time of the directory's leader.
    pub fn follow(&self, leader: &v1::Sender) {
        // Older versions tell their clock alone.
        let time = if leader.time == 0 { leader.clock } else { leader.time };
        self.followed.told(time, Instant::now());
    }

    /// Whether this node's clock is too far from its peers'.
    pub fn clock_off(&self) -> Option<Off> {
        self.clocks.lock().judge(self.now(), Instant::now())
    }

    /// Refuses what goes by the clock while that is off.
    pub fn check_clock(&self) -> Result<(), model::Error> {
        let Some(off) = self.clock_off() else { return Ok(()) };
        Err(model::Error::unavailable(format!(
            "metadata node {} accepts no writes: {off}",
            self.id
        )))
    }

    /// Whether this node leaves it to others to lead.
    pub fn stands_aside(&self) -> bool {
        let full = self.full_since.lock().is_some_and(|since| since.elapsed() < YIELD);
        self.aside.load(Ordering::Acquire) || self.hang.is_left_to_others() || full
    }

    /// Takes note of whether this node has no room for any command while others can lead. If it
    /// leads, it then leaves that to them once, for [`YIELD`]: where their disks are full as well,
    /// somebody must still lead for reads.
    pub fn look_at_room(&self, full: bool, leads: bool) {
        let mut since = self.full_since.lock();
        *since = match *since {
            _ if !full => None,
            None if leads => Some(Instant::now()),
            before => before,
        };
    }

    /// Whether the disk of this node's log hangs.
    pub fn hang(&self) -> &Hang {
        &self.hang
    }

    /// Refuses commands while the disk of the log hangs and no other node can take them.
    pub fn check_log(&self) -> Result<(), model::Error> {
        if !self.hang.is_stuck() {
            return Ok(());
        }
        Err(model::Error::unavailable(format!(
            "metadata node {} takes no changes until its disk answers: a write to its log hangs",
            self.id
        )))
    }

    /// Looks at the clock: whether this node begins (`true`) or ceases to stand aside. It does so
    /// only where the others can tell whose clock is right.
    pub fn look_at_clock(&self) -> Option<bool> {
        let off = self.clock_off();
        let aside = off.is_some_and(|off| off.is_certain());
        if self.aside.swap(aside, Ordering::AcqRel) == aside {
            return None;
        }
        match off {
            Some(off) => tracing::error!(%off, "this node does not lead until its clock is right"),
            None => tracing::info!("this node's clock is as its peers' again"),
        }
        Some(aside)
    }

    /// Notes the boot, the synced sequence and the clock that a message tells of its sender.
    ///
    /// # Errors
    /// This node has not admitted the peer's boot; then the message must not count.
    pub fn heard(&self, sender: Option<&v1::Sender>) -> Result<(), model::Error> {
        let known = sender.and_then(|sender| {
            let boot = sender.boot.map(Boot::from)?;
            self.witness.lock().heard(sender.node, boot, sender.synced)
        });
        let Some(news) = known else {
            let boot = sender.and_then(|sender| Some((sender.node, sender.boot?.into())));
            if let Some(why) =
                boot.and_then(|(node, boot)| self.witness.lock().outdated(node, boot))
            {
                return Err(model::Error::new(ErrorKind::Conflict, Subject::Node, why));
            }
            return Err(model::Error::unavailable(format!(
                "node {} has not admitted the other node's last start yet",
                self.id
            )));
        };
        if news {
            self.news.store(true, Ordering::Relaxed);
        }
        // A machine that joins with a wrong clock must stop nobody.
        let votes = |sender: &&v1::Sender| {
            let voters = self.voters.lock();
            voters.is_empty() || voters.contains(&sender.node)
        };
        if let Some(sender) = sender.filter(votes) {
            self.clocks.lock().heard(sender.node, sender.clock, Instant::now());
        }
        Ok(())
    }

    /// Looks at why a peer did not take a message: a later start may have taken this one's place.
    pub fn was_refused(&self, status: &tonic::Status) {
        let error = proto::from_status(status);
        if (error.kind, error.subject) == (ErrorKind::Conflict, Subject::Node) {
            self.outdated.send_replace(Some(error.message));
        }
    }

    /// Tells why this start is over for its peers, if it ever is.
    pub fn outdated(&self) -> watch::Receiver<Option<String>> {
        self.outdated.subscribe()
    }

    /// Judges a peer's claim, and leaves no trace of it: the peer may be refused by others.
    ///
    /// # Errors
    /// Why it must not take part.
    pub fn judge(&self, claim: &Claim) -> Result<(), String> {
        self.witness.lock().clone().admit(claim)
    }

    /// Admits a peer that others have let take part, if nothing speaks against it here: else the
    /// inner error says why. It is remembered durably before anything counts that it says.
    pub async fn admit(&self, claim: &Claim) -> Result<Result<(), String>, wal::Error> {
        let _one_at_a_time = self.writing.lock().await;
        let now = self.witness.lock().clone();
        let mut then = now.clone();
        if let Err(why) = then.admit(claim) {
            return Ok(Err(why));
        }
        if then != now {
            self.wal.put(PartitionId::DIRECTORY.0, SLOT, encode(&then)).await?;
        }
        // Of its last boot more may have been heard meanwhile: then that is written down again.
        let judged = self.witness.lock().admit(claim);
        self.news.fetch_or(judged.is_err(), Ordering::Relaxed);
        Ok(judged)
    }

    /// Takes over what a peer remembers of others.
    pub fn learn(&self, seen: impl IntoIterator<Item = (u64, Seen)>) {
        let mut witness = self.witness.lock();
        let before = witness.clone();
        witness.learn(seen.into_iter().filter(|(node, _)| *node != self.id));
        self.news.fetch_or(*witness != before, Ordering::Relaxed);
    }

    /// This node's memory of the others.
    pub fn seen(&self) -> Vec<(u64, Seen)> {
        self.witness.lock().all().collect()
    }

    /// Has what was heard since the last time written down with the next sync.
    pub async fn write_down(&self) -> Result<(), wal::Error> {
        if self.news.swap(false, Ordering::Relaxed) {
            let _one_at_a_time = self.writing.lock().await;
            let encoded = encode(&self.witness.lock());
            self.wal.put_later(PartitionId::DIRECTORY.0, SLOT, encoded).await?;
        }
        Ok(())
    }
}

fn encode(witness: &Witness) -> Bytes {
    // A map of integers: nothing in it can fail to be encoded.
    postcard::to_stdvec(witness).unwrap_or_default().into()
}

impl From<Boot> for v1::Boot {
    fn from(boot: Boot) -> Self {
        Self { number: boot.number, nonce: boot.nonce }
    }
}

impl From<v1::Boot> for Boot {
    fn from(message: v1::Boot) -> Self {
        Self { number: message.number, nonce: message.nonce }
    }
}

/// The memory of a node, as it is sent to a peer.
pub fn seen_to((node, seen): (u64, Seen)) -> v1::Seen {
    v1::Seen { node, boot: Some(seen.boot.into()), synced: seen.synced, found: seen.found }
}

/// A peer's memory of a node; `None` if the message does not have it.
pub fn seen_from(message: &v1::Seen) -> Option<(u64, Seen)> {
    let boot = message.boot?.into();
    Some((message.node, Seen { boot, found: message.found, synced: message.synced }))
}
