//! The sources of a rebuild: their footers, and the target's fragment of each stripe.

use super::{
    RebuildSource, RebuildSpec, corrupt,
    source::{SourceStream, footer},
};
use bytes::Bytes;
use model::{Error, Hash, Method};
use std::time::Duration;
use stripe::read::{ChunkLoss, ChunkSources, Fragment, PositionMask, StripeData, StripeReader};
use stripe::{FULL_BLOCK_BYTES, StoredFooter, Stripe, StripeGeometry, fragment_crc};
use tokio::time::{sleep, timeout};
use transport::HttpPool;

/// The delay before a hedged read from one more source.
const HEDGE_DELAY: Duration = Duration::from_secs(1);

/// The largest chunk whose blocks are requested together with its footer.
const MAX_PREFETCH_BYTES: usize = 4 * FULL_BLOCK_BYTES;

/// The sources of one rebuild, their failures, and the number of bytes read from them.
pub(super) struct SourceSet<'a> {
    pool: &'a HttpPool,
    spec: &'a RebuildSpec,
    losses: Vec<(usize, ChunkLoss)>,
    bytes_read: u64,
    /// The position that the footer came from, and all its blocks.
    prefetched: Option<(usize, Bytes)>,
}

impl<'a> SourceSet<'a> {
    pub(super) fn new(pool: &'a HttpPool, spec: &'a RebuildSpec) -> Self {
        Self { pool, spec, losses: Vec::new(), bytes_read: 0, prefetched: None }
    }

    /// Creates the reader and the target's footer. The reader uses a replica of the chunk under an older name only if
    /// `use_replica` is set.
    pub(super) async fn start(
        &mut self,
        use_replica: bool,
    ) -> Result<(StripeReader<SourceStream>, StoredFooter), Error> {
        let spec = self.spec;
        let (method, width) = (spec.method, spec.method.width());
        let target = usize::from(spec.name.position);
        let mut absent = PositionMask::MAX;
        for source in &spec.sources {
            absent &= !(1 << source.name.position);
        }
        let is_replicated = matches!(method, Method::Copies { .. });
        if !use_replica && !is_replicated {
            absent |= 1 << target;
        }
        // Prefer data to parity: with all data fragments, only the target has to be computed.
        let data = if is_replicated { 0 } else { method.data() };
        let rank = |position: usize| {
            let preference =
                spec.sources.iter().position(|s| usize::from(s.name.position) == position);
            (position >= data, preference.is_none(), preference, position)
        };
        let mut order: Vec<usize> = (0..width).collect();
        order.sort_by_key(|position| rank(*position));
        let first = if is_replicated || absent >> target & 1 == 1 {
            order.iter().copied().find(|position| absent >> position & 1 == 0)
        } else {
            Some(target)
        };
        let footer = match self.prefetch(first.unwrap_or(target)).await {
            Some(footer) => footer,
            None => self.footer().await?,
        };
        Ok((StripeReader::new(method, order, absent)?, footer))
    }

    /// Reads a small source in one request, keeps its blocks for the reader, and returns the target's footer. A failure
    /// is not recorded, because separate requests may still read parts of the source.
    async fn prefetch(&mut self, position: usize) -> Option<StoredFooter> {
        let bytes = StripeGeometry::new(self.spec.method).body_bytes(self.spec.length);
        let bytes = usize::try_from(bytes).ok().filter(|bytes| *bytes <= MAX_PREFETCH_BYTES)?;
        let read = footer(self.pool, self.source(position)?, self.spec, bytes);
        let (footer, blocks) = timeout(HEDGE_DELAY, read).await.ok()?.ok()?;
        self.prefetched = (blocks.len() == bytes).then_some((position, blocks));
        Some(self.for_target(footer))
    }

