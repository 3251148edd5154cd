//! Repeated power cuts while clients are active.

use crate::harness::{
    Daemon, DaemonExit, DriveFormat, MixedWorkload, PowerCutDrive, Scene, Store, TestCluster,
    command, eventually, names, needs, server_arguments_with,
};
use client::{Client, admin::LocatedChunk};
use proto::v1::{
    VerifyChunkRequest, verify_chunk_response::Verdict, volumes_client::VolumesClient,
};
use rand::RngExt;
use std::{
    collections::BTreeSet,
    path::{Path, PathBuf},
    time::{Duration, Instant},
};
use transport::Secret;

/// Number of power cuts in the main test.
const CUTS: u64 = 10;

/// Number of power cuts in the tests of other file systems and of a whole cluster.
const FEW_CUTS: u64 = 3;

/// Number of concurrent clients.
const CLIENTS: usize = 8;

const TIMEOUT: Duration = Duration::from_secs(60);

/// How long a call is retried by the workload, and by the check. The check's deadline must outlast an election.
const WORKLOAD_DEADLINE: Duration = Duration::from_secs(3);
const CHECK_DEADLINE: Duration = Duration::from_secs(30);

/// How long clients may wait for their last responses after a cut.
const CLIENT_STOP_DELAY: Duration = Duration::from_millis(100);

/// Milliseconds from the start to the cut. The first second or two include a sync of the state stores, snapshots and a
/// truncation of the log.
const UPTIME_MILLIS: std::ops::Range<u64> = 300..4_000;

/// A small reserve, and frequent snapshots, so that logs are truncated in the few seconds between cuts. Packs are
/// written and merged continuously.
const CONFIG: &str = r#"
[metadata]
partitions = 4
delete_grace = "200ms"
volume_silence = "3s"
reserve = "16MiB"
snapshot_log = "16KiB"
pack_after = "300ms"
pack_grace = 0
"#;

/// The workload across all power cuts, and the chunks that have been verified so far.
#[derive(Default)]
struct PowerCutHistory {
    workload: MixedWorkload,
    verified: BTreeSet<String>,
    /// Whether any object was found in a pack.
    packed: bool,
}

impl PowerCutHistory {
    /// Runs the workload until `cut` has cut and restored the power.
    fn run_round<T>(&self, scene: &Scene, store: &Store, round: u64, cut: impl FnOnce() -> T) -> T {
        let since = Instant::now();
        let client = store.client(WORKLOAD_DEADLINE);
        let puts = self.workload.counts.puts();
        let clients = self.workload.start(scene, &client, CLIENTS, round);
        let uptime = Duration::from_millis(rand::rng().random_range(UPTIME_MILLIS));
        eventually("the clients make progress", TIMEOUT, || {
            let counts = &self.workload.counts;
            let has_progress = counts.puts() >= puts + 10 && counts.fewest() >= round as usize;
            (since.elapsed() >= uptime && has_progress).then_some(())
        });
        let cut = cut();
        clients.stop(scene, CLIENT_STOP_DELAY);
        cut
    }

    /// Returns a message for each wrong object and each damaged chunk. `secret` is the cluster's secret file.
    fn check(&mut self, scene: &Scene, store: &Store, secret: &Path) -> Vec<String> {
        let client = store.client(CHECK_DEADLINE);
        let mut failures = scene.run(self.workload.check(&client));
        failures.extend(scene.run(self.check_chunks(&client, secret)));
        failures
    }

    /// Verifies every referenced chunk on its disk. A successful read is not enough, because redundancy would hide a
    /// lost chunk.
    async fn check_chunks(&mut self, client: &Client, secret: &Path) -> Vec<String> {
        let secret = Secret::read(secret).unwrap();
        let key = secret.access_key();
        let mut failures = Vec::new();
        for (container, object) in self.workload.object_paths() {
            let (account, container, object) = names(&container, &object);
            let locate = || client.place_of_object(&account, &container, &object);
            let location = match locate().await {
                Ok(location) => location,
                Err(error) => {
                    failures.push(format!("{container}/{object} cannot be located: {error}"));
                    continue;
                }
            };
            self.packed |= matches!(location.small, Some(model::SmallPlace::Packed { .. }));
            for LocatedChunk { name, volume, .. } in location.located.chunks {
                let Some(volume) = volume else { continue };
                if !self.verified.insert(name.to_string()) {
                    continue;
                }
                let channel =
                    transport::channel(secret.connector(), &volume.address, &key, CHECK_DEADLINE);
                let request = VerifyChunkRequest {
                    volume: volume.id.0,
                    chunk: name.to_string(),
                    origin: vec![],
                };
                let response = VolumesClient::new(channel.unwrap()).verify_chunk(request).await;
                let response = response.unwrap().into_inner();
                // A pack may have been merged into another meanwhile.
                if response.verdict() != Verdict::Whole
                    && locate().await.unwrap().small == location.small
                {
                    let reason = (response.verdict(), &response.reason);
                    failures.push(format!("{container}/{object}: chunk {name} is {reason:?}"));
                }
            }
        }
        failures
    }

