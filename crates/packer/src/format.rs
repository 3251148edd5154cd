#![doc = include_str!("../FORMAT.md")]

use bytes::Bytes;
use model::{
    AccountName, BLOCK_BYTES, ContainerName, Error, ErrorKind, Hash, ObjectName, Subject, Version,
};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

const MAGIC: &[u8; 8] = b"CAIRNPK1";

/// The padding before a content is shorter than this.
const PADDING: &[u8] = &[0; BLOCK_BYTES as usize / 16];

/// Most bytes that a content takes in the directory beside its texts.
pub(crate) const ENTRY_BYTES: u64 = 64;

/// A content in the directory of a pack.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Entry {
    /// The account.
    pub account: AccountName,
    /// The container.
    pub container: ContainerName,
    /// The object.
    pub object: ObjectName,
    /// Its version.
    pub version: Version,
    /// The content's first byte in the pack.
    pub offset: u64,
    /// Bytes of content.
    pub size: u64,
    /// Their BLAKE3.
    pub hash: Hash,
    /// The media type.
    pub media_type: String,
}

#[derive(Default, Serialize, Deserialize)]
struct Directory {
    groups: Vec<(AccountName, ContainerName, String)>,
    rows: Vec<Row>,
}

/// An entry as it is stored.
#[derive(Serialize, Deserialize)]
struct Row {
    group: usize,
    object: ObjectName,
    version: u64,
    offset: u64,
    size: u64,
    hash: [u8; 32],
}

/// The offset of a content of `size` bytes behind contents that end at `end`.
pub(crate) fn next_offset(end: u64, size: u64) -> u64 {
    let gap = end.next_multiple_of(BLOCK_BYTES) - end;
    let skips = gap < size && size <= BLOCK_BYTES && gap < PADDING.len() as u64;
    if skips { end + gap } else { end }
}

/// The bytes of a blob whose parts lie at offsets that [`next_offset`] gave. No part is copied.
pub(crate) fn padded(parts: &[(u64, Bytes)]) -> Vec<Bytes> {
    let (mut pieces, mut end) = (Vec::with_capacity(parts.len()), 0);
    for (offset, bytes) in parts {
        if *offset > end {
            pieces.push(Bytes::from_static(&PADDING[..(offset - end) as usize]));
        }
        pieces.push(bytes.clone());
        end = offset + bytes.len() as u64;
    }
    pieces
}

/// The directory and the tail of a pack.
pub(crate) fn ending(entries: impl IntoIterator<Item = Entry>) -> Result<Bytes, Error> {
    let (mut directory, mut known) = (Directory::default(), BTreeMap::new());
    for Entry { account, container, object, version, offset, size, hash, media_type } in entries {
        let group = *known.entry((account, container, media_type)).or_insert_with_key(|group| {
            directory.groups.push(group.clone());
            directory.groups.len() - 1
        });
        directory.rows.push(Row { group, object, version: version.0, offset, size, hash: hash.0 });
    }
    let mut bytes = postcard::to_stdvec(&directory).map_err(|error| {
        Error::internal(format!("cannot encode the directory of a pack: {error}"))
    })?;
    let (length, crc) = (bytes.len() as u32, crc32fast::hash(&bytes));
    bytes.extend(length.to_le_bytes().iter().chain(&crc.to_le_bytes()).chain(MAGIC));
    Ok(bytes.into())
}

/// The entries of a whole pack. Each lies within the pack; the contents' hashes are not checked.
///
/// # Errors
/// *Corrupt* if the bytes are no pack, or its directory is damaged.
pub fn directory(pack: &[u8]) -> Result<Vec<Entry>, Error> {
    let corrupt = |why| Error::new(ErrorKind::Corrupt, Subject::Chunk, why);
    let (contents, directory) = split(pack)
        .ok_or_else(|| corrupt("the bytes do not end with an intact directory of a pack"))?;
    decode(directory, contents.len() as u64)
        .ok_or_else(|| corrupt("the directory of the pack does not describe its contents"))
}

/// The contents and the directory, if the tail fits them.
fn split(pack: &[u8]) -> Option<(&[u8], &[u8])> {
    let (rest, crc) = pack.strip_suffix(MAGIC)?.split_last_chunk()?;
    let (rest, length) = rest.split_last_chunk()?;
    let parts = rest.split_at(rest.len().checked_sub(u32::from_le_bytes(*length) as usize)?);
    (crc32fast::hash(parts.1) == u32::from_le_bytes(*crc)).then_some(parts)
}

fn decode(directory: &[u8], content_bytes: u64) -> Option<Vec<Entry>> {
    let (Directory { groups, rows }, rest) = postcard::take_from_bytes(directory).ok()?;
    let (mut entries, mut end) = (Vec::with_capacity(rows.len()), 0);
    for Row { group, object, version, offset, size, hash } in rows {
        end = offset.checked_add(size).filter(|_| offset >= end)?;
        let (account, container, media_type) = groups.get(group)?.clone();
        let (version, hash) = (Version(version), Hash(hash));
        entries.push(Entry { account, container, object, version, offset, size, hash, media_type });
    }
    (rest.is_empty() && end == content_bytes).then_some(entries)
}

#[cfg(test)]
mod tests;
