//! Bringing one revision into the target of a snapshot, with copies of its chunks.

use super::Job;
use crate::{
    CreateUpload, Error,
    commit_outcome::conclude,
    leftovers::Leftovers,
    link::Source,
    locate::{locate, show},
    metadata::{Metadata, ask},
    parts::Parts,
    prepare::prepare_names,
    table::new_extents,
    upload::{PartsCopy, UploadRef},
};
use model::{Object, ObjectEntry, Tags, Which};
use proto::{
    convert::properties_to,
    v1::{self, metadata_client::MetadataClient},
};
use std::sync::Arc;

impl Job {
    pub(super) async fn import(&self, entry: ObjectEntry) -> Result<(), Error> {
        if entry.marker {
            let request = self.request(ObjectEntry { tags: Some(Tags::new()), ..entry });
            return self.send(self.target.metadata.clone(), request).await;
        }
        let (name, version) = (&entry.name, Which::Number(entry.version));
        let (object, volumes) = if entry.drained {
            (show(&self.source, name, version, false).await?, Vec::new())
        } else {
            locate(&self.source, name, version).await?
        };
        if let Some(parts) = Parts::of(&self.source, &object.entry) {
            return self.import_parts(&object, &parts).await;
        }
        let leftovers = Leftovers::new(self.client.servers.clone());
        let source = Source { place: &self.source, object: &object, volumes: &volumes };
        let outcome = self.import_extents(source, &leftovers).await;
        if outcome.is_err() {
            leftovers.tidy().await;
        }
        outcome
    }

    async fn import_extents(&self, source: Source<'_>, leftovers: &Leftovers) -> Result<(), Error> {
        let (count, size) = (source.object.extents().len().max(1), source.object.entry.size);
        let names = prepare_names(&self.target, count, size, None, Some(self.job)).await?;
        let (extents, _) = source.copy(&self.client, &names, leftovers).await?;
        let extents = new_extents(&self.target, names.incarnation, extents).await?;
        let blob = names.blobs.first().map(|blob| blob.0.to_vec()).unwrap_or_default();
        let request = v1::ImportVersionRequest { blob, extents, ..self.request_of(source.object) };
        let send = |metadata| self.send(metadata, request.clone());
        conclude(&self.target, &names.blobs, leftovers, send).await
    }

    /// The store aborts an upload that is left open when the target is published or discarded.
    async fn import_parts(&self, object: &Object, source: &Parts) -> Result<(), Error> {
        let (entry, job) = (&object.entry, Some(self.job));
        let create = CreateUpload::new(self.target.clone(), &entry.name, job);
        let id = create.policy(entry.policy.clone()).await?;
        let target = &UploadRef::new(self.target.clone(), &entry.name, id);
        let parts = PartsCopy { client: &self.client, source, target, job }.run().await?.parts;
        let (blob, parts) = (id.0.to_vec(), parts.iter().map(Into::into).collect());
        let request = v1::ImportVersionRequest { blob, parts, ..self.request_of(object) };
        self.send(self.target.metadata.clone(), request).await
    }

    async fn send(
        &self,
        metadata: Arc<Metadata>,
        request: v1::ImportVersionRequest,
    ) -> Result<(), Error> {
        ask!(metadata, self.target.route(), Write, MetadataClient::import_version, request).await?;
        Ok(())
    }

    /// The request for a version, without its content.
    fn request_of(&self, object: &Object) -> v1::ImportVersionRequest {
        let tags = Some(object.description.tags.clone());
        v1::ImportVersionRequest {
            properties: properties_to(object.properties.clone()),
            encryption: object.encryption.clone().map(Into::into),
            ..self.request(ObjectEntry { tags, ..object.entry.clone() })
        }
    }

    fn request(&self, entry: ObjectEntry) -> v1::ImportVersionRequest {
        v1::ImportVersionRequest {
            request_id: self.target.metadata.request_id(),
            account: self.target.account.to_string(),
            container: self.target.container.to_string(),
            job: self.job.0.to_vec(),
            entry: Some(entry.into()),
            ..Default::default()
        }
    }
}
