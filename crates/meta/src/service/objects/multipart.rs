//! The `Uploads` service: multipart uploads, and the chunks of the versions that they become.

use super::archive::Writer;
use super::commit::{commit_response, mode_from, reject_pack};
use crate::{
    consensus::partition::{Partition, RequestError},
    service::{Services, parse_container, unexpected_result},
};
use model::{
    AccountName, ContainerId, ContentId, Error, ObjectName, Part, PolicyName, UploadId,
    UploadsQuery,
};
use proto::{
    convert::{
        conditions_from, lock_from, part_refs_from, protection_from, rules_from,
        upload_description_from,
    },
    v1::{self, locate_parts_request::Wanted},
};
use state::{
    AbortUpload, Command, CommandResponse, CompleteUpload, CreateUpload, SelectedParts, StorePart,
    read::{self, PartRange},
};

/// The upload that a request refers to.
struct UploadTarget<'a> {
    partition: &'a Partition,
    container: ContainerId,
    object: ObjectName,
    upload: UploadId,
}

impl Services {
    fn upload_target(
        &self,
        message: Option<v1::UploadRef>,
    ) -> Result<UploadTarget<'_>, RequestError> {
        let message = message.ok_or_else(|| Error::invalid("the request specifies no upload"))?;
        let (_, _, container) = parse_container(&message.account, &message.container)?;
        Ok(UploadTarget {
            partition: self.node.partition_for_container(&container)?,
            container,
            object: message.object.parse()?,
            upload: UploadId::try_from(&message.id[..])?,
        })
    }

    pub(crate) async fn create_upload(
        &self,
        message: v1::CreateUploadRequest,
        is_daemon: bool,
    ) -> Result<v1::CreateUploadResponse, RequestError> {
        let (_, _, container) = parse_container(&message.account, &message.container)?;
        let partition = self.node.partition_for_container(&container)?;
        self.catch_up_with_policy(message.policy.as_deref()).await?;
        let requested: Option<PolicyName> = message.policy.map(|name| name.parse()).transpose()?;
        let container_policy = match requested {
            Some(_) => None,
            None => {
                read::show_container(&*partition.linearizable_view().await?, &container)?.policy
            }
        };
        let (map, goals) = self.node.registry.map_and_goals()?;
        let policy = goals
            .choose_policy(&map, requested.as_ref(), container_policy.as_ref(), None)?
            .name
            .clone();
        let job =
            Self::upload_job(partition, &container, message.job.as_deref(), is_daemon).await?;
        let command = Command::CreateUpload(Box::new(CreateUpload {
            container,
            job,
            object: message.object.parse()?,
            random: self.node.seams.random_bytes(),
            initiator: message.initiator.map(|user| user.parse()).transpose()?,
            policy,
            description: upload_description_from(message.description)?,
            protection: protection_from(message.protection)?,
            lock: lock_from(message.lock)?,
            reserved: None,
        }));
        match self.propose(partition, &message.request_id, command).await? {
            CommandResponse::UploadCreated { upload } => {
                Ok(v1::CreateUploadResponse { upload: upload.0.to_vec() })
            }
            other => Err(unexpected_result(other)),
        }
    }

    pub(crate) async fn store_part(
        &self,
        message: v1::StorePartRequest,
        quota_account: Option<AccountName>,
        is_daemon: bool,
    ) -> Result<v1::Part, RequestError> {
        let UploadTarget { partition, container, object, upload } =
            self.upload_target(message.upload)?;
        let part = Part::try_from(message.part.unwrap_or_default())?;
        let job =
            Self::upload_job(partition, &container, message.job.as_deref(), is_daemon).await?;
        let command = Command::StorePart(Box::new(StorePart {
            container,
            job,
            object,
            upload,
            number: part.number,
            blob: reject_pack(part.blob)?,
            extent: self.extents_from(Vec::from_iter(message.extent))?.pop(),
            size: part.size,
            hash: part.hash,
            md5: part.md5,
            checksum: part.checksum.clone(),
            salt: part.salt,
            reserved: None,
        }));
        match self.propose_write(partition, &message.request_id, command, quota_account).await? {
            CommandResponse::PartStored { blob, time, .. } => {
                Ok(Part { blob, time, ..part }.into())
            }
            other => Err(unexpected_result(other)),
        }
    }

    pub(crate) async fn complete_upload(
        &self,
        message: v1::CompleteUploadRequest,
        quota_account: Option<AccountName>,
        writer: Writer,
    ) -> Result<v1::CommitResponse, RequestError> {
        let UploadTarget { partition, container, object, upload } =
            self.upload_target(message.upload)?;
        let command = Command::CompleteUpload(Box::new(CompleteUpload {
            container,
            object,
            upload,
            parts: SelectedParts::of(part_refs_from(message.parts)?),
            conditions: conditions_from(message.conditions)?,
            rules: rules_from(message.rules)?.unwrap_or_default(),
            mode: mode_from(message.mode)?,
            content_id: message.content.as_deref().map(ContentId::try_from).transpose()?,
            etag: message.etag,
            checksum: message.checksum.map(TryInto::try_into).transpose()?,
            delete_at: message.delete_at,
            cause: message.cause.map(TryInto::try_into).transpose()?,
            delete_grace: self.delete_grace_micros(),
            moved_from: message.moved_from.map(TryInto::try_into).transpose()?,
        }));
        commit_response(
            self.propose_version(partition, &message.request_id, command, quota_account, writer)
                .await?,
        )
    }

    pub(crate) async fn abort_upload(
        &self,
        message: v1::AbortUploadRequest,
    ) -> Result<v1::Empty, RequestError> {
        let UploadTarget { partition, container, object, upload } =
            self.upload_target(message.upload)?;
        let command =
            Command::AbortUpload(AbortUpload { container, object, upload, reserved: None });
        self.propose(partition, &message.request_id, command).await?;
        Ok(v1::Empty {})
    }

    pub(crate) async fn list_parts(
        &self,
        message: v1::ListPartsRequest,
    ) -> Result<v1::ListPartsResponse, RequestError> {
        let UploadTarget { partition, container, object, upload } =
            self.upload_target(message.upload)?;
        let view = partition.linearizable_view().await?;
        let mut page =
            read::list_parts(&*view, &container, &object, &upload, message.after, message.limit)?;
        self.hide_part_checksums(&mut page);
        Ok(page.into())
    }

    pub(crate) async fn list_uploads(
        &self,
        message: v1::ListUploadsRequest,
    ) -> Result<v1::ListUploadsResponse, RequestError> {
        let (_, _, container) = parse_container(&message.account, &message.container)?;
        let v1::ListUploadsRequest { prefix, delimiter, marker, limit, .. } = message;
        let marker_upload = message.marker_upload.as_deref().map(UploadId::try_from).transpose()?;
        let query = UploadsQuery { prefix, delimiter, marker, marker_upload, limit };
        let view = self.node.partition_for_container(&container)?.linearizable_view().await?;
        Ok(read::list_uploads(&*view, &container, &query)?.into())
    }

    pub(crate) async fn locate_parts(
        &self,
        message: v1::LocatePartsRequest,
    ) -> Result<v1::LocatePartsResponse, RequestError> {
        let UploadTarget { partition, container, object, upload } =
            self.upload_target(message.upload)?;
        let requested = part_range_from(message.wanted)?;
        let view = partition.linearizable_view().await?;
        self.check_not_replaced(&*view, &container)?;
        let mut parts = read::locate_parts(&*view, &container, &object, &upload, requested)?;
        self.hide_located_checksums(&*view, (&container, &object, &upload), &mut parts)?;
        if !message.tables {
            parts.iter_mut().for_each(|located| located.extent = None);
        }
        let (volumes, capabilities) =
            self.read_access_to(parts.iter().flat_map(|located| &located.extent))?;
        let parts = parts.into_iter().map(|located| v1::LocatedPart {
            offset: located.offset,
            overhead_before: located.overhead_before,
            part: Some(located.part.into()),
            extent: located.extent.map(Into::into),
        });
        let capability_seconds = self.capability_seconds();
        Ok(v1::LocatePartsResponse {
            parts: parts.collect(),
            volumes,
            capabilities,
            capability_seconds,
        })
    }
}

fn part_range_from(message: Option<Wanted>) -> Result<PartRange, Error> {
    // Positions count from 0, and ordinals from 1.
    let ordinal = |index| u32::try_from(index).unwrap_or(u32::MAX).saturating_add(1);
    match message {
        Some(Wanted::Bytes(bytes)) => Ok(PartRange::Bytes(bytes.start..bytes.end)),
        Some(Wanted::ClearBytes(bytes)) => Ok(PartRange::ClearBytes(bytes.start..bytes.end)),
        Some(Wanted::Positions(at)) => Ok(PartRange::Ordinals(ordinal(at.start)..ordinal(at.end))),
        None => {
            Err(Error::invalid("the request specifies neither a byte range nor part positions"))
        }
    }
}
