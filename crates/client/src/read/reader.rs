//! The task behind a download. It maps byte ranges to metachunks, reads them in order, renews capabilities, and reports
//! damage.

use crate::{
    Error,
    counters::Counters,
    memory::{TransferMemory, TransferWindow},
    read::{
        damage::{Damage, Damages},
        download::ReaderMessage,
        metachunk::MetachunkReader,
    },
    rpc::chunk_servers::{ChunkClient, VolumeRef},
};
use bytes::Bytes;
use futures::{
    StreamExt, TryStreamExt,
    future::BoxFuture,
    stream::{self, BoxStream},
};
use model::{BlobId, Extent, Hash, Object, ObjectName, VolumeId};
use std::{collections::BTreeMap, convert::Infallible, ops::Range, sync::Arc, time::Duration};
use tokio::{runtime::Handle, sync::mpsc, task::JoinHandle};
use tokio_util::task::AbortOnDropHandle;

/// Maximum number of batches that are read ahead of the caller.
const READ_AHEAD_BATCHES: u32 = 4;

/// The size at which a batch is sent to the caller.
const BATCH_BYTES: usize = 256 * 1024;

/// The metadata calls that a reader needs.
pub(crate) trait ReadMetadata: Send + Sync {
    /// Fetches the version's current chunk locations.
    fn locate(&self) -> BoxFuture<'static, Result<(Object, Vec<VolumeRef>), Error>>;
    /// Reports damaged chunks.
    fn report(&self, damages: Vec<Damage>) -> BoxFuture<'static, Result<(), Error>>;
    /// Postpones the deletion of the chunks, even if the version is removed. Returns the delay until this must be
    /// called again, or `None` if there is nothing to protect.
    fn postpone_deletion(&self) -> BoxFuture<'static, Option<Duration>> {
        Box::pin(async { None })
    }
    /// Converts the error that ended the read into the error that the caller receives.
    fn error_for_caller(&self, error: Error) -> BoxFuture<'_, Error> {
        Box::pin(async { error })
    }
}

/// The state shared by all steps of a read.
pub(crate) struct ReadContext {
    pub(crate) servers: Arc<ChunkClient>,
    pub(crate) memory: TransferMemory,
    pub(crate) counters: Arc<Counters>,
    /// The metadata of the section that is being read.
    pub(crate) metadata: Arc<dyn ReadMetadata>,
    pub(crate) damages: Damages,
}

/// A version's chunk maps and volume addresses, as last fetched.
pub(crate) struct ChunkLocations {
    pub(crate) object: Object,
    pub(crate) volumes: BTreeMap<VolumeId, VolumeRef>,
}

impl ChunkLocations {
    pub(crate) fn new(object: Object, volumes: Vec<VolumeRef>) -> Self {
        Self { object, volumes: volumes.into_iter().map(|v| (v.id, v)).collect() }
    }

    /// Whether the capabilities need renewal, by locating the version again.
    pub(crate) fn is_stale(&self) -> bool {
        self.volumes.values().any(|volume| volume.capabilities.is_stale())
    }
}

/// The portion of a read that one locate call covers: its chunk locations, and the byte ranges to read.
pub(crate) struct ReadSection {
    pub(crate) metadata: Arc<dyn ReadMetadata>,
    pub(crate) locations: ChunkLocations,
    pub(crate) spans: Vec<HashedSpan>,
}

/// Ranges of a section, and the expected hash of their bytes.
pub(crate) struct HashedSpan {
    pub(crate) ranges: Vec<Range<u64>>,
    pub(crate) hash: Option<Hash>,
}

/// The sections of a read, in order.
pub(crate) type SectionStream = BoxStream<'static, Result<ReadSection, Error>>;

impl ReadSection {
    /// Creates the only section of an object that was located in one call. With `checks_hash` the ranges must
    /// cover the object, and its hash is verified.
    pub(crate) fn single(
        metadata: Arc<dyn ReadMetadata>,
        locations: ChunkLocations,
        ranges: &[Range<u64>],
        checks_hash: bool,
    ) -> SectionStream {
        let hash = locations.object.entry.hash.filter(|_| checks_hash);
        let spans = vec![HashedSpan { ranges: ranges.to_vec(), hash }];
        stream::iter([Ok(Self { metadata, locations, spans })]).boxed()
    }
}

/// Spawns the reader task.
pub(crate) fn start(
    context: ReadContext,
    sections: SectionStream,
) -> (mpsc::Receiver<ReaderMessage>, AbortOnDropHandle<()>) {
    // The window bounds the number of queued batches. The final message needs one more slot.
    let (sender, receiver) = mpsc::channel(READ_AHEAD_BATCHES as usize + 1);
    let sink = ReaderSink {
        sender,
        memory: context.memory.clone(),
        window: TransferWindow::new(READ_AHEAD_BATCHES),
        batch: Vec::new(),
        batch_bytes: 0,
        hasher: None,
        remaining_bytes: 0,
        counters: context.counters.clone(),
    };
    let reported = context.damages.count();
    let reader = ReaderTask { context, sink, reported_damages: reported };
    (receiver, AbortOnDropHandle::new(tokio::spawn(reader.run(sections))))
}

