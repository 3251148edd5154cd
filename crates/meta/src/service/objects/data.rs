//! Calls on the data of an existing version: look it up by content id, truncate it, or discard it (`drain_object`).
//!
//! `check_cut` rejects a truncation or a drain that would lose data which belongs in the bucket's Swift archive.

use super::archive::Writer;
use super::commit::{commit_response, extent_from};
use crate::{
    consensus::partition::RequestError,
    service::{Services, parse_container},
};
use model::{BlobId, ContentId, ObjectName, Version};
use proto::v1;
use state::{Command, Drain, Truncate};

impl Services {
    pub(crate) async fn resolve_content(
        &self,
        message: v1::ResolveContentRequest,
    ) -> Result<v1::ResolveContentResponse, RequestError> {
        let (_, _, container) = parse_container(&message.account, &message.container)?;
        let content = ContentId::try_from(&message.content[..])?;
        let view = self.node.partition_for_container(&container)?.linearizable_view().await?;
        let resolved = state::read::resolve_content(&*view, &container, &content);
        let (object, version) = resolved?;
        Ok(v1::ResolveContentResponse { object: object.to_string(), version: version.0 })
    }

    pub(crate) async fn truncate_object(
        &self,
        message: v1::TruncateObjectRequest,
        writer: Writer,
    ) -> Result<v1::CommitResponse, RequestError> {
        let (_, _, container) = parse_container(&message.account, &message.container)?;
        let partition = self.node.partition_for_container(&container)?;
        writer.check_cut(partition, &container)?;
        let blobs = message.expected_blobs.iter().map(|blob| BlobId::try_from(&blob[..]));
        let tail = message.tail.map(extent_from).transpose()?;
        if let Some(tail) = &tail {
            self.check_chunk_map(tail)?;
        }
        let command = Command::Truncate(Box::new(Truncate {
            container,
            incarnation: message.incarnation,
            object: message.object.parse()?,
            version: message.version.map(Version),
            expected_size: message.expected_size,
            expected_blobs: blobs.collect::<Result<_, _>>()?,
            keep_extents: message.keep_extents,
            keep_metachunks: message.keep_rows,
            tail,
            size: message.size,
            delete_grace: self.delete_grace_micros(),
        }));
        commit_response(self.propose(partition, &message.request_id, command).await?)
    }

    pub(crate) async fn drain_object(
        &self,
        message: v1::DrainObjectRequest,
        writer: Writer,
    ) -> Result<v1::Empty, RequestError> {
        let (_, _, container) = parse_container(&message.account, &message.container)?;
        let partition = self.node.partition_for_container(&container)?;
        let object: ObjectName = message.object.parse()?;
        writer.check_cut(partition, &container)?;
        let command = Command::Drain(Drain {
            container,
            object,
            version: message.version.map(Version),
            precondition: message.precondition.unwrap_or_default().into(),
            delete_grace: self.delete_grace_micros(),
        });
        self.propose(partition, &message.request_id, command).await?;
        Ok(v1::Empty {})
    }
}
