//! Feature levels: a store uses nothing new until all of it knows it.

use crate::harness::{Cluster, Role, Scene, eventually};
use rustix::process::Signal;
use std::time::Duration;

#[test]
fn a_new_cluster_is_at_the_level_of_its_release_and_an_upgrade_needs_every_metadata_node() {
    let scene = Scene::new();
    let mut cluster = Cluster::start(&scene, 3, &[3]);
    let levels = eventually("the new cluster is raised", Duration::from_secs(60), || {
        let levels = cluster.store.status()["levels"].clone();
        (!levels.is_null() && levels["current"] == levels["known"]).then_some(levels)
    });
    let level = &levels["known"];
    assert_eq!(level, 11);
    let upgraded = cluster.store.cli(&["cluster", "upgrade", "--json"]).json();
    assert_eq!([&upgraded["from"], &upgraded["to"]], [level, level]);

    let silent = Role::Meta(2);
    let address = cluster.address(silent).to_owned();
    let nodes = cluster.store.status()["nodes"].clone();
    let node = nodes.as_array().unwrap().iter().find(|node| node["address"] == *address).unwrap();
    let id = node["id"].as_str().unwrap().to_owned();
    cluster.daemon(silent).signal(Signal::STOP);
    let refused = eventually("another node leads", Duration::from_secs(60), || {
        let answer = cluster.store.cli(&["cluster", "upgrade"]);
        answer.error.contains(&id).then_some(answer)
    });
    refused.refused_with_notes(3, &["metadata node", &id, "lost for good"]);
    assert!(cluster.store.status()["levels"].is_null());
    eventually("the others have leaders", Duration::from_secs(60), || {
        let answer = cluster.store.cli(&["cluster", "upgrade", "--without", &id]);
        (answer.code == Some(0)).then_some(())
    });
    cluster
        .store
        .cli(&["cluster", "upgrade", "--without", "7"])
        .refused_with_notes(5, &["no metadata node 7"]);
    cluster.daemon(silent).signal(Signal::CONT);
}
