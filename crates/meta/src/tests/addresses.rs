//! Nodes started at other addresses, and copies of a node started beside it.

use super::harness::{Cluster, PATIENCE, Served, close_all, copy, count, create, leader, wait_for};
use crate::witness::{Boot, Claim};
use tokio::time::timeout;

async fn refused(node: &Served) -> String {
    let error = timeout(PATIENCE, node.found()).await.unwrap().expect_err("it takes part");
    assert!(!node.0.standing.admitted());
    error.to_string()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_node_takes_part_at_another_address_and_comes_back_to_its_own() {
    let mut cluster = Cluster::new(3);
    let mut nodes = cluster.start().await;
    create(&leader(&nodes).await, 0..5).await;
    nodes.pop().unwrap().close().await;
    let known = cluster.addresses[2].clone();
    cluster.addresses[2] = Cluster::new(1).addresses[0].clone();

    let moved = cluster.open(2).await;
    timeout(PATIENCE, moved.found()).await.unwrap().unwrap();
    nodes.push(moved);
    create(&leader(&nodes).await, 5..10).await;
    wait_for("it has all", || count(&nodes[2]) == 10).await;
    nodes.pop().unwrap().close().await;

    cluster.addresses[2] = known;
    let back = cluster.open(2).await;
    timeout(PATIENCE, back.found()).await.unwrap().unwrap();
    // It may lead as well as the others.
    nodes.push(back);
    create(&leader(&nodes).await, 10..15).await;
    wait_for("it has all", || count(&nodes[2]) == 15).await;
    close_all(nodes).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_node_told_another_name_of_its_address_takes_part() {
    let cluster = Cluster::new(3);
    let mut nodes = cluster.start().await;
    nodes.pop().unwrap().close().await;
    let back = cluster.open_as(2, "another-name:7801").await;
    timeout(PATIENCE, back.found()).await.unwrap().unwrap();
    nodes.push(back);
    create(&leader(&nodes).await, 0..5).await;
    wait_for("it has all", || count(&nodes[2]) == 5).await;
    close_all(nodes).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_whole_copy_of_a_node_is_refused_while_the_node_runs() {
    let cluster = Cluster::new(3);
    let nodes = cluster.start().await;
    create(&leader(&nodes).await, 0..5).await;
    wait_for("the node has all", || count(&nodes[2]) == 5).await;
    let mut other = Cluster::new(1);
    other.addresses = [&cluster.addresses[..2], &other.addresses].concat();
    other.ahead = cluster.ahead.clone();
    other.gates = cluster.gates.clone();
    copy(&cluster.path(2), &other.path(2));

    // On a cloned machine the copy takes the node's address for its own: then the others find the
    // node there. Elsewhere the copy finds it.
    for told in [&cluster.addresses[2], &other.addresses[2]] {
        let twin = other.open_as(2, told).await;
        let why = refused(&twin).await;
        let runs = format!("it runs already, at {}", cluster.addresses[2]);
        assert!(why.contains(&runs), "{why}");
        twin.close().await;
        let leading = leader(&nodes).await;
        let before = count(&leading) as u32;
        create(&leading, before..before + 5).await;
        wait_for("the node has all", || count(&nodes[2]) as u32 == before + 5).await;
    }
    close_all(nodes).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_node_ends_once_a_copy_of_it_has_taken_its_place() {
    let cluster = Cluster::new(3);
    let nodes = cluster.start().await;
    let left = leader(&nodes).await;
    let boot = left.0.standing.boot();
    let later = Boot { number: boot.number + 1, nonce: 1 };
    let claim = Claim { node: left.id().0, boot: later, previous: Some(boot), found: u64::MAX };
    for node in nodes.iter().filter(|node| node.id() != left.id()) {
        node.0.standing.admit(&claim).await.unwrap().unwrap();
    }
    let outdated = left.0.standing.outdated();
    wait_for("it is told", || outdated.borrow().is_some()).await;
    let why = outdated.borrow().clone().unwrap();
    assert!(why.contains("a copy of it was started in its place"), "{why}");
    close_all(nodes).await;
}
