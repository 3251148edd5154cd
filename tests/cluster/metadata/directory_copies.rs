//! Restoring metadata nodes from file-level copies of their directories.

use crate::harness::{DaemonId, NumberedObject, ObjectWriters, Scene, TestCluster, copy, replace};
use rustix::process::Signal;
use std::{
    path::{Path, PathBuf},
    time::Duration,
};

const TIMEOUT: Duration = Duration::from_secs(180);

/// Copies the metadata under load while all nodes are suspended. Later kills the nodes and restores the copies.
fn restore_from_copies(nodes: usize) {
    let scene = Scene::new();
    let mut cluster = TestCluster::start(&scene, nodes, &[3]);
    let client = cluster.store.client(TIMEOUT);
    let metas: Vec<_> = (0..nodes).map(DaemonId::Meta).collect();
    let copies: Vec<_> = (0..nodes).map(|n| scene.path(format!("copy{n}"))).collect();
    let writers = ObjectWriters::start(&scene, &client, 0);
    writers.wait_for_progress();

    metas.iter().for_each(|&meta| cluster.daemon(meta).freeze());
    let before_copy = writers.acknowledged();
    for (&meta, to) in metas.iter().zip(&copies) {
        copy(&cluster.data(meta), to);
    }
    metas.iter().for_each(|&meta| cluster.daemon(meta).signal(Signal::CONT));
    // A missing `state` is rebuilt from the log and the snapshots.
    std::fs::remove_dir_all(copies[0].join("state")).unwrap();
    writers.wait_for_progress();
    writers.finish(&scene);

    metas.iter().for_each(|&meta| cluster.kill(meta));
    for (&meta, copy) in metas.iter().zip(&copies) {
        replace(&cluster.data(meta), copy);
    }
    cluster.restart(&metas);
    let client = cluster.store.client(TIMEOUT);
    NumberedObject::check(&scene, &client, &before_copy);
    let writers = ObjectWriters::start(&scene, &client, 1 << 20);
    writers.wait_for_progress();
    let new_objects = writers.finish(&scene);
    NumberedObject::check(&scene, &client, &new_objects);
}

#[test]
fn three_nodes_are_restored_from_simultaneous_copies() {
    restore_from_copies(3);
}

#[test]
fn one_node_is_restored_from_a_copy() {
    restore_from_copies(1);
}

/// Copies parts of a data directory.
fn copy_parts(from: &Path, to: &Path, parts: &[&str]) {
    std::fs::create_dir_all(to).unwrap();
    for part in parts {
        match *part {
            "node.json" => drop(std::fs::copy(from.join(part), to.join(part)).unwrap()),
            _ => copy(&from.join(part), &to.join(part)),
        }
    }
}

#[test]
fn inconsistent_copy_of_a_running_node_is_rejected_with_a_remedy() {
    let scene = Scene::new();
    let mut cluster = TestCluster::start(&scene, 1, &[3]);
    let client = cluster.store.client(TIMEOUT);
    let node = DaemonId::Meta(0);
    let (data, copied): (PathBuf, PathBuf) = (cluster.data(node), scene.path("copied"));
    let writers = ObjectWriters::start(&scene, &client, 0);
    writers.wait_for_progress();
    cluster.daemon(node).freeze();
    let before_copy = writers.acknowledged();
    copy_parts(&data, &copied, &["log"]);
    cluster.daemon(node).signal(Signal::CONT);
    writers.wait_for_progress();
    writers.finish(&scene);
    cluster.stop(node);
    copy_parts(&data, &copied, &["node.json", "snapshots", "state"]);

    replace(&data, &copied);
    let exit = cluster.expect_startup_failure(node);
    assert!(exit.log.contains("remove `state` from it"), "{}", exit.log);
    std::fs::remove_dir_all(data.join("state")).unwrap();
    cluster.restart(&[node]);
    NumberedObject::check(&scene, &cluster.store.client(TIMEOUT), &before_copy);
}
