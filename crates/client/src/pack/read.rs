//! Reading a blob by its chunk table alone.

use super::reported;
use crate::{
    Client, Damage, Damages, Download, Error, VolumeRef,
    reader::{self, Contents, ReadContext, Section, Whereabouts},
};
use boxed::boxed;
use bytes::{Bytes, BytesMut};
use futures::{TryStreamExt, future::BoxFuture};
use model::{Body, Extent, Object};
use proto::v1;
use std::{future::ready, ops::Range, sync::Arc};

/// Reads a blob from front to back as a GET does: it verifies blocks, and decodes where it must.
pub struct BlobReader {
    download: Download,
    /// Bytes that have come and were not taken yet.
    ahead: Bytes,
    /// The offset of `ahead` in the blob.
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
        let whereabouts = Whereabouts::new(object.clone(), volumes.clone());
        let contents = Arc::new(Fixed { object: object.clone(), volumes });
        let damages = Damages::default();
        let context = ReadContext {
            servers: client.inner.servers.clone(),
            memory: client.inner.memory.clone(),
            counters: client.inner.counters.clone(),
            contents: contents.clone(),
            damages: damages.clone(),
        };
        let (offset, ranges) = (range.start, vec![range]);
        let (parts, task) =
            reader::start(context, Section::only(contents, whereabouts, &ranges, false));
        let download = Download::new(object, ranges, damages, parts, task);
        Ok(Self { download, ahead: Bytes::new(), offset })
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

    /// A copy of `size` bytes at `offset`, which must not be before the end of the last read.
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

    /// The chunks that the read had to do without so far.
    pub fn damages(&self) -> Vec<Damage> {
        self.download.damages().list()
    }

    async fn skip_to(&mut self, offset: u64) -> Result<(), model::Error> {
        if offset < self.offset {
            return Err(model::Error::internal("two contents of a pack overlap"));
        }
        while self.offset < offset {
            self.next(offset - self.offset).await?;
        }
        Ok(())
    }

    async fn next(&mut self, most: u64) -> Result<Bytes, model::Error> {
        if self.ahead.is_empty() {
            let short = || model::Error::internal("a content lies behind the end of its blob");
            self.ahead = self.download.try_next().await.map_err(reported)?.ok_or_else(short)?;
        }
        let count = most.min(self.ahead.len() as u64);
        self.offset += count;
        Ok(self.ahead.split_to(count as usize))
    }
}

/// A blob as the object that the reader asks for.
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

/// A chunk table that is never looked up again: the packer repeats a failed read with a new one.
struct Fixed {
    object: Object,
    volumes: Vec<VolumeRef>,
}

impl Contents for Fixed {
    fn locate(&self) -> BoxFuture<'static, Result<(Object, Vec<VolumeRef>), Error>> {
        Box::pin(ready(Ok((self.object.clone(), self.volumes.clone()))))
    }

    /// The blob is not stored yet, or its contents are leaving it.
    fn report(&self, _: Vec<Damage>) -> BoxFuture<'static, Result<(), Error>> {
        Box::pin(ready(Ok(())))
    }
}
