//! Storing a part. It has a blob of its own, and is prepared, written and concluded like an object.

use super::{UploadRef, of_upload};
use crate::{
    Client, Ending, Error, Source, Uploaded,
    changes::awaitable,
    client::Inner,
    commit_outcome::conclude,
    counters::Counters,
    ending::{AtEnd, complete},
    leftovers::Leftovers,
    level::UPLOADS,
    metadata::{Metadata, ask},
    prepare::{MetadataPlacer, first_count},
    table::new_extents,
    writing::Writing,
};
use model::{
    AccountName, BlobId, ContainerName, Description, Extent, JobId, Part, PolicyName, Upload,
    UploadId,
};
use proto::{
    convert::part_number,
    v1::{self, uploads_client::UploadsClient},
};
use std::sync::Arc;

impl Client {
    /// Stores a part of an upload, which [`Client::list_parts`] gives. It replaces the part with the
    /// same number, 1 to [`MAX_PARTS`](model::MAX_PARTS). Parts may have any size.
    pub fn put_part(
        &self,
        account: &AccountName,
        container: &ContainerName,
        upload: &Upload,
        number: u32,
        source: impl Into<Source>,
    ) -> PutPart {
        PutPart {
            client: self.inner.clone(),
            upload: UploadRef::new(self.place(account, container), &upload.object, upload.id),
            policy: upload.policy.clone(),
            number,
            source: source.into(),
            at_end: None,
            salt: None,
        }
    }
}

/// Stores a part when awaited; [`Error::NoSuchUpload`] if the upload is not open by then. It can be
/// dropped like a [`PutObject`](crate::PutObject).
#[must_use = "nothing happens until it is awaited"]
pub struct PutPart {
    client: Arc<Inner>,
    upload: UploadRef,
    policy: PolicyName,
    number: u32,
    source: Source,
    at_end: Option<AtEnd>,
    salt: Option<[u8; 12]>,
}

awaitable!(PutPart => Part);

impl PutPart {
    /// How many bytes must come. Another number is not stored.
    pub fn expect_length(mut self, bytes: u64) -> Self {
        self.source.size = Some(bytes);
        self
    }

    /// As [`PutObject::at_end`](crate::PutObject::at_end). A part takes no properties.
    pub fn at_end(
        mut self,
        at_end: impl FnOnce(&Uploaded) -> Result<Ending, Error> + Send + 'static,
    ) -> Self {
        self.at_end = Some(Box::new(at_end));
        self
    }

    /// Keeps the salt that the caller encrypted the part with.
    pub fn salt(mut self, salt: [u8; 12]) -> Self {
        self.salt = Some(salt);
        self
    }

    async fn run(self) -> Result<Part, Error> {
        let leftovers = Arc::new(Leftovers::new(self.client.servers.clone()));
        let outcome = self.write(&leftovers).await;
        if outcome.is_err() {
            leftovers.tidy().await;
        }
        outcome
    }

    async fn write(self, leftovers: &Arc<Leftovers>) -> Result<Part, Error> {
        let Self { client, upload, policy, source, salt, .. } = self;
        let number = part_number(self.number)?;
        let placer = MetadataPlacer {
            policy: Some(policy),
            size: source.size,
            part: Some((upload.id, number)),
            ..MetadataPlacer::first(&upload.place)
        };
        let prepared = placer.prepare(first_count(source.size), Vec::new()).await?;
        let writing = Writing {
            client: &client,
            place: &upload.place,
            object: &upload.object,
            prepared: &prepared,
            content: footer_content(upload.id, number),
            leftovers,
            shrinks: false,
        };
        let mut written = writing.run(source, true).await?;
        let mut ending = Description::default();
        if let Some(at_end) = self.at_end {
            complete(at_end, &mut written, &mut ending)?;
        }
        if !ending.properties.is_empty() {
            return Err(Error::invalid("a part has no properties: give them to its upload"));
        }
        let part = Part {
            number,
            blob: prepared.blob,
            time: 0,
            size: written.size,
            hash: written.hash,
            md5: written
                .md5
                .ok_or_else(|| Error::internal("a part was written without its MD5"))?,
            checksum: ending.checksum,
            salt,
        };
        let extent = (part.size > 0).then(|| prepared.extent(written.metachunks));
        let new = NewPart { incarnation: prepared.incarnation, part, extent, job: None };
        let part = new.store(&upload, leftovers).await?;
        Counters::add(&client.counters.bytes_written, part.size);
        Ok(part)
    }
}

/// The field `content` of the footers of a part's chunks. A rescue from the disks alone puts the
/// parts in order by it.
fn footer_content(upload: UploadId, number: u32) -> BlobId {
    let mut bytes = upload.0;
    bytes[12..].copy_from_slice(&number.to_be_bytes());
    BlobId(bytes)
}

/// A part whose chunks are durable.
pub(super) struct NewPart {
    pub(super) incarnation: u64,
    pub(super) part: Part,
    pub(super) extent: Option<Extent>,
    /// Makes the snapshot that the container is to become.
    pub(super) job: Option<JobId>,
}

impl NewPart {
    pub(super) async fn store(
        self,
        upload: &UploadRef,
        leftovers: &Leftovers,
    ) -> Result<Part, Error> {
        let (place, blobs) = (&upload.place, [self.part.blob]);
        let extent = new_extents(place, self.incarnation, Vec::from_iter(self.extent)).await?.pop();
        let request = v1::StorePartRequest {
            request_id: place.metadata.request_id(),
            upload: Some(upload.message()),
            part: Some(self.part.into()),
            extent,
            job: self.job.map(|job| job.0.to_vec()),
        };
        let send = |metadata: Arc<Metadata>| {
            let (route, request) = (place.route(), request.clone());
            async move {
                ask!(metadata, route, Write, UploadsClient::store_part, request, UPLOADS).await
            }
        };
        Ok(conclude(place, &blobs, leftovers, send).await.map_err(of_upload)?.try_into()?)
    }
}
