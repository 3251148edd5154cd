//! Metadata nodes at other addresses than the known ones: those that moved, and a copy beside the original.

use crate::harness::{Cluster, Load, Numbered, Refusal, Role, Scene, caught_up, copy, eventually};
use rustix::process::Signal;
use std::time::Duration;

const PATIENCE: Duration = Duration::from_secs(180);

const NODE: Role = Role::Meta(1);

/// The settings of the node with one text in place of another.
fn with(cluster: &Cluster, this: &str, that: &str) -> Vec<String> {
    cluster.arguments(NODE).iter().map(|argument| argument.replace(this, that)).collect()
}

#[track_caller]
fn refused(scene: &Scene, arguments: &[String], says: &[&str]) {
    let started = scene.daemon("refused", arguments).ready_or_refused();
    let Refusal { code, log } = started.expect_err("it serves");
    assert_eq!(code, Some(1), "{log}");
    says.iter().for_each(|words| assert!(log.contains(words), "{words:?} is not in {log}"));
}

#[test]
fn a_metadata_node_may_move_and_may_not_run_twice() {
    let scene = Scene::new();
    let mut cluster = Cluster::start(&scene, 3, &[3]);
    let client = cluster.store.client(PATIENCE);
    let (known, data) = (cluster.address(NODE).to_owned(), cluster.data(NODE));
    let is_back = || caught_up(&scene, &client, &known);
    let elsewhere = scene.free_address();

    // Nothing is written meanwhile, so that the copy lacks nothing.
    eventually("the node has everything", PATIENCE, is_back);
    let twin = scene.path("twin");
    cluster.daemon(NODE).freeze();
    copy(&data, &twin);
    cluster.daemon(NODE).signal(Signal::CONT);
    let [from, to] = [&data, &twin].map(|path| path.display().to_string());
    let arguments = with(&cluster, &known, &elsewhere);
    let arguments: Vec<_> = arguments.iter().map(|a| a.replace(&from, &to)).collect();
    refused(&scene, &arguments, &[&format!("it runs already, at {known}"), "is a copy"]);

    let load = Load::start(&scene, &client, 2, "THREECOPIES", 1);
    load.goes_on();
    refused(&scene, &arguments, &[&format!("it runs already, at {known}")]);
    load.goes_on();

    cluster.kill(NODE);
    cluster.edit(NODE, &known, &elsewhere);
    cluster.restart(&[NODE]);
    // The majority needs it at its new address.
    cluster.kill(Role::Meta(0));
    load.goes_on();
    let done = load.finish(&scene);
    eventually("the node is known there", PATIENCE, || caught_up(&scene, &client, &elsewhere));
    done.check(&scene, &client);
}

#[test]
fn all_addresses_change_at_once() {
    let scene = Scene::new();
    let mut cluster = Cluster::start(&scene, 3, &[3]);
    let objects = Numbered::store(&scene, &cluster.store.client(PATIENCE), 0..12);
    let (roles, addresses) = (cluster.roles(), scene.free_addresses(3));
    let mut credentials = std::fs::read_to_string(&cluster.store.credentials).unwrap();
    roles.iter().for_each(|&role| cluster.kill(role));
    for (number, new) in addresses.iter().enumerate() {
        let old = cluster.address(Role::Meta(number)).to_owned();
        roles.iter().for_each(|&role| cluster.edit(role, &old, new));
        credentials = credentials.replace(&old, new);
    }
    std::fs::write(&cluster.store.credentials, credentials).unwrap();
    cluster.restart(&roles);
    cluster.store.wait_until_healthy();
    let client = cluster.store.client(PATIENCE);
    Numbered::check(&scene, &client, &objects);
    Numbered::store(&scene, &client, 12..24);
}
