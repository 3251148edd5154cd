//! Starts single servers and clusters of several daemons.

use super::{
    cli::{CliOutput, spawn},
    daemon::{Daemon, DaemonExit},
    scene::Scene,
    volume::volumes_of,
    wait::eventually,
};
use client::{AccountName, Client, ContainerName, Credentials, ObjectName};
use serde_json::Value;
use std::{
    ffi::OsStr,
    path::{Path, PathBuf},
    process::Child,
    time::Duration,
};

/// How long a cluster may take to become healthy.
const HEALTHY_TIMEOUT: Duration = Duration::from_secs(60);

/// The default configuration of the tests: few partitions, short delays, and a policy with small metachunks, so that an
/// object of a few MB has several.
const CONFIG: &str = r#"
[metadata]
partitions = 4
delete_grace = "1s"

[[policy]]
name = "EC63S"
method = "ec/algo=rs_vand,k=6,m=3"
chunk_blocks = 4
"#;

/// A client's access to a running server or cluster, through the command line or the library.
pub struct Store {
    /// The credentials file: addresses, a user and its key.
    pub credentials: PathBuf,
}

impl Store {
    /// Runs a command.
    #[track_caller]
    pub fn cli<A: AsRef<OsStr>>(&self, arguments: &[A]) -> CliOutput {
        CliOutput::with_credentials(&self.credentials, arguments)
    }

    /// Starts a command that reads standard input.
    pub fn spawn<A: AsRef<OsStr>>(&self, arguments: &[A]) -> Child {
        spawn(&self.credentials, arguments)
    }

    /// A client of the library, whose uploads create their buckets.
    pub fn client(&self, deadline: Duration) -> Client {
        let credentials = Credentials::read(&self.credentials).unwrap();
        Client::builder()
            .autocreate(true)
            .credentials(&credentials)
            .deadline(deadline)
            .build()
            .unwrap()
    }

    /// `cairn cluster status`.
    #[track_caller]
    pub fn status(&self) -> Value {
        self.cli(&["cluster", "status", "--json"]).json()
    }

    /// Waits until every partition has a leader and all small objects are packed.
    #[track_caller]
    pub fn wait_until_packed(&self) {
        eventually("all small objects are packed", HEALTHY_TIMEOUT, || {
            let status = self.status();
            let all_have_leaders =
                status["partitions"].as_array()?.iter().all(|p| p["leader"].is_string());
            (all_have_leaders && status["waiting"]["contents"] == 0).then_some(())
        });
    }

    /// Waits until every node, partition and volume works.
    #[track_caller]
    pub fn wait_until_healthy(&self) {
        // These problems are ignored: missing chunks are reported until they are repaired, and some tests never have
        // enough volumes for the default policy.
        let ignored_kinds =
            ["repairs_waiting", "searching", "volume_not_empty", "policy_unwritable"];
        let is_ignored =
            |kind: &Value| kind.as_str().is_some_and(|kind| ignored_kinds.contains(&kind));
        eventually("every node and volume is up", HEALTHY_TIMEOUT, || {
            let output = self.cli(&["cluster", "status", "--json"]);
            let status: Value = serde_json::from_slice(&output.stdout).ok()?;
            status["problem_kinds"].as_array()?.iter().all(is_ignored).then_some(())
        });
    }
}

/// The default account, and the parsed names of a container and an object.
pub fn names(container: &str, object: &str) -> (AccountName, ContainerName, ObjectName) {
    ("default".parse().unwrap(), container.parse().unwrap(), object.parse().unwrap())
}

/// A cluster of metadata nodes and chunk servers.
pub struct TestCluster<'a> {
    scene: &'a Scene,
    /// The operator's access to the cluster.
    pub store: Store,
    metas: Vec<ClusterDaemon>,
    chunks: Vec<ClusterDaemon>,
}

/// A daemon of the cluster, which may be down.
struct ClusterDaemon {
    name: String,
    arguments: Vec<String>,
    daemon: Option<Daemon>,
    ready: Value,
}

/// Identifies a daemon of the cluster.
#[derive(Debug, Clone, Copy)]
pub enum DaemonId {
    /// A metadata node, by its number.
    Meta(usize),
    /// A chunk server, by its number.
    Chunk(usize),
}

impl<'a> TestCluster<'a> {
    /// Starts `metas` metadata nodes, and one chunk server for each entry of `volumes`, with that many volumes. Waits
    /// until the cluster is healthy.
    #[track_caller]
    pub fn start(scene: &'a Scene, metas: usize, volumes: &[usize]) -> Self {
        Self::start_in(scene, &scene.path(""), CONFIG, metas, volumes)
    }

    /// Like [`Self::start`], but even the smallest object gets its own chunks.
    #[track_caller]
    pub fn without_packs(scene: &'a Scene, metas: usize, volumes: &[usize]) -> Self {
        let config = CONFIG.replace("[metadata]", "[metadata]\nsmall_bytes = 0");
        Self::start_in(scene, &scene.path(""), &config, metas, volumes)
    }

