//! The bytes of a snapshot file.
//!
//! A file is one *section*: the magic `CAIRNSP1`, a length-prefixed header (openraft's metadata of the
//! snapshot), then blocks of key-value pairs, then an empty block and the BLAKE3 of all before
//! it. A block is its length (u32 LE), the CRC-32 of its bytes (u32 LE), and pairs, each as two
//! length-prefixed (u32 LE) byte strings.
//!
//! With the magic `CAIRNSP2`, the bytes of each block but the empty one are the length of its pairs
//! (u32 LE) and the pairs in LZ4's block format.
//!
//! `CAIRNSP3` is like `CAIRNSP2`, but its header ends with a [`BaseInfo`], and a value of length 2^32 - 1 removes its
//! key. The *base* follows this section, in the same file or in another: more such sections, each padded to 4 KiB, to
//! be applied in order. The header of each describes the base before it, so that none can be missing or foreign.

use super::Meta;
use disk::File;
use kvstore::{Change, Pair};
use serde::{Deserialize, Serialize};
use std::io::{self, IoSlice};

/// The sections of a base start at multiples of this, so that a torn append cannot damage the section before it.
const ALIGN_BYTES: u64 = 4096;

/// The length that stands for a removed value.
const REMOVED: u32 = u32::MAX;

/// A block is written once it has this many bytes.
const BLOCK_BYTES: usize = 256 * 1024;

/// Largest block or header. A larger one means that this is not a snapshot file.
const MAX_BLOCK_BYTES: usize = 64 * 1024 * 1024;

/// A callback for each key-value pair of a snapshot.
pub type EachPair<'a> = dyn FnMut(&[u8], &[u8]) -> io::Result<()> + 'a;

/// A callback for each key of a snapshot, with its value unless the key is removed.
pub type EachChange<'a> = dyn FnMut(&[u8], Option<&[u8]>) -> io::Result<()> + 'a;

/// Reads as [`File::read_at`] does.
pub type ReadAt<'a> = dyn Fn(&mut [u8], u64) -> io::Result<usize> + 'a;

/// How far a base reaches, and how it ends. The default describes an empty base.
#[derive(Debug, Clone, Copy, Default, Serialize, Deserialize)]
pub struct BaseInfo {
    /// Its length. Later bytes of its file are ignored.
    pub bytes: u64,
    /// The hash of its last section.
    pub last_hash: [u8; blake3::OUT_LEN],
    /// The length of its first section, the full copy.
    pub full_bytes: u64,
    /// Its length when all of it was last verified.
    pub scrubbed_bytes: u64,
}

/// The versions of the format.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum SnapshotFormat {
    /// `CAIRNSP1`. It is only read, from older stores.
    Plain,
    /// `CAIRNSP2`.
    Compressed,
    /// `CAIRNSP3`.
    Incremental,
}

impl SnapshotFormat {
    fn magic(self) -> &'static [u8; 8] {
        match self {
            Self::Plain => b"CAIRNSP1",
            Self::Compressed => b"CAIRNSP2",
            Self::Incremental => b"CAIRNSP3",
        }
    }
}

/// Adapts a store's pairs for a [`SnapshotEncoder`].
pub fn as_changes(
    pairs: impl Iterator<Item = Result<Pair, kvstore::Error>>,
) -> impl Iterator<Item = io::Result<Change>> {
    pairs.map(|pair| pair.map(|(key, value)| (key, Some(value))).map_err(io::Error::other)).fuse()
}

/// Pads a section of a base that ends at `end`. Returns the new end.
pub fn pad(file: &dyn File, end: u64) -> io::Result<u64> {
    let padded = end.next_multiple_of(ALIGN_BYTES);
    if padded > end {
        file.write_all_at(&[IoSlice::new(&vec![0; (padded - end) as usize])], end)?;
    }
    Ok(padded)
}

/// Encodes a section, one block at a time.
pub struct SnapshotEncoder {
    /// The bytes that precede the next block: at first the magic and the header, then none. `None` after the last
    /// block.
    pending: Option<Vec<u8>>,
    hash: blake3::Hasher,
}

impl SnapshotEncoder {
    /// Starts a snapshot that has no base.
    pub fn new(meta: &Meta) -> io::Result<Self> {
        Self::with_header(SnapshotFormat::Compressed, meta)
    }

    /// Starts a section that builds on `base`.
    pub fn incremental(meta: &Meta, base: BaseInfo) -> io::Result<Self> {
        Self::with_header(SnapshotFormat::Incremental, &(meta, base))
    }

