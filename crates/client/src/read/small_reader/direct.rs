//! The short read: exactly the bytes of a packed content, usually with one request.
//!
//! It sees no check sums of blocks, so its caller must verify the content's hash. It gives up at the
//! first trouble and leaves decoding and damage reports to the ordinary reader.

use super::rows;
use crate::{VolumeRef, servers::ChunkServers};
use bytes::Bytes;
use futures::future::try_join_all;
use layout::Geometry;
use model::{ChunkName, Extent, Method};
use recovery::Loss;
use std::{cmp::Reverse, ops::Range};
use tokio::time::{Instant, timeout};

/// Bytes of one chunk.
struct Piece<'a> {
    volume: &'a VolumeRef,
    chunk: ChunkName,
    range: Range<u64>,
}

/// A range of a pack, if its volumes give it promptly.
pub(super) async fn read(
    servers: &ChunkServers,
    volumes: &[VolumeRef],
    pack: &Extent,
    range: Range<u64>,
) -> Option<Bytes> {
    match pieces(servers, volumes, pack, range)?.as_slice() {
        [only] => only.fetch(servers).await.ok(),
        several => {
            let fetches: Vec<_> = several.iter().map(|piece| piece.fetch(servers)).collect();
            Some(try_join_all(fetches).await.ok()?.concat().into())
        }
    }
}

/// The pieces of a range, unless a chunk is absent or on a volume that is in trouble.
fn pieces<'a>(
    servers: &ChunkServers,
    volumes: &'a [VolumeRef],
    pack: &Extent,
    range: Range<u64>,
) -> Option<Vec<Piece<'a>>> {
    let (health, geometry) = (&servers.health, Geometry::new(pack.method));
    let rank = |volume: &VolumeRef| (health.latency(volume.id).as_millis(), Reverse(volume.score));
    let mut pieces = Vec::new();
    for (number, range) in rows(pack, range) {
        let row = pack.metachunks.get(number as usize)?;
        let sound = |position: usize| {
            let id = (*row.volumes.get(position)?)?;
            let volume = volumes.iter().find(|volume| volume.id == id)?;
            (volume.up && !health.is_shunned(id)).then_some((position, volume))
        };
        let best_copy = || (0..row.volumes.len()).filter_map(sound).min_by_key(|it| rank(it.1));
        for part in geometry.range(row.length, range) {
            let block = part.stripe.block().start;
            for (fragment, within) in part.fragments() {
                let (position, volume) = match pack.method {
                    Method::Copies { .. } => best_copy()?,
                    Method::Erasure { .. } => sound(fragment)?,
                };
                let chunk = pack.chunk_name(number, position as u8)?;
                let range = block + within.start as u64..block + within.end as u64;
                pieces.push(Piece { volume, chunk, range });
            }
        }
    }
    Some(pieces)
}

impl Piece<'_> {
    async fn fetch(&self, servers: &ChunkServers) -> Result<Bytes, Loss> {
        let (health, id, asked) = (&servers.health, self.volume.id, Instant::now());
        health.earn_hedge();
        let patience = health.late_after([id].into_iter());
        let fetched = timeout(patience, servers.fetch(self.volume, &self.chunk, &self.range)).await;
        let fetched = fetched.unwrap_or(Err(Loss::Slow));
        match fetched {
            Ok(_) => health.answered(id, asked.elapsed()),
            // Readers decode around a volume that failed. The budget of hedges bounds that work where
            // all volumes are slow.
            Err(Loss::Slow) if health.take_hedge() => health.failed(id),
            Err(_) => {}
        }
        fetched
    }
}
