//! Reads of a chunk in a bucket. Reads in order go on in one request.

use super::{Remote, key};
use crate::{VolumeError, engine::ChunkReader};
use async_trait::async_trait;
use bucket::{Download, Kind};
use bytes::{Bytes, BytesMut};
use model::ChunkName;
use std::{
    ops::Range,
    sync::atomic::{AtomicU64, Ordering::Relaxed},
};
use tokio::sync::Mutex;

pub(super) struct Reader {
    remote: Remote,
    name: ChunkName,
    bytes: u64,
    /// A request asks for the bytes up to here.
    end: AtomicU64,
    /// The request under way. The lock is fair, so reads keep their order.
    open: Mutex<Option<Open>>,
}

struct Open {
    download: Download,
    /// The bytes that were not read yet, and the first of them.
    left: Range<u64>,
    received: BytesMut,
}

impl Reader {
    pub(super) fn new(remote: Remote, name: ChunkName, bytes: u64) -> Self {
        Self { remote, name, bytes, end: AtomicU64::new(bytes), open: Mutex::default() }
    }

    async fn next(
        &self,
        slot: &mut Option<Open>,
        offset: u64,
        bytes: usize,
    ) -> Result<Bytes, bucket::Error> {
        let end = offset + bytes as u64;
        let mut open = match slot.take().filter(|it| it.left.start == offset && it.left.end >= end)
        {
            Some(open) => open,
            None => {
                let left = offset..self.end.load(Relaxed).max(end);
                let download = self.remote.bucket().get(&key(&self.name), left.clone()).await?;
                Open { download, left, received: BytesMut::new() }
            }
        };
        while open.received.len() < bytes {
            let short = || bucket::Error {
                kind: Kind::Other,
                message: "the provider sent too few bytes".to_owned(),
            };
            open.received.extend_from_slice(&open.download.next().await?.ok_or_else(short)?);
        }
        open.left.start = end;
        Ok(slot.insert(open).received.split_to(bytes).freeze())
    }
}

#[async_trait]
impl ChunkReader for Reader {
    fn bytes(&self) -> u64 {
        self.bytes
    }

    fn expect(&self, end: u64) {
        self.end.store(end, Relaxed);
    }

    async fn uncache(&self) {}

    async fn read(&self, offset: u64, bytes: usize) -> Result<Bytes, VolumeError> {
        if bytes == 0 {
            return Ok(Bytes::new());
        }
        let mut slot = self.open.lock().await;

        let mut read = self.next(&mut slot, offset, bytes).await;
        // The connection may have broken, or been closed while it stood.
        if read.is_err() {
            read = self.next(&mut slot, offset, bytes).await;
        }
        match read {
            Ok(bytes) => Ok(bytes),
            Err(error) => Err(self.remote.judge(&self.name, error).await),
        }
    }
}
