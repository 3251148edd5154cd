//! Metadata nodes that start at a new address: a node that has moved, and a copy of a node that is still running.

use crate::harness::{
    DaemonExit, DaemonId, NumberedObject, Scene, TestCluster, WriteLoad, caught_up, copy,
    eventually,
};
use rustix::process::Signal;
use std::time::Duration;

const TIMEOUT: Duration = Duration::from_secs(180);

const NODE: DaemonId = DaemonId::Meta(1);

/// The node's arguments, with `old` replaced by `new`.
fn edited_arguments(cluster: &TestCluster, old: &str, new: &str) -> Vec<String> {
    cluster.arguments(NODE).iter().map(|argument| argument.replace(old, new)).collect()
}

#[track_caller]
fn assert_startup_fails(scene: &Scene, arguments: &[String], expected: &[&str]) {
    let started = scene.daemon("refused", arguments).try_ready();
    let DaemonExit { code, log } = started.expect_err("the node started");
    assert_eq!(code, Some(1), "{log}");
    expected.iter().for_each(|words| assert!(log.contains(words), "{words:?} is not in {log}"));
}

#[test]
fn a_metadata_node_may_move_and_may_not_run_twice() {
    let scene = Scene::new();
    let mut cluster = TestCluster::start(&scene, 3, &[3]);
    let client = cluster.store.client(TIMEOUT);
    let (old_address, data) = (cluster.address(NODE).to_owned(), cluster.data(NODE));
    let has_caught_up = || caught_up(&scene, &client, &old_address);
    let new_address = scene.free_address();

    // Nothing is written meanwhile, so the copy is up to date.
    eventually("the node has caught up", TIMEOUT, has_caught_up);
    let duplicate = scene.path("twin");
    cluster.daemon(NODE).freeze();
    copy(&data, &duplicate);
    cluster.daemon(NODE).signal(Signal::CONT);
    let [from, to] = [&data, &duplicate].map(|path| path.display().to_string());
    let arguments = edited_arguments(&cluster, &old_address, &new_address);
    let arguments: Vec<_> = arguments.iter().map(|a| a.replace(&from, &to)).collect();
    assert_startup_fails(
        &scene,
        &arguments,
        &[&format!("it is already running at {old_address}"), "is a copy"],
    );

    let load = WriteLoad::paced(&scene, &client, 2, "THREECOPIES", 1);
    load.wait_for_progress();
    assert_startup_fails(&scene, &arguments, &[&format!("it is already running at {old_address}")]);
    load.wait_for_progress();

    cluster.kill(NODE);
    cluster.edit_arguments(NODE, &old_address, &new_address);
    cluster.restart(&[NODE]);
    // No write fails, although this client's credentials have the old address.
    NumberedObject::store(&scene, &cluster.store.client(TIMEOUT), 0..6);
    // With another node down, the majority depends on the node at its new address.
    cluster.kill(DaemonId::Meta(0));
    load.wait_for_progress();
    let history = load.finish(&scene);
    eventually("the node has caught up at its new address", TIMEOUT, || {
        caught_up(&scene, &client, &new_address)
    });
    history.check(&scene, &client);
}

#[test]
fn all_addresses_change_together() {
    let scene = Scene::new();
    let mut cluster = TestCluster::start(&scene, 3, &[3]);
    let objects = NumberedObject::store(&scene, &cluster.store.client(TIMEOUT), 0..12);
    let (daemon_ids, addresses) = (cluster.daemon_ids(), scene.free_addresses(3));
    let mut credentials = std::fs::read_to_string(&cluster.store.credentials).unwrap();
    daemon_ids.iter().for_each(|&daemon_id| cluster.kill(daemon_id));
    for (number, new) in addresses.iter().enumerate() {
        let old = cluster.address(DaemonId::Meta(number)).to_owned();
        daemon_ids.iter().for_each(|&daemon_id| cluster.edit_arguments(daemon_id, &old, new));
        credentials = credentials.replace(&old, new);
    }
    std::fs::write(&cluster.store.credentials, credentials).unwrap();
    cluster.restart(&daemon_ids);
    cluster.store.wait_until_healthy();
    let client = cluster.store.client(TIMEOUT);
    NumberedObject::check(&scene, &client, &objects);
    NumberedObject::store(&scene, &client, 12..24);
}
