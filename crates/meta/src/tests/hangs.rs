//! Metadata nodes whose disks hang, are busy or are slow.

use super::harness::{
    NodeCluster, RunningNode, account_count, allow_elections, close_all, create_accounts,
    data_partition, leader, pinned_leader, read_view, wait_for, within,
};
use crate::{Node, consensus::partition::RequestError};
use futures::FutureExt;
use model::{ErrorCause, ErrorKind, Properties};
use state::{Command, CommandResponse};
use std::time::Duration;
use tokio::task::JoinHandle;

/// Starts a command. It has passed the leadership and disk checks when this returns, however late its task runs.
fn propose(node: &Node, account: &str) -> JoinHandle<Result<CommandResponse, RequestError>> {
    let account = account.parse().unwrap();
    let command = Command::CreateAccount { account, properties: Properties::new() };
    let node = node.clone();
    let mut proposing =
        Box::pin(async move { data_partition(&node).propose(node.now(), None, command).await });
    match (&mut proposing).now_or_never() {
        Some(result) => tokio::spawn(std::future::ready(result)),
        None => tokio::spawn(proposing),
    }
}

/// Waits for the result of a command.
async fn result_of(
    command: JoinHandle<Result<CommandResponse, RequestError>>,
) -> Result<CommandResponse, RequestError> {
    within("the command finishes", command).await.unwrap()
}

/// Runs disk checks until the node detects the hang.
async fn detect_hang(node: &Node) {
    wait_for("the node detects the hang", || {
        node.check_log_disk();
        node.admission.hang_detector().is_hung()
    })
    .await;
    assert!(node.ready().unwrap_err().contains("hangs"));
    let problems = node.problems();
    assert!(problems.iter().any(|problem| problem.contains("hangs")), "{problems:?}");
}

