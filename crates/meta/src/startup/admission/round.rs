//! One admission round: asks every peer until it has responded once. The membership may change meanwhile.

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
use model::{ErrorCondition, ErrorKind, SetId, Subject};
use proto::v1;
use std::{
    collections::{BTreeMap, BTreeSet},
    sync::{Arc, Weak},
};
use tokio::{task::JoinSet, time::timeout};

/// A node's id, 0 where only the address is known, and its address.
pub(super) type AdmissionPeer = (u64, String);

/// A peer's response.
enum PeerVerdict {
    /// `is_member` is true if the peer belongs to the cluster, and so would know of any reason to reject this node.
    Agrees {
        id: u64,
        is_member: bool,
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
    /// False while this node only asks for admission. True once it is admitted and announces that it takes part in the
    /// cluster; only then do the peers record its boot.
    takes_part: bool,
    calls: JoinSet<(AdmissionPeer, PeerVerdict)>,
    /// Peers that have a request in flight, or have responded.
    asked: BTreeSet<AdmissionPeer>,
    /// The addresses that have responded.
    reached: BTreeSet<String>,
    /// The nodes that have agreed, and whether each belongs to the cluster.
    agreed: BTreeMap<u64, bool>,
    /// The addresses that an agreeing peer has failed to reach for the length of the grace period.
    absent: BTreeSet<String>,
    /// From the response with the highest epoch, because this node's own directory may be an older copy.
    set_voters: SetVoters,
    /// Why peers have given no verdict yet, by address.
    pub(super) silent: BTreeMap<String, String>,
    /// Those of them that run with another cluster secret, or require TLS.
    pub(super) distrusted: BTreeSet<String>,
}

impl AdmissionRound {
    /// The members that have not admitted this node, each with the reason.
    pub(super) fn describe_silent(&self) -> String {
        model::text::listed(self.silent.iter().map(|(address, why)| format!("{address} ({why})")))
    }

    pub(super) fn new(node: &Node, takes_part: bool) -> Self {
        let (calls, asked, reached, silent) = Default::default();
        let agreed = [(node.id.0, true)].into();
        Self {
            node: Arc::downgrade(&node.inner),
            takes_part,
            calls,
            asked,
            reached,
            agreed,
            silent,
            absent: BTreeSet::new(),
            set_voters: SetVoters::default(),
            distrusted: BTreeSet::new(),
        }
    }

    pub(super) fn node(&self) -> Option<Node> {
        self.node.upgrade().map(|inner| Node { inner })
    }

    /// Whether all voters have agreed, except a minority that is long gone; before bootstrap, all peers.
    pub(super) fn is_complete(&self, node: &Node) -> bool {
        let peer_set = node.peer_set();
        if peer_set.nodes.is_empty() {
            return !node.is_joining()
                && node.configured_peers().all(|address| self.reached.contains(address));
        }
        // The peer's link may be the fault, so a request of this node must have failed too.
        let is_gone = |address: &String| {
            self.absent.contains(address) && (self.takes_part || self.silent.contains_key(address))
        };
        peer_set.voters().iter().chain(self.set_voters.all()).all(|id| {
            self.agreed.contains_key(id)
                || peer_set.nodes.get(id).is_some_and(is_gone) && self.has_majority(node)
        })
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
            *self = Self { set_voters, ..Self::new(node, self.takes_part) };
        }
    }

    /// The peers that have not agreed, plus the configured addresses, to which they may have moved.
    fn pending_peers(&self, node: &Node) -> Vec<AdmissionPeer> {
        let nodes = node.peer_set().nodes;
        let mut pending: Vec<AdmissionPeer> =
            nodes.clone().into_iter().filter(|(id, _)| !self.agreed.contains_key(id)).collect();
        if nodes.is_empty() || !pending.is_empty() {
            let unknown = node
                .configured_peers()
                .filter(|address| nodes.values().all(|known| known != *address));
            pending.extend(unknown.map(|address| (0, address.clone())));
        }
        pending
    }

