//! Reads a range of one metachunk: runs a [`StripeReader`] over HTTP GETs.

use crate::{
    Error,
    counters::Counters,
    read::{
        blocks::{BlockStream, ChunkSource, needed_positions, read_index, stripe_slices},
        reader::{ChunkLocations, ReadContext, ReaderSink, replaced_error},
    },
    rpc::chunk_servers::{MEMORY_RETRY_DELAY, MEMORY_TIMEOUT, VolumeRef},
};
use bytes::Bytes;
use futures::{StreamExt, stream::FuturesUnordered};
use model::{BlobId, Extent, Metachunk, Method};
use std::ops::Range;
use stripe::frame::{FrameDecoder, FrameError, FrameIndex};
use stripe::read::{
    ChunkLoss, ChunkSources, ChunkStream, Fragment, PositionMask, StripeData, StripeReader, has,
};
use stripe::{Stripe, StripeGeometry, StripeHasher, StripeRange};
use tokio::time::{Instant, sleep};

/// Reads one metachunk, stripe by stripe.
pub(crate) struct MetachunkReader<'a> {
    context: &'a ReadContext,
    locations: &'a mut ChunkLocations,
    extent_index: usize,
    number: u32,
    method: Method,
    origin: BlobId,
    /// The stored length.
    length: u64,
    losses: Vec<(usize, ChunkLoss)>,
    /// Positions whose volume is down, has failed recently, or has a poor link.
    degraded: PositionMask,
    /// The last stripe of the range. Each GET requests the blocks up to this stripe.
    last_stripe: Option<Stripe>,
    /// Whether the chunk locations were already refreshed for the current stripe.
    relocated: bool,
}

impl<'a> MetachunkReader<'a> {
    pub(crate) fn new(
        context: &'a ReadContext,
        locations: &'a mut ChunkLocations,
        extent_index: usize,
        number: u32,
    ) -> Result<Self, Error> {
        let (extent, metachunk) = find_metachunk(locations, extent_index, number)?;
        let (method, origin, length) = (extent.method, extent.origin, metachunk.stored_length());
        let width = method.width();
        if metachunk.volumes.len() != width {
            return Err(Error::corrupt(format!(
                "metachunk {number} has {} positions, but its method {method} needs {width}",
                metachunk.volumes.len()
            )));
        }
        Ok(Self {
            context,
            locations,
            extent_index,
            number,
            method,
            origin,
            length,
            losses: Vec::new(),
            degraded: 0,
            last_stripe: None,
            relocated: false,
        })
    }

    /// Reads a range of the metachunk into the sink.
    pub(crate) async fn read(
        mut self,
        range: Range<u64>,
        sink: &mut ReaderSink,
    ) -> Result<(), Error> {
        self.degraded = self.find_degraded();
        let (range, mut decoder) = match self.frame_index().await? {
            Some(index) => (index.stored_range(&range), Some(FrameDecoder::new(index, range))),
            None => (range, None),
        };
        let volumes = self.metachunk()?.1.volumes.iter().enumerate();
        let absent = volumes.filter(|(_, v)| v.is_none()).fold(0, |mask, (p, _)| mask | 1 << p);
        let mut reader = StripeReader::new(self.method, self.preferred_order(), absent)?;
        let stripe_ranges: Vec<StripeRange> =
            StripeGeometry::new(self.method).range(self.length, range).collect();
        self.last_stripe = stripe_ranges.last().map(|stripe_range| stripe_range.stripe);
        for stripe_range in &stripe_ranges {
            self.relocated = false;
            let began = Instant::now();
            let mut slices = self.read_stripe(&mut reader, stripe_range).await;
            while slices.is_err() && self.lacks_memory() && began.elapsed() < MEMORY_TIMEOUT {
                // A new reader has no open chunks, so the read holds no server's memory while it waits.
                reader = StripeReader::new(self.method, self.preferred_order(), absent)?;
                self.losses.clear();
                sleep(MEMORY_RETRY_DELAY).await;
                slices = self.read_stripe(&mut reader, stripe_range).await;
            }
            let Some(decoder) = &mut decoder else {
                sink.push(slices?).await?;
                continue;
            };
            decoder.push(slices?);
            let new_buffer = |bytes| self.context.memory.unreserved_buffer(bytes);
            while let Some(plain) =
                decoder.next(new_buffer).map_err(|error| self.frame_error(error))?
            {
                sink.push(vec![plain]).await?;
            }
        }
        Ok(())
    }

