//! Compression: the frames that a metachunk's data is cut into, and their index.

mod codec;
mod decoder;

pub use codec::looks_compressible;
pub use decoder::FrameDecoder;

use bytes::Bytes;
use crc32fast::Hasher;
use model::{BLOCK_BYTES, BlobId, Compression, MAX_CHUNK_BLOCKS, MAX_WIDTH, Metachunk};
use std::ops::Range;

/// The most frames of a metachunk. Their index must fit into a footer.
pub const MAX_FRAMES: usize = MAX_CHUNK_BLOCKS as usize;

/// Why stored frames cannot be read.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum FrameError {
    /// The index is malformed, or belongs to other data.
    #[error("the index of its compressed frames is not valid")]
    Index,
    /// A frame does not yield the bytes that were compressed.
    #[error("its compressed frame {number} is not valid")]
    Frame {
        /// The frame's number in the metachunk.
        number: u32,
    },
}

/// The stored length of each frame of a metachunk. A writer adds the frames one by one.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct FrameIndex {
    origin: BlobId,
    metachunk: u32,
    /// The size of a frame in blocks of 64 KiB, which is also the unit of `entries` in bytes.
    blocks: u8,
    /// The plain bytes of all frames.
    length: u64,
    /// 0 for a frame that is stored as it is.
    entries: Vec<u16>,
}

/// Where a frame is in the plain and in the stored data of its metachunk.
#[derive(Debug, Clone, PartialEq, Eq)]
struct Frame {
    number: u32,
    plain: Range<u64>,
    stored: Range<u64>,
    is_compressed: bool,
}

impl Frame {
    /// The part of a range that lies in this frame, relative to the frame.
    fn overlap(&self, range: &Range<u64>) -> Range<u64> {
        let within =
            |offset: u64| offset.clamp(self.plain.start, self.plain.end) - self.plain.start;
        within(range.start)..within(range.end)
    }

    /// The stored bytes that the frame's part of a range needs.
    fn stored_for(&self, range: &Range<u64>) -> Range<u64> {
        if self.is_compressed {
            return self.stored.clone();
        }
        let overlap = self.overlap(range);
        self.stored.start + overlap.start..self.stored.start + overlap.end
    }
}

impl FrameIndex {
    /// An index without frames, for frames of 1 to 32 `blocks` of 64 KiB.
    pub fn new(origin: BlobId, metachunk: u32, blocks: u8) -> Self {
        Self { origin, metachunk, blocks, length: 0, entries: Vec::new() }
    }

    /// The plain bytes of all frames.
    pub fn length(&self) -> u64 {
        self.length
    }

    /// The bytes that the frames take as they are stored.
    pub fn stored_length(&self) -> u64 {
        self.frames().last().map_or(0, |frame| frame.stored.end)
    }

    /// The size of a frame in blocks of 64 KiB.
    pub fn frame_blocks(&self) -> usize {
        self.blocks.into()
    }

    /// Whether any frame is compressed. Otherwise the index is not stored.
    pub fn is_compressed(&self) -> bool {
        self.entries.iter().any(|entry| *entry > 0)
    }

    fn frame_bytes(&self) -> u64 {
        u64::from(self.blocks) * BLOCK_BYTES
    }

    /// Adds frames that are stored as they are. Only the last frame of a metachunk may be short.
    pub fn push_raw(&mut self, bytes: u64) {
        self.length += bytes;
        self.entries.resize(self.length.div_ceil(self.frame_bytes()) as usize, 0);
    }

    /// Adds one frame, and returns its stored bytes if compression saves an eighth of them. With `verifies`, those are
    /// decoded and compared first.
    pub fn push(&mut self, pieces: &[Bytes], verifies: bool) -> Result<Option<Bytes>, FrameError> {
        let (number, unit) = (self.entries.len(), self.frame_blocks());
        let bytes: usize = pieces.iter().map(Bytes::len).sum();
        // The first compressed frame must also pay for the index in every footer.
        let index_bytes = if self.is_compressed() { 0 } else { MAX_WIDTH * (16 + 2 * number) };
        let limit = bytes.saturating_sub(index_bytes.max(bytes.div_ceil(8))) / unit * unit;
        let seed = self.seed(number as u32);
        let mut stored = None;
        if looks_compressible(pieces) {
            stored = codec::compress(pieces, seed.clone(), limit, unit);
        }
        if let Some(stored) = &stored
            && verifies
            && !codec::decodes_to(stored, seed, pieces)
        {
            return Err(FrameError::Frame { number: number as u32 });
        }
        self.length += bytes as u64;
        self.entries.push(stored.as_ref().map_or(0, |stored| (stored.len() / unit) as u16));
        Ok(stored)
    }

