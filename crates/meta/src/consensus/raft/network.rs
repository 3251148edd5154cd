//! Consensus messages to other nodes, over the `Peer` service.

mod transfer;

use super::{SnapshotFile, TypeConfig, command_bytes, encode};
use crate::{peers::Peers, standing::Standing};
use bytes::Bytes;
use model::PartitionId;
use openraft::{
    AnyError, BasicNode, OptionalSend, RaftNetwork, RaftNetworkFactory, Snapshot, Vote,
    error::{
        Fatal, NetworkError, PayloadTooLarge, RPCError, RaftError, RemoteError, ReplicationClosed,
        StreamingError, Unreachable,
    },
    network::RPCOption,
    raft::{SnapshotResponse, VoteRequest, VoteResponse},
};
use proto::v1;
use serde::{Serialize, de::DeserializeOwned};
use std::{future::Future, sync::Arc, time::Duration};
use transfer::{Request, Response, Transfer, up_to};

/// Log entries with more bytes travel as a [`Transfer`].
const LARGE_BYTES: usize = 16 * 1024;

/// How long a [`Transfer`] may take once it has set out.
const TRANSFER_DEADLINE: Duration = Duration::from_secs(3);

/// Bytes of a snapshot in one message.
const PART_BYTES: usize = 256 * 1024;

/// Parts of a snapshot read ahead of the network.
const PARTS_AHEAD: usize = 4;

/// How long the receiver may take for a part of a snapshot.
const PART_PATIENCE: Duration = Duration::from_secs(30);

/// Behind the last part the receiver reads the whole file again. The connection's pings tell if it is gone.
const SNAPSHOT_DEADLINE: Duration = Duration::from_secs(24 * 3600);

type Rpc<T> = Result<T, RPCError<u64, BasicNode, RaftError<u64>>>;

/// Makes connections for one partition.
#[derive(Clone)]
pub struct Network {
    partition: PartitionId,
    peers: Arc<Peers>,
    standing: Arc<Standing>,
}

impl Network {
    /// Messages of `partition` go through `peers`, once this node's standing allows it.
    pub fn new(partition: PartitionId, peers: Arc<Peers>, standing: Arc<Standing>) -> Self {
        Self { partition, peers, standing }
    }
}

impl RaftNetworkFactory<TypeConfig> for Network {
    type Network = Replication;

    async fn new_client(&mut self, target: u64, node: &BasicNode) -> Replication {
        let connection = Connection {
            partition: self.partition,
            target,
            address: node.addr.clone(),
            peers: self.peers.clone(),
            standing: self.standing.clone(),
        };
        Replication { connection, transfer: None }
    }
}

/// A connection, and the large message that is under way on it.
pub struct Replication {
    connection: Connection,
    transfer: Option<Transfer>,
}

impl Replication {
    /// Sends many bytes of entries, or goes on waiting for them. Until they have arrived the follower
    /// gets heartbeats, so that it does not call an election.
    async fn transfer(
        &mut self,
        request: Request,
        bytes: usize,
        option: &RPCOption,
    ) -> Rpc<Response> {
        let heartbeat = Request { entries: Vec::new(), ..request };
        self.transfer.take_if(|transfer| !transfer.serves(&request));
        let connection = self.connection.clone();
        let send = move |request: Request| async move {
            let _turn = connection.peers.reserve(&connection.address, bytes).await;
            let option = RPCOption::new(TRANSFER_DEADLINE);
            let sent =
                tokio::time::timeout(TRANSFER_DEADLINE, connection.append(&request, &option));
            sent.await.map_err(|late| Unreachable::new(&late))?
        };
        let transfer = self.transfer.get_or_insert_with(|| Transfer::begin(request, send));
        // The library takes no partial success before the first entry: its own deadline ends that wait.
        let patience = heartbeat.prev_log_id.map_or(Duration::MAX, |_| option.hard_ttl() / 3);
        if let Some(answer) = transfer.answer(patience).await {
            self.transfer = None;
            // The follower may have caught up since, and the library panics on a conflict with an
            // entry that it knows to match. The heartbeat asks again.
            if !matches!(answer, Ok(Response::Conflict)) {
                return answer;
            }
        }
        Ok(up_to(heartbeat.prev_log_id, self.connection.append(&heartbeat, option).await?))
    }
}

