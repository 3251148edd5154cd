//! Claims of bucket names, and documents of containers.

use super::{Services, container_of, mismatched, read_failed};
use crate::partition::Refusal;
use model::{Claim, Error};
use proto::{convert::document_kind_from, v1};
use state::{Answer, ClaimBucket, Command, PutDocument, read};

impl Services {
    pub(super) async fn claim_bucket(
        &self,
        message: v1::ClaimBucketRequest,
    ) -> Result<v1::Claim, Refusal> {
        let (account, bucket, _) = container_of(&message.account, &message.bucket)?;
        let replacing = message.replacing.map(Claim::try_from).transpose()?;
        let partition = self.0.of_slot(Claim::slot(&bucket))?;
        let command = Command::ClaimBucket(ClaimBucket { bucket, account, replacing });
        match self.propose(partition, &message.request_id, command).await? {
            Answer::Claim(claim) => Ok(claim.into()),
            other => Err(mismatched(other)),
        }
    }

    pub(super) async fn show_claim(
        &self,
        message: v1::ShowClaimRequest,
    ) -> Result<v1::ShowClaimResponse, Refusal> {
        let bucket = message.bucket.parse()?;
        let view = self.0.of_slot(Claim::slot(&bucket))?.read().await?;
        let claim = read::claim(&*view, &bucket).map_err(read_failed)?;
        Ok(v1::ShowClaimResponse { claim: claim.map(Into::into) })
    }

    pub(super) async fn release_bucket(
        &self,
        message: v1::ReleaseBucketRequest,
    ) -> Result<v1::Empty, Refusal> {
        let bucket = message.bucket.parse()?;
        let claim = message.claim.ok_or_else(|| Error::invalid("the claim is missing"))?;
        let partition = self.0.of_slot(Claim::slot(&bucket))?;
        let command = Command::ReleaseBucket { bucket, claim: claim.try_into()? };
        self.propose(partition, &message.request_id, command).await?;
        Ok(v1::Empty {})
    }

    pub(super) async fn put_document(
        &self,
        message: v1::PutDocumentRequest,
    ) -> Result<v1::StepResponse, Refusal> {
        let (_, _, id) = container_of(&message.account, &message.container)?;
        let command = Command::PutDocument(PutDocument {
            container: id,
            incarnation: message.incarnation,
            kind: document_kind_from(message.kind)?,
            bytes: message.document,
        });
        match self.propose(self.0.of_container(&id)?, &message.request_id, command).await? {
            Answer::DocumentPut { complete } => Ok(v1::StepResponse { complete }),
            other => Err(mismatched(other)),
        }
    }

    pub(super) async fn get_document(
        &self,
        message: v1::GetDocumentRequest,
    ) -> Result<v1::GetDocumentResponse, Refusal> {
        let (_, _, id) = container_of(&message.account, &message.container)?;
        let kind = document_kind_from(message.kind)?;
        let view = self.0.of_container(&id)?.read().await?;
        let (revision, document) = read::document(&*view, &id, kind).map_err(read_failed)?.unzip();
        Ok(v1::GetDocumentResponse { revision, document: document.unwrap_or_default() })
    }
}
