//! A metadata node whose data was lost, rolled back or corrupted fails to start and reports why. The other nodes
//! continue, and no acknowledged write is lost.

use crate::harness::{
    DaemonExit, DaemonId, Scene, TestCluster, WriteHistory, WriteLoad, caught_up, copy, eventually,
    replace,
};
use client::Client;
use rustix::process::Signal;
use std::{
    collections::{BTreeMap, BTreeSet},
    ops::Range,
    path::{Path, PathBuf},
    time::{Duration, Instant},
};

const TIMEOUT: Duration = Duration::from_secs(180);

/// How long a call is retried. Checks must outlast an election.
const DEADLINE: Duration = Duration::from_secs(30);

/// Frequent snapshots, so that logs are truncated during a test.
const CONFIG: &str = r#"
[metadata]
partitions = 4
delete_grace = "200ms"
reserve = "16MiB"
snapshot_log = "16KiB"
"#;

/// The node that the tests damage, and a healthy one.
const NODE: DaemonId = DaemonId::Meta(1);
const OTHER: DaemonId = DaemonId::Meta(2);

/// Number of concurrent writers.
const WRITERS: usize = 4;

/// A cluster of three metadata nodes, and the history of its writes.
struct ReplicaTest<'a> {
    scene: &'a Scene,
    cluster: TestCluster<'a>,
    client: Client,
    histories: Vec<WriteHistory>,
}

impl<'a> ReplicaTest<'a> {
    fn new(scene: &'a Scene) -> Self {
        Self::with_config(scene, CONFIG)
    }

    fn with_config(scene: &'a Scene, config: &str) -> Self {
        let cluster = TestCluster::start_in(scene, &scene.path(""), config, 3, &[3]);
        let client = cluster.store.client(DEADLINE);
        Self { scene, cluster, client, histories: Vec::new() }
    }

    fn start_writers(&self) -> WriteLoad {
        let round = self.histories.len() as u64 + 1;
        WriteLoad::start(self.scene, &self.client, WRITERS, "THREECOPIES", round)
    }

    /// Replaces the writers with paced ones, once the node's log is long enough.
    fn slow_down(&mut self, load: WriteLoad) -> WriteLoad {
        self.finish(load);
        let round = self.histories.len() as u64 + 1;
        WriteLoad::paced(self.scene, &self.client, WRITERS, "THREECOPIES", round)
    }

    /// Waits until every container has acknowledged new writes.
    fn wait_for_writes(&self, load: &WriteLoad) {
        let since = Instant::now();
        eventually("writes are acknowledged", TIMEOUT, || {
            (load.fewest_acknowledged(since) >= 4).then_some(())
        });
    }

    fn finish(&mut self, load: WriteLoad) {
        self.histories.push(load.finish(self.scene));
    }

    /// Writes some objects, and stops the writers.
    fn write(&mut self) {
        let load = self.start_writers();
        self.wait_for_writes(&load);
        self.finish(load);
    }

    /// Takes a point-in-time copy of the running node's directory.
    fn copy_running(&mut self, to: &Path) {
        let data = self.cluster.data(NODE);
        let daemon = self.cluster.daemon(NODE);
        daemon.freeze();
        copy(&data, to);
        daemon.signal(Signal::CONT);
    }

    fn wait_for_node(&self) {
        let address = self.cluster.address(NODE);
        eventually("the node catches up", TIMEOUT, || caught_up(self.scene, &self.client, address));
    }

    /// Restarts the node with intact data. Then checks all writes while the majority depends on it.
    fn assert_node_recovers(&mut self) {
        self.cluster.restart(&[NODE]);
        self.wait_for_node();
        self.cluster.kill(OTHER);
        let fresh_client = self.cluster.store.client(DEADLINE);
        self.check_with(&fresh_client);
        self.cluster.restart(&[OTHER]);
    }

    /// Asserts that no acknowledged write is lost.
    fn check(&self) {
        self.check_with(&self.client);
    }

    fn check_with(&self, client: &Client) {
        self.histories.iter().for_each(|history| history.check(self.scene, client));
    }
}

