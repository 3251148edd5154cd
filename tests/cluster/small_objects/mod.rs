//! Small contents: acknowledged by the log, moved into packs, and readable at every moment.

mod commands;
mod replicas;
mod troubles;

use crate::harness::{Cluster, Role, Scene, Store, content, names};
use futures::{StreamExt, stream};
use serde_json::Value;
use std::{ops::Range, time::Duration};

const PATIENCE: Duration = Duration::from_secs(60);

/// Contents wait for longer than a test takes, while they are less than 1 MiB.
const WAIT: &str = "pack_after = '5m'";

/// Contents are packed at once.
const PACK: &str = "pack_after = '100ms'";

/// Requests under way.
const AT_ONCE: usize = 64;

fn config(settings: &str) -> String {
    let common = "partitions = 1\ndelete_grace = '1s'\ndefault_policy = 'THREECOPIES'";
    format!("[metadata]\n{common}\nvolume_silence = '1m'\n{settings}")
}

fn start<'a>(scene: &'a Scene, settings: &str, metas: usize, volumes: &[usize]) -> Cluster<'a> {
    Cluster::start_in(scene, &scene.path(""), &config(settings), metas, volumes)
}

/// Kills the only metadata node, and starts it with other settings.
fn crash(scene: &Scene, cluster: &mut Cluster, settings: &str) {
    cluster.kill(Role::Meta(0));
    scene.file("cairn.toml", config(settings).as_bytes());
    cluster.restart(&[Role::Meta(0)]);
}

#[track_caller]
fn locate(store: &Store, object: &str) -> Value {
    store.cli(&["object", "locate", "c", object, "--check", "--json"]).json()
}

/// Objects of one size in container `c`, named by their numbers.
struct Objects {
    numbers: Range<u64>,
    size: usize,
}

impl Objects {
    /// Stores them. Some may get chunks, if a pack fails on a busy machine.
    fn put(scene: &Scene, store: &Store, numbers: Range<u64>, size: usize) -> Self {
        let client = &store.client(PATIENCE);
        let put = |number: u64| async move {
            let (account, container, object) = names("c", &number.to_string());
            let put = client.put_object(&account, &container, &object, content(number, size));
            put.await.unwrap().waiting
        };
        let puts = stream::iter(numbers.clone()).map(put).buffer_unordered(AT_ONCE);
        assert!(scene.run(puts.collect::<Vec<_>>()).contains(&true), "all got chunks");
        Self { numbers, size }
    }

    /// Reads them all.
    fn check(&self, scene: &Scene, store: &Store) {
        let client = &store.client(PATIENCE);
        let check = |number: u64| async move {
            let (account, container, object) = names("c", &number.to_string());
            let download = client.get_object(&account, &container, &object).await.unwrap();
            let bytes = download.bytes().await.unwrap();
            assert!(bytes == content(number, self.size), "object {number} has other bytes");
        };
        scene.run(stream::iter(self.numbers.clone()).for_each_concurrent(AT_ONCE, check));
    }
}