    /// Sends a request to each peer without one in flight, and waits briefly for a response.
    pub(super) async fn advance(&mut self) -> Result<(), AdmissionError> {
        let pending = self.node().map(|node| self.pending_peers(&node)).unwrap_or_default();
        for peer in pending.into_iter().filter(|peer| self.asked.insert(peer.clone())) {
            let (node, takes_part) = (self.node.clone(), self.takes_part);
            self.calls.spawn(async move {
                let response =
                    ask_peer(node, &peer, takes_part).await.unwrap_or_else(PeerVerdict::Undecided);
                if matches!(response, PeerVerdict::Undecided(_) | PeerVerdict::Distrusted(_)) {
                    tokio::time::sleep(RETRY_DELAY).await;
                }
                (peer, response)
            });
        }
        let (peer, response) = tokio::select! {
            biased;
            Some(Ok(ended)) = self.calls.join_next() => ended,
            () = tokio::time::sleep(RETRY_DELAY) => return Ok(()),
        };
        self.distrusted.remove(&peer.1);
        match response {
            PeerVerdict::Agrees { id, is_member, absent, set_voters } => {
                if set_voters.epoch > self.set_voters.epoch {
                    self.set_voters = set_voters;
                }
                self.absent.extend(absent);
                self.silent.remove(&peer.1);
                self.agreed.insert(id.max(peer.0), is_member);
                self.reached.insert(peer.1);
            }
            PeerVerdict::Rejects(error) => return Err(error),
            PeerVerdict::Undecided(why) => {
                self.asked.remove(&peer);
                self.silent.insert(peer.1, why);
            }
            PeerVerdict::Distrusted(why) => {
                self.asked.remove(&peer);
                self.distrusted.insert(peer.1.clone());
                self.silent.insert(peer.1, why);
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
        calls.push(timeout(ADMIT_TIMEOUT, ask_peer(node.clone(), peer, false)));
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
    (id, address): &AdmissionPeer,
    takes_part: bool,
) -> Result<PeerVerdict, String> {
    let upgrade = || node.upgrade().map(|inner| Node { inner }).ok_or("this node has stopped");
    let (mut peer, request) = {
        let node = upgrade()?;
        (node.peers.get(address).map_err(|e| e.message)?, admit_request(&node, *id, takes_part)?)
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
            if error.kind == ErrorKind::Unauthenticated
                || error.condition() == Some(ErrorCondition::OtherPublicKey) =>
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
    takes_part: bool,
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
        takes_part,
        address: node.config.address.clone(),
        circle: Some(node.peer_set().into()),
        is_removed: node.is_removed(),
    });
    request.set_timeout(ADMIT_TIMEOUT);
    Ok(request)
}

fn interpret(node: &Node, address: &str, response: v1::AdmitResponse) -> PeerVerdict {
    if !response.refused.is_empty() {
        return PeerVerdict::Rejects(AdmissionError::RolledBack(format!(
            "{address} reports: {}",
            response.refused
        )));
    }
    if response.members.is_empty() || response.members.contains(&node.id.0) {
        let set_voters = SetVoters::from_response(&response);
        node.adopt_peer_set(response.circle);
        node.admission.merge_records(response.seen.iter().filter_map(record_from_proto));
        let must_name_voters =
            node.set != SetId::FIRST && node.peer_set().voters().contains(&response.id);
        if must_name_voters && set_voters.epoch == 0 {
            return PeerVerdict::Undecided(
                "it has not caught up with the directory's leader".to_owned(),
            );
        }
        return PeerVerdict::Agrees {
            id: response.id,
            is_member: !response.members.is_empty(),
            absent: response.absent,
            set_voters,
        };
    }
    let members = response.circle.map(PeerSet::from);
    let is_behind = members.as_ref().is_some_and(|theirs| node.peer_set().is_newer_than(theirs));
    if is_behind || node.is_joining() {
        return PeerVerdict::Undecided("it does not know this node yet".to_owned());
    }
    let id = node.id;
    let nodes = node.former_members.remaining().unwrap_or_else(|| node.peer_set()).nodes;
    // Ignore a responder that this node does not know as a member: it may be a test restore at a member's address.
    if !nodes.is_empty() && response.id != 0 && !nodes.contains_key(&response.id) {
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
