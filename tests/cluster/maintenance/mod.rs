//! Background maintenance: health, garbage collection, scrub, disk replacement, drains and rebalances.
//!
//! In commands, the worker `comparison` is reconciliation, and the health verdict `whole` means full redundancy.

mod disks;
mod drain_and_rebalance;
mod garbage_collection;
mod health;
mod interrupted_moves;
mod loss_detection;
mod packs;
mod repair_footers;

use crate::harness::{
    CliOutput, DaemonId, Scene, Store, TestCluster, chunk_files, eventually, leader_of, names,
    read_volume_id, seeded_bytes,
};
use client::{Client, admin::VolumeId};
use futures::{StreamExt, TryStreamExt, stream};
use operator::ClientExt;
use serde_json::Value;
use std::{
    ops::Range,
    os::unix::fs::FileExt,
    path::{Path, PathBuf},
    time::Duration,
};

const TIMEOUT: Duration = Duration::from_secs(120);

/// Short delays, and no packs.
const CONFIG: &str = r#"
[metadata]
partitions = 2
delete_grace = "1s"
small_bytes = 0
"#;

/// Starts a cluster, with additional settings for its metadata nodes.
fn start_cluster<'a>(
    scene: &'a Scene,
    settings: &str,
    metas: usize,
    volumes: &[usize],
) -> TestCluster<'a> {
    TestCluster::start_in(scene, &scene.path(""), &format!("{CONFIG}{settings}\n"), metas, volumes)
}

/// Runs a command, which is split at spaces.
#[track_caller]
fn run(store: &Store, line: &str) -> CliOutput {
    store.cli(&line.split(' ').collect::<Vec<_>>())
}

#[track_caller]
fn stdout_of(store: &Store, line: &str) -> String {
    String::from_utf8(run(store, line).stdout).unwrap()
}

fn bytes_of(number: u64) -> Vec<u8> {
    seeded_bytes(number, 30_000 + number as usize)
}

/// Stores objects in the container `c`, each named by its number.
fn put(scene: &Scene, store: &Store, policy: &str, numbers: Range<u64>) {
    let client = &store.client(TIMEOUT);
    let put = |number: u64| async move {
        let (account, container, object) = names("c", &number.to_string());
        let put = client.put_object(&account, &container, &object, bytes_of(number));
        put.policy(policy.parse().unwrap()).await.map(drop)
    };
    scene.run(stream::iter(numbers).map(put).buffer_unordered(8).try_collect::<()>()).unwrap();
}

fn check_objects(scene: &Scene, store: &Store, numbers: Range<u64>) {
    let client = store.client(TIMEOUT);
    for number in numbers {
        let (account, container, object) = names("c", &number.to_string());
        let download = scene.run(client.get_object(&account, &container, &object)).unwrap();
        assert!(scene.run(download.bytes()).unwrap() == bytes_of(number), "object {number}");
    }
}

fn health_of(store: &Store) -> Option<Value> {
    serde_json::from_slice(&run(store, "cluster health --json").stdout).ok()
}

/// Waits until the JSON of `cairn cluster health` satisfies `predicate`, and returns it.
#[track_caller]
fn wait_for_health(store: &Store, description: &str, predicate: impl Fn(&Value) -> bool) -> Value {
    eventually(description, TIMEOUT, || health_of(store).filter(&predicate))
}

#[track_caller]
fn wait_for_verdict(store: &Store, kind: &str) -> Value {
    wait_for_health(store, kind, |health| has_verdict(health, kind))
}

fn has_verdict(health: &Value, kind: &str) -> bool {
    health["exact"] == true && health["verdict"]["kind"] == kind
}

fn has_finding(health: &Value, kind: &str) -> bool {
    health["findings"].as_array().unwrap().iter().any(|finding| finding["kind"] == kind)
}

/// Waits until every object has full redundancy, and the census counts exactly the chunk files on these volumes.
#[track_caller]
fn wait_until_settled(scene: &Scene, store: &Store, volumes: &[PathBuf]) {
    wait_for_verdict(store, "whole");
    let client = store.client(TIMEOUT);
    eventually("the census equals the disks", TIMEOUT, || {
        census_equals_disks(scene, &client, volumes)
    });
}

/// Like [`wait_until_settled`], and runs reconciliation meanwhile, which collects orphans.
#[track_caller]
fn reconcile_until_settled(scene: &Scene, store: &Store, volumes: &[PathBuf]) {
    let client = store.client(TIMEOUT);
    reconcile_until(store, "the data is whole, and the census equals the disks", || {
        health_of(store).filter(|health| has_verdict(health, "whole"))?;
        census_equals_disks(scene, &client, volumes)
    });
}

fn census_equals_disks(scene: &Scene, client: &Client, volumes: &[PathBuf]) -> Option<()> {
    let cluster = client.cluster();
    let survey = scene.run(cluster.count(TIMEOUT)).ok()?;
    let agrees =
        |path: &PathBuf| survey.load(read_volume_id(path)).chunks == chunk_files(path).len() as u64;
    (survey.is_exact() && volumes.iter().all(agrees)).then_some(())
}

/// Waits until `cairn volume show` prints this state for the volume.
#[track_caller]
fn wait_for_state(store: &Store, id: VolumeId, state: &str) {
    let line = format!("state     {state}\n");
    eventually(&line, TIMEOUT, || {
        stdout_of(store, &format!("volume show {id}")).contains(&line).then_some(())
    });
}

/// The metadata node that leads the partition of the container `c`.
fn leader(scene: &Scene, cluster: &TestCluster) -> DaemonId {
    let client = cluster.store.client(TIMEOUT);
    DaemonId::Meta(
        cluster.meta_at(&eventually("a leader", TIMEOUT, || leader_of(scene, &client, "c"))),
    )
}

/// Corrupts a chunk file without notifying its server.
fn corrupt(file: &Path) {
    std::fs::File::options().write(true).open(file).unwrap().write_all_at(b"rot!", 5000).unwrap();
}

/// Waits for a reconciliation that skips no volume.
#[track_caller]
fn reconcile(store: &Store) {
    eventually("all volumes are reconciled", TIMEOUT, || {
        (run(store, "worker run comparison --wait 50s").code == Some(0)).then_some(())
    });
}

/// Runs passes of reconciliation until `check` returns a value. They may skip volumes.
#[track_caller]
fn reconcile_until<T>(store: &Store, description: &str, mut check: impl FnMut() -> Option<T>) -> T {
    eventually(description, TIMEOUT, || {
        run(store, "worker run comparison --wait 50s");
        check()
    })
}

/// Runs a reconciliation that is allowed to purge the present trash, which is kept for the cluster's `upload_limit`.
#[track_caller]
fn reconcile_old_trash(store: &Store, upload_limit: Duration) {
    std::thread::sleep(upload_limit + Duration::from_secs(1));
    reconcile(store);
}

fn trash_count(volume: &Path) -> usize {
    std::fs::read_dir(volume.join("trash")).map_or(0, Iterator::count)
}
