//! Membership changes, backups, restores and secrets, with the commands of the manual in `deploy/docs/operate`.

mod backup_schedule;
mod changes;
mod credentials;
mod disk_recovery;
mod encrypted_objects;
mod mixed_ages;
mod peers;
mod restores;
mod sets;
mod sources;

use crate::harness::{
    CliOutput, DaemonId, NumberedObject, Scene, TestCluster, WriteLoad, chunk_files, eventually,
    program, read_volume_id, tested_binary,
};
use serde_json::Value;
use std::{
    collections::BTreeMap,
    fmt::Display,
    path::{Path, PathBuf},
    time::Duration,
};

const TIMEOUT: Duration = Duration::from_secs(120);

/// Short delays for everything that deletes data.
const CONFIG: &str = r#"
[metadata]
partitions = 2
default_policy = "THREECOPIES"
delete_grace = "1s"
pack_after = "200ms"
pack_grace = 0
upload_limit = "10s"
takeover_after = "5s"
"#;

fn start_cluster<'a>(
    scene: &'a Scene,
    metas: usize,
    volumes: &[usize],
) -> (TestCluster<'a>, ManualRunner<'a>) {
    let cluster = TestCluster::start_in(scene, &scene.path(""), CONFIG, metas, volumes);
    let operator = ManualRunner::new(scene, &cluster.store.credentials);
    (cluster, operator)
}

/// Runs commands as the manual prints them, with the test's paths and addresses in place of its examples.
struct ManualRunner<'a> {
    scene: &'a Scene,
    credentials: PathBuf,
    substitutions: BTreeMap<&'static str, String>,
    machines: usize,
}

impl<'a> ManualRunner<'a> {
    fn new(scene: &'a Scene, credentials: &Path) -> Self {
        let mut operator = Self {
            scene,
            credentials: credentials.into(),
            substitutions: BTreeMap::new(),
            machines: 0,
        };
        operator.substitute("/etc/cairn/", scene.path("").display());
        operator.substitute("/backups/", scene.path("").display());
        operator
    }

    fn substitute(&mut self, example: &'static str, real: impl Display) {
        self.substitutions.insert(example, real.to_string());
    }

    /// The arguments of a command, after substitution.
    fn arguments(&self, line: &str) -> Vec<String> {
        let line = self
            .substitutions
            .iter()
            .fold(line.to_owned(), |line, (example, real)| line.replace(example, real));
        line.strip_prefix("cairn ").unwrap().split(' ').map(str::to_owned).collect()
    }

    #[track_caller]
    fn run(&self, line: &str) -> CliOutput {
        let mut command = program(Path::new(tested_binary()));
        command.args(self.arguments(line)).env("CAIRN_CREDENTIALS", &self.credentials);
        CliOutput::of(&mut command)
    }

    #[track_caller]
    fn text(&self, line: &str) -> String {
        String::from_utf8(self.run(line).ok().stdout).unwrap()
    }

    /// Maps `/var/lib/cairn` to a new directory, and `example` to the new machine's address.
    fn new_machine(&mut self, example: &'static str, address: &str) {
        self.machines += 1;
        self.substitute(
            "/var/lib/cairn",
            self.scene.path(format!("machine{}", self.machines)).display(),
        );
        self.substitute(example, address);
    }

    #[track_caller]
    fn create_token(&mut self, line: &str) {
        self.substitute("TOKEN", self.text(line).trim());
    }

    /// Starts a metadata node that joins, at a free address unless one is given.
    #[track_caller]
    fn join(&mut self, cluster: &mut TestCluster, address: Option<&str>) -> DaemonId {
        let address = address.map_or_else(|| self.scene.free_address(), str::to_owned);
        self.new_machine("node4:7800", &address);
        self.create_token("cairn token --role meta");
        self.run("cairn join TOKEN --data /var/lib/cairn --listen node4:7800").ok();
        cluster.add_meta(&address, self.arguments("cairn meta --config /var/lib/cairn/cairn.toml"))
    }

    /// Waits until `count` nodes are in this state.
    #[track_caller]
    fn wait_for_nodes(&self, count: usize, state: &str) {
        eventually(&format!("{count} nodes are {state}"), TIMEOUT, || {
            let member_lines =
                String::from_utf8(self.run("cairn member list --json").stdout).unwrap();
            let nodes =
                member_lines.lines().map(|line| serde_json::from_str::<Value>(line).unwrap());
            (nodes.filter(|node| node["state"] == state).count() == count).then_some(())
        });
    }