    /// Like [`Self::start`], with the daemons' data in `root`, and with this configuration.
    #[track_caller]
    pub fn start_in(
        scene: &'a Scene,
        root: &Path,
        config: &str,
        metas: usize,
        volumes: &[usize],
    ) -> Self {
        let config = scene.file("cairn.toml", config.as_bytes()).display().to_string();
        let secret = scene.path("secret").display().to_string();
        CliOutput::without_credentials(&["secret", "new", &secret]).ok();
        let (metas, peers) = Self::start_metas(scene, root, metas, &config, &secret);
        let credentials = scene.path("credentials.toml");
        let out = credentials.display().to_string();
        CliOutput::without_credentials(&[
            "user",
            "create",
            "root",
            "--role",
            "operator",
            "--secret-file",
            &secret,
            "--meta",
            &peers,
            "--out",
            &out,
        ])
        .ok();
        let mut chunks: Vec<_> = volumes
            .iter()
            .enumerate()
            .map(|(number, &volumes)| {
                let name = format!("chunk{number}");
                let data = root.join(&name).display().to_string();
                let mut arguments: Vec<String> =
                    ["chunk", "--listen", "127.0.0.1:0", "--data", &data, "--meta", &peers]
                        .map(Into::into)
                        .to_vec();
                arguments.extend(["--secret".into(), secret.clone()]);
                for volume in 0..volumes {
                    let path = root.join(format!("{name}-v{volume}"));
                    arguments.push("--volume".into());
                    arguments.push(format!("{}=host{number}.v{volume}", path.display()));
                }
                let daemon = Some(scene.daemon(&name, &arguments));
                ClusterDaemon { name, arguments, daemon, ready: Value::Null }
            })
            .collect();
        for chunk in &mut chunks {
            chunk.ready();
        }
        let cluster = Self { scene, store: Store { credentials }, metas, chunks };
        cluster.store.wait_until_healthy();
        cluster
    }

    /// Starts metadata nodes. Returns them, and their addresses joined by commas.
    #[track_caller]
    fn start_metas(
        scene: &Scene,
        root: &Path,
        count: usize,
        config: &str,
        secret: &str,
    ) -> (Vec<ClusterDaemon>, String) {
        let addresses = scene.free_addresses(count);
        let peers = addresses.join(",");
        let start = |(number, address): (usize, &String)| {
            let name = format!("meta{number}");
            let data = root.join(&name).display().to_string();
            let arguments: Vec<String> = [
                "meta", "--config", config, "--listen", address, "--data", &data, "--peers",
                &peers, "--secret", secret,
            ]
            .map(Into::into)
            .to_vec();
            let daemon = Some(scene.daemon(&name, &arguments));
            ClusterDaemon { name, arguments, daemon, ready: Value::Null }
        };
        let mut metas: Vec<_> = addresses.iter().enumerate().map(start).collect();
        metas.iter_mut().for_each(ClusterDaemon::ready);
        (metas, peers)
    }

    fn member(&self, daemon_id: DaemonId) -> &ClusterDaemon {
        match daemon_id {
            DaemonId::Meta(number) => &self.metas[number],
            DaemonId::Chunk(number) => &self.chunks[number],
        }
    }

    fn member_mut(&mut self, daemon_id: DaemonId) -> &mut ClusterDaemon {
        match daemon_id {
            DaemonId::Meta(number) => &mut self.metas[number],
            DaemonId::Chunk(number) => &mut self.chunks[number],
        }
    }

    /// The daemon, which must be running.
    #[track_caller]
    pub fn daemon(&mut self, daemon_id: DaemonId) -> &mut Daemon {
        self.member_mut(daemon_id).daemon.as_mut().unwrap()
    }

    /// The ready line of the daemon's latest start.
    pub fn ready(&self, daemon_id: DaemonId) -> &Value {
        &self.member(daemon_id).ready
    }

    /// The address that a daemon listens on.
    pub fn address(&self, daemon_id: DaemonId) -> &str {
        self.ready(daemon_id)["address"].as_str().unwrap()
    }

    /// The directories of a chunk server's volumes.
    pub fn volumes(&self, chunk: usize) -> Vec<PathBuf> {
        volumes_of(self.ready(DaemonId::Chunk(chunk)))
    }

    /// The directories of all volumes.
    pub fn all_volumes(&self) -> Vec<PathBuf> {
        (0..self.chunks.len()).flat_map(|chunk| self.volumes(chunk)).collect()
    }

    /// Every daemon.
    pub fn daemon_ids(&self) -> Vec<DaemonId> {
        let metas = (0..self.metas.len()).map(DaemonId::Meta);
        metas.chain((0..self.chunks.len()).map(DaemonId::Chunk)).collect()
    }

    /// Kills a daemon with SIGKILL.
    #[track_caller]
    pub fn kill(&mut self, daemon_id: DaemonId) {
        self.daemon(daemon_id).kill();
        self.member_mut(daemon_id).daemon = None;
    }

    /// Stops a daemon gracefully. A metadata node then flushes its state stores.
    #[track_caller]
    pub fn stop(&mut self, daemon_id: DaemonId) {
        assert_eq!(self.daemon(daemon_id).stop().code(), Some(0));
        self.member_mut(daemon_id).daemon = None;
    }

