//! The state of nodes after a restart.

use super::harness::{
    NodeCluster, account_count, close_all, copy_dir, create_accounts, leader, purge_log, read_view,
    take_snapshot, wait_for, with_lagging_follower,
};
use crate::consensus::raft::{LogStore, SnapshotDir, StateMachine};
use disk::Disk;
use kvstore::MemoryStore;
use model::PartitionId;
use openraft::storage::RaftStateMachine;
use state::read;
use std::{path::Path, sync::Arc};
use tokio::sync::watch;
use wal::Wal;

#[tokio::test(flavor = "multi_thread")]
async fn a_single_node_keeps_everything_across_restarts() {
    let cluster = NodeCluster::new(1);
    let nodes = cluster.start().await;
    create_accounts(&leader(&nodes).await, 0..200).await;
    close_all(nodes).await;

    let node = cluster.open(0).await;
    node.bootstrap().await.unwrap();
    leader([&node]).await;
    let view = read_view(&node).await;
    assert_eq!(read::list_accounts(&*view, "", 10_000).unwrap().0.len(), 200);
    let (stored_hash, computed_hash) = (read::state_hash(&*view), read::compute_state_hash(&*view));
    assert_eq!(stored_hash.unwrap(), computed_hash.unwrap());
}

/// Destroys the state store of a node whose log was purged. Two snapshots and the log must restore it.
async fn assert_state_is_rebuilt_after(damage: impl Fn(&Path)) {
    let cluster = NodeCluster::new(1);
    let nodes = cluster.start().await;
    let node = leader(&nodes).await;
    for round in 0..3 {
        create_accounts(&node, round * 50..(round + 1) * 50).await;
        take_snapshot(&node).await;
    }
    purge_log(&node).await;
    create_accounts(&node, 150..170).await;
    drop(node);
    close_all(nodes).await;

    damage(&cluster.dir_once_closed(0).await);
    let node = cluster.open(0).await;
    leader([&node]).await;
    drop(read_view(&node).await);
    assert_eq!(account_count(&node), 170);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_lost_state_store_is_rebuilt() {
    assert_state_is_rebuilt_after(|dir| std::fs::remove_dir_all(dir.join("state")).unwrap()).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_lost_state_store_is_rebuilt_from_the_older_snapshot_if_the_newer_is_damaged() {
    assert_state_is_rebuilt_after(|dir| {
        std::fs::remove_dir_all(dir.join("state")).unwrap();
        let snapshots = std::fs::read_dir(dir.join("snapshots/p1")).unwrap();
        let mut snapshots: Vec<_> = snapshots.map(|e| e.unwrap().path()).collect();
        snapshots.sort();
        assert_eq!(snapshots.len(), 2);
        let mut bytes = std::fs::read(&snapshots[1]).unwrap();
        let middle = bytes.len() / 2;
        bytes[middle] ^= 1;
        std::fs::write(&snapshots[1], bytes).unwrap();
    })
    .await;
}

/// Drops the state store's last batches, as a power loss does, but keeps their snapshot and the log.
async fn assert_store_catches_up(damage: impl Fn(&Path, &Path)) {
    let cluster = NodeCluster::new(1);
    let nodes = cluster.start().await;
    create_accounts(&leader(&nodes).await, 0..50).await;
    close_all(nodes).await;
    let dir = cluster.dir_once_closed(0).await;
    let (state, old) = (dir.join("state"), dir.join("old"));
    copy_dir(&state, &old);

    let node = cluster.open(0).await;
    create_accounts(&leader([&node]).await, 50..80).await;
    take_snapshot(&node).await;
    close_all([node]).await;
    cluster.dir_once_closed(0).await;
    std::fs::remove_dir_all(&state).unwrap();
    damage(&old, &state);

    let node = cluster.open(0).await;
    leader([&node]).await;
    let view = read_view(&node).await;
    assert_eq!(account_count(&node), 80);
    let (stored_hash, computed_hash) = (read::state_hash(&*view), read::compute_state_hash(&*view));
    assert_eq!(stored_hash.unwrap(), computed_hash.unwrap());
}

#[tokio::test(flavor = "multi_thread")]
async fn a_state_store_behind_its_own_snapshot_catches_up_from_the_log() {
    assert_store_catches_up(|old, state| std::fs::rename(old, state).unwrap()).await;
    assert_store_catches_up(|_, _| {}).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_snapshot_received_before_a_crash_and_not_installed_is_installed_at_the_start() {
    let (cluster, mut nodes, lagging) = with_lagging_follower().await;
    let leader_node = leader(&nodes).await;
    let (_, newest) =
        leader_node.partition(PartitionId(1)).unwrap().snapshots().newest().unwrap().unwrap();
    let to = cluster.path(lagging).join("snapshots/p1").join(newest.path().file_name().unwrap());
    std::fs::copy(newest.path(), to).unwrap();

    let restarted = cluster.open(lagging).await;
    wait_for("the replica catches up", || account_count(&restarted) == 320).await;
    create_accounts(&leader_node, 400..410).await;
    wait_for("the replica continues with the log", || account_count(&restarted) == 330).await;
    nodes.push(restarted);
    close_all(nodes).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_replica_applies_what_was_committed_before_it_hears_of_a_leader() {
    let cluster = NodeCluster::new(3);
    let nodes = cluster.start().await;
    create_accounts(&leader(&nodes).await, 0..200).await;
    wait_for("all nodes have applied the accounts", || {
        nodes.iter().all(|n| account_count(n) == 200)
    })
    .await;
    close_all(nodes).await;

    std::fs::remove_dir_all(cluster.dir_once_closed(0).await.join("state")).unwrap();
    let node = cluster.open(0).await;
    assert_eq!(account_count(&node), 200, "no other node runs");
    close_all([node]).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_single_node_replays_its_log_before_raft_starts() {
    let cluster = NodeCluster::new(1);
    let nodes = cluster.start().await;
    let id = nodes[0].id().0;
    create_accounts(&leader(&nodes).await, 0..1000).await;
    close_all(nodes).await;

    let disk: Arc<dyn Disk> = Arc::new(disk::OsDisk);
    let dir = cluster.path(0);
    let wal = Wal::open(disk.clone(), dir.join("log"), wal::Config::default()).await.unwrap();
    let log = LogStore::new(id, 1, wal.clone());
    let snapshots = SnapshotDir::open(disk.clone(), dir.join("snapshots/p1")).unwrap();
    let (store, (changed, _)) = (Arc::new(MemoryStore::default()), watch::channel(0));
    let partition = PartitionId(1);
    let state_machine =
        StateMachine::open(partition, disk, store, snapshots, log.clone(), changed, Arc::default());
    let mut state_machine = state_machine.unwrap();
    state_machine.catch_up_to_snapshot().await.unwrap();
    let (applied, _) = state_machine.applied_state().await.unwrap();
    assert_eq!(applied.map(|id| id.index), log.last_index());
    wal.close().await.unwrap();
}
