//! A session's change of one object: it removes versions, writes one, and sets the current version.

use super::ReplicaSession;
use crate::{
    Error, Source,
    builder::awaitable,
    counters::Counters,
    rpc::metadata::{MetadataRpc, with_level},
    write::{
        blob::BlobWrite,
        chunk_map::stage_extents,
        commit_outcome::commit_or_abort,
        encrypt::{KeySource, PlaintextSlot, encrypt},
        finalize::{AtEndCallback, Ending, Uploaded, apply_at_end, md5_of},
        inline_attempts::InlineAttempts,
        orphans::OrphanGuard,
        prepare::MetadataPlacer,
        writer::WrittenData,
    },
};
use cipher::WrappingKey;
use model::{
    ContentId, CurrentVersion, EncryptionMark, Hash, ObjectName, Part, Timeline, UploadId, Version,
    VersionAttributes, VersionPosition,
};
use proto::{
    convert::{current_to, timeline_to},
    v1::{
        self,
        replicas_client::ReplicasClient,
        small_response::Outcome,
        synced_data::{Chunks, Kind, Parts},
    },
};
use std::sync::Arc;

/// Maximum number of attempts with a wrong estimate of the log time.
const MAX_ATTEMPTS: usize = 4;

/// The data of a version that a session writes.
#[doc(hidden)]
pub enum SyncData {
    /// The version exists, and keeps its data.
    Unchanged,
    /// A delete marker.
    Marker,
    /// Discarded data, with the size of its plaintext.
    Drained { size: u64, hash: Option<Hash>, md5: Option<[u8; 16]> },
    /// Parts of an upload, in ascending order.
    Parts(UploadId, Vec<Part>),
    /// Bytes. Only those of a known size can be stored inline.
    Source(Source),
}

/// Changes an object of a replica when awaited. After [`Error::Indeterminate`] the change may still be applied, so the
/// next change of that object needs a new session.
#[doc(hidden)]
#[must_use = "nothing happens until it is awaited"]
pub struct SyncObject {
    session: ReplicaSession,
    object: ObjectName,
    request: v1::SyncObjectRequest,
    write: Option<(VersionAttributes, SyncData)>,
    content: Option<ContentId>,
    key: Option<WrappingKey>,
    at_end: Option<AtEndCallback>,
    computes_md5: bool,
    stores_hash: bool,
}

awaitable!(SyncObject => ());

impl ReplicaSession {
    /// Removes up to 1,000 versions of an object, and sets its current version.
    pub fn sync(
        &self,
        object: &ObjectName,
        remove: Vec<Version>,
        current: CurrentVersion,
    ) -> SyncObject {
        SyncObject {
            session: self.clone(),
            object: object.clone(),
            request: v1::SyncObjectRequest {
                request_id: self.handle.metadata.request_id(),
                session: Some(self.message()),
                object: object.to_string(),
                remove: remove.into_iter().map(|version| version.0).collect(),
                current: current_to(current),
                ..Default::default()
            },
            write: None,
            content: None,
            key: None,
            at_end: None,
            computes_md5: false,
            stores_hash: true,
        }
    }

    /// Returns false if the leader declines the request's inline data.
    async fn send(
        &self,
        metadata: Arc<MetadataRpc>,
        request: &v1::SyncObjectRequest,
    ) -> Result<bool, Error> {
        let (route, attempts) = (self.handle.route(), InlineAttempts::default());
        for _ in 0..MAX_ATTEMPTS {
            let first_sent = metadata.inline_limit(route).log_time;
            let response = attempts.call(&metadata, route, |channel| {
                let request = with_level(v1::SyncObjectRequest { first_sent, ..request.clone() });
                async move { ReplicasClient::new(channel).sync_object(request).await }
            });
            match response.await?.outcome {
                Some(Outcome::Imported(_)) => return Ok(true),
                Some(Outcome::AsChunks(_)) if !attempts.any_unresolved() => return Ok(false),
                Some(Outcome::Untimely(_)) if !attempts.any_unresolved() => {}
                _ => return Err(Error::indeterminate("an earlier attempt got no response")),
            }
        }
        Err(Error::unavailable("the requests take too long to reach the metadata nodes"))
    }
}

