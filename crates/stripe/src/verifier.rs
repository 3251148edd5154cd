//! Verifies a chunk while it streams.

use crate::{
    BLOCK_TAIL_BYTES, BlockError, BlockSeed, FULL_BLOCK_BYTES, FooterError, MAX_CHUNK_BYTES,
    MAX_FOOTER_BYTES, StoredFooter, StripesHash, block::parse_tail,
};
use crc32fast::Hasher;
use model::{BLOCK_BYTES, BlobId, ChunkName};

/// Why a chunk is invalid.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum VerifyError {
    /// A block is invalid.
    #[error(transparent)]
    Block(#[from] BlockError),
    /// The footer is invalid, or belongs to another chunk.
    #[error(transparent)]
    Footer(#[from] FooterError),
    /// The chunk exceeds the maximum length.
    #[error("the chunk has more than {MAX_CHUNK_BYTES} bytes")]
    TooLong,
}

/// A chunk that has passed verification.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct VerifiedChunk {
    pub footer: StoredFooter,
    /// The chunk's length, including the footer.
    pub bytes: u64,
}

/// This many bytes are held back, because they may be the last block's checksums and the footer. The chunk's length is
/// unknown until the end.
const HELD_BYTES: usize = BLOCK_TAIL_BYTES + MAX_FOOTER_BYTES;

/// Verifies a chunk that arrives in arbitrary slices.
#[derive(Debug)]
pub struct ChunkVerifier {
    name: ChunkName,
    origin: BlobId,
    blocks: BlockVerifier,
    held: Vec<u8>,
    total_bytes: u64,
}

#[derive(Debug)]
struct BlockVerifier {
    seed: BlockSeed,
    stripes: StripesHash,
    number: u32,
    /// The bytes of the current block so far.
    bytes: usize,
    /// The checksum of its fragment so far; `None` if fragments are not verified.
    hasher: Option<Hasher>,
    tail: [u8; BLOCK_TAIL_BYTES],
}

impl ChunkVerifier {
    /// A verifier for the chunk with this name, whose data was first written under `origin`.
    pub fn new(name: &ChunkName, origin: BlobId) -> Self {
        let seed = BlockSeed::of(name, origin);
        let blocks = BlockVerifier {
            hasher: Some(seed.start(0)),
            seed,
            stripes: StripesHash::new(),
            number: 0,
            bytes: 0,
            tail: [0; BLOCK_TAIL_BYTES],
        };
        Self { name: *name, origin, blocks, held: Vec::new(), total_bytes: 0 }
    }

    /// A verifier for blocks whose checksums this process has just computed. It verifies everything else.
    pub fn for_own_blocks(name: &ChunkName, origin: BlobId) -> Self {
        let mut verifier = Self::new(name, origin);
        verifier.blocks.hasher = None;
        verifier
    }

    /// The number of bytes pushed so far.
    pub fn bytes(&self) -> u64 {
        self.total_bytes
    }

    /// Adds the next slice, and verifies the blocks that it completes.
    pub fn push(&mut self, bytes: impl AsRef<[u8]>) -> Result<(), VerifyError> {
        let bytes = bytes.as_ref();
        self.total_bytes = self.total_bytes.saturating_add(bytes.len() as u64);
        if self.total_bytes > MAX_CHUNK_BYTES {
            return Err(VerifyError::TooLong);
        }
        let (early, late) = bytes.split_at(bytes.len().saturating_sub(HELD_BYTES));
        // Short slices are collected first, or each would move all held bytes.
        if !early.is_empty() || self.held.len() >= 2 * HELD_BYTES {
            let released = self.held.len() + late.len() - HELD_BYTES;
            self.blocks.push(&self.held[..released])?;
            self.held.drain(..released);
            self.blocks.push(early)?;
        }
        self.held.extend_from_slice(late);
        Ok(())
    }

    /// Verifies the remaining blocks and the footer.
    pub fn finish(mut self) -> Result<VerifiedChunk, VerifyError> {
        let last_bytes = &self.held[self.held.len().saturating_sub(MAX_FOOTER_BYTES)..];
        let (footer, footer_bytes) = StoredFooter::parse(last_bytes)?;
        footer.check_name(&self.name, self.origin)?;
        footer.check_body_bytes(self.total_bytes - footer_bytes as u64)?;
        let body = &self.held[..self.held.len() - footer_bytes];
        let too_short = BlockError::Length { bytes: body.len() };
        let (fragments, tail) = body.split_last_chunk().ok_or(too_short)?;
        self.blocks.push(fragments)?;
        self.blocks.end_block(*tail)?;
        footer.check_stripes(self.blocks.stripes.finish())?;
        Ok(VerifiedChunk { footer, bytes: self.total_bytes })
    }
}

impl BlockVerifier {
    /// Adds bytes of full blocks, or of the last block's fragment.
    fn push(&mut self, mut bytes: &[u8]) -> Result<(), BlockError> {
        const FRAGMENT_BYTES: usize = BLOCK_BYTES as usize;
        while !bytes.is_empty() {
            let end = if self.bytes < FRAGMENT_BYTES { FRAGMENT_BYTES } else { FULL_BLOCK_BYTES };
            let (run, rest) = bytes.split_at(bytes.len().min(end - self.bytes));
            if let Some(at) = self.bytes.checked_sub(FRAGMENT_BYTES) {
                self.tail[at..at + run.len()].copy_from_slice(run);
            } else if let Some(hasher) = &mut self.hasher {
                hasher.update(run);
            }
            self.bytes += run.len();
            if self.bytes == FULL_BLOCK_BYTES {
                self.end_block(self.tail)?;
            }
            bytes = rest;
        }
        Ok(())
    }

    fn end_block(&mut self, tail: [u8; BLOCK_TAIL_BYTES]) -> Result<(), BlockError> {
        let (number, (stored, stripe_crc)) = (self.number, parse_tail(tail));
        if let Some(hasher) = &mut self.hasher {
            let computed = std::mem::replace(hasher, self.seed.start(number + 1)).finalize();
            if stored != computed {
                return Err(BlockError::Checksum { number, stored, computed });
            }
        }
        self.stripes.push(stripe_crc);
        self.number += 1;
        self.bytes = 0;
        Ok(())
    }
}
