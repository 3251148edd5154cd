//! Snapshots of containers: what the job that makes one asks for.

use super::{Services, commit::blob_from, container_of, mismatched, read_failed, sweep::flushed};
use crate::partition::Refusal;
use model::{
    Container, ContainerId, Description, Error, JobId, ListQuery, ObjectEntry, Properties,
    Protection, UploadId, Version, VersionId,
};
use proto::{
    convert::{part_refs_from, properties_from},
    v1,
};
use state::{
    Answer, Command, CreateSnapshot, DiscardSnapshot, DropImported, ImportBody, ImportObject,
    ImportVersion, PublishSnapshot, Selection, VERSIONS_LEVEL,
};
use std::mem::take;

impl Services {
    pub(super) async fn create_snapshot(
        &self,
        message: v1::CreateSnapshotRequest,
    ) -> Result<v1::CreateSnapshotResponse, Refusal> {
        let (account, container, id) = container_of(&message.account, &message.container)?;
        let partition = self.0.of_container(&id)?;
        let source = message.source.ok_or_else(|| Error::invalid("the source is missing"))?;
        let source = Container::try_from(source)?;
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
            Answer::SnapshotTarget { incarnation, published } => {
                Ok(v1::CreateSnapshotResponse { incarnation, published })
            }
            other => Err(mismatched(other)),
        }
    }

    pub(super) async fn list_snapshot(
        &self,
        message: v1::ListSnapshotRequest,
    ) -> Result<v1::ListObjectsResponse, Refusal> {
        let (_, _, id) = container_of(&message.account, &message.container)?;
        let job = JobId::try_from(&message.job[..])?;
        let query = ListQuery::try_from(message.query.unwrap_or_default())?;
        let view = self.0.of_container(&id)?.read().await?;
        let listing = state::read::list_snapshot_target(&*view, &id, &job, &query);
        Ok(listing.map_err(read_failed)?.into())
    }

    pub(super) async fn import_version(
        &self,
        mut message: v1::ImportVersionRequest,
    ) -> Result<v1::Empty, Refusal> {
        let (_, _, container) = container_of(&message.account, &message.container)?;
        let entry = message.entry.take().ok_or_else(|| Error::invalid("the version is missing"))?;
        let entry = ObjectEntry::try_from(entry)?;
        let body = if entry.marker {
            ImportBody::Marker
        } else if !message.parts.is_empty() {
            ImportBody::Parts {
                content: entry.content,
                upload: UploadId::try_from(&message.blob[..])?,
                parts: Selection::of(part_refs_from(take(&mut message.parts))?),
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
        self.import_body(container, message, entry, body).await
    }

    /// Imports a version whose entry and body were taken from `message`.
    pub(super) async fn import_body(
        &self,
        container: ContainerId,
        message: v1::ImportVersionRequest,
        entry: ObjectEntry,
        body: ImportBody,
    ) -> Result<v1::Empty, Refusal> {
        let partition = self.0.of_container(&container)?;
        let target = (container, JobId::try_from(&message.job[..])?);
        let level =
            state::read::status(&*partition.read().await?).map_err(read_failed)?.feature_level;
        let protection =
            Protection { encryption: message.encryption.map(Into::into), ..Protection::default() };
        protection.check()?;
        let command =
            import(level, target, entry, body, properties_from(message.properties)?, protection);
        self.propose(partition, &message.request_id, command).await?;
        Ok(v1::Empty {})
    }

    pub(super) async fn drop_imported(
        &self,
        message: v1::DropImportedRequest,
    ) -> Result<v1::Empty, Refusal> {
        let (_, _, container) = container_of(&message.account, &message.container)?;
        let partition = self.0.of_container(&container)?;
        let versions = message.versions.into_iter();
        let versions = versions.map(|item| Ok((item.object.parse()?, Version(item.version))));
        let command = Command::DropImported(DropImported {
            container,
            job: JobId::try_from(&message.job[..])?,
            versions: versions.collect::<Result<_, Error>>()?,
            delete_grace: self.grace(),
        });
        self.propose(partition, &message.request_id, command).await?;
        Ok(v1::Empty {})
    }

    pub(super) async fn publish_snapshot(
        &self,
        message: v1::PublishSnapshotRequest,
    ) -> Result<v1::Empty, Refusal> {
        let (_, _, container) = container_of(&message.account, &message.container)?;
        let partition = self.0.of_container(&container)?;
        let command = Command::PublishSnapshot(PublishSnapshot {
            container,
            job: JobId::try_from(&message.job[..])?,
            objects: message.objects,
            bytes: message.bytes,
        });
        self.propose(partition, &message.request_id, command).await?;
        self.0.deliver_outbox(partition.id()).await;
        Ok(v1::Empty {})
    }

    pub(super) async fn discard_snapshot(
        &self,
        message: v1::DiscardSnapshotRequest,
    ) -> Result<v1::FlushResponse, Refusal> {
        let (_, _, container) = container_of(&message.account, &message.container)?;
        let partition = self.0.of_container(&container)?;
        let command = Command::DiscardSnapshot(DiscardSnapshot {
            container,
            job: message.job.map(|job| JobId::try_from(&job[..])).transpose()?,
            delete_grace: self.grace(),
        });
        flushed(self.propose(partition, &message.request_id, command).await?)
    }
}

/// The command that writes a revision into the target of a snapshot, in a partition at a level.
fn import(
    level: u32,
    (container, job): (ContainerId, JobId),
    entry: ObjectEntry,
    body: ImportBody,
    properties: Properties,
    protection: Protection,
) -> Command {
    let ObjectEntry { version, created, modified, delete_at, .. } = entry;
    if level < VERSIONS_LEVEL && protection.is_empty() {
        let ObjectEntry { name: object, policy, mime_type, .. } = entry;
        return Command::ImportVersion(Box::new(ImportVersion {
            container,
            job,
            object,
            version,
            body,
            created,
            modified,
            policy,
            mime_type,
            delete_at,
            properties,
        }));
    }
    // Only callers that know ids send tags. They have no id for the null revision in a container
    // without ids.
    let id = entry.id.or(entry.tags.is_some().then_some(VersionId::Null));
    let mut description = Description {
        media_type: entry.media_type().to_owned(),
        notes: entry.notes,
        checksum: entry.checksum,
        tags: entry.tags.unwrap_or_default(),
        ..Description::default()
    };
    description.set_flat_properties(properties);
    if matches!(body, ImportBody::Content { extents: Some(_), .. }) {
        // An older caller copies parts as extents, which would keep their tag through an append.
        description
            .notes
            .etag
            .take_if(|etag| etag.contains('-') && description.notes.bytes.is_none());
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
        protection,
    }))
}