struct ReaderTask {
    context: ReadContext,
    sink: ReaderSink,
    /// The number of damaged chunks at the last report.
    reported_damages: usize,
}

/// A cancelled read reports damage too: media players and resumed downloads often stop before the end.
impl Drop for ReaderTask {
    fn drop(&mut self) {
        self.start_report();
    }
}

impl ReaderTask {
    /// Starts a report if the read has found new damage. The report outlives the read.
    fn start_report(&mut self) -> Option<JoinHandle<()>> {
        let ReadContext { metadata, damages, .. } = &self.context;
        let damage_count = damages.count();
        if damage_count == std::mem::replace(&mut self.reported_damages, damage_count) {
            return None;
        }
        Some(Handle::try_current().ok()?.spawn(report(metadata.clone(), damages.clone())))
    }

    async fn run(mut self, sections: SectionStream) {
        let version = self.context.metadata.clone();
        let deletion_guard = keep(version.clone());
        let outcome = tokio::select! {
            biased;
            outcome = self.read_all(sections) => outcome,
            never = deletion_guard => match never {},
        };
        let last_message = match outcome {
            Ok(()) => ReaderMessage::End,
            Err(error) => {
                let error = version.error_for_caller(error).await;
                ReaderMessage::Failed(error.traced(self.context.servers.trace.as_ref()))
            }
        };
        // Sending fails only if the caller has dropped the download.
        self.sink.sender.send(last_message).await.ok();
    }

    async fn read_all(&mut self, mut sections: SectionStream) -> Result<(), Error> {
        while let Some(ReadSection { metadata, mut locations, spans }) = sections.try_next().await?
        {
            self.context.metadata = metadata;
            let result = self.read_spans(&mut locations, spans).await;
            if let Some(reporting) = self.start_report() {
                // The caller already has the data. Wait briefly, because a program that exits after its read would
                // cancel the report.
                tokio::time::timeout(REPORT_WAIT, reporting).await.ok();
            }
            result?;
        }
        Ok(())
    }

    async fn read_spans(
        &mut self,
        locations: &mut ChunkLocations,
        spans: Vec<HashedSpan>,
    ) -> Result<(), Error> {
        // The object may be located again during the read. The addresses of its first state identify the bytes.
        let blobs: Vec<_> =
            locations.object.extents().iter().map(|e| (e.blob, e.length())).collect();
        for HashedSpan { ranges, hash } in spans {
            self.sink.hasher = hash.map(|_| blake3::Hasher::new());
            self.sink.remaining_bytes = ranges.iter().map(|range| range.end - range.start).sum();
            for range in ranges {
                let mut start = 0;
                for (blob, length) in &blobs {
                    let (mut from, to) = (range.start.max(start), range.end.min(start + length));
                    while from < to {
                        from +=
                            self.read_next(locations, from..to, blob.address(from - start)).await?;
                    }
                    start += length;
                }
            }
            self.sink.check_hash(hash, &locations.object)?;
            self.sink.flush().await?;
        }
        Ok(())
    }

    /// Reads the start of a range, whose first byte must have this address. Stops at the end of the metachunk, or
    /// earlier if the metachunk was re-encoded. Returns the number of bytes read.
    async fn read_next(
        &mut self,
        locations: &mut ChunkLocations,
        range: Range<u64>,
        address: u64,
    ) -> Result<u64, Error> {
        self.renew_capabilities(locations).await;
        let piece =
            first_piece(locations.object.extents(), &range, address).ok_or_else(replaced_error)?;
        let remaining_bytes = self.sink.remaining_bytes;
        let reader = MetachunkReader::new(&self.context, locations, piece.extent, piece.metachunk)?;
        if let Err(error) = Box::pin(reader.read(piece.range.clone(), &mut self.sink)).await {
            if first_piece(locations.object.extents(), &range, address)
                .is_none_or(|now| now == piece)
            {
                return Err(error);
            }
            self.context.damages.forget(piece.blob, piece.metachunk);
        }
        Ok(remaining_bytes - self.sink.remaining_bytes)
    }

    /// Locates the version again if its capabilities need renewal. A failure is ignored, because the old capabilities
    /// stay valid for a while.
    async fn renew_capabilities(&self, locations: &mut ChunkLocations) {
        if locations.is_stale()
            && let Ok((object, volumes)) = self.context.metadata.locate().await
        {
            *locations = ChunkLocations::new(object, volumes);
        }
    }
}

