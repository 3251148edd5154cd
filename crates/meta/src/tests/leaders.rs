//! Leaders that yield or lose their quorum, and the commands in flight meanwhile.

use super::harness::{
    NodeCluster, account_count, allow_elections, clock, close_all, create_accounts, data_partition,
    leader, pinned_leader, read_view, wait_for, within,
};
use crate::{Services, consensus::partition::RequestError};
use futures::StreamExt;
use model::Properties;
use state::{Command, LogTime, read};
use std::sync::atomic::Ordering;

#[tokio::test(flavor = "multi_thread")]
async fn a_leader_with_a_skewed_clock_rejects_writes_and_yields() {
    let cluster = NodeCluster::new(3);
    let nodes = cluster.start().await;
    let skewed = pinned_leader(&nodes).await;
    create_accounts(&skewed, 0..5).await;
    let index = nodes.iter().position(|n| n.id() == skewed.id()).unwrap();
    let set_clock_ahead =
        |seconds: i64| cluster.clock_offsets[index].store(seconds * 1_000_000, Ordering::Relaxed);
    skewed.check_clock_skew();
    set_clock_ahead(4);
    wait_for("a skew of 4 s is tolerated", || skewed.ready().is_ok()).await;
    set_clock_ahead(3600);
    // The delay of a message adds to the measured skew.
    wait_for("both peers show a skew of an hour", || {
        skewed
            .admission
            .clock_skew()
            .is_some_and(|skew| skew.clocks == 3 && skew.ahead / 1_000_000 == 3600)
    })
    .await;
    let propose = async || {
        let account = "late".parse().unwrap();
        let command = Command::CreateAccount { account, properties: Properties::new() };
        let error = data_partition(&skewed).propose(skewed.now(), None, command).await;
        format!("{:?}", error.expect_err("its clock is skewed"))
    };
    let error = propose().await;
    assert!(error.contains("s ahead of that of 2 other metadata nodes"), "{error}");
    skewed.mint_time(LogTime::MIN).unwrap_err();
    assert!(skewed.ready().unwrap_err().contains("its clock"));
    drop(read_view(&skewed).await);

    skewed.check_clock_skew();
    assert!(propose().await.contains("NotLeader"));
    allow_elections(&nodes);
    let others = nodes.iter().filter(|n| n.id() != skewed.id());
    let new_leader = leader(others).await;
    create_accounts(&new_leader, 5..10).await;
    let log_time = read::status(&*data_partition(&new_leader).local_view()).unwrap().log_time;
    assert!(log_time < LogTime::from_micros(clock() + 60_000_000), "{log_time:?}");

    set_clock_ahead(0);
    wait_for("the node is ready again", || {
        skewed.check_clock_skew();
        skewed.ready().is_ok()
    })
    .await;
    wait_for("the former leader catches up", || account_count(&skewed) == 10).await;
    drop((skewed, new_leader));
    close_all(nodes).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn requests_time_out_without_a_quorum_and_resume_with_one() {
    let cluster = NodeCluster::new(3);
    let mut nodes = cluster.start().await;
    let lone_leader = pinned_leader(&nodes).await;
    let index = nodes.iter().position(|n| n.id() == lone_leader.id()).unwrap();
    let survivor = nodes.remove(index);
    close_all(nodes).await;
    let partition = data_partition(&lone_leader);
    let propose = |n: u32| {
        let account = format!("alone-{n}").parse().unwrap();
        let command = Command::CreateAccount { account, properties: Properties::new() };
        let (partition, now) = (partition.clone(), lone_leader.now());
        async move { partition.propose(now, None, command).await }
    };
    let proposals = futures::future::join_all((0..10_000).map(propose));
    let (replies, read) = within("all requests end", async {
        tokio::join!(proposals, partition.linearizable_view())
    })
    .await;
    assert!(replies.iter().all(Result::is_err));
    assert!(read.is_err());

    let mut nodes = vec![survivor];
    allow_elections(&nodes);
    for n in (0..3).filter(|n| *n != index) {
        nodes.push(cluster.open(n).await);
    }
    let leader_node = leader(&nodes).await;
    within("commands are accepted again", create_accounts(&leader_node, 0..20)).await;
    close_all(nodes).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_follower_whose_disk_is_full_points_to_the_leader() {
    let cluster = NodeCluster::new(3);
    let nodes = cluster.start().await;
    let leader_node = pinned_leader(&nodes).await;
    let follower = nodes.iter().find(|n| n.id() != leader_node.id()).unwrap();
    cluster.free.set(1 << 20);
    let request = proto::v1::CreateContainerRequest {
        account: "a".to_owned(),
        container: "c".to_owned(),
        request_id: vec![1; 16],
        ..Default::default()
    };
    let error =
        Services::new((*follower).clone()).create_container(request, None).await.unwrap_err();
    assert!(matches!(error, RequestError::NotLeader { proposed: false, .. }), "{error:?}");
    drop(leader_node);
    close_all(nodes).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_retried_multi_step_deletion_keeps_a_recreated_container() {
    const MARKERS: usize = 1500;
    let cluster = NodeCluster::new(1);
    let nodes = cluster.start().await;
    let node = leader(&nodes).await;
    let services = Services::new(node.clone());
    let (account, container) = ("a".to_owned(), "c".to_owned());
    let create_request = |id: u8| proto::v1::CreateContainerRequest {
        account: account.clone(),
        container: container.clone(),
        versioning: Some(-1),
        request_id: vec![id; 16],
        ..Default::default()
    };
    assert!(services.create_container(create_request(1), None).await.unwrap().created);
    let names = (account.parse().unwrap(), container.parse().unwrap());
    let id = model::ContainerId::of(&names.0, &names.1);
    let partition = data_partition(&node);
    let propose = async |command| partition.propose(node.now(), None, command).await.unwrap();
    let view = partition.linearizable_view().await.map_err(|e| format!("{e:?}")).unwrap();
    let incarnation = read::show_container(&*view, &id).unwrap().incarnation;
    let marker_writes = (0..MARKERS).map(|n| async move {
        let object: model::ObjectName = n.to_string().parse().unwrap();
        let commit = state::Commit {
            container: id,
            incarnation,
            object: object.clone(),
            mode: state::CommitMode::Create,
            content: None,
            blob: model::BlobId::new(id.slot(), rand::random()),
            extents: Vec::new(),
            size: 0,
            hash: None,
            md5: None,
            mime_type: String::new(),
            delete_at: None,
            policy: "EC42".parse().unwrap(),
            properties: Properties::new(),
            precondition: model::Precondition::None,
            delete_grace: 0,
        };
        let reply = propose(Command::Commit(Box::new(commit))).await;
        let state::CommandResponse::Committed { version, .. } = reply else { panic!("{reply:?}") };
        for version in [None, Some(version)] {
            propose(Command::DeleteObject(state::DeleteObject {
                container: id,
                object: object.clone(),
                version,
                is_expiry: false,
                marker_policy_if_missing: None,
                precondition: model::Precondition::None,
                delete_grace: 0,
            }))
            .await;
        }
    });
    // All at once would overload a busy machine.
    futures::stream::iter(marker_writes).for_each_concurrent(64, |write| write).await;

    let delete = || proto::v1::DeleteContainerRequest {
        account: account.clone(),
        container: container.clone(),
        request_id: vec![2; 16],
    };
    services.delete_container(delete()).await.unwrap();
    assert!(services.create_container(create_request(3), None).await.unwrap().created);
    services.delete_container(delete()).await.unwrap();
    assert!(
        !services.create_container(create_request(4), None).await.unwrap().created,
        "the recreated container still exists"
    );
    drop(services);
    close_all(nodes).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn only_a_leader_that_a_majority_has_just_confirmed_has_a_recent_view() {
    let cluster = NodeCluster::new(3);
    let mut nodes = cluster.start().await;
    let lone_leader = pinned_leader(&nodes).await;
    let partition = data_partition(&lone_leader);
    wait_for("the leader has a recent view", || partition.recent_view().is_some()).await;
    let survivor = nodes.remove(nodes.iter().position(|n| n.id() == lone_leader.id()).unwrap());
    assert!(nodes.iter().all(|follower| data_partition(follower).recent_view().is_none()));
    close_all(nodes).await;
    tokio::time::sleep(proto::RECENT_READ_AGE).await;
    assert!(partition.is_leader() && partition.recent_view().is_none());
    drop((lone_leader, partition));
    survivor.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_leader_that_resigns_is_succeeded_without_an_election_timeout() {
    let cluster = NodeCluster::new(3);
    let nodes = cluster.start().await;
    // The followers start no election by themselves from here on.
    let first = pinned_leader(&nodes).await;
    let partition = data_partition(&first);
    create_accounts(&first, 0..5).await;
    wait_for("a follower responds", || first.successor(&partition).is_some()).await;
    first.resign().await;
    let second = leader(&nodes).await;
    assert_ne!(second.id(), first.id());
    create_accounts(&second, 5..10).await;
    assert_eq!(account_count(&second), 10);
    drop((first, second, partition));
    close_all(nodes).await;
}
