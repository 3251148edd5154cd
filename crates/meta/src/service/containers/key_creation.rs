//! Applies the rules of S3's CreateBucket to a bucket that an access key creates, and its unique names to a user who
//! asks for them.

use crate::{
    consensus::partition::RequestError,
    service::{Services, auth::rights::Creator},
};
use model::{AccountName, ContainerName, Error, ErrorKind, Subject};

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
}