/// How long a download runs before it first asks to postpone the deletion of its chunks. A shorter download need not
/// ask: the chunks of a deleted version are kept for longer than this anyway.
const POSTPONE_DELETION_AFTER: Duration = Duration::from_secs(1);

/// Postpones the deletion of the version's chunks for as long as this future runs.
async fn keep(metadata: Arc<dyn ReadMetadata>) -> Infallible {
    let mut next = Some(POSTPONE_DELETION_AFTER);
    while let Some(pause) = next {
        tokio::time::sleep(pause).await;
        next = metadata.postpone_deletion().await;
    }
    std::future::pending().await
}

/// A byte range of one metachunk.
#[derive(Debug, PartialEq, Eq)]
struct MetachunkRange {
    extent: usize,
    metachunk: u32,
    blob: BlobId,
    /// Relative to the start of the metachunk.
    range: Range<u64>,
}

/// The part of a byte range that lies in its first metachunk. `None` unless the first byte has this address.
fn first_piece(extents: &[Extent], range: &Range<u64>, address: u64) -> Option<MetachunkRange> {
    let mut start = 0;
    for (extent, Extent { blob, metachunks, .. }) in extents.iter().enumerate() {
        let has_address = blob.address(range.start - start) == address;
        for (metachunk, locations) in (0u32..).zip(metachunks) {
            let end = start + locations.length;
            if range.start < end {
                let range = range.start - start..range.end.min(end) - start;
                return has_address.then_some(MetachunkRange {
                    extent,
                    metachunk,
                    blob: *blob,
                    range,
                });
            }
            start = end;
        }
    }
    None
}

pub(crate) fn replaced_error() -> Error {
    Error::unavailable("the object was replaced while it was read")
}

/// How long a finished read waits for its damage report. The report continues in the background after that.
pub(crate) const REPORT_WAIT: Duration = Duration::from_secs(3);

/// Maximum number of chunks per report: the server verifies them one by one, within the call's deadline.
pub(crate) const DAMAGES_PER_REPORT: usize = 128;

/// Reports the damaged chunks that the version still references.
async fn report(metadata: Arc<dyn ReadMetadata>, damages: Damages) {
    // Since the read began, chunks may have moved or the version may have been deleted.
    let Ok((object, _)) = metadata.locate().await else { return };
    for batch in damages.defects_in(&object).chunks(DAMAGES_PER_REPORT) {
        if let Err(error) = metadata.report(batch.to_vec()).await {
            tracing::debug!(%error, "cannot report damaged chunks");
            return;
        }
    }
}

/// Hashes and batches the data, and sends it to the caller in order.
pub(crate) struct ReaderSink {
    sender: mpsc::Sender<ReaderMessage>,
    memory: TransferMemory,
    window: TransferWindow,
    batch: Vec<Bytes>,
    batch_bytes: usize,
    hasher: Option<blake3::Hasher>,
    /// The bytes of the current span that are still to be pushed.
    remaining_bytes: u64,
    counters: Arc<Counters>,
}

impl ReaderSink {
    /// Appends the next bytes. The last batch of a span waits for the check of its hash: an HTTP client that has
    /// received the declared length would never see the error.
    pub(crate) async fn push(&mut self, slices: Vec<Bytes>) -> Result<(), Error> {
        for slice in slices {
            if let Some(hasher) = &mut self.hasher {
                hasher.update(&slice);
            }
            self.batch_bytes += slice.len();
            self.remaining_bytes -= slice.len() as u64;
            self.batch.push(slice);
        }
        if self.batch_bytes >= BATCH_BYTES && self.remaining_bytes > 0 {
            self.flush().await
        } else {
            Ok(())
        }
    }

    async fn flush(&mut self) -> Result<(), Error> {
        if self.batch_bytes == 0 {
            return Ok(());
        }
        Counters::add(&self.counters.bytes_read, self.batch_bytes as u64);
        let permit = self.memory.reserve(&self.window, self.batch_bytes).await;
        self.batch_bytes = 0;
        let message = ReaderMessage::Bytes(std::mem::take(&mut self.batch), permit);
        let dropped_error = |_| Error::unavailable("the caller dropped the download");
        self.sender.send(message).await.map_err(dropped_error)
    }

    fn check_hash(&self, expected: Option<Hash>, object: &Object) -> Result<(), Error> {
        let Some(hasher) = &self.hasher else { return Ok(()) };
        let actual = *hasher.finalize().as_bytes();
        if expected.is_some_and(|expected| expected.0 != actual) {
            return Err(hash_mismatch(&object.entry.name));
        }
        Ok(())
    }
}

pub(crate) fn hash_mismatch(object: &ObjectName) -> Error {
    Error::corrupt(format!("the data of {object} does not match its stored hash"))
}
