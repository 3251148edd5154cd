//! A streaming tar reader. GNU and POSIX extended headers are read up to a size limit, and the holes of sparse
//! files are filled with zeros.

use parking_lot::Mutex;
use std::{
    collections::VecDeque,
    io::{self, Error, ErrorKind},
    ops::Range,
    pin::Pin,
    sync::Arc,
    task::{Context, Poll, ready},
};
use tokio::io::{AsyncRead, AsyncReadExt, ReadBuf};
use tokio_tar::{EntryType, GnuExtSparseHeader, GnuSparseHeader, Header};

/// The alignment of headers and data.
const BLOCK_BYTES: u64 = 512;

/// The maximum size of an extended header.
const MAX_EXTENSION_BYTES: u64 = 1024 * 1024;

/// The maximum number of data regions in a sparse file.
const MAX_REGIONS: u64 = 65_536;

/// The prefixes that archivers put before the names of extended attributes.
const ATTRIBUTES: [&str; 2] = ["SCHILY.xattr.user.", "LIBARCHIVE.xattr.user."];

/// The archive's byte stream.
pub type TarStream = Pin<Box<dyn AsyncRead + Send>>;

/// A file in an archive.
pub struct TarFile {
    /// Its path in the archive.
    pub name: Vec<u8>,
    /// Its size, including holes.
    pub size: u64,
    /// Its user extended attributes, with the prefix removed from their names.
    pub attributes: Vec<(String, String)>,
    /// Its data, or why that cannot be read.
    pub data: Result<TarFileData, &'static str>,
}

/// The archive's input stream.
struct TarInput {
    reader: TarStream,
    /// The bytes remaining in the current part.
    remaining: u64,
    /// The number of the current part. Readers of earlier parts fail.
    part: u64,
}

/// A reader for a range of consecutive bytes of the archive: one header block, or one entry's data.
struct TarPart {
    input: Arc<Mutex<TarInput>>,
    number: u64,
}

impl AsyncRead for TarPart {
    fn poll_read(
        self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buf: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        let mut input = self.input.lock();
        if input.part != self.number {
            return Poll::Ready(Err(Error::other("the archive reader has moved past this file")));
        }
        let max = buf.remaining().min(usize::try_from(input.remaining).unwrap_or(usize::MAX));
        if max > 0 {
            let mut read = ReadBuf::new(buf.initialize_unfilled_to(max));
            ready!(input.reader.as_mut().poll_read(cx, &mut read))?;
            let count = read.filled().len();
            input.remaining -= count as u64;
            buf.advance(count);
        }
        Poll::Ready(Ok(()))
    }
}

/// A file's data: the stored regions, with zeros between them.
pub struct TarFileData {
    part: TarPart,
    offset: u64,
    size: u64,
    /// The stored regions that are not read yet.
    regions: VecDeque<Range<u64>>,
}

impl AsyncRead for TarFileData {
    fn poll_read(
        self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buf: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        let this = self.get_mut();
        let (end, is_hole) = match this.regions.front() {
            Some(region) if region.start <= this.offset => (region.end, false),
            Some(region) => (region.start, true),
            None => (this.size, true),
        };
        let max = buf.remaining().min(usize::try_from(end - this.offset).unwrap_or(usize::MAX));
        let mut read = ReadBuf::new(buf.initialize_unfilled_to(max));
        if is_hole {
            read.initialize_unfilled().fill(0);
            read.advance(max);
        } else {
            ready!(Pin::new(&mut this.part).poll_read(cx, &mut read))?;
        }
        let count = read.filled().len();
        buf.advance(count);
        this.offset += count as u64;
        if !is_hole && this.offset == end {
            this.regions.pop_front();
        }
        Poll::Ready(Ok(()))
    }
}

/// The extended header of the next file.
#[derive(Debug, Default, PartialEq, Eq)]
struct PaxHeader {
    path: Option<String>,
    /// The number of bytes stored in the archive.
    size: Option<u64>,
    attributes: Vec<(String, String)>,
    sparse: Option<SparseInfo>,
}

