//! Nodes whose data directory was wiped, rolled back or mixed up are rejected.

use super::harness::{
    NodeCluster, account_count, close_all, copy_dir, create_accounts, data_partition, keys, leader,
    purge_log, take_snapshot, test_seams, wait_for, within,
};
use crate::{Config, Node};

#[tokio::test(flavor = "multi_thread")]
async fn a_wiped_node_does_not_bootstrap_a_second_cluster() {
    let cluster = NodeCluster::new(3);
    let mut nodes = cluster.start().await;
    let cluster_id = nodes[0].registry.logged_map().unwrap().cluster;
    let stopped = nodes.pop().unwrap();
    let id = stopped.id();
    stopped.close().await;
    std::fs::remove_dir_all(cluster.path(2)).unwrap();

    let wiped = cluster.open(2).await;
    assert_ne!(wiped.id(), id, "a wiped directory is a new node");
    let error = within("the bootstrap ends", wiped.bootstrap()).await.unwrap_err().to_string();
    assert!(error.contains("not a member"), "{error}");
    assert!(!wiped.is_initialized().await.unwrap());
    create_accounts(&leader(&nodes).await, 0..5).await;
    assert_eq!(nodes[0].registry.logged_map().unwrap().cluster, cluster_id);
}

/// The moment at which a test copies the node's directory for the later rollback.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum CopyMoment {
    /// Before the cluster is bootstrapped.
    BeforeBootstrap,
    /// While the node is down.
    Down,
    /// While the node waits for its peers to admit it.
    Waiting,
    /// While the node runs.
    Running,
}

/// Returns the error of a node that starts with a rolled-back directory, optionally after a restart of its peers.
async fn roll_back(moment: CopyMoment, peers_restart: bool) -> String {
    let cluster = NodeCluster::new(3);
    let saved_copy = cluster.dir.path().join("aside");
    let save_copy = || copy_dir(&cluster.path(2), &saved_copy);
    if moment == CopyMoment::BeforeBootstrap {
        let first = cluster.open(2).await;
        save_copy();
        first.close().await;
    }
    let mut nodes = cluster.start().await;
    create_accounts(&leader(&nodes).await, 0..5).await;
    match moment {
        CopyMoment::BeforeBootstrap => {}
        CopyMoment::Running => save_copy(),
        CopyMoment::Down | CopyMoment::Waiting => {
            close_all(nodes.drain(..)).await;
            if moment == CopyMoment::Waiting {
                let waiting_node = cluster.open(2).await;
                assert!(!waiting_node.admission.is_admitted());
                save_copy();
                waiting_node.close().await;
            } else {
                save_copy();
            }
            nodes = cluster.start().await;
        }
    }
    create_accounts(&leader(&nodes).await, 5..20).await;
    wait_for("the node catches up", || account_count(&nodes[2]) == 20).await;
    nodes.pop().unwrap().close().await;
    std::fs::remove_dir_all(cluster.path(2)).unwrap();
    std::fs::rename(&saved_copy, cluster.path(2)).unwrap();
    if peers_restart {
        for node in &nodes {
            // Save the boot records, as the maintenance worker would.
            node.admission.save().await.unwrap();
        }
        close_all(nodes.drain(..)).await;
        nodes = vec![cluster.open(0).await, cluster.open(1).await];
    }

    let restarted = cluster.open(2).await;
    let error = within("the bootstrap ends", restarted.bootstrap()).await.unwrap_err();
    assert!(restarted.ready().is_err() && !restarted.admission.is_admitted());
    restarted.close().await;
    let config = Config::new(cluster.path(2), "any:1".into(), "EC42".parse().unwrap());
    let second_error = Node::open(Config { partitions: 1, ..config }, test_seams(), keys()).await;
    let second_error = second_error
        .err()
        .unwrap_or_else(|| panic!("the quarantined node started again, after: {error:#?}"));
    assert_eq!(second_error.to_string(), error.to_string());
    create_accounts(&leader(&nodes).await, 20..25).await;
    close_all(nodes).await;
    error.to_string()
}

/// Part of the error for a directory that lacks a boot which its peers have recorded.
const UNKNOWN_BOOT: &str = "is on record";