    /// Asserts that the cuts interrupted requests, and that every kind of operation ran.
    fn assert_coverage(&self, cuts: u64) {
        let counts = &self.workload.counts;
        assert!(counts.fewest() >= cuts as usize && counts.uncertain() > 0, "{counts:?}");
        assert!(self.packed || cuts < CUTS, "no pack was written");
        eprintln!("{cuts} cuts: {counts:?}, {} chunks verified", self.verified.len());
    }
}

/// `cairn server` on a drive.
struct ServerOnDrive<'a> {
    scene: &'a Scene,
    drive: &'a PowerCutDrive,
    arguments: Vec<String>,
    /// Whether the drive looks like a hard disk.
    spins: bool,
}

impl<'a> ServerOnDrive<'a> {
    fn new(scene: &'a Scene, drive: &'a PowerCutDrive) -> Self {
        let arguments = server_arguments_with(scene, &drive.path().join("data"), CONFIG);
        Self { scene, drive, arguments, spins: false }
    }

    fn secret(&self) -> PathBuf {
        self.drive.path().join("data/secret")
    }

    fn start(&self) -> Result<(Daemon, Store), DaemonExit> {
        let command = if self.spins { self.drive.command_on_hard_disk() } else { command() };
        let mut server = self.scene.daemon_with_command(command, "server", &self.arguments);
        let ready = server.try_ready()?;
        Ok((server, Store { credentials: ready["credentials"].as_str().unwrap().into() }))
    }

    fn cut(&self, mut server: Daemon) -> Result<(), String> {
        server.freeze();
        self.drive.cut();
        server.kill();
        self.drive.restore()
    }
}

fn survive_cuts(format: DriveFormat, spins: bool, cuts: u64) {
    let scene = Scene::heavy();
    let drive = PowerCutDrive::new(&scene, format);
    let launcher = ServerOnDrive { spins, ..ServerOnDrive::new(&scene, &drive) };
    let mut history = PowerCutHistory::default();
    let (mut server, mut store) = launcher.start().unwrap();
    for cut in 1..=cuts {
        history.run_round(&scene, &store, cut, || launcher.cut(server)).unwrap();
        (server, store) =
            launcher.start().unwrap_or_else(|reason| panic!("after cut {cut}: {reason:?}"));
        let failures = history.check(&scene, &store, &launcher.secret());
        assert!(failures.is_empty(), "after cut {cut}: {failures:#?}");
        assert!(!server.log().contains("panicked"), "after cut {cut}");
    }
    // Some cuts came before a snapshot, and some after one.
    assert!(server.log().contains("taking a snapshot"));
    history.assert_coverage(cuts);
    assert_eq!(drive.path().join("data/volumes/1/journal").exists(), spins);
}

#[test]
fn server_survives_ten_power_cuts() {
    needs!("mounts");
    survive_cuts(DriveFormat::Ext4, false, CUTS);
}

#[test]
fn journal_of_a_hard_disk_survives_ten_power_cuts() {
    needs!("mounts");
    survive_cuts(DriveFormat::Ext4, true, CUTS);
}

#[test]
fn server_on_xfs_survives_power_cuts() {
    needs!("mounts");
    survive_cuts(DriveFormat::Xfs, true, FEW_CUTS);
}

/// All daemons lose power at the same time.
#[test]
fn cluster_survives_power_cuts() {
    needs!("mounts");
    let scene = Scene::heavy();
    let drive = PowerCutDrive::new(&scene, DriveFormat::Ext4);
    let mut history = PowerCutHistory::default();
    let mut cluster = TestCluster::start_in(&scene, drive.path(), CONFIG, 3, &[2, 2, 2]);
    for cut in 1..=FEW_CUTS {
        let store = Store { credentials: cluster.store.credentials.clone() };
        let cut_power = || {
            cluster.kill_all_after(|| drive.cut());
            drive.restore()
        };
        history.run_round(&scene, &store, cut, cut_power).unwrap();
        cluster.restart(&cluster.daemon_ids());
        let failures = history.check(&scene, &store, &scene.path("secret"));
        assert!(failures.is_empty(), "after cut {cut}: {failures:#?}");
    }
    history.assert_coverage(FEW_CUTS);
}

/// Checks the method itself: these cuts lose unsynced data, and the check detects that. Otherwise the tests above would
/// prove nothing. One cut may lose nothing, because the kernel can write the drive's cache back at any time.
#[test]
fn drive_that_does_not_flush_is_detected() {
    needs!("mounts");
    assert!((0..FEW_CUTS).any(|_| is_cut_without_flush_detected()));
}

fn is_cut_without_flush_detected() -> bool {
    let scene = Scene::heavy();
    let drive = PowerCutDrive::new(&scene, DriveFormat::Ext4WithoutFlush);
    let (launcher, mut history) = (ServerOnDrive::new(&scene, &drive), PowerCutHistory::default());
    let (server, store) = launcher.start().unwrap();
    let restored = history.run_round(&scene, &store, 1, || launcher.cut(server));
    let failures = restored.map(|()| match launcher.start() {
        Ok((_server, store)) => history.check(&scene, &store, &launcher.secret()),
        Err(exit) => vec![format!("{exit:?}")],
    });
    failures != Ok(Vec::new())
}