/// One partition's way to one other node.
#[derive(Clone)]
struct Connection {
    partition: PartitionId,
    target: u64,
    address: String,
    peers: Arc<Peers>,
    standing: Arc<Standing>,
}

/// What a server answers: the library's own result.
type Answer<T> = Result<T, RaftError<u64>>;

impl Connection {
    fn message(&self, payload: Bytes) -> v1::RaftMessage {
        let sender = Some(self.standing.sender());
        v1::RaftMessage { partition: self.partition.0, target: self.target, payload, sender }
    }

    fn peer(&self) -> Result<crate::peers::PeerChannel, model::Error> {
        self.peers.get(&self.standing.address(self.target, &self.address))
    }

    /// Until its peers have admitted it, a node says nothing to them: neither as a candidate,
    /// nor as the leader that it may have been.
    fn check_admitted(&self) -> Result<(), Unreachable> {
        if self.standing.admitted() {
            return Ok(());
        }
        Err(Unreachable::new(&AnyError::error("this node's peers have not admitted it yet")))
    }

    async fn append(&self, request: &Request, option: &RPCOption) -> Rpc<Response> {
        self.call(request, option, async |mut peer, message| peer.append_entries(message).await)
            .await
    }

    /// Sends a request in the library's own encoding and decodes the answer.
    async fn call<Q: Serialize, A: DeserializeOwned>(
        &self,
        request: &Q,
        option: &RPCOption,
        send: impl AsyncFnOnce(
            crate::peers::PeerChannel,
            tonic::Request<v1::RaftMessage>,
        ) -> Result<tonic::Response<v1::RaftMessage>, tonic::Status>,
    ) -> Rpc<A> {
        self.check_admitted()?;
        let payload = encode(request).map_err(|e| NetworkError::new(&e))?;
        let mut message = tonic::Request::new(self.message(payload));
        message.set_timeout(option.hard_ttl());
        let peer = self.peer().map_err(|e| Unreachable::new(&e))?;
        let sent = send(peer, message).await;
        let response = sent.map_err(|status| {
            self.standing.was_refused(&status);
            Unreachable::new(&AnyError::error(&status))
        })?;
        let response = response.into_inner();
        self.standing.heard(response.sender.as_ref()).map_err(|e| Unreachable::new(&e))?;
        let answer: Answer<A> =
            postcard::from_bytes(&response.payload).map_err(|e| NetworkError::new(&e))?;
        answer.map_err(|error| RPCError::RemoteError(RemoteError::new(self.target, error)))
    }
}

/// The outcome of a call that sends log entries to a follower. If it takes too long, the library is
/// told to send fewer entries. Left to itself, it would send all of them again, and again too late.
async fn or_smaller<T>(
    entries: usize,
    option: &RPCOption,
    call: impl Future<Output = Rpc<T>>,
) -> Rpc<T> {
    if entries < 2 {
        return call.await;
    }
    let answered = tokio::time::timeout(option.soft_ttl(), call).await;
    answered.unwrap_or_else(|_| Err(PayloadTooLarge::new_entries_hint(entries as u64 / 2).into()))
}

/// A failed call makes the library back off before it tries the node again.
fn unreachable<E: From<Unreachable>>(status: &tonic::Status) -> E {
    Unreachable::new(&AnyError::error(status)).into()
}

impl RaftNetwork<TypeConfig> for Replication {
    async fn append_entries(&mut self, request: Request, option: RPCOption) -> Rpc<Response> {
        let bytes = request.entries.iter().map(command_bytes).sum();
        if bytes > LARGE_BYTES {
            return self.transfer(request, bytes, &option).await;
        }
        let call = self.connection.append(&request, &option);
        or_smaller(request.entries.len(), &option, call).await
    }

    async fn vote(
        &mut self,
        request: VoteRequest<u64>,
        option: RPCOption,
    ) -> Rpc<VoteResponse<u64>> {
        self.connection
            .call(&request, &option, async |mut peer, message| peer.vote(message).await)
            .await
    }

