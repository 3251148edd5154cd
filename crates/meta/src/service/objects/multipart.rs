//! The `Uploads` service: uploads made of parts, and the chunks of the versions that they become.

use super::{
    Services,
    commit::{committed, mode_from, no_pack},
    container_of, mismatched, read_failed,
};
use crate::partition::{Partition, Refusal};
use model::{
    ContainerId, ContentId, Error, JobId, ObjectName, Part, PolicyName, UploadId, UploadsQuery,
};
use proto::{
    convert::{
        conditions_from, lock_from, part_refs_from, protection_from, rules_from,
        upload_description_from,
    },
    v1::{self, locate_parts_request::Wanted},
};
use state::{
    AbortUpload, Answer, Command, CompleteUpload, CreateUpload, Selection, StorePart,
    read::{self, WantedParts},
};

/// The upload that a request names.
struct Named<'a> {
    partition: &'a Partition,
    container: ContainerId,
    object: ObjectName,
    upload: UploadId,
}

impl Services {
    fn named_upload(&self, message: Option<v1::UploadRef>) -> Result<Named<'_>, Refusal> {
        let message = message.ok_or_else(|| Error::invalid("the request names no upload"))?;
        let (_, _, container) = container_of(&message.account, &message.container)?;
        Ok(Named {
            partition: self.0.of_container(&container)?,
            container,
            object: message.object.parse()?,
            upload: UploadId::try_from(&message.id[..])?,
        })
    }

    pub(super) async fn create_upload(
        &self,
        message: v1::CreateUploadRequest,
    ) -> Result<v1::CreateUploadResponse, Refusal> {
        let (_, _, container) = container_of(&message.account, &message.container)?;
        let partition = self.0.of_container(&container)?;
        let asked: Option<PolicyName> = match message.policy {
            Some(policy) => Some(policy.parse()?),
            None => {
                read::show_container(&*partition.read().await?, &container)
                    .map_err(read_failed)?
                    .policy
            }
        };
        let policy =
            self.0.0.registry.logged()?.choose_policy(asked.as_ref(), None, None)?.name.clone();
        let command = Command::CreateUpload(Box::new(CreateUpload {
            container,
            job: message.job.as_deref().map(JobId::try_from).transpose()?,
            object: message.object.parse()?,
            random: self.0.0.seams.bytes(),
            initiator: message.initiator.map(|user| user.parse()).transpose()?,
            policy,
            description: upload_description_from(message.description)?,
            protection: protection_from(message.protection)?,
            lock: lock_from(message.lock)?,
            reserved: None,
        }));
        match self.propose(partition, &message.request_id, command).await? {
            Answer::UploadCreated { upload } => {
                Ok(v1::CreateUploadResponse { upload: upload.0.to_vec() })
            }
            other => Err(mismatched(other)),
        }
    }

    pub(super) async fn store_part(
        &self,
        message: v1::StorePartRequest,
    ) -> Result<v1::Part, Refusal> {
        let Named { partition, container, object, upload } = self.named_upload(message.upload)?;
        let part = Part::try_from(message.part.unwrap_or_default())?;
        let command = Command::StorePart(Box::new(StorePart {
            container,
            job: message.job.as_deref().map(JobId::try_from).transpose()?,
            object,
            upload,
            number: part.number,
            blob: no_pack(part.blob)?,
            extent: self.extents_from(Vec::from_iter(message.extent))?.pop(),
            size: part.size,
            hash: part.hash,
            md5: part.md5,
            checksum: part.checksum.clone(),
            salt: part.salt,
            reserved: None,
        }));
        match self.propose(partition, &message.request_id, command).await? {
            Answer::PartStored { blob, time, .. } => Ok(Part { blob, time, ..part }.into()),
            other => Err(mismatched(other)),
        }
    }

    pub(super) async fn complete_upload(
        &self,
        message: v1::CompleteUploadRequest,
    ) -> Result<v1::CommitResponse, Refusal> {
        let Named { partition, container, object, upload } = self.named_upload(message.upload)?;
        let command = Command::CompleteUpload(Box::new(CompleteUpload {
            container,
            object,
            upload,
            parts: Selection::of(part_refs_from(message.parts)?),
            conditions: conditions_from(message.conditions)?,
            rules: rules_from(message.rules)?.unwrap_or_default(),
            mode: mode_from(message.mode)?,
            content_id: message.content.as_deref().map(ContentId::try_from).transpose()?,
            etag: message.etag,
            checksum: message.checksum.map(TryInto::try_into).transpose()?,
            delete_at: message.delete_at,
            cause: message.cause.map(TryInto::try_into).transpose()?,
            delete_grace: self.grace(),
            reserved: None,
        }));
        committed(self.propose(partition, &message.request_id, command).await?)
    }

    pub(super) async fn abort_upload(
        &self,
        message: v1::AbortUploadRequest,
    ) -> Result<v1::Empty, Refusal> {
        let Named { partition, container, object, upload } = self.named_upload(message.upload)?;
        let command =
            Command::AbortUpload(AbortUpload { container, object, upload, reserved: None });
        self.propose(partition, &message.request_id, command).await?;
        Ok(v1::Empty {})
    }

    pub(super) async fn list_parts(
        &self,
        message: v1::ListPartsRequest,
    ) -> Result<v1::ListPartsResponse, Refusal> {
        let Named { partition, container, object, upload } = self.named_upload(message.upload)?;
        let view = partition.read().await?;
        let page =
            read::list_parts(&*view, &container, &object, &upload, message.after, message.limit);
        Ok(page.map_err(read_failed)?.into())
    }

    pub(super) async fn list_uploads(
        &self,
        message: v1::ListUploadsRequest,
    ) -> Result<v1::ListUploadsResponse, Refusal> {
        let (_, _, container) = container_of(&message.account, &message.container)?;
        let v1::ListUploadsRequest { prefix, delimiter, marker, limit, .. } = message;
        let marker_upload = message.marker_upload.as_deref().map(UploadId::try_from).transpose()?;
        let query = UploadsQuery { prefix, delimiter, marker, marker_upload, limit };
        let view = self.0.of_container(&container)?.read().await?;
        Ok(read::list_uploads(&*view, &container, &query).map_err(read_failed)?.into())
    }

    pub(super) async fn locate_parts(
        &self,
        message: v1::LocatePartsRequest,
    ) -> Result<v1::LocatePartsResponse, Refusal> {
        let Named { partition, container, upload, .. } = self.named_upload(message.upload)?;
        let wanted = wanted_from(message.wanted)?;
        let view = partition.read().await?;
        let mut parts =
            read::locate_parts(&*view, &container, &upload, wanted).map_err(read_failed)?;
        if !message.tables {
            parts.iter_mut().for_each(|located| located.extent = None);
        }
        let (volumes, capabilities) = self.access_to(parts.iter().flat_map(|it| &it.extent))?;
        let parts = parts.into_iter().map(|located| v1::LocatedPart {
            offset: located.offset,
            part: Some(located.part.into()),
            extent: located.extent.map(Into::into),
        });
        let capability_seconds = self.leave_seconds();
        Ok(v1::LocatePartsResponse {
            parts: parts.collect(),
            volumes,
            capabilities,
            capability_seconds,
        })
    }
}

fn wanted_from(message: Option<Wanted>) -> Result<WantedParts, Error> {
    let place = |position| u32::try_from(position).unwrap_or(u32::MAX).saturating_add(1);
    match message {
        Some(Wanted::Bytes(bytes)) => Ok(WantedParts::Bytes(bytes.start..bytes.end)),
        Some(Wanted::Positions(at)) => Ok(WantedParts::Places(place(at.start)..place(at.end))),
        None => Err(Error::invalid("the request names neither bytes nor positions of parts")),
    }
}