/// The extended header's fields for a sparse file.
#[derive(Debug, Default, PartialEq, Eq)]
struct SparseInfo {
    name: Option<String>,
    size: u64,
    /// The version of GNU's sparse format, if it is 1.0 or later.
    version: (u64, u64),
    /// The offset and length of each region, in formats before 1.0.
    map: Vec<u64>,
}

impl PaxHeader {
    /// Parses a pax extended header: a sequence of `length key=value` records.
    fn parse(mut bytes: &[u8]) -> io::Result<Self> {
        let invalid = || Error::new(ErrorKind::InvalidData, "invalid extended header");
        let mut extended = Self::default();
        while !bytes.is_empty() {
            let space = bytes.iter().position(|byte| *byte == b' ').ok_or_else(invalid)?;
            let digits = std::str::from_utf8(&bytes[..space]).map_err(|_| invalid())?;
            let length: usize = digits.parse().map_err(|_| invalid())?;
            let record = bytes.get(space + 1..length).ok_or_else(invalid)?;
            bytes = &bytes[length..];
            let record = record.strip_suffix(b"\n").unwrap_or(record);
            // Records that are not UTF-8 are ignored.
            let Ok(record) = std::str::from_utf8(record) else { continue };
            let (key, value) = record.split_once('=').ok_or_else(invalid)?;
            if let Some(key) = key.strip_prefix("GNU.sparse.") {
                extended.sparse.get_or_insert_default().set_field(key, value);
            } else if let Some(key) = ATTRIBUTES.iter().find_map(|prefix| key.strip_prefix(prefix))
            {
                extended.attributes.push((key.to_owned(), value.to_owned()));
            } else if key == "path" {
                extended.path = Some(value.to_owned());
            } else if key == "size" {
                extended.size = Some(value.parse().map_err(|_| invalid())?);
            }
        }
        Ok(extended)
    }
}

impl SparseInfo {
    fn set_field(&mut self, key: &str, value: &str) {
        // An invalid number becomes `u64::MAX`, which fits no file.
        let number = |text: &str| text.parse().unwrap_or(u64::MAX);
        match key {
            "name" => self.name = Some(value.to_owned()),
            "size" | "realsize" => self.size = number(value),
            "major" => self.version.0 = number(value),
            "minor" => self.version.1 = number(value),
            "offset" | "numbytes" => self.map.push(number(value)),
            "map" => {
                self.map = value.split(',').filter(|text| !text.is_empty()).map(number).collect();
            }
            _ => {}
        }
    }
}

/// Validates a sparse map, which has an offset and a length for each data region. The archive stores the regions
/// consecutively and block-aligned, in `stored_bytes` bytes. `None` if the map is inconsistent.
fn regions(map: &[u64], stored_bytes: u64, size: u64) -> Option<VecDeque<Range<u64>>> {
    let (mut regions, mut end, mut bytes) = (VecDeque::new(), 0, 0_u64);
    for pair in map.chunks(2) {
        let &[offset, length] = pair else { return None };
        let region = offset..offset.checked_add(length)?;
        if offset < end || region.end > size || (length > 0 && !bytes.is_multiple_of(BLOCK_BYTES)) {
            return None;
        }
        (end, bytes) = (region.end, bytes + length);
        regions.extend((length > 0).then_some(region));
    }
    (bytes == stored_bytes).then_some(regions)
}

/// Reads the sparse map that precedes a file's data: one number per line, starting with the number of regions. `None`
/// if it is invalid.
async fn read_sparse_map(part: &mut TarPart) -> io::Result<Option<Vec<u64>>> {
    let (mut map, mut regions, mut number) = (Vec::new(), None, 0_u64);
    loop {
        let mut block = [0; BLOCK_BYTES as usize];
        match part.read_exact(&mut block).await {
            Err(error) if error.kind() == ErrorKind::UnexpectedEof => return Ok(None),
            read => read?,
        };
        for byte in block {
            match (byte, regions) {
                (b'0'..=b'9', _) => {
                    number = number.saturating_mul(10).saturating_add(u64::from(byte - b'0'));
                    continue;
                }
                (b'\n', None) if number <= MAX_REGIONS => regions = Some(number),
                (b'\n', Some(_)) => map.push(number),
                _ => return Ok(None),
            }
            number = 0;
            if regions.is_some_and(|regions| map.len() as u64 == 2 * regions) {
                return Ok(Some(map));
            }
        }
    }
}

