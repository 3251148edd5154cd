//! A node whose clock was ahead for a while, and has been corrected. Its log time stays ahead.

use super::harness::{
    NodeCluster, RunningNode, clock, close_all, data_partition, leader, wait_for, within,
};
use crate::{Node, Services, consensus::partition::RequestError, worker};
use model::{ContainerId, ErrorKind, ObjectName, Precondition, Properties, RequestId};
use proto::v1;
use state::{
    Command, CommandResponse, Commit, CommitMode, Expire, LogTime, PropertyChanges, UpdateObject,
    read,
};
use std::sync::atomic::Ordering;

const HOUR: u64 = 3600;

/// A node with an empty container `a/c`, written to while the clock was two hours ahead.
async fn after_a_clock_was_ahead() -> (NodeCluster, Vec<RunningNode>, Node) {
    let cluster = NodeCluster::new(1);
    let nodes = cluster.start().await;
    let node = leader(&nodes).await;
    set_ahead(&cluster, 2 * HOUR);
    let request = v1::CreateContainerRequest {
        account: "a".into(),
        container: "c".into(),
        request_id: vec![1; 16],
        ..Default::default()
    };
    assert!(Services::new(node.clone()).create_container(request, None).await.unwrap().created);
    set_ahead(&cluster, 0);
    let log_time = read::status(&*data_partition(&node).local_view()).unwrap().log_time;
    assert!(log_time > LogTime::from_micros(clock() + HOUR * 1_000_000), "log time is not ahead");
    (cluster, nodes, node)
}

fn set_ahead(cluster: &NodeCluster, seconds: u64) {
    cluster.clock_offsets[0].store(seconds as i64 * 1_000_000, Ordering::Relaxed);
}

fn now() -> u64 {
    clock() / 1_000_000
}

fn container() -> ContainerId {
    ContainerId::of(&"a".parse().unwrap(), &"c".parse().unwrap())
}

fn name(object: &str) -> ObjectName {
    object.parse().unwrap()
}

/// Stores an empty object that expires at `delete_at`.
async fn put(
    node: &Node,
    object: &str,
    delete_at: u64,
    precondition: Precondition,
    request: Option<RequestId>,
) -> Result<CommandResponse, ErrorKind> {
    let id = container();
    let incarnation =
        read::show_container(&*data_partition(node).local_view(), &id).unwrap().incarnation;
    let command = Command::Commit(Box::new(Commit {
        container: id,
        incarnation,
        object: name(object),
        mode: CommitMode::Create,
        content: None,
        blob: model::BlobId::new(id.slot(), rand::random()),
        extents: Vec::new(),
        size: 0,
        hash: None,
        md5: None,
        mime_type: String::new(),
        delete_at: Some(delete_at),
        policy: "EC42".parse().unwrap(),
        properties: Properties::new(),
        precondition,
        delete_grace: 0,
    }));
    match data_partition(node).propose(node.now(), request, command).await {
        Ok(reply) => Ok(reply),
        Err(RequestError::Failed(error)) => Err(error.kind),
        Err(other) => panic!("{other:?}"),
    }
}

fn exists(node: &Node, object: &str) -> bool {
    read::show_object(&*data_partition(node).local_view(), &container(), &name(object), None)
        .is_ok()
}

#[tokio::test(flavor = "multi_thread")]
async fn objects_expire_by_the_clock_and_not_by_log_time() {
    let (cluster, nodes, node) = after_a_clock_was_ahead().await;
    for (object, delete_at) in [("due", now()), ("later", now() + 600)] {
        put(&node, object, delete_at, Precondition::None, None).await.unwrap();
    }
    let expiry = tokio::spawn({
        let leader =
            worker::PartitionLeader { node: node.clone(), partition: data_partition(&node) };
        let new = move || worker::expiry::ExpiryWorker::new(leader.clone());
        node.clone().run_worker(model::Worker::Expiry, || true, new)
    });
    wait_for("the expired object is removed", || !exists(&node, "due")).await;
    assert!(exists(&node, "later"), "the object is due only by log time, so it stays");
    set_ahead(&cluster, 601);
    wait_for("the other object expires on time", || !exists(&node, "later")).await;
    expiry.abort();
    let _ = expiry.await;
    drop(node);
    close_all(nodes).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_lock_object_has_one_holder_until_it_expires_by_the_clock() {
    let (cluster, nodes, node) = after_a_clock_was_ahead().await;
    let id = |n: u8| Some(RequestId::try_from(&[n; 16][..]).unwrap());
    let acquire = |n: u8| put(&node, "lock", now() + 600, Precondition::Absent, id(n));
    let results = futures::future::join_all((10..30).map(acquire)).await;
    let holders: Vec<_> = (10..30).zip(&results).filter(|(_, result)| result.is_ok()).collect();
    let [(holder, reply)] = holders[..] else { panic!("{results:?}") };
    assert_eq!(acquire(40).await, Err(ErrorKind::Precondition));
    assert_eq!(&acquire(holder).await, reply, "a retry gets the recorded result");

    // The lock is renewed just before a removal that was decided while it was expired.
    set_ahead(&cluster, 601);
    let version =
        read::show_object(&*data_partition(&node).local_view(), &container(), &name("lock"), None);
    let version = version.unwrap().entry.version;
    let renewal = Command::UpdateObject(UpdateObject {
        container: container(),
        object: name("lock"),
        version: Some(version),
        precondition: Precondition::None,
        properties: PropertyChanges::default(),
        mime_type: None,
        delete_at: Some(Some(now() + 1200)),
    });
    let versions = vec![(name("lock"), version)];
    let removal = Command::Expire(Expire { container: container(), versions, delete_grace: 0 });
    let partition = data_partition(&node);
    let propose = |command| partition.propose(node.now(), None, command);
    let (renewed, removed) = tokio::join!(propose(renewal), propose(removal));
    assert_eq!(renewed.unwrap(), CommandResponse::Done);
    assert_eq!(removed.unwrap(), CommandResponse::Expired { versions: 0, looked_at: 1 });
    assert_eq!(acquire(41).await, Err(ErrorKind::Precondition));

    set_ahead(&cluster, 1201);
    acquire(42).await.unwrap();
    drop(node);
    close_all(nodes).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_container_can_be_frozen_for_a_while_and_thaws() {
    let (_cluster, nodes, node) = after_a_clock_was_ahead().await;
    let services = Services::new(node.clone());
    let (account, container) = ("a".to_owned(), "c".to_owned());
    let lease = v1::set_frozen_request::Lease { job: vec![7; 16], lasts: 500_000 };
    let freeze = v1::SetFrozenRequest {
        account: account.clone(),
        container: container.clone(),
        frozen: Some(v1::set_frozen_request::Frozen::Lease(lease)),
        request_id: vec![2; 16],
        ..Default::default()
    };
    services.set_frozen(freeze).await.unwrap();
    // Nothing else is committed meanwhile.
    let thawed = async {
        let prepare = || v1::PrepareRequest {
            account: account.clone(),
            container: container.clone(),
            blobs: 1,
            ..Default::default()
        };
        while let Err(rejection) = services.prepare(prepare(), None).await {
            let RequestError::Failed(error) = rejection else { panic!("{rejection:?}") };
            assert!(error.message.contains("is frozen"), "{error}");
            tokio::time::sleep(std::time::Duration::from_millis(20)).await;
        }
    };
    within("the container thaws", thawed).await;
    drop((services, node));
    close_all(nodes).await;
}
