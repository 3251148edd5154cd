//! Replicas that are brought up by snapshots.

use super::harness::{
    Cluster, close_all, count, create, data, leader, left_behind, snapshot, wait_for,
};
use crate::{
    Node,
    raft::{LogStore, MESSAGE_BYTES},
    worker::{keeper::keep_log_short, rest::give_back},
};
use model::PartitionId;
use openraft::RaftLogReader;
use state::read;

#[tokio::test(flavor = "multi_thread")]
async fn a_replica_behind_the_cut_log_is_sent_a_snapshot() {
    let (cluster, mut nodes, away) = left_behind().await;
    let leading = leader(&nodes).await;

    let back = cluster.open(away).await;
    wait_for("the replica catches up", || count(&back) == 320).await;
    let hash = |node: &Node| read::state_hash(&*data(node).local()).unwrap();
    wait_for("the same state", || hash(&back) == hash(&leading)).await;
    let computed = read::compute_state_hash(&*data(&back).local()).unwrap();
    assert_eq!(computed, hash(&back));
    let received = back.0.wal.purged(1).map(|(index, _)| index);
    assert!(received.is_some(), "it came by a snapshot, not by the log");
    nodes.push(back);
    close_all(nodes).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_leader_whose_snapshots_are_damaged_makes_a_new_one_for_a_replica_that_needs_it() {
    let (cluster, mut nodes, away) = left_behind().await;
    let leading = leader(&nodes).await;
    let place = nodes.iter().position(|n| n.id() == leading.id()).unwrap();
    let n = (0..3).filter(|n| *n != away).nth(place).unwrap();
    let names = || std::fs::read_dir(cluster.path(n).join("snapshots/p1")).unwrap();
    for entry in names() {
        let path = entry.unwrap().path();
        let mut bytes = std::fs::read(&path).unwrap();
        let middle = bytes.len() / 2;
        bytes[middle] ^= 1;
        std::fs::write(&path, bytes).unwrap();
    }
    let back = cluster.open(away).await;
    wait_for("the replica catches up", || count(&back) == 320).await;
    assert!(back.0.wal.purged(1).is_some(), "it came by a snapshot");
    assert_eq!(leading.0.snapshots[&PartitionId(1)].cut().unwrap(), None, "one is whole");
    let aside = names().filter(|e| e.as_ref().unwrap().path().extension().unwrap() == "damaged");
    assert_eq!(aside.count(), 2);
    create(&leading, 400..410).await;
    nodes.push(back);
    close_all(nodes).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_snapshot_that_does_not_reach_the_cut_log_is_made_anew() {
    let cluster = Cluster::new(1);
    let nodes = cluster.start().await;
    let node = leader(&nodes).await;
    for round in 0..2 {
        create(&node, round * 20..(round + 1) * 20).await;
        snapshot(&node).await;
    }
    // As after a snapshot was received: the log is cut behind the newest one.
    let (meta, file) = node.0.snapshots[&PartitionId(1)].newest().unwrap().unwrap();
    let newest = meta.last_log_id.unwrap().index;
    data(&node).raft().trigger().purge_log(newest).await.unwrap();
    let purged = || node.0.wal.purged(1).map(|(index, _)| index);
    wait_for("the log is cut", || purged() == Some(newest)).await;
    let path = file.path().to_owned();
    drop((file, node));
    close_all(nodes).await;
    let bytes = std::fs::read(&path).unwrap();
    std::fs::write(&path, &bytes[..bytes.len() / 2]).unwrap();

    let node = cluster.open(0).await;
    let found = data(&node).raft().get_snapshot().await.unwrap().unwrap();
    assert!(found.meta.last_log_id.unwrap().index >= newest, "{:?}", found.meta);
    assert_eq!(count(&node), 40);
    drop(found);
    node.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn snapshots_that_end_early_are_refused_and_leave_nothing() {
    let cluster = Cluster::new(1);
    let nodes = cluster.start().await;
    let node = leader(&nodes).await;
    create(&node, 0..20).await;
    snapshot(&node).await;
    let snapshots = &node.0.snapshots[&PartitionId(1)];
    let (meta, file) = snapshots.newest().unwrap().unwrap();
    let metrics = data(&node).metrics();
    let bytes = std::fs::read(file.path()).unwrap();
    let sender = node.0.standing.sender();
    let part = |header, data| proto::v1::SnapshotPart {
        partition: 1,
        target: metrics.id,
        header,
        data,
        sender: Some(sender),
    };
    let header = postcard::to_stdvec(&(metrics.vote, &meta)).unwrap();
    let half = || bytes::Bytes::from(bytes[..bytes.len() / 2].to_vec());
    let large = bytes::Bytes::from(vec![0; 2 << 20]);
    let mut peer = node.0.peers.get(&cluster.addresses[0]).unwrap();
    let mut refused = async |data, why: &str| {
        let stream =
            tokio_stream::iter([part(header.clone(), Default::default()), part(vec![], data)]);
        let status = peer.install_snapshot(stream).await.expect_err("it is not whole");
        assert!(status.message().contains(why), "{status}");
    };
    refused(half(), "has not admitted").await;
    let boot = sender.boot.unwrap().into();
    let claim = crate::witness::Claim { node: sender.node, boot, previous: None, found: 0 };
    node.0.standing.admit(&claim).await.unwrap().unwrap();
    refused(half(), "damaged").await;
    refused(large, "a part of 2097152 bytes").await;
    refused(Default::default(), "a part of 0 bytes").await;
    cluster.free.set(1 << 20);
    node.0.room.look().await.unwrap();
    refused(half(), "nearly full").await;
    cluster.free.set(1 << 40);
    node.0.room.look().await.unwrap();

    create(&node, 20..30).await;
    assert_eq!(count(&node), 30, "the replica goes on");
    let names = std::fs::read_dir(cluster.path(0).join("snapshots/p1")).unwrap();
    assert_eq!(names.count(), 1, "nothing is left of it");
    drop(node);
    close_all(nodes).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn two_snapshots_are_received_at_once() {
    let cluster = Cluster::new(1);
    let nodes = cluster.start().await;
    let node = leader(&nodes).await;
    create(&node, 0..20).await;
    snapshot(&node).await;
    let snapshots = &node.0.snapshots[&PartitionId(1)];
    let (meta, file) = snapshots.newest().unwrap().unwrap();
    let bytes: bytes::Bytes = std::fs::read(file.path()).unwrap().into();
    let (one, other) = (snapshots.receive().unwrap(), snapshots.receive().unwrap());
    snapshots.receive().expect_err("not a third");
    one.write(0, bytes.clone()).await.unwrap();
    other.write(0, bytes.slice(..10)).await.unwrap();
    one.keep(snapshots, &meta).await.unwrap();
    other.keep(snapshots, &meta).await.expect_err("it is not whole");
    assert_eq!(std::fs::read(file.path()).unwrap(), bytes);
    drop(node);
    close_all(nodes).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_log_is_cut_while_much_is_written() {
    let cluster = Cluster::new(1);
    let nodes = cluster.start().await;
    let node = leader(&nodes).await;
    let partition = data(&node);
    for round in 0..4 {
        create(&node, round * 100..(round + 1) * 100).await;
        let upto = partition.metrics().last_applied;
        keep_log_short(&node, &partition).await;
        wait_for("a snapshot", || partition.metrics().snapshot >= upto).await;
    }
    wait_for("a cut", || node.0.wal.purged(1).is_some()).await;
    drop((partition, node));
    close_all(nodes).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn messages_to_followers_are_small() {
    let cluster = Cluster::new(2);
    let nodes = cluster.start().await;
    let node = leader(&nodes).await;
    create(&node, 0..1500).await;
    let (first, last) = node.0.wal.bounds(1).unwrap();
    let bytes = |entries: Vec<wal::Entry>| entries.iter().map(|e| e.payload.len()).sum::<usize>();
    for index in first..=last {
        let entry = node.0.wal.entries(1, index..index + 1, usize::MAX).await.unwrap();
        // Each command has a few bytes of framing.
        assert!(bytes(entry) < MESSAGE_BYTES + MESSAGE_BYTES / 16, "entry {index}");
    }
    let mut log = LogStore::new(node.id().0, 1, node.0.wal.clone());
    let message = log.limited_get_log_entries(first, last + 1).await.unwrap();
    let end = first + message.len() as u64;
    let sent = node.0.wal.entries(1, first..end, usize::MAX).await.unwrap();
    assert!(bytes(sent) <= MESSAGE_BYTES);
    drop(node);
    close_all(nodes).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_partition_at_rest_cuts_its_whole_log_and_survives_losing_state_and_a_snapshot() {
    let cluster = Cluster::new(1);
    let nodes = cluster.start().await;
    let node = leader(&nodes).await;
    create(&node, 0..50).await;
    let applied = || data(&node).metrics().last_applied.map(|id| id.index);
    wait_for("rest", || applied() == node.0.wal.bounds(1).map(|(_, last)| last)).await;
    give_back(&node, &data(&node)).await.unwrap();
    wait_for("an empty log", || node.0.wal.bounds(1).is_none()).await;
    let (_, newest) = node.0.snapshots[&PartitionId(1)].newest().unwrap().unwrap();
    drop(node);
    close_all(nodes).await;

    std::fs::remove_dir_all(cluster.left_alone(0).await.join("state")).unwrap();
    std::fs::write(newest.path(), "rot").unwrap();
    let nodes = cluster.start().await;
    create(&leader(&nodes).await, 50..51).await;
    assert_eq!(count(&nodes[0]), 51);
    close_all(nodes).await;
}
