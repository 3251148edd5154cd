//! The bytes of a snapshot file.
//!
//! A file is the magic `CAIRNSP1`, a length-prefixed header (openraft's metadata of the
//! snapshot), then blocks of key-value pairs, then an empty block and the BLAKE3 of all before
//! it. A block is its length (u32 LE), the CRC-32 of its bytes (u32 LE), and pairs, each as two
//! length-prefixed (u32 LE) byte strings.
//!
//! With the magic `CAIRNSP2`, the bytes of each block but the empty one are the length of its pairs
//! (u32 LE) and the pairs in LZ4's block format.

use super::Meta;
use disk::File;
use kvstore::Read;
use model::level;
use std::{
    io::{self, IoSlice},
    ops::Bound,
    sync::Arc,
};

/// A block is written once it has this many bytes.
const BLOCK_BYTES: usize = 256 * 1024;

/// Largest block or header. A larger one means that this is not a snapshot file.
const MAX_BLOCK_BYTES: usize = 64 * 1024 * 1024;

/// A callback for each key-value pair of a snapshot.
pub type EachPair<'a> = dyn FnMut(&[u8], &[u8]) -> io::Result<()> + 'a;

/// The versions of the format.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum SnapshotFormat {
    /// `CAIRNSP1`.
    Plain,
    /// `CAIRNSP2`.
    Compressed,
}

impl SnapshotFormat {
    /// The newest format that all replicas of a partition at a feature level can read.
    pub fn at_level(level: u32) -> Self {
        if level >= level::SMALL_OBJECTS { Self::Compressed } else { Self::Plain }
    }

    fn magic(self) -> &'static [u8; 8] {
        match self {
            Self::Plain => b"CAIRNSP1",
            Self::Compressed => b"CAIRNSP2",
        }
    }
}

/// Writes the pairs of a view into an empty file.
pub fn write(
    file: Arc<dyn File>,
    format: SnapshotFormat,
    meta: &Meta,
    view: &dyn Read,
) -> io::Result<()> {
    let (mut encoder, mut offset) = (SnapshotEncoder::new(format, meta)?, 0);
    while let Some(bytes) = encoder.next(view)? {
        file.write_all_at(&[IoSlice::new(&bytes)], offset)?;
        offset += bytes.len() as u64;
    }
    Ok(())
}

/// Encodes a snapshot, one block at a time.
pub struct SnapshotEncoder {
    format: SnapshotFormat,
    /// The bytes before the next block; `None` after the last.
    pending: Option<Vec<u8>>,
    from: Bound<Vec<u8>>,
    hash: blake3::Hasher,
}

impl SnapshotEncoder {
    /// Starts a snapshot with this header.
    pub fn new(format: SnapshotFormat, meta: &Meta) -> io::Result<Self> {
        let header = postcard::to_stdvec(meta).map_err(io::Error::other)?;
        let pending =
            Some([format.magic(), &(header.len() as u32).to_le_bytes()[..], &header].concat());
        Ok(Self { format, pending, from: Bound::Unbounded, hash: blake3::Hasher::new() })
    }

    /// The next bytes. Every call must get the same view.
    pub fn next(&mut self, view: &dyn Read) -> io::Result<Option<Vec<u8>>> {
        let Some(mut bytes) = self.pending.take() else { return Ok(None) };
        let pairs = self.next_pairs(view)?;
        let is_last = pairs.is_empty();
        let block = match self.format {
            SnapshotFormat::Compressed if !is_last => {
                lz4_flex::block::compress_prepend_size(&pairs)
            }
            _ => pairs,
        };
        bytes.extend((block.len() as u32).to_le_bytes());
        bytes.extend(crc32fast::hash(&block).to_le_bytes());
        bytes.extend(block);
        self.hash.update(&bytes);
        match is_last {
            true => bytes.extend(self.hash().as_bytes()),
            false => self.pending = Some(Vec::new()),
        }
        Ok(Some(bytes))
    }

    /// The snapshot's final hash, once it is complete.
    pub fn hash(&self) -> blake3::Hash {
        self.hash.finalize()
    }

