//! One admission round: asks every peer until it has responded once. The membership may change meanwhile.
//!
//! A starting node may send Raft messages only after its *admission*: its peers compare its *boot* (this start) and its
//! log with their records, and agree that its data directory was not rolled back. The node needs the voters of the
//! directory partition (`peer_set`), and those of its *replica set*, the nodes with which it shares data partitions
//! (`set_voters`). The *grace period* is the few seconds for which a node waits for a silent peer.

use super::{ADMIT_TIMEOUT, AdmissionError, RETRY_DELAY};
use crate::{
    node::{Node, NodeState},
    peers::{
        admission_state::{record_from_proto, record_to_proto},
        peer_set::PeerSet,
        set_voters::SetVoters,
    },
};
use futures::future::join_all;
use model::{ErrorCause, ErrorKind, SetId, Subject};
use proto::v1;
use std::{
    collections::{BTreeMap, BTreeSet},
    sync::{Arc, Weak},
};
use tokio::{task::JoinSet, time::timeout};

/// The id of a peer of which only the address is known.
pub(super) const UNKNOWN_ID: u64 = 0;

/// A node to ask.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct AdmissionPeer {
    pub(super) id: u64,
    pub(super) address: String,
}

/// The step of the admission that a round belongs to.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum RoundKind {
    /// This node only asks for admission, and the peers record nothing.
    Request,
    /// This node is admitted, and announces that it takes part in the cluster. The peers record its boot.
    Announcement,
}

/// A peer's response.
enum PeerVerdict {
    Agrees {
        id: u64,
        /// Whether the peer belongs to the cluster, and so would know of any reason to reject this node.
        is_member: bool,
        /// The addresses that the peer has failed to reach for the length of the grace period.
        absent: Vec<String>,
        set_voters: SetVoters,
    },
    Rejects(AdmissionError),
    /// The peer did not respond, or its response decides nothing, so it is asked again. Holds the reason.
    Undecided(String),
    /// The peer runs, but one side does not accept the other's keys. It is asked again.
    Distrusted(String),
}

pub(super) struct AdmissionRound {
    node: Weak<NodeState>,
    kind: RoundKind,
    calls: JoinSet<(AdmissionPeer, PeerVerdict)>,
    /// Peers that have a request in flight, or have responded.
    asked: BTreeSet<AdmissionPeer>,
    /// The addresses that have responded.
    reached: BTreeSet<String>,
    /// The nodes that have agreed, and whether each belongs to the cluster.
    agreed: BTreeMap<u64, bool>,
    /// The addresses that an agreeing peer has failed to reach for the length of the grace period.
    absent: BTreeSet<String>,
    /// The voters of this node's replica set. They come from the response with the highest epoch, because this node's
    /// own replica of the directory may be an older copy.
    set_voters: SetVoters,
    /// Why peers have given no verdict yet, by address.
    pub(super) silent: BTreeMap<String, String>,
    /// The silent peers that run with another cluster secret.
    pub(super) distrusted: BTreeSet<String>,
}

impl AdmissionRound {
    /// The members that have not admitted this node, each with the reason.
    pub(super) fn describe_silent(&self) -> String {
        model::text::listed(self.silent.iter().map(|(address, why)| format!("{address} ({why})")))
    }

    pub(super) fn new(node: &Node, kind: RoundKind) -> Self {
        Self {
            node: Arc::downgrade(&node.inner),
            kind,
            calls: JoinSet::new(),
            asked: BTreeSet::new(),
            reached: BTreeSet::new(),
            // This node counts as a member that agrees.
            agreed: BTreeMap::from([(node.id.0, true)]),
            silent: BTreeMap::new(),
            absent: BTreeSet::new(),
            set_voters: SetVoters::default(),
            distrusted: BTreeSet::new(),
        }
    }

    pub(super) fn node(&self) -> Option<Node> {
        self.node.upgrade().map(|inner| Node { inner })
    }

    /// Whether the round needs no more responses: each voter has agreed, or is long gone while a majority has agreed.
    ///
    /// A node that knows no members yet needs all configured peers if it bootstraps. It must learn the members if it
    /// joins.
    pub(super) fn is_complete(&self, node: &Node) -> bool {
        let peer_set = node.peer_set();
        if peer_set.nodes.is_empty() {
            return !node.is_joining()
                && node.configured_peers().all(|address| self.reached.contains(address));
        }
        let is_settled = |id: &u64| {
            if self.agreed.contains_key(id) {
                return true;
            }
            let is_gone = peer_set.nodes.get(id).is_some_and(|address| self.is_long_gone(address));
            is_gone && self.has_majority(node)
        };
        peer_set.voters().iter().chain(self.set_voters.all()).all(is_settled)
    }

    /// Whether the node at `address` need not be waited for, because another peer has reported it as absent. That
    /// peer's own link may be the fault, so before the admission a request of this node must have failed too.
    fn is_long_gone(&self, address: &str) -> bool {
        self.absent.contains(address)
            && (self.kind == RoundKind::Announcement || self.silent.contains_key(address))
    }

