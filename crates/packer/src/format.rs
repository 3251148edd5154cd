#![doc = include_str!("../FORMAT.md")]

use bytes::Bytes;
use model::{
    AccountName, BLOCK_BYTES, ContainerName, Error, ErrorKind, Hash, ObjectName, Subject, Version,
};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

const MAGIC: &[u8; 8] = b"CAIRNPK1";

/// The padding before an object is shorter than this.
const PADDING: &[u8] = &[0; BLOCK_BYTES as usize / 16];

/// Maximum bytes of an object's directory entry, excluding its strings.
pub(crate) const ENTRY_BYTES: u64 = 64;

/// Replaces the media type of an encrypted object.
pub const ENCRYPTED: &str = "\0encrypted";

/// An object in the directory of a pack.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PackEntry {
    pub account: AccountName,
    pub container: ContainerName,
    pub object: ObjectName,
    /// The object's version.
    pub version: Version,
    /// The offset of the object's data in the pack.
    pub offset: u64,
    /// The length of the data.
    pub size: u64,
    /// The BLAKE3 of the data.
    pub hash: Hash,
    /// The media type, or [`ENCRYPTED`].
    pub media_type: String,
}

/// The account, container and media type that entries share.
type Group = (AccountName, ContainerName, String);

#[derive(Default, Serialize, Deserialize)]
struct PackDirectory {
    groups: Vec<Group>,
    /// One entry per object, in the order of their offsets.
    rows: Vec<StoredEntry>,
}

/// An entry as it is stored. `group` indexes the directory's list of (account, container, media type).
#[derive(Serialize, Deserialize)]
struct StoredEntry {
    group: usize,
    object: ObjectName,
    version: u64,
    offset: u64,
    size: u64,
    hash: [u8; 32],
}

/// The offset for an object of `size` bytes, if the previous object ends at `end`. An object that would straddle a
/// block boundary starts at that boundary instead, if it fits in one block and the padding is short.
pub(crate) fn next_offset(end: u64, size: u64) -> u64 {
    let gap = end.next_multiple_of(BLOCK_BYTES) - end;
    let skips = gap < size && size <= BLOCK_BYTES && gap < PADDING.len() as u64;
    if skips { end + gap } else { end }
}

/// The slices of a blob whose parts are at offsets from [`next_offset`], with padding. No part is copied.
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

/// Encodes the directory and the tail of a pack.
pub(crate) fn encode_trailer(entries: impl IntoIterator<Item = PackEntry>) -> Result<Bytes, Error> {
    let mut directory = PackDirectory::default();
    let mut group_numbers: BTreeMap<Group, usize> = BTreeMap::new();
    for PackEntry { account, container, object, version, offset, size, hash, media_type } in entries
    {
        let group = (account, container, media_type);
        let group_number = match group_numbers.get(&group) {
            Some(&number) => number,
            None => {
                let number = directory.groups.len();
                directory.groups.push(group.clone());
                group_numbers.insert(group, number);
                number
            }
        };
        directory.rows.push(StoredEntry {
            group: group_number,
            object,
            version: version.0,
            offset,
            size,
            hash: hash.0,
        });
    }
    let mut bytes = postcard::to_vec(&directory).map_err(|error| {
        Error::internal(format!("cannot encode the directory of a pack: {error}"))
    })?;
    let length = bytes.len() as u32;
    let crc = crc32fast::hash(&bytes);
    bytes.extend_from_slice(&length.to_le_bytes());
    bytes.extend_from_slice(&crc.to_le_bytes());
    bytes.extend_from_slice(MAGIC);
    Ok(bytes.into())
}

/// Parses the directory of a whole pack. Each entry lies within the pack; the objects' hashes are not checked.
///
/// # Errors
/// *Corrupt* if the bytes are not a pack, or its directory is damaged.
pub fn directory(pack: &[u8]) -> Result<Vec<PackEntry>, Error> {
    let corrupt = |why| Error::new(ErrorKind::Corrupt, Subject::Chunk, why);
    let (data, directory) = split(pack)
        .ok_or_else(|| corrupt("the data does not end with an intact pack directory"))?;
    decode(directory, data.len() as u64)
        .ok_or_else(|| corrupt("the pack's directory does not match its data"))
}

/// Splits a pack into data and directory, if the tail is valid.
fn split(pack: &[u8]) -> Option<(&[u8], &[u8])> {
    let (rest, crc) = pack.strip_suffix(MAGIC)?.split_last_chunk()?;
    let (rest, length) = rest.split_last_chunk()?;
    let directory_bytes = u32::from_le_bytes(*length) as usize;
    let data_bytes = rest.len().checked_sub(directory_bytes)?;
    let (data, directory) = rest.split_at(data_bytes);
    let is_intact = crc32fast::hash(directory) == u32::from_le_bytes(*crc);
    is_intact.then_some((data, directory))
}

fn decode(directory: &[u8], data_bytes: u64) -> Option<Vec<PackEntry>> {
    let (PackDirectory { groups, rows: stored_entries }, rest) =
        postcard::take_from_bytes(directory).ok()?;
    let mut entries = Vec::with_capacity(stored_entries.len());
    let mut end = 0;
    for StoredEntry { group, object, version, offset, size, hash } in stored_entries {
        let overlaps_previous = offset < end;
        if overlaps_previous {
            return None;
        }
        end = offset.checked_add(size)?;
        let (account, container, media_type) = groups.get(group)?.clone();
        let (version, hash) = (Version(version), Hash(hash));
        entries.push(PackEntry {
            account,
            container,
            object,
            version,
            offset,
            size,
            hash,
            media_type,
        });
    }
    (rest.is_empty() && end == data_bytes).then_some(entries)
}

#[cfg(test)]
mod tests;
