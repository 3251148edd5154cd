//! Backups of the metadata: one file with a snapshot of every partition.
//!
//! | bytes | field |
//! |---|---|
//! | 8 | `CAIRNBK1` |
//! | 16 | the cluster's id |
//! | 8, 4, 4 | microseconds since 1970 at its start, feature level, data partitions; little-endian |
//! | any | a snapshot (`CAIRNSP2`) of each data partition, then of the directory |
//! | 32 | BLAKE3 over the first 40 bytes and the hash that ends each snapshot |
//!
//! The directory comes last, so it lists every volume that the others use. A backup holds the hashes of
//! users' keys, the encrypted S3 secret keys, and inline data that was not packed yet.
//!
//! Two records of a snapshot only describe it, and are not restored:
//!
//! - Key `00 01` holds the id of the partition's last log entry.
//! - Key `00 10` holds the partition's [`StateTimes`] in postcard's encoding. Only an offline backup has this record,
//!   because its partitions may differ in age.

mod export;
mod live;
mod offline;
mod restore;
mod schedule;

pub use crate::consensus::raft::{MAX_BATCH, sequence};
pub use offline::{
    ChosenPartition, DirectorySummary, Generation, LogPosition, MAX_IDLE_TIME, OfflineSource,
    PartitionState, Replica, SourceSummary, StateTimes, Voter, write_backup,
};
pub use restore::{RestoreSource, RestoredStores, check_is_empty};
pub use schedule::BackupSchedule;

use crate::{
    Error,
    consensus::raft::{self, EachPair, SnapshotEncoder},
};
use disk::{Disk, File, OpenMode};
use model::{ClusterId, PartitionId, level};
use serde::Serialize;
use state::read::RecordInventory;
use std::{io, path::Path, sync::Arc};

const MAGIC: &[u8; 8] = b"CAIRNBK1";

/// The length of a [`BackupHeader`].
pub const HEADER_BYTES: usize = 40;

/// The first bytes of a backup.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
pub struct BackupHeader {
    pub cluster: ClusterId,
    /// When the backup started, in microseconds since 1970. In an offline backup, the time of its oldest partition.
    pub time: u64,
    /// The highest feature level of its partitions.
    pub level: u32,
    /// The number of data partitions.
    pub partitions: u32,
}

impl BackupHeader {
    fn encode(&self) -> Vec<u8> {
        let time = self.time.to_le_bytes();
        let level = self.level.to_le_bytes();
        let partitions = self.partitions.to_le_bytes();
        [&MAGIC[..], &self.cluster.0, &time, &level, &partitions].concat()
    }

    /// `None` if the bytes are no header of a backup.
    pub fn decode(bytes: &[u8]) -> Option<Self> {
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

    fn partitions_in_file_order(&self) -> impl Iterator<Item = PartitionId> + use<> {
        (1..=self.partitions).map(PartitionId).chain([PartitionId::DIRECTORY])
    }

    /// The hasher for the file's final hash, before any snapshot is added.
    fn hasher(&self) -> blake3::Hasher {
        blake3::Hasher::new().update(&self.encode()).clone()
    }
}

/// The encoder for one partition's snapshot. The snapshot's header omits the log position and the membership, because a
/// restore gives every partition a new log.
fn encoder() -> io::Result<SnapshotEncoder> {
    SnapshotEncoder::new(&Default::default())
}

/// A backup that passed verification.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
pub struct VerifiedBackup {
    /// Its header.
    #[serde(flatten)]
    pub header: BackupHeader,
    /// The number of containers.
    pub containers: u64,
    /// The number of versions and delete markers.
    pub versions: u64,
    /// The size of the file.
    pub bytes: u64,
}

/// Reads a whole backup, and verifies each partition's records against the partition's stored hash.
///
/// # Errors
/// The file is not a backup, is damaged, or comes from a newer release.
pub fn check(disk: &dyn Disk, path: &Path) -> Result<VerifiedBackup, Error> {
    let mut reader = BackupReader::open(disk, path)?;
    let mut containers = 0;
    let mut versions = 0;
    for partition in reader.header.partitions_in_file_order() {
        let inventory = reader.verify_partition(path, partition, &mut |_, _| {})?;
        containers += inventory.containers;
        versions += inventory.versions;
    }
    let bytes = reader.verify_end(path)?;
    Ok(VerifiedBackup { header: reader.header, containers, versions, bytes })
}

fn damaged(path: &Path, why: impl std::fmt::Display) -> Error {
    Error::Backup {
        path: path.into(),
        why: format!("the backup is damaged ({why}): use another one"),
    }
}

/// Reads the snapshots of a backup file one after the other.
struct BackupReader {
    file: Arc<dyn File>,
    header: BackupHeader,
    /// Where the next snapshot begins.
    offset: u64,
    /// Covers the header and the snapshots read so far.
    hash: blake3::Hasher,
}

impl BackupReader {
    fn open(disk: &dyn Disk, path: &Path) -> Result<Self, Error> {
        let io = |source| Error::Io { action: "read", path: path.into(), source };
        let rejected = |why: String| Error::Backup { path: path.into(), why };
        let file = disk.open(path, OpenMode::Read).map_err(io)?;
        let mut bytes = [0; HEADER_BYTES];
        let read = file.read_at(&mut bytes, 0).map_err(io)?;
        let header = BackupHeader::decode(&bytes[..read]).ok_or_else(|| {
            rejected(
                "this is not a file written by `cairn backup FILE`; if it is compressed, \
                 decompress it first"
                    .to_owned(),
            )
        })?;
        if header.level > level::HIGHEST {
            let level = header.level;
            let highest = level::HIGHEST;
            return Err(rejected(format!(
                "the backup has feature level {level}, but this program supports only levels \
                 up to {highest}: use the newer release"
            )));
        }
        Ok(Self { file, header, offset: HEADER_BYTES as u64, hash: header.hasher() })
    }

    /// Reads the next partition.
    fn read_partition(&mut self, each: &mut EachPair<'_>) -> io::Result<()> {
        let hash = raft::scan_at(&*self.file, &mut self.offset, each)?;
        self.hash.update(hash.as_bytes());
        Ok(())
    }

    /// Reads the next partition, and verifies its records against its stored hash.
    fn verify_partition(
        &mut self,
        path: &Path,
        partition: PartitionId,
        each: &mut dyn FnMut(&[u8], &[u8]),
    ) -> Result<RecordInventory, Error> {
        let mut inventory = RecordInventory::default();
        let read = self.read_partition(&mut |key, value| {
            inventory.add(key, value);
            each(key, value);
            Ok(())
        });
        read.map_err(|error| damaged(path, format_args!("partition {partition}: {error}")))?;
        if !inventory.is_intact() {
            return Err(damaged(
                path,
                format_args!("the records of partition {partition} do not match its hash"),
            ));
        }
        Ok(inventory)
    }

    /// Verifies the hash that follows the last partition. Returns the size of the file.
    fn verify_end(&self, path: &Path) -> Result<u64, Error> {
        // The extra byte makes the comparison fail if anything follows the hash.
        let mut end = [0; blake3::OUT_LEN + 1];
        let read =
            self.file.read_at(&mut end, self.offset).map_err(|error| damaged(path, error))?;
        if end[..read] != *self.hash.finalize().as_bytes() {
            return Err(damaged(path, "its final hash does not match"));
        }
        Ok(self.offset + read as u64)
    }
}
