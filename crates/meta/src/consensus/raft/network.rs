//! Sends Raft messages to other nodes, over the `Peer` service.
//!
//! A node sends nothing until it is *admitted*: its peers have confirmed that its data directory is no older copy.
//!
//! A large cluster has several *replica sets*, groups of nodes between which a partition can move. Each move gives the
//! partition's new replicas a new number, their *incarnation*, so a target with another incarnation is in another set.
//! Such a target first gets a *copy*, which is a snapshot or old log entries, at a limited rate.

use super::{
    Snapshot, SnapshotFile, TypeConfig, Vote, address_of, command_bytes, encode, incarnation_of,
    pipeline::Pipeline,
    wire::{self, AppendResponse},
};
use crate::peers::{
    admission_state::AdmissionState,
    connections::{PeerChannel, PeerConnections},
    window::SendWindow,
};
use bytes::Bytes;
use futures::{FutureExt, Stream, StreamExt, future::BoxFuture, stream::BoxStream};
use model::PartitionId;
use openraft::{
    BasicNode, OptionalSend, RaftNetworkFactory, RaftNetworkV2,
    errors::{RPCError, ReplicationClosed, StreamingError, Unreachable},
    network::RPCOption,
    raft::{
        AppendEntriesRequest, AppendResult, SnapshotResponse, TransferLeaderRequest,
        TransferLeaderResponse, VoteRequest, VoteResponse,
    },
};
use proto::v1;
use serde::{Serialize, de::DeserializeOwned};
use std::{
    future::Future,
    sync::{Arc, OnceLock},
    time::Duration,
};
use tonic::Status;

/// Timeout for a message, from when it starts sending, between nodes without load.
const MESSAGE_TIMEOUT: Duration = Duration::from_secs(3);

/// Bytes of a snapshot in one message.
const PART_BYTES: usize = 256 * 1024;

/// Parts of a snapshot read ahead of the network.
const PARTS_AHEAD: usize = 4;

/// Timeout for the receiver to accept one part of a snapshot.
const PART_TIMEOUT: Duration = Duration::from_secs(30);

/// After the last part the receiver rereads the whole file. The connection's pings detect a dead receiver.
pub const SNAPSHOT_DEADLINE: Duration = Duration::from_secs(24 * 3600);

type Rpc<T> = Result<T, RPCError<TypeConfig>>;

/// Makes connections for one partition.
#[derive(Clone)]
pub struct NetworkFactory {
    partition: PartitionId,
    /// The incarnation of the sending replica.
    incarnation: u64,
    peers: Arc<PeerConnections>,
    admission: Arc<AdmissionState>,
}

impl NetworkFactory {
    /// Sends the messages of `partition` through `peers`, once this node is admitted.
    pub fn new(
        partition: PartitionId,
        incarnation: u64,
        peers: Arc<PeerConnections>,
        admission: Arc<AdmissionState>,
    ) -> Self {
        Self { partition, incarnation, peers, admission }
    }
}

impl RaftNetworkFactory<TypeConfig> for NetworkFactory {
    type Network = RaftConnection;

    async fn new_client(&mut self, target: u64, node: &BasicNode) -> RaftConnection {
        RaftConnection {
            partition: self.partition,
            target,
            incarnation: incarnation_of(node),
            is_in_other_set: incarnation_of(node) != self.incarnation,
            copy_end: OnceLock::new(),
            address: address_of(node).to_owned(),
            window: self.peers.window(address_of(node)),
            peers: self.peers.clone(),
            admission: self.admission.clone(),
        }
    }
}

/// One partition's connection to one other node.
pub struct RaftConnection {
    partition: PartitionId,
    target: u64,
    /// The only incarnation on the target that accepts the messages.
    incarnation: u64,
    /// Whether the partition is moving between this node's replica set and the target's. The bytes that such a move
    /// copies are limited to a rate.
    is_in_other_set: bool,
    /// The commit index at the first message. During a move, the entries up to there count as its copy.
    copy_end: OnceLock<Option<u64>>,
    address: String,
    window: Arc<SendWindow>,
    peers: Arc<PeerConnections>,
    admission: Arc<AdmissionState>,
}

impl RaftConnection {
    fn message(&self, payload: Bytes) -> v1::RaftMessage {
        let sender = Some(self.admission.sender());
        v1::RaftMessage {
            partition: self.partition.0,
            target: self.target,
            incarnation: self.incarnation,
            payload,
            sender,
            pipelined: false,
        }
    }

