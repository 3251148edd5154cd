//! The copy of a single server's metadata from before its store is raised.

use super::harness::{Cluster, close_all, count, create, cut, leader, snapshot};
use crate::{Error, earlier::keep_below};
use serde_json::{Map, Value};
use std::{fs, path::Path};

/// A node that has been closed, with 50 accounts and the record that the first release wrote.
async fn closed() -> Cluster {
    let cluster = Cluster::new(1);
    let nodes = cluster.start().await;
    let node = leader(&nodes).await;
    create(&node, 0..40).await;
    snapshot(&node).await;
    create(&node, 40..50).await;
    drop(node);
    close_all(nodes).await;
    cluster.left_alone(0).await;
    change_record(&cluster, |record| {
        record.insert("format".into(), 1.into());
        record.remove("level");
    });
    cluster
}

fn change_record(cluster: &Cluster, change: impl FnOnce(&mut Map<String, Value>)) {
    let path = cluster.path(0).join("node.json");
    let mut record = serde_json::from_slice(&fs::read(&path).unwrap()).unwrap();
    change(&mut record);
    fs::write(path, serde_json::to_vec(&record).unwrap()).unwrap();
}

fn names(dir: &Path) -> Vec<String> {
    let entries = fs::read_dir(dir).unwrap();
    let mut names: Vec<_> =
        entries.map(|entry| entry.unwrap().file_name().into_string().unwrap()).collect();
    names.sort();
    names
}

#[tokio::test(flavor = "multi_thread")]
async fn the_copy_opens_as_the_store_was_whatever_was_written_since() {
    let cluster = closed().await;
    let (dir, all) = (cluster.path(0), cluster.dir.path());
    // An earlier start was interrupted.
    fs::create_dir_all(all.join("meta-before-2.tmp/log")).unwrap();
    let copy = keep_below(2, &dir, 0).unwrap().expect("the store is raised");
    assert_eq!(copy, all.join("meta-before-2"));
    change_record(&cluster, |record| assert_eq!(record["format"], 2, "the first release refuses"));

    let node = cluster.open(0).await;
    let leading = leader([&node]).await;
    for round in 1..4 {
        create(&leading, round * 100..(round + 1) * 100).await;
        snapshot(&leading).await;
    }
    cut(&leading).await;
    drop(leading);
    close_all([node]).await;
    cluster.left_alone(0).await;

    assert_eq!(keep_below(2, &dir, 0).unwrap().as_ref(), Some(&copy), "it is not made again");
    fs::rename(&dir, all.join("newer")).unwrap();
    fs::rename(copy, &dir).unwrap();
    let node = cluster.open(0).await;
    let leading = leader([&node]).await;
    assert_eq!(count(&leading), 50);
    create(&leading, 50..60).await;
    drop(leading);
    close_all([node]).await;
    cluster.left_alone(0).await;

    // A later release keeps one copy, and makes another of what the older one wrote.
    keep_below(2, &dir, 0).unwrap().unwrap();
    keep_below(3, &dir, 0).unwrap().unwrap();
    assert_eq!(names(all), ["0", "meta-before-3", "newer"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn without_room_for_the_copy_nothing_changes() {
    let cluster = closed().await;
    let refused = keep_below(2, &cluster.path(0), u64::MAX).unwrap_err();
    assert!(matches!(refused, Error::NoRoomForCopy { .. }), "{refused}");
    assert_eq!(names(cluster.dir.path()), ["0"]);
    assert!(keep_below(2, &cluster.path(0), 0).unwrap().is_some(), "with room it is made");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_store_of_a_higher_level_is_refused() {
    let cluster = closed().await;
    let level = state::FEATURE_LEVEL + 1;
    change_record(&cluster, |record| drop(record.insert("level".into(), level.into())));
    let refused = keep_below(state::FEATURE_LEVEL, &cluster.path(0), 0).unwrap_err().to_string();
    assert!(refused.contains(&format!("raised to level {level}")), "{refused}");
}

#[test]
fn callers_are_told_the_level_of_this_build() {
    assert_eq!(proto::KNOWN_LEVEL, state::FEATURE_LEVEL.to_string());
}

#[test]
fn a_new_store_needs_no_copy() {
    let dir = tempfile::tempdir().unwrap();
    assert_eq!(keep_below(2, &dir.path().join("meta"), 0).unwrap(), None);
    assert!(names(dir.path()).is_empty());
}
