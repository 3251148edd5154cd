//! What a container remembers of its targets and former sources. It outlasts rules and promotions.

use crate::{
    Fatal, LogTime, Reserved,
    kv::{self, Record, RecordKey, RecordKind},
    txn::Txn,
};
use kvstore::Read;
use model::{ContainerId, Hash, PauseReason, Peer};
use serde::{Deserialize, Serialize};

/// Maximum number of peers. A mirror to a forgotten replica needs `discard`.
const MAX_PEERS: usize = 16;

/// The history with one peer. See [`model::Checkpoints`].
#[derive(Default, Serialize, Deserialize)]
pub(crate) struct PeerHistory {
    /// The last checkpoint for the peer. It cannot have a later one, unless this container was rolled back.
    pub(crate) issued: LogTime,
    /// The checkpoint that followed the last settled write. The peer has it, unless the peer was rolled back.
    pub(crate) settled: LogTime,
    /// The peer's last checkpoint before this container was promoted.
    pub(crate) received: LogTime,
    /// The pause of a removed rule, if it needed `discard`.
    pub(crate) paused: Option<PauseReason>,
    reserved: Option<Reserved>,
}

/// The most recent peer comes first.
#[derive(Default, Serialize, Deserialize)]
struct Peers(Vec<(Hash, PeerHistory)>);

impl Record for Peers {}

impl Peers {
    fn read(view: &dyn Read, id: &ContainerId) -> Result<Self, Fatal> {
        Ok(kv::get::<Self>(view, key(id).as_bytes())?.unwrap_or_default())
    }

    fn take(&mut self, peer: Peer) -> PeerHistory {
        let found = self.0.iter().position(|(container, _)| *container == peer.container);
        found.map(|at| self.0.remove(at).1).unwrap_or_default()
    }
}

fn key(id: &ContainerId) -> RecordKey {
    RecordKey::new(RecordKind::ReplicationPeers).bytes(&id.0)
}

pub(crate) fn read(view: &dyn Read, id: &ContainerId, peer: Peer) -> Result<PeerHistory, Fatal> {
    Ok(Peers::read(view, id)?.take(peer))
}

pub(crate) fn update(
    txn: &mut Txn,
    id: &ContainerId,
    peer: Peer,
    change: impl FnOnce(&mut PeerHistory),
) -> Result<(), Fatal> {
    let mut peers = Peers::read(txn, id)?;
    let mut history = peers.take(peer);
    change(&mut history);
    peers.0.insert(0, (peer.container, history));
    peers.0.truncate(MAX_PEERS);
    kv::put(txn, key(id), &peers)
}

pub(crate) fn remove(txn: &mut Txn, id: &ContainerId) -> Result<(), Fatal> {
    if !Peers::read(txn, id)?.0.is_empty() {
        txn.delete(key(id).into_bytes());
    }
    Ok(())
}