#[track_caller]
fn assert_exit_log(exit: &DaemonExit, expected: &[&str]) {
    assert_eq!(exit.code, Some(1), "{}", exit.log);
    for words in expected {
        assert!(exit.log.contains(words), "{words:?} is not in {}", exit.log);
    }
    assert!(!exit.log.contains("panicked"), "{}", exit.log);
}

/// The segments of a log, in order.
fn segments(log: &Path) -> BTreeMap<PathBuf, Vec<u8>> {
    let files = std::fs::read_dir(log).unwrap().map(|entry| entry.unwrap().path());
    let segments = files.filter(|path| path.extension().is_some_and(|name| name == "wal"));
    // A segment that is no longer needed may be deleted meanwhile.
    segments.filter_map(|path| Some((path.clone(), std::fs::read(path).ok()?))).collect()
}

fn flip_bit(path: &Path, at: usize) {
    let mut bytes = std::fs::read(path).unwrap();
    bytes[at] ^= 0x10;
    std::fs::write(path, bytes).unwrap();
}

#[test]
fn wiped_node_is_rejected_until_its_data_is_restored() {
    let scene = Scene::new();
    let mut test = ReplicaTest::new(&scene);
    let load = test.start_writers();
    test.wait_for_writes(&load);
    test.cluster.kill(NODE);
    let load = test.slow_down(load);
    let (data, aside) = (test.cluster.data(NODE), scene.path("aside"));
    std::fs::rename(&data, &aside).unwrap();

    for _ in 0..2 {
        let exit = test.cluster.expect_startup_failure(NODE);
        assert_exit_log(&exit, &["belongs to a new node", "is not a member", "Restore its data"]);
        test.wait_for_writes(&load);
    }
    test.finish(load);
    test.check();

    replace(&data, &aside);
    test.assert_node_recovers();
}

#[test]
fn rolled_back_node_is_quarantined_until_its_latest_data_is_restored() {
    let scene = Scene::new();
    let mut test = ReplicaTest::new(&scene);
    let load = test.start_writers();
    test.wait_for_writes(&load);
    let data = test.cluster.data(NODE);
    let [old, later, newest] = ["old", "later", "newest"].map(|name| scene.path(name));
    // Take one copy during the node's first run, and one during its second.
    test.copy_running(&old);
    test.cluster.kill(NODE);
    test.cluster.restart(&[NODE]);
    test.wait_for_writes(&load);
    test.copy_running(&later);
    // The node may not have reported its most recent syncs to the others.
    let entries = |data: &Path| {
        let frames = segments(&data.join("log")).into_values().flat_map(|bytes| frames(&bytes));
        frames.map(|frame| (frame.kind == ENTRY).then_some(frame.sequence)).max().flatten()
    };
    let before = entries(&later);
    eventually("the node acknowledges more entries", TIMEOUT, || {
        (entries(&data) > before.map(|sequence| sequence + 100)).then_some(())
    });
    test.cluster.stop(NODE);
    let load = test.slow_down(load);
    copy(&data, &newest);

    const BOOT: [&str; 3] = [
        "is quarantined",
        "its data directory does not contain that boot",
        "while all nodes were stopped",
    ];
    const LOG: [&str; 3] =
        ["is quarantined", "had synced its log up to sequence", "while all nodes were stopped"];
    // The node detects this case by itself: its log is older than its state.
    const OWN: [&str; 3] =
        ["its state has applied entry", "is an older copy", "remove `state` from it"];
    for (copy, part, expected) in
        [(&old, "", BOOT), (&later, "", LOG), (&later, "log", OWN), (&old, "node.json", BOOT)]
    {
        replace(&data, &newest);
        match part {
            "node.json" => drop(std::fs::copy(copy.join(part), data.join(part)).unwrap()),
            _ => replace(&data.join(part), &copy.join(part)),
        }
        assert_exit_log(&test.cluster.expect_startup_failure(NODE), &expected);
    }
    test.wait_for_writes(&load);
    // The quarantine is permanent, whichever other nodes are up.
    test.cluster.kill(OTHER);
    assert_exit_log(&test.cluster.expect_startup_failure(NODE), &BOOT);
    test.cluster.restart(&[OTHER]);
    test.wait_for_writes(&load);
    test.finish(load);
    test.check();

    replace(&data, &newest);
    test.assert_node_recovers();
}