    fn with_header(format: SnapshotFormat, header: &impl Serialize) -> io::Result<Self> {
        let header = postcard::to_vec(header).map_err(io::Error::other)?;
        let pending =
            Some([format.magic(), &(header.len() as u32).to_le_bytes()[..], &header].concat());
        Ok(Self { pending, hash: blake3::Hasher::new() })
    }

    /// Writes the whole section at `offset`. Returns its end and its hash.
    pub fn write(
        mut self,
        file: &dyn File,
        mut offset: u64,
        mut changes: impl Iterator<Item = io::Result<Change>>,
    ) -> io::Result<(u64, [u8; blake3::OUT_LEN])> {
        while let Some(bytes) = self.next(&mut changes)? {
            file.write_all_at(&[IoSlice::new(&bytes)], offset)?;
            // Only a hint. Without it, the log's syncs would wait behind the sync of the whole file.
            let _ = file.start_writeback(offset, bytes.len() as u64);
            offset += bytes.len() as u64;
        }
        Ok((offset, self.hash().into()))
    }

    /// The next bytes of the section: one block, with the header before the first and the hash after the last. Every
    /// call must get the same fused iterator.
    pub fn next(
        &mut self,
        changes: &mut dyn Iterator<Item = io::Result<Change>>,
    ) -> io::Result<Option<Vec<u8>>> {
        let Some(mut bytes) = self.pending.take() else { return Ok(None) };
        let pairs = next_pairs(changes)?;
        let is_last = pairs.is_empty();
        let block = if is_last { pairs } else { lz4_flex::block::compress_prepend_size(&pairs) };
        bytes.extend((block.len() as u32).to_le_bytes());
        bytes.extend(crc32fast::hash(&block).to_le_bytes());
        bytes.extend(block);
        self.hash.update(&bytes);
        if is_last {
            bytes.extend(self.hash().as_bytes());
        } else {
            self.pending = Some(Vec::new());
        }
        Ok(Some(bytes))
    }

    /// Whether [`Self::next`] has returned the last bytes.
    pub fn is_complete(&self) -> bool {
        self.pending.is_none()
    }

    /// The snapshot's final hash, once it is complete.
    pub fn hash(&self) -> blake3::Hash {
        self.hash.finalize()
    }
}

/// Encodes the pairs of one block. Empty once `changes` has ended.
fn next_pairs(changes: &mut dyn Iterator<Item = io::Result<Change>>) -> io::Result<Vec<u8>> {
    let mut block = Vec::new();
    while block.len() < BLOCK_BYTES
        && let Some((key, value)) = changes.next().transpose()?
    {
        put_part(&mut block, Some(&key));
        put_part(&mut block, value.as_deref());
    }
    Ok(block)
}

/// Appends a key or a value to a block. `None` stands for a removed value.
fn put_part(block: &mut Vec<u8>, part: Option<&[u8]>) {
    match part {
        Some(bytes) => {
            block.extend((bytes.len() as u32).to_le_bytes());
            block.extend(bytes);
        }
        None => block.extend(REMOVED.to_le_bytes()),
    }
}

pub fn damaged(why: &str) -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, format!("the snapshot is damaged: {why}"))
}

struct SnapshotReader<'a> {
    read_at: &'a ReadAt<'a>,
    offset: u64,
    hash: blake3::Hasher,
}

