//! An inline attempt gets no response, and reaches the server before or after the rest of its write.

use super::{network::LossyNetwork, read};
use crate::cluster::{
    StoreFixture, account, container, manual_packer, object, revisions, stones, wait_for,
};
use cairn_client::{Error, Stored, Versioning};
use packer::Packer;
use std::time::Duration;
use tokio::{
    task::JoinHandle,
    time::{Instant, sleep_until},
};

const DATA: &str = "a content that goes astray";

/// Starts an upload, and waits until its first attempt is lost.
async fn lose_first_attempt(
    cluster: &StoreFixture,
) -> (LossyNetwork, JoinHandle<Result<Stored, Error>>) {
    stones(&cluster.client).create_container().versioning(Versioning::Unlimited).await.unwrap();
    let network = LossyNetwork { hold_back: Some(DATA), ..LossyNetwork::default() };
    let put = stones(&network.client(cluster).await).put_object(&object("o"), DATA);
    let put = tokio::spawn(put.into_future());
    wait_for("the first attempt", || network.lost.is_cancelled()).await;
    (network, put)
}

#[tokio::test]
async fn inline_attempt_and_its_fallback_to_chunks_create_one_version() {
    let cluster = StoreFixture::start().await;
    let stones = stones(&cluster.client);
    let attach = || Packer::attach(&cluster.node, cluster.client.clone(), manual_packer());
    for (versions, inline_arrives_first) in [(1, true), (2, false)] {
        let packer = attach();
        let (network, put) = lose_first_attempt(&cluster).await;
        if inline_arrives_first {
            network.deliver().await;
        }
        // Without a packer, the leader declines inline data.
        drop(packer);
        network.restored.cancel();
        assert_eq!(put.await.unwrap().unwrap().waiting, inline_arrives_first);
        if !inline_arrives_first {
            let _packer = attach();
            network.deliver().await;
        }
        assert_eq!(revisions(&stones).await.len(), versions);
        assert_eq!(read(&stones, "o").await, DATA);
    }
    cluster.stop().await;
}

#[tokio::test]
async fn rejection_without_a_raft_command_leaves_the_outcome_indeterminate() {
    let cluster = StoreFixture::start_packing().await;
    let (client, acme, name) = (&cluster.client, account("acme"), container("stones"));
    let (network, put) = lose_first_attempt(&cluster).await;
    client.freeze_container(&acme, &name).await.unwrap();
    network.restored.cancel();
    let put = put.await.unwrap();
    assert!(matches!(put, Err(Error::Indeterminate(_))), "{put:?}");
    client.thaw_container(&acme, &name).await.unwrap();
    network.deliver().await;
    assert_eq!(read(&stones(client), "o").await, DATA);
    cluster.stop().await;
}

#[tokio::test]
async fn attempt_that_arrives_after_a_reported_deadline_stores_nothing() {
    let cluster = StoreFixture::start_packing().await;
    stones(&cluster.client).create_container().await.unwrap();
    let network = LossyNetwork { hold_back: Some(DATA), ..LossyNetwork::default() };
    let put = stones(&network.client(&cluster).await).put_object(&object("o"), DATA);
    let deadline = Instant::now() + Duration::from_millis(500);
    let put = tokio::spawn(put.deadline(deadline).into_future());
    sleep_until(deadline).await;
    network.restored.cancel();
    let put = put.await.unwrap();
    assert!(matches!(put, Err(Error::DeadlineReached { .. } | Error::Unavailable(_))), "{put:?}");
    // On a loaded machine, the deadline can pass before the first attempt.
    if network.lost.is_cancelled() {
        network.deliver().await;
    }
    assert_eq!(revisions(&stones(&cluster.client)).await, []);
    cluster.stop().await;
}