    fn peer(&self) -> Result<PeerChannel, model::Error> {
        self.peers.get(&self.admission.address(self.target, &self.address))
    }

    /// Until it is admitted, a node sends nothing, neither as a candidate nor as a former leader.
    fn check_admitted(&self) -> Result<(), Status> {
        if self.admission.is_admitted() {
            return Ok(());
        }
        Err(Status::unavailable("this node's peers have not admitted it yet"))
    }

    /// Sends a request, and decodes the response.
    async fn call<Q: Serialize, A: DeserializeOwned>(
        &self,
        request: &Q,
        send: impl AsyncFnOnce(
            PeerChannel,
            tonic::Request<v1::RaftMessage>,
        ) -> Result<tonic::Response<v1::RaftMessage>, Status>,
    ) -> Result<A, Status> {
        self.check_admitted()?;
        let mut message = tonic::Request::new(self.message(encode(request).map_err(failed)?));
        message.set_timeout(MESSAGE_TIMEOUT + self.admission.loads.delay_of(self.target));
        let peer = self.peer().map_err(failed)?;
        let address = || self.admission.address(self.target, &self.address);
        self.peers.outages.record_send(self.target, address);
        let response = send(peer, message).await.inspect_err(|status| {
            self.peers.outages.record_failure(self.target, status.message());
            self.admission.note_rejection(status);
        })?;
        self.peers.outages.record_response(self.target, address);
        self.decode(response.into_inner())
    }

    fn decode<A: DeserializeOwned>(&self, response: v1::RaftMessage) -> Result<A, Status> {
        self.admission.accept_sender(response.sender.as_ref()).map_err(failed)?;
        let decoded = wire::decode_response(&response.payload).map_err(failed)?;
        decoded.ok_or_else(|| failed("the peer's replica has stopped"))
    }
}

fn failed(error: impl ToString) -> Status {
    Status::unavailable(error.to_string())
}

/// A failed call makes openraft back off before it retries the node.
fn unreachable<E: From<Unreachable<TypeConfig>>>(status: Status) -> E {
    Unreachable::new(&status).into()
}

impl RaftNetworkV2<TypeConfig> for RaftConnection {
    type SnapshotData = SnapshotFile;

    async fn append_entries(
        &mut self,
        request: AppendEntriesRequest<TypeConfig>,
        _: RPCOption,
    ) -> Rpc<AppendResult<TypeConfig>> {
        self.send_entries(request, false).await
    }

    fn stream_append<'s, S>(
        &'s mut self,
        requests: S,
        _: RPCOption,
    ) -> BoxFuture<'s, Rpc<BoxStream<'s, Rpc<AppendResult<TypeConfig>>>>>
    where
        S: Stream<Item = AppendEntriesRequest<TypeConfig>> + OptionalSend + Unpin + 'static,
    {
        let this = &*self;
        let requests = if this.is_in_other_set {
            requests.then(move |request| this.pace_copy(request)).boxed().left_stream()
        } else {
            requests.right_stream()
        };
        let results = Pipeline::new(requests, &this.window)
            .run(move |request, is_pipelined| this.send_entries(request, is_pipelined).boxed());
        Box::pin(std::future::ready(Ok(results)))
    }

    async fn vote(
        &mut self,
        request: VoteRequest<TypeConfig>,
        _: RPCOption,
    ) -> Rpc<VoteResponse<TypeConfig>> {
        self.call(&request, async |mut peer, message| peer.vote(message).await)
            .await
            .map_err(unreachable)
    }

    async fn pre_vote(
        &mut self,
        request: VoteRequest<TypeConfig>,
        _: RPCOption,
    ) -> Rpc<VoteResponse<TypeConfig>> {
        self.call(&request, async |mut peer, message| peer.pre_vote(message).await)
            .await
            .map_err(unreachable)
    }

    async fn transfer_leader(
        &mut self,
        request: TransferLeaderRequest<TypeConfig>,
        _: RPCOption,
    ) -> Rpc<TransferLeaderResponse<TypeConfig>> {
        let sent =
            self.call(&request, async |mut peer, message| peer.transfer_leader(message).await);
        sent.await.map_err(unreachable)
    }

    async fn full_snapshot(
        &mut self,
        vote: Vote,
        snapshot: Snapshot,
        cancel: impl Future<Output = ReplicationClosed> + OptionalSend + 'static,
        _: RPCOption,
    ) -> Result<SnapshotResponse<TypeConfig>, StreamingError<TypeConfig>> {
        tokio::select! {
            biased;
            closed = cancel => Err(closed.into()),
            sent = self.send_snapshot(vote, snapshot) => sent.map_err(unreachable),
        }
    }
}

