//! The calls that other metadata nodes make to this one.
//!
//! Besides Raft's messages, there is *admission*. At each start, or *boot*, a node asks its peers to check that its
//! data directory was not rolled back, and takes part in Raft only once they have admitted it. For that check, each
//! node keeps a record of the last boot of every peer.
//!
//! The *peer set* (`circle` in messages) is the cluster's metadata nodes, as one node knows them. A replica's
//! *incarnation* tells it from an earlier replica of the same partition on the same node.

use crate::{
    PlantedFault,
    consensus::{
        partition::Partition,
        raft::{
            Snapshot, TypeConfig, Vote, await_previous_entries,
            wire::{self, AppendResponse},
        },
    },
    peers::{
        admission_state::{record_from_proto, record_to_proto},
        set_voters::SetVoters,
    },
    service::{Services, error_status, scan_ahead},
    startup::admission::{ADMISSION_GRACE, ADMIT_TIMEOUT},
    storage::boot_records::{AdmissionRequest, Boot, PeerRecord},
};
use bytes::Bytes;
use futures::{StreamExt, stream::BoxStream};
use model::{Error, PartitionId};
use openraft::raft::{AppendEntriesRequest, TransferLeaderRequest};
use proto::v1;
use serde::Serialize;
use state::{ContainerCounters, ContainerState, DatedState};
use std::time::Duration;
use tonic::{Request, Response, Status, Streaming};

/// The largest message between peers: a batch of log entries and its framing.
pub const MAX_MESSAGE_BYTES: usize = 32 * 1024 * 1024;

/// Maximum size of a snapshot part: more than this release sends.
const MAX_PART_BYTES: u64 = 1024 * 1024;

/// Timeout for receiving one part of a snapshot.
const PART_TIMEOUT: Duration = Duration::from_secs(30);

/// Receives the next part of a snapshot. The timeout frees the space of a transfer whose sender is gone.
async fn next_part(
    parts: &mut Streaming<v1::SnapshotPart>,
) -> Result<Option<v1::SnapshotPart>, Status> {
    tokio::time::timeout(PART_TIMEOUT, parts.message()).await.unwrap_or_else(|_| {
        Err(error_status(Error::unavailable("the sender of the snapshot stopped responding")))
    })
}

impl Services {
    /// Checks that the request is addressed to this node, and comes from its cluster.
    fn check_recipient(&self, message: &v1::AdmitRequest) -> Result<(), Error> {
        let id = self.node.id();
        if message.target != 0 && message.target != id.0 {
            return Err(Error::invalid(format!(
                "the message is for node {}, but this is node {id}",
                message.target
            )));
        }
        let ours = self.node.identity.lock().cluster;
        let theirs = model::ClusterId::try_from(&message.cluster[..]).ok();
        match (ours, theirs) {
            (Some(ours), Some(theirs)) if ours != theirs => Err(Error::invalid(format!(
                "node {id} belongs to cluster {ours}, but node {} belongs to cluster \
                 {theirs}",
                message.id
            ))),
            _ => Ok(()),
        }
    }

    /// The local replica that a Raft message is addressed to. Only the incarnation that the sender's membership names
    /// may respond. A later one has an empty log and would grant any vote, so a former member could lead a second
    /// group.
    fn replica(&self, partition: u32, target: u64, incarnation: u64) -> Result<&Partition, Error> {
        if !self.node.admission.is_admitted() {
            return Err(Error::unavailable(format!(
                "node {} is waiting for its peers to admit it",
                self.node.id()
            )));
        }
        if target != self.node.id().0 {
            return Err(Error::invalid(format!(
                "the message is for node {target}, but this is node {}",
                self.node.id()
            )));
        }
        let accepts_any = self.node.config.hooks.is_planted(PlantedFault::NoFence);
        match self.node.partitions.get(&PartitionId(partition)) {
            Some(replica) if replica.incarnation() == incarnation || accepts_any => Ok(replica),
            _ => Err(Error::unavailable(format!(
                "node {target} does not hold incarnation {incarnation} of partition {partition}"
            ))),
        }
    }

    /// The voters of the requester's replica set, as the local replica of the directory has them. A node that cannot
    /// read that replica sends epoch 0, so that the requester prefers any other response.
    fn local_set_voters(&self, requester: u64) -> SetVoters {
        let layout = self.node.registry.layout().unwrap_or_default();
        SetVoters::of(&layout, model::NodeId(requester))
    }

