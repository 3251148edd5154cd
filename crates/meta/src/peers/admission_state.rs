//! A node's admission state: whether it may take part in Raft or lead, and its records of its peers.
//!
//! A *boot* is one run of a node. Each node records its peers' boots and how far they have synced their logs, and so
//! notices a peer that starts from an older copy of its data directory (see `startup::admission`).
//!
//! A node is *admitted* once its peers have accepted its boot. An admitted node still *yields*, and so does not lead,
//! while its clock is skewed, its log disk hangs, or for a while after that disk has filled up. Every message between
//! peers names its sender's boot, clock and load, so those are recorded here too.

use super::{
    clock_skew::{ClockSkew, PeerClocks},
    load::NodeLoads,
    peer_set::PeerSet,
};
use crate::storage::{
    boot_records::{AdmissionRequest, Boot, BootRecords, PeerRecord},
    hang::HangDetector,
};
use bytes::Bytes;
use model::{Clock, ErrorKind, PartitionId, Subject};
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

/// The WAL register that stores the peers' boot records. It belongs to the directory partition.
const BOOT_RECORDS_REGISTER: u8 = 1;

/// How long a leader with a full disk yields leadership: longer than the others need to elect a leader.
const YIELD_DURATION: Duration = Duration::from_secs(15);

/// The admission state, shared by all code that talks to peers.
pub struct AdmissionState {
    id: u64,
    boot: Boot,
    wal: Wal,
    /// Whether Raft messages may be sent and received.
    admitted: AtomicBool,
    /// Whether the cluster is about to be upgraded automatically to this release's feature level.
    pub awaits_upgrade: AtomicBool,
    /// Whether the cluster is so new that its chunk servers may not have registered yet.
    pub awaits_volumes: AtomicBool,
    boot_records: Mutex<BootRecords>,
    /// Held while the boot records are saved, so that a later write has the newer state.
    writing: tokio::sync::Mutex<()>,
    /// Whether the boot records have unsaved changes.
    is_dirty: AtomicBool,
    clock: Clock,
    clocks: Mutex<PeerClocks>,
    /// The peers whose clocks are compared with this node's. While the set is empty, all peers are compared.
    voters: Mutex<BTreeSet<u64>>,
    /// Further peers whose clocks are compared: the voters of this node's replica set.
    clock_peers: Mutex<BTreeSet<u64>>,
    /// The last verified address of each node. The log may not have it yet.
    addresses: Mutex<BTreeMap<u64, String>>,
    /// The cluster time, as reported by the directory's leader.
    leader_time: ClusterTime,
    /// Whether this node yields leadership because its clock is skewed.
    yields_for_clock: AtomicBool,
    /// Whether the disk of the log hangs.
    hang: HangDetector,
    pub loads: NodeLoads,
    /// When this node, as a leader, first found its disk too full for any command.
    full_since: Mutex<Option<Instant>>,
    /// The reason why the peers permanently reject this boot, once a peer has reported it.
    rejection: watch::Sender<Option<String>>,
}

impl AdmissionState {
    /// The state of node `id` in this boot, with the peers' boot records from its log.
    ///
    /// # Errors
    /// The boot records cannot be decoded.
    pub fn new(id: u64, boot: Boot, wal: Wal, clock: Clock) -> Result<Self, String> {
        let records = read_boot_records(&wal)?;
        Ok(Self {
            id,
            boot,
            wal,
            admitted: AtomicBool::new(false),
            awaits_upgrade: AtomicBool::new(false),
            awaits_volumes: AtomicBool::new(false),
            boot_records: Mutex::new(records),
            writing: tokio::sync::Mutex::default(),
            is_dirty: AtomicBool::new(false),
            clock,
            clocks: Mutex::default(),
            voters: Mutex::default(),
            clock_peers: Mutex::default(),
            addresses: Mutex::default(),
            leader_time: ClusterTime::default(),
            yields_for_clock: AtomicBool::new(false),
            hang: HangDetector::default(),
            loads: NodeLoads::default(),
            full_since: Mutex::default(),
            rejection: watch::Sender::default(),
        })
    }

    /// The current boot of the node.
    pub fn boot(&self) -> Boot {
        self.boot
    }

    /// Whether this node may take part in Raft.
    pub fn is_admitted(&self) -> bool {
        self.admitted.load(Ordering::Acquire)
    }

    /// Marks this node as admitted.
    pub fn set_admitted(&self) {
        self.admitted.store(true, Ordering::Release);
    }

    /// Records a node's verified address.
    pub fn set_address(&self, node: u64, address: &str) {
        self.addresses.lock().insert(node, address.to_owned());
    }

    /// A node's last verified address, or else the `logged` one.
    pub fn address(&self, node: u64, logged: &str) -> String {
        self.addresses.lock().get(&node).map_or(logged, String::as_str).to_owned()
    }

    /// Adopts a peer set: compares clocks with its voters, and drops the boot records of non-members.
    pub fn set_peers(&self, peer_set: &PeerSet) {
        *self.voters.lock() = peer_set.voters();
        // An empty set means that the membership is not known yet.
        if peer_set.nodes.is_empty() {
            return;
        }
        let has_forgotten = self.boot_records.lock().forget(|id| !peer_set.nodes.contains_key(&id));
        if has_forgotten {
            self.is_dirty.store(true, Ordering::Relaxed);
        }
    }