/// A frame of the log and its position, as described in `wal/FORMAT.md`.
#[derive(Debug, Clone)]
struct LogFrame {
    kind: u8,
    sequence: u64,
    durable: u64,
    index: u64,
    at: usize,
    payload: Range<usize>,
}

/// The length of a frame's header. `wal/FORMAT.md` gives the offsets of its fields.
const FRAME_HEADER_BYTES: usize = 48;

/// The frames of a segment.
fn frames(bytes: &[u8]) -> Vec<LogFrame> {
    let u32_at = |at: usize| u32::from_le_bytes(bytes[at..at + 4].try_into().unwrap());
    let u64_at = |at: usize| u64::from_le_bytes(bytes[at..at + 8].try_into().unwrap());
    let mut frames: Vec<LogFrame> = Vec::new();
    let mut at = 0;
    while at + FRAME_HEADER_BYTES <= bytes.len() {
        let payload = at + FRAME_HEADER_BYTES..at + FRAME_HEADER_BYTES + u32_at(at + 4) as usize;
        let sequence = u64_at(at + 16);
        let follows = frames.last().is_none_or(|last| last.sequence + 1 == sequence);
        if payload.end > bytes.len()
            || !follows
            || crc32fast::hash(&bytes[at + 4..payload.end]) != u32_at(at)
        {
            break;
        }
        let next = payload.end.next_multiple_of(8);
        frames.push(LogFrame {
            kind: bytes[at + 44],
            sequence,
            durable: u64_at(at + 24),
            index: u64_at(at + 32),
            at,
            payload,
        });
        at = next;
    }
    frames
}

/// The frames that a later frame of their segment proves to have been synced. The last batch of a killed node is left
/// out: damage to it is harmless, because the node's next start has written that batch again.
fn synced_frames(bytes: &[u8]) -> Vec<LogFrame> {
    let mut frames = frames(bytes);
    let durable = frames.last().map_or(0, |last| last.durable);
    frames.retain(|frame| frame.sequence <= durable);
    frames
}

/// Kinds of frames, as `wal/FORMAT.md` numbers them.
const ENTRY: u8 = 4;
const PURGE: u8 = 7;
const FREE: u8 = 11;
const KINDS: [(u8, &str); 11] = [
    (1, "begin"),
    (2, "group"),
    (3, "ready"),
    (ENTRY, "entry"),
    (5, "moved"),
    (6, "truncate"),
    (PURGE, "purge"),
    (8, "put, as of a vote"),
    (9, "drop"),
    (10, "mark"),
    (FREE, "free"),
];

/// The frame kinds that the segments always contain, however much of the log was truncated. See [`KINDS`].
const ALWAYS_PRESENT: [u8; 5] = [1, 3, ENTRY, PURGE, 8];

