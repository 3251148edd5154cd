//! Replicas that catch up from snapshots, and log purging.

use super::harness::{
    NodeCluster, account_count, close_all, create_accounts, data_partition, leader,
    let_follower_lag, purge_log, take_snapshot, wait_for, with_lagging_follower,
};
use crate::{
    Node,
    consensus::raft::LogStore,
    peers::window::{MAX_ENTRIES_BYTES, MIN_WINDOW_BYTES},
    worker::{compaction::reclaim_space, maintenance::snapshot_and_purge},
};
use model::PartitionId;
use openraft::RaftLogReader;
use state::read;

#[tokio::test(flavor = "multi_thread")]
async fn a_replica_behind_the_purged_log_is_sent_a_snapshot() {
    assert_replica_catches_up(NodeCluster::new(3)).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_replica_catches_up_from_an_incremental_snapshot() {
    assert_replica_catches_up(NodeCluster { is_incremental: true, ..NodeCluster::new(3) }).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_lost_store_is_rebuilt_from_snapshots_that_were_extended_across_restarts() {
    let cluster = NodeCluster { is_incremental: true, ..NodeCluster::new(1) };
    for round in 0..4 {
        let nodes = cluster.start().await;
        let node = leader(&nodes).await;
        create_accounts(&node, round * 20..(round + 1) * 20).await;
        take_snapshot(&node).await;
        create_accounts(&node, 100 + round..101 + round).await;
        if round > 0 {
            purge_log(&node).await;
        }
        drop(node);
        close_all(nodes).await;
    }
    let dir = cluster.dir_once_closed(0).await;
    let has_base = |number: u8| dir.join(format!("snapshots/p1/{number}.base")).exists();
    assert_eq!([1, 2, 3].map(has_base), [true, true, false], "only two full copies were written");

    std::fs::remove_dir_all(dir.join("state")).unwrap();
    let nodes = cluster.start().await;
    let view = data_partition(&leader(&nodes).await).local_view();
    assert_eq!(account_count(&nodes[0]), 84);
    assert_eq!(read::compute_state_hash(&*view).unwrap(), read::state_hash(&*view).unwrap());
    drop(view);
    close_all(nodes).await;
}

async fn assert_replica_catches_up(cluster: NodeCluster) {
    let (cluster, mut nodes, lagging) = let_follower_lag(cluster).await;
    let leader_node = leader(&nodes).await;

    let restarted = cluster.open(lagging).await;
    wait_for("the replica catches up", || account_count(&restarted) == 320).await;
    let hash = |node: &Node| read::state_hash(&*data_partition(node).local_view()).unwrap();
    wait_for("the same state", || hash(&restarted) == hash(&leader_node)).await;
    let computed = read::compute_state_hash(&*data_partition(&restarted).local_view()).unwrap();
    assert_eq!(computed, hash(&restarted));
    wait_for("the log is purged up to the received snapshot", || restarted.wal.purged(1).is_some())
        .await;
    nodes.push(restarted);
    close_all(nodes).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_leader_whose_snapshots_are_damaged_makes_a_new_one_for_a_replica_that_needs_it() {
    let (cluster, mut nodes, lagging) = with_lagging_follower().await;
    let leader_node = leader(&nodes).await;
    let leader_position = nodes.iter().position(|n| n.id() == leader_node.id()).unwrap();
    let n = (0..3).filter(|n| *n != lagging).nth(leader_position).unwrap();
    let names = || std::fs::read_dir(cluster.path(n).join("snapshots/p1")).unwrap();
    for entry in names() {
        let path = entry.unwrap().path();
        let mut bytes = std::fs::read(&path).unwrap();
        let middle = bytes.len() / 2;
        bytes[middle] ^= 1;
        std::fs::write(&path, bytes).unwrap();
    }
    let restarted = cluster.open(lagging).await;
    wait_for("the replica catches up", || account_count(&restarted) == 320).await;
    wait_for("the log is purged up to the received snapshot", || restarted.wal.purged(1).is_some())
        .await;
    assert_eq!(
        leader_node.partition(PartitionId(1)).unwrap().snapshots().purge_limit().unwrap(),
        None,
        "only one snapshot is intact"
    );
    let damaged_files =
        names().filter(|e| e.as_ref().unwrap().path().extension().unwrap() == "damaged");
    assert_eq!(damaged_files.count(), 2);
    create_accounts(&leader_node, 400..410).await;
    nodes.push(restarted);
    close_all(nodes).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_snapshot_older_than_the_purge_point_is_replaced() {
    let cluster = NodeCluster::new(1);
    let nodes = cluster.start().await;
    let node = leader(&nodes).await;
    for round in 0..2 {
        create_accounts(&node, round * 20..(round + 1) * 20).await;
        take_snapshot(&node).await;
    }
    // As after receiving a snapshot, the log is purged up to the newest one.
    let (meta, file) =
        node.partition(PartitionId(1)).unwrap().snapshots().newest().unwrap().unwrap();
    let newest = meta.last_log_id.unwrap().index;
    data_partition(&node).raft().trigger().purge_log(newest).await.unwrap();
    let purged = || node.wal.purged(1).map(|(index, _)| index);
    wait_for("the log is purged", || purged() == Some(newest)).await;
    let path = file.path().to_owned();
    drop((file, node));
    close_all(nodes).await;
    let bytes = std::fs::read(&path).unwrap();
    std::fs::write(&path, &bytes[..bytes.len() / 2]).unwrap();

    let node = cluster.open(0).await;
    let presumed = data_partition(&node).raft().get_snapshot().await.unwrap().unwrap();
    assert_eq!(damaged_snapshots(&cluster), 0, "a start reads only the header");
    // As when a follower has rejected the snapshot.
    presumed.snapshot.require_verification();
    let current = data_partition(&node).raft().get_snapshot().await.unwrap().unwrap();
    assert_eq!(damaged_snapshots(&cluster), 1);
    assert!(current.meta.last_log_id.unwrap().index >= newest, "{:?}", current.meta);
    assert_eq!(account_count(&node), 40);
    drop(current);
    node.close().await;
}

fn damaged_snapshots(cluster: &NodeCluster) -> usize {
    let entries = std::fs::read_dir(cluster.path(0).join("snapshots/p1")).unwrap();
    entries.filter(|e| e.as_ref().unwrap().path().extension().unwrap() == "damaged").count()
}

/// Takes two snapshots, stops the node, and flips a bit in one of them. `offset` gets the length of the file.
async fn with_rotten_snapshot(number: usize, offset: fn(usize) -> usize) -> NodeCluster {
    let cluster = NodeCluster::new(1);
    let nodes = cluster.start().await;
    let node = leader(&nodes).await;
    let mut paths = Vec::new();
    for round in 0..2 {
        create_accounts(&node, round * 20..(round + 1) * 20).await;
        take_snapshot(&node).await;
        let (_, file) = data_partition(&node).snapshots().newest().unwrap().unwrap();
        paths.push(file.path().to_owned());
    }
    drop(node);
    close_all(nodes).await;
    cluster.dir_once_closed(0).await;
    let mut bytes = std::fs::read(&paths[number]).unwrap();
    let offset = offset(bytes.len());
    bytes[offset] ^= 64;
    std::fs::write(&paths[number], bytes).unwrap();
    cluster
}

#[tokio::test(flavor = "multi_thread")]
async fn snapshots_are_verified_before_a_purge_and_not_at_the_start() {
    for number in 0..2 {
        let cluster = with_rotten_snapshot(number, |length| length / 2).await;
        let node = cluster.open(0).await;
        assert_eq!(damaged_snapshots(&cluster), 0);
        let partition = data_partition(&node);
        // A snapshot without a newer entry would only replace the intact one, which has the same index.
        let has_newer_entry = || {
            let metrics = partition.metrics();
            metrics.snapshot.is_some() && metrics.last_applied > metrics.snapshot
        };
        wait_for("the first entry of the new term", has_newer_entry).await;
        crate::worker::maintenance::purge_log(&node, &partition).await;
        assert_eq!(damaged_snapshots(&cluster), 1);
        assert!(node.wal.purged(1).is_none());
        let has_two = || partition.snapshots().purge_limit().unwrap().is_some();
        wait_for("a new snapshot", has_two).await;
        drop(partition);
        node.close().await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_start_does_not_trust_a_header_that_the_log_contradicts() {
    // The term follows the magic, the header's length, and the tag of an option.
    let cluster = with_rotten_snapshot(1, |_| 13).await;
    let node = cluster.open(0).await;
    assert_eq!((damaged_snapshots(&cluster), account_count(&node)), (1, 40));
    node.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn truncated_snapshots_are_rejected_and_removed() {
    let cluster = NodeCluster::new(1);
    let nodes = cluster.start().await;
    let node = leader(&nodes).await;
    create_accounts(&node, 0..20).await;
    take_snapshot(&node).await;
    let snapshots = node.partition(PartitionId(1)).unwrap().snapshots();
    let (meta, file) = snapshots.newest().unwrap().unwrap();
    let metrics = data_partition(&node).metrics();
    let bytes = std::fs::read(file.path()).unwrap();
    let sender = node.admission.sender();
    let part = |header, data| proto::v1::SnapshotPart {
        partition: 1,
        target: metrics.id,
        incarnation: 0,
        header,
        data,
        sender: Some(sender),
    };
    let header = postcard::to_vec(&(metrics.vote, &meta)).unwrap();
    let half = || bytes::Bytes::from(bytes[..bytes.len() / 2].to_vec());
    let large = bytes::Bytes::from(vec![0; 2 << 20]);
    let mut peer = node.peers.get(&cluster.addresses[0]).unwrap();
    let mut assert_rejected = async |data, why: &str| {
        let stream =
            tokio_stream::iter([part(header.clone(), Default::default()), part(vec![], data)]);
        let status = peer.install_snapshot(stream).await.expect_err("the snapshot is incomplete");
        assert!(status.message().contains(why), "{status}");
    };
    assert_rejected(half(), "has not admitted").await;
    let boot = sender.boot.unwrap().into();
    let request = crate::storage::boot_records::AdmissionRequest {
        node: sender.node,
        boot,
        previous: None,
        log_end: 0,
    };
    node.admission.admit(&request).await.unwrap().unwrap();
    assert_rejected(half(), "damaged").await;
    assert_rejected(large, "part of 2097152 bytes").await;
    assert_rejected(Default::default(), "part of 0 bytes").await;
    cluster.free.set(1 << 20);
    node.space.measure().await.unwrap();
    assert_rejected(half(), "nearly full").await;
    cluster.free.set(1 << 40);
    node.space.measure().await.unwrap();

    create_accounts(&node, 20..30).await;
    assert_eq!(account_count(&node), 30, "the replica keeps working");
    let names = std::fs::read_dir(cluster.path(0).join("snapshots/p1")).unwrap();
    assert_eq!(names.count(), 1, "no temporary file is left");
    drop(node);
    close_all(nodes).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn two_snapshots_can_be_received_concurrently() {
    let cluster = NodeCluster::new(1);
    let nodes = cluster.start().await;
    let node = leader(&nodes).await;
    create_accounts(&node, 0..20).await;
    take_snapshot(&node).await;
    let snapshots = node.partition(PartitionId(1)).unwrap().snapshots();
    let (meta, file) = snapshots.newest().unwrap().unwrap();
    let bytes: bytes::Bytes = std::fs::read(file.path()).unwrap().into();
    let (one, other) = (snapshots.receive().unwrap(), snapshots.receive().unwrap());
    snapshots.receive().expect_err("a third concurrent snapshot is rejected");
    one.write(0, bytes.clone()).await.unwrap();
    other.write(0, bytes.slice(..10)).await.unwrap();
    one.verify_and_retain(snapshots, &meta).await.unwrap();
    other.verify_and_retain(snapshots, &meta).await.expect_err("the snapshot is incomplete");
    assert_eq!(std::fs::read(file.path()).unwrap(), bytes);
    drop(node);
    close_all(nodes).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_log_is_purged_under_steady_writes() {
    let cluster = NodeCluster::new(1);
    let nodes = cluster.start().await;
    let node = leader(&nodes).await;
    let partition = data_partition(&node);
    for round in 0..4 {
        create_accounts(&node, round * 100..(round + 1) * 100).await;
        let upto = partition.metrics().last_applied;
        snapshot_and_purge(&node, &partition).await;
        wait_for("a snapshot", || partition.metrics().snapshot >= upto).await;
    }
    wait_for("the log is purged", || node.wal.purged(1).is_some()).await;
    drop((partition, node));
    close_all(nodes).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn messages_to_followers_are_small() {
    let cluster = NodeCluster::new(2);
    let nodes = cluster.start().await;
    let node = leader(&nodes).await;
    create_accounts(&node, 0..2500).await;
    let (first, last) = node.wal.bounds(1).unwrap();
    let bytes =
        |entries: Vec<wal::LogEntry>| entries.iter().map(|e| e.payload.len()).sum::<usize>();
    for index in first..=last {
        let entry = node.wal.entries(1, index..index + 1, usize::MAX).await.unwrap();
        // Each command has a few bytes of framing.
        assert!(bytes(entry) < MIN_WINDOW_BYTES + MIN_WINDOW_BYTES / 16, "entry {index}");
    }
    let mut log = LogStore::new(node.id().0, 1, node.wal.clone());
    let message = log.limited_get_log_entries(first, last + 1).await.unwrap();
    let end = first + message.len() as u64;
    let sent = node.wal.entries(1, first..end, usize::MAX).await.unwrap();
    assert!(end <= last && bytes(sent) <= MAX_ENTRIES_BYTES);
    drop(node);
    close_all(nodes).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_follower_catches_up_with_more_entries_than_its_window_holds() {
    let cluster = NodeCluster::new(3);
    let mut nodes = cluster.start().await;
    let first = leader(&nodes).await;
    let lagging = nodes.iter().position(|node| node.id() != first.id()).unwrap();
    nodes.remove(lagging).close().await;
    create_accounts(&first, 0..4000).await;
    nodes.push(cluster.open(lagging).await);
    wait_for("the follower has all accounts", || account_count(&nodes[2]) == 4000).await;
    drop(first);
    close_all(nodes).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn an_idle_partition_purges_its_whole_log_and_survives_losing_state_and_a_snapshot() {
    let cluster = NodeCluster::new(1);
    let nodes = cluster.start().await;
    let node = leader(&nodes).await;
    create_accounts(&node, 0..50).await;
    let applied = || data_partition(&node).metrics().last_applied.map(|id| id.index);
    wait_for("the whole log is applied", || applied() == node.wal.bounds(1).map(|(_, last)| last))
        .await;
    reclaim_space(&node, &data_partition(&node)).await.unwrap();
    wait_for("an empty log", || node.wal.bounds(1).is_none()).await;
    let (_, newest) =
        node.partition(PartitionId(1)).unwrap().snapshots().newest().unwrap().unwrap();
    drop(node);
    close_all(nodes).await;

    std::fs::remove_dir_all(cluster.dir_once_closed(0).await.join("state")).unwrap();
    std::fs::write(newest.path(), "rot").unwrap();
    let nodes = cluster.start().await;
    create_accounts(&leader(&nodes).await, 50..51).await;
    assert_eq!(account_count(&nodes[0]), 51);
    close_all(nodes).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_large_partition_purges_its_whole_log_behind_two_incremental_snapshots() {
    let mut cluster = NodeCluster::new(1);
    cluster.is_incremental = true;
    let nodes = cluster.start().await;
    let node = leader(&nodes).await;
    for round in 0..3 {
        create_accounts(&node, round * 20..(round + 1) * 20).await;
        let index = reclaim_space(&node, &data_partition(&node)).await.unwrap();
        wait_for("a purge", || node.wal.purged(1).is_some_and(|(upto, _)| upto == index)).await;
        let files = std::fs::read_dir(cluster.path(0).join("snapshots/p1")).unwrap();
        let names =
            Vec::from_iter(files.map(|file| file.unwrap().file_name().into_string().unwrap()));
        assert!(names.iter().all(|name| !name.contains("copy")), "{names:?}");
    }
    let (_, newest) = data_partition(&node).snapshots().newest().unwrap().unwrap();
    drop(node);
    close_all(nodes).await;

    std::fs::remove_dir_all(cluster.dir_once_closed(0).await.join("state")).unwrap();
    std::fs::write(newest.path(), "rot").unwrap();
    let node = cluster.open(0).await;
    assert_eq!(account_count(&node), 60);
    node.close().await;
}