async fn recover(node: &Node) {
    wait_for("the disk responds again", || {
        node.check_log_disk();
        node.ready().is_ok()
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_leader_with_a_hung_disk_yields_and_later_follows() {
    let cluster = NodeCluster::new(3);
    let nodes = cluster.start().await;
    let stuck = pinned_leader(&nodes).await;
    wait_for("every partition has a leader", || nodes.iter().all(|n| n.ready().is_ok())).await;
    create_accounts(&stuck, 0..5).await;
    let index = nodes.iter().position(|n| n.id() == stuck.id()).unwrap();

    let hang_guard = cluster.gates[index].shut();
    let in_flight = propose(&stuck, "under-way");
    wait_for("the followers commit the entry without the leader's disk", || {
        nodes.iter().filter(|node| account_count(node) == 6).count() == 2
    })
    .await;
    detect_hang(&stuck).await;
    assert_eq!(account_count(&stuck), 5, "the store is never ahead of the synced log");
    allow_elections(&nodes);
    let error = result_of(in_flight).await.unwrap_err();
    let is_unknown_outcome =
        matches!(error, RequestError::NotLeader { leader: None, proposed: true });
    assert!(
        is_unknown_outcome,
        "the caller may retry elsewhere, with the same request id: {error:?}"
    );
    let error = result_of(propose(&stuck, "late")).await.unwrap_err();
    assert!(matches!(error, RequestError::NotLeader { proposed: false, .. }), "{error:?}");
    assert_ne!(data_partition(&stuck).leader_address(), Some(cluster.addresses[index].clone()));

    let others: Vec<&RunningNode> = nodes.iter().filter(|n| n.id() != stuck.id()).collect();
    let new_leader = leader(others.iter().copied()).await;
    create_accounts(&new_leader, 5..10).await;
    wait_for("the others lead every partition", || {
        let leads = |p| others.iter().any(|n| n.partition(p).unwrap().is_leader());
        stuck.partitions.values().map(|partition| partition.id()).all(leads)
    })
    .await;

    drop(hang_guard);
    recover(&stuck).await;
    wait_for("the former leader catches up", || account_count(&stuck) == 11).await;
    create_accounts(&new_leader, 10..15).await;
    wait_for("the former leader keeps following", || account_count(&stuck) == 16).await;
    drop((stuck, new_leader, others));
    close_all(nodes).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_single_node_rejects_commands_while_its_disk_hangs_and_then_recovers() {
    let cluster = NodeCluster::new(1);
    let nodes = cluster.start().await;
    let node = leader(&nodes).await;
    create_accounts(&node, 0..5).await;

    let hang_guard = cluster.gates[0].shut();
    let in_flight = propose(&node, "under-way");
    detect_hang(&node).await;
    match result_of(propose(&node, "late")).await {
        Err(RequestError::Failed(error)) if error.kind == ErrorKind::Unavailable => {
            assert!(error.message.contains("disk"), "{error}");
        }
        other => panic!("{other:?}"),
    }
    drop(read_view(&node).await);
    assert!(!in_flight.is_finished(), "an unsynced command is not acknowledged");

    drop(hang_guard);
    result_of(in_flight).await.unwrap();
    recover(&node).await;
    create_accounts(&node, 5..10).await;
    assert_eq!(account_count(&node), 11);
    drop(node);
    close_all(nodes).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn equally_busy_disks_keep_their_leader_and_report_an_overload() {
    let cluster = NodeCluster::new(3);
    let nodes = cluster.start().await;
    let leading = pinned_leader(&nodes).await;
    create_accounts(&leading, 0..5).await;

    let guards = Vec::from_iter(cluster.gates.iter().map(|gate| gate.shut()));
    match result_of(propose(&leading, "queued")).await {
        Err(RequestError::Failed(error)) => {
            assert_eq!(error.cause(), Some(&ErrorCause::Overloaded), "{error}");
        }
        other => panic!("{other:?}"),
    }
    for _ in 0..10 {
        nodes.iter().for_each(|node| node.check_log_disk());
        // A read needs no disk, and its round exchanges the figures of the nodes.
        drop(read_view(&leading).await);
    }
    assert!(data_partition(&leading).is_leader());
    assert!(!leading.admission.hang_detector().is_hung());

    drop(guards);
    wait_for("the queued command is applied", || account_count(&leading) == 6).await;
    drop(leading);
    close_all(nodes).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_leader_with_slow_syncs_hands_over_until_its_disk_recovers() {
    let cluster = NodeCluster::new(3);
    let nodes = cluster.start().await;
    let slow = pinned_leader(&nodes).await;
    let gate = &cluster.gates[nodes.iter().position(|node| node.id() == slow.id()).unwrap()];
    let partition = data_partition(&slow);

    let write_until = async |is_done: &dyn Fn() -> bool| {
        while !is_done() {
            create_accounts(&slow, 0..1).await;
        }
    };
    let scenario = async {
        gate.delay_syncs(Duration::from_millis(700));
        write_until(&|| slow.admission.loads.slow_syncs().is_some() && !partition.is_leader())
            .await;
        assert!(!slow.offers_to_lead());
        gate.delay_syncs(Duration::ZERO);
        write_until(&|| slow.offers_to_lead()).await;
    };
    let workers = Vec::from_iter(nodes.iter().map(|node| node.start_workers()));
    within("the leader hands over and recovers", scenario).await;
    for mut workers in workers {
        workers.tasks.shutdown().await;
    }
    close_all(nodes).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_successor_is_not_blamed_for_the_disk_of_the_old_leader() {
    let cluster = NodeCluster::new(3);
    let nodes = cluster.start().await;
    let old = pinned_leader(&nodes).await;
    create_accounts(&old, 0..1).await;
    wait_for("all nodes have the log", || nodes.iter().all(|node| account_count(node) == 1)).await;
    let old_index = nodes.iter().position(|node| node.id() == old.id()).unwrap();
    let successor = nodes[(old_index + 1) % 3].id().0;
    let partition = data_partition(&old);

    let guard = cluster.gates[old_index].shut();
    old.hand_over_to(&partition, successor).await;
    drop(guard);
    wait_for("the successor leads", || partition.leader() == Some(successor)).await;
    assert!(!old.has_failed_to_take_over(successor));
    drop(old);
    close_all(nodes).await;
}