    fn source(&self, position: usize) -> Option<&'a RebuildSource> {
        self.spec.sources.iter().find(|source| usize::from(source.name.position) == position)
    }

    /// The target's footer, derived from the first source that has a valid one.
    async fn footer(&mut self) -> Result<StoredFooter, Error> {
        for source in self.usable() {
            match footer(self.pool, &source, self.spec, 0).await {
                Ok((footer, _)) => return Ok(self.for_target(footer)),
                Err(loss) => self.record_loss(usize::from(source.name.position), loss),
            }
        }
        Err(self.failure("no source has a valid footer"))
    }

    /// The footer whose hash of the stripe checksums matches the stripes that were read: `first`, or that of
    /// another source.
    pub(super) async fn matching_footer(
        &mut self,
        first: StoredFooter,
        stripes: Hash,
    ) -> Result<StoredFooter, Error> {
        if first.stripes_hash == stripes {
            return Ok(first);
        }
        for source in self.usable() {
            if let Ok((footer, _)) = footer(self.pool, &source, self.spec, 0).await
                && footer.stripes_hash == stripes
            {
                return Ok(self.for_target(footer));
            }
        }
        Err(corrupt(self.spec, "no source's footer matches the stripes that were read"))
    }

    fn for_target(&self, footer: StoredFooter) -> StoredFooter {
        StoredFooter { position: self.spec.name.position, ..footer }
    }

    /// Bytes read, and the positions that are missing or damaged.
    pub(super) fn outcome(&self) -> (u64, Vec<u8>) {
        let damaged = |(_, loss): &&(usize, ChunkLoss)| !loss.is_transient();
        let mut lost: Vec<u8> =
            self.losses.iter().filter(damaged).map(|(position, _)| *position as u8).collect();
        lost.sort_unstable();
        lost.dedup();
        (self.bytes_read, lost)
    }

    /// The sources that have not failed yet.
    fn usable(&self) -> Vec<RebuildSource> {
        let is_usable = |s: &&RebuildSource| {
            !self.losses.iter().any(|(position, _)| *position == usize::from(s.name.position))
        };
        self.spec.sources.iter().filter(is_usable).cloned().collect()
    }

    /// The target position's fragment of a stripe, and the stripe's checksum.
    pub(super) async fn fragment(
        &mut self,
        reader: &mut StripeReader<SourceStream>,
        stripe: Stripe,
    ) -> Result<(Bytes, u32), Error> {
        let target = usize::from(self.spec.name.position);
        match reader.read(self, stripe, 1 << target, 0, || sleep(HEDGE_DELAY)).await?.0 {
            StripeData::Direct(copy) => {
                let is_replicated = matches!(self.spec.method, Method::Copies { .. });
                let fragment = reader.fragment(if is_replicated { copy } else { target })?;
                Ok((fragment.contiguous(), fragment.stripe_crc))
            }
            StripeData::Decoded(data, stripe_crc) => {
                Ok((reader.encode(&data, target)?, stripe_crc))
            }
        }
    }

    fn failure(&self, context: &str) -> Error {
        let reasons: Vec<_> = self
            .losses
            .iter()
            .map(|(position, loss)| format!("position {position}: {loss}"))
            .collect();
        let why = format!(
            "{context}: fewer than {} intact fragments remain; {}",
            self.spec.method.data(),
            reasons.join("; ")
        );
        if self.losses.iter().any(|(_, loss)| loss.is_transient()) {
            Error::unavailable(format!("chunk {} cannot be rebuilt now: {why}", self.spec.name))
        } else {
            corrupt(self.spec, why)
        }
    }
}

impl ChunkSources<SourceStream> for SourceSet<'_> {
    type Error = Error;

    fn open(&mut self, position: usize, stripe: &Stripe) -> Option<SourceStream> {
        let (source, first) = (self.source(position)?.clone(), stripe.number());
        let prefetched = self.prefetched.take_if(|(from, _)| *from == position && first == 0);
        let blocks = prefetched.map(|(_, blocks)| blocks);
        Some(SourceStream::new(self.pool, source, self.spec, first, blocks))
    }

    /// Checks a replica's data against the stripe checksum, which the block's own checksum does not cover.
    fn accept(&mut self, fragment: Fragment) -> Result<Fragment, ChunkLoss> {
        if let Method::Copies { .. } = self.spec.method {
            let (stored, computed) = (fragment.stripe_crc, fragment_crc(&fragment.contiguous()));
            if stored != computed {
                return Err(ChunkLoss::Corrupt(format!(
                    "a block has the stripe checksum {stored:08x}, but its data has {computed:08x}"
                )));
            }
        }
        self.bytes_read += fragment.slices.iter().map(|s| s.len() as u64).sum::<u64>();
        Ok(fragment)
    }

    fn record_loss(&mut self, position: usize, loss: ChunkLoss) {
        tracing::debug!(chunk = %self.spec.name, position, %loss, "cannot read a source of a rebuild");
        self.losses.push((position, loss));
    }

    fn unreadable_error(&self, stripe: &Stripe) -> Error {
        self.failure(&format!("stripe {}", stripe.number()))
    }
}
