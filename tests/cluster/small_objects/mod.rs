//! Small objects: acknowledged as inline data in the log, moved into packs, and readable at every moment.

mod commands;
mod faults;
mod replication;

use crate::harness::{DaemonId, Scene, Store, TestCluster, names, seeded_bytes};
use futures::{StreamExt, stream};
use serde_json::Value;
use std::{ops::Range, time::Duration};

const TIMEOUT: Duration = Duration::from_secs(60);

/// Objects stay inline for longer than a test takes, as long as their total is below 1 MiB.
const PACK_LATE: &str = "pack_after = '5m'";

/// Objects are packed immediately.
const PACK_SOON: &str = "pack_after = '100ms'";

/// Number of concurrent requests.
const CONCURRENCY: usize = 64;

fn config(settings: &str) -> String {
    let common = "partitions = 1\ndelete_grace = '1s'\ndefault_policy = 'THREECOPIES'";
    format!("[metadata]\n{common}\nvolume_silence = '1m'\n{settings}")
}

fn start<'a>(scene: &'a Scene, settings: &str, metas: usize, volumes: &[usize]) -> TestCluster<'a> {
    TestCluster::start_in(scene, &scene.path(""), &config(settings), metas, volumes)
}

/// Kills the only metadata node, and starts it with other settings.
fn crash_and_restart(scene: &Scene, cluster: &mut TestCluster, settings: &str) {
    cluster.kill(DaemonId::Meta(0));
    scene.file("cairn.toml", config(settings).as_bytes());
    cluster.restart(&[DaemonId::Meta(0)]);
}

#[track_caller]
fn locate(store: &Store, object: &str) -> Value {
    // The check fails if a merge deletes the pack meanwhile.
    let checked = store.cli(&["object", "locate", "c", object, "--check", "--json"]);
    serde_json::from_slice(&checked.stdout).expect(&checked.stderr)
}

/// Objects of one size in container `c`, named by their numbers.
struct ObjectBatch {
    numbers: Range<u64>,
    size: usize,
}

impl ObjectBatch {
    /// Stores the objects. Some may get their own chunks, if a pack fails on a busy machine.
    fn put(scene: &Scene, store: &Store, numbers: Range<u64>, size: usize) -> Self {
        let client = &store.client(TIMEOUT);
        let put = |number: u64| async move {
            let (account, container, object) = names("c", &number.to_string());
            let put = client.put_object(&account, &container, &object, seeded_bytes(number, size));
            put.await.unwrap().waiting
        };
        let puts = stream::iter(numbers.clone()).map(put).buffer_unordered(CONCURRENCY);
        assert!(scene.run(puts.collect::<Vec<_>>()).contains(&true), "no object was stored inline");
        Self { numbers, size }
    }

    /// Reads all objects and compares their data.
    fn check(&self, scene: &Scene, store: &Store) {
        let client = &store.client(TIMEOUT);
        let check = |number: u64| async move {
            let (account, container, object) = names("c", &number.to_string());
            let download = client.get_object(&account, &container, &object).await.unwrap();
            let bytes = download.bytes().await.unwrap();
            assert!(bytes == seeded_bytes(number, self.size), "object {number} has the wrong data");
        };
        scene.run(stream::iter(self.numbers.clone()).for_each_concurrent(CONCURRENCY, check));
    }
}
