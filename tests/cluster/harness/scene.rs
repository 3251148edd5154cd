//! The environment of one test: its directory, ports, daemons and runtime.

use super::{cli::command, daemon::Daemon, ports::Ports};
use parking_lot::Mutex;
use std::{
    fs::File,
    net::Ipv4Addr,
    path::{Path, PathBuf},
    process::Command,
    sync::Arc,
};
use tempfile::TempDir;

/// How many bytes from the end of each log a failed test prints.
const LOG_TAIL_BYTES: usize = 6000;

/// A temporary directory and the daemons started in it.
pub struct Scene {
    // The order of the fields matters: logs are printed before the directory is removed, and the lock is released last.
    logs: Mutex<Vec<PathBuf>>,
    dir: TempDir,
    ports: Arc<Ports>,
    runtime: Option<tokio::runtime::Runtime>,
    heavy_lock: Option<File>,
}

impl Scene {
    /// An empty scene.
    pub fn new() -> Self {
        Self {
            logs: Mutex::default(),
            dir: tempfile::Builder::new().prefix("cairn-cluster-").tempdir().unwrap(),
            ports: Arc::default(),
            runtime: Some(tokio::runtime::Runtime::new().unwrap()),
            heavy_lock: None,
        }
    }

    /// The scene of a test that writes hundreds of megabytes. Only one of those runs at a time, in all processes:
    /// several would fill the stores' file system, or delay the syncs of all other tests by seconds.
    pub fn heavy() -> Self {
        let shared =
            std::env::var_os("CAIRN_TEST_SCRATCH").map_or_else(std::env::temp_dir, PathBuf::from);
        let path = shared.join("cairn-heavy-test.lock");
        // The file may belong to another user. A lock needs no right to write.
        let lock = File::open(&path).or_else(|_| File::create(&path)).unwrap();
        lock.lock().unwrap();
        let mut scene = Self::new();
        scene.heavy_lock = Some(lock);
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
            let name = path.file_name().unwrap_or_default().to_string_lossy();
            eprintln!("--- end of {name} ---\n{}", excerpt(&String::from_utf8_lossy(&log)));
        }
    }
}

/// The last lines of a log, preceded by its earlier panics.
fn excerpt(log: &str) -> String {
    let mut lines = Vec::new();
    let mut remaining_bytes = log.len();
    let mut follows_panic = false;
    for line in log.split_inclusive('\n') {
        remaining_bytes -= line.len();
        let is_panic = line.contains("panicked at");
        // A panic's message is on the next line.
        if is_panic || follows_panic || remaining_bytes < LOG_TAIL_BYTES {
            lines.push(line);
        }
        follows_panic = is_panic;
    }
    lines.concat()
}

#[test]
fn the_excerpt_of_a_long_log_has_its_panics() {
    let (panic, filler) = ("thread 'main' panicked at a.rs:1:1:\nthe reason\n", "123456789\n");
    let log = [filler, panic, &filler.repeat(LOG_TAIL_BYTES)].concat();
    let end = filler.repeat(LOG_TAIL_BYTES / filler.len());
    assert_eq!(excerpt(&log), format!("{panic}{end}"));
}