    fn frame_error(&self, error: FrameError) -> Error {
        Error::corrupt(format!("metachunk {} cannot be read: {error}", self.number))
    }

    /// The index of a compressed metachunk, from its row or else from a footer.
    async fn frame_index(&mut self) -> Result<Option<FrameIndex>, Error> {
        let row = self.metachunk()?.1;
        let in_row = FrameIndex::of_row(self.origin, self.number, row);
        if row.compression.is_none() || matches!(in_row, Ok(Some(_))) {
            return in_row.map_err(|error| self.frame_error(error));
        }
        Box::pin(self.index_from_footers()).await.map(Some)
    }

    /// Asks one chunk after another, without waiting for a slow one.
    async fn index_from_footers(&mut self) -> Result<FrameIndex, Error> {
        let (servers, origin, began) = (&*self.context.servers, self.origin, Instant::now());
        let geometry = StripeGeometry::new(self.method);
        loop {
            let row = self.metachunk()?.1.clone();
            let delay = servers.health.hedge_delay(row.volumes.iter().flatten().copied());
            let mut positions = self.preferred_order();
            positions.sort_by_key(|position| has(self.degraded, *position));
            let sources =
                Vec::from_iter(positions.into_iter().filter_map(|p| Some((p, self.source(p)?))));
            let (mut sources, mut reads) = (sources.into_iter(), FuturesUnordered::new());
            loop {
                if let Some((position, source)) = sources.next() {
                    let row = &row;
                    reads.push(async move {
                        (position, read_index(servers, source, origin, geometry, row).await)
                    });
                }
                tokio::select! {
                    biased;
                    read = reads.next() => match read {
                        Some((_, Ok(index))) => return Ok(index),
                        Some((position, Err(loss))) => self.record_loss(position, loss),
                        None => break,
                    },
                    () = sleep(delay), if sources.len() > 0 => {}
                }
            }
            if self.lacks_memory() && began.elapsed() < MEMORY_TIMEOUT {
                sleep(MEMORY_RETRY_DELAY).await;
            } else if self.relocate().await? == 0 {
                let first = geometry.stripe(self.length, 0).ok_or_else(replaced_error)?;
                return Err(self.unreadable_error(&first));
            }
            self.losses.clear();
        }
    }

    /// Whether a server has refused a chunk because its transfer memory is used up.
    fn lacks_memory(&self) -> bool {
        self.losses.iter().any(|(_, loss)| *loss == ChunkLoss::TooManyTransfers)
    }

    fn metachunk(&self) -> Result<(&Extent, &Metachunk), Error> {
        find_metachunk(self.locations, self.extent_index, self.number)
    }

    /// The chunk at a position, if the chunk map has one.
    fn source(&self, position: usize) -> Option<ChunkSource> {
        let (extent, metachunk) = self.metachunk().ok()?;
        let id = (*metachunk.volumes.get(position)?)?;
        let name = extent.chunk_name(self.number, position as u8)?;
        let unknown = || VolumeRef::unknown(id);
        let volume = self.locations.volumes.get(&id).cloned().unwrap_or_else(unknown);
        Some(ChunkSource { volume, name })
    }

    /// Positions in order of preference: data before parity, then healthy volumes first, by latency and score.
    fn preferred_order(&self) -> Vec<usize> {
        let data = match self.method {
            Method::Copies { .. } => 0,
            Method::Erasure { data, .. } => data.into(),
        };
        let health = &self.context.servers.health;
        let mut order: Vec<usize> = (0..self.method.width()).collect();
        order.sort_by_cached_key(|position| {
            let volume = self.source(*position).map(|s| s.volume);
            let rank = volume.map(|v| {
                let degraded = self.context.servers.is_degraded(&v);
                (degraded, health.latency(v.id).as_millis(), std::cmp::Reverse(v.score))
            });
            (*position >= data, rank.is_none(), rank, *position)
        });
        order
    }