    /// As [`Self::local_set_voters`], for a requester that is not admitted yet.
    ///
    /// After a power cut, the local replica of the directory may be behind. So a voter of the directory catches up
    /// before it answers a node that is no such voter, and sends epoch 0 if it cannot.
    async fn set_voters_for_admission(&self, requester: u64) -> SetVoters {
        let voters = self.node.peer_set().voters();
        if voters.contains(&self.node.id().0) && !voters.contains(&requester) {
            let catch_up = self.node.catch_up(self.node.directory());
            let is_current =
                matches!(tokio::time::timeout(ADMIT_TIMEOUT / 2, catch_up).await, Ok(Ok(())));
            if !is_current {
                return SetVoters::default();
            }
        }
        self.local_set_voters(requester)
    }

    /// The record of this node's current boot, once its peers have admitted that boot.
    fn admitted_boot_record(&self) -> Option<PeerRecord> {
        let record = self.node.identity.lock().boot.clone()?;
        if !record.admitted {
            return None;
        }
        Some(PeerRecord { boot: record.boot, found: record.found, synced: record.found })
    }

    /// A node that runs alone rejects the log entries of any other leader. But such entries may show that the node was
    /// started from an older copy of its data directory.
    fn note_rejected_entries(&self, message: &v1::RaftMessage) {
        if self.node.is_single()
            && let Ok(replica) =
                self.replica(message.partition, message.target, message.incarnation)
            && let Ok(request) =
                postcard::from_bytes::<AppendEntriesRequest<TypeConfig>>(&message.payload)
        {
            let leader = request.vote.leader_id;
            self.node.note_other_leader(replica, leader.node_id, leader.term);
        }
    }

    /// Decodes an openraft message, passes it to the replica, and encodes the response.
    async fn raft_call<Q, A: Serialize, E: ToString>(
        &self,
        message: v1::RaftMessage,
        decode: fn(&[u8]) -> Result<Q, wire::DecodeError>,
        call: impl AsyncFnOnce(Partition, Q) -> Result<A, E>,
    ) -> Result<Response<v1::RaftMessage>, Status> {
        let replica = self
            .replica(message.partition, message.target, message.incarnation)
            .map_err(error_status)?;
        let admission = &self.node.admission;
        admission.accept_sender(message.sender.as_ref()).map_err(error_status)?;
        let request = decode(&message.payload).map_err(|_| {
            error_status(Error::invalid(
                "cannot decode the Raft message: it may come from an incompatible release",
            ))
        })?;
        let response = call(replica.clone(), request).await;
        let payload = encode(response)?;
        let sender = Some(admission.sender());
        Ok(Response::new(v1::RaftMessage { payload, sender, ..message }))
    }
}

fn encode(response: Result<impl Serialize, impl ToString>) -> Result<Bytes, Status> {
    let response = response.map_err(|e| error_status(Error::unavailable(e.to_string())))?;
    wire::encode_response(&response).map_err(|e| error_status(Error::internal(e.to_string())))
}

#[tonic::async_trait]
impl v1::peer_server::Peer for Services {
    async fn identify(
        &self,
        _: Request<v1::IdentifyRequest>,
    ) -> Result<Response<v1::IdentifyResponse>, Status> {
        let initialized = self.node.was_part_of_cluster().await;
        let cluster = self.node.identity.lock().cluster;
        Ok(Response::new(v1::IdentifyResponse {
            id: self.node.id().0,
            cluster: cluster.map(|c| c.0.to_vec()).unwrap_or_default(),
            initialized,
            boot: Some(self.node.admission.boot().into()),
            requires_tls: !self.node.config.older_callers.are_admitted(),
        }))
    }

