//! Bucket configurations, which the RPCs call documents.

use crate::{
    consensus::partition::RequestError,
    service::{Services, parse_container, unexpected_result},
};
use proto::{convert::document_kind_from, v1};
use state::{Command, CommandResponse, PutDocument, read};

impl Services {
    pub(crate) async fn put_document(
        &self,
        message: v1::PutDocumentRequest,
    ) -> Result<v1::StepResponse, RequestError> {
        let (_, name, id) = parse_container(&message.account, &message.container)?;
        let kind = document_kind_from(message.kind)?;
        self.check_replica_document(&id, &name, kind, message.document.as_deref()).await?;
        let is_deletion = message.document.is_none();
        let command = Command::PutDocument(PutDocument {
            container: id,
            incarnation: message.incarnation,
            kind,
            bytes: message.document,
        });
        let partition = self.node.partition_for_container(&id)?;
        if kind == model::DocumentKind::Notifications && partition.is_leader() {
            self.prepare_new_rules(partition, &id, is_deletion).await?;
        }
        match self.propose(partition, &message.request_id, command).await? {
            CommandResponse::DocumentPut { complete } => Ok(v1::StepResponse { complete }),
            other => Err(unexpected_result(other)),
        }
    }

    pub(crate) async fn get_document(
        &self,
        message: v1::GetDocumentRequest,
    ) -> Result<v1::GetDocumentResponse, RequestError> {
        let (_, _, id) = parse_container(&message.account, &message.container)?;
        let kind = document_kind_from(message.kind)?;
        let view = self.node.partition_for_container(&id)?.linearizable_view().await?;
        let (revision, document) = read::bucket_configuration(&*view, &id, kind)?.unzip();
        Ok(v1::GetDocumentResponse { revision, document: document.unwrap_or_default() })
    }
}
