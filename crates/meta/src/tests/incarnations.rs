//! Replicas that are discarded, and opened again when their partition returns.

use super::harness::{
    NodeCluster, RunningNode, account_count, close_all, create_accounts, data_partition,
    pinned_leader, purge_log, take_snapshot, wait_for,
};
use crate::{
    Node,
    consensus::{
        partition::RequestError,
        raft::{LogStore, TypeConfig, Vote, raft_node},
    },
    storage::{
        boot_records::AdmissionRequest,
        replica_record::{ReplicaRecord, ReplicaState, snapshot_dir},
    },
};
use model::{Assignment, Holder, PartitionId, SetId};
use openraft::{
    BasicNode, ChangeMembers, RaftLogReader,
    raft::{AppendEntriesRequest, VoteRequest},
};
use std::ops::Bound::Unbounded;

const DATA: PartitionId = PartitionId(1);
const AWAY: Assignment =
    Assignment { number: 3, home: Holder { set: SetId(1), incarnation: 1 }, moving: None };
const BACK: Assignment =
    Assignment { number: 6, home: Holder { set: SetId::FIRST, incarnation: 4 }, moving: None };

async fn single_node() -> (NodeCluster, RunningNode) {
    let cluster = NodeCluster::new(1);
    let node = cluster.start().await.remove(0);
    create_accounts(&node, 0..5).await;
    take_snapshot(&node).await;
    (cluster, node)
}

async fn restart(cluster: &NodeCluster, node: RunningNode) -> RunningNode {
    node.close().await;
    cluster.dir_once_closed(0).await;
    cluster.open(0).await
}

async fn vote_of(node: &Node) -> Vote {
    let partition = data_partition(node);
    partition.raft().with_raft_state(|state| *state.vote_ref()).await.unwrap()
}

fn assert_discarded(node: &Node) {
    assert!(node.partition(DATA).is_err() && node.has_sets());
    assert!(!node.wal.groups().contains(&DATA.0));
    let snapshots = std::fs::read_dir(snapshot_dir(&node.config.data_dir, DATA, 0));
    assert_eq!(snapshots.map_or(0, Iterator::count), 0);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_discarded_replica_leaves_only_its_vote_and_its_handles_fail() {
    let (cluster, node) = single_node().await;
    assert!(!node.has_sets());
    assert_eq!(node.wal.groups(), [0, 1], "a partition that never moved has no record");
    let old = data_partition(&node);
    let vote = vote_of(&node).await;

    node.apply_assignment(DATA, AWAY).await.unwrap();
    assert_discarded(&node);
    assert!(matches!(old.linearizable_view().await, Err(RequestError::NotLeader { .. })));
    assert!(old.local_view().get(b"key").is_err());
    assert!(old.store().scan(Unbounded, Unbounded).next().unwrap().is_err());
    assert!(old.store().write(vec![(b"key".to_vec(), None)]).is_err());
    assert!(old.store().clear().is_err());
    drop(old);

    let node = restart(&cluster, node).await;
    node.apply_assignment(DATA, Assignment::default()).await.unwrap();
    assert_discarded(&node);
    node.apply_assignment(DATA, BACK).await.unwrap();
    assert_eq!(account_count(&node), 0);
    assert_eq!(vote_of(&node).await, Vote::new(vote.leader_id.term, node.id().0));
    node.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_start_completes_an_interrupted_discard() {
    let (cluster, node) = single_node().await;
    let record = ReplicaRecord { state: ReplicaState::Discarding, ..ReplicaRecord::open(0) };
    record.save(&node.wal, DATA).await.unwrap();
    let node = restart(&cluster, node).await;
    assert_discarded(&node);
    node.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_new_replica_does_not_vote_in_place_of_its_predecessor() {
    let (cluster, node) = single_node().await;
    node.apply_assignment(DATA, BACK).await.unwrap();
    let sender = AdmissionRequest {
        node: node.id().0,
        boot: node.admission.boot(),
        previous: None,
        log_end: 0,
    };
    node.admission.admit(&sender).await.unwrap().unwrap();
    let request = VoteRequest::<TypeConfig>::new(Vote::new(100, 7), None);
    let message = |incarnation| proto::v1::RaftMessage {
        partition: DATA.0,
        target: node.id().0,
        incarnation,
        payload: postcard::to_vec(&request).unwrap().into(),
        sender: Some(node.admission.sender()),
        pipelined: false,
    };
    let mut peer = node.peers.get(&cluster.addresses[0]).unwrap();
    for other in [0, 5] {
        let status = peer.vote(message(other)).await.unwrap_err();
        assert!(status.message().contains("does not hold incarnation"), "{status}");
    }
    assert_ne!(vote_of(&node).await, request.vote);
    peer.vote(message(4)).await.unwrap();
    assert_eq!(vote_of(&node).await, request.vote);
    node.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_returning_founder_does_not_elect_itself_from_its_old_log() {
    let (cluster, node) = single_node().await;
    let mut log = LogStore::new(node.id().0, DATA.0, node.wal.clone());
    let entries = log.try_get_log_entries(..).await.unwrap();
    node.apply_assignment(DATA, BACK).await.unwrap();
    let vote = Vote::new_committed(100, 7);
    let request = AppendEntriesRequest::<TypeConfig> {
        vote,
        prev_log_id: None,
        entries,
        leader_commit: None,
    };
    assert!(data_partition(&node).raft().append_entries(request).await.unwrap().is_ok());

    let node = restart(&cluster, node).await;
    node.update_leadership();
    let replica = data_partition(&node);
    assert!(replica.peer_set().voters().into_iter().eq([node.id().0]));
    assert!(!replica.is_member() && !replica.is_serving());
    assert!(!replica.raft().runtime_config().is_elect_enabled());
    assert_eq!(vote_of(&node).await, vote);
    node.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_new_replica_is_filled_from_a_snapshot_and_serves_as_a_voter() {
    let cluster = NodeCluster::new(3);
    let nodes = cluster.start().await;
    let leading = pinned_leader(&nodes).await;
    let returning = nodes.iter().find(|node| node.id() != leading.id()).unwrap().node.clone();
    let id = returning.id().0;
    let group = data_partition(&leading);
    let change = async |change: ChangeMembers<u64, BasicNode>| {
        group.raft().change_membership(change, false).await.unwrap();
    };
    create_accounts(&leading, 0..5).await;
    change(ChangeMembers::RemoveVoters([id].into())).await;
    for accounts in [5..10, 10..15] {
        create_accounts(&leading, accounts).await;
        take_snapshot(&leading).await;
    }
    purge_log(&leading).await;

    returning.apply_assignment(DATA, BACK).await.unwrap();
    let replica = data_partition(&returning);
    change(ChangeMembers::SetNodes([(id, raft_node(&returning.config.address, 4))].into())).await;
    wait_for("the copy", || replica.is_member() && account_count(&returning) == 15).await;
    assert!(replica.received_bytes() > 0 && !replica.is_serving());
    change(ChangeMembers::AddVoterIds([id].into())).await;
    wait_for("the new replica votes", || replica.is_serving()).await;
    assert_eq!(replica.peer_set().nodes[&id], returning.config.address);
    close_all(nodes).await;
}