#[test]
fn a_flipped_bit_in_a_frame_of_any_kind_keeps_a_node_from_starting() {
    let scene = Scene::new();
    let mut test = ReplicaTest::new(&scene);
    let load = test.start_writers();
    test.wait_for_writes(&load);
    let log = test.cluster.data(NODE).join("log");
    eventually("the log is truncated", TIMEOUT, || {
        let has_purge =
            |bytes: Vec<u8>| synced_frames(&bytes).iter().any(|frame| frame.kind == PURGE);
        segments(&log).into_values().any(has_purge).then_some(())
    });
    test.cluster.kill(NODE);
    // Restart the node, so that there are two segments.
    test.cluster.restart(&[NODE]);
    test.wait_for_writes(&load);
    test.cluster.kill(NODE);
    let load = test.slow_down(load);

    let segment_files = segments(&log);
    let candidates = segment_files.iter().map(|(path, bytes)| (path, synced_frames(bytes)));
    let candidates: Vec<_> =
        candidates.flat_map(|(p, f)| f.into_iter().map(move |f| (p, f))).collect();
    // A segment that was about to be deleted when the node was killed is never read.
    let freed: Vec<String> = segment_files
        .values()
        .flat_map(|bytes| frames(bytes))
        .filter(|frame| frame.kind == FREE)
        .map(|frame| format!("{:016x}-", frame.index))
        .collect();
    let is_freed = |path: &Path| {
        let name = path.file_name().unwrap().to_str().unwrap();
        freed.iter().any(|id| name.starts_with(id))
    };
    let candidates: Vec<_> = candidates.into_iter().filter(|(path, _)| !is_freed(path)).collect();
    let mut tested_kinds = BTreeSet::new();
    for (kind, name) in KINDS {
        // Any frame of this kind would do.
        let newest = candidates.iter().rfind(|(_, f)| f.kind == kind);
        let Some((path, frame)) = newest else { continue };
        tested_kinds.insert(kind);
        let at = match frame.payload.is_empty() {
            true => frame.at + 24,
            false => frame.payload.start + frame.payload.len() / 2,
        };
        flip_bit(path, at);
        let before = segments(&log);
        let exit = test.cluster.expect_startup_failure(NODE);
        let offset_text = format!("byte {}", frame.at);
        let file = path.file_name().unwrap().to_str().unwrap();
        assert_exit_log(&exit, &["the log is damaged", file, &offset_text]);
        assert!(segments(&log) == before, "the node modified its corrupt log: {name}");
        flip_bit(path, at);
    }
    assert!(ALWAYS_PRESENT.iter().all(|kind| tested_kinds.contains(kind)), "{tested_kinds:?}");
    test.wait_for_writes(&load);
    test.finish(load);
    test.check();
    test.assert_node_recovers();
}

#[test]
fn lost_log_tail_is_not_mistaken_for_a_torn_write() {
    let scene = Scene::new();
    // Turn frequent snapshots off: one that covers the lost entries would be mistaken for a snapshot that another
    // member sent.
    let mut test =
        ReplicaTest::with_config(&scene, &CONFIG.replace("snapshot_log = \"16KiB\"", ""));
    for _ in 0..3 {
        test.write();
    }
    test.wait_for_node();
    test.cluster.stop(NODE);
    let (data, newest) = (test.cluster.data(NODE), scene.path("newest"));
    copy(&data, &newest);
    let (path, mut bytes) = segments(&data.join("log")).pop_last().unwrap();
    // Cut 60 entries, because the node may not have reported its very last ones to the others.
    let frames = frames(&bytes);
    let lost = frames.iter().rev().filter(|frame| frame.kind == ENTRY).nth(60).unwrap();
    bytes[lost.at..].fill(0);
    std::fs::write(&path, bytes).unwrap();

    // The node's own state is ahead of the remaining log. Without that state, its peers detect the loss.
    let exit = test.cluster.expect_startup_failure(NODE);
    assert_exit_log(&exit, &["its state has applied entry", "the end of the log is lost"]);
    std::fs::remove_dir_all(data.join("state")).unwrap();
    let exit = test.cluster.expect_startup_failure(NODE);
    assert_exit_log(&exit, &["is quarantined", "the end of its log is lost"]);
    test.write();
    test.check();
    replace(&data, &newest);
    test.assert_node_recovers();
}

/// Files below a directory.
fn files_below(dir: &Path) -> Vec<PathBuf> {
    let entries = std::fs::read_dir(dir).unwrap().map(|entry| entry.unwrap().path());
    let below = entries.map(|path| if path.is_dir() { files_below(&path) } else { vec![path] });
    below.flatten().collect()
}

