//! The defaults of a new bucket. The metadata nodes apply those of `--private-buckets` if they have that setting. A
//! gateway may have it alone.

use crate::objects::{cluster_access::ClusterAccess, gateway::Gateway};
use boxed::boxed;
use client::{AccountName, ContainerName, Error, types::DocumentKind};
use s3::settings::{PublicAccess, S3BucketConfig, creation::PRIVATE_DEFAULTS};

impl Gateway {
    /// Whether this gateway or the metadata nodes have `--private-buckets`.
    pub(crate) async fn has_private_buckets(&self) -> Result<bool, Error> {
        let access = ClusterAccess::of_gateway(self);
        Ok(self.config.s3.private_buckets || access.client().has_private_buckets().await?)
    }

    /// Applies this gateway's settings to a bucket that the console has just created.
    #[boxed]
    pub async fn configure_new_bucket(
        &self,
        account: &AccountName,
        name: &ContainerName,
    ) -> Result<(), Error> {
        if self.config.s3.ignore_public_acls && !self.config.s3.private_buckets {
            let block = S3BucketConfig::PublicAccess(PublicAccess::ACLS_IGNORED);
            return self.put_defaults(account, name, &[block]).await;
        }
        self.configure_new_container(account, name).await
    }

    /// The same for a container of Swift, whose public ACLs `ignore_public_acls` leaves in effect.
    pub(crate) async fn configure_new_container(
        &self,
        account: &AccountName,
        name: &ContainerName,
    ) -> Result<(), Error> {
        if self.config.s3.private_buckets {
            self.put_defaults(account, name, &PRIVATE_DEFAULTS).await?;
        }
        Ok(())
    }

    async fn put_defaults(
        &self,
        account: &AccountName,
        name: &ContainerName,
        defaults: &[S3BucketConfig],
    ) -> Result<(), Error> {
        // A user who may create buckets need not have the right to configure them.
        let access = ClusterAccess::of_gateway(self).for_follow_up();
        let created = access.client().show_container(account, name).await?;
        // The metadata nodes have made the bucket private.
        if created.documents.contains_key(&DocumentKind::Ownership) {
            return Ok(());
        }
        for config in defaults {
            let stored = config.to_stored_form(account);
            let stored = stored.map_err(|error| model::Error::internal(error.message))?;
            access.client().put_document(&created, config.kind(), stored).await?;
        }
        self.invalidate_container(account, name);
        Ok(())
    }
}