impl SyncObject {
    /// Also writes a version, in place of any version with its number.
    pub fn write(mut self, attributes: VersionAttributes, data: SyncData) -> Self {
        self.write = Some((attributes, data));
        self
    }

    /// Also replaces the timeline of a version, if that exists.
    pub fn timeline(mut self, version: Version, timeline: Timeline) -> Self {
        self.request.timeline_of = version.0;
        // An empty timeline is sent too: it clears the stored one.
        self.request.timeline = Some(timeline_to(timeline).unwrap_or_default());
        self
    }

    /// Sets the content ID, unless it is all zeros. By default an ID is generated.
    pub fn content(mut self, content: ContentId) -> Self {
        self.content = Some(content).filter(|content| content.0 != [0; 16]);
        self
    }

    /// Whether to compute and store the source's MD5. Defaults to false.
    pub fn md5(mut self, compute: bool) -> Self {
        self.computes_md5 = compute;
        self
    }

    /// Encrypts the source with a new data key, and stores the MD5 of the plaintext. By default the source is stored as it
    /// is, so it must be ciphertext if the attributes have a data key.
    pub fn encrypt_with(mut self, key: WrappingKey) -> Self {
        self.key = Some(key);
        self
    }

    /// Runs a callback after the source's last byte, like [`PutObject::at_end`](crate::PutObject::at_end).
    pub fn at_end(
        mut self,
        at_end: impl FnOnce(&Uploaded) -> Result<Ending, Error> + Send + 'static,
    ) -> Self {
        self.at_end = Some(Box::new(at_end));
        self
    }

    /// Stores the source like an object that was appended to: only healing knows its BLAKE3.
    pub fn without_hash(mut self) -> Self {
        self.stores_hash = false;
        self
    }

    async fn run(mut self) -> Result<(), Error> {
        let metadata = self.session.handle.metadata.clone();
        metadata.map().await?;
        if let Some((attributes, data)) = self.write.take() {
            match data {
                SyncData::Unchanged => {}
                SyncData::Marker => self.set_data(Kind::Marker(v1::Empty {})),
                SyncData::Drained { size, hash, md5 } => {
                    self.set_digests(size, hash, md5);
                    self.set_data(Kind::Drained(v1::Empty {}));
                }
                SyncData::Parts(upload, parts) => {
                    let parts = parts.iter().map(Into::into).collect();
                    self.set_data(Kind::Parts(Parts { upload: upload.0.to_vec(), parts }));
                }
                SyncData::Source(source) => return self.upload(attributes, source).await,
            }
            self.request.attributes = Some(attributes.into());
        }
        self.session.send(metadata, &self.request).await.map(drop)
    }

    async fn upload(
        &mut self,
        mut attributes: VersionAttributes,
        mut source: Source,
    ) -> Result<(), Error> {
        let (ReplicaSession { client, handle }, mut plaintext) = (&self.session, None);
        if let Some(key) = self.key.take() {
            let key = KeySource::Caller(key).generate(handle, &self.object).await?;
            attributes.protection.encryption = Some(key.sealed.clone());
            let (ciphertext, slot) = encrypt(client, source, key, false);
            (source, plaintext, self.computes_md5) = (ciphertext, Some(slot), false);
        }
        let (metadata, encrypted) =
            (handle.metadata.clone(), attributes.protection.encryption.is_some());
        let limit = metadata.inline_limit(handle.route());
        let mut unfinished = None;
        // Inline data needs its hash.
        match source.size.filter(|size| self.stores_hash && limit.accepts(*size)) {
            Some(size) => {
                let (bytes, hash) = source.read_all(size).await?;
                let md5 = std::mem::take(&mut self.computes_md5).then(|| md5_of(&bytes));
                let written =
                    WrittenData { metachunks: Vec::new(), size, hash, md5, failures: Vec::new() };
                self.finish(attributes, plaintext, &written)?;
                self.set_data(Kind::Inline(bytes.clone().into()));
                if self.session.send(metadata, &self.request).await? {
                    return Ok(());
                }
                source = bytes.into();
            }
            None => unfinished = Some((attributes, plaintext)),
        }
        let orphans = Arc::new(OrphanGuard::new(self.session.client.chunk_servers.clone()));
        let outcome = Box::pin(self.write_chunks(source, encrypted, unfinished, &orphans)).await;
        if outcome.is_err() {
            orphans.clean_up().await;
        }
        outcome
    }

