//! The *head* of a copy of the metadata on a data disk: which bytes of the copy's files make up a node's directory.
//! Each update of the copy (a *round*) appends to the files, and then writes a head for one consistent state of the
//! directory (a *cut*).
//!
//! A copy has two head files, which are overwritten in turn. Each is the magic `CAIRNHD1`, the body's length, the
//! CRC-32 of magic and body (u32 LE each), and the body: [`Head`] in postcard's encoding. All other files but the
//! [journal](super::journal) are named by a number.

use super::{history::Position, members::MemberLists};
use disk::{Disk, OpenMode};
use model::ClusterId;
use serde::{Deserialize, Serialize};
use std::{
    collections::BTreeMap,
    io::{self, ErrorKind, IoSlice},
    path::{Component, Path, PathBuf},
};

const MAGIC: &[u8; 8] = b"CAIRNHD1";

/// The magic, the length and the checksum.
pub const FRAME_HEADER_BYTES: u64 = 16;

/// Maximum size of a head file: several times what the largest number of partitions needs.
const MAX_BYTES: u64 = 16 << 20;

/// The first bytes of a file of the node, as stored in a copy.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct StoredFile {
    /// The path in the node's directory.
    pub path: String,
    /// The name in the copy's directory.
    pub number: u64,
    pub length: u64,
    pub crc: u32,
}

impl StoredFile {
    pub fn path_in(&self, copy: &Path) -> PathBuf {
        copy.join(self.number.to_string())
    }
}

/// A complete snapshot of a partition.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct StoredSnapshot {
    pub index: u64,
    pub files: Vec<StoredFile>,
}

/// The part of a head that is the same in all copies of one cut.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct CutLabel {
    pub cluster: ClusterId,
    pub position: Position,
    /// Rises within a boot whenever anything but the log changes.
    pub version: u64,
    /// The node's clock, in microseconds since 1970.
    pub time: u64,
    /// The volumes whose copies count for a quorum.
    pub members: MemberLists,
    /// The fingerprints of the cluster secret.
    pub fingerprints: Vec<String>,
    /// The bytes of `node.json`.
    pub identity: Vec<u8>,
    /// The server's small files beside the node's directory, by name.
    pub server_files: BTreeMap<String, Vec<u8>>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Head {
    /// Counts this copy's heads, and so selects the head file.
    pub number: u64,
    /// The identity of the copy's volume.
    pub volume: String,
    pub label: CutLabel,
    pub log: Vec<StoredFile>,
    /// By partition.
    pub snapshots: BTreeMap<u32, StoredSnapshot>,
    /// All stored files other than those in `log`, including snapshot files that are only partly copied. Later rounds
    /// append to them instead of copying them again.
    pub kept: Vec<StoredFile>,
    /// When all files last matched their checksums, in microseconds since 1970.
    pub verified_at: u64,
}

impl Head {
    /// The files of the node's directory.
    pub fn named_files(&self) -> impl Iterator<Item = &StoredFile> {
        self.log.iter().chain(self.snapshots.values().flat_map(|snapshot| &snapshot.files))
    }

    pub fn all_files(&self) -> impl Iterator<Item = &StoredFile> {
        self.named_files().chain(&self.kept)
    }

    pub fn path(copy: &Path, number: u64) -> PathBuf {
        copy.join(format!("head{}", number % 2))
    }

    /// The newer of a copy's intact heads.
    pub fn read_newest(disk: &dyn Disk, copy: &Path) -> io::Result<Option<Self>> {
        let mut heads = Vec::new();
        let mut read_error = None;
        for number in 0..2 {
            match disk::read_file(disk, &Self::path(copy, number), MAX_BYTES) {
                Ok(bytes) => heads.extend(Self::decode(&bytes)?),
                Err(error)
                    if matches!(error.kind(), ErrorKind::NotFound | ErrorKind::InvalidData) => {}
                Err(error) => read_error = Some(error),
            }
        }
        let newest = heads.into_iter().max_by_key(|head| head.number);
        // Beside an intact head, an unreadable one does no harm: the next head overwrites it.
        if newest.is_none()
            && let Some(error) = read_error
        {
            return Err(error);
        }
        Ok(newest)
    }

    /// Overwrites the older head file, durably. Returns the bytes that were written.
    pub fn write(&self, disk: &dyn Disk, copy: &Path) -> io::Result<Vec<u8>> {
        let bytes = frame(&postcard::to_vec(self).map_err(io::Error::other)?);
        let path = Self::path(copy, self.number);
        let is_new = !disk.exists(&path)?;
        let file =
            disk.open(&path, if is_new { OpenMode::CreateNew } else { OpenMode::ReadWrite })?;
        file.write_all_at(&[IoSlice::new(&bytes)], 0)?;
        file.sync_data()?;
        if is_new {
            disk.sync_dir(copy)?;
        }
        Ok(bytes)
    }

    /// `None` for a torn or damaged head.
    ///
    /// # Errors
    /// The head is intact, but has a later format.
    fn decode(bytes: &[u8]) -> io::Result<Option<Self>> {
        let Some((magic, body)) = unframe(bytes) else { return Ok(None) };
        if magic != MAGIC {
            let why = "a newer release has written this copy of the metadata: start that release";
            return Err(io::Error::new(ErrorKind::Unsupported, why));
        }
        Ok(postcard::from_bytes(body).ok().filter(Self::is_valid))
    }

    /// Whether all paths stay within the node's `log` and `snapshots`, and no counter is about to overflow.
    fn is_valid(&self) -> bool {
        let is_inside = |file: &StoredFile| {
            let path = Path::new(&file.path);
            let is_plain = path.components().all(|part| matches!(part, Component::Normal(_)));
            let is_known_dir = |dir: &Path| dir == Path::new("log") || dir.starts_with("snapshots");
            is_plain && path.parent().is_some_and(is_known_dir)
        };
        // Counters are incremented without further checks.
        let mut counters = self.all_files().map(|file| file.number).chain([self.number]);
        self.all_files().all(is_inside) && counters.all(|counter| counter < u64::MAX / 2)
    }
}

fn checksum(magic: &[u8], body: &[u8]) -> [u8; 4] {
    let mut hasher = crc32fast::Hasher::new();
    hasher.update(magic);
    hasher.update(body);
    hasher.finalize().to_le_bytes()
}

pub fn frame(body: &[u8]) -> Vec<u8> {
    [&MAGIC[..], &(body.len() as u32).to_le_bytes(), &checksum(MAGIC, body), body].concat()
}

/// The length of the whole frame that begins with these bytes.
pub fn framed_length(header: &[u8]) -> Option<u64> {
    let length = header.strip_prefix(MAGIC)?.first_chunk::<4>()?;
    Some(FRAME_HEADER_BYTES + u64::from(u32::from_le_bytes(*length)))
}

/// The magic and the body, if they match their checksum.
pub fn unframe(bytes: &[u8]) -> Option<(&[u8; 8], &[u8])> {
    let (magic, rest) = bytes.split_first_chunk::<8>()?;
    let (length, rest) = rest.split_first_chunk::<4>()?;
    let (crc, rest) = rest.split_first_chunk::<4>()?;
    let body = rest.get(..u32::from_le_bytes(*length) as usize)?;
    (*crc == checksum(magic, body)).then_some((magic, body))
}

#[cfg(test)]
mod tests;
