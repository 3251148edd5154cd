//! Imports one version or delete marker into a snapshot's target, by copying its chunks or its inline data.

use super::SnapshotJob;
use crate::{
    Error,
    api::{
        link::LinkSource,
        multipart::{CreateUpload, PartsCopy},
    },
    read::{
        locate::{LocateMode, LocatedRevision, fetch_metadata, locate_revision},
        parts::PartPager,
        small_reader::SmallRead,
    },
    rpc::{
        metadata::{MetadataRpc, call, with_level},
        upload_handle::UploadHandle,
    },
    write::{
        chunk_map::stage_extents, commit_outcome::commit_or_abort_attempt,
        inline_attempts::InlineAttempts, orphans::OrphanGuard, prepare::prepare_copy,
    },
};
use model::{AuthoredEntry, Object, ObjectEntry, Tags, Which};
use proto::{
    convert::{properties_to, timeline_to},
    v1::{self, metadata_client::MetadataClient, small_response::Outcome},
};
use std::sync::Arc;

impl SnapshotJob {
    pub(super) async fn import(&self, revision: AuthoredEntry) -> Result<(), Error> {
        let AuthoredEntry { entry, timeline, .. } = revision;
        let timeline = timeline_to(timeline);
        if entry.marker {
            let request =
                self.base_request(ObjectEntry { tags: Some(Tags::new()), ..entry }, timeline);
            return self.send(self.target.metadata.clone(), request).await;
        }
        let (name, version) = (&entry.name, Which::Number(entry.version));
        let mut located = if entry.drained {
            let object = fetch_metadata(&self.source, name, version, false).await?;
            LocatedRevision {
                object,
                volumes: Vec::new(),
                small: None,
                overhead: 0,
                hides_tags: false,
            }
        } else {
            locate_revision(&self.source, name, version, LocateMode::Data).await?
        };
        if let Some(parts) = PartPager::of(&self.source, &located.object.entry) {
            return self.import_parts(&located.object, timeline, &parts).await;
        }
        let (mut request, attempts) =
            (self.request_for_object(&located.object, timeline.clone()), InlineAttempts::default());
        if located.small.is_some() {
            if self.import_inline(&located, &request, &attempts).await? {
                return Ok(());
            }
            // The target declined inline data. Locating with `OwnChunks` makes the server move the source's data into
            // chunks of its own, which the snapshot then shares.
            located = locate_revision(&self.source, name, version, LocateMode::OwnChunks).await?;
            let request_id = request.request_id;
            request = v1::ImportVersionRequest {
                request_id,
                ..self.request_for_object(&located.object, timeline)
            };
        }
        let orphans = OrphanGuard::new(self.client.chunk_servers.clone());
        let source =
            LinkSource { handle: &self.source, object: &located.object, volumes: &located.volumes };
        let outcome = self.import_extents(source, request, &attempts, &orphans).await;
        if outcome.is_err() {
            orphans.clean_up().await;
        }
        outcome
    }

    /// Copies a small object inline. Returns false if the target declines inline data.
    async fn import_inline(
        &self,
        source: &LocatedRevision,
        request: &v1::ImportVersionRequest,
        attempts: &InlineAttempts,
    ) -> Result<bool, Error> {
        let (metadata, route) = (&self.target.metadata, self.target.route());
        if !metadata.inline_limit(route).accepts(source.object.entry.size) {
            return Ok(false);
        }
        let bytes = SmallRead::new(&self.client, &self.source, source).run().await?;
        let response = attempts.call(metadata, route, |channel| {
            let (version, content) = (Some(request.clone()), Some(bytes.clone().into()));
            let request = with_level(v1::ImportSmallRequest { version, content });
            async move { MetadataClient::new(channel).import_small(request).await }
        });
        match response.await?.outcome {
            Some(Outcome::Refused(failure)) => Err(metadata.embedded_error(route, failure)),
            outcome => Ok(matches!(outcome, Some(Outcome::Imported(_)))),
        }
    }

    async fn import_extents(
        &self,
        source: LinkSource<'_>,
        request: v1::ImportVersionRequest,
        attempts: &InlineAttempts,
        orphans: &OrphanGuard,
    ) -> Result<(), Error> {
        let (count, size) = (source.object.extents().len().max(1), source.object.entry.size);
        let copy_target = prepare_copy(&self.target, count, size, None, Some(self.job)).await?;
        let (extents, _) = source.copy(&self.client, &copy_target, orphans).await?;
        let extents = stage_extents(&self.target, copy_target.incarnation, extents).await?;
        let blob = copy_target.blobs.first().map(|blob| blob.0.to_vec()).unwrap_or_default();
        let request = v1::ImportVersionRequest { blob, extents, ..request };
        let send = |metadata| self.send(metadata, request.clone());
        // An inline attempt with the same request ID may have been applied, so a successful response does not prove
        // that these blobs are in use. In that case try to abort them: the abort fails if they were committed, and
        // otherwise their chunks are deleted.
        commit_or_abort_attempt(
            &self.target,
            &copy_target.blobs,
            orphans,
            send,
            |()| !attempts.any_unresolved(),
            false,
        )
        .await
    }

    /// Imports a multipart version through a new multipart upload. If a failure leaves that upload open, it is aborted
    /// when the target is published or discarded.
    async fn import_parts(
        &self,
        object: &Object,
        timeline: Option<v1::Timeline>,
        source: &PartPager,
    ) -> Result<(), Error> {
        let (entry, job) = (&object.entry, Some(self.job));
        let create = CreateUpload::new(self.target.clone(), &entry.name, job);
        let id = create.policy(entry.policy.clone()).send().await?;
        let target = &UploadHandle::new(self.target.clone(), &entry.name, id);
        let parts = PartsCopy { client: &self.client, source, target, job }.run().await?.parts;
        let (blob, parts) = (id.0.to_vec(), parts.iter().map(Into::into).collect());
        let request =
            v1::ImportVersionRequest { blob, parts, ..self.request_for_object(object, timeline) };
        self.send(self.target.metadata.clone(), request).await
    }

    async fn send(
        &self,
        metadata: Arc<MetadataRpc>,
        request: v1::ImportVersionRequest,
    ) -> Result<(), Error> {
        call!(metadata, self.target.route(), Write, MetadataClient::import_version, request)
            .await?;
        Ok(())
    }

    /// The import request for a version, without its data.
    fn request_for_object(
        &self,
        object: &Object,
        timeline: Option<v1::Timeline>,
    ) -> v1::ImportVersionRequest {
        let tags = Some(object.description.tags.clone());
        v1::ImportVersionRequest {
            properties: properties_to(object.properties.clone()),
            encryption: object.encryption.clone().map(Into::into),
            ..self.base_request(ObjectEntry { tags, ..object.entry.clone() }, timeline)
        }
    }

    fn base_request(
        &self,
        entry: ObjectEntry,
        timeline: Option<v1::Timeline>,
    ) -> v1::ImportVersionRequest {
        v1::ImportVersionRequest {
            request_id: self.target.metadata.request_id(),
            account: self.target.account.to_string(),
            container: self.target.container.to_string(),
            job: self.job.0.to_vec(),
            entry: Some(entry.into()),
            timeline,
            ..Default::default()
        }
    }
}
