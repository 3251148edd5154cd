//! Reads of a remote chunk. Sequential reads share one request.

use super::RemoteEngine;
use crate::{VolumeError, engine::ChunkReader};
use async_trait::async_trait;
use bytes::{Bytes, BytesMut};
use model::ChunkName;
use provider::{DownloadStream, FailureKind};
use std::{
    ops::Range,
    sync::atomic::{AtomicU64, Ordering::Relaxed},
};
use tokio::sync::Mutex;

pub(super) struct RemoteReader {
    remote: RemoteEngine,
    name: ChunkName,
    bytes: u64,
    /// The offset up to which a request to the provider reads.
    end: AtomicU64,
    /// The request in flight. The lock is fair, so reads keep their order.
    open: Mutex<Option<OpenDownload>>,
}

struct OpenDownload {
    download: DownloadStream,
    /// The range that the caller has not read yet; `received` holds its first bytes.
    remaining: Range<u64>,
    received: BytesMut,
}

impl RemoteReader {
    pub(super) fn new(remote: RemoteEngine, name: ChunkName, bytes: u64) -> Self {
        Self { remote, name, bytes, end: AtomicU64::new(bytes), open: Mutex::default() }
    }

    async fn next(
        &self,
        slot: &mut Option<OpenDownload>,
        offset: u64,
        bytes: usize,
    ) -> Result<Bytes, provider::Error> {
        let end = offset + bytes as u64;
        let mut open = match slot
            .take()
            .filter(|current| current.remaining.start == offset && current.remaining.end >= end)
        {
            Some(open) => open,
            None => {
                let remaining = offset..self.end.load(Relaxed).max(end);
                let download = self
                    .remote
                    .bucket()
                    .get(&self.remote.key(&self.name), remaining.clone())
                    .await?;
                OpenDownload { download, remaining, received: BytesMut::new() }
            }
        };
        while open.received.len() < bytes {
            let short = || provider::Error {
                kind: FailureKind::Other,
                message: "the provider sent too few bytes".to_owned(),
            };
            open.received.extend_from_slice(&open.download.next().await?.ok_or_else(short)?);
        }
        open.remaining.start = end;
        Ok(slot.insert(open).received.split_to(bytes).freeze())
    }
}

#[async_trait]
impl ChunkReader for RemoteReader {
    fn bytes(&self) -> u64 {
        self.bytes
    }

    fn hint_read_end(&self, end: u64) {
        self.end.store(end, Relaxed);
    }

    async fn uncache(&self) {}

    async fn read(&self, offset: u64, bytes: usize) -> Result<Bytes, VolumeError> {
        if bytes == 0 {
            return Ok(Bytes::new());
        }
        let mut slot = self.open.lock().await;

        let mut read = self.next(&mut slot, offset, bytes).await;
        // The connection may have broken, or been closed while idle.
        if read.is_err() {
            read = self.next(&mut slot, offset, bytes).await;
        }
        match read {
            Ok(bytes) => Ok(bytes),
            Err(error) => Err(self.remote.classify_error(&self.name, error).await),
        }
    }
}
