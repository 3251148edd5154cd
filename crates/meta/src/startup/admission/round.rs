//! Asks every peer until it has answered once. The circle may change meanwhile.

use super::{PATIENCE, PAUSE, Refusal};
use crate::{
    circle::Circle,
    node::{Inner, Node},
    standing::{seen_from, seen_to},
};
use model::{ErrorKind, Subject};
use proto::v1;
use std::{
    collections::{BTreeMap, BTreeSet},
    sync::{Arc, Weak},
};
use tokio::task::JoinSet;

/// A node's id, 0 where only the address is known, and its address.
type Peer = (u64, String);

/// The answer of a peer.
enum Answer {
    /// `knows` says whether it is of the cluster, and would know a reason against this node.
    Agrees {
        id: u64,
        knows: bool,
    },
    Refuses(Refusal),
    /// There is none yet, for this reason.
    Silent(String),
}

pub(super) struct Round {
    node: Weak<Inner>,
    takes_part: bool,
    calls: JoinSet<(Peer, Answer)>,
    /// Peers that are being asked, or have answered.
    asked: BTreeSet<Peer>,
    /// The addresses that have answered.
    reached: BTreeSet<String>,
    /// The nodes that have agreed, and whether each knows the cluster.
    agreed: BTreeMap<u64, bool>,
    /// Why peers have not answered, by address.
    pub(super) silent: BTreeMap<String, String>,
}

impl Round {
    pub(super) fn new(node: &Node, takes_part: bool) -> Self {
        let (calls, asked, reached, silent) = Default::default();
        let agreed = [(node.0.id.0, true)].into();
        Self { node: Arc::downgrade(&node.0), takes_part, calls, asked, reached, agreed, silent }
    }

    pub(super) fn node(&self) -> Option<Node> {
        self.node.upgrade().map(Node)
    }

    /// Whether all voters have agreed; before a cluster is founded, all peers.
    pub(super) fn is_answered(&self, node: &Node) -> bool {
        let circle = node.circle();
        if circle.nodes.is_empty() {
            return !node.is_joining() && node.given_peers().all(|it| self.reached.contains(it));
        }
        circle.voters().iter().all(|id| self.agreed.contains_key(id))
    }

    pub(super) fn has_majority(&self, node: &Node) -> bool {
        let circle = node.circle();
        !circle.nodes.is_empty() && circle.has_majority(|id| self.agreed.get(id) == Some(&true))
    }

    /// Those who have not agreed. While there are any, they may have moved to addresses of the settings.
    fn open_peers(&self, node: &Node) -> Vec<Peer> {
        let nodes = node.circle().nodes;
        let mut open: Vec<Peer> =
            nodes.clone().into_iter().filter(|(id, _)| !self.agreed.contains_key(id)).collect();
        if nodes.is_empty() || !open.is_empty() {
            let unknown = node.given_peers().filter(|it| nodes.values().all(|known| known != *it));
            open.extend(unknown.map(|address| (0, address.clone())));
        }
        open
    }

    /// Asks those who are not being asked, and waits a moment for an answer.
    pub(super) async fn advance(&mut self) -> Result<(), Refusal> {
        let open = self.node().map(|node| self.open_peers(&node)).unwrap_or_default();
        for peer in open.into_iter().filter(|peer| self.asked.insert(peer.clone())) {
            let (node, takes_part) = (self.node.clone(), self.takes_part);
            self.calls.spawn(async move {
                let answer = ask(node, &peer, takes_part).await.unwrap_or_else(Answer::Silent);
                if matches!(answer, Answer::Silent(_)) {
                    tokio::time::sleep(PAUSE).await;
                }
                (peer, answer)
            });
        }
        let (peer, answer) = tokio::select! {
            biased;
            Some(Ok(ended)) = self.calls.join_next() => ended,
            () = tokio::time::sleep(PAUSE) => return Ok(()),
        };
        match answer {
            Answer::Agrees { id, knows } => {
                self.silent.remove(&peer.1);
                self.agreed.insert(id.max(peer.0), knows);
                self.reached.insert(peer.1);
            }
            Answer::Refuses(refusal) => return Err(refusal),
            Answer::Silent(why) => {
                self.asked.remove(&peer);
                self.silent.insert(peer.1, why);
            }
        }
        Ok(())
    }
}

/// Asks a peer once. The node is not held meanwhile: it may be closed, and opened anew.
async fn ask(node: Weak<Inner>, (id, address): &Peer, takes_part: bool) -> Result<Answer, String> {
    let held = || node.upgrade().map(Node).ok_or("this node has ended");
    let (mut peer, request) = {
        let node = held()?;
        (node.0.peers.get(address).map_err(|e| e.message)?, request(&node, *id, takes_part)?)
    };
    match peer.admit(request).await.map_err(|status| proto::from_status(&status)) {
        Ok(answer) => Ok(judge(&held()?, address, answer.into_inner())),
        Err(error) if (error.kind, error.subject) == (ErrorKind::Conflict, Subject::Node) => {
            Ok(Answer::Refuses(Refusal::Misplaced(format!("{address} says: {}", error.message))))
        }
        Err(error) => Err(error.message),
    }
}

fn request(
    node: &Node,
    target: u64,
    takes_part: bool,
) -> Result<tonic::Request<v1::AdmitRequest>, String> {
    let identity = node.0.identity.lock().clone();
    let record = identity.boot.ok_or("this node has not begun a boot")?;
    let mut request = tonic::Request::new(v1::AdmitRequest {
        id: node.0.id.0,
        cluster: identity.cluster.map(|c| c.0.to_vec()).unwrap_or_default(),
        boot: Some(record.boot.into()),
        previous: record.previous.map(v1::Boot::from),
        found: record.found,
        seen: node.0.standing.seen().into_iter().map(seen_to).collect(),
        target,
        takes_part,
        address: node.0.config.address.clone(),
        circle: Some(node.circle().into()),
    });
    request.set_timeout(PATIENCE);
    Ok(request)
}

fn judge(node: &Node, address: &str, answer: v1::AdmitResponse) -> Answer {
    if !answer.refused.is_empty() {
        return Answer::Refuses(Refusal::Older(format!("{address} says: {}", answer.refused)));
    }
    if answer.members.is_empty() || answer.members.contains(&node.0.id.0) {
        node.hear_circle(answer.circle);
        node.0.standing.learn(answer.seen.iter().filter_map(seen_from));
        return Answer::Agrees { id: answer.id, knows: !answer.members.is_empty() };
    }
    let is_behind =
        answer.circle.is_some_and(|theirs| node.circle().is_newer_than(&Circle::from(theirs)));
    if is_behind || node.is_joining() {
        return Answer::Silent("it does not know this node yet".to_owned());
    }
    let (id, nodes) = (node.0.id, node.circle().nodes);
    // It may be a restore on trial.
    if !nodes.is_empty() && answer.id != 0 && !nodes.contains_key(&answer.id) {
        return Answer::Silent(
            "another node answers there, which knows this one as no member".to_owned(),
        );
    }
    Answer::Refuses(Refusal::Stranger(match node.0.identity.lock().cluster {
        Some(_) => format!(
            "node {id} is no member of its cluster any more, as {address} says. Empty the directory of \
             the metadata to join as a new node; `cairn chunk` serves volumes without it"
        ),
        None => format!(
            "it is that of a new node, {id}, and {address} belongs to a cluster already of which \
             that is no member; a node whose data was lost or emptied cannot come back in its old \
             place, because what it had acknowledged is gone: put its data back, or start it with \
             `--join {address}` and run `cairn member replace {}`",
            node.0.config.address
        ),
    }))
}
