//! Copies of the directories of metadata nodes, which are put back.

use crate::harness::{Cluster, Numbered, Role, Scene, Writers, copy, replace};
use rustix::process::Signal;
use std::{
    path::{Path, PathBuf},
    time::Duration,
};

const PATIENCE: Duration = Duration::from_secs(180);

/// Copies the metadata while all nodes stand still, under steady writes; loses all of it later, and
/// puts the copies back.
fn put_back(nodes: usize) {
    let scene = Scene::new();
    let mut cluster = Cluster::start(&scene, nodes, &[3]);
    let client = cluster.store.client(PATIENCE);
    let metas: Vec<_> = (0..nodes).map(Role::Meta).collect();
    let copies: Vec<_> = (0..nodes).map(|n| scene.path(format!("copy{n}"))).collect();
    let writers = Writers::start(&scene, &client, 0);
    writers.go_on();

    metas.iter().for_each(|&meta| cluster.daemon(meta).freeze());
    let kept = writers.done();
    for (&meta, to) in metas.iter().zip(&copies) {
        copy(&cluster.data(meta), to);
    }
    metas.iter().for_each(|&meta| cluster.daemon(meta).signal(Signal::CONT));
    // It is made anew of the log and the snapshots where it is left out.
    std::fs::remove_dir_all(copies[0].join("state")).unwrap();
    writers.go_on();
    writers.finish(&scene);

    metas.iter().for_each(|&meta| cluster.kill(meta));
    for (&meta, copy) in metas.iter().zip(&copies) {
        replace(&cluster.data(meta), copy);
    }
    cluster.restart(&metas);
    let client = cluster.store.client(PATIENCE);
    Numbered::check(&scene, &client, &kept);
    let writers = Writers::start(&scene, &client, 1 << 20);
    writers.go_on();
    let new = writers.finish(&scene);
    Numbered::check(&scene, &client, &new);
}

#[test]
fn the_metadata_of_three_nodes_are_put_back_from_copies_of_one_moment() {
    put_back(3);
}

#[test]
fn the_metadata_of_one_node_are_put_back() {
    put_back(1);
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
fn a_copy_made_part_by_part_of_a_node_at_work_is_refused_and_says_what_helps() {
    let scene = Scene::new();
    let mut cluster = Cluster::start(&scene, 1, &[3]);
    let client = cluster.store.client(PATIENCE);
    let node = Role::Meta(0);
    let (data, copied): (PathBuf, PathBuf) = (cluster.data(node), scene.path("copied"));
    let writers = Writers::start(&scene, &client, 0);
    writers.go_on();
    cluster.daemon(node).freeze();
    let kept = writers.done();
    copy_parts(&data, &copied, &["log"]);
    cluster.daemon(node).signal(Signal::CONT);
    writers.go_on();
    writers.finish(&scene);
    cluster.stop(node);
    copy_parts(&data, &copied, &["node.json", "snapshots", "state"]);

    replace(&data, &copied);
    let refusal = cluster.refused(node);
    assert!(refusal.log.contains("remove `state` from it"), "{}", refusal.log);
    std::fs::remove_dir_all(data.join("state")).unwrap();
    cluster.restart(&[node]);
    Numbered::check(&scene, &cluster.store.client(PATIENCE), &kept);
}
