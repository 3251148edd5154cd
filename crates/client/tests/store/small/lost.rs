//! A try with bytes gets no answer, and arrives before or after the rest of its write.

use super::{network::Network, read};
use crate::cluster::{Cluster, account, container, object, patient, revisions, stones, wait_for};
use cairn_client::{Error, Stored, Versioning};
use packer::Packer;
use std::time::Duration;
use tokio::{
    task::JoinHandle,
    time::{Instant, sleep_until},
};

const CONTENT: &str = "a content that goes astray";

/// Starts an upload, and waits until its first try is lost.
async fn lose_a_try(cluster: &Cluster) -> (Network, JoinHandle<Result<Stored, Error>>) {
    stones(&cluster.client).create_container().versioning(Versioning::Unlimited).await.unwrap();
    let network = Network { loses: Some(CONTENT), ..Network::default() };
    let put = stones(&network.client(cluster).await).put_object(&object("o"), CONTENT);
    let put = tokio::spawn(put.into_future());
    wait_for("the first try", || network.lost.is_cancelled()).await;
    (network, put)
}

#[tokio::test]
async fn bytes_and_the_chunks_in_their_place_make_one_version() {
    let cluster = Cluster::start().await;
    let stones = stones(&cluster.client);
    let attach = || Packer::attach(&cluster.node, cluster.client.clone(), patient());
    for (versions, bytes_first) in [(1, true), (2, false)] {
        let packer = attach();
        let (network, put) = lose_a_try(&cluster).await;
        if bytes_first {
            network.deliver().await;
        }
        // Without a packer the leader asks for chunks.
        drop(packer);
        network.mended.cancel();
        assert_eq!(put.await.unwrap().unwrap().waiting, bytes_first);
        if !bytes_first {
            let _packer = attach();
            network.deliver().await;
        }
        assert_eq!(revisions(&stones).await.len(), versions);
        assert_eq!(read(&stones, "o").await, CONTENT);
    }
    cluster.stop().await;
}

#[tokio::test]
async fn a_refusal_that_the_log_did_not_see_leaves_the_outcome_open() {
    let cluster = Cluster::start_packing().await;
    let (client, acme, name) = (&cluster.client, account("acme"), container("stones"));
    let (network, put) = lose_a_try(&cluster).await;
    client.freeze_container(&acme, &name).await.unwrap();
    network.mended.cancel();
    let put = put.await.unwrap();
    assert!(matches!(put, Err(Error::Indeterminate(_))), "{put:?}");
    client.thaw_container(&acme, &name).await.unwrap();
    network.deliver().await;
    assert_eq!(read(&stones(client), "o").await, CONTENT);
    cluster.stop().await;
}

#[tokio::test]
async fn a_try_that_arrives_after_its_deadline_was_reported_stores_nothing() {
    let cluster = Cluster::start_packing().await;
    stones(&cluster.client).create_container().await.unwrap();
    let network = Network { loses: Some(CONTENT), ..Network::default() };
    let put = stones(&network.client(&cluster).await).put_object(&object("o"), CONTENT);
    let deadline = Instant::now() + Duration::from_millis(500);
    let put = tokio::spawn(put.deadline(deadline).into_future());
    sleep_until(deadline).await;
    network.mended.cancel();
    let put = put.await.unwrap();
    assert!(matches!(put, Err(Error::DeadlineReached { .. } | Error::Unavailable(_))), "{put:?}");
    // On a loaded machine the deadline can pass before the first try.
    if network.lost.is_cancelled() {
        network.deliver().await;
    }
    assert_eq!(revisions(&stones(&cluster.client)).await, []);
    cluster.stop().await;
}