    /// Runs `cairn volume <verb>` for volumes.
    #[track_caller]
    fn volume_command(&self, verb: &str, volumes: &[PathBuf]) {
        for volume in volumes {
            self.run(&format!("cairn volume {verb} {}", read_volume_id(volume))).ok();
        }
    }

    /// Moves all chunks of the first chunk server to the second, whose volumes were locked.
    #[track_caller]
    fn drain_all(&self, cluster: &TestCluster) {
        let files: Vec<_> =
            cluster.volumes(0).iter().flat_map(|volume| chunk_files(volume)).collect();
        self.volume_command("unlock", &cluster.volumes(1));
        self.volume_command("drain", &cluster.volumes(0));
        eventually("every chunk has left its old volume", TIMEOUT, || {
            files.iter().all(|file| !file.exists()).then_some(())
        });
    }

    /// Starts the node that was restored for `node1:7800`.
    #[track_caller]
    fn start_restored(&self, cluster: &mut TestCluster) -> DaemonId {
        let line = "cairn meta --config /etc/cairn/cairn.toml --data /var/lib/cairn/new --listen node1:7800 --secret /etc/cairn/secret";
        let node = cluster.add_meta(&self.substitutions["node1:7800"], self.arguments(line));
        cluster.daemon(node).ready();
        node
    }

    /// Restores the backup on a new machine, and starts the node.
    #[track_caller]
    fn restore(&mut self, cluster: &mut TestCluster, address: &str) -> DaemonId {
        self.new_machine("node1:7800", address);
        self.run(
            "cairn restore /backups/cairn.backup --data /var/lib/cairn/new --address node1:7800",
        )
        .ok();
        self.start_restored(cluster)
    }

    /// Waits until all volumes are searched.
    #[track_caller]
    fn wait_for_search(&self) -> Value {
        self.run("cairn recovery show --wait 1h --json").json()
    }

    /// Salvages the objects that were written after the backup, and asserts that `objects` are among them.
    #[track_caller]
    fn salvage_and_check(&self, objects: &[NumberedObject]) {
        let claim = self.run("cairn recovery claim found --secret-file /etc/cairn/secret");
        // Writers that were killed leave uploads that are listed as incomplete.
        if !claim.stderr.contains("the salvage is not exact") {
            claim.ok();
        }
        for object in objects {
            let read = self.run(&format!(
                "cairn object get found default/{}/{} -",
                object.container(),
                object.0
            ));
            assert!(read.ok().stdout == object.bytes(), "{object:?} has the wrong data");
        }
    }
}

/// Kills daemons, and removes their data directories.
fn destroy(cluster: &mut TestCluster, nodes: &[DaemonId]) {
    for &node in nodes {
        cluster.kill(node);
        std::fs::remove_dir_all(cluster.data(node)).unwrap();
    }
}

/// Covers the `sh` blocks of two pages; `tests/manual` runs their `console` blocks.
#[test]
fn every_command_of_the_manual_is_in_a_test() {
    let tests = [
        include_str!("mod.rs"),
        include_str!("changes.rs"),
        include_str!("credentials.rs"),
        include_str!("disk_recovery.rs"),
        include_str!("encrypted_objects.rs"),
        include_str!("restores.rs"),
        include_str!("sources.rs"),
        include_str!("backup_schedule.rs"),
    ];
    let folder = concat!(env!("CARGO_MANIFEST_DIR"), "/../../deploy/docs/operate");
    let read = |name: &str| std::fs::read_to_string(Path::new(folder).join(name)).unwrap();
    // The sections before this one install the cluster.
    let cluster = read("../install/cluster.md");
    let (_, changes) = cluster.split_once("\n## Grow one server to three\n").unwrap();
    let restores = read("backup-and-restore.md");
    let pages = [changes, restores.as_str()].concat().replace("\\\n", " ");
    let commands: Vec<_> = pages
        .split("```")
        .filter(|block| block.starts_with("sh\n"))
        .flat_map(str::lines)
        .filter(|line| line.starts_with("cairn "))
        // `tests/operating/test_secret_shares.py` reads these from the page, and runs them.
        .filter(|line| !line.starts_with("cairn secret export"))
        .collect();
    assert!(commands.len() > 20);
    for line in commands {
        let words: Vec<_> = line.split_whitespace().take_while(|word| *word != "#").collect();
        let line = format!("\"{}", words.join(" "));
        assert!(tests.iter().any(|test| test.contains(&line)), "no test runs {line}\"");
    }
}
