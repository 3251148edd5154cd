//! Uploads a part. It has its own blob, and is prepared, written and committed like an object.

use crate::{
    Client, Error, Source,
    builder::awaitable,
    counters::Counters,
    rpc::{
        container_handle::ContainerHandle,
        context::ClientContext,
        metadata::{MetadataRpc, call},
        upload_handle::{UploadHandle, upload_error},
    },
    write::{
        blob::BlobWrite,
        chunk_map::stage_extents,
        commit_outcome::commit_or_abort,
        encrypt::{KeySource, encrypt},
        finalize::{AtEndCallback, Ending, Uploaded, apply_at_end},
        orphans::OrphanGuard,
        prepare::{MetadataPlacer, initial_placement_count},
    },
};
use cipher::{DataKey, StreamId, StreamKey};
use model::{
    AccountName, ContainerName, Description, Encryption, EncryptionMark, Extent, JobId, Label,
    Part, PolicyName, Upload,
};
use proto::{
    convert::part_number,
    v1::{self, uploads_client::UploadsClient},
};
use std::sync::Arc;

impl Client {
    /// Uploads a part of `upload`, which [`Client::show_upload`] returns. It replaces any part with the same number.
    /// Numbers range from 1 to [`MAX_PARTS`](model::MAX_PARTS), and parts may have any size. If the upload is
    /// [encrypted](crate::requests::CreateUpload::encrypt), so is the part.
    pub fn put_part(
        &self,
        account: &AccountName,
        container: &ContainerName,
        upload: &Upload,
        number: u32,
        source: impl Into<Source>,
    ) -> PutPart {
        PutPart::new(
            self.inner.clone(),
            self.handle(account, container),
            upload,
            number,
            source.into(),
        )
    }
}

/// Uploads a part when awaited. Fails with [`Error::NoSuchUpload`] if the upload is no longer open. Dropping the future
/// has the same effect as for [`PutObject`](crate::PutObject).
#[must_use = "nothing happens until it is awaited"]
pub struct PutPart {
    client: Arc<ClientContext>,
    upload: UploadHandle,
    policy: PolicyName,
    encryption: Option<Encryption>,
    key: Option<DataKey>,
    number: u32,
    source: Source,
    at_end: Option<AtEndCallback>,
    salt: Option<[u8; 12]>,
    known_md5: Option<[u8; 16]>,
}

awaitable!(PutPart => Part);

impl PutPart {
    pub(crate) fn new(
        client: Arc<ClientContext>,
        handle: ContainerHandle,
        upload: &Upload,
        number: u32,
        source: Source,
    ) -> Self {
        Self {
            client,
            upload: UploadHandle::new(handle, &upload.object, upload.id),
            policy: upload.policy.clone(),
            encryption: upload.protection.encryption.clone(),
            key: None,
            number,
            source,
            at_end: None,
            salt: None,
            known_md5: None,
        }
    }

    /// Sets the expected length. Any other length fails with [`Error::LengthMismatch`], and stores nothing.
    pub fn expect_length(mut self, bytes: u64) -> Self {
        self.source.size = Some(bytes);
        self
    }

    /// Runs a callback after the last byte, like [`PutObject::at_end`](crate::PutObject::at_end), except that a part
    /// cannot have properties.
    pub fn at_end(
        mut self,
        at_end: impl FnOnce(&Uploaded) -> Result<Ending, Error> + Send + 'static,
    ) -> Self {
        self.at_end = Some(Box::new(at_end));
        self
    }

    /// Stores the salt that the caller encrypted the part with.
    pub fn salt(mut self, salt: [u8; 12]) -> Self {
        self.salt = Some(salt);
        self
    }

    /// For gateways: stores this MD5 instead of computing one.
    #[doc(hidden)]
    pub fn known_md5(mut self, md5: [u8; 16]) -> Self {
        self.known_md5 = Some(md5);
        self
    }

    /// Encrypts the part with the upload's data key, which the caller has opened, and a new salt.
    pub fn encrypt_with(mut self, key: DataKey) -> Self {
        self.key = Some(key);
        self
    }

