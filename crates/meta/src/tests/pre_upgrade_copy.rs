//! The copy of a single server's metadata that is made before an upgrade.

use super::harness::{
    NodeCluster, account_count, close_all, create_accounts, leader, purge_log, take_snapshot,
};
use crate::{Error, storage::pre_upgrade_copy::copy_if_below};
use model::level::{FLOOR, HIGHEST};
use serde_json::{Map, Value};
use std::{fs, path::Path};

/// A closed node with 50 accounts, and `node.json` as release 0.1 wrote it.
async fn closed_old_cluster() -> NodeCluster {
    let cluster = NodeCluster::new(1);
    let nodes = cluster.start().await;
    let node = leader(&nodes).await;
    create_accounts(&node, 0..40).await;
    take_snapshot(&node).await;
    create_accounts(&node, 40..50).await;
    drop(node);
    close_all(nodes).await;
    cluster.dir_once_closed(0).await;
    change_record(&cluster, |record| {
        record.insert("format".into(), 1.into());
        record.remove("level");
    });
    cluster
}

fn change_record(cluster: &NodeCluster, change: impl FnOnce(&mut Map<String, Value>)) {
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
async fn the_copy_is_unaffected_by_later_writes() {
    let cluster = closed_old_cluster().await;
    let (dir, parent) = (cluster.path(0), cluster.dir.path());
    // An earlier start was interrupted.
    fs::create_dir_all(parent.join(format!("meta-before-{FLOOR}.tmp/log"))).unwrap();
    let copy = copy_if_below(FLOOR, &dir, 0).unwrap().expect("the metadata needs an upgrade");
    assert_eq!(copy, parent.join(format!("meta-before-{FLOOR}")));
    change_record(&cluster, |record| {
        assert_eq!(record["format"], 2, "release 0.1 rejects this format")
    });

    let node = cluster.open(0).await;
    let leader_node = leader([&node]).await;
    for round in 1..4 {
        create_accounts(&leader_node, round * 100..(round + 1) * 100).await;
        take_snapshot(&leader_node).await;
    }
    purge_log(&leader_node).await;
    drop(leader_node);
    close_all([node]).await;
    cluster.dir_once_closed(0).await;

    assert_eq!(
        copy_if_below(FLOOR, &dir, 0).unwrap().as_ref(),
        Some(&copy),
        "the copy is not made again"
    );
    fs::rename(&dir, parent.join("newer")).unwrap();
    fs::rename(copy, &dir).unwrap();
    let node = cluster.open(0).await;
    let leader_node = leader([&node]).await;
    assert_eq!(account_count(&leader_node), 50);
    create_accounts(&leader_node, 50..60).await;
    drop(leader_node);
    close_all([node]).await;
    cluster.dir_once_closed(0).await;

    // A later release keeps only one copy: a new one, of the older release's data.
    copy_if_below(FLOOR, &dir, 0).unwrap().unwrap();
    copy_if_below(HIGHEST, &dir, 0).unwrap().unwrap();
    assert_eq!(names(parent), ["0", format!("meta-before-{HIGHEST}").as_str(), "newer"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn without_space_for_the_copy_nothing_changes() {
    let cluster = closed_old_cluster().await;
    let error = copy_if_below(FLOOR, &cluster.path(0), u64::MAX).unwrap_err();
    assert!(matches!(error, Error::NoSpaceForCopy { .. }), "{error}");
    assert_eq!(names(cluster.dir.path()), ["0"]);
    assert!(
        copy_if_below(FLOOR, &cluster.path(0), 0).unwrap().is_some(),
        "with enough space the copy is made"
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn metadata_of_a_higher_feature_level_is_rejected() {
    let cluster = closed_old_cluster().await;
    let level = HIGHEST + 1;
    change_record(&cluster, |record| drop(record.insert("level".into(), level.into())));
    let error = copy_if_below(HIGHEST, &cluster.path(0), 0).unwrap_err().to_string();
    assert!(error.contains(&format!("upgraded to feature level {level}")), "{error}");
}

#[test]
fn a_new_data_directory_needs_no_copy() {
    let dir = tempfile::tempdir().unwrap();
    assert_eq!(copy_if_below(FLOOR, &dir.path().join("meta"), 0).unwrap(), None);
    assert!(names(dir.path()).is_empty());
}