    async fn full_snapshot(
        &mut self,
        vote: Vote<u64>,
        snapshot: Snapshot<TypeConfig>,
        cancel: impl Future<Output = ReplicationClosed> + OptionalSend + 'static,
        _option: RPCOption,
    ) -> Result<SnapshotResponse<u64>, StreamingError<TypeConfig, Fatal<u64>>> {
        let connection = &self.connection;
        connection.check_admitted()?;
        let header = postcard::to_stdvec(&(vote, &snapshot.meta))
            .map_err(|e| StreamingError::Network(NetworkError::new(&e)))?;
        let (send, receive) = tokio::sync::mpsc::channel(PARTS_AHEAD);
        let first = v1::SnapshotPart {
            partition: connection.partition.0,
            target: connection.target,
            header,
            data: Bytes::new(),
            sender: Some(connection.standing.sender()),
        };
        let file = (*snapshot.snapshot).clone();
        let mut reading = std::pin::pin!(send_parts(first, *snapshot.snapshot, send));
        let mut peer =
            connection.peer().map_err(|e| StreamingError::Unreachable(Unreachable::new(&e)))?;
        let mut request = tonic::Request::new(tokio_stream::wrappers::ReceiverStream::new(receive));
        request.set_timeout(SNAPSHOT_DEADLINE);
        let (mut call, mut cancel) =
            (std::pin::pin!(peer.install_snapshot(request)), std::pin::pin!(cancel));
        let mut is_sent = false;
        let answered = loop {
            tokio::select! {
                biased;
                closed = &mut cancel => return Err(closed.into()),
                answered = &mut call => break answered,
                sent = &mut reading, if !is_sent => match sent {
                    true => is_sent = true,
                    false => return Err(Unreachable::new(&AnyError::error("the snapshot was not sent")).into()),
                },
            }
        };
        // Refused after all of it was sent, it may be damaged.
        if answered.is_err() && is_sent {
            file.doubt();
        }
        let response = answered.map_err(|s| unreachable::<StreamingError<_, _>>(&s))?.into_inner();
        let known = connection.standing.heard(response.sender.as_ref());
        known.map_err(|e| StreamingError::Unreachable(Unreachable::new(&e)))?;
        let answer: Result<SnapshotResponse<u64>, Fatal<u64>> =
            postcard::from_bytes(&response.payload)
                .map_err(|e| StreamingError::Network(NetworkError::new(&e)))?;
        answer.map_err(|fatal| {
            StreamingError::RemoteError(RemoteError::new(connection.target, fatal))
        })
    }
}

/// Reads a snapshot file into messages, behind the first one. Whether all of it was sent.
async fn send_parts(
    first: v1::SnapshotPart,
    file: SnapshotFile,
    to: tokio::sync::mpsc::Sender<v1::SnapshotPart>,
) -> bool {
    let (partition, target) = (first.partition, first.target);
    let mut part = first;
    let mut offset = 0;
    while to.send_timeout(part, PART_PATIENCE).await.is_ok() {
        match file.read(offset, PART_BYTES).await {
            Ok(data) if data.is_empty() => return true,
            Ok(data) => {
                offset += data.len() as u64;
                part = v1::SnapshotPart { partition, target, data, ..Default::default() };
            }
            Err(error) => {
                tracing::error!(%error, "a snapshot cannot be read");
                return false;
            }
        }
    }
    false
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn entries_that_do_not_arrive_in_time_are_sent_in_smaller_messages() {
        let option = RPCOption::new(Duration::from_millis(300));
        let never = || std::future::pending::<Rpc<()>>();
        for (entries, fewer) in [(64, 32), (3, 1), (2, 1)] {
            let error = or_smaller(entries, &option, never()).await.unwrap_err();
            let RPCError::PayloadTooLarge(hint) = error else { panic!("{error:?}") };
            assert_eq!(hint.entries_hint(), fewer);
        }
        or_smaller(64, &option, async { Ok(()) }).await.unwrap();
        // A single entry, and a heartbeat, have all the time that the library gives.
        let patience = Duration::from_millis(299);
        for entries in [0, 1] {
            let call = or_smaller(entries, &option, never());
            tokio::time::timeout(patience, call).await.unwrap_err();
        }
    }
}
