//! Writes a blob, and deletes its chunks unless it is committed.

use super::to_service_error;
use crate::{
    Client, Error, Source,
    read::{
        damage::{Damage, DamageKind},
        reader::hash_mismatch,
    },
    rpc::container_handle::ContainerHandle,
    write::{
        blob::BlobWrite, commit_outcome::abort, metachunk::MetachunkPlacement,
        orphans::OrphanGuard, prepare::PreparedBlob, writer::MetachunkPlacer,
    },
};
use boxed::boxed;
use bytes::Bytes;
use futures::{future::BoxFuture, stream};
use model::{
    AccountName, BlobId, ContainerName, Extent, Hash, ObjectName, PACKS_ACCOUNT, PACKS_CONTAINER,
    VolumeId,
};
use proto::v1;
use std::{future::Future, io, sync::Arc};
use tokio::time::Instant;

/// Places a number of metachunks of one blob, avoiding the given volumes.
type PlaceMetachunks =
    dyn Fn(u32, &[VolumeId]) -> Result<v1::PrepareResponse, model::Error> + Send + Sync;

/// A blob that is about to be written.
pub struct NewBlob {
    /// The account of `container`.
    pub account: AccountName,
    /// A container in the same hash slot as the blob. Its name routes an abort to the partition's leader, even if the
    /// container was deleted.
    pub container: ContainerName,
    /// The object whose data the blob holds; `None` for a pack.
    pub object: Option<ObjectName>,
    /// The blob's data.
    pub pieces: Vec<Bytes>,
    /// Places a number of the blob's metachunks, avoiding the given volumes.
    pub place: Box<PlaceMetachunks>,
}

impl NewBlob {
    /// Writes the blob with its policy's write quorum.
    #[boxed]
    pub async fn write(self, client: &Client) -> Result<WrittenBlob, model::Error> {
        let Self { account, container, object, pieces, place } = self;
        let length = pieces.iter().map(|piece| piece.len() as u64).sum();
        let source =
            Source::stream(stream::iter(pieces.into_iter().map(io::Result::Ok))).sized(length);
        StreamedBlob {
            account,
            container,
            object,
            content: None,
            source,
            hash: None,
            needs_all_chunks: false,
            place,
        }
        .write(client)
        .await
    }
}

/// A blob whose data need not fit into memory.
pub struct StreamedBlob {
    /// As [`NewBlob::account`].
    pub account: AccountName,
    /// As [`NewBlob::container`].
    pub container: ContainerName,
    /// As [`NewBlob::object`].
    pub object: Option<ObjectName>,
    /// The content id of its footers, with the encryption mark. The default is derived from the blob's id.
    pub content: Option<BlobId>,
    /// The blob's data.
    pub source: Source,
    /// The write fails unless the data has this hash.
    pub hash: Option<Hash>,
    /// Whether the write waits longer for a slow chunk, and fails at once if it loses one.
    pub needs_all_chunks: bool,
    /// As [`NewBlob::place`].
    pub place: Box<PlaceMetachunks>,
}

impl StreamedBlob {
    /// Writes the blob.
    #[boxed]
    pub async fn write(self, client: &Client) -> Result<WrittenBlob, model::Error> {
        let handle = client.handle(&self.account, &self.container);
        let orphans = Arc::new(OrphanGuard::new(client.inner.chunk_servers.clone()));
        let extent = self.write_chunks(client, &orphans).await.map_err(to_service_error)?;
        Ok(WrittenBlob { extent, handle, orphans })
    }

    async fn write_chunks(
        self,
        client: &Client,
        orphans: &Arc<OrphanGuard>,
    ) -> Result<Extent, Error> {
        let placer = LocalPlacer(self.place);
        let prepared = placer.prepare(1, &[])?;
        let mark = match self.object {
            Some(_) => model::EncryptionMark::Unknown,
            None => model::EncryptionMark::Plain,
        };
        let (account, container, object) = match self.object {
            Some(object) => (self.account, self.container, object),
            None => (
                PACKS_ACCOUNT.parse()?,
                PACKS_CONTAINER.parse()?,
                prepared.blob.to_string().parse()?,
            ),
        };
        let blob_write = BlobWrite {
            client: &client.inner,
            handle: &client.handle(&account, &container),
            object: &object,
            prepared: &prepared,
            content: self.content.unwrap_or(mark.apply(prepared.blob)),
            orphans,
            shrinks: false,
        };
        let method = prepared.policy.method;
        let quorum = if self.needs_all_chunks { method.width() } else { method.quorum() };
        let writer = blob_write.writer(Arc::new(placer), self.source.size, false, quorum, None)?;
        let Some(hash) = self.hash else {
            return Ok(prepared.extent(Box::pin(writer.write_unhashed(self.source)).await?));
        };
        let written = Box::pin(writer.write(self.source)).await?;
        if written.hash != hash {
            return Err(hash_mismatch(&object));
        }
        Ok(prepared.extent(written.metachunks))
    }
}

struct LocalPlacer(Box<PlaceMetachunks>);

impl LocalPlacer {
    fn prepare(&self, count: u32, avoid: &[VolumeId]) -> Result<PreparedBlob, Error> {
        PreparedBlob::new((self.0)(count, avoid)?, Instant::now())
    }
}

impl MetachunkPlacer for LocalPlacer {
    fn place(
        &self,
        count: u32,
        avoid: Vec<VolumeId>,
    ) -> BoxFuture<'static, Result<Vec<MetachunkPlacement>, Error>> {
        Box::pin(std::future::ready(
            self.prepare(count, &avoid).map(|prepared| prepared.placements),
        ))
    }
}

/// A durable blob that no command references yet. Dropping it deletes its chunks.
pub struct WrittenBlob {
    extent: Extent,
    handle: ContainerHandle,
    orphans: Arc<OrphanGuard>,
}

impl WrittenBlob {
    /// The blob's chunk map.
    pub fn extent(&self) -> &Extent {
        &self.extent
    }

    /// Removes missing and corrupt chunks from the chunk map, so that the commit queues their repair.
    ///
    /// # Errors
    /// Fails if a metachunk falls below its write quorum.
    pub fn leave_out(&mut self, damages: &[Damage]) -> Result<(), model::Error> {
        let defects = damages.iter().filter(|damage| damage.kind != DamageKind::Slow);
        for Damage { chunk, volume, detail, .. } in defects {
            let Some(metachunk) = self.extent.metachunks.get_mut(chunk.metachunk as usize) else {
                continue;
            };
            metachunk
                .volumes
                .iter_mut()
                .filter(|slot| **slot == Some(*volume))
                .for_each(|slot| *slot = None);
            self.orphans.disown(chunk);
            if metachunk.durable() < self.extent.method.quorum() {
                return Err(model::Error::unavailable(format!(
                    "too few new chunks can be read back; check volume {volume}: {detail}"
                )));
            }
        }
        Ok(())
    }

    /// Awaits `store`, which proposes the commands that reference the chunks and returns whether any was accepted.
    /// After any other outcome the blob is aborted, and its chunks are deleted only if the abort succeeds.
    pub async fn commit_or_abort(
        self,
        store: impl Future<Output = Result<bool, model::Error>>,
    ) -> Result<bool, model::Error> {
        let chunks = self.orphans.disarm();
        let outcome = store.await;
        if outcome != Ok(true) && abort(&self.handle, &[self.extent.blob]).await.is_ok() {
            self.orphans.rearm(chunks);
            self.orphans.clean_up().await;
        } else {
            self.orphans.rearm_unreferenced();
        }
        outcome
    }
}
