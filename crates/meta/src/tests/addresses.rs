//! Nodes that restart at another address, and copies of a node that start beside it.

use super::harness::{
    NodeCluster, RunningNode, account_count, close_all, copy_dir, create_accounts, leader,
    wait_for, within,
};
use crate::storage::boot_records::{AdmissionRequest, Boot};

async fn bootstrap_error(node: &RunningNode) -> String {
    let error =
        within("the bootstrap ends", node.bootstrap()).await.expect_err("the node is rejected");
    assert!(!node.admission.is_admitted());
    error.to_string()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_node_can_move_to_another_address_and_back() {
    let mut cluster = NodeCluster::new(3);
    let mut nodes = cluster.start().await;
    create_accounts(&leader(&nodes).await, 0..5).await;
    nodes.pop().unwrap().close().await;
    let known = cluster.addresses[2].clone();
    cluster.addresses[2] = NodeCluster::new(1).addresses[0].clone();

    let moved = cluster.open(2).await;
    within("the bootstrap ends", moved.bootstrap()).await.unwrap();
    nodes.push(moved);
    create_accounts(&leader(&nodes).await, 5..10).await;
    wait_for("the node catches up", || account_count(&nodes[2]) == 10).await;
    nodes.pop().unwrap().close().await;

    cluster.addresses[2] = known;
    let restarted = cluster.open(2).await;
    within("the bootstrap ends", restarted.bootstrap()).await.unwrap();
    // The node may now be elected like the others.
    nodes.push(restarted);
    create_accounts(&leader(&nodes).await, 10..15).await;
    wait_for("the node catches up", || account_count(&nodes[2]) == 15).await;
    close_all(nodes).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_node_may_announce_another_name_for_its_address() {
    let cluster = NodeCluster::new(3);
    let mut nodes = cluster.start().await;
    nodes.pop().unwrap().close().await;
    let restarted = cluster.open_as(2, "another-name:7801").await;
    within("the bootstrap ends", restarted.bootstrap()).await.unwrap();
    nodes.push(restarted);
    create_accounts(&leader(&nodes).await, 0..5).await;
    wait_for("the node catches up", || account_count(&nodes[2]) == 5).await;
    close_all(nodes).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_copy_of_a_running_node_is_rejected() {
    let cluster = NodeCluster::new(3);
    let nodes = cluster.start().await;
    create_accounts(&leader(&nodes).await, 0..5).await;
    wait_for("the node catches up", || account_count(&nodes[2]) == 5).await;
    let mut other = NodeCluster::new(1);
    other.addresses = [&cluster.addresses[..2], &other.addresses].concat();
    other.clock_offsets = cluster.clock_offsets.clone();
    other.gates = cluster.gates.clone();
    copy_dir(&cluster.path(2), &other.path(2));

    // On a cloned machine the copy announces the original's address, and the peers find the original there. Otherwise
    // the copy finds the original itself.
    for (announced, first_account) in [(&cluster.addresses[2], 5), (&other.addresses[2], 10)] {
        let duplicate = other.open_as(2, announced).await;
        let why = bootstrap_error(&duplicate).await;
        let expected = format!("it is already running at {}", cluster.addresses[2]);
        assert!(why.contains(&expected), "{why}");
        duplicate.close().await;
        let leader_node = leader(&nodes).await;

        create_accounts(&leader_node, first_account..first_account + 5).await;
        wait_for("the node catches up", || account_count(&nodes[2]) as u32 == first_account + 5)
            .await;
    }
    close_all(nodes).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_node_stops_once_a_copy_has_replaced_it() {
    let cluster = NodeCluster::new(3);
    let nodes = cluster.start().await;
    let replaced = leader(&nodes).await;
    let boot = replaced.admission.boot();
    let later = Boot { number: boot.number + 1, nonce: 1 };
    let request = AdmissionRequest {
        node: replaced.id().0,
        boot: later,
        previous: Some(boot),
        log_end: u64::MAX,
    };
    for node in nodes.iter().filter(|node| node.id() != replaced.id()) {
        node.admission.admit(&request).await.unwrap().unwrap();
    }
    let rejection_watch = replaced.admission.watch_rejection();
    wait_for("the node learns that it was replaced", || rejection_watch.borrow().is_some()).await;
    let why = rejection_watch.borrow().clone().unwrap();
    assert!(why.contains("a copy of it was started in its place"), "{why}");
    close_all(nodes).await;
}
