//! Global bucket names, and bucket configurations such as lifecycle or CORS rules. For gateways and operators.

use crate::{
    Client, Error,
    rpc::metadata::{CallRoute, MetadataRpc, call},
};
use boxed::boxed;
use model::{AccountName, Claim, Container, ContainerName, DocumentKind};
use proto::{
    convert::document_kind_to,
    v1::{self, buckets_client::BucketsClient},
};
use std::sync::Arc;

/// The API for reserving bucket names, from [`Client::buckets`].
#[derive(Clone)]
pub struct Buckets {
    metadata: Arc<MetadataRpc>,
}

impl Client {
    /// The API for claims: reservations that assign each bucket name to one account.
    pub fn buckets(&self) -> Buckets {
        Buckets { metadata: self.inner.metadata.clone() }
    }

    /// Stores a bucket configuration (a *document*) of at most 128 KiB. `None` removes the configuration, with its
    /// background job and its undelivered events.
    ///
    /// # Errors
    /// [`Error::Conflict`] if the container is frozen, or was deleted and created again.
    #[boxed]
    pub async fn put_document(
        &self,
        container: &Container,
        kind: DocumentKind,
        document: Option<Vec<u8>>,
    ) -> Result<(), Error> {
        let (metadata, route) =
            (&self.inner.metadata, CallRoute::container(&container.account, &container.name));
        // A request that leaves the change incomplete has removed 1,000 queued events. The queue is bounded, so the
        // loop terminates.
        loop {
            let request = v1::PutDocumentRequest {
                request_id: metadata.request_id(),
                account: container.account.to_string(),
                container: container.name.to_string(),
                incarnation: container.incarnation,
                kind: document_kind_to(kind),
                document: document.clone(),
            };
            let step = call!(metadata, route, Write, BucketsClient::put_document, request);
            if step.await?.complete {
                return Ok(());
            }
        }
    }

    /// Returns the change counter and the bytes of a bucket configuration, if the container has one of this kind.
    #[boxed]
    pub async fn document(
        &self,
        account: &AccountName,
        container: &ContainerName,
        kind: DocumentKind,
    ) -> Result<Option<(u64, Vec<u8>)>, Error> {
        let route = CallRoute::container(account, container);
        let request = v1::GetDocumentRequest {
            account: account.to_string(),
            container: container.to_string(),
            kind: document_kind_to(kind),
        };
        let metadata = &self.inner.metadata;
        let response = call!(metadata, route, Read, BucketsClient::get_document, request).await?;
        Ok(response.revision.zip(Some(response.document)))
    }
}

impl Buckets {
    /// Claims a free name, or renews the account's claim. Returns the resulting claim, which may be another account's.
    ///
    /// Pass an existing claim as `replacing` if its container does not exist. That claim is replaced if it is at least
    /// a minute old and was not renewed.
    #[boxed]
    pub async fn claim(
        &self,
        account: &AccountName,
        bucket: &ContainerName,
        replacing: Option<&Claim>,
    ) -> Result<Claim, Error> {
        let request = v1::ClaimBucketRequest {
            request_id: self.metadata.request_id(),
            bucket: bucket.to_string(),
            account: account.to_string(),
            replacing: replacing.cloned().map(Into::into),
        };
        let route = CallRoute::Slot(Claim::slot(bucket));
        let claim = call!(self.metadata, route, Write, BucketsClient::claim_bucket, request);
        Ok(claim.await?.try_into()?)
    }

    /// Returns the claim on a name, if there is one.
    #[boxed]
    pub async fn show(&self, bucket: &ContainerName) -> Result<Option<Claim>, Error> {
        let request = v1::ShowClaimRequest { bucket: bucket.to_string() };
        let route = CallRoute::Slot(Claim::slot(bucket));
        let response = call!(self.metadata, route, Read, BucketsClient::show_claim, request);
        Ok(response.await?.claim.map(Claim::try_from).transpose()?)
    }

    /// Releases a name. Does nothing if the claim was renewed or replaced in the meantime.
    #[boxed]
    pub async fn release(&self, bucket: &ContainerName, claim: &Claim) -> Result<(), Error> {
        let request = v1::ReleaseBucketRequest {
            request_id: self.metadata.request_id(),
            bucket: bucket.to_string(),
            claim: Some(claim.clone().into()),
        };
        let route = CallRoute::Slot(Claim::slot(bucket));
        call!(self.metadata, route, Write, BucketsClient::release_bucket, request).await?;
        Ok(())
    }
}
