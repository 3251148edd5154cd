//! Replicas that stop applying their log, for a cause that no other check knows.

use super::harness::{
    NodeCluster, account_count, close_all, create_accounts, data_partition, leader, pinned_leader,
    wait_for,
};
use crate::Node;
use diagnosis::STALL_SECONDS;
use state::Command;
use tokio::sync::oneshot;

/// Blocks the state machines of these nodes until the result is dropped, and waits until they report that. The only
/// caller has left by then.
async fn stall(leader: &Node, nodes: &[&Node]) -> Vec<oneshot::Sender<()>> {
    let mut releases = Vec::new();
    for node in nodes {
        let (release, released) = oneshot::channel();
        let partition = data_partition(node);
        let raft = partition.raft();
        raft.external_state_machine_request(|_| Box::pin(async { drop(released.await) }))
            .await
            .unwrap();
        releases.push(release);
    }
    let command = Command::CreateAccount {
        account: "waits".parse().unwrap(),
        properties: Default::default(),
    };
    let has_committed = |node: &&Node| {
        let partition = data_partition(node);
        let applied = *partition.watch_applied().borrow();
        partition.metrics().local_committed.is_some_and(|id| id.index > applied)
    };
    let partition = data_partition(leader);
    tokio::select! {
        result = partition.propose(leader.now(), None, command) => panic!("{result:?}"),
        () = wait_for("the command is committed", || nodes.iter().all(has_committed)) => {}
    }
    for node in nodes {
        (0..=STALL_SECONDS).for_each(|_| data_partition(node).check_progress());
        let problems = node.problems();
        assert!(problems.concat().contains("stalled in partition 1"), "{problems:?}");
    }
    releases
}

async fn assert_recovers(node: &Node) {
    wait_for("the stall ends", || {
        data_partition(node).check_progress();
        account_count(node) == 2 && node.stall().is_none()
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_single_node_reports_a_stall_but_not_idleness() {
    let cluster = NodeCluster::new(1);
    let nodes = cluster.start().await;
    let node = leader(&nodes).await;
    create_accounts(&node, 0..1).await;
    (0..2 * STALL_SECONDS).for_each(|_| data_partition(&node).check_progress());
    assert_eq!(node.stall(), None);

    let release = stall(&node, &[&node]).await;
    assert!(node.ready().unwrap_err().contains("stalled"));
    drop(release);
    assert_recovers(&node).await;
    drop(node);
    close_all(nodes).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_stalled_leader_yields() {
    let cluster = NodeCluster::new(3);
    let nodes = cluster.start().await;
    let node = pinned_leader(&nodes).await;
    create_accounts(&node, 0..1).await;

    let release = stall(&node, &[&node]).await;
    data_partition(&node).check_progress();
    assert!(data_partition(&node).is_yielding());
    drop(release);
    assert_recovers(&node).await;
    drop(node);
    close_all(nodes).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_stall_of_all_replicas_leaves_the_nodes_ready() {
    let cluster = NodeCluster::new(3);
    let nodes = cluster.start().await;
    let node = pinned_leader(&nodes).await;
    create_accounts(&node, 0..1).await;
    let all = Vec::from_iter(nodes.iter().map(|running| &running.node));
    wait_for("all replicas have applied their logs", || {
        all.iter().all(|it| account_count(it) == 1)
    })
    .await;

    let release = stall(&node, &all).await;
    wait_for("a replica misses its leader", || {
        for node in &all {
            data_partition(node).check_progress();
            node.check_log_disk();
        }
        all.iter().any(|node| !data_partition(node).has_leader())
    })
    .await;
    assert_eq!(Vec::from_iter(all.iter().map(|node| node.ready())), [Ok(()), Ok(()), Ok(())]);
    drop(release);
    drop(node);
    close_all(nodes).await;
}
