//! The gRPC services of a metadata node. A handler validates its request, turns it into a command or a read on the
//! right partition, and converts the result to a response.
//!
//! The handlers are in `objects`, `containers`, `auth` and `cluster`. `calls` dispatches to them.

pub(crate) mod auth;
mod bulk_commands;
mod calls;
pub(crate) mod cluster;
mod containers;
mod expiry;
mod iam;
pub(crate) mod objects;
mod release;
mod scan_ahead;
mod sender;
pub(crate) mod served_call;
mod sites;

use crate::{
    consensus::partition::{Partition, RequestError},
    node::{
        Node,
        foreign::{Freshness, PartitionRead, PartitionView},
    },
};
use model::{AccountName, ContainerId, ContainerName, Error, ErrorKind, RequestId, Subject};
use proto::{LEADER, v1};
use sender::Sender;
use state::{Command, CommandResponse, PropertyChanges};
use tonic::{Status, metadata::MetadataValue};

/// Implements the gRPC services of a metadata node. Cheap to clone.
#[derive(Clone)]
pub struct Services {
    pub node: Node,
    /// When the call that this clone serves expires, by the node's clock.
    expires: Option<u64>,
    /// Whether that call accepts a recent view in place of a linearizable one.
    accepts_recent: bool,
    /// The sender of that call.
    sender: Sender,
    /// Whether that call has a user's token, and not the cluster's secret.
    serves_user: bool,
    /// Whether its sender can read compressed data.
    reads_compressed: bool,
}

impl Services {
    /// The services of a node, outside any call.
    pub fn new(node: Node) -> Self {
        Self {
            node,
            expires: None,
            accepts_recent: false,
            sender: Sender::Unknown,
            serves_user: false,
            reads_compressed: true,
        }
    }

    /// The routes of this crate's services. `upkeep::routes` has all services of a node.
    pub fn routes(node: Node) -> tonic::service::Routes {
        use v1::{
            buckets_server::BucketsServer, data_keys_server::DataKeysServer,
            directory_server::DirectoryServer, iam_server::IamServer, keys_server::KeysServer,
            membership_server::MembershipServer, metadata_server::MetadataServer,
            peer_server::PeerServer, replicas_server::ReplicasServer,
            replication_server::ReplicationServer, sites_server::SitesServer,
            uploads_server::UploadsServer, users_server::UsersServer,
        };
        let services = Self::new(node);
        tonic::service::Routes::new(MetadataServer::new(services.clone()))
            .add_service(DirectoryServer::new(services.clone()))
            .add_service(UploadsServer::new(services.clone()))
            .add_service(UsersServer::new(services.clone()))
            .add_service(KeysServer::new(services.clone()))
            .add_service(IamServer::new(services.clone()))
            .add_service(DataKeysServer::new(services.clone()))
            .add_service(BucketsServer::new(services.clone()))
            .add_service(ReplicationServer::new(services.clone()))
            .add_service(ReplicasServer::new(services.clone()))
            .add_service(SitesServer::new(services.clone()))
            .add_service(MembershipServer::new(services.clone()))
            .add_service(
                PeerServer::new(services)
                    .max_decoding_message_size(cluster::peer::MAX_MESSAGE_BYTES)
                    .max_encoding_message_size(cluster::peer::MAX_MESSAGE_BYTES),
            )
    }

    /// The view for a look-up whose result gateways cache. It may be slightly old if the call accepts that.
    async fn lookup_view(
        &self,
        partition: &Partition,
    ) -> Result<Box<dyn kvstore::Read>, RequestError> {
        if self.accepts_recent
            && let Some(view) = partition.recent_view()
        {
            return Ok(view);
        }
        partition.linearizable_view().await
    }

    /// Waits until the local replica of a partition has all acknowledged changes. This is for a call that reads the
    /// partition, but is served by the leader of another partition.
    async fn catch_up(&self, partition: &Partition) -> Result<(), RequestError> {
        // No command was proposed, so the error must not be *indeterminate*.
        self.node
            .catch_up(partition)
            .await
            .map_err(|error| error.restated(ErrorKind::Unavailable))?;
        Ok(())
    }

    /// Reads the partition of a slot with all acknowledged changes, in whichever replica set it is.
    async fn read_slot(
        &self,
        slot: model::Slot,
        reads: &[PartitionRead],
    ) -> Result<PartitionView, RequestError> {
        let id = self.node.partition_id(slot)?;
        Ok(self.node.read_partition(id, reads, Freshness::Confirmed).await?)
    }

    /// Waits for the local replica of the directory if it lacks a policy, which another node may have just created.
    async fn catch_up_with_policy(&self, name: Option<&str>) -> Result<(), RequestError> {
        let Some(Ok(name)) = name.map(str::parse) else { return Ok(()) };
        if self.node.registry.logged_map()?.policy(&name).is_err() {
            Box::pin(self.catch_up(self.node.directory())).await?;
        }
        Ok(())
    }

    /// Replicates a command in a partition, and returns its result.
    pub async fn propose(
        &self,
        partition: &Partition,
        request_id: &[u8],
        command: Command,
    ) -> Result<CommandResponse, RequestError> {
        let request = RequestId::try_from(request_id)?;
        // Redirect first: the leader may have the free space that this node lacks.
        partition.check_is_leader()?;
        self.node.admission.check_log()?;
        if command.level() > partition.feature_level() {
            // A rejection for a low feature level is final, and a new leader may not have applied the upgrade yet.
            // This read waits until it has.
            drop(partition.linearizable_view().await?);
        }
        if command.grows() {
            self.node.space.check_growth().await?;
        }
        self.propose_in_time(partition, Some(request), command).await
    }
}

/// Converts an error to a gRPC status.
pub fn error_status(request_error: impl Into<RequestError>) -> Status {
    let (leader, proposed) = match request_error.into() {
        RequestError::Failed(error) => return proto::to_status(&error),
        RequestError::NotLeader { leader, proposed } => (leader, proposed),
    };
    // A command that was proposed before the leadership was lost may still be committed.
    let kind = if proposed { ErrorKind::Indeterminate } else { ErrorKind::Unavailable };
    let message = match &leader {
        Some(leader) => format!("this node is not the partition's leader; try {leader}"),
        None => "the partition currently has no leader".to_owned(),
    };
    let mut status = proto::to_status(&Error::new(kind, Subject::Partition, message));
    if let Some(Ok(leader)) = leader.map(MetadataValue::try_from) {
        status.metadata_mut().insert(LEADER, leader);
    }
    status
}

/// The error for a result of the wrong type. That is a bug, but must not crash the node.
fn unexpected_result(_: CommandResponse) -> RequestError {
    Error::internal("the state machine returned the result of another command").into()
}

/// Validates the names of a container, and derives its id.
pub fn parse_container(
    account: &str,
    container: &str,
) -> Result<(AccountName, ContainerName, ContainerId), Error> {
    let account = account.parse()?;
    let container = container.parse()?;
    let id = ContainerId::of(&account, &container);
    Ok((account, container, id))
}

/// Parses property changes from a message.
fn property_changes_from(message: Option<v1::PropertyChanges>) -> Result<PropertyChanges, Error> {
    let message = message.unwrap_or_default();
    Ok(PropertyChanges {
        clear: message.clear,
        remove: message.remove,
        set: proto::convert::properties_from(message.set)?,
    })
}