impl SnapshotReader<'_> {
    fn take(&mut self, len: usize) -> io::Result<Vec<u8>> {
        if len > MAX_BLOCK_BYTES {
            return Err(damaged("a length is out of range"));
        }
        let mut buf = vec![0; len];
        if (self.read_at)(&mut buf, self.offset)? != len {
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

/// The unverified header of a snapshot, which begins with the encoding of its [`Meta`].
pub fn read_header(read_at: &ReadAt<'_>) -> io::Result<Vec<u8>> {
    let mut reader = SnapshotReader { read_at, offset: 0, hash: blake3::Hasher::new() };
    reader.take(SnapshotFormat::Plain.magic().len())?;
    let length = reader.read_u32()? as usize;
    reader.take(length)
}

/// Reads and verifies a whole snapshot, and passes each change to `each`.
pub fn scan(read_at: &ReadAt<'_>, each: &mut EachChange<'_>) -> io::Result<Meta> {
    let mut end = 0;
    let Section { meta, base, .. } = scan_section(read_at, &mut end, each)?;
    scan_base(&|buf, offset| read_at(buf, end + offset), BaseInfo::default(), base, each)?;
    Ok(meta)
}

/// Reads and verifies the sections of a base between the end of `from` and the end of `to`.
pub fn scan_base(
    read_at: &ReadAt<'_>,
    from: BaseInfo,
    to: BaseInfo,
    each: &mut EachChange<'_>,
) -> io::Result<()> {
    let mut offset = from.bytes;
    let mut last_hash = from.last_hash;
    while offset < to.bytes {
        let section = scan_section(read_at, &mut offset, each)?;
        if section.base.last_hash != last_hash {
            return Err(damaged("the sections of its base do not follow each other"));
        }
        offset = offset.next_multiple_of(ALIGN_BYTES);
        last_hash = section.hash.into();
    }
    if last_hash != to.last_hash {
        return Err(damaged("its base belongs to another snapshot"));
    }
    Ok(())
}

/// As [`scan`], for a snapshot without a base that starts at `offset`. Advances `offset` past it, and returns its hash.
pub fn scan_at(
    file: &dyn File,
    offset: &mut u64,
    each: &mut EachPair<'_>,
) -> io::Result<blake3::Hash> {
    let section = scan_section(&|buf, at| file.read_at(buf, at), offset, &mut |key, value| {
        each(key, value.ok_or_else(|| damaged("a key has no value"))?)
    })?;
    match section.format {
        SnapshotFormat::Incremental => Err(damaged("it needs a base")),
        _ => Ok(section.hash),
    }
}

/// A section that passed verification.
pub struct Section {
    pub format: SnapshotFormat,
    meta: Meta,
    pub base: BaseInfo,
    hash: blake3::Hash,
}

/// Reads and verifies the section at `offset`, and advances `offset` past it.
pub fn scan_section(
    read_at: &ReadAt<'_>,
    offset: &mut u64,
    each: &mut EachChange<'_>,
) -> io::Result<Section> {
    let mut reader = SnapshotReader { read_at, offset: *offset, hash: blake3::Hasher::new() };
    let magic = reader.take(SnapshotFormat::Plain.magic().len())?;
    let format = [SnapshotFormat::Plain, SnapshotFormat::Compressed, SnapshotFormat::Incremental]
        .into_iter()
        .find(|format| magic == format.magic());
    let format =
        format.ok_or_else(|| damaged("it does not start with a snapshot's magic number"))?;
    let header_len = reader.read_u32()? as usize;
    let header = reader.take(header_len)?;
    let header = match format {
        SnapshotFormat::Incremental => postcard::from_bytes(&header),
        _ => postcard::from_bytes(&header).map(|meta| (meta, BaseInfo::default())),
    };
    let (meta, base) = header.map_err(|_| damaged("its header is unreadable"))?;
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
            _ => for_each_pair(&decompress(&block)?, each)?,
        }
    }
    let expected = reader.hash.finalize();
    let hash = reader.take(blake3::OUT_LEN)?;
    if hash != expected.as_bytes() {
        return Err(damaged("its hash does not match"));
    }
    *offset = reader.offset;
    Ok(Section { format, meta, base, hash: expected })
}

fn decompress(block: &[u8]) -> io::Result<Vec<u8>> {
    let invalid = || damaged("a block cannot be decompressed");
    let (length, compressed) = lz4_flex::block::uncompressed_size(block).map_err(|_| invalid())?;
    if length > MAX_BLOCK_BYTES {
        return Err(invalid());
    }
    lz4_flex::block::decompress(compressed, length).map_err(|_| invalid())
}

fn for_each_pair(mut block: &[u8], each: &mut EachChange<'_>) -> io::Result<()> {
    while !block.is_empty() {
        let key = take_part(&mut block)?.ok_or_else(|| damaged("a value has no key"))?;
        each(key, take_part(&mut block)?)?;
    }
    Ok(())
}

/// Takes a key or a value from the start of a block. `None` stands for a removed value.
fn take_part<'a>(block: &mut &'a [u8]) -> io::Result<Option<&'a [u8]>> {
    let truncated = || damaged("a key-value pair is truncated");
    let (len, rest) = block.split_first_chunk().ok_or_else(truncated)?;
    *block = rest;
    match u32::from_le_bytes(*len) {
        REMOVED => Ok(None),
        len => block.split_off(..len as usize).map(Some).ok_or_else(truncated),
    }
}