fn truncated() -> Error {
    Error::new(ErrorKind::UnexpectedEof, "unexpected end of the archive")
}

/// An iterator over an archive's files. Other entries are skipped.
pub struct TarReader {
    input: Arc<Mutex<TarInput>>,
    /// The padding between the current data and the next header.
    padding: u64,
}

impl TarReader {
    /// Starts reading an archive.
    pub fn new(reader: TarStream) -> Self {
        Self { input: Arc::new(Mutex::new(TarInput { reader, remaining: 0, part: 0 })), padding: 0 }
    }

    /// Skips the rest of the current file and returns the next.
    ///
    /// # Errors
    /// The archive is invalid or unreadable.
    pub async fn next(&mut self) -> io::Result<Option<TarFile>> {
        let (mut extended, mut long_name) = (PaxHeader::default(), None::<Vec<u8>>);
        loop {
            self.skip().await?;
            let Some(header) = self.next_header().await? else { return Ok(None) };
            let size = header.raw_entry_size()?;
            match header.entry_type() {
                EntryType::XHeader => {
                    extended = PaxHeader::parse(&self.read_extension(size).await?)?
                }
                EntryType::GNULongName => {
                    let mut name = self.read_extension(size).await?;
                    name.truncate(name.iter().position(|byte| *byte == 0).unwrap_or(name.len()));
                    long_name = Some(name);
                }
                EntryType::GNULongLink | EntryType::XGlobalHeader => drop(self.begin_data(size)),
                kind => {
                    let pax_header = std::mem::take(&mut extended);
                    let name = long_name.take();
                    let name = name.unwrap_or_else(|| header.path_bytes().into_owned());
                    let size = pax_header.size.unwrap_or(size);
                    let is_file = [EntryType::Regular, EntryType::Continuous].contains(&kind);
                    if kind == EntryType::GNUSparse {
                        return self
                            .read_gnu_sparse_file(&header, name, size, pax_header)
                            .await
                            .map(Some);
                    } else if is_file {
                        return self.read_regular_file(name, size, pax_header).await.map(Some);
                    }
                    drop(self.begin_data(size));
                }
            }
        }
    }

    /// Reads an old GNU sparse file, whose map is in its header and in optional extension blocks.
    async fn read_gnu_sparse_file(
        &mut self,
        header: &Header,
        name: Vec<u8>,
        stored_bytes: u64,
        pax_header: PaxHeader,
    ) -> io::Result<TarFile> {
        let mut map = Vec::new();
        let mut add = |regions: &[GnuSparseHeader]| {
            let number = |read: io::Result<u64>| read.unwrap_or(u64::MAX);
            for region in regions.iter().filter(|region| !region.is_empty()) {
                // An oversized map is truncated, and then rejected as incomplete.
                if map.len() as u64 <= 2 * MAX_REGIONS {
                    map.extend([number(region.offset()), number(region.length())]);
                }
            }
        };
        let (mut size, mut has_more) = (u64::MAX, false);
        if let Some(gnu) = header.as_gnu() {
            size = gnu.real_size().unwrap_or(u64::MAX);
            has_more = gnu.is_extended();
            add(&gnu.sparse);
        }
        while has_more {
            let mut extension_block = GnuExtSparseHeader::new();
            *extension_block.as_mut_bytes() = self.next_block().await?.ok_or_else(truncated)?;
            has_more = extension_block.is_extended();
            add(extension_block.sparse());
        }
        let name = pax_header.path.map_or(name, String::into_bytes);
        let part = self.begin_data(stored_bytes);
        Ok(file_with_regions(name, size, pax_header.attributes, (part, stored_bytes), Some(map)))
    }

