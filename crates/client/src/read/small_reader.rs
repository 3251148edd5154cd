//! Reads a small object. All its data is read and verified before the caller receives any of it.

mod direct;

use crate::{
    Download, Error,
    counters::Counters,
    read::{
        damage::{Damage, Damages},
        locate::{LocateMode, LocatedRevision, locate_revision},
        reader::{
            self, ChunkLocations, ReadContext, ReadMetadata, ReadSection, hash_mismatch,
            replaced_error,
        },
        small::hash_of,
        version::VersionMetadata,
    },
    rpc::{chunk_servers::VolumeRef, container_handle::ContainerHandle, context::ClientContext},
};
use bytes::Bytes;
use futures::future::BoxFuture;
use model::{Body, Object, Which};
use proto::v1;
use std::{ops::Range, sync::Arc};
use tokio::time::Instant;

/// Maximum number of times that one read follows data that has moved.
const MAX_MOVES: usize = 3;

/// Reads the small object in a `Locate` response, as stored (without decrypting it).
pub(crate) async fn read_located(
    client: &Arc<ClientContext>,
    handle: ContainerHandle,
    response: v1::LocateResponse,
) -> Result<Bytes, Error> {
    SmallRead::new(client, &handle, &LocatedRevision::from_response(response, Instant::now())?)
        .run()
        .await
}

/// The read of a located small object.
pub(crate) struct SmallRead<'a> {
    client: &'a ClientContext,
    handle: &'a ContainerHandle,
    located: &'a LocatedRevision,
    damages: Option<Damages>,
    uses_short_reads: bool,
}

impl<'a> SmallRead<'a> {
    pub(crate) fn new(
        client: &'a ClientContext,
        handle: &'a ContainerHandle,
        located: &'a LocatedRevision,
    ) -> Self {
        Self { client, handle, located, damages: None, uses_short_reads: true }
    }

    /// Records the damage that the read finds in this list.
    pub(crate) fn with_damages(self, damages: Damages) -> Self {
        Self { damages: Some(damages), ..self }
    }

    /// Sets whether a packed object may be read with [short reads](transport::SHORT_READ).
    pub(crate) fn with_short_reads(self, uses_short_reads: bool) -> Self {
        Self { uses_short_reads, ..self }
    }

    pub(crate) async fn run(self) -> Result<Bytes, Error> {
        match self.read(self.located).await {
            Ok(bytes) => Ok(bytes),
            Err(error) => Box::pin(self.retry_after_move(error)).await,
        }
    }

    /// Retries if the data has moved: its pack was compacted or re-encoded, or it got chunks of its own.
    async fn retry_after_move(&self, mut error: Error) -> Result<Bytes, Error> {
        let entry = &self.located.object.entry;
        let mut last_place = self.located.small_place();
        for _ in 0..MAX_MOVES {
            let current = locate_revision(
                self.handle,
                &entry.name,
                Which::Number(entry.version),
                LocateMode::Data,
            )
            .await?;
            if current.small_place() == last_place {
                break;
            }
            last_place = current.small_place();
            error = match self.read(&current).await {
                Ok(bytes) => return Ok(bytes),
                // The object was truncated; an append would have left these bytes unchanged. Report it as
                // replaced, not as corrupt.
                Err(_) if current.object.entry.hash != entry.hash => replaced_error(),
                Err(error) => error,
            };
        }
        Err(error.traced(self.client.chunk_servers.trace.as_ref()))
    }

    async fn read(&self, located: &LocatedRevision) -> Result<Bytes, Error> {
        let (small, size) = (located.small.as_ref(), self.located.object.entry.size);
        if let Some(bytes) = small.and_then(|small| small.inline_data.clone()) {
            return self.verify(bytes);
        }
        let packed = small.and_then(|small| small.pack_range(size));
        let servers = &self.client.chunk_servers;
        if let Some((pack, range)) = packed.clone()
            && let Some(bytes) =
                direct::read(servers, &located.volumes, pack, range, self.uses_short_reads).await
            && let Ok(bytes) = self.verify(bytes)
        {
            return Ok(bytes);
        }
        let range = packed.map_or(0..size, |(_, range)| range);
        self.verify(Box::pin(self.read_blocks(located, range)).await?)
    }

    fn verify(&self, bytes: Bytes) -> Result<Bytes, Error> {
        let entry = &self.located.object.entry;
        match bytes.len() as u64 == entry.size && Some(hash_of(&bytes)) == entry.hash {
            true => Ok(bytes),
            false => Err(hash_mismatch(&entry.name)),
        }
    }

    /// Reads a range with the ordinary reader, which verifies blocks, decodes and reports damage.
    async fn read_blocks(
        &self,
        located: &LocatedRevision,
        range: Range<u64>,
    ) -> Result<Bytes, Error> {
        let (object, volumes) = with_pack_as_extent(located.clone());
        let metadata = Arc::new(PackedMetadata(VersionMetadata::new(self.handle.clone(), &object)));
        // Separate counters, because the download itself counts the bytes that its caller receives.
        let counters = Arc::<Counters>::default();
        let damages = self.damages.clone().unwrap_or_default();
        let context = ReadContext {
            servers: self.client.chunk_servers.clone(),
            memory: self.client.memory.clone(),
            counters: counters.clone(),
            metadata: metadata.clone(),
            damages: damages.clone(),
        };
        let (locations, ranges) = (ChunkLocations::new(object.clone(), volumes), vec![range]);
        let sections = ReadSection::single(metadata, locations, &ranges, false);
        let (messages, task) = reader::start(context, sections);
        let bytes = Download::new(object, ranges, damages, messages, task).bytes().await;
        Counters::add(&self.client.counters.stripes_decoded, counters.stripes_decoded());
        Counters::add(&self.client.counters.fetches_hedged, counters.fetches_hedged());
        bytes
    }
}

/// Converts a version for the ordinary reader, with the pack in place of its extents.
fn with_pack_as_extent(
    LocatedRevision { mut object, volumes, small, .. }: LocatedRevision,
) -> (Object, Vec<VolumeRef>) {
    if let Some(pack) = small.and_then(|small| small.pack) {
        object.body = Body::Extents(vec![pack]);
    }
    (object, volumes)
}

/// The metadata calls for a packed version. Locating it does not move it out of its pack.
struct PackedMetadata(VersionMetadata);

impl ReadMetadata for PackedMetadata {
    fn locate(&self) -> BoxFuture<'static, Result<(Object, Vec<VolumeRef>), Error>> {
        let located = self.0.locate_with(LocateMode::LocationOnly);
        Box::pin(async move { located.await.map(with_pack_as_extent) })
    }

    fn report(&self, damages: Vec<Damage>) -> BoxFuture<'static, Result<(), Error>> {
        self.0.report(damages)
    }
}