    /// Suspends all daemons, calls `action`, and kills them.
    #[track_caller]
    pub fn kill_all_after(&mut self, action: impl FnOnce()) {
        let daemon_ids = self.daemon_ids();
        for &daemon_id in &daemon_ids {
            self.daemon(daemon_id).freeze();
        }
        action();
        for &daemon_id in &daemon_ids {
            self.kill(daemon_id);
        }
    }

    /// Starts daemons that are down, and waits until they are ready.
    #[track_caller]
    pub fn restart(&mut self, daemon_ids: &[DaemonId]) {
        let scene = self.scene;
        for &daemon_id in daemon_ids {
            let member = self.member_mut(daemon_id);
            assert!(member.daemon.is_none(), "{} is already running", member.name);
            member.daemon = Some(scene.daemon(&member.name, &member.arguments));
        }
        for &daemon_id in daemon_ids {
            self.member_mut(daemon_id).ready();
        }
    }

    /// Starts one more metadata node, and does not wait for it.
    pub fn add_meta(&mut self, address: &str, arguments: Vec<String>) -> DaemonId {
        let name = format!("meta{}", self.metas.len());
        let (daemon, ready) =
            (Some(self.scene.daemon(&name, &arguments)), serde_json::json!({ "address": address }));
        self.metas.push(ClusterDaemon { name, arguments, daemon, ready });
        DaemonId::Meta(self.metas.len() - 1)
    }

    /// Replaces a text in the arguments of a daemon's next start.
    pub fn edit_arguments(&mut self, daemon_id: DaemonId, old: &str, new: &str) {
        self.member_mut(daemon_id)
            .arguments
            .iter_mut()
            .for_each(|argument| *argument = argument.replace(old, new));
    }

    /// Starts a daemon that is down, and expects it to exit before it is ready.
    #[track_caller]
    pub fn expect_startup_failure(&mut self, daemon_id: DaemonId) -> DaemonExit {
        let member = self.member(daemon_id);
        let mut daemon = self.scene.daemon(&member.name, &member.arguments);
        match daemon.try_ready() {
            Ok(ready) => panic!("{} started: {ready}", member.name),
            Err(exit) => exit,
        }
    }

    /// Starts a daemon that is down, and waits until `works` returns `Some` for its address. If the daemon exits first,
    /// returns its exit code and log.
    #[track_caller]
    pub fn restart_or_exit(
        &mut self,
        daemon_id: DaemonId,
        mut works: impl FnMut(&str) -> Option<()>,
    ) -> Option<DaemonExit> {
        let member = self.member(daemon_id);
        let mut daemon = self.scene.daemon(&member.name, &member.arguments);
        if let Err(exit) = daemon.try_ready() {
            return Some(exit);
        }
        let address = self.address(daemon_id);
        let has_exited = eventually("the daemon works or exits", HEALTHY_TIMEOUT, || {
            if !daemon.is_running() {
                return Some(true);
            }
            works(address).map(|()| false)
        });
        if has_exited {
            return Some(daemon.exited());
        }
        self.member_mut(daemon_id).daemon = Some(daemon);
        None
    }

    /// The arguments that a daemon is started with.
    pub fn arguments(&self, daemon_id: DaemonId) -> &[String] {
        &self.member(daemon_id).arguments
    }

    /// A daemon's data directory.
    pub fn data(&self, daemon_id: DaemonId) -> PathBuf {
        let arguments = &self.member(daemon_id).arguments;
        arguments[arguments.iter().position(|a| a == "--data").unwrap() + 1].clone().into()
    }

    /// Waits until the status reports this number of volumes as down.
    #[track_caller]
    pub fn wait_until_down(&self, volumes: usize) {
        eventually("the volumes are reported down", HEALTHY_TIMEOUT, || {
            (self.store.status()["volumes"]["down"] == volumes).then_some(())
        });
    }

    /// The number of the metadata node that listens at an address.
    #[track_caller]
    pub fn meta_at(&self, address: &str) -> usize {
        (0..self.metas.len()).find(|&n| self.address(DaemonId::Meta(n)) == address).unwrap()
    }
}

impl ClusterDaemon {
    #[track_caller]
    fn ready(&mut self) {
        self.ready = self.daemon.as_mut().unwrap().ready();
    }
}

/// The arguments of `cairn server` with this data directory, on free ports.
pub fn server_arguments(scene: &Scene, data: &Path) -> Vec<String> {
    server_arguments_with(scene, data, CONFIG)
}

/// Like [`server_arguments`], with this configuration.
pub fn server_arguments_with(scene: &Scene, data: &Path, config: &str) -> Vec<String> {
    let config = scene.file("cairn.toml", config.as_bytes()).display().to_string();
    let data = data.display().to_string();
    [
        "server",
        "--config",
        &config,
        "--listen",
        "127.0.0.1:0",
        "--swift-listen",
        "127.0.0.1:0",
        "--data",
        &data,
    ]
    .map(Into::into)
    .to_vec()
}
