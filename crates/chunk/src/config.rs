//! The operator's settings, and the injected dependencies.

use crate::index::{IndexOpener, SledIndexes};
use disk::Disk;
use model::{ClusterId, Location};
use std::{path::PathBuf, sync::Arc};

/// A chunk server's settings.
#[derive(Debug, Clone)]
pub struct Config {
    /// Where the server remembers which volume it saw at which path.
    pub data_dir: PathBuf,
    /// The volumes to serve.
    pub volumes: Vec<VolumeConfig>,
    /// The advertised `host:port`.
    pub address: String,
    /// The server's cluster, if that is known before registration.
    pub cluster: Option<ClusterId>,
    /// Reserved bytes on each volume's file system, for deletes and for the file system itself. The default is
    /// 1 %, clamped to between 64 MiB and 4 GiB.
    pub reserve_bytes: Option<u64>,
    /// Whether directories that are missing or empty, and never held a volume, become volumes.
    pub format: bool,
    /// Whether startup fails if the disks of all volumes are dead or missing. Startup always continues if a
    /// replacement disk is mounted.
    pub needs_volume: bool,
    /// The time without use after which a volume's periodic checks pause, so that its disk can spin down.
    pub disk_sleep_after: Option<std::time::Duration>,
}

/// The settings of one volume.
#[derive(Debug, Clone)]
pub struct VolumeConfig {
    /// The volume's directory, ideally the mount point of a dedicated disk.
    pub path: PathBuf,
    /// The disk's failure domains.
    pub location: Location,
    pub class: Option<model::Class>,
    /// The provider bucket that stores the chunks of a remote volume. The directory then holds only state files and
    /// uploads in progress.
    pub remote: Option<RemoteConfig>,
}

impl VolumeConfig {
    /// The settings of a local disk without a class.
    pub fn disk(path: PathBuf, location: Location) -> Self {
        Self { path, location, class: None, remote: None }
    }
}

/// The settings of a remote volume.
#[derive(Debug, Clone)]
pub struct RemoteConfig {
    pub bucket: Arc<provider::ProviderBucket>,
    /// The file with the provider's credentials.
    pub key_file: PathBuf,
    /// The capacity in bytes.
    pub capacity: u64,
    /// The interval between lease renewals. Startup waits for 3 intervals, or 18 after a crash.
    pub renewal_interval: std::time::Duration,
}

impl PartialEq for RemoteConfig {
    fn eq(&self, other: &Self) -> bool {
        (self.bucket.settings(), &self.key_file, self.capacity, self.renewal_interval)
            == (other.bucket.settings(), &other.key_file, other.capacity, other.renewal_interval)
    }
}

/// A chunk server's injected dependencies: disks, randomness, time and index storage. A simulator supplies
/// its own.
#[derive(Clone)]
pub struct ChunkDependencies {
    /// The file systems.
    pub disk: Arc<dyn Disk>,
    /// 16 random bytes.
    pub random: Arc<dyn Fn() -> [u8; 16] + Send + Sync>,
    /// Milliseconds since 1970.
    pub now: Arc<dyn Fn() -> u64 + Send + Sync>,
    /// The storage of the volumes' chunk indexes.
    pub indexes: Arc<dyn IndexOpener>,
    /// The length of a new journal, a multiple of 8 KiB.
    pub journal_bytes: u64,
}

impl ChunkDependencies {
    /// Uses the given disk with the machine's randomness, clock and index files.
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
            journal_bytes: 32 << 20,
        }
    }
}
