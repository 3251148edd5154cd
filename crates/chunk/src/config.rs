//! What an operator decides, and what is put in from outside.

use crate::index::{OpenIndex, SledIndexes};
use disk::Disk;
use model::{ClusterId, Location};
use std::{path::PathBuf, sync::Arc};

/// A chunk server's settings.
#[derive(Debug, Clone)]
pub struct Config {
    /// Where the server remembers which volume it saw at which path.
    pub data_dir: PathBuf,
    /// The volumes it serves.
    pub volumes: Vec<VolumeConfig>,
    /// `host:port` under which others reach it.
    pub address: String,
    /// The cluster it belongs to, if that is known before the directory is asked.
    pub cluster: Option<ClusterId>,
    /// Bytes of each volume's file system that stay free, for deletes and for the file system
    /// itself. Otherwise 1 %, within 64 MiB and 4 GiB.
    pub reserve_bytes: Option<u64>,
    /// Whether directories that are missing or empty, and never held a volume, become volumes.
    pub format: bool,
}

/// One volume.
#[derive(Debug, Clone)]
pub struct VolumeConfig {
    /// Its directory, best the mount point of a disk of its own.
    pub path: PathBuf,
    /// Where the disk is.
    pub location: Location,
    /// Its class.
    pub class: Option<model::Class>,
    /// The bucket that has its chunks. The directory then has only its records, and uploads under way.
    pub bucket: Option<BucketConfig>,
}

impl VolumeConfig {
    /// A disk without a class.
    pub fn disk(path: PathBuf, location: Location) -> Self {
        Self { path, location, class: None, bucket: None }
    }
}

/// A bucket that is a volume.
#[derive(Debug, Clone)]
pub struct BucketConfig {
    /// The bucket.
    pub bucket: Arc<bucket::Bucket>,
    /// The bytes that it may hold.
    pub capacity: u64,
    /// The time between its holder's signs of life. A start waits for 3 of them, or 18 after a crash.
    pub beat: std::time::Duration,
}

impl PartialEq for BucketConfig {
    fn eq(&self, other: &Self) -> bool {
        (self.bucket.settings(), self.capacity, self.beat)
            == (other.bucket.settings(), other.capacity, other.beat)
    }
}

/// What a chunk server does not do by itself: disks, randomness, time, and what keeps its
/// indexes. A simulator puts its own in.
#[derive(Clone)]
pub struct Seams {
    /// The file systems.
    pub disk: Arc<dyn Disk>,
    /// 16 random bytes.
    pub random: Arc<dyn Fn() -> [u8; 16] + Send + Sync>,
    /// Milliseconds since 1970.
    pub now: Arc<dyn Fn() -> u64 + Send + Sync>,
    /// Where indexes of volumes are kept.
    pub indexes: Arc<dyn OpenIndex>,
}

impl Seams {
    /// The machine's own randomness, clock and index files, over a disk.
    pub fn new(disk: Arc<dyn Disk>) -> Self {
        let now = || {
            let since = std::time::SystemTime::now().duration_since(std::time::UNIX_EPOCH);
            since.map_or(0, |d| d.as_millis() as u64)
        };
        Self {
            disk,
            random: Arc::new(rand::random::<[u8; 16]>),
            now: Arc::new(now),
            indexes: Arc::new(SledIndexes),
        }
    }
}
