//! Backups of the metadata: one file with a snapshot of every partition.
//!
//! | bytes | content |
//! |---|---|
//! | 8 | `CAIRNBK1` |
//! | 16 | the cluster's id |
//! | 8, 4, 4 | microseconds since 1970 at its start, feature level, data partitions; little-endian |
//! | any | a snapshot (`CAIRNSP2`) of each data partition, then of the directory |
//! | 32 | BLAKE3 over the first 40 bytes and the hash that ends each snapshot |
//!
//! The directory comes last, so it knows every volume that the others name. A backup holds the hashes of
//! users' keys, the sealed keys of S3, and small contents that waited for a pack.

mod live;
mod offline;
mod restore;

pub use offline::offline;
pub use restore::{Origin, Restored, restore};

use crate::{
    Error,
    raft::{self, EachPair, Encoder, Format},
};
use disk::{Disk, File, Mode};
use model::{ClusterId, PartitionId};
use serde::Serialize;
use state::read::Inventory;
use std::{io, path::Path, sync::Arc};

const MAGIC: &[u8; 8] = b"CAIRNBK1";
const HEADER_BYTES: usize = 40;

/// The first bytes of a backup.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
pub struct Header {
    /// The cluster.
    pub cluster: ClusterId,
    /// When it was begun, in microseconds since 1970.
    pub time: u64,
    /// The highest feature level of its partitions.
    pub level: u32,
    /// Data partitions.
    pub partitions: u32,
}

impl Header {
    fn encode(&self) -> Vec<u8> {
        let (time, level, partitions) =
            (self.time.to_le_bytes(), self.level.to_le_bytes(), self.partitions.to_le_bytes());
        [&MAGIC[..], &self.cluster.0, &time, &level, &partitions].concat()
    }

    fn decode(bytes: &[u8]) -> Option<Self> {
        let (cluster, rest) = bytes.strip_prefix(MAGIC)?.split_first_chunk()?;
        let (time, rest) = rest.split_first_chunk()?;
        let (level, partitions) = rest.split_first_chunk()?;
        Some(Self {
            cluster: ClusterId(*cluster),
            time: u64::from_le_bytes(*time),
            level: u32::from_le_bytes(*level),
            partitions: u32::from_le_bytes(partitions.try_into().ok()?),
        })
    }

    /// The partitions in the order of the file.
    fn order(&self) -> impl Iterator<Item = PartitionId> + use<> {
        (1..=self.partitions).map(PartitionId).chain([PartitionId::DIRECTORY])
    }

    /// The hash that ends the file, before any snapshot is in it.
    fn hasher(&self) -> blake3::Hasher {
        blake3::Hasher::new().update(&self.encode()).clone()
    }
}

/// A restore gives every partition a new log, so a backup says nothing of the old one.
fn encoder() -> io::Result<Encoder> {
    Encoder::new(Format::Compressed, &Default::default())
}

/// A backup that was found whole.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
pub struct Checked {
    /// Its header.
    #[serde(flatten)]
    pub header: Header,
    /// Containers in it.
    pub containers: u64,
    /// Versions of objects, and delete markers.
    pub versions: u64,
    /// Bytes of the file.
    pub bytes: u64,
}

/// Reads all of a backup, and compares each partition's records with the hash that it kept of them.
///
/// # Errors
/// The file is no backup, is damaged, or is of a newer release.
pub fn check(disk: &dyn Disk, path: &Path) -> Result<Checked, Error> {
    let mut reader = Reader::open(disk, path)?;
    let (mut containers, mut versions) = (0, 0);
    for partition in reader.header.order() {
        let mut inventory = Inventory::default();
        let read = reader.next(&mut |key, value| {
            inventory.add(key, value);
            Ok(())
        });
        read.map_err(|error| damaged(path, format_args!("partition {partition}: {error}")))?;
        if !inventory.is_sound() {
            return Err(damaged(
                path,
                format_args!("the records of partition {partition} do not fit its hash"),
            ));
        }
        (containers, versions) = (containers + inventory.containers, versions + inventory.versions);
    }
    let mut end = [0; blake3::OUT_LEN + 1];
    let read =
        reader.file.read_at(&mut end, reader.offset).map_err(|error| damaged(path, error))?;
    if end[..read] != *reader.hash.finalize().as_bytes() {
        return Err(damaged(path, "it does not end with the hash of its parts"));
    }
    Ok(Checked { header: reader.header, containers, versions, bytes: reader.offset + read as u64 })
}

fn damaged(path: &Path, why: impl std::fmt::Display) -> Error {
    Error::Backup {
        path: path.into(),
        why: format!("the backup is damaged ({why}): take another one"),
    }
}

struct Reader {
    file: Arc<dyn File>,
    header: Header,
    offset: u64,
    hash: blake3::Hasher,
}

impl Reader {
    fn open(disk: &dyn Disk, path: &Path) -> Result<Self, Error> {
        let io = |source| Error::Io { action: "read", path: path.into(), source };
        let refused = |why: String| Error::Backup { path: path.into(), why };
        let (file, mut bytes) = (disk.open(path, Mode::Read).map_err(io)?, [0; HEADER_BYTES]);
        let read = file.read_at(&mut bytes, 0).map_err(io)?;
        let header = Header::decode(&bytes[..read]).ok_or_else(|| {
            refused(
                "it is no file that `cairn backup` wrote; if it is compressed, unpack it first"
                    .to_owned(),
            )
        })?;
        if header.level > state::FEATURE_LEVEL {
            let (level, known) = (header.level, state::FEATURE_LEVEL);
            return Err(refused(format!(
                "it is of level {level}, and this program knows {known}: use the newer release"
            )));
        }
        Ok(Self { file, header, offset: HEADER_BYTES as u64, hash: header.hasher() })
    }

    /// Reads the next partition.
    fn next(&mut self, each: &mut EachPair<'_>) -> io::Result<()> {
        let (_, hash) = raft::scan_at(&*self.file, &mut self.offset, each)?;
        self.hash.update(hash.as_bytes());
        Ok(())
    }
}