    fn find_degraded(&self) -> PositionMask {
        let is_degraded = |p: &usize| {
            let volume = self.source(*p).map(|s| s.volume);
            volume.is_some_and(|v| self.context.servers.is_degraded(&v))
        };
        (0..self.method.width()).filter(is_degraded).fold(0, |mask, p| mask | 1 << p)
    }

    /// Probes the servers of a slow read, and returns whether a link is known to be poor. Hedges are rationed for the sake
    /// of busy disks. The loss of a host stalls all reads at once, and no ration would suffice.
    fn probe_finds_poor_link(&self) -> bool {
        let links = &self.context.servers.links;
        let mut has_poor_link = false;
        for source in (0..self.method.width()).filter_map(|position| self.source(position)) {
            links.probe(&source.volume.address);
            has_poor_link |= links.is_poor(&source.volume.address);
        }
        has_poor_link
    }

    /// Reads the requested range of a stripe.
    async fn read_stripe(
        &mut self,
        reader: &mut StripeReader<BlockStream>,
        stripe_range: &StripeRange,
    ) -> Result<Vec<Bytes>, Error> {
        let needed = needed_positions(self.method, stripe_range);
        let (context, avoid) = (self.context, self.degraded);
        let delay = context
            .servers
            .health
            .hedge_delay(self.metachunk()?.1.volumes.iter().flatten().copied());
        let (data, slow) =
            reader.read(self, stripe_range.stripe, needed, avoid, move || sleep(delay)).await?;
        context.servers.health.record_step();
        // The fetches from the `slow` positions were cancelled. Try their volumes last for a while.
        for source in
            (0..self.method.width()).filter(|p| has(slow, *p)).filter_map(|p| self.source(p))
        {
            context.servers.health.record_failure(source.volume.id);
        }
        match (&data, self.method) {
            (StripeData::Direct(_), Method::Copies { .. }) => {}
            (StripeData::Direct(_), Method::Erasure { .. }) => {
                self.check_stripe_checksums(&stripe_range.stripe, reader.fragments());
            }
            (StripeData::Decoded(..), _) => Counters::add(&context.counters.stripes_decoded, 1),
        }
        stripe_slices(reader, self.method, stripe_range, &data)
    }

    /// Records damage for fragments whose data is intact but whose stored stripe checksum is wrong: they can be read
    /// directly, but not used for decoding. Checks only if all data fragments are present and their stripe checksums
    /// differ.
    fn check_stripe_checksums(&self, stripe: &Stripe, fragments: &[Option<Fragment>]) {
        let k = self.method.data();
        let data: Vec<_> = fragments.iter().take(k).flatten().collect();
        let checksums_agree = data.windows(2).all(|pair| pair[0].stripe_crc == pair[1].stripe_crc);
        if checksums_agree || data.len() < k {
            return;
        }
        let mut hasher = StripeHasher::new(stripe.fragment_bytes());
        for (j, fragment) in data.iter().enumerate() {
            hasher.push(&fragment.contiguous()[..stripe.fragment(j).len()]);
        }
        let stripe_crc = hasher.finish();
        for (position, fragment) in fragments.iter().enumerate().take(k) {
            let stored = fragment.as_ref().map(|f| f.stripe_crc);
            if let (Some(stored), Some(source)) = (stored, self.source(position))
                && stored != stripe_crc
            {
                let reason = format!(
                    "block {} has the stripe checksum {stored:08x}, but the data has {stripe_crc:08x}",
                    stripe.number()
                );
                self.context.damages.record(
                    source.name,
                    source.volume.id,
                    &ChunkLoss::Corrupt(reason),
                );
            }
        }
    }
}