    /// Whether a majority of the directory's voters has agreed, and a majority of this node's set.
    pub(super) fn has_majority(&self, node: &Node) -> bool {
        let peer_set = node.peer_set();
        !peer_set.nodes.is_empty()
            && peer_set.has_majority(|id| self.has_member_agreed(*id))
            && self.has_majority_of_set()
    }

    fn has_majority_of_set(&self) -> bool {
        self.set_voters.has_majority(|id| self.has_member_agreed(*id))
    }

    fn has_member_agreed(&self, id: u64) -> bool {
        self.agreed.get(&id) == Some(&true)
    }

    /// Asks all peers again if this node's set lacks a majority. The set may have got other voters meanwhile.
    pub(super) fn refresh_set_voters(&mut self, node: &Node) {
        if !self.has_majority_of_set() {
            let set_voters = std::mem::take(&mut self.set_voters);
            *self = Self { set_voters, ..Self::new(node, self.kind) };
        }
    }

    /// The peers that have not agreed, plus the configured addresses, to which they may have moved.
    fn pending_peers(&self, node: &Node) -> Vec<AdmissionPeer> {
        let nodes = node.peer_set().nodes;
        let mut pending = Vec::new();
        for (id, address) in &nodes {
            if !self.agreed.contains_key(id) {
                pending.push(AdmissionPeer { id: *id, address: address.clone() });
            }
        }
        if nodes.is_empty() || !pending.is_empty() {
            let unknown = node
                .configured_peers()
                .filter(|address| nodes.values().all(|known| known != *address));
            pending.extend(
                unknown.map(|address| AdmissionPeer { id: UNKNOWN_ID, address: address.clone() }),
            );
        }
        pending
    }

    /// Sends a request to each peer without one in flight, and waits briefly for a response.
    pub(super) async fn advance(&mut self) -> Result<(), AdmissionError> {
        self.ask_pending_peers();
        let (peer, verdict) = tokio::select! {
            biased;
            Some(Ok(ended)) = self.calls.join_next() => ended,
            () = tokio::time::sleep(RETRY_DELAY) => return Ok(()),
        };
        self.record_verdict(peer, verdict)
    }

    fn ask_pending_peers(&mut self) {
        let pending = self.node().map(|node| self.pending_peers(&node)).unwrap_or_default();
        for peer in pending {
            let is_new = self.asked.insert(peer.clone());
            if !is_new {
                continue;
            }
            let node = self.node.clone();
            let kind = self.kind;
            self.calls.spawn(async move {
                let verdict =
                    ask_peer(node, &peer, kind).await.unwrap_or_else(PeerVerdict::Undecided);
                // The peer is asked again as soon as this task ends.
                if matches!(verdict, PeerVerdict::Undecided(_) | PeerVerdict::Distrusted(_)) {
                    tokio::time::sleep(RETRY_DELAY).await;
                }
                (peer, verdict)
            });
        }
    }

    /// Fails if the verdict is a rejection.
    fn record_verdict(
        &mut self,
        peer: AdmissionPeer,
        verdict: PeerVerdict,
    ) -> Result<(), AdmissionError> {
        self.distrusted.remove(&peer.address);
        match verdict {
            PeerVerdict::Agrees { id, is_member, absent, set_voters } => {
                if set_voters.epoch > self.set_voters.epoch {
                    self.set_voters = set_voters;
                }
                self.absent.extend(absent);
                self.silent.remove(&peer.address);
                self.agreed.insert(id, is_member);
                self.reached.insert(peer.address);
            }
            PeerVerdict::Rejects(error) => return Err(error),
            PeerVerdict::Undecided(why) => {
                self.asked.remove(&peer);
                self.silent.insert(peer.address, why);
            }
            PeerVerdict::Distrusted(why) => {
                self.asked.remove(&peer);
                self.distrusted.insert(peer.address.clone());
                self.silent.insert(peer.address, why);
            }
        }
        Ok(())
    }
}

/// Asks these peers once, and returns their rejections.
pub(super) async fn rejections(
    node: &Weak<NodeState>,
    peers: &[AdmissionPeer],
) -> Vec<AdmissionError> {
    let mut calls = Vec::new();
    for peer in peers {
        calls.push(timeout(ADMIT_TIMEOUT, ask_peer(node.clone(), peer, RoundKind::Request)));
    }
    let mut rejections = Vec::new();
    for verdict in join_all(calls).await {
        if let Ok(Ok(PeerVerdict::Rejects(rejection))) = verdict {
            rejections.push(rejection);
        }
    }
    rejections
}