    /// Answers a starting node. Every requester learns the members. A member also gets the verdict on its boot, this
    /// node's boot records, and the voters of its replica set. A node asks twice: first to be checked, and then with
    /// `takes_part`, to have its boot recorded.
    async fn admit(
        &self,
        request: Request<v1::AdmitRequest>,
    ) -> Result<Response<v1::AdmitResponse>, Status> {
        let message = request.into_inner();
        self.check_recipient(&message).map_err(error_status)?;
        let missing_error = || error_status(Error::invalid("the request has no boot record"));
        let admission_request = AdmissionRequest {
            node: message.id,
            boot: message.boot.ok_or_else(missing_error)?.into(),
            previous: message.previous.map(Boot::from),
            log_end: message.found,
        };
        let admission = &self.node.admission;
        self.node.adopt_peer_set(message.circle);
        let peer_set = self.node.peer_set();
        let is_bootstrapped = !self.node.directory().peer_set().nodes.is_empty();
        let members: Vec<u64> =
            if is_bootstrapped { peer_set.nodes.keys().copied().collect() } else { Vec::new() };
        let response = v1::AdmitResponse {
            id: self.node.id().0,
            members,
            circle: Some(peer_set.into()),
            absent: self
                .node
                .reports
                .links
                .unreachable_for(&self.node.config.address, ADMISSION_GRACE),
            ..Default::default()
        };
        let is_stranger = is_bootstrapped && !response.members.contains(&message.id);
        if is_stranger {
            if message.is_removed {
                self.node.former_members.record_report(&message.address);
            }
            return Ok(Response::new(response));
        }
        // Ignore the requester's records about itself.
        let others = message.seen.iter().filter(|seen| seen.node != message.id);
        admission.merge_records(others.filter_map(record_from_proto));
        let mut verdict = admission.check_request(&admission_request);
        if verdict.is_ok() {
            self.node
                .check_address(admission_request.node, admission_request.boot, &message.address)
                .await
                .map_err(error_status)?;
            // The boot is recorded only once enough members have agreed to it. Until then it is only checked.
            if message.takes_part {
                let admitted = admission.admit(&admission_request).await;
                verdict = admitted.map_err(|e| error_status(Error::unavailable(e.to_string())))?;
            }
        }
        if let Err(why) = &verdict {
            tracing::error!(node = message.id, %why, "rejected a metadata node's request for admission");
        }
        // A joining node has no other source for this node's boot record.
        let own_record = self.admitted_boot_record().filter(|_| is_bootstrapped);
        let own_record = own_record.map(|record| (response.id, record));
        let seen =
            admission.peer_records().into_iter().chain(own_record).map(record_to_proto).collect();
        let set_voters = if message.takes_part {
            self.local_set_voters(message.id)
        } else {
            self.set_voters_for_admission(message.id).await
        };
        Ok(Response::new(v1::AdmitResponse {
            epoch: set_voters.epoch,
            set_voters: set_voters.to_proto(),
            refused: verdict.err().unwrap_or_default(),
            seen,
            ..response
        }))
    }

    async fn get_groups(
        &self,
        _: Request<v1::Empty>,
    ) -> Result<Response<v1::GroupsReport>, Status> {
        Ok(Response::new(self.node.groups_report()))
    }

    async fn read_partitions(
        &self,
        request: Request<v1::ReadPartitionsRequest>,
    ) -> Result<Response<v1::ReadPartitionsResponse>, Status> {
        self.node.serve_reads(request.into_inner()).await.map(Response::new).map_err(error_status)
    }

    async fn scan_ahead(
        &self,
        request: Request<v1::ScanAheadRequest>,
    ) -> Result<Response<v1::Empty>, Status> {
        scan_ahead::serve(&self.node, request.into_inner()).await.map_err(error_status)?;
        Ok(Response::new(v1::Empty {}))
    }

    async fn report_losses(
        &self,
        request: Request<v1::ReportLossesRequest>,
    ) -> Result<Response<v1::Empty>, Status> {
        let volumes = request.into_inner().volumes.into_iter().map(model::VolumeId).collect();
        self.node.count_losses(volumes).await.map_err(error_status)?;
        Ok(Response::new(v1::Empty {}))
    }

    async fn mark_quotas(
        &self,
        request: Request<v1::MarkQuotasRequest>,
    ) -> Result<Response<v1::Empty>, Status> {
        self.node.store_marks(request.into_inner()).await.map_err(error_status)?;
        Ok(Response::new(v1::Empty {}))
    }

    async fn read_index(
        &self,
        request: Request<v1::ReadIndexRequest>,
    ) -> Result<Response<v1::ReadIndexResponse>, Status> {
        let partition = self
            .node
            .partition(PartitionId(request.into_inner().partition))
            .map_err(error_status)?;
        Ok(Response::new(v1::ReadIndexResponse {
            index: partition.read_index().await.map_err(error_status)?,
        }))
    }

