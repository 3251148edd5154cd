//! A container as a bucket: the claim of its global name, and changes of its documents.

use crate::objects::{archive::Archive, authority::Authority, error::Error};
use client::{AccountName, Container, ContainerName, DocumentKind, SYSTEM_ACCOUNT};
use s3::{
    Code,
    settings::{Document, Settings},
};

impl Authority {
    /// Claims a name or renews the claim; tells whether the account has it now. A claim without a
    /// container is left over from a failure or from a deletion outside of S3. The store lets it be
    /// replaced once it is a minute old.
    pub async fn claim(&self, account: &AccountName, name: &ContainerName) -> Result<bool, Error> {
        let names = self.client().buckets();
        let mut claim = names.claim(account, name, None).await?;
        if claim.account != *account
            && self.gateway.container_now(&claim.account, name).await?.is_none()
        {
            claim = names.claim(account, name, Some(&claim)).await?;
        }
        Ok(claim.account == *account)
    }

    /// Claims a container's name if it is free; tells whether the name leads to this container.
    pub async fn secure_name(&self, container: &Container) -> Result<bool, Error> {
        let Container { account, name, .. } = container;
        // By a claim, resellers would reach the backups through S3.
        if account.as_str() == SYSTEM_ACCOUNT {
            return Ok(false);
        }
        Ok(self.gateway.claimed(name).await?.is_some_and(|it| it.account == *account)
            || self.claim(account, name).await?)
    }

    /// Stores a document, unless it does not go with the container and its other `settings`.
    pub async fn put_document<E: From<s3::Error> + From<Error>>(
        &self,
        container: &Container,
        settings: &Settings,
        document: &Document,
    ) -> Result<(), E> {
        use DocumentKind::{Acl, Cors, Policy, Website};
        let (owner, kind) = (&container.account, document.kind());
        let stored = document.stored(owner)?;
        match document {
            Document::Policy(policy) => {
                policy.check_resources(&container.name)?;
                settings.admit_policy(policy)?;
            }
            Document::Lifecycle(it) if it.prefix_of_revisions().is_some() => {
                check_no_archive(container)?
            }
            Document::Ownership(it) => it.check_acl(settings.acl.as_deref(), owner)?,
            _ => {}
        }
        // These are meant for strangers, who find a container that S3 did not create only by its claim.
        if matches!(kind, Acl | Policy | Cors | Website)
            && !self.secure_name(container).await?
            && document.is_for_outsiders(owner)
        {
            let message = "Another account has a bucket of this name, so only your own account can \
                           reach this one. Share the objects from a bucket with another name.";
            return Err(Code::InvalidBucketState.because(message).into());
        }
        Ok(self.client().put_document(container, kind, stored).await.map_err(Error::from)?)
    }
}

/// Refuses a container whose versions Swift keeps elsewhere.
pub fn check_no_archive(container: &Container) -> s3::Result<()> {
    let message = "Swift keeps this bucket's versions in another container. Turn that off first.";
    match Archive::of(container) {
        Some(_) => Err(Code::InvalidBucketState.because(message)),
        None => Ok(()),
    }
}
