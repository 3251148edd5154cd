//! Sends Raft messages to other nodes, over the `Peer` service.

mod transfer;

use super::{SnapshotFile, TypeConfig, command_bytes, encode};
use crate::peers::{
    admission_state::AdmissionState,
    connections::{PeerChannel, PeerConnections},
};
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
use transfer::{LargeTransfer, Request, Response, limit_success_to};

/// Log entries with more bytes are sent as a [`LargeTransfer`].
const LARGE_BYTES: usize = 16 * 1024;

/// Timeout for a [`LargeTransfer`], from when it starts sending.
const TRANSFER_DEADLINE: Duration = Duration::from_secs(3);

/// Bytes of a snapshot in one message.
const PART_BYTES: usize = 256 * 1024;

/// Parts of a snapshot read ahead of the network.
const PARTS_AHEAD: usize = 4;

/// Timeout for the receiver to accept one part of a snapshot.
const PART_TIMEOUT: Duration = Duration::from_secs(30);

/// After the last part the receiver rereads the whole file. The connection's pings detect a dead receiver.
const SNAPSHOT_DEADLINE: Duration = Duration::from_secs(24 * 3600);

type Rpc<T> = Result<T, RPCError<u64, BasicNode, RaftError<u64>>>;

/// Makes connections for one partition.
#[derive(Clone)]
pub struct NetworkFactory {
    partition: PartitionId,
    peers: Arc<PeerConnections>,
    admission: Arc<AdmissionState>,
}

impl NetworkFactory {
    /// Sends the messages of `partition` through `peers`, once this node is admitted.
    pub fn new(
        partition: PartitionId,
        peers: Arc<PeerConnections>,
        admission: Arc<AdmissionState>,
    ) -> Self {
        Self { partition, peers, admission }
    }
}

impl RaftNetworkFactory<TypeConfig> for NetworkFactory {
    type Network = ReplicationClient;

    async fn new_client(&mut self, target: u64, node: &BasicNode) -> ReplicationClient {
        let connection = RaftConnection {
            partition: self.partition,
            target,
            address: node.addr.clone(),
            peers: self.peers.clone(),
            admission: self.admission.clone(),
        };
        ReplicationClient { connection, transfer: None }
    }
}

/// A connection, and the large message in flight on it.
pub struct ReplicationClient {
    connection: RaftConnection,
    transfer: Option<LargeTransfer>,
}

impl ReplicationClient {
    /// Starts sending a large message of entries, or keeps waiting for it. Meanwhile the follower gets heartbeats, so
    /// that it does not start an election.
    async fn transfer(
        &mut self,
        request: Request,
        bytes: usize,
        option: &RPCOption,
    ) -> Rpc<Response> {
        let heartbeat = Request { entries: Vec::new(), ..request };
        self.transfer.take_if(|transfer| !transfer.is_prefix_of(&request));
        let connection = self.connection.clone();
        let send = move |request: Request| async move {
            let _guard = connection.peers.reserve(&connection.address, bytes).await;
            let option = RPCOption::new(TRANSFER_DEADLINE);
            let sent =
                tokio::time::timeout(TRANSFER_DEADLINE, connection.append(&request, &option));
            sent.await.map_err(|timed_out| Unreachable::new(&timed_out))?
        };
        let transfer = self.transfer.get_or_insert_with(|| LargeTransfer::begin(request, send));
        // Openraft accepts no partial success before the log's first entry. In that case this waits until openraft's
        // own deadline.
        let max_wait = heartbeat.prev_log_id.map_or(Duration::MAX, |_| option.hard_ttl() / 3);
        if let Some(response) = transfer.response(max_wait).await {
            self.transfer = None;
            // The follower may have caught up since, and openraft panics on a conflict with an entry that it knows to
            // match. The heartbeat checks again.
            if !matches!(response, Ok(Response::Conflict)) {
                return response;
            }
        }
        Ok(limit_success_to(
            heartbeat.prev_log_id,
            self.connection.append(&heartbeat, option).await?,
        ))
    }
}

/// One partition's connection to one other node.
#[derive(Clone)]
struct RaftConnection {
    partition: PartitionId,
    target: u64,
    address: String,
    peers: Arc<PeerConnections>,
    admission: Arc<AdmissionState>,
}

/// A peer's response: openraft's own result type.
type RaftResult<T> = Result<T, RaftError<u64>>;

impl RaftConnection {
    fn message(&self, payload: Bytes) -> v1::RaftMessage {
        let sender = Some(self.admission.sender());
        v1::RaftMessage { partition: self.partition.0, target: self.target, payload, sender }
    }

    fn peer(&self) -> Result<PeerChannel, model::Error> {
        self.peers.get(&self.admission.address(self.target, &self.address))
    }

    /// Until it is admitted, a node sends nothing, neither as a candidate nor as a former leader.
    fn check_admitted(&self) -> Result<(), Unreachable> {
        if self.admission.is_admitted() {
            return Ok(());
        }
        Err(Unreachable::new(&AnyError::error("this node's peers have not admitted it yet")))
    }

    async fn append(&self, request: &Request, option: &RPCOption) -> Rpc<Response> {
        self.call(request, option, async |mut peer, message| peer.append_entries(message).await)
            .await
    }

