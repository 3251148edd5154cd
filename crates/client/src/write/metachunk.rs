//! Writes one metachunk. The upload queues its blocks in a [`MetachunkWriter`], and the task in [`driver`] sends them.

mod driver;

use crate::{
    Error,
    counters::Counters,
    error::VolumeFailure,
    memory::TransferWindow,
    rpc::{
        body_queue::BodyQueue,
        chunk_servers::{ChunkClient, VolumeRef},
    },
    write::orphans::OrphanGuard,
};
use bytes::Bytes;
use driver::WritePlanDriver;
use model::{BlobId, VolumeId, WriteId};
use parking_lot::Mutex;
use std::{
    collections::BTreeSet,
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering::Relaxed},
    },
};
use tokio::sync::Notify;
use tokio_util::{sync::CancellationToken, task::AbortOnDropHandle};

/// The placement of a metachunk.
#[derive(Debug, Clone)]
pub(crate) struct MetachunkPlacement {
    /// The write ID of the chunks.
    pub(crate) write_id: WriteId,
    /// The volume of each position; `None` if too few volumes were writable.
    pub(crate) volumes: Vec<Option<VolumeRef>>,
    /// Fallback volumes.
    pub(crate) spares: Vec<VolumeRef>,
}

impl MetachunkPlacement {
    /// Whether all its volumes are disks of this process.
    pub(crate) fn is_local(&self, servers: &ChunkClient) -> bool {
        self.volumes.iter().flatten().all(|volume| servers.is_local(volume))
    }

    /// Whether the placement's capabilities need renewal.
    pub(crate) fn is_stale(&self) -> bool {
        self.volumes.iter().flatten().chain(&self.spares).any(|v| v.capabilities.is_stale())
    }
}

/// State shared by all metachunks of an upload.
pub(crate) struct WriteContext {
    pub(crate) servers: Arc<ChunkClient>,
    pub(crate) counters: Arc<Counters>,
    pub(crate) orphans: Arc<OrphanGuard>,
    pub(crate) blob: BlobId,
    pub(crate) quorum: usize,
    /// Limits the batches in memory.
    pub(crate) window: TransferWindow,
    /// The same for the batches of compressed frames.
    pub(crate) frame_window: TransferWindow,
    /// `None` if each metachunk must stay on the volumes where it began.
    pub(crate) relocation: Option<Relocation>,
    /// Notified when a metachunk loses a volume or is about to, if the upload can move.
    pub(crate) disturbed: Notify,
    /// Cancelled when any metachunk fails.
    pub(crate) failed: CancellationToken,
    /// The error of the first failed metachunk.
    pub(crate) error: Mutex<Option<Error>>,
}

/// What an upload needs to write a metachunk again on other volumes.
pub(crate) struct Relocation {
    /// The number of chunks from which a metachunk can be read.
    pub(crate) readable_from: usize,
    /// Lists the volumes that may accept chunks, with the addresses of their servers.
    pub(crate) volumes: Box<dyn Fn() -> Vec<(VolumeId, String)> + Send + Sync>,
}

impl WriteContext {
    /// The number of chunks that a metachunk needs after these failures.
    fn minimum(&self, failures: &[VolumeFailure], unreachable: &BTreeSet<String>) -> usize {
        let Some(relocation) = &self.relocation else { return self.quorum };
        if failures.is_empty() && unreachable.is_empty() {
            return self.quorum;
        }
        let mut volumes = (relocation.volumes)();
        volumes.retain(|(id, address)| {
            !unreachable.contains(address) && failures.iter().all(|failure| failure.volume != *id)
        });
        if volumes.len() >= self.quorum { relocation.readable_from } else { self.quorum }
    }

    fn fail(&self, error: Error) {
        self.error.lock().get_or_insert(error);
        self.failed.cancel();
    }

    /// Removes and returns the error of the first failed metachunk.
    pub(crate) fn take_error(&self) -> Error {
        let error = self.error.lock().take();
        error.unwrap_or_else(|| Error::internal("the write of a metachunk failed without an error"))
    }
}

/// The result of writing a metachunk.
pub(crate) struct MetachunkOutcome {
    /// The volume of each position whose chunk is durable. With a [`Relocation`], these may be fewer than the quorum.
    pub(crate) volumes: Vec<Option<VolumeId>>,
    /// Volume failures that the write tolerated.
    pub(crate) failures: Vec<VolumeFailure>,
}

/// A metachunk that is being written. Dropping it cancels its requests.
pub(crate) struct MetachunkWriter {
    context: Arc<WriteContext>,
    queues: Vec<BodyQueue>,
    pub(crate) is_local: bool,
    /// Cancelled once the server of every position has asked for the data, or the position is dropped.
    pub(crate) accepted: CancellationToken,
    /// The number of bytes queued for each position so far.
    bytes_queued: Arc<AtomicU64>,
    task: AbortOnDropHandle<Option<MetachunkOutcome>>,
}

impl MetachunkWriter {
    /// Starts the PUT of every position.
    pub(crate) fn open(
        context: Arc<WriteContext>,
        number: u32,
        placement: &MetachunkPlacement,
    ) -> Self {
        let queues: Vec<BodyQueue> =
            placement.volumes.iter().map(|_| BodyQueue::default()).collect();
        let bytes_queued = Arc::new(AtomicU64::new(0));
        let driver = WritePlanDriver::new(
            context.clone(),
            number,
            placement,
            queues.clone(),
            bytes_queued.clone(),
        );
        let accepted = CancellationToken::new();
        let task =
            AbortOnDropHandle::new(tokio::spawn(driver.run(placement.clone(), accepted.clone())));
        let is_local = placement.is_local(&context.servers);
        Self { context, queues, is_local, accepted, bytes_queued, task }
    }

    /// Queues a batch's blocks for their positions.
    pub(crate) fn push(&self, blocks: Vec<Bytes>) {
        let bytes = blocks.first().map_or(0, Bytes::len);
        // A slice shows progress only once it is sent, and a link may be slow.
        let slice_bytes = if self.is_local { usize::MAX } else { stripe::FULL_BLOCK_BYTES };
        for (queue, blocks) in self.queues.iter().zip(blocks) {
            queue.push(blocks.chunks(slice_bytes).map(|slice| blocks.slice_ref(slice)));
        }
        self.bytes_queued.fetch_add(bytes as u64, Relaxed);
    }

    /// Queues the footers, and marks the end of the data.
    pub(crate) fn end(&self, footers: impl IntoIterator<Item = Bytes>) {
        let mut bytes = 0;
        for (queue, footer) in self.queues.iter().zip(footers) {
            bytes = footer.len();
            queue.push([footer]);
            queue.end();
        }
        self.bytes_queued.fetch_add(bytes as u64, Relaxed);
    }

    /// Waits until every position is acknowledged or dropped.
    pub(crate) async fn wait(&mut self) -> Result<MetachunkOutcome, Error> {
        match (&mut self.task).await {
            Ok(outcome) => outcome.ok_or_else(|| self.context.take_error()),
            Err(error) => {
                Err(Error::internal(format!("the task that writes a metachunk failed: {error}")))
            }
        }
    }
}