    async fn export_partition(
        &self,
        request: Request<v1::ReadIndexRequest>,
    ) -> Result<Response<BoxStream<'static, Result<v1::ExportPart, Status>>>, Status> {
        let id = PartitionId(request.into_inner().partition);
        let parts = self.node.export(id).await.map_err(error_status)?;
        Ok(Response::new(parts.map(|part| part.map_err(error_status)).boxed()))
    }

    async fn append_entries(
        &self,
        request: Request<v1::RaftMessage>,
    ) -> Result<Response<v1::RaftMessage>, Status> {
        let message = request.into_inner();
        // The cluster's time is that of the directory's leader.
        let is_for_directory = message.partition == PartitionId::DIRECTORY.0;
        let directory_leader = if is_for_directory { message.sender } else { None };
        let is_pipelined = message.pipelined;
        let append = async |replica: Partition, request: AppendEntriesRequest<TypeConfig>| {
            replica.note_leader_message();
            if let Some(leader) = &directory_leader {
                self.node.admission.adopt_leader_time(leader);
            }
            if is_pipelined {
                await_previous_entries(replica.raft(), &request).await;
            }
            let last = request.last_log_id();
            let result = replica.raft().append_entries(request).await;
            result.map(|result| AppendResponse::new(result, last))
        };
        let response =
            self.raft_call(message.clone(), |bytes| postcard::from_bytes(bytes), append).await;
        if response.is_err() {
            self.note_rejected_entries(&message);
        }
        response
    }

    async fn vote(
        &self,
        request: Request<v1::RaftMessage>,
    ) -> Result<Response<v1::RaftMessage>, Status> {
        let vote = async |replica: Partition, request| replica.raft().vote(request).await;
        self.raft_call(request.into_inner(), wire::decode_vote_request, vote).await
    }

    async fn pre_vote(
        &self,
        request: Request<v1::RaftMessage>,
    ) -> Result<Response<v1::RaftMessage>, Status> {
        let vote = async |replica: Partition, request| replica.raft().pre_vote(request).await;
        self.raft_call(request.into_inner(), wire::decode_vote_request, vote).await
    }

    async fn transfer_leader(
        &self,
        request: Request<v1::RaftMessage>,
    ) -> Result<Response<v1::RaftMessage>, Status> {
        let transfer = async |replica: Partition, request: TransferLeaderRequest<TypeConfig>| {
            let may_lead = replica.may_campaign() && !replica.is_yielding();
            if replica.is_on_node(*request.to_node_id()) && !may_lead {
                return Err("this node cannot lead now".to_owned());
            }
            replica.raft().handle_transfer_leader(request).await.map_err(|fatal| fatal.to_string())
        };
        self.raft_call(request.into_inner(), |bytes| postcard::from_bytes(bytes), transfer).await
    }

    async fn install_snapshot(
        &self,
        request: Request<Streaming<v1::SnapshotPart>>,
    ) -> Result<Response<v1::RaftMessage>, Status> {
        let mut parts = request.into_inner();
        let missing_error = || error_status(Error::invalid("the snapshot has no header"));
        let first = next_part(&mut parts).await?.ok_or_else(missing_error)?;
        let replica =
            self.replica(first.partition, first.target, first.incarnation).map_err(error_status)?;
        self.node.admission.accept_sender(first.sender.as_ref()).map_err(error_status)?;
        let (vote, meta): (Vote, _) =
            postcard::from_bytes(&first.header).map_err(|_| missing_error())?;
        let failed = |e: std::io::Error| error_status(Error::unavailable(e.to_string()));
        let snapshots = replica.snapshots();
        let file = snapshots.receive().map_err(failed)?;
        let mut offset = 0;
        while let Some(part) = next_part(&mut parts).await? {
            // If the partition's move to this node was cancelled, the replica is gone, and the transfer ends.
            self.replica(first.partition, first.target, first.incarnation).map_err(error_status)?;
            self.node.space.check_growth().await.map_err(error_status)?;
            let len = part.data.len() as u64;
            if len == 0 || len > MAX_PART_BYTES {
                return Err(error_status(Error::invalid(format!(
                    "invalid snapshot part of {len} bytes"
                ))));
            }
            file.write(offset, part.data).await.map_err(failed)?;
            offset += len;
            replica.set_received_bytes(offset);
        }
        // The file must be complete, verified and durable before openraft sees it. Openraft
        // stops the replica if the snapshot cannot be installed.
        let growth = offset.saturating_sub(replica.store().size());
        self.node.space.check_after(growth).await.map_err(error_status)?;
        let retained = file.verify_and_retain(snapshots, &meta).await.map_err(failed)?;
        let snapshot = Snapshot { meta, snapshot: retained };
        let installed = replica.raft().install_full_snapshot(vote, snapshot).await;
        Ok(Response::new(v1::RaftMessage {
            partition: first.partition,
            target: first.target,
            incarnation: first.incarnation,
            payload: encode(installed)?,
            pipelined: false,
            sender: Some(self.node.admission.sender()),
        }))
    }

    async fn update_account(
        &self,
        request: Request<v1::UpdateAccountStatesRequest>,
    ) -> Result<Response<v1::Empty>, Status> {
        let message = request.into_inner();
        let partition =
            self.node.partition(PartitionId(message.partition)).map_err(error_status)?;
        let states = message.states.into_iter().map(state_from).collect::<Result<_, _>>();
        let states = states.map_err(error_status)?;
        let source = PartitionId(message.source);
        let command = state::Command::TakeOverContainers { source, states };
        partition.propose(self.node.now(), None, command).await.map_err(error_status)?;
        Ok(Response::new(v1::Empty {}))
    }
}

fn state_from(message: v1::update_account_states_request::State) -> Result<DatedState, Error> {
    let state = ContainerState {
        index: message.index,
        account: message.account.parse()?,
        container: message.container.parse()?,
        counters: message.counters.map(|c| ContainerCounters {
            objects: c.objects,
            bytes: c.bytes,
            live_objects: c.live_objects,
            live_bytes: c.live_bytes,
            modified: c.modified,
        }),
    };
    Ok(DatedState { state, created: message.counters.and_then(|c| c.created) })
}