    /// Compares clocks with these voters too. In a large cluster only the first replica set votes in the directory. A
    /// node of another set hears only the leader among those voters, and two clocks do not show which one is wrong.
    pub fn set_clock_peers(&self, voters: BTreeSet<u64>) {
        *self.clock_peers.lock() = voters;
    }

    /// This node's identity, clock, load and synced sequence, for every message to a peer. Call it after
    /// everything that the message acknowledges is synced.
    pub fn sender(&self) -> v1::Sender {
        v1::Sender {
            node: self.id,
            boot: Some(self.boot.into()),
            synced: self.wal.synced(),
            clock: self.now(),
            time: self.time_as_leader(),
            load: Some(self.loads.own()),
        }
    }

    /// This node's clock, in microseconds since 1970.
    pub fn now(&self) -> u64 {
        (self.clock)()
    }

    /// The cluster time while this node leads the directory: its own clock, corrected if the peers' clocks show that it
    /// is skewed.
    pub fn time_as_leader(&self) -> u64 {
        self.clocks.lock().correct(self.now(), Instant::now())
    }

    /// The cluster time while another node leads the directory, once that node has reported it.
    pub fn time_as_follower(&self) -> Option<u64> {
        self.leader_time.now()
    }

    /// Adopts the time of the directory's leader, unless its message may have been delayed.
    pub fn adopt_leader_time(&self, leader: &v1::Sender) {
        if self.clocks.lock().is_unconfirmed(leader.node) {
            return;
        }
        self.leader_time.update(leader.time, Instant::now());
    }

    /// The skew of this node's clock, if it is too far from its peers' clocks.
    pub fn clock_skew(&self) -> Option<ClockSkew> {
        self.clocks.lock().skew(self.now(), Instant::now())
    }

    /// Rejects operations that depend on the clock while it is skewed.
    pub fn check_clock(&self) -> Result<(), model::Error> {
        let Some(skew) = self.clock_skew() else { return Ok(()) };
        Err(model::Error::unavailable(format!(
            "metadata node {} accepts no writes: {skew}",
            self.id
        )))
    }

    /// Whether this node is yielding leadership.
    pub fn is_yielding(&self) -> bool {
        let is_full = self.full_since.lock().is_some_and(|since| since.elapsed() < YIELD_DURATION);
        self.yields_for_clock.load(Ordering::Acquire) || self.hang.is_yielding() || is_full
    }

    /// Records whether this node's disk is too full for any command while others can lead. A leader then yields once,
    /// for [`YIELD_DURATION`]. If the other disks are full too, some node must still lead to serve reads.
    pub fn update_disk_full(&self, is_full: bool, is_leader: bool) {
        let mut since = self.full_since.lock();
        if !is_full {
            *since = None;
        } else if is_leader && since.is_none() {
            *since = Some(Instant::now());
        }
    }

    /// The detector for a hanging log disk.
    pub fn hang_detector(&self) -> &HangDetector {
        &self.hang
    }

    /// Rejects commands while the log disk hangs and no other node can accept them.
    pub fn check_log(&self) -> Result<(), model::Error> {
        // The check of the free space has the remedy for a log that waits for space.
        if !self.hang.is_stuck() || self.wal.waits_for_space() {
            return Ok(());
        }
        Err(model::Error::unavailable(format!(
            "metadata node {} accepts no changes until its disk responds: a write to its log \
             hangs",
            self.id
        )))
    }

    /// Checks the clock. Returns `Some(true)` when the node starts to yield leadership, and `Some(false)` when it
    /// stops. It yields only if there are enough clocks to identify the wrong one.
    pub fn update_clock_skew(&self) -> Option<bool> {
        let skew = self.clock_skew();
        let yields = skew.is_some_and(|skew| skew.is_certain());
        if self.yields_for_clock.swap(yields, Ordering::AcqRel) == yields {
            return None;
        }
        match skew {
            Some(skew) if yields => {
                tracing::error!(%skew, "this node will not lead until its clock is corrected")
            }
            Some(skew) => {
                tracing::warn!(%skew, "this node may lead again: two clocks cannot show which one is wrong")
            }
            None => tracing::info!("this node's clock agrees with its peers' clocks again"),
        }
        Some(yields)
    }

    /// Records the boot, synced sequence, clock and load of a message's sender.
    ///
    /// # Errors
    /// This node has not admitted the sender's boot. The message must then be ignored.
    pub fn accept_sender(&self, sender: Option<&v1::Sender>) -> Result<(), model::Error> {
        let Some(sender) = sender else { return Err(self.boot_not_admitted()) };
        let Some(boot) = sender.boot.map(Boot::from) else { return Err(self.boot_not_admitted()) };
        let recorded = self.boot_records.lock().record_synced(sender.node, boot, sender.synced);
        let Some(has_advanced) = recorded else {
            let outdated = self.boot_records.lock().outdated(sender.node, boot);
            return Err(match outdated {
                Some(why) => model::Error::new(ErrorKind::Conflict, Subject::Node, why),
                None => self.boot_not_admitted(),
            });
        };
        if has_advanced {
            self.is_dirty.store(true, Ordering::Relaxed);
        }
        let is_voter = self.counts_as_voter(sender.node);
        if let Some(load) = sender.load {
            self.loads.record_peer(sender.node, load, is_voter);
        }
        // Only the clocks of voters count: a joining node with a wrong clock must not stop other nodes.
        if is_voter {
            self.clocks.lock().record(sender.node, sender.clock, self.now(), Instant::now());
        }
        Ok(())
    }