#[test]
fn corrupt_snapshots_are_skipped_and_startup_fails_if_none_is_valid() {
    let scene = Scene::new();
    let mut test = ReplicaTest::new(&scene);
    let load = test.start_writers();
    let data = test.cluster.data(NODE);
    let snapshots = || {
        let is_snapshot = |path: &PathBuf| path.extension().is_some_and(|name| name == "snapshot");
        let mut by_partition = BTreeMap::<PathBuf, Vec<PathBuf>>::new();
        for path in files_below(&data.join("snapshots")).into_iter().filter(is_snapshot) {
            by_partition.entry(path.parent().unwrap().into()).or_default().push(path);
        }
        by_partition
    };
    // Wait until a partition has two snapshots and the log is truncated.
    eventually("snapshots are taken", TIMEOUT, || {
        let frames = segments(&data.join("log")).into_values().flat_map(|bytes| frames(&bytes));
        let has_purge = frames.into_iter().any(|frame| frame.kind == PURGE);
        (has_purge && snapshots().values().any(|files| files.len() == 2)).then_some(())
    });
    test.cluster.kill(NODE);
    let damage = |path: &Path| flip_bit(path, std::fs::metadata(path).unwrap().len() as usize / 2);

    // The state is lost and the newest snapshot is corrupt, so the node uses the previous snapshot.
    std::fs::remove_dir_all(data.join("state")).unwrap();
    for partition_snapshots in snapshots().values().filter(|files| files.len() == 2) {
        damage(partition_snapshots.iter().max().unwrap());
    }
    test.cluster.restart(&[NODE]);
    assert!(test.cluster.daemon(NODE).log_since_start().contains("a snapshot is damaged"));
    test.wait_for_writes(&load);
    test.cluster.kill(NODE);

    // Now every snapshot is corrupt.
    std::fs::remove_dir_all(data.join("state")).unwrap();
    snapshots().values().flatten().for_each(|path| damage(path));
    let exit = test.cluster.expect_startup_failure(NODE);
    assert_exit_log(&exit, &["no intact snapshot covers the gap"]);
    test.wait_for_writes(&load);
    test.finish(load);
    test.check();
}

#[test]
fn corrupt_state_store_returns_no_wrong_data_and_is_rebuilt_from_the_log() {
    let scene = Scene::new();
    let mut test = ReplicaTest::new(&scene);
    test.write();
    test.wait_for_node();
    let state = test.cluster.data(NODE).join("state");
    test.cluster.stop(NODE);
    // Pick the largest file of each kind. A file's kind is its name without the digits.
    let mut kinds = BTreeMap::new();
    for path in files_below(&state) {
        let name = path.strip_prefix(&state).unwrap().display().to_string();
        let kind = name.replace(|c: char| c.is_ascii_digit(), "");
        let size = std::fs::metadata(&path).unwrap().len();
        let largest = kinds.entry(kind).or_insert((0, path.clone()));
        *largest = (size, path).max(largest.clone());
    }
    kinds.retain(|_, (size, _)| *size > 0);
    assert!(kinds.len() >= 3, "{kinds:?}");
    let intact_copy = scene.path("whole");
    copy(&state, &intact_copy);
    for (kind, (size, path)) in kinds {
        flip_bit(&path, size as usize / 2);
        let client = &test.client;
        let has_caught_up = |address: &str| caught_up(&scene, client, address);
        let outcome = test.cluster.restart_or_exit(NODE, has_caught_up);
        match outcome {
            // The file was not needed, or the corrupt store was moved aside: the node must have all data.
            None => {
                let log = test.cluster.daemon(NODE).log_since_start();
                eprintln!("{kind}: started, moved aside: {}", log.contains("moving it aside"));
                test.cluster.kill(OTHER);
                test.check_with(&test.cluster.store.client(DEADLINE));
                test.cluster.restart(&[OTHER]);
                test.write();
                test.wait_for_node();
                test.cluster.kill(NODE);
            }
            Some(exit) => {
                eprintln!("{kind}: {:?}", exit.log.lines().last());
                assert_exit_log(&exit, &[]);
                // Apply the remedy that operators are given: remove `state`.
                std::fs::remove_dir_all(&state).unwrap();
                test.cluster.restart(&[NODE]);
                test.wait_for_node();
                test.cluster.kill(NODE);
            }
        }
        replace(&state, &intact_copy);
    }
    test.write();
    test.check();
    test.assert_node_recovers();
}