    /// Returns the key for this attempt, unless the part is stored as it is.
    async fn stream_key(&mut self) -> Result<Option<StreamKey>, Error> {
        let (UploadHandle { handle, object, id }, sealed) =
            (&self.upload, self.encryption.as_ref());
        match self.key.take() {
            Some(key) if Some(key.sealed()) != sealed => {
                Err(Error::invalid(format!("the data key is not that of upload {id}")))
            }
            Some(key) => {
                let id = StreamId { part: self.number, salt: handle.metadata.random_bytes() };
                Ok(Some(StreamKey::derive(&key, id)))
            }
            None if handle.session.is_some() => Ok(None),
            None if self.salt.is_none() && cipher::is_authenticated(sealed) => {
                let source = KeySource::Upload(*id, self.number);
                Box::pin(source.generate(handle, object)).await.map(Some).map_err(upload_error)
            }
            None => Ok(None),
        }
    }

    async fn run(self) -> Result<Part, Error> {
        let orphans = Arc::new(OrphanGuard::new(self.client.chunk_servers.clone()));
        let outcome = self.write(&orphans).await;
        if outcome.is_err() {
            orphans.clean_up().await;
        }
        outcome
    }

    async fn write(mut self, orphans: &Arc<OrphanGuard>) -> Result<Part, Error> {
        let number = part_number(self.number)?;
        let (key, encrypted) =
            (self.stream_key().await?, self.encryption.is_some() || self.salt.is_some());
        let Self { client, upload, policy, source, salt, .. } = self;
        let salt = key.as_ref().map(|key| key.salt).or(salt);
        let (source, plaintext) = match key {
            Some(key) => {
                let (source, plaintext) = encrypt(&client, source, key, false);
                (source, Some(plaintext))
            }
            None => (source, None),
        };
        let placer = MetadataPlacer {
            policy: Some(policy),
            size: source.size,
            part: Some((upload.id, number)),
            encrypted,
            ..MetadataPlacer::new(&upload.handle)
        };
        let prepared = placer.prepare(initial_placement_count(source.size), Vec::new()).await?;
        let blob_write = BlobWrite {
            client: &client,
            handle: &upload.handle,
            object: &upload.object,
            prepared: &prepared,
            content: EncryptionMark::new(encrypted)
                .apply(Label::content_of_part(upload.id, number)),
            orphans,
            shrinks: false,
        };
        let written =
            blob_write.run(source, plaintext.is_none() && self.known_md5.is_none()).await?;
        let mut uploaded = Uploaded::of(&written, plaintext.map(|slot| slot.get()).transpose()?);
        let mut final_metadata = Description::default();
        if let Some(at_end) = self.at_end {
            apply_at_end(at_end, &mut uploaded, &mut final_metadata)?;
        }
        if !final_metadata.properties.is_empty() {
            return Err(Error::invalid(
                "a part cannot have properties: set them when creating the multipart upload",
            ));
        }
        let part = Part {
            number,
            blob: prepared.blob,
            time: 0,
            size: written.size,
            hash: written.hash,
            md5: uploaded
                .md5
                .or(self.known_md5)
                .ok_or_else(|| Error::internal("a part was written without its MD5"))?,
            checksum: final_metadata.checksum,
            salt,
        };
        let extent = (part.size > 0).then(|| prepared.extent(written.metachunks));
        let new =
            NewPart { incarnation: prepared.incarnation, part, extent, job: upload.handle.session };
        let part = Part { size: uploaded.size, ..new.store(&upload, orphans).await? };
        Counters::add(&client.counters.bytes_written, part.size);
        Ok(part)
    }
}

/// A part whose chunks are durable.
pub(super) struct NewPart {
    /// Distinguishes the container from earlier and later ones with the same name.
    pub(super) incarnation: u64,
    pub(super) part: Part,
    pub(super) extent: Option<Extent>,
    /// The snapshot job, if the container is a snapshot's target, or the session of a replica.
    pub(super) job: Option<JobId>,
}

impl NewPart {
    pub(super) async fn store(
        self,
        upload: &UploadHandle,
        orphans: &OrphanGuard,
    ) -> Result<Part, Error> {
        let (handle, blobs) = (&upload.handle, [self.part.blob]);
        let extent =
            stage_extents(handle, self.incarnation, Vec::from_iter(self.extent)).await?.pop();
        let request = v1::StorePartRequest {
            request_id: handle.metadata.request_id(),
            upload: Some(upload.message()),
            part: Some(self.part.into()),
            extent,
            job: self.job.map(|job| job.0.to_vec()),
        };
        let send = |metadata: Arc<MetadataRpc>| {
            let (route, request) = (handle.route(), request.clone());
            async move { call!(metadata, route, Write, UploadsClient::store_part, request).await }
        };
        Ok(commit_or_abort(handle, &blobs, orphans, send)
            .await
            .map_err(upload_error)?
            .try_into()?)
    }
}
