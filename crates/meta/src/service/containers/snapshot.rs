//! The calls of a job that makes a snapshot of a container. The job creates a hidden *target* container, imports the
//! source's versions into it, and then publishes or discards the target.

use super::bulk::flush_response;
use crate::{
    consensus::partition::RequestError,
    service::{
        Services, auth::rights::Creator, objects::commit::blob_from, parse_container,
        unexpected_result,
    },
};
use model::{
    AccountName, Container, ContainerId, Description, Error, ErrorKind, JobId, ListQuery,
    ObjectEntry, Properties, Protection, Subject, UploadId, Version, VersionId, level,
};
use proto::{
    convert::{part_refs_from, properties_from, timeline_from},
    v1,
};
use s3::archive;
use state::{
    Command, CommandResponse, CreateSnapshot, DiscardSnapshot, DropImported, ImportBody,
    ImportExtras, ImportObject, PublishSnapshot, SelectedParts,
};
use std::mem::take;

impl Services {
    pub(crate) async fn create_snapshot(
        &self,
        message: v1::CreateSnapshotRequest,
        creator: Option<Creator>,
    ) -> Result<v1::CreateSnapshotResponse, RequestError> {
        let (account, container, id) = parse_container(&message.account, &message.container)?;
        self.check_may_create(&account, false)?;
        let partition = self.node.partition_for_container(&id)?;
        let source = message.source.ok_or_else(|| Error::invalid("the source is missing"))?;
        let mut source = Container::try_from(source)?;
        if source.account != account {
            Box::pin(self.require_account(&account)).await?;
        }
        if let Some(creator) = &creator {
            Box::pin(self.check_s3_name(&account, &container, creator)).await?;
        }
        archive::record_setter(&mut source.properties, creator.as_ref().map(|it| &it.user));
        let command = Command::CreateSnapshot(CreateSnapshot {
            account,
            container,
            source: source.id,
            source_incarnation: source.incarnation,
            job: JobId::try_from(&message.job[..])?,
            policy: source.policy,
            versioning: source.versioning,
            quota: source.quota,
            properties: source.properties,
        });
        match self.propose(partition, &message.request_id, command).await? {
            CommandResponse::SnapshotTarget { incarnation, published } => {
                Ok(v1::CreateSnapshotResponse { incarnation, published })
            }
            other => Err(unexpected_result(other)),
        }
    }

    pub(crate) async fn list_snapshot(
        &self,
        message: v1::ListSnapshotRequest,
    ) -> Result<v1::ListObjectsResponse, RequestError> {
        let (_, _, id) = parse_container(&message.account, &message.container)?;
        let job = JobId::try_from(&message.job[..])?;
        let query = ListQuery::try_from(message.query.unwrap_or_default())?;
        let view = self.node.partition_for_container(&id)?.linearizable_view().await?;
        let mut response: v1::ListObjectsResponse =
            state::read::list_snapshot_target(&*view, &id, &job, &query)?.into();
        self.hide_listed_checksums(&*view, &id, &mut response)?;
        Ok(response)
    }

    pub(crate) async fn import_version(
        &self,
        mut message: v1::ImportVersionRequest,
        quota_account: Option<AccountName>,
    ) -> Result<v1::Empty, RequestError> {
        let (_, _, container) = parse_container(&message.account, &message.container)?;
        let entry = message.entry.take().ok_or_else(|| Error::invalid("the version is missing"))?;
        let entry = ObjectEntry::try_from(entry)?;
        let body = if entry.marker {
            ImportBody::Marker
        } else if !message.parts.is_empty() {
            ImportBody::Parts {
                content: entry.content,
                upload: UploadId::try_from(&message.blob[..])?,
                parts: SelectedParts::of(part_refs_from(take(&mut message.parts))?),
            }
        } else {
            let extents = self.extents_from(take(&mut message.extents))?;
            ImportBody::Content {
                content: entry.content,
                blob: blob_from(&message.blob)?,
                size: entry.size,
                hash: entry.hash,
                md5: entry.md5,
                extents: (!entry.drained).then_some(extents),
            }
        };
        self.import_body(container, message, entry, body, quota_account).await
    }

    /// Imports a version whose entry and body were taken from `message`.
    pub(crate) async fn import_body(
        &self,
        container: ContainerId,
        message: v1::ImportVersionRequest,
        entry: ObjectEntry,
        body: ImportBody,
        quota_account: Option<AccountName>,
    ) -> Result<v1::Empty, RequestError> {
        let partition = self.node.partition_for_container(&container)?;
        let target = (container, JobId::try_from(&message.job[..])?);
        let level = state::read::status(&*partition.linearizable_view().await?)?.feature_level;
        let protection =
            Protection { encryption: message.encryption.map(Into::into), ..Protection::default() };
        protection.check()?;
        let timeline = timeline_from(message.timeline.filter(|_| level >= level::TIMELINES))?;
        let properties = properties_from(message.properties)?;
        let extras = ImportExtras { protection, timeline };
        let command = import_command(target, entry, body, properties, extras);
        self.propose_write(partition, &message.request_id, command, quota_account).await?;
        Ok(v1::Empty {})
    }

