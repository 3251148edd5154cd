//! Global names of buckets, and documents of containers. For gateways and operators.

use crate::{
    Client, Error,
    level::{DOCUMENTS, KEYS},
    metadata::{Metadata, Route, ask},
};
use boxed::boxed;
use model::{AccountName, Claim, Container, ContainerId, ContainerName, DocumentKind};
use proto::{
    convert::document_kind_to,
    v1::{self, buckets_client::BucketsClient},
};
use std::sync::Arc;

/// The calls about bucket names. From [`Client::buckets`].
#[derive(Clone)]
pub struct Buckets {
    metadata: Arc<Metadata>,
}

impl Client {
    /// The claims that give each bucket name to one account.
    pub fn buckets(&self) -> Buckets {
        Buckets { metadata: self.inner.metadata.clone() }
    }

    /// Writes a document of at most 128 KiB, or removes it with its job and events.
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
        let (metadata, route) = (&self.inner.metadata, Route::Slot(container.id.slot()));
        // Each step that does not end it removes a thousand of a bounded number of events.
        loop {
            let request = v1::PutDocumentRequest {
                request_id: metadata.request_id(),
                account: container.account.to_string(),
                container: container.name.to_string(),
                incarnation: container.incarnation,
                kind: document_kind_to(kind),
                document: document.clone(),
            };
            let step =
                ask!(metadata, route, Write, BucketsClient::put_document, request, DOCUMENTS);
            if step.await?.complete {
                return Ok(());
            }
        }
    }

    /// Revision and bytes of a document, if the container has one of this kind.
    #[boxed]
    pub async fn document(
        &self,
        account: &AccountName,
        container: &ContainerName,
        kind: DocumentKind,
    ) -> Result<Option<(u64, Vec<u8>)>, Error> {
        let route = Route::Slot(ContainerId::of(account, container).slot());
        let request = v1::GetDocumentRequest {
            account: account.to_string(),
            container: container.to_string(),
            kind: document_kind_to(kind),
        };
        let metadata = &self.inner.metadata;
        let found =
            ask!(metadata, route, Read, BucketsClient::get_document, request, DOCUMENTS).await?;
        Ok(found.revision.zip(Some(found.document)))
    }
}

impl Buckets {
    /// Claims a free name or renews the account's claim. Returns the claim that holds afterwards,
    /// which may be another account's.
    ///
    /// `replacing` is a claim whose container does not exist. It is replaced if it is a minute old and
    /// was not renewed.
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
        let route = Route::Slot(Claim::slot(bucket));
        let claim = ask!(self.metadata, route, Write, BucketsClient::claim_bucket, request, KEYS);
        Ok(claim.await?.try_into()?)
    }

    /// The claim of a name.
    #[boxed]
    pub async fn show(&self, bucket: &ContainerName) -> Result<Option<Claim>, Error> {
        let request = v1::ShowClaimRequest { bucket: bucket.to_string() };
        let route = Route::Slot(Claim::slot(bucket));
        let found = ask!(self.metadata, route, Read, BucketsClient::show_claim, request, KEYS);
        Ok(found.await?.claim.map(Claim::try_from).transpose()?)
    }

    /// Frees a name. A claim that was renewed or replaced meanwhile stays, which is no error.
    #[boxed]
    pub async fn release(&self, bucket: &ContainerName, claim: &Claim) -> Result<(), Error> {
        let request = v1::ReleaseBucketRequest {
            request_id: self.metadata.request_id(),
            bucket: bucket.to_string(),
            claim: Some(claim.clone().into()),
        };
        let route = Route::Slot(Claim::slot(bucket));
        ask!(self.metadata, route, Write, BucketsClient::release_bucket, request, KEYS).await?;
        Ok(())
    }
}
