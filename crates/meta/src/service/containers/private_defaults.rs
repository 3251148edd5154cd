//! Gives a new bucket the defaults of `--private-buckets`, whichever API creates it.

use super::next_step_id;
use crate::{consensus::partition::RequestError, service::Services};
use model::{
    AccountName, ContainerId, ContainerName, Error, ErrorKind, Properties, SYSTEM_ACCOUNT, Subject,
};
use s3::settings::{
    S3BucketConfig,
    creation::{PRIVATE_DEFAULTS, PUBLIC_SWIFT_ACL},
    mirror::is_public_in_swift,
};
use state::{Command, PutDocument};

impl Services {
    /// Whether the account's new buckets get [`PRIVATE_DEFAULTS`].
    pub(super) fn has_private_buckets(&self, account: &AccountName) -> bool {
        self.node.config.private_buckets && account.as_str() != SYSTEM_ACCOUNT
    }

    /// Rejects a new private bucket whose properties would make it public.
    pub(super) async fn check_not_public(
        &self,
        account: &AccountName,
        name: &ContainerName,
        properties: &Properties,
    ) -> Result<(), RequestError> {
        if is_public_in_swift(properties) && !self.has_container(account, name).await? {
            return Err(Error::new(ErrorKind::Denied, Subject::Container, PUBLIC_SWIFT_ACL).into());
        }
        Ok(())
    }

    /// Configures a bucket that the request has just created. If this fails, the request's retry completes it.
    pub(super) async fn configure_new_bucket(
        &self,
        account: &AccountName,
        name: &ContainerName,
        request_id: &[u8],
        is_private: bool,
        has_access_key: bool,
    ) -> Result<(), RequestError> {
        let [block, ownership] = PRIVATE_DEFAULTS;
        // The gateways alone may have the setting, and a key must not escape it by choosing the library.
        let configs = [(is_private || has_access_key, block), (is_private, ownership)];
        let mut step_id = request_id.to_vec();
        for (is_wanted, config) in configs {
            step_id = next_step_id(&step_id);
            if is_wanted {
                self.put_config(account, name, &step_id, &config).await?;
            }
        }
        Ok(())
    }

    async fn put_config(
        &self,
        account: &AccountName,
        name: &ContainerName,
        request_id: &[u8],
        config: &S3BucketConfig,
    ) -> Result<(), RequestError> {
        let (partition, container) =
            self.existing_container(&ContainerId::of(account, name)).await?;
        let bytes = config.to_stored_form(account);
        let command = Command::PutDocument(PutDocument {
            container: container.id,
            incarnation: container.incarnation,
            kind: config.kind(),
            bytes: bytes.map_err(|error| Error::internal(error.message))?,
        });
        self.propose(partition, request_id, command).await.map(drop)
    }
}
