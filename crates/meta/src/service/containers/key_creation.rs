//! Applies the rules of S3's CreateBucket to a bucket that an access key creates, and its unique names to a user who
//! asks for them.

use super::next_step_id;
use crate::{
    consensus::partition::RequestError,
    service::{Services, auth::rights::Creator},
};
use model::{AccountName, ContainerId, ContainerName, DocumentKind, Error, ErrorKind, Subject};
use s3::settings::{PublicAccess, S3BucketConfig};
use state::{Command, PutDocument};

impl Services {
    /// Rejects the name of a new bucket if S3 would. Otherwise the bucket would be out of S3's reach, or hide another.
    pub(super) async fn check_s3_name(
        &self,
        account: &AccountName,
        name: &ContainerName,
        creator: &Creator,
    ) -> Result<(), RequestError> {
        let follows_s3 = creator.has_access_key || creator.needs_unique_name;
        if !follows_s3 || self.has_container(account, name).await? {
            return Ok(());
        }
        if creator.has_access_key
            && let Err(error) = s3::route::check_bucket_name(name.as_str())
        {
            let message =
                format!("an access key cannot create the bucket {name}. {}", error.message);
            return Err(Error::invalid(message).into());
        }
        if let Some(owner) = self.confirmed_owner_of_name(name).await?
            && owner.account != *account
            && self.has_container(&owner.account, name).await?
        {
            let message = format!("another account has a bucket named {name}: choose another name");
            return Err(Error::new(ErrorKind::Conflict, Subject::Container, message).into());
        }
        Ok(())
    }

    /// Blocks public access to a new bucket. Only gateways know whether `--private-buckets` demands that.
    pub(super) async fn block_public_access(
        &self,
        account: &AccountName,
        name: &ContainerName,
        request_id: &[u8],
    ) -> Result<(), RequestError> {
        let (partition, container) =
            self.existing_container(&ContainerId::of(account, name)).await?;
        let bytes = S3BucketConfig::PublicAccess(PublicAccess::BLOCKED).to_stored_form(account);
        let command = Command::PutDocument(PutDocument {
            container: container.id,
            incarnation: container.incarnation,
            kind: DocumentKind::PublicAccess,
            bytes: bytes.map_err(|error| Error::internal(error.message))?,
        });
        self.propose(partition, &next_step_id(request_id), command).await.map(drop)
    }
}
