//! Streams the blocks of one chunk from its server and verifies each on arrival.

use crate::{
    Error,
    rpc::{
        chunk_servers::{ChunkClient, VolumeRef},
        volume_health::MAX_QUEUE_TIME,
    },
};
use bytes::Bytes;
use http_body_util::BodyExt;
use model::{BlobId, ChunkName, Metachunk, Method};
use std::{ops::Range, pin::pin, sync::Arc, time::Duration};
use stripe::read::{BlockBuffer, ChunkLoss, Fragment, PositionMask, StripeData, StripeReader};
use stripe::{
    BlockSeed, MAX_FOOTER_BYTES, StoredFooter, Stripe, StripeGeometry, StripeRange,
    frame::FrameIndex,
};
use tokio::time::{Instant, timeout};

/// Idle timeout of a chunk read.
const IDLE_TIMEOUT: Duration = Duration::from_secs(5);

/// If the volume's server responds, the timeout is at least this long for each request in the volume's queue, and this
/// multiple of the volume's usual latency.
const TIME_PER_QUEUED_REQUEST: Duration = Duration::from_millis(200);
const LATENCY_FACTOR: u32 = 4;

const CHECK_INTERVAL: Duration = Duration::from_secs(1);

/// A chunk to read from.
#[derive(Debug, Clone)]
pub(crate) struct ChunkSource {
    pub(crate) volume: VolumeRef,
    pub(crate) name: ChunkName,
}

/// One GET of a chunk, with the blocks that were received but not yet consumed.
pub(crate) struct BlockStream {
    servers: Arc<ChunkClient>,
    source: ChunkSource,
    /// The byte range of the chunk that is still to be received.
    remaining: Range<u64>,
    body: Option<transport::Body>,
    blocks: BlockBuffer,
    /// The stripe at which the current GET started.
    first_stripe: u32,
    next_stripe: u32,
    /// One past the last stripe to read.
    end_stripe: u32,
}

impl BlockStream {
    /// Prepares to read the blocks of the stripes `first` to `last`.
    pub(crate) fn new(
        servers: Arc<ChunkClient>,
        source: ChunkSource,
        origin: BlobId,
        first: &Stripe,
        last: &Stripe,
    ) -> Self {
        let seed = BlockSeed::of(&source.name, origin);
        Self {
            servers,
            source,
            remaining: first.block().start..last.block().end,
            body: None,
            blocks: BlockBuffer::new(seed),
            first_stripe: first.number(),
            next_stripe: first.number(),
            end_stripe: last.number() + 1,
        }
    }

    /// Restarts at `stripe`. Returns whether the previous GET had delivered blocks, which makes a retry worthwhile.
    pub(crate) fn reopen(&mut self, stripe: &Stripe) -> bool {
        let first = self.first_stripe == stripe.number();
        self.body = None;
        self.blocks.clear();
        self.first_stripe = stripe.number();
        self.next_stripe = stripe.number();
        self.remaining.start = stripe.block().start;
        !first
    }

    /// Whether the next block belongs to this stripe.
    pub(crate) fn is_at(&self, stripe: u32) -> bool {
        self.next_stripe == stripe && stripe < self.end_stripe
    }

    /// Reads and verifies the next block, which must belong to `stripe`.
    pub(crate) async fn next(&mut self, stripe: &Stripe) -> Result<Fragment, ChunkLoss> {
        let result = self.read_block(stripe).await;
        if result.as_ref().is_err_and(ChunkLoss::is_transient) {
            self.servers.health.record_failure(self.source.volume.id);
        }
        result
    }

    async fn read_block(&mut self, stripe: &Stripe) -> Result<Fragment, ChunkLoss> {
        if self.body.is_none() {
            let sent_at = Instant::now();
            let get = self.servers.get(&self.source.volume, &self.source.name, &self.remaining);
            self.body =
                Some(wait_for_volume(&self.servers, &self.source.volume, pin!(get)).await??);
            self.servers.health.record_latency(self.source.volume.id, sent_at.elapsed());
        }
        while !self.blocks.has_block(stripe) {
            self.receive().await?;
        }
        self.next_stripe += 1;
        self.blocks.take(stripe)
    }

