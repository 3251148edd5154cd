//! A cluster that keeps itself: health, garbage, scrub, disks that come and go, moves.

mod disks;
mod garbage;
mod health;
mod moves;
mod packs;
mod risk;
mod steps;

use crate::harness::{
    Answer, Cluster, Role, Scene, Store, chunk_files, content, eventually, leader_of, names,
    numbered,
};
use client::VolumeId;
use futures::{StreamExt, TryStreamExt, stream};
use serde_json::Value;
use std::{
    ops::Range,
    os::unix::fs::FileExt,
    path::{Path, PathBuf},
    time::Duration,
};

const PATIENCE: Duration = Duration::from_secs(120);

/// Short times, and no packs.
const CONFIG: &str = r#"
[metadata]
partitions = 2
delete_grace = "1s"
volume_silence = "3s"
small_bytes = 0
"#;

/// A cluster with more settings for its metadata nodes.
fn cluster<'a>(scene: &'a Scene, settings: &str, metas: usize, volumes: &[usize]) -> Cluster<'a> {
    Cluster::start_in(scene, &scene.path(""), &format!("{CONFIG}{settings}\n"), metas, volumes)
}

/// Runs a command line, which is split at blanks.
#[track_caller]
fn run(store: &Store, line: &str) -> Answer {
    store.cli(&line.split(' ').collect::<Vec<_>>())
}

#[track_caller]
fn text(store: &Store, line: &str) -> String {
    String::from_utf8(run(store, line).out).unwrap()
}

fn bytes_of(number: u64) -> Vec<u8> {
    content(number, 30_000 + number as usize)
}

/// Stores objects in the container `c`, each named by its number.
fn put(scene: &Scene, store: &Store, policy: &str, numbers: Range<u64>) {
    let client = &store.client(PATIENCE);
    let put = |number: u64| async move {
        let (account, container, object) = names("c", &number.to_string());
        let put = client.put_object(&account, &container, &object, bytes_of(number));
        put.policy(policy.parse().unwrap()).await.map(drop)
    };
    scene.run(stream::iter(numbers).map(put).buffer_unordered(8).try_collect::<()>()).unwrap();
}

fn check(scene: &Scene, store: &Store, numbers: Range<u64>) {
    let client = store.client(PATIENCE);
    for number in numbers {
        let (account, container, object) = names("c", &number.to_string());
        let download = scene.run(client.get_object(&account, &container, &object)).unwrap();
        assert!(scene.run(download.bytes()).unwrap() == bytes_of(number), "object {number}");
    }
}

/// Waits until a look at `cairn cluster health` shows something.
#[track_caller]
fn health_when(store: &Store, what: &str, holds: impl Fn(&Value) -> bool) -> Value {
    eventually(what, PATIENCE, || {
        serde_json::from_slice(&run(store, "cluster health --json").out).ok().filter(&holds)
    })
}

#[track_caller]
fn verdict(store: &Store, kind: &str) -> Value {
    health_when(store, kind, |health| health["exact"] == true && health["verdict"]["kind"] == kind)
}

fn finds(health: &Value, kind: &str) -> bool {
    health["findings"].as_array().unwrap().iter().any(|finding| finding["kind"] == kind)
}

/// Waits until every object is whole, and the census names just the files of these volumes.
#[track_caller]
fn settle(scene: &Scene, store: &Store, volumes: &[PathBuf]) {
    verdict(store, "whole");
    let cluster = store.client(PATIENCE).cluster();
    eventually("the census equals the disks", PATIENCE, || {
        let survey = scene.run(cluster.count(PATIENCE)).ok()?;
        let agrees =
            |path: &PathBuf| survey.load(numbered(path)).chunks == chunk_files(path).len() as u64;
        (survey.is_exact() && volumes.iter().all(agrees)).then_some(())
    });
}

/// Waits until a volume has a state, as `cairn volume list` words it.
#[track_caller]
fn wait_for_state(store: &Store, id: VolumeId, state: &str) {
    let line = format!("state     {state}\n");
    eventually(&line, PATIENCE, || {
        text(store, &format!("volume show {id}")).contains(&line).then_some(())
    });
}

/// The metadata node that leads the partition of the container `c`.
fn leader(scene: &Scene, cluster: &Cluster) -> Role {
    let client = cluster.store.client(PATIENCE);
    Role::Meta(
        cluster.meta_at(&eventually("a leader", PATIENCE, || leader_of(scene, &client, "c"))),
    )
}

/// Changes bytes of a chunk behind its server's back.
fn rot(file: &Path) {
    std::fs::File::options().write(true).open(file).unwrap().write_all_at(b"rot!", 5000).unwrap();
}

/// Waits for a comparison that leaves out no volume.
#[track_caller]
fn compare(store: &Store) {
    eventually("all volumes are compared", PATIENCE, || {
        (run(store, "worker run comparison --wait 50s").code == Some(0)).then_some(())
    });
}

fn trash_of(volume: &Path) -> usize {
    std::fs::read_dir(volume.join("trash")).map_or(0, Iterator::count)
}