impl ChunkSources<BlockStream> for MetachunkReader<'_> {
    type Error = Error;

    fn open(&mut self, position: usize, stripe: &Stripe) -> Option<BlockStream> {
        let source = self.source(position)?;
        self.context.servers.health.earn_hedge();
        let last = self.last_stripe.unwrap_or(*stripe);
        Some(BlockStream::new(self.context.servers.clone(), source, self.origin, stripe, &last))
    }

    fn record_loss(&mut self, position: usize, loss: ChunkLoss) {
        if let Some(source) = self.source(position) {
            tracing::debug!(chunk = %source.name, volume = %source.volume.id, %loss, "cannot read a chunk");
            self.context.damages.record(source.name, source.volume.id, &loss);
        }
        self.losses.push((position, loss));
        self.degraded = self.find_degraded();
    }

    fn hedge(&mut self, start: impl FnOnce() -> usize) {
        if self.context.servers.health.take_hedge() || self.probe_finds_poor_link() {
            Counters::add(&self.context.counters.fetches_hedged, start() as u64);
        }
    }

    /// Refreshes the chunk locations at most once per stripe. Fails if the metachunk is no longer at its index.
    async fn relocate(&mut self) -> Result<PositionMask, Error> {
        if std::mem::replace(&mut self.relocated, true) {
            return Ok(0);
        }
        let before: Vec<_> = (0..self.method.width()).map(|p| self.source(p)).collect();
        // If the capabilities were stale, the servers may have rejected them, so all positions are worth retrying.
        let stale = self.locations.is_stale();
        let (object, volumes) = self.context.metadata.locate().await?;
        *self.locations = ChunkLocations::new(object, volumes);
        let (extent, metachunk) = self.metachunk()?;
        if extent.origin != self.origin
            || extent.method != self.method
            || metachunk.stored_length() != self.length
        {
            return Err(replaced_error());
        }
        let location = |s: &ChunkSource| (s.name, s.volume.id, s.volume.address.clone());
        let is_worth_retrying = |p: &usize| {
            let current = self.source(*p);
            current.is_some()
                && (stale || current.as_ref().map(location) != before[*p].as_ref().map(location))
        };
        Ok((0..self.method.width()).filter(is_worth_retrying).fold(0, |mask, p| mask | 1 << p))
    }

    fn unreadable_error(&self, stripe: &Stripe) -> Error {
        let timed_out_in_queue = |(position, loss): &(usize, ChunkLoss)| {
            matches!(loss, ChunkLoss::Slow)
                && self
                    .source(*position)
                    .is_some_and(|s| self.context.servers.is_overloaded(&s.volume))
        };
        if self.lacks_memory() || self.losses.iter().any(timed_out_in_queue) {
            return model::rejection::disks_overloaded().into();
        }
        let reasons: Vec<_> = self
            .losses
            .iter()
            .map(|(position, loss)| match self.source(*position) {
                Some(s) => format!("position {position} on volume {}: {loss}", s.volume.id),
                None => format!("position {position}: {loss}"),
            })
            .collect();
        let advice = self.losses.iter().find_map(|(position, loss)| {
            let volume = self.source(*position)?.volume;
            if !volume.up || !loss.is_transient() {
                return None;
            }
            self.context.servers.advice_if_unreachable(&volume.address, loss.connection_fault())
        });
        let message = format!(
            "stripe {} of metachunk {} cannot be read: fewer than {} intact fragments remain; {}",
            stripe.number(),
            self.number,
            self.method.data(),
            reasons.join("; ")
        );
        if self.losses.iter().any(|(_, loss)| loss.is_transient()) {
            Error::unavailable(message).with_unreachable_server(advice)
        } else {
            Error::corrupt(message)
        }
    }
}

impl ChunkStream for BlockStream {
    fn is_at(&self, stripe: u32) -> bool {
        BlockStream::is_at(self, stripe)
    }

    /// Reconnects once if the stream breaks after it has delivered blocks: servers close the connection of a reader
    /// that pauses for long.
    async fn read(&mut self, stripe: &Stripe) -> Result<Fragment, ChunkLoss> {
        let mut result = self.next(stripe).await;
        if matches!(result, Err(ChunkLoss::Interrupted(_))) && self.reopen(stripe) {
            result = self.next(stripe).await;
        }
        result
    }
}

fn find_metachunk(
    locations: &ChunkLocations,
    extent_index: usize,
    number: u32,
) -> Result<(&Extent, &Metachunk), Error> {
    let extent = locations.object.extents().get(extent_index);
    let metachunk =
        extent.and_then(|extent| Some((extent, extent.metachunks.get(number as usize)?)));
    metachunk.ok_or_else(replaced_error)
}
