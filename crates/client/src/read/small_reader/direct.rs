//! The direct read of a packed object: exactly its bytes or their compressed frames, usually with one request.
//!
//! Block checksums are not read, so the caller must verify the object's hash. The read gives up at the first error, and
//! leaves decoding and damage reports to the ordinary reader.

use crate::{
    read::small::metachunk_ranges,
    rpc::chunk_servers::{ChunkClient, VolumeRef},
};
use bytes::Bytes;
use futures::future::try_join_all;
use model::{ChunkName, Extent, Method};
use std::{cmp::Reverse, ops::Range};
use stripe::StripeGeometry;
use stripe::frame::{FrameDecoder, FrameIndex};
use stripe::read::ChunkLoss;
use tokio::time::{Instant, timeout};

/// A byte range of one chunk.
struct DirectRange<'a> {
    volume: &'a VolumeRef,
    chunk: ChunkName,
    range: Range<u64>,
}

/// Reads a range of a pack, with [short reads](transport::SHORT_READ) if `is_short`. Returns `None` if a volume fails or
/// is slow.
pub(super) async fn read(
    servers: &ChunkClient,
    volumes: &[VolumeRef],
    pack: &Extent,
    range: Range<u64>,
    is_short: bool,
) -> Option<Bytes> {
    let mut parts = Vec::new();
    for (number, range) in metachunk_ranges(pack, range) {
        let row = pack.metachunks.get(number as usize)?;
        if row.compression.is_none() {
            parts.extend(
                fetch(servers, pieces(servers, volumes, pack, number, range)?, is_short).await?,
            );
            continue;
        }
        let index = FrameIndex::of_row(pack.origin, number, row).ok()??;
        let pieces = pieces(servers, volumes, pack, number, index.stored_range(&range))?;
        let mut decoder = FrameDecoder::new(index, range);
        decoder.push(fetch(servers, pieces, is_short).await?);
        // The copy keeps no whole frame alive in a cache.
        while let Some(plain) = decoder.next(|bytes| vec![0; bytes]).ok()? {
            parts.push(Bytes::copy_from_slice(&plain));
        }
    }
    if parts.len() == 1 { parts.pop() } else { Some(parts.concat().into()) }
}

async fn fetch(
    servers: &ChunkClient,
    pieces: Vec<DirectRange<'_>>,
    is_short: bool,
) -> Option<Vec<Bytes>> {
    if let [only] = pieces.as_slice() {
        return Some(vec![only.fetch(servers, is_short).await.ok()?]);
    }
    let fetches: Vec<_> = pieces.iter().map(|piece| piece.fetch(servers, is_short)).collect();
    try_join_all(fetches).await.ok()
}

/// Splits a range of a metachunk's stored bytes into chunk ranges. Returns `None` if a chunk is absent, or its volume
/// is degraded.
fn pieces<'a>(
    servers: &ChunkClient,
    volumes: &'a [VolumeRef],
    pack: &Extent,
    number: u32,
    range: Range<u64>,
) -> Option<Vec<DirectRange<'a>>> {
    let (health, geometry) = (&servers.health, StripeGeometry::new(pack.method));
    let rank = |volume: &VolumeRef| (health.latency(volume.id).as_millis(), Reverse(volume.score));
    let metachunk = pack.metachunks.get(number as usize)?;
    let usable_volume = |position: usize| {
        let id = (*metachunk.volumes.get(position)?)?;
        let volume = volumes.iter().find(|volume| volume.id == id)?;
        (!servers.is_degraded(volume)).then_some((position, volume))
    };
    let best_copy =
        || (0..metachunk.volumes.len()).filter_map(usable_volume).min_by_key(|copy| rank(copy.1));
    let mut pieces = Vec::new();
    for stripe_range in geometry.range(metachunk.stored_length(), range) {
        let block = stripe_range.stripe.block().start;
        for (fragment, within) in stripe_range.fragments() {
            let (position, volume) = match pack.method {
                Method::Copies { .. } => best_copy()?,
                Method::Erasure { .. } => usable_volume(fragment)?,
            };
            let chunk = pack.chunk_name(number, position as u8)?;
            let range = block + within.start as u64..block + within.end as u64;
            pieces.push(DirectRange { volume, chunk, range });
        }
    }
    Some(pieces)
}

impl DirectRange<'_> {
    async fn fetch(&self, servers: &ChunkClient, is_short: bool) -> Result<Bytes, ChunkLoss> {
        let (health, id, sent_at) = (&servers.health, self.volume.id, Instant::now());
        health.earn_hedge();
        let hedge_delay = health.hedge_delay([id].into_iter());
        let fetched =
            timeout(hedge_delay, servers.fetch(self.volume, &self.chunk, &self.range, is_short))
                .await;
        let fetched = fetched.unwrap_or(Err(ChunkLoss::Slow));
        match fetched {
            Ok(_) => {
                health.record_latency(id, sent_at.elapsed());
                health.record_step();
            }
            // Mark a slow volume as failed, so that readers decode around it. This spends a hedge token, which bounds
            // the extra decoding when all volumes are slow.
            Err(ChunkLoss::Slow) if health.take_hedge() => health.record_failure(id),
            Err(_) => {}
        }
        fetched
    }
}