    fn boot_not_admitted(&self) -> model::Error {
        model::Error::unavailable(format!(
            "node {} has not admitted the sender's current boot yet",
            self.id
        ))
    }

    /// Whether a peer votes in the directory or in this node's replica set. While no voter is known, every peer counts.
    fn counts_as_voter(&self, node: u64) -> bool {
        let voters = self.voters.lock();
        voters.is_empty() || voters.contains(&node) || self.clock_peers.lock().contains(&node)
    }

    /// Records a peer's rejection of a message if it is permanent: a conflict about this node means that the peer knows
    /// a later boot of it.
    pub fn note_rejection(&self, status: &tonic::Status) {
        let error = proto::from_status(status);
        if (error.kind, error.subject) == (ErrorKind::Conflict, Subject::Node) {
            self.rejection.send_replace(Some(error.message));
        }
    }

    /// A watch that receives the reason if the peers ever reject this boot permanently.
    pub fn watch_rejection(&self) -> watch::Receiver<Option<String>> {
        self.rejection.subscribe()
    }

    /// Checks a peer's admission request without recording it, because other nodes may still reject the peer.
    ///
    /// # Errors
    /// The reason why the peer must not take part.
    pub fn check_request(&self, request: &AdmissionRequest) -> Result<(), String> {
        self.boot_records.lock().clone().admit(request)
    }

    /// Admits a peer that other nodes have accepted, unless the local records contradict it; the inner error then has
    /// the reason. The boot is saved durably before any of its messages are accepted.
    pub async fn admit(
        &self,
        request: &AdmissionRequest,
    ) -> Result<Result<(), String>, wal::Error> {
        let _guard = self.writing.lock().await;
        let current = self.boot_records.lock().clone();
        let mut updated = current.clone();
        if let Err(why) = updated.admit(request) {
            return Ok(Err(why));
        }
        if updated != current {
            self.wal.put(PartitionId::DIRECTORY.0, BOOT_RECORDS_REGISTER, encode(&updated)).await?;
        }
        // Only now do the records in memory change. A message from the peer's previous boot may have arrived meanwhile,
        // and cause a rejection. The saved records are then wrong, and must be saved again.
        let verdict = self.boot_records.lock().admit(request);
        self.is_dirty.fetch_or(verdict.is_err(), Ordering::Relaxed);
        Ok(verdict)
    }

    /// Merges a peer's boot records of other nodes.
    pub fn merge_records(&self, peer_records: impl IntoIterator<Item = (u64, PeerRecord)>) {
        let mut records = self.boot_records.lock();
        let before = records.clone();
        records.merge(peer_records.into_iter().filter(|(node, _)| *node != self.id));
        self.is_dirty.fetch_or(*records != before, Ordering::Relaxed);
    }

    /// This node's boot records of its peers.
    pub fn peer_records(&self) -> Vec<(u64, PeerRecord)> {
        self.boot_records.lock().all().collect()
    }

    /// Saves any changed boot records with the next sync of the log.
    pub async fn save(&self) -> Result<(), wal::Error> {
        if self.is_dirty.swap(false, Ordering::Relaxed) {
            let _guard = self.writing.lock().await;
            let encoded = encode(&self.boot_records.lock());
            self.wal.put_later(PartitionId::DIRECTORY.0, BOOT_RECORDS_REGISTER, encoded).await?;
        }
        Ok(())
    }
}

/// The records that a node's log has of its peers.
pub fn read_boot_records(wal: &Wal) -> Result<BootRecords, String> {
    match wal.get(PartitionId::DIRECTORY.0, BOOT_RECORDS_REGISTER) {
        Some(bytes) => postcard::from_bytes(&bytes)
            .map_err(|e| format!("the boot records of the peers are unreadable ({e})")),
        None => Ok(BootRecords::default()),
    }
}

fn encode(records: &BootRecords) -> Bytes {
    // Encoding a map of integers cannot fail.
    postcard::to_vec(records).unwrap_or_default().into()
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

/// Converts a boot record to its protobuf message.
pub fn record_to_proto((node, record): (u64, PeerRecord)) -> v1::Seen {
    v1::Seen { node, boot: Some(record.boot.into()), synced: record.synced, found: record.found }
}

/// Parses a boot record; `None` if the message has no boot.
pub fn record_from_proto(message: &v1::Seen) -> Option<(u64, PeerRecord)> {
    let boot = message.boot?.into();
    Some((message.node, PeerRecord { boot, found: message.found, synced: message.synced }))
}