    /// `unfinished` has the arguments for [`Self::finish`], unless an inline attempt has called that.
    async fn write_chunks(
        &mut self,
        source: Source,
        encrypted: bool,
        unfinished: Option<(VersionAttributes, Option<PlaintextSlot>)>,
        orphans: &Arc<OrphanGuard>,
    ) -> Result<(), Error> {
        let session = &self.session.clone();
        let (client, handle, object) = (&session.client, &session.handle, &self.object);
        let placer = MetadataPlacer {
            size: source.size,
            object: Some(object.clone()),
            encrypted,
            ..MetadataPlacer::new(handle)
        };
        let prepared = &placer.begin(false).await?;
        // The current version arrives first, so a salvage needs the version to restore the order.
        let version = match &unfinished {
            Some((attributes, _)) => Some(attributes.version),
            None => self.request.attributes.as_ref().map(|attributes| Version(attributes.version)),
        };
        let content =
            version.map(|it| model::Label::content_of_reencoded(prepared.blob.slot(), it));
        let content = EncryptionMark::new(encrypted).apply(content.unwrap_or(prepared.blob));
        let blob_write =
            BlobWrite { client, handle, object, prepared, content, orphans, shrinks: false };
        let written = blob_write.run(source, self.computes_md5).await?;
        let without_hash = match &unfinished {
            Some((attributes, _)) if !self.stores_hash => {
                Some((attributes.version, attributes.modified))
            }
            _ => None,
        };
        if let Some((attributes, plaintext)) = unfinished {
            self.finish(attributes, plaintext, &written)?;
        }
        let extents =
            Vec::from_iter((written.size > 0).then(|| prepared.extent(written.metachunks)));
        let extents = stage_extents(handle, prepared.incarnation, extents).await?;
        let (blob, policy) = (prepared.blob.0.to_vec(), prepared.policy.name.to_string());
        self.set_data(Kind::Chunks(Chunks { blob, policy, extents }));
        let request = &self.request;
        let send = |metadata| session.send(metadata, request);
        commit_or_abort(handle, &[prepared.blob], orphans, send).await?;
        if let Some((version, modified)) = without_hash {
            let at = VersionPosition { name: self.object.clone(), version };
            let replication = crate::management::replication::Replication {
                client: client.clone(),
                handle: handle.clone(),
            };
            // The version is stored, so no error may be returned. A check of the data adds a missing hash.
            if let Err(error) = replication.record_mirror_hash(&at, modified, written.hash).await {
                tracing::warn!(%error, object = %at.name, "cannot record the hash of a replicated version");
            }
        }
        Ok(())
    }

    /// Runs the callback, and puts the attributes and the digests into the request.
    fn finish(
        &mut self,
        mut attributes: VersionAttributes,
        plaintext: Option<PlaintextSlot>,
        written: &WrittenData,
    ) -> Result<(), Error> {
        let mut uploaded = Uploaded::of(written, plaintext.map(|slot| slot.get()).transpose()?);
        if let Some(at_end) = self.at_end.take() {
            apply_at_end(at_end, &mut uploaded, &mut attributes.description)?;
        }
        Counters::add(&self.session.client.counters.bytes_written, uploaded.size);
        self.request.attributes = Some(attributes.into());
        self.set_digests(written.size, self.stores_hash.then_some(written.hash), uploaded.md5);
        Ok(())
    }

    fn set_digests(&mut self, size: u64, hash: Option<Hash>, md5: Option<[u8; 16]>) {
        let data = self.request.data.get_or_insert_default();
        data.size = size;
        data.hash = hash.map(|hash| hash.0.to_vec());
        data.md5 = md5.map(Vec::from);
    }

    fn set_data(&mut self, kind: Kind) {
        let data = self.request.data.get_or_insert_default();
        data.content = self.content.map(|content| content.0.to_vec());
        data.kind = Some(kind);
    }
}