    pub(crate) async fn drop_imported(
        &self,
        message: v1::DropImportedRequest,
    ) -> Result<v1::Empty, RequestError> {
        let (_, _, container) = parse_container(&message.account, &message.container)?;
        let partition = self.node.partition_for_container(&container)?;
        let versions = message.versions.into_iter();
        let versions = versions.map(|item| Ok((item.object.parse()?, Version(item.version))));
        let command = Command::DropImported(DropImported {
            container,
            job: JobId::try_from(&message.job[..])?,
            versions: versions.collect::<Result<_, Error>>()?,
            delete_grace: self.delete_grace_micros(),
        });
        self.propose(partition, &message.request_id, command).await?;
        Ok(v1::Empty {})
    }

    pub(crate) async fn publish_snapshot(
        &self,
        message: v1::PublishSnapshotRequest,
    ) -> Result<v1::Empty, RequestError> {
        let (account, name, container) = parse_container(&message.account, &message.container)?;
        self.check_may_create(&account, false)?;
        let partition = self.node.partition_for_container(&container)?;
        let command = Command::PublishSnapshot(PublishSnapshot {
            container,
            job: JobId::try_from(&message.job[..])?,
            objects: message.objects,
            bytes: message.bytes,
        });
        self.propose(partition, &message.request_id, command).await?;
        self.reserve_name(&account, &name).await;
        self.node.deliver_outbox(partition.id()).await;
        // The account's mirror may have stopped the writes at this site meanwhile, without seeing the snapshot. The
        // caller then gets an error, and the snapshot exists only at this site.
        if self.is_mirrored(&account)? {
            self.catch_up(self.node.directory()).await?;
            self.check_may_create(&account, false)?;
        }
        Ok(v1::Empty {})
    }

    pub(crate) async fn discard_snapshot(
        &self,
        message: v1::DiscardSnapshotRequest,
    ) -> Result<v1::FlushResponse, RequestError> {
        let (_, name, container) = parse_container(&message.account, &message.container)?;
        let partition = self.node.partition_for_container(&container)?;
        let mut job = message.job.as_deref().map(JobId::try_from).transpose()?;
        if let Some(wanted) = message.source.as_deref().map(ContainerId::try_from).transpose()?
            && let view = partition.linearizable_view().await?
            && let Some((source, holder)) = state::read::unfinished_snapshot(&*view, &container)?
        {
            if source != wanted {
                let text = format!(
                    "the interrupted snapshot {name} is of another bucket: name that as the source"
                );
                return Err(Error::new(ErrorKind::Conflict, Subject::Container, text).into());
            }
            // The command then fails if another snapshot takes the target over in the meantime.
            job = job.or(Some(holder));
        }
        let command = Command::DiscardSnapshot(DiscardSnapshot {
            container,
            job,
            delete_grace: self.delete_grace_micros(),
        });
        flush_response(self.propose(partition, &message.request_id, command).await?)
    }
}

/// The command that writes a version into a snapshot's target.
fn import_command(
    (container, job): (ContainerId, JobId),
    entry: ObjectEntry,
    body: ImportBody,
    properties: Properties,
    extras: ImportExtras,
) -> Command {
    let ObjectEntry { version, created, modified, delete_at, .. } = entry;
    // Only callers that support version ids send tags. Such a caller sends no id for the null version of a container
    // that never had version ids.
    let caller_supports_ids = entry.tags.is_some();
    let id = entry.id.or(caller_supports_ids.then_some(VersionId::Null));
    let mut description = Description {
        media_type: entry.media_type().to_owned(),
        notes: entry.notes,
        checksum: entry.checksum,
        tags: entry.tags.unwrap_or_default(),
        ..Description::default()
    };
    description.set_flat_properties(properties);
    if matches!(body, ImportBody::Content { extents: Some(_), .. }) {
        // An older caller copies the parts of a multipart object as plain extents. Drop the multipart ETag (it has a
        // `-`), which would otherwise survive an append. If `notes.bytes` is set, the object is a Swift manifest or
        // symlink, and the ETag stays: it describes the data that the object refers to.
        let notes = &mut description.notes;
        let has_multipart_etag = notes.etag.as_ref().is_some_and(|etag| etag.contains('-'));
        if has_multipart_etag && notes.bytes.is_none() {
            notes.etag = None;
        }
    }
    Command::ImportObject(Box::new(ImportObject {
        container,
        job,
        object: entry.name,
        version,
        id,
        latest: entry.latest,
        current_since: entry.current_since,
        current_until: entry.current_until,
        body,
        created,
        modified,
        policy: entry.policy,
        description,
        delete_at,
        extras,
    }))
}
