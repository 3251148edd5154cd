//! The gRPC services of a metadata node, one file each. A handler checks what came in, turns it
//! into a command or a read of the right partition, and the outcome into a message.

mod access_keys;
mod accounts;
mod buckets;
mod commit;
mod containers;
mod contents;
mod delete;
mod directory;
mod first_release;
mod jobs;
mod leave;
mod locate;
mod lost;
mod master_key;
mod members;
mod metadata;
mod objects;
mod peer;
pub(crate) mod prepare;
mod purge;
mod recovery;
mod repair;
mod revisions;
mod rights;
mod small;
mod snapshot;
mod status;
mod sweep;
mod tokens;
mod upkeep;
mod uploads;
mod users;

pub(crate) use objects::COMMAND_DAMAGES;
pub(crate) use prepare::unknown_volume;
pub(crate) use status::status_to;

use crate::{
    node::Node,
    partition::{Partition, Refusal},
};
use model::{AccountName, ContainerId, ContainerName, Error, ErrorKind, RequestId, Subject};
use proto::{LEADER, v1};
use state::{Answer, Command, PropertyChanges};
use tonic::{Status, metadata::MetadataValue};

/// Cheap to clone; serves all gRPC services of a metadata node.
#[derive(Clone)]
pub struct Services(pub(crate) Node);

impl Services {
    /// The routes of all services of a node.
    pub fn routes(node: Node) -> tonic::service::Routes {
        use v1::{
            buckets_server::BucketsServer, directory_server::DirectoryServer,
            keys_server::KeysServer, membership_server::MembershipServer,
            metadata_server::MetadataServer, peer_server::PeerServer,
            recoveries_server::RecoveriesServer, upkeep_server::UpkeepServer,
            uploads_server::UploadsServer, users_server::UsersServer,
        };
        let services = Self(node);
        tonic::service::Routes::new(MetadataServer::new(services.clone()))
            .add_service(DirectoryServer::new(services.clone()))
            .add_service(UploadsServer::new(services.clone()))
            .add_service(UsersServer::new(services.clone()))
            .add_service(KeysServer::new(services.clone()))
            .add_service(UpkeepServer::new(services.clone()))
            .add_service(BucketsServer::new(services.clone()))
            .add_service(MembershipServer::new(services.clone()))
            .add_service(RecoveriesServer::new(services.clone()))
            .add_service(
                PeerServer::new(services)
                    .max_decoding_message_size(peer::MAX_MESSAGE_BYTES)
                    .max_encoding_message_size(peer::MAX_MESSAGE_BYTES),
            )
    }

    /// Puts a command through a partition's consensus.
    async fn propose(
        &self,
        partition: &Partition,
        request_id: &[u8],
        command: Command,
    ) -> Result<Answer, Refusal> {
        let request = RequestId::try_from(request_id)?;
        // The leader may have the room that this node lacks.
        partition.check_leads()?;
        self.0.0.standing.check_log()?;
        if command.level() > partition.level() {
            // The refusal is final, and a new leader may not have applied the raise yet.
            drop(partition.read().await?);
        }
        if grows(&command) {
            self.0.0.room.check_growth().await?;
        }
        partition.propose(self.0.now(), Some(request), command).await
    }
}

/// Whether a command adds to what users store. Operators go on working while the disk is nearly
/// full: volumes register at new addresses, disks are added and emptied, leaked keys are replaced,
/// holds are released.
fn grows(command: &Command) -> bool {
    !matches!(
        command,
        Command::DeleteAccount { .. }
            | Command::DeleteContainer { .. }
            | Command::DeleteObject(_)
            | Command::RemoveObject(_)
            | Command::DeleteEmptyContainer { .. }
            | Command::FlushUnlocked(_)
            | Command::LockObject(_)
            | Command::Abort { .. }
            | Command::AbortUpload(_)
            | Command::Drain(_)
            | Command::Purge(_)
            | Command::Flush(_)
            | Command::FlushAccount { .. }
            | Command::DropImported(_)
            | Command::DiscardSnapshot(_)
            | Command::DeleteUser { .. }
            | Command::PutUser(_)
            | Command::PutMasterKey(_)
            | Command::PutAccessKey(_)
            | Command::DeleteAccessKey(_)
            | Command::ReleaseBucket { .. }
            | Command::PutDocument(state::PutDocument { bytes: None, .. })
            | Command::EventsDone { .. }
            | Command::RecordJob(_)
            | Command::RaiseFeatureLevel { .. }
            | Command::RegisterVolume(_)
            | Command::OpenVolume(_)
            | Command::OpenKind { .. }
            | Command::SetPolicyClass { .. }
            | Command::MarkVolume { .. }
            | Command::SetWorker(_)
            | Command::SetMembers(_)
            | Command::PutToken { .. }
            | Command::UseToken { .. }
            | Command::FinishRecovery
            | Command::SetAdministrative { .. }
            | Command::SetPolicy { .. }
            | Command::RefreshAccount { .. }
            | Command::RefreshContainer { .. }
            | Command::CorrectCounters(_)
    )
}

/// A refusal as it is sent.
fn refuse(refusal: impl Into<Refusal>) -> Status {
    let (leader, proposed) = match refusal.into() {
        Refusal::Failed(error) => return proto::to_status(&error),
        Refusal::NotLeader { leader, proposed } => (leader, proposed),
    };
    let kind = if proposed { ErrorKind::Indeterminate } else { ErrorKind::Unavailable };
    let message = match &leader {
        Some(leader) => format!("this node does not lead the partition; {leader} may"),
        None => "the partition has no leader at the moment".to_owned(),
    };
    let mut status = proto::to_status(&Error::new(kind, Subject::Partition, message));
    if let Some(Ok(leader)) = leader.map(MetadataValue::try_from) {
        status.metadata_mut().insert(LEADER, leader);
    }
    status
}

/// The refusal of a request above the cluster's level.
fn needs_level(needed: u32, level: u32) -> Error {
    let start = proto::NEEDS_LEVEL;
    Error::unavailable(format!(
        "{start} {needed}, and the cluster is at {level}: run `cairn cluster upgrade`"
    ))
}

/// A failure of a read of the state.
fn read_failed(failure: state::Failure) -> Refusal {
    match failure {
        state::Failure::Refused(error) => error.into(),
        state::Failure::Fatal(fatal) => Error::internal(fatal.to_string()).into(),
    }
}

/// An answer of another command than was asked: a defect, not a crash.
fn mismatched(answer: Answer) -> Refusal {
    Error::internal(format!("the state machine gave an answer of another command: {answer:?}"))
        .into()
}

/// The names of a container, checked, and its id.
fn container_of(
    account: &str,
    container: &str,
) -> Result<(AccountName, ContainerName, ContainerId), Error> {
    let (account, container) = (account.parse()?, container.parse()?);
    let id = ContainerId::of(&account, &container);
    Ok((account, container, id))
}

/// Changes of properties from a message.
fn changes_from(message: Option<v1::PropertyChanges>) -> Result<PropertyChanges, Error> {
    let message = message.unwrap_or_default();
    Ok(PropertyChanges {
        clear: message.clear,
        remove: message.remove,
        set: proto::convert::properties_from(message.set)?,
    })
}