    async fn receive(&mut self) -> Result<(), ChunkLoss> {
        let Some(body) = &mut self.body else { return Err(ChunkLoss::Slow) };
        let frame = wait_for_volume(&self.servers, &self.source.volume, body.frame()).await?;
        let frame = match frame {
            Some(Ok(frame)) => frame,
            Some(Err(error)) => return Err(ChunkLoss::Interrupted(error.to_string())),
            None => return Err(ChunkLoss::Corrupt("the chunk is truncated".to_owned())),
        };
        // Ignore trailers.
        let Ok(data) = frame.into_data() else { return Ok(()) };
        self.remaining.start += data.len() as u64;
        self.blocks.push(data);
        Ok(())
    }
}

/// Reads the index of a compressed metachunk from the footer of one of its chunks.
pub(crate) async fn read_index(
    servers: &ChunkClient,
    ChunkSource { volume, name }: ChunkSource,
    origin: BlobId,
    geometry: StripeGeometry,
    row: &Metachunk,
) -> Result<FrameIndex, ChunkLoss> {
    let start = geometry.body_bytes(row.stored_length());
    let read = async {
        let mut body =
            servers.get(&volume, &name, &(start..start + MAX_FOOTER_BYTES as u64)).await?;
        let mut tail = Vec::new();
        while tail.len() < MAX_FOOTER_BYTES
            && let Some(frame) = body.frame().await
        {
            let frame = frame.map_err(|error| ChunkLoss::Interrupted(error.to_string()))?;
            tail.extend_from_slice(frame.data_ref().map_or(&[], |data| data));
        }
        Ok::<_, ChunkLoss>(tail)
    };
    let tail = wait_for_volume(servers, &volume, Box::pin(read)).await??;
    let corrupt = |error: stripe::FooterError| ChunkLoss::Corrupt(error.to_string());
    let (footer, _) = StoredFooter::parse(&tail).map_err(corrupt)?;
    footer.check_name(&name, origin).map_err(corrupt)?;
    match footer.frames {
        Some(index) if index.length() == row.length && footer.length == row.stored_length() => {
            Ok(index)
        }
        _ => Err(ChunkLoss::Corrupt("its footer has other lengths than the chunk map".to_owned())),
    }
}

/// Waits for the next step of a read. Counts checks rather than seconds, so that a pause of this process blames no volume.
async fn wait_for_volume<T>(
    servers: &ChunkClient,
    volume: &VolumeRef,
    mut step: impl Future<Output = T> + Unpin,
) -> Result<T, ChunkLoss> {
    let idle_timeout = volume.timeout(if volume.remote { IDLE_TIMEOUT * 4 } else { IDLE_TIMEOUT });
    let mut waited = Duration::ZERO;
    let mut queue_time = Duration::ZERO;
    let mut queued = None;
    loop {
        if let Ok(result) = timeout(CHECK_INTERVAL, &mut step).await {
            return Ok(result);
        }
        waited += CHECK_INTERVAL;
        queued.get_or_insert_with(|| servers.health.enqueue(volume.id));
        servers.record_wait(volume, waited);
        queue_time = queue_time
            .max(TIME_PER_QUEUED_REQUEST * servers.health.queue_length(volume.id))
            .max(servers.health.latency(volume.id) * LATENCY_FACTOR)
            .min(MAX_QUEUE_TIME);
        // The response reports the queue of other clients.
        servers.links.probe(&volume.address);
        let may_be_queued =
            waited < queue_time && !servers.links.seems_unreachable(&volume.address);
        if waited >= idle_timeout && !may_be_queued {
            return Err(ChunkLoss::Slow);
        }
    }
}

/// The positions that hold a range of a stripe. Any copy counts as the first position.
pub(crate) fn needed_positions(method: Method, range: &StripeRange) -> PositionMask {
    match method {
        Method::Copies { .. } => 1,
        Method::Erasure { .. } => range.fragments().fold(0, |mask, (j, _)| mask | 1 << j),
    }
}

/// The bytes of a range of the stripe that `reader` has just read.
pub(crate) fn stripe_slices(
    reader: &StripeReader<BlockStream>,
    method: Method,
    range: &StripeRange,
    data: &StripeData,
) -> Result<Vec<Bytes>, Error> {
    let mut slices = Vec::new();
    match (data, method) {
        (StripeData::Direct(copy), Method::Copies { .. }) => {
            reader.fragment(*copy)?.append_range(range.range.clone(), &mut slices);
        }
        (StripeData::Direct(_), Method::Erasure { .. }) => {
            for (j, within) in range.fragments() {
                reader.fragment(j)?.append_range(within, &mut slices);
            }
        }
        (StripeData::Decoded(fragments, _), _) => {
            slices.extend(range.fragments().map(|(j, within)| fragments[j].slice(within)));
        }
    }
    Ok(slices)
}
