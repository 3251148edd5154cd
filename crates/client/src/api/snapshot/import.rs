//! Bringing one revision into the target of a snapshot, with copies of its chunks or bytes.

use super::Job;
use crate::{
    CreateUpload, Error,
    commit_outcome::conclude_try,
    leftovers::Leftovers,
    link::Source,
    locate::{Found, Want, find, show},
    metadata::{Metadata, ask, with_level},
    parts::Parts,
    prepare::prepare_names,
    small::{SmallRead, Tries},
    table::new_extents,
    upload::{PartsCopy, UploadRef},
};
use model::{Object, ObjectEntry, Tags, Which};
use proto::{
    convert::properties_to,
    v1::{self, metadata_client::MetadataClient, small_response::Outcome},
};
use std::sync::Arc;

impl Job {
    pub(super) async fn import(&self, entry: ObjectEntry) -> Result<(), Error> {
        if entry.marker {
            let request = self.request(ObjectEntry { tags: Some(Tags::new()), ..entry });
            return self.send(self.target.metadata.clone(), request).await;
        }
        let (name, version) = (&entry.name, Which::Number(entry.version));
        let mut found = if entry.drained {
            let object = show(&self.source, name, version, false).await?;
            Found { object, volumes: Vec::new(), small: None }
        } else {
            find(&self.source, name, version, Want::Bytes).await?
        };
        if let Some(parts) = Parts::of(&self.source, &found.object.entry) {
            return self.import_parts(&found.object, &parts).await;
        }
        let (mut request, tries) = (self.request_of(&found.object), Tries::default());
        if found.small.is_some() {
            if self.import_bytes(&found, &request, &tries).await? {
                return Ok(());
            }
            // The source gets chunks of its own, and the snapshot shares them.
            found = find(&self.source, name, version, Want::Chunks).await?;
            let request_id = request.request_id;
            request = v1::ImportVersionRequest { request_id, ..self.request_of(&found.object) };
        }
        let leftovers = Leftovers::new(self.client.servers.clone());
        let source = Source { place: &self.source, object: &found.object, volumes: &found.volumes };
        let outcome = self.import_extents(source, request, &tries, &leftovers).await;
        if outcome.is_err() {
            leftovers.tidy().await;
        }
        outcome
    }

    /// Copies a small content. False if the target does not take it as bytes.
    async fn import_bytes(
        &self,
        source: &Found,
        request: &v1::ImportVersionRequest,
        tries: &Tries,
    ) -> Result<bool, Error> {
        let (metadata, route) = (&self.target.metadata, self.target.route());
        if !metadata.intake(route).takes(source.object.entry.size) {
            return Ok(false);
        }
        let bytes = SmallRead::new(&self.client, &self.source, source).run().await?;
        let answer = tries.call(metadata, route, |mut client| {
            let (version, content) = (Some(request.clone()), Some(bytes.clone().into()));
            let request = with_level(v1::ImportSmallRequest { version, content });
            async move { client.import_small(request).await }
        });
        match answer.await?.outcome {
            Some(Outcome::Refused(failure)) => Err(metadata.refusal(failure)),
            outcome => Ok(matches!(outcome, Some(Outcome::Imported(_)))),
        }
    }

    async fn import_extents(
        &self,
        source: Source<'_>,
        request: v1::ImportVersionRequest,
        tries: &Tries,
        leftovers: &Leftovers,
    ) -> Result<(), Error> {
        let (count, size) = (source.object.extents().len().max(1), source.object.entry.size);
        let names = prepare_names(&self.target, count, size, None, Some(self.job)).await?;
        let (extents, _) = source.copy(&self.client, &names, leftovers).await?;
        let extents = new_extents(&self.target, names.incarnation, extents).await?;
        let blob = names.blobs.first().map(|blob| blob.0.to_vec()).unwrap_or_default();
        let request = v1::ImportVersionRequest { blob, extents, ..request };
        let send = |metadata| self.send(metadata, request.clone());
        // The answer may be that of an open try with bytes. An abort of the blobs then tells.
        conclude_try(&self.target, &names.blobs, leftovers, send, |()| !tries.are_open(), false)
            .await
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
