//! Checks of chunk maps that do not depend on the state.

use crate::{kv::chunks::staged::ChunkMapSummary, machine::validate, reason::Reason};
use model::{BLOCK_BYTES, BlobId, ContainerId, MAX_CHUNK_BLOCKS, Metachunk, Method, VolumeId};

/// A blob must have its container's slot, so that its abort and its commit are routed to the same partition.
pub(crate) fn prepared_for(container: &ContainerId, blob: &BlobId) -> Result<(), Reason> {
    if blob.slot() != container.slot() {
        return Err(Reason::BlobOfOtherContainer { blob: *blob });
    }
    Ok(())
}

/// Checks how stripes are encoded.
pub(super) fn shape(method: Method, chunk_blocks: u32) -> Result<(), Reason> {
    validate::method(method)?;
    if !(1..=MAX_CHUNK_BLOCKS).contains(&chunk_blocks) {
        return Err(Reason::InvalidChunkBlocks { blocks: chunk_blocks });
    }
    Ok(())
}

/// Checks the metachunks of a chunk map. There must be at least one, and each needs a quorum of chunks.
pub(crate) fn chunk_map(
    method: Method,
    chunk_blocks: u32,
    metachunks: &[Metachunk],
) -> Result<ChunkMapSummary, Reason> {
    shape(method, chunk_blocks)?;
    if metachunks.is_empty() {
        return Err(Reason::EmptyChunkMap);
    }
    let mut summary = ChunkMapSummary::EMPTY;
    for (number, locations) in metachunks.iter().enumerate() {
        metachunk(method, chunk_blocks, number, locations)?;
        let durable = locations.durable();
        if durable < method.quorum() {
            return Err(Reason::TooFewDurableChunks { number, durable, method });
        }
        summary.add(locations);
    }
    Ok(summary)
}

/// Checks the length and the volumes of a new metachunk, but not that it has enough chunks. No chunk of a new metachunk
/// can have been rewritten by a repair or a move.
pub(super) fn metachunk(
    method: Method,
    chunk_blocks: u32,
    number: usize,
    metachunk: &Metachunk,
) -> Result<(), Reason> {
    let max = method.data() as u64 * u64::from(chunk_blocks) * BLOCK_BYTES;
    if !(1..=max).contains(&metachunk.length) {
        return Err(Reason::InvalidMetachunkLength { number, length: metachunk.length, max });
    }
    let stored = metachunk.stored_length();
    if !(1..=metachunk.length).contains(&stored) {
        return Err(Reason::InvalidMetachunkLength {
            number,
            length: stored,
            max: metachunk.length,
        });
    }
    if metachunk.volumes.len() != method.width() || !metachunk.rewritten.is_empty() {
        return Err(Reason::InvalidMetachunkWidth {
            number,
            positions: metachunk.volumes.len(),
            method,
        });
    }
    let mut volumes: Vec<VolumeId> = metachunk.volumes.iter().flatten().copied().collect();
    volumes.sort_unstable();
    for pair in volumes.windows(2) {
        if pair[0] == pair[1] {
            return Err(Reason::MetachunkRepeatsVolume { number, volume: pair[0] });
        }
    }
    // Volumes are numbered from 1. In messages, 0 stands for no volume.
    if volumes.contains(&VolumeId(0)) {
        return Err(Reason::MetachunkOnVolumeZero { number });
    }
    Ok(())
}

/// Rejects chunks that garbage collection may already have deleted.
pub(crate) fn above_watermark(summary: &ChunkMapSummary, watermark: u64) -> Result<(), Reason> {
    if summary.oldest_write >= watermark {
        return Ok(());
    }
    let oldest = summary.oldest_write;
    Err(Reason::UploadTooOld { oldest, watermark })
}
