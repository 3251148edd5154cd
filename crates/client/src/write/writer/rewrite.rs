//! Writes a metachunk again that has ended below its quorum.
//!
//! An upload keeps only a few stripes in memory, so the data is read back from the chunks that were stored. The new
//! chunks get a placement and a write ID of their own, as those of a new upload would.

use super::{DataWriter, OpenMetachunk};
use crate::{
    Error,
    memory::TransferWindow,
    read::blocks::{BlockStream, ChunkSource, needed_positions, stripe_slices},
    rpc::chunk_servers::ChunkClient,
    write::{
        encoder::{Batch, BatchLayout},
        metachunk::MetachunkPlacement,
    },
};
use bytes::Bytes;
use model::{ChunkName, Metachunk, Method};
use std::{sync::Arc, time::Duration};
use stripe::{
    Stripe, StripeGeometry, StripeRange,
    read::{ChunkLoss, ChunkSources, StripeReader},
};

const MAX_ATTEMPTS: usize = 3;

/// The number of stripes that a rewrite keeps in memory.
const STRIPES_IN_FLIGHT: u32 = 2;

/// After this long, a read also tries another chunk, if there is one.
const HEDGE_DELAY: Duration = Duration::from_secs(2);

/// The stored chunks of a metachunk.
struct StoredChunks {
    servers: Arc<ChunkClient>,
    /// By position.
    chunks: Vec<Option<ChunkSource>>,
    stripes: Vec<StripeRange>,
    losses: Vec<String>,
}

impl DataWriter {
    /// Returns the new metachunk, which has a quorum. The chunks of `stored` are deleted after the commit, or by the garbage
    /// collection if this client may not delete them.
    pub(super) async fn rewrite(
        &mut self,
        old: OpenMetachunk,
        stored: &Metachunk,
    ) -> Result<Metachunk, Error> {
        tracing::debug!(metachunk = old.number, "writing a metachunk again on other volumes");
        let mut source = self.stored_chunks(&old, stored);
        for _ in 0..MAX_ATTEMPTS {
            let placed = match self.placer.place(1, self.recently_failed_volumes()).await {
                Err(Error::Unavailable(_)) => break,
                placed => placed?,
            };
            let Some(placement) = placed.into_iter().next() else { break };
            let mut new = self.copy_metachunk(&old, &mut source, placement).await?;
            let outcome = new.writer.wait().await?;
            self.record_failures(outcome.failures);
            let metachunk = new.stored_on(outcome.volumes);
            if metachunk.durable() >= self.context.quorum {
                self.disown(source);
                return Ok(metachunk);
            }
            self.disown(self.stored_chunks(&new, &metachunk));
        }
        let error = Error::BelowQuorum {
            metachunk: old.number,
            durable: stored.durable(),
            needed: self.context.quorum,
            failures: std::mem::take(&mut self.written.failures),
        };
        let servers = &self.context.servers;
        Err(servers.with_network_advice(error).traced(servers.trace.as_ref()))
    }

    fn stored_chunks(&self, written: &OpenMetachunk, stored: &Metachunk) -> StoredChunks {
        let MetachunkPlacement { write_id, volumes, spares } = &written.placement;
        let chunks = (0..).zip(&stored.volumes).map(|(position, id)| {
            let volume =
                volumes.iter().flatten().chain(spares).find(|volume| Some(volume.id) == *id)?;
            let name = ChunkName {
                blob: self.context.blob,
                metachunk: written.number,
                position,
                write: *write_id,
            };
            Some(ChunkSource { volume: volume.clone(), name })
        });
        let geometry = StripeGeometry::new(self.spec.policy.method);
        StoredChunks {
            servers: self.context.servers.clone(),
            chunks: chunks.collect(),
            stripes: geometry.range(written.sent_bytes, 0..written.sent_bytes).collect(),
            losses: Vec::new(),
        }
    }

    fn disown(&self, stored: StoredChunks) {
        let chunks = stored.chunks.into_iter().flatten();
        self.context.orphans.mark_unreferenced(chunks.map(|chunk| (chunk.volume, chunk.name)));
    }

    /// Reads every stripe from `source` and queues it for the new volumes.
    async fn copy_metachunk(
        &mut self,
        old: &OpenMetachunk,
        source: &mut StoredChunks,
        placement: MetachunkPlacement,
    ) -> Result<OpenMetachunk, Error> {
        let method = self.spec.policy.method;
        let positions = source.chunks.iter().enumerate();
        let absent =
            positions.filter(|(_, chunk)| chunk.is_none()).fold(0, |mask, (p, _)| mask | 1 << p);
        let mut reader = StripeReader::new(method, (0..method.width()).collect(), absent)?;
        // The upload's own window may hold a stripe that is half filled.
        let window = TransferWindow::new(STRIPES_IN_FLIGHT);
        let layout = BatchLayout::new(method, 1);
        let mut new = self.open_at(old.number, placement);
        for range in source.stripes.clone() {
            let buffer = self.memory.buffer(&window, layout.buffer_bytes()).await;
            let mut batch = Batch::new(buffer, layout, new.checksums.blocks);
            for slice in source.read(&mut reader, method, &range).await? {
                batch.append(&slice);
            }
            self.encoder.encode_stored(&mut batch)?;
            let sealed = batch.seal(&mut new.checksums);
            new.push(sealed.blocks, sealed.encoded_bytes);
        }
        if new.sent_bytes != old.sent_bytes
            || new.checksums.stripes.finish() != old.checksums.stripes.finish()
        {
            let message = format!(
                "the chunks of metachunk {} differ from the data that was sent",
                old.number
            );
            return Err(Error::corrupt(message));
        }
        new.content = old.content;
        new.frames = old.frames.clone();
        self.send_footers(&new);
        Ok(new)
    }
}

impl StoredChunks {
    /// Returns the data of a stripe.
    async fn read(
        &mut self,
        reader: &mut StripeReader<BlockStream>,
        method: Method,
        range: &StripeRange,
    ) -> Result<Vec<Bytes>, Error> {
        let timer = || tokio::time::sleep(HEDGE_DELAY);
        let (data, _) =
            reader.read(self, range.stripe, needed_positions(method, range), 0, timer).await?;
        stripe_slices(reader, method, range, &data)
    }
}

impl ChunkSources<BlockStream> for StoredChunks {
    type Error = Error;

    fn open(&mut self, position: usize, stripe: &Stripe) -> Option<BlockStream> {
        let source = self.chunks.get(position)?.clone()?;
        let origin = source.name.blob;
        Some(BlockStream::new(
            self.servers.clone(),
            source,
            origin,
            stripe,
            &self.stripes.last()?.stripe,
        ))
    }

    fn record_loss(&mut self, position: usize, loss: ChunkLoss) {
        self.losses.push(format!("position {position}: {loss}"));
    }

    fn unreadable_error(&self, _: &Stripe) -> Error {
        let losses = self.losses.join("; ");
        Error::unavailable(format!(
            "the upload lost volumes, and cannot read its data from the others: {losses}"
        ))
    }
}
