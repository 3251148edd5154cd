//! A server's simulated disks, and a node on them.

use crate::{
    Config, Error, Node, OpenStores, PartitionStores, Seams,
    copies::{CopyTarget, VolumeDir},
    tests::harness::{keys, test_seams},
};
use disk::{
    Disk,
    testing::{DiskDevice, Rng},
};
use kvstore::{MemoryStore, Store};
use model::ClusterId;
use parking_lot::Mutex;
use std::{
    path::{Path, PathBuf},
    sync::Arc,
    time::Duration,
};
use tokio::{sync::mpsc::UnboundedReceiver, time::Instant};

pub const META: &str = "/data/meta";

/// State stores that no start finds again, so that each start needs the snapshots and the log.
struct EmptyStores;

impl OpenStores for EmptyStores {
    fn open(&self, _: &Path) -> Result<Arc<dyn PartitionStores>, kvstore::Error> {
        Ok(Arc::new(Self))
    }
}

impl PartitionStores for EmptyStores {
    fn partition(&self, _: &str) -> Result<Arc<dyn Store>, kvstore::Error> {
        Ok(Arc::new(MemoryStore::default()))
    }
}

pub struct DataDisk {
    pub device: DiskDevice,
    pub identity: String,
    /// `None` while the disk is not mounted.
    pub mount: Option<Arc<dyn Disk>>,
    pub cluster: Option<ClusterId>,
    pub is_hung: bool,
    /// Whether the disk has hung since the server started.
    pub was_hung: bool,
    /// Whether the disk had a head at the last start, and no reason to lose it since.
    pub must_have_head: bool,
}

impl DataDisk {
    pub fn new(rng: &mut Rng) -> Self {
        let device = DiskDevice::new(Rng(rng.next()));
        let identity = format!("{:032x}", rng.next());
        let mut disk = Self {
            device,
            identity,
            mount: None,
            cluster: None,
            is_hung: false,
            was_hung: false,
            must_have_head: false,
        };
        let files = disk.device.boot();
        files.create_dir_all(&disk.path()).unwrap();
        disk::replace_file(&files, &disk.path().join("volume.json"), disk.identity.as_bytes())
            .unwrap();
        disk.remount();
        disk
    }

    pub fn path(&self) -> PathBuf {
        Path::new("/disks").join(&self.identity)
    }

    /// Pulls the disk, or cuts its power.
    pub fn unplug(&mut self) {
        self.device.lose_power();
        self.device.set_faults(Default::default());
        self.mount = None;
        self.is_hung = false;
    }

    pub fn remount(&mut self) {
        self.mount.get_or_insert_with(|| Arc::new(self.device.boot()));
    }

    pub fn dir(&self) -> Option<VolumeDir> {
        Some(VolumeDir { disk: self.mount.clone()?, path: self.path() })
    }

    pub fn target(&self) -> Option<CopyTarget> {
        let identity = self.identity.clone();
        Some(CopyTarget {
            identity,
            dir: self.dir()?,
            cluster: self.cluster,
            is_working: !self.is_hung,
            is_declared_disk: false,
        })
    }
}

/// Opens a node, whose clock shows the given day.
pub async fn open_node(
    system: &DiskDevice,
    day: u64,
    is_incremental: bool,
    rng: &mut Rng,
) -> Result<(Node, UnboundedReceiver<Error>), Error> {
    let mut config = Config::new(META.into(), "node:1".into(), "EC42".parse().unwrap());
    config.partitions = 2;
    config.volume_grace = Duration::from_secs(1);
    config.snapshot_log_bytes = 1 << 10;
    config.log_segment_bytes = 8 << 10;
    if is_incremental {
        config.large_partition_bytes = 0;
    }
    let began = Instant::now();
    let clock = move || (Duration::from_secs(day * 86_400) + began.elapsed()).as_micros() as u64;
    let rng = Mutex::new(Rng(rng.next()));
    let seams = Seams {
        disk: Arc::new(system.boot()),
        clock: Arc::new(clock),
        random: Arc::new(move |bytes| bytes.fill_with(|| rng.lock().next() as u8)),
        stores: Arc::new(EmptyStores),
        ..test_seams()
    };
    Node::open(config, seams, keys()).await
}

/// Runs one process in simulated time and without a network. All its tasks end with it.
pub fn run_process<T>(process: impl Future<Output = T>) -> T {
    let mut runtime = tokio::runtime::Builder::new_current_thread();
    runtime.enable_time().start_paused(true).build().unwrap().block_on(process)
}