    /// The start of the checksum of a frame, which ties the frame to its place.
    fn seed(&self, frame: u32) -> Hasher {
        let mut hasher = Hasher::new();
        hasher.update(self.origin.as_bytes());
        hasher.update(&self.metachunk.to_le_bytes());
        hasher.update(&frame.to_le_bytes());
        hasher
    }

    fn checksum(&self, encoded: &[u8]) -> [u8; 4] {
        let mut hasher = self.seed(u32::MAX);
        hasher.update(&self.length.to_le_bytes());
        hasher.update(encoded);
        hasher.finalize().to_le_bytes()
    }

    /// The index as footers and chunk maps hold it.
    pub fn encode(&self) -> Vec<u8> {
        let mut bytes = vec![self.blocks];
        bytes.extend(self.entries.iter().flat_map(|entry| entry.to_le_bytes()));
        bytes.extend(self.checksum(&bytes));
        bytes
    }

    /// Parses the index of a metachunk with these plain and stored lengths.
    pub fn parse(
        bytes: &[u8],
        origin: BlobId,
        metachunk: u32,
        length: u64,
        stored: u64,
    ) -> Result<Self, FrameError> {
        let (body, checksum) = bytes.split_last_chunk::<4>().ok_or(FrameError::Index)?;
        let (&blocks, entries) = body.split_first().ok_or(FrameError::Index)?;
        let (entries, []) = entries.as_chunks::<2>() else { return Err(FrameError::Index) };
        if !(1..=MAX_WIDTH).contains(&blocks.into()) || entries.len() > MAX_FRAMES {
            return Err(FrameError::Index);
        }
        let entries = entries.iter().copied().map(u16::from_le_bytes).collect();
        let index = Self { origin, metachunk, blocks, length, entries };
        let is_valid = index.checksum(body) == *checksum
            && index.entries.len() as u64 == length.div_ceil(index.frame_bytes())
            && index.is_compressed()
            && index.stored_length() == stored;
        if is_valid { Ok(index) } else { Err(FrameError::Index) }
    }

    /// The index in a row of a chunk map. `None` if the row is not compressed, or leaves the index to the footers.
    pub fn of_row(
        origin: BlobId,
        number: u32,
        row: &Metachunk,
    ) -> Result<Option<Self>, FrameError> {
        match &row.compression {
            Some(Compression { stored, index }) if !index.is_empty() => {
                Self::parse(index, origin, number, row.length, *stored).map(Some)
            }
            _ => Ok(None),
        }
    }

    /// What the metachunk's row records. The rows of packs, and the first row of other short blobs, have the index.
    pub fn for_row(&self) -> Option<Compression> {
        if !self.is_compressed() {
            return None;
        }
        let index = self.encode();
        let is_short = self.metachunk == 0 && index.len() <= Compression::MAX_INDEX_BYTES;
        let index = if is_short || self.origin.is_pack() { index } else { Vec::new() };
        Some(Compression { stored: self.stored_length(), index })
    }

    fn frames(&self) -> impl Iterator<Item = Frame> {
        let mut stored_end = 0;
        (0u32..).zip(&self.entries).map(move |(number, &entry)| {
            let start = u64::from(number) * self.frame_bytes();
            let plain = start..self.length.min(start + self.frame_bytes());
            let stored_start = stored_end;
            stored_end += match entry {
                0 => plain.end - plain.start,
                units => u64::from(units) * u64::from(self.blocks),
            };
            Frame { number, plain, stored: stored_start..stored_end, is_compressed: entry > 0 }
        })
    }

    fn frames_in(&self, range: &Range<u64>) -> impl Iterator<Item = Frame> {
        self.frames().filter(|frame| !frame.overlap(range).is_empty())
    }

    /// The stored bytes that a read of a range of the plain data needs.
    pub fn stored_range(&self, range: &Range<u64>) -> Range<u64> {
        let parts = self.frames_in(range).map(|frame| frame.stored_for(range));
        parts.reduce(|first, last| first.start..last.end).unwrap_or(0..0)
    }
}

/// The stored bytes of a metachunk that a range of its plain data needs: all of them, if its row lacks the index.
pub fn stored_range(origin: BlobId, number: u32, row: &Metachunk, range: Range<u64>) -> Range<u64> {
    if row.compression.is_none() || range.start >= range.end.min(row.length) {
        return range;
    }
    match FrameIndex::of_row(origin, number, row) {
        Ok(Some(index)) => index.stored_range(&range),
        Ok(None) | Err(_) => 0..row.stored_length(),
    }
}
