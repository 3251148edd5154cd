//! Verifies a chunk while it streams.

use crate::{
    BLOCK_TAIL_BYTES, BlockError, BlockSeed, FULL_BLOCK_BYTES, FooterError, MAX_CHUNK_BYTES,
    MAX_FOOTER_BYTES, StoredFooter, StripesHash, block::parse_tail,
};
use bytes::{Buf, Bytes};
use model::{BlobId, ChunkName};
use std::collections::VecDeque;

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

/// This many bytes are held back, because they may be the last block and the footer. The chunk's length is unknown
/// until the end.
const HELD_BYTES: usize = FULL_BLOCK_BYTES + MAX_FOOTER_BYTES;

/// Verifies a chunk that arrives in arbitrary slices. The slices are held by reference count and hashed in place; at
/// most a block and a footer are held back.
#[derive(Debug)]
pub struct ChunkVerifier {
    name: ChunkName,
    origin: BlobId,
    seed: BlockSeed,
    stripes: StripesHash,
    held: VecDeque<Bytes>,
    held_bytes: usize,
    next_block: u32,
    total_bytes: u64,
    checks_blocks: bool,
}

impl ChunkVerifier {
    /// A verifier for the chunk with this name, whose data was first written under `origin`.
    pub fn new(name: &ChunkName, origin: BlobId) -> Self {
        Self {
            name: *name,
            origin,
            seed: BlockSeed::of(name, origin),
            stripes: StripesHash::new(),
            held: VecDeque::new(),
            held_bytes: 0,
            next_block: 0,
            total_bytes: 0,
            checks_blocks: true,
        }
    }

    /// A verifier for blocks whose checksums this process has just computed. It verifies everything else.
    pub fn for_own_blocks(name: &ChunkName, origin: BlobId) -> Self {
        Self { checks_blocks: false, ..Self::new(name, origin) }
    }

    /// The number of bytes pushed so far.
    pub fn bytes(&self) -> u64 {
        self.total_bytes
    }

    /// Adds the next slice, and verifies the blocks that it completes.
    pub fn push(&mut self, bytes: Bytes) -> Result<(), VerifyError> {
        self.total_bytes = self.total_bytes.saturating_add(bytes.len() as u64);
        if self.total_bytes > MAX_CHUNK_BYTES {
            return Err(VerifyError::TooLong);
        }
        self.held_bytes += bytes.len();
        if !bytes.is_empty() {
            self.held.push_back(bytes);
        }
        // At least the maximum length of a footer follows these bytes, so they are a full block.
        while self.held_bytes >= HELD_BYTES {
            self.check_block(FULL_BLOCK_BYTES)?;
        }
        Ok(())
    }

    /// Verifies the remaining blocks and the footer.
    pub fn finish(mut self) -> Result<VerifiedChunk, VerifyError> {
        let (footer, footer_bytes) = StoredFooter::parse(&self.last_bytes())?;
        footer.check_name(&self.name, self.origin)?;
        footer.check_body_bytes(self.total_bytes - footer_bytes as u64)?;
        let mut remaining = self.held_bytes - footer_bytes;
        while remaining > 0 {
            let block = remaining.min(FULL_BLOCK_BYTES);
            self.check_block(block)?;
            remaining -= block;
        }
        footer.check_stripes(self.stripes.finish())?;
        Ok(VerifiedChunk { footer, bytes: self.total_bytes })
    }

    /// Copies the last bytes, which include the footer, into one buffer.
    fn last_bytes(&self) -> Vec<u8> {
        let mut skip = self.held_bytes.saturating_sub(MAX_FOOTER_BYTES);
        let mut last = Vec::with_capacity(self.held_bytes - skip);
        for slice in &self.held {
            let from = skip.min(slice.len());
            skip -= from;
            last.extend_from_slice(&slice[from..]);
        }
        last
    }

    /// Verifies the next block, which is the first `bytes` of the held data, and releases it.
    fn check_block(&mut self, bytes: usize) -> Result<(), VerifyError> {
        let fragment_bytes = bytes.saturating_sub(BLOCK_TAIL_BYTES);
        if fragment_bytes == 0 {
            return Err(BlockError::Length { bytes }.into());
        }
        let mut hasher = self.checks_blocks.then(|| self.seed.start(self.next_block));
        self.consume(fragment_bytes, |slice| {
            if let Some(hasher) = &mut hasher {
                hasher.update(slice);
            }
        });
        let mut tail = [0; BLOCK_TAIL_BYTES];
        let mut at = 0;
        self.consume(BLOCK_TAIL_BYTES, |slice| {
            tail[at..at + slice.len()].copy_from_slice(slice);
            at += slice.len();
        });
        let (stored, stripe_crc) = parse_tail(tail);
        if let Some(computed) = hasher.map(|hasher| hasher.finalize())
            && stored != computed
        {
            return Err(BlockError::Checksum { number: self.next_block, stored, computed }.into());
        }
        self.stripes.push(stripe_crc);
        self.next_block += 1;
        Ok(())
    }

    /// Removes the first `bytes` of the held data, and passes them to `take` slice by slice. At least that many bytes
    /// must be held.
    fn consume(&mut self, bytes: usize, mut take: impl FnMut(&[u8])) {
        let mut remaining = bytes;
        while remaining > 0 {
            let Some(front) = self.held.front_mut() else { break };
            let run = remaining.min(front.len());
            take(&front[..run]);
            front.advance(run);
            if front.is_empty() {
                self.held.pop_front();
            }
            remaining -= run;
        }
        self.held_bytes -= bytes - remaining;
    }
}