    fn next_pairs(&mut self, view: &dyn Read) -> io::Result<Vec<u8>> {
        let (mut block, from) = (Vec::new(), self.from.clone());
        for pair in view.range(from.as_ref().map(Vec::as_slice), Bound::Unbounded, false) {
            let (key, value) = pair.map_err(io::Error::other)?;
            for part in [&key, &value] {
                block.extend_from_slice(&(part.len() as u32).to_le_bytes());
                block.extend_from_slice(part);
            }
            self.from = Bound::Excluded(key);
            if block.len() >= BLOCK_BYTES {
                break;
            }
        }
        Ok(block)
    }
}

pub fn damaged(why: &str) -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, format!("the snapshot is damaged: {why}"))
}

struct SnapshotReader<'a> {
    file: &'a dyn File,
    offset: u64,
    hash: blake3::Hasher,
}

impl SnapshotReader<'_> {
    fn take(&mut self, len: usize) -> io::Result<Vec<u8>> {
        if len > MAX_BLOCK_BYTES {
            return Err(damaged("a length is out of range"));
        }
        let mut buf = vec![0; len];
        if self.file.read_at(&mut buf, self.offset)? != len {
            return Err(damaged("it is truncated"));
        }
        self.offset += len as u64;
        self.hash.update(&buf);
        Ok(buf)
    }

    fn read_u32(&mut self) -> io::Result<u32> {
        let bytes = self.take(4)?;
        Ok(bytes.try_into().map_or(0, u32::from_le_bytes))
    }
}

/// Reads and verifies a whole snapshot, and passes each pair to `each`.
pub fn scan(file: &dyn File, each: &mut EachPair<'_>) -> io::Result<Meta> {
    Ok(scan_at(file, &mut 0, each)?.0)
}

/// As [`scan`], for a snapshot that starts at `offset`. Advances `offset` past it, and also returns its hash.
pub fn scan_at(
    file: &dyn File,
    offset: &mut u64,
    each: &mut EachPair<'_>,
) -> io::Result<(Meta, blake3::Hash)> {
    let mut reader = SnapshotReader { file, offset: *offset, hash: blake3::Hasher::new() };
    let magic = reader.take(SnapshotFormat::Plain.magic().len())?;
    let format = [SnapshotFormat::Plain, SnapshotFormat::Compressed]
        .into_iter()
        .find(|format| magic == format.magic());
    let format =
        format.ok_or_else(|| damaged("it does not start with a snapshot's magic number"))?;
    let header = reader.read_u32()? as usize;
    let header = reader.take(header)?;
    let meta = postcard::from_bytes(&header).map_err(|_| damaged("its header is unreadable"))?;
    loop {
        let len = reader.read_u32()? as usize;
        let crc = reader.read_u32()?;
        let block = reader.take(len)?;
        if crc32fast::hash(&block) != crc {
            return Err(damaged("the checksum of a block does not match"));
        }
        if block.is_empty() {
            break;
        }
        match format {
            SnapshotFormat::Plain => for_each_pair(&block, each)?,
            SnapshotFormat::Compressed => for_each_pair(&decompress(&block)?, each)?,
        }
    }
    let expected = reader.hash.finalize();
    let hash = reader.take(blake3::OUT_LEN)?;
    if hash != expected.as_bytes() {
        return Err(damaged("its hash does not match"));
    }
    *offset = reader.offset;
    Ok((meta, expected))
}

fn decompress(block: &[u8]) -> io::Result<Vec<u8>> {
    let sized = lz4_flex::block::uncompressed_size(block).ok();
    let bounded = sized.filter(|(length, _)| *length <= MAX_BLOCK_BYTES);
    let pairs = bounded.and_then(|(length, bytes)| lz4_flex::block::decompress(bytes, length).ok());
    pairs.ok_or_else(|| damaged("a block cannot be decompressed"))
}

fn for_each_pair(mut block: &[u8], each: &mut EachPair<'_>) -> io::Result<()> {
    let mut part = || -> io::Result<Option<&[u8]>> {
        if block.is_empty() {
            return Ok(None);
        }
        let (len, rest) =
            block.split_first_chunk().ok_or_else(|| damaged("a key-value pair is truncated"))?;
        let len = u32::from_le_bytes(*len) as usize;
        let (bytes, rest) =
            rest.split_at_checked(len).ok_or_else(|| damaged("a key-value pair is truncated"))?;
        block = rest;
        Ok(Some(bytes))
    };
    while let Some(key) = part()? {
        let value = part()?.ok_or_else(|| damaged("a key has no value"))?;
        each(key, value)?;
    }
    Ok(())
}