    /// Sends a request in openraft's own encoding, and decodes the response.
    async fn call<Q: Serialize, A: DeserializeOwned>(
        &self,
        request: &Q,
        option: &RPCOption,
        send: impl AsyncFnOnce(
            PeerChannel,
            tonic::Request<v1::RaftMessage>,
        ) -> Result<tonic::Response<v1::RaftMessage>, tonic::Status>,
    ) -> Rpc<A> {
        self.check_admitted()?;
        let payload = encode(request).map_err(|e| NetworkError::new(&e))?;
        let mut message = tonic::Request::new(self.message(payload));
        message.set_timeout(option.hard_ttl());
        let peer = self.peer().map_err(|e| Unreachable::new(&e))?;
        let address = || self.admission.address(self.target, &self.address);
        self.peers.outages.record_send(self.target, address);
        let sent = send(peer, message).await;
        let response = sent.map_err(|status| {
            self.peers.outages.record_failure(self.target, status.message());
            self.admission.note_rejection(&status);
            Unreachable::new(&AnyError::error(&status))
        })?;
        self.peers.outages.record_response(self.target, address);
        let response = response.into_inner();
        self.admission.accept_sender(response.sender.as_ref()).map_err(|e| Unreachable::new(&e))?;
        let result: RaftResult<A> =
            postcard::from_bytes(&response.payload).map_err(|e| NetworkError::new(&e))?;
        result.map_err(|error| RPCError::RemoteError(RemoteError::new(self.target, error)))
    }
}

/// Awaits a call that sends log entries to a follower. If it takes too long, openraft is asked to send fewer entries.
/// Otherwise it would resend all of them, and time out again.
async fn or_request_fewer_entries<T>(
    entries: usize,
    option: &RPCOption,
    call: impl Future<Output = Rpc<T>>,
) -> Rpc<T> {
    if entries < 2 {
        return call.await;
    }
    let outcome = tokio::time::timeout(option.soft_ttl(), call).await;
    outcome.unwrap_or_else(|_| Err(PayloadTooLarge::new_entries_hint(entries as u64 / 2).into()))
}

/// A failed call makes openraft back off before it retries the node.
fn unreachable<E: From<Unreachable>>(status: &tonic::Status) -> E {
    Unreachable::new(&AnyError::error(status)).into()
}

impl RaftNetwork<TypeConfig> for ReplicationClient {
    async fn append_entries(&mut self, request: Request, option: RPCOption) -> Rpc<Response> {
        let bytes = request.entries.iter().map(command_bytes).sum();
        if bytes > LARGE_BYTES {
            return self.transfer(request, bytes, &option).await;
        }
        let call = self.connection.append(&request, &option);
        or_request_fewer_entries(request.entries.len(), &option, call).await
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
            sender: Some(connection.admission.sender()),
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
        let outcome = loop {
            tokio::select! {
                biased;
                closed = &mut cancel => return Err(closed.into()),
                outcome = &mut call => break outcome,
                sent = &mut reading, if !is_sent => match sent {
                    true => is_sent = true,
                    false => return Err(Unreachable::new(&AnyError::error("cannot send the snapshot")).into()),
                },
            }
        };
        // A snapshot that is rejected after a complete transfer may be damaged.
        if outcome.is_err() && is_sent {
            file.require_verification();
        }
        let response = outcome.map_err(|s| unreachable::<StreamingError<_, _>>(&s))?.into_inner();
        let accepted = connection.admission.accept_sender(response.sender.as_ref());
        accepted.map_err(|e| StreamingError::Unreachable(Unreachable::new(&e)))?;
        let result: Result<SnapshotResponse<u64>, Fatal<u64>> =
            postcard::from_bytes(&response.payload)
                .map_err(|e| StreamingError::Network(NetworkError::new(&e)))?;
        result.map_err(|fatal| {
            StreamingError::RemoteError(RemoteError::new(connection.target, fatal))
        })
    }
}

/// Sends `first`, and then the snapshot file in parts. Returns whether all of it was sent.
async fn send_parts(
    first: v1::SnapshotPart,
    file: SnapshotFile,
    sender: tokio::sync::mpsc::Sender<v1::SnapshotPart>,
) -> bool {
    let (partition, target) = (first.partition, first.target);
    let mut part = first;
    let mut offset = 0;
    while sender.send_timeout(part, PART_TIMEOUT).await.is_ok() {
        match file.read(offset, PART_BYTES).await {
            Ok(data) if data.is_empty() => return true,
            Ok(data) => {
                offset += data.len() as u64;
                part = v1::SnapshotPart { partition, target, data, ..Default::default() };
            }
            Err(error) => {
                tracing::error!(%error, "cannot read a snapshot");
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
            let error = or_request_fewer_entries(entries, &option, never()).await.unwrap_err();
            let RPCError::PayloadTooLarge(hint) = error else { panic!("{error:?}") };
            assert_eq!(hint.entries_hint(), fewer);
        }
        or_request_fewer_entries(64, &option, async { Ok(()) }).await.unwrap();
        // A single entry or a heartbeat gets openraft's full timeout.
        let max_wait = Duration::from_millis(299);
        for entries in [0, 1] {
            let call = or_request_fewer_entries(entries, &option, never());
            tokio::time::timeout(max_wait, call).await.unwrap_err();
        }
    }
}