impl RaftConnection {
    /// Delays the entries up to `copy_end` as the rate of moves requires. Later entries pass at once: writes wait for
    /// them while the target's set becomes the voters, and the target of a busy partition would never catch up.
    async fn pace_copy(
        &self,
        request: AppendEntriesRequest<TypeConfig>,
    ) -> AppendEntriesRequest<TypeConfig> {
        let end = *self.copy_end.get_or_init(|| request.leader_commit.map(|id| id.index));
        let bytes: usize = request
            .entries
            .iter()
            .filter(|entry| Some(entry.log_id.index) <= end)
            .map(command_bytes)
            .sum();
        if bytes > 0 {
            self.peers.pace_copy(bytes as u64).await;
        }
        request
    }

    async fn send_entries(
        &self,
        request: AppendEntriesRequest<TypeConfig>,
        is_pipelined: bool,
    ) -> Rpc<AppendResult<TypeConfig>> {
        let sent = self.call(&request, async move |mut peer, mut message| {
            message.get_mut().pipelined = is_pipelined;
            peer.append_entries(message).await
        });
        let response: AppendResponse = sent.await.map_err(unreachable::<RPCError<_>>)?;
        let result = response.into_result(request.prev_log_id, request.last_log_id());
        result.ok_or_else(|| {
            unreachable(failed("the follower reports a conflict before the first entry"))
        })
    }

    async fn send_snapshot(
        &self,
        vote: Vote,
        snapshot: Snapshot,
    ) -> Result<SnapshotResponse<TypeConfig>, Status> {
        self.check_admitted()?;
        let (part_sender, part_receiver) = tokio::sync::mpsc::channel(PARTS_AHEAD);
        let mut header = postcard::to_vec(&vote).map_err(failed)?;
        match snapshot.snapshot.header().await {
            Ok(meta) => header.extend(meta),
            Err(error) => {
                snapshot.snapshot.require_verification();
                return Err(failed(error));
            }
        }
        let first = v1::SnapshotPart {
            partition: self.partition.0,
            target: self.target,
            incarnation: self.incarnation,
            header,
            data: Bytes::new(),
            sender: Some(self.admission.sender()),
        };
        let file = snapshot.snapshot.clone();
        let limit = self.is_in_other_set.then_some(&*self.peers);
        let mut reading = std::pin::pin!(send_parts(first, snapshot.snapshot, part_sender, limit));
        let mut peer = self.peer().map_err(failed)?;
        let mut request =
            tonic::Request::new(tokio_stream::wrappers::ReceiverStream::new(part_receiver));
        request.set_timeout(SNAPSHOT_DEADLINE);
        let mut call = std::pin::pin!(peer.install_snapshot(request));
        // The file is read while the call runs. The call's outcome ends the transfer, even before the last part.
        let mut is_sent = false;
        let outcome = loop {
            tokio::select! {
                biased;
                outcome = &mut call => break outcome,
                has_sent_all = &mut reading, if !is_sent => {
                    if !has_sent_all {
                        return Err(failed("cannot send the snapshot"));
                    }
                    is_sent = true;
                }
            }
        };
        // A snapshot that is rejected after a complete transfer may be damaged.
        if outcome.is_err() && is_sent {
            file.require_verification();
        }
        self.decode(outcome?.into_inner())
    }
}

/// Sends `first`, and then the snapshot file in parts, at the copy rate of `limit` if that is given. Returns whether
/// all of it was sent.
async fn send_parts(
    first: v1::SnapshotPart,
    file: SnapshotFile,
    sender: tokio::sync::mpsc::Sender<v1::SnapshotPart>,
    limit: Option<&PeerConnections>,
) -> bool {
    let partition = first.partition;
    let target = first.target;
    let mut part = first;
    let mut offset = 0;
    while sender.send_timeout(part, PART_TIMEOUT).await.is_ok() {
        match file.read(offset, PART_BYTES).await {
            Ok(data) if data.is_empty() => return true,
            Ok(data) => {
                if let Some(peers) = limit {
                    peers.pace_copy(data.len() as u64).await;
                }
                offset += data.len() as u64;
                part = v1::SnapshotPart { partition, target, data, ..Default::default() };
            }
            Err(error) => {
                tracing::error!(%error, "cannot read a snapshot");
                file.require_verification();
                return false;
            }
        }
    }
    false
}
