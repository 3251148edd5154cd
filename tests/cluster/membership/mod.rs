//! Members, backups, restores and keys, by the commands of `deploy/OPERATING.md`.

mod changes;
mod keys;
mod rescues;
mod restores;

use crate::harness::{
    Answer, Cluster, Load, Numbered, Role, Scene, chunk_files, eventually, numbered, program,
};
use serde_json::Value;
use std::{
    collections::BTreeMap,
    fmt::Display,
    path::{Path, PathBuf},
    process::Stdio,
    time::Duration,
};

const PATIENCE: Duration = Duration::from_secs(120);

/// Short times for everything that deletes.
const CONFIG: &str = r#"
[metadata]
partitions = 2
default_policy = "THREECOPIES"
delete_grace = "1s"
volume_silence = "3s"
pack_after = "200ms"
pack_grace = 0
upload_limit = "10s"
takeover_after = "5s"
"#;

fn cluster<'a>(scene: &'a Scene, metas: usize, volumes: &[usize]) -> (Cluster<'a>, Operator<'a>) {
    let cluster = Cluster::start_in(scene, &scene.path(""), CONFIG, metas, volumes);
    let operator = Operator::new(scene, &cluster.store.credentials);
    (cluster, operator)
}

/// Runs command lines as the manual has them, with the test's paths and addresses in place of its examples.
struct Operator<'a> {
    scene: &'a Scene,
    credentials: PathBuf,
    words: BTreeMap<&'static str, String>,
    machines: usize,
}

impl<'a> Operator<'a> {
    fn new(scene: &'a Scene, credentials: &Path) -> Self {
        let mut operator =
            Self { scene, credentials: credentials.into(), words: BTreeMap::new(), machines: 0 };
        operator.means("/etc/cairn/", scene.path("").display());
        operator.means("/backups/", scene.path("").display());
        operator
    }

    fn means(&mut self, example: &'static str, real: impl Display) {
        self.words.insert(example, real.to_string());
    }

    /// The arguments of a line.
    fn arguments(&self, line: &str) -> Vec<String> {
        let line = self
            .words
            .iter()
            .fold(line.to_owned(), |line, (example, real)| line.replace(example, real));
        line.strip_prefix("cairn ").unwrap().split(' ').map(str::to_owned).collect()
    }

    #[track_caller]
    fn run(&self, line: &str) -> Answer {
        let mut command = program(Path::new(env!("CARGO_BIN_EXE_cairn")));
        command.args(self.arguments(line)).env("CAIRN_CREDENTIALS", &self.credentials);
        Answer::finish(
            command
                .stdin(Stdio::null())
                .stdout(Stdio::piped())
                .stderr(Stdio::piped())
                .spawn()
                .unwrap(),
        )
    }

    #[track_caller]
    fn text(&self, line: &str) -> String {
        String::from_utf8(self.run(line).ok().out).unwrap()
    }

    /// From now on `/var/lib/cairn` is on a new machine, which has an address.
    fn new_machine(&mut self, example: &'static str, address: &str) {
        self.machines += 1;
        self.means(
            "/var/lib/cairn",
            self.scene.path(format!("machine{}", self.machines)).display(),
        );
        self.means(example, address);
    }

    #[track_caller]
    fn invite(&mut self, line: &str) {
        self.means("TOKEN", self.text(line).trim());
    }

    /// Starts a metadata node that joins, at a free address unless one is given.
    #[track_caller]
    fn join(&mut self, cluster: &mut Cluster, address: Option<&str>) -> Role {
        let address = address.map_or_else(|| self.scene.free_address(), str::to_owned);
        self.new_machine("node4:7800", &address);
        self.invite("cairn token --role meta");
        self.run("cairn join TOKEN --data /var/lib/cairn --listen node4:7800").ok();
        cluster.add_meta(&address, self.arguments("cairn meta --config /var/lib/cairn/cairn.toml"))
    }

    /// Waits until so many nodes have a state.
    #[track_caller]
    fn wait_for_nodes(&self, count: usize, state: &str) {
        eventually(&format!("{count} nodes are {state}"), PATIENCE, || {
            let listed = String::from_utf8(self.run("cairn member list --json").out).unwrap();
            let nodes = listed.lines().map(|line| serde_json::from_str::<Value>(line).unwrap());
            (nodes.filter(|node| node["state"] == state).count() == count).then_some(())
        });
    }

    /// Runs `cairn volume <verb>` for volumes.
    #[track_caller]
    fn each(&self, verb: &str, volumes: &[PathBuf]) {
        for volume in volumes {
            self.run(&format!("cairn volume {verb} {}", numbered(volume))).ok();
        }
    }

    /// Moves all chunks of the first chunk server to the second, whose volumes were locked.
    #[track_caller]
    fn drain_all(&self, cluster: &Cluster) {
        let files: Vec<_> = cluster.volumes(0).iter().flat_map(|it| chunk_files(it)).collect();
        self.each("unlock", &cluster.volumes(1));
        self.each("drain", &cluster.volumes(0));
        eventually("every chunk has gone from its place", PATIENCE, || {
            files.iter().all(|file| !file.exists()).then_some(())
        });
    }

    /// Starts the node that was restored for `node1:7800`.
    #[track_caller]
    fn start_restored(&self, cluster: &mut Cluster) -> Role {
        let line = "cairn meta --config /etc/cairn/cairn.toml --data /var/lib/cairn/new --listen node1:7800 --secret /etc/cairn/secret";
        let node = cluster.add_meta(&self.words["node1:7800"], self.arguments(line));
        cluster.daemon(node).ready();
        node
    }

    /// Restores the backup on a new machine, and starts the node.
    #[track_caller]
    fn restore(&mut self, cluster: &mut Cluster, address: &str) -> Role {
        self.new_machine("node1:7800", address);
        self.run(
            "cairn restore /backups/cairn.backup --data /var/lib/cairn/new --address node1:7800",
        )
        .ok();
        self.start_restored(cluster)
    }

    /// Waits until all volumes are searched.
    #[track_caller]
    fn searched(&self) -> Value {
        self.run("cairn recovery show --wait 1h --json").json()
    }

    /// Claims the contents that the backup does not know. These objects must be among them.
    #[track_caller]
    fn claim(&self, objects: &[Numbered]) {
        self.run("cairn recovery claim found --secret-file /etc/cairn/secret").ok();
        for object in objects {
            let read = self.run(&format!(
                "cairn object get found default/{}/{} -",
                object.container(),
                object.0
            ));
            assert!(read.ok().out == object.bytes(), "{object:?} is another");
        }
    }
}

/// Kills daemons, and removes their data directories.
fn destroy(cluster: &mut Cluster, nodes: &[Role]) {
    for &node in nodes {
        cluster.kill(node);
        std::fs::remove_dir_all(cluster.data(node)).unwrap();
    }
}

#[test]
fn every_command_of_the_manual_is_in_a_test() {
    let tests = [
        include_str!("mod.rs"),
        include_str!("changes.rs"),
        include_str!("keys.rs"),
        include_str!("rescues.rs"),
        include_str!("restores.rs"),
    ];
    let page = include_str!("../../../deploy/OPERATING.md").replace("\\\n", " ");
    let commands: Vec<_> = page.lines().filter(|line| line.starts_with("cairn ")).collect();
    assert!(commands.len() > 20);
    for line in commands {
        let words: Vec<_> = line.split_whitespace().take_while(|word| *word != "#").collect();
        let line = format!("\"{}", words.join(" "));
        assert!(tests.iter().any(|test| test.contains(&line)), "no test runs {line}\"");
    }
}