/// Asks a peer once. Holds no strong reference to the node meanwhile, so that the node can be closed and reopened.
async fn ask_peer(
    node: Weak<NodeState>,
    AdmissionPeer { id, address }: &AdmissionPeer,
    kind: RoundKind,
) -> Result<PeerVerdict, String> {
    let upgrade = || node.upgrade().map(|inner| Node { inner }).ok_or("this node has stopped");
    let (mut peer, request) = {
        let node = upgrade()?;
        let peer = node.peers.get(address).map_err(|e| e.message)?;
        (peer, admit_request(&node, *id, kind)?)
    };
    match peer.admit(request).await.map_err(|status| proto::from_status(&status)) {
        Ok(response) => Ok(interpret(&upgrade()?, address, response.into_inner())),
        Err(error) if (error.kind, error.subject) == (ErrorKind::Conflict, Subject::Node) => {
            Ok(PeerVerdict::Rejects(AdmissionError::Misplaced(format!(
                "{address} reports: {}",
                error.message
            ))))
        }
        Err(error)
            if error.kind == ErrorKind::Unauthenticated || error.is(ErrorCause::OtherPublicKey) =>
        {
            Ok(PeerVerdict::Distrusted(error.message))
        }
        Err(error) => Err(error.message),
    }
}

/// In the request, `found` is the highest log sequence number on this node's disk at boot, `seen` holds the peers' boot
/// records, and `circle` is the peer set.
fn admit_request(
    node: &Node,
    target: u64,
    kind: RoundKind,
) -> Result<tonic::Request<v1::AdmitRequest>, String> {
    let identity = node.identity.lock().clone();
    let record = identity.boot.ok_or("this node has no boot record")?;
    let mut request = tonic::Request::new(v1::AdmitRequest {
        id: node.id.0,
        cluster: identity.cluster.map(|c| c.0.to_vec()).unwrap_or_default(),
        boot: Some(record.boot.into()),
        previous: record.previous.map(v1::Boot::from),
        found: record.found,
        seen: node.admission.peer_records().into_iter().map(record_to_proto).collect(),
        target,
        takes_part: kind == RoundKind::Announcement,
        address: node.config.address.clone(),
        circle: Some(node.peer_set().into()),
        is_removed: node.is_removed(),
    });
    request.set_timeout(ADMIT_TIMEOUT);
    Ok(request)
}

fn interpret(node: &Node, address: &str, response: v1::AdmitResponse) -> PeerVerdict {
    // `refused` has the peer's evidence of a rollback, if it has any.
    if !response.refused.is_empty() {
        return PeerVerdict::Rejects(AdmissionError::RolledBack(format!(
            "{address} reports: {}",
            response.refused
        )));
    }
    let has_no_cluster = response.members.is_empty();
    if has_no_cluster || response.members.contains(&node.id.0) {
        interpret_agreement(node, response)
    } else {
        interpret_exclusion(node, address, response)
    }
}

/// Adopts the membership and the boot records of a peer that has no objection.
fn interpret_agreement(node: &Node, response: v1::AdmitResponse) -> PeerVerdict {
    let set_voters = SetVoters::from_response(&response);
    node.adopt_peer_set(response.circle);
    node.admission.merge_records(response.seen.iter().filter_map(record_from_proto));
    // A node outside set 0 learns the voters of its own set from the directory's voters. Epoch 0 means that the
    // response names none.
    let must_name_voters =
        node.set != SetId::FIRST && node.peer_set().voters().contains(&response.id);
    if must_name_voters && set_voters.epoch == 0 {
        return PeerVerdict::Undecided(
            "it has not caught up with the directory's leader".to_owned(),
        );
    }
    PeerVerdict::Agrees {
        id: response.id,
        is_member: !response.members.is_empty(),
        absent: response.absent,
        set_voters,
    }
}

/// The verdict of a peer whose cluster does not list this node as a member. Undecided if the peer may not have learned
/// of this node yet, or is no member itself. Otherwise this node was removed, or is new and never belonged.
fn interpret_exclusion(node: &Node, address: &str, response: v1::AdmitResponse) -> PeerVerdict {
    let members = response.circle.map(PeerSet::from);
    let is_peer_behind =
        members.as_ref().is_some_and(|theirs| node.peer_set().is_newer_than(theirs));
    if is_peer_behind || node.is_joining() {
        return PeerVerdict::Undecided("it does not know this node yet".to_owned());
    }
    let id = node.id;
    let nodes = node.former_members.remaining().unwrap_or_else(|| node.peer_set()).nodes;
    // Ignore a responder that this node does not know as a member: it may be a test restore at a member's address.
    let is_stranger = !nodes.is_empty() && !nodes.contains_key(&response.id);
    if is_stranger {
        return PeerVerdict::Undecided(
            "another node responds there, and does not list this node as a member".to_owned(),
        );
    }
    if node.identity.lock().cluster.is_some() {
        let members = members.unwrap_or_default();
        return PeerVerdict::Rejects(AdmissionError::Removed { peer: address.to_owned(), members });
    }
    PeerVerdict::Rejects(AdmissionError::NotMember(format!(
        "it belongs to a new node, {id}, which is not a member of the existing cluster \
         at {address}. A node whose data was lost or wiped cannot resume its old role, \
         because the changes that it acknowledged are gone. Restore its data, or start it \
         with `--join {address}` and run `cairn member replace {}`. That needs a majority of \
         the other nodes. Without one, {}",
        node.config.address,
        diagnosis::outage::RestoreAdvice::default().text()
    )))
}
