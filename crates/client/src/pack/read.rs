//! Reads a blob, given only its chunk map.

use super::to_service_error;
use crate::{
    Client, Download, Error,
    read::{
        damage::{Damage, Damages},
        reader::{self, ChunkLocations, ReadContext, ReadMetadata, ReadSection},
    },
    rpc::chunk_servers::VolumeRef,
};
use boxed::boxed;
use bytes::{Bytes, BytesMut};
use futures::{TryStreamExt, future::BoxFuture};
use model::{Body, Extent, Object};
use proto::v1;
use std::{future::ready, ops::Range, sync::Arc};

/// Reads a blob sequentially. Like a GET, it verifies blocks and decodes when necessary.
pub struct BlobReader {
    download: Download,
    /// Bytes that were received but not consumed yet.
    buffered: Bytes,
    /// The offset of `buffered` in the blob.
    offset: u64,
}

impl BlobReader {
    /// Starts reading a range of a blob.
    pub fn open(
        client: &Client,
        extent: &Extent,
        volumes: Vec<v1::VolumeRef>,
        range: Range<u64>,
    ) -> Result<Self, model::Error> {
        let object = as_object(extent)?;
        let volumes: Vec<_> = volumes.into_iter().map(VolumeRef::from).collect();
        let locations = ChunkLocations::new(object.clone(), volumes.clone());
        let metadata = Arc::new(FixedChunkMap { object: object.clone(), volumes });
        let damages = Damages::default();
        let context = ReadContext {
            servers: client.inner.chunk_servers.clone(),
            memory: client.inner.memory.clone(),
            counters: client.inner.counters.clone(),
            metadata: metadata.clone(),
            damages: damages.clone(),
        };
        let (offset, ranges) = (range.start, vec![range]);
        let (messages, task) =
            reader::start(context, ReadSection::single(metadata, locations, &ranges, false));
        let download = Download::new(object, ranges, damages, messages, task);
        Ok(Self { download, buffered: Bytes::new(), offset })
    }

    /// Whether the blob has these bytes at `offset`, which must not be before the end of the last read.
    #[boxed]
    pub async fn has(&mut self, offset: u64, mut expected: &[u8]) -> Result<bool, model::Error> {
        self.skip_to(offset).await?;
        while !expected.is_empty() {
            let next = self.next(expected.len() as u64).await?;
            let Some(rest) = expected.strip_prefix(&next[..]) else { return Ok(false) };
            expected = rest;
        }
        Ok(true)
    }

    /// Returns a copy of `size` bytes at `offset`, which must not be before the end of the last read.
    #[boxed]
    pub async fn read(&mut self, offset: u64, size: u64) -> Result<Bytes, model::Error> {
        self.skip_to(offset).await?;
        let mut bytes = BytesMut::with_capacity(size as usize);
        while (bytes.len() as u64) < size {
            let next = self.next(size - bytes.len() as u64).await?;
            bytes.extend_from_slice(&next);
        }
        Ok(bytes.freeze())
    }

    /// The range as a stream, for a caller that has not read from it yet.
    pub fn into_download(self) -> Download {
        self.download
    }

    /// The damaged chunks found so far.
    pub fn damages(&self) -> Vec<Damage> {
        self.download.damages().list()
    }

    async fn skip_to(&mut self, offset: u64) -> Result<(), model::Error> {
        if offset < self.offset {
            return Err(model::Error::internal("two objects in a pack overlap"));
        }
        while self.offset < offset {
            self.next(offset - self.offset).await?;
        }
        Ok(())
    }

    async fn next(&mut self, max: u64) -> Result<Bytes, model::Error> {
        if self.buffered.is_empty() {
            let too_short_error =
                || model::Error::internal("an object extends beyond the end of its blob");
            self.buffered = self
                .download
                .try_next()
                .await
                .map_err(to_service_error)?
                .ok_or_else(too_short_error)?;
        }
        let count = max.min(self.buffered.len() as u64);
        self.offset += count;
        Ok(self.buffered.split_to(count as usize))
    }
}

/// Wraps a blob in the `Object` that the reader requires.
fn as_object(extent: &Extent) -> Result<Object, model::Error> {
    let entry = v1::ObjectEntry {
        name: extent.blob.to_string(),
        content: extent.blob.0.to_vec(),
        size: extent.length(),
        policy: extent.policy.to_string(),
        ..Default::default()
    };
    let object = Object::try_from(v1::Object { entry: Some(entry), ..Default::default() })?;
    Ok(Object { body: Body::Extents(vec![extent.clone()]), ..object })
}

/// A chunk map that is never refreshed: the packer retries a failed read with a new map.
struct FixedChunkMap {
    object: Object,
    volumes: Vec<VolumeRef>,
}

impl ReadMetadata for FixedChunkMap {
    fn locate(&self) -> BoxFuture<'static, Result<(Object, Vec<VolumeRef>), Error>> {
        Box::pin(ready(Ok((self.object.clone(), self.volumes.clone()))))
    }

    /// Does nothing, because the blob may not be committed yet. The caller acts on [`BlobReader::damages`].
    fn report(&self, _: Vec<Damage>) -> BoxFuture<'static, Result<(), Error>> {
        Box::pin(ready(Ok(())))
    }
}