async fn assert_quarantined(moment: CopyMoment, expected: &str) {
    for peers_restart in [false, true] {
        let why = roll_back(moment, peers_restart).await;
        assert!(why.contains("quarantined") && why.contains(expected), "{moment:?}: {why}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_rollback_to_a_copy_of_the_stopped_node_is_quarantined() {
    assert_quarantined(CopyMoment::Down, UNKNOWN_BOOT).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_rollback_to_a_copy_of_the_running_node_is_quarantined() {
    assert_quarantined(CopyMoment::Running, "had synced its log").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_rollback_to_a_copy_from_before_admission_is_quarantined() {
    assert_quarantined(CopyMoment::Waiting, UNKNOWN_BOOT).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_rollback_to_a_copy_from_before_bootstrap_is_quarantined() {
    assert_quarantined(CopyMoment::BeforeBootstrap, UNKNOWN_BOOT).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_stopped_cluster_restarts_with_all_nodes_or_a_majority() {
    let cluster = NodeCluster::new(3);
    let nodes = cluster.start().await;
    create_accounts(&leader(&nodes).await, 0..5).await;
    close_all(nodes).await;
    for (round, up) in [vec![0, 1, 2], vec![2, 0]].into_iter().enumerate() {
        let mut nodes = Vec::new();
        for n in up {
            nodes.push(cluster.open(n).await);
        }
        let bootstraps = nodes.iter().map(|n| n.node.bootstrap());
        let results = within("the bootstrap ends", futures::future::join_all(bootstraps)).await;
        for result in results {
            result.unwrap();
        }
        let from = 5 + round as u32 * 5;
        create_accounts(&leader(&nodes).await, from..from + 5).await;
        close_all(nodes).await;
    }
    let restarted = cluster.open(1).await;
    assert!(
        restarted.ready().unwrap_err().contains("admitted"),
        "a node without a quorum is not admitted"
    );
    restarted.close().await;
}

/// Returns the error with which the only node of a cluster fails to start.
async fn start_error(cluster: &NodeCluster, partitions: u32) -> String {
    let address = cluster.addresses[0].clone();
    let mut config = Config::new(cluster.path(0), address, "EC42".parse().unwrap());
    config.partitions = partitions;
    cluster.wait_for_log(0).await;
    let error =
        Node::open(config, test_seams(), keys()).await.err().expect("the start is rejected");
    let source = std::error::Error::source(&error).map(ToString::to_string);
    format!("{error}: {}", source.unwrap_or_default())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_log_without_node_json_is_rejected() {
    let cluster = NodeCluster::new(1);
    close_all(cluster.start().await).await;
    std::fs::remove_file(cluster.path(0).join("node.json")).unwrap();
    let why = start_error(&cluster, 1).await;
    assert!(why.contains("node.json"), "{why}");
}

#[tokio::test(flavor = "multi_thread")]
async fn another_number_of_partitions_is_rejected() {
    let cluster = NodeCluster::new(1);
    cluster.open(0).await.close().await;
    let why = start_error(&cluster, 2).await;
    assert!(why.contains("--partitions 1") && why.contains("set it back"), "{why}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_member_without_its_log_does_not_start() {
    let cluster = NodeCluster::new(1);
    close_all(cluster.start().await).await;
    std::fs::remove_dir_all(cluster.path(0).join("log")).unwrap();
    let why = start_error(&cluster, 1).await;
    assert!(why.contains("its log is missing"), "{why}");
}

/// Creates a single-node cluster whose log is replaced by a copy taken `restarts` restarts earlier.
async fn with_an_older_log(restarts: u32) -> NodeCluster {
    let cluster = NodeCluster::new(1);
    let nodes = cluster.start().await;
    create_accounts(&leader(&nodes).await, 0..20).await;
    close_all(nodes).await;
    let (log, old) = (cluster.path(0).join("log"), cluster.path(0).join("old"));
    copy_dir(&log, &old);
    for start in 1..=restarts {
        let node = cluster.open(0).await;
        create_accounts(&leader([&node]).await, start * 20..(start + 1) * 20).await;
        close_all([node]).await;
    }
    std::fs::remove_dir_all(&log).unwrap();
    std::fs::rename(old, log).unwrap();
    cluster
}

#[tokio::test(flavor = "multi_thread")]
async fn a_single_node_detects_its_own_rolled_back_log() {
    let cluster = with_an_older_log(1).await;
    let why = start_error(&cluster, 1).await;
    assert!(why.contains("has applied entry") && why.contains("older copy"), "{why}");
    // After another start, `node.json` reveals the rollback even without the state store.
    let cluster = with_an_older_log(2).await;
    std::fs::remove_dir_all(cluster.dir_once_closed(0).await.join("state")).unwrap();
    let why = start_error(&cluster, 1).await;
    assert!(why.contains("shorter than at the last start"), "{why}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_copy_with_snapshots_newer_than_its_log_says_which_to_remove() {
    let cluster = NodeCluster::new(1);
    let nodes = cluster.start().await;
    let node = leader(&nodes).await;
    for round in 0..3 {
        create_accounts(&node, round * 20..(round + 1) * 20).await;
        take_snapshot(&node).await;
    }
    purge_log(&node).await;
    // The purge is certain to be in the log's file only after a later entry.
    create_accounts(&node, 90..91).await;
    // Imitate a copy of a running node: the log first, and the rest after another snapshot.
    let (log, first) = (cluster.path(0).join("log"), cluster.dir.path().join("first"));
    copy_dir(&log, &first);
    create_accounts(&node, 60..80).await;
    take_snapshot(&node).await;
    drop(node);
    close_all(nodes).await;
    std::fs::remove_dir_all(&log).unwrap();
    std::fs::rename(first, log).unwrap();

    let why = start_error(&cluster, 1).await;
    assert!(why.contains("remove `state` from it"), "{why}");
    std::fs::remove_dir_all(cluster.dir_once_closed(0).await.join("state")).unwrap();
    let why = start_error(&cluster, 1).await;
    assert!(
        why.contains("the `.snapshot` file with the highest number in `snapshots/p1`"),
        "{why}"
    );
    std::fs::remove_dir_all(cluster.dir_once_closed(0).await.join("state")).unwrap();
    let snapshots = std::fs::read_dir(cluster.path(0).join("snapshots/p1")).unwrap();
    let newest = snapshots.map(|entry| entry.unwrap().path()).max().unwrap();
    std::fs::remove_file(newest).unwrap();
    let nodes = cluster.start().await;
    create_accounts(&leader(&nodes).await, 80..90).await;
    assert_eq!(account_count(&nodes[0]), 71);
    close_all(nodes).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_node_with_peers_of_another_cluster_is_rejected() {
    let ours = NodeCluster::new(1);
    let ours_nodes = ours.start().await;
    let other = NodeCluster::new(1);
    close_all(other.start().await).await;

    let mut mixed_cluster = NodeCluster::new(1);
    mixed_cluster.dir = other.dir;
    mixed_cluster.addresses.push(ours.addresses[0].clone());
    let node = mixed_cluster.open(0).await;
    let error = within("the bootstrap ends", node.bootstrap()).await.expect_err("another cluster");
    assert!(error.to_string().contains("check the data directory"), "{error}");
    close_all(ours_nodes).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_single_node_is_quarantined_by_a_current_leader_but_not_by_a_former_one() {
    let cluster = NodeCluster::new(1);
    let nodes = cluster.start().await;
    let node = leader(&nodes).await;
    create_accounts(&node, 0..1).await;
    let replica = data_partition(&node);
    let term = replica.metrics().current_term;
    node.note_other_leader(&replica, 7, term - 1);
    assert_eq!(node.identity.lock().quarantined, None);
    node.note_other_leader(&replica, 7, term);
    assert!(node.identity.lock().quarantined.is_some());
    close_all(nodes).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_single_node_does_not_start_beside_its_volumes_of_a_later_generation() {
    let cluster = NodeCluster::new(1);
    let nodes = cluster.start().await;
    let node = leader(&nodes).await;
    let own = node.generation(&node.registry.logged_map().unwrap()).unwrap();
    let restored = proto::v1::Era { number: own.number + 1, ..own.clone() };
    let foreign = proto::v1::Era { cluster: vec![9; 16], ..restored.clone() };
    node.check_is_single(own, 1).await.unwrap();
    node.check_is_single(foreign, 1).await.unwrap();
    let error = node.check_is_single(restored, 1).await.unwrap_err();
    assert!(matches!(error, crate::Error::Superseded { .. }), "{error}");
    close_all(nodes).await;
}
