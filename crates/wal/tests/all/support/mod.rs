//! Helpers for the tests of this crate.

pub mod model;

use disk::testing::{DiskDevice, Rng};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;
use wal::{Config, Error, LogEntry, Wal};

/// The length of a frame's header.
pub const HEADER_BYTES: usize = 48;

const DIRECTORY: &str = "/log";

pub trait AppendSynced {
    /// [`Wal::append`] that returns when the entries are durable.
    async fn append_synced(&self, group: u32, entries: Vec<LogEntry>) -> Result<(), Error>;
}

impl AppendSynced for Wal {
    async fn append_synced(&self, group: u32, entries: Vec<LogEntry>) -> Result<(), Error> {
        let (send, durable) = tokio::sync::oneshot::channel();
        self.append(group, entries, Box::new(move |result| drop(send.send(result)))).await?;
        durable.await.expect("the log calls every callback")
    }
}

/// An empty disk, whose power cuts depend on `seed`. It reports no free space, so that segments stay small.
pub fn seeded_disk(seed: u64) -> DiskDevice {
    let disk = DiskDevice::new(Rng(seed));
    disk.faults_mut().free = Some(0);
    disk
}

pub fn new_disk() -> DiskDevice {
    seeded_disk(0)
}

/// A disk whose syncs take real time.
pub fn slow_disk(sync_time: Duration) -> DiskDevice {
    let disk = new_disk();
    disk.faults_mut().sync_time = sync_time;
    disk
}

/// The segments in order, with their content.
pub fn segments(device: &DiskDevice) -> Vec<(PathBuf, Vec<u8>)> {
    let read = |path: &Path| disk::read_file(&device.inspect(), path, u64::MAX).unwrap();
    let paths = device.files(Path::new(DIRECTORY)).into_iter();
    paths.map(|path| (path.clone(), read(&path))).collect()
}

/// Small segments, so that few writes create many of them.
pub fn small_config() -> Config {
    Config { segment_bytes: 2048, cache_bytes: 512, salt: 0xfeed, ..Config::default() }
}

pub async fn open(disk: &DiskDevice, config: Config) -> Result<Wal, Error> {
    Wal::open(Arc::new(disk.boot()), DIRECTORY.into(), config).await
}

pub fn entries(from: u64, count: u64, bytes: usize) -> Vec<LogEntry> {
    let entry = |index: u64| LogEntry { index, payload: vec![index as u8; bytes].into() };
    (from..from + count).map(entry).collect()
}

/// Runs a future on its own runtime and then drops the runtime, as if the process had been killed.
pub fn run_then_drop_runtime<T: Send + 'static>(
    work: impl Future<Output = T> + Send + 'static,
) -> T {
    let run = move || {
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
        runtime.block_on(work)
    };
    std::thread::spawn(run).join().unwrap()
}
