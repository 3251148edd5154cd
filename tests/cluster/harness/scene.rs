//! The environment of one test: its directory, ports, daemons and runtime.

use super::{cli::command, daemon::Daemon, ports::Ports};
use futures::executor::block_on;
use parking_lot::{Mutex, MutexGuard};
use std::{
    net::Ipv4Addr,
    path::{Path, PathBuf},
    process::Command,
    sync::Arc,
};
use tempfile::TempDir;
use tokio::sync::{Semaphore, SemaphorePermit};

/// Limits the number of tests with daemons that run concurrently. They mostly wait for the product's timers, so two
/// cores are enough for four.
static SLOTS: Semaphore = Semaphore::const_new(4);

/// Held by a test that writes hundreds of megabytes. Several of them would delay the syncs of all others by seconds.
static HEAVY: Mutex<()> = Mutex::new(());

/// How many bytes from the end of each log a failed test prints.
const LOG_TAIL_BYTES: usize = 6000;

/// A temporary directory and the daemons started in it.
pub struct Scene {
    // The order of the fields matters: logs are printed before the directory is removed, and the slot is freed last.
    logs: Mutex<Vec<PathBuf>>,
    dir: TempDir,
    ports: Arc<Ports>,
    runtime: Option<tokio::runtime::Runtime>,
    heavy: Option<MutexGuard<'static, ()>>,
    _slot: SemaphorePermit<'static>,
}

impl Scene {
    /// An empty scene. Waits for a free slot.
    pub fn new() -> Self {
        let slot = block_on(SLOTS.acquire()).unwrap();
        Self {
            logs: Mutex::default(),
            dir: tempfile::Builder::new().prefix("cairn-cluster-").tempdir().unwrap(),
            ports: Arc::default(),
            runtime: Some(tokio::runtime::Runtime::new().unwrap()),
            heavy: None,
            _slot: slot,
        }
    }

    /// The scene of a test that writes hundreds of megabytes. Only one of those runs at a time.
    pub fn heavy() -> Self {
        let heavy = HEAVY.lock();
        let mut scene = Self::new();
        scene.heavy = Some(heavy);
        scene
    }

    /// An address on 127.0.0.1 where nothing listens, and which no other test gets.
    pub fn free_address(&self) -> String {
        self.ports.reserve((Ipv4Addr::LOCALHOST, 0).into()).unwrap().to_string()
    }

    /// Several addresses like that of [`Self::free_address`].
    pub fn free_addresses(&self, count: usize) -> Vec<String> {
        (0..count).map(|_| self.free_address()).collect()
    }

    /// A path in the scene's directory.
    pub fn path(&self, name: impl AsRef<Path>) -> PathBuf {
        self.dir.path().join(name)
    }

    /// Writes a file in the scene's directory.
    pub fn file(&self, name: &str, bytes: &[u8]) -> PathBuf {
        let path = self.path(name);
        std::fs::write(&path, bytes).unwrap();
        path
    }

    /// Starts a daemon, `cairn <arguments>`.
    pub fn daemon(&self, name: &str, arguments: &[String]) -> Daemon {
        self.daemon_with_command(command(), name, arguments)
    }

    /// Like [`Self::daemon`], with another binary or a wrapper as `command`.
    pub fn daemon_with_command(
        &self,
        command: Command,
        name: &str,
        arguments: &[String],
    ) -> Daemon {
        let daemon = Daemon::start(command, name, self.dir.path(), arguments, self.ports.clone());
        let mut logs = self.logs.lock();
        if !logs.contains(&daemon.log_path().to_path_buf()) {
            logs.push(daemon.log_path().to_path_buf());
        }
        daemon
    }

    /// Runs a call of the client library.
    pub fn run<T>(&self, call: impl IntoFuture<Output = T>) -> T {
        self.runtime().block_on(async { call.await })
    }

    /// The runtime for calls of the client library.
    pub fn runtime(&self) -> &tokio::runtime::Runtime {
        self.runtime.as_ref().unwrap()
    }
}

impl Drop for Scene {
    fn drop(&mut self) {
        if let Some(runtime) = self.runtime.take() {
            runtime.shutdown_background();
        }
        if !std::thread::panicking() {
            return;
        }
        for path in self.logs.lock().iter() {
            let log = std::fs::read(path).unwrap_or_default();
            let end = &log[log.len().saturating_sub(LOG_TAIL_BYTES)..];
            let name = path.file_name().unwrap_or_default().to_string_lossy();
            eprintln!("--- end of {name} ---\n{}", String::from_utf8_lossy(end));
        }
    }
}