    /// Reads a regular file, which its extended header may declare as sparse.
    async fn read_regular_file(
        &mut self,
        name: Vec<u8>,
        size: u64,
        pax_header: PaxHeader,
    ) -> io::Result<TarFile> {
        let mut part = self.begin_data(size);
        let PaxHeader { path, attributes, sparse, .. } = pax_header;
        let Some(SparseInfo { name: sparse_name, size: real_size, version, map }) = sparse else {
            let name = path.map_or(name, String::into_bytes);
            return Ok(file_with_regions(
                name,
                size,
                attributes,
                (part, size),
                Some(vec![0, size]),
            ));
        };
        let name = sparse_name.or(path).map_or(name, String::into_bytes);
        let map = match version {
            (0, _) => Some(map),
            (1, 0) => read_sparse_map(&mut part).await?,
            _ => None,
        };
        let stored_bytes = self.input.lock().remaining;
        Ok(file_with_regions(name, real_size, attributes, (part, stored_bytes), map))
    }

    /// Begins a part of the archive.
    fn begin_part(&self, size: u64) -> TarPart {
        let mut input = self.input.lock();
        input.remaining = size;
        input.part += 1;
        TarPart { input: self.input.clone(), number: input.part }
    }

    /// Starts reading the data after a header, and records its padding.
    fn begin_data(&mut self, size: u64) -> TarPart {
        self.padding = (BLOCK_BYTES - size % BLOCK_BYTES) % BLOCK_BYTES;
        self.begin_part(size)
    }

    /// Skips to the next header.
    async fn skip(&mut self) -> io::Result<()> {
        let left = self.input.lock().remaining.saturating_add(std::mem::take(&mut self.padding));
        let skipped = tokio::io::copy(&mut self.begin_part(left), &mut tokio::io::sink()).await?;
        if skipped == left { Ok(()) } else { Err(truncated()) }
    }

    /// The next block; `None` at the end of the archive.
    async fn next_block(&mut self) -> io::Result<Option<[u8; BLOCK_BYTES as usize]>> {
        let (mut part, mut block, mut filled) =
            (self.begin_part(BLOCK_BYTES), [0; BLOCK_BYTES as usize], 0);
        while filled < block.len() {
            match part.read(&mut block[filled..]).await? {
                0 if filled == 0 => return Ok(None),
                0 => return Err(truncated()),
                count => filled += count,
            }
        }
        Ok(Some(block))
    }

    /// The next header; `None` at the end of the archive.
    async fn next_header(&mut self) -> io::Result<Option<Header>> {
        let block = self.next_block().await?.filter(|block| block.iter().any(|byte| *byte != 0));
        let Some(block) = block else { return Ok(None) };
        let mut header = Header::new_old();
        *header.as_mut_bytes() = block;
        // The checksum field itself counts as spaces.
        let checksum_field = 148..156;
        let bytes = block.iter().enumerate();
        let sum = bytes
            .map(|(at, byte)| u32::from(if checksum_field.contains(&at) { b' ' } else { *byte }));
        match header.cksum()? == sum.sum::<u32>() {
            true => Ok(Some(header)),
            false => Err(Error::new(ErrorKind::InvalidData, "invalid header checksum")),
        }
    }

    /// Reads an extension of the next header.
    async fn read_extension(&mut self, size: u64) -> io::Result<Vec<u8>> {
        if size > MAX_EXTENSION_BYTES {
            return Err(Error::new(ErrorKind::InvalidData, "an extended header is too large"));
        }
        let mut bytes = Vec::new();
        self.begin_data(size).read_to_end(&mut bytes).await?;
        Ok(bytes)
    }
}

/// Builds a file of `size` bytes whose stored regions are given by `map`.
fn file_with_regions(
    name: Vec<u8>,
    size: u64,
    attributes: Vec<(String, String)>,
    (part, stored_bytes): (TarPart, u64),
    map: Option<Vec<u64>>,
) -> TarFile {
    let regions = map.and_then(|map| regions(&map, stored_bytes, size));
    let data = regions.map(|regions| TarFileData { part, offset: 0, size, regions });
    let data = data.ok_or("the map of a sparse file does not match its data");
    TarFile { name, size, attributes, data }
}

#[cfg(test)]
mod tests;
