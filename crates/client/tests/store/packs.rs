//! The packer: packing, emptying, unpacking, and its failures.

mod blobs;
mod ids;
mod rewrites;

use crate::cluster::{Cluster, content, object, patient, policy, stones, wait_for};
use bytes::Bytes;
use cairn_client::{BlobId, Client, Located, Role};
use model::SmallPlace;
use std::time::Duration;

const SOON: Duration = Duration::from_millis(10);

/// Objects are named by their sizes, and no content begins as another one does.
fn bytes(size: usize) -> Bytes {
    content(2 * size).slice(size..)
}

/// Stores an object, and answers whether it waits.
async fn put(cluster: &Cluster, size: usize, policy: &str) -> bool {
    let put = stones(&cluster.client).put_object(&object(&size.to_string()), bytes(size));
    put.policy(policy.parse().unwrap()).await.unwrap().waiting
}

async fn put_all(cluster: &Cluster, sizes: &[usize], policy: &str) {
    for size in sizes {
        assert!(put(cluster, *size, policy).await, "{size} bytes were written as chunks");
    }
}

async fn delete(cluster: &Cluster, size: usize) {
    stones(&cluster.client).delete_object(&object(&size.to_string())).await.unwrap();
}

async fn check(client: &Client, sizes: &[usize]) {
    for size in sizes {
        let download = stones(client).get_object(&object(&size.to_string())).await.unwrap();
        assert!(download.bytes().await.unwrap() == bytes(*size), "object {size} has other bytes");
    }
}

async fn place(cluster: &Cluster, size: usize) -> (Option<SmallPlace>, Located) {
    let placed = stones(&cluster.client).place_of_object(&object(&size.to_string())).await.unwrap();
    (placed.small, placed.located)
}

async fn pack_of(cluster: &Cluster, size: usize) -> Option<BlobId> {
    match place(cluster, size).await.0 {
        Some(SmallPlace::Packed { pack, .. }) => Some(pack),
        _ => None,
    }
}

/// Waits until an object is in a pack other than `old`.
async fn next_pack(cluster: &Cluster, size: usize, old: Option<BlobId>) -> Option<BlobId> {
    let moving = async {
        while pack_of(cluster, size).await == old {
            tokio::time::sleep(SOON).await;
        }
    };
    tokio::time::timeout(Duration::from_secs(60), moving).await.expect("it is never moved");
    pack_of(cluster, size).await
}

async fn start(config: packer::Config) -> Cluster {
    let config = packer::Config { look_every: SOON, ..config };
    Cluster::start_packing_with(config, |config| config.delete_grace = Duration::ZERO).await
}

/// The reason that the status gives for waiting contents.
async fn trouble(cluster: &Cluster) -> Option<String> {
    let status = cluster.client.cluster().status().await.unwrap().remove(0).status.unwrap();
    status.replicas.into_iter().find_map(|replica| replica.waiting?.trouble)
}

#[tokio::test(flavor = "multi_thread")]
async fn each_policy_gets_a_pack_that_daemons_and_users_read() {
    let cluster = start(packer::Config { moves_per_command: 2, ..patient() }).await;
    let (coded, tiny) = ([1, 65_000, 4096, 131_072, 65_536], [2, 100_000, 70_000]);
    put_all(&cluster, &coded, "EC").await;
    put_all(&cluster, &tiny, "TINY").await;
    assert_eq!(cluster.files(), 0);
    cluster.pack().await;
    assert_eq!(cluster.files(), 2 * 6 + 3, "two metachunks of six chunks, and three of one");
    let pack = pack_of(&cluster, 1).await.unwrap();
    assert_eq!(place(&cluster, 4096).await.0, Some(SmallPlace::Packed { pack, offset: 65_536 }));
    assert_eq!(pack_of(&cluster, 65_536).await, Some(pack));
    for client in [&cluster.client, &cluster.user("bob", Role::Reader, "acme").await] {
        check(client, &[&coded[..], &tiny].concat()).await;
    }
    cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_full_pack_is_written_at_once_and_the_rest_waits() {
    let cluster = start(packer::Config { pack_bytes: 10_000, ..patient() }).await;
    put_all(&cluster, &[5000, 5001, 5002], "EC").await;
    assert_eq!(next_pack(&cluster, 5000, None).await, pack_of(&cluster, 5001).await);
    assert_eq!(pack_of(&cluster, 5002).await, None);
    cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn thin_packs_merge_and_sparse_ones_are_emptied_by_themselves() {
    let cluster = start(packer::Config { longest_wait: SOON, ..patient() }).await;
    put_all(&cluster, &[2000], "EC").await;
    let first = next_pack(&cluster, 2000, None).await;
    put_all(&cluster, &[3000], "EC").await;
    let merged = next_pack(&cluster, 2000, first).await;
    assert_eq!(pack_of(&cluster, 3000).await, merged);
    delete(&cluster, 3000).await;
    next_pack(&cluster, 2000, merged).await;
    wait_for("the deletion of the old packs", || cluster.files() == 6).await;
    check(&cluster.client, &[2000]).await;
    cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_pack_that_was_emptied_by_moving_outlasts_one_that_was_deleted() {
    let cluster = Cluster::start_packing_with(patient(), |config| {
        (config.delete_grace, config.pack_grace) = (Duration::ZERO, Duration::MAX);
    })
    .await;
    put_all(&cluster, &[1, 2], "TINY").await;
    cluster.pack().await;
    let mut files = Vec::new();
    for size in [1, 2] {
        let chunk = place(&cluster, size).await.1.chunks.remove(0);
        files.push(cluster.file(chunk.volume.unwrap().id, &chunk.name));
        delete(&cluster, size).await;
        cluster.empty_packs().await;
    }
    wait_for("the deletion of the second pack", || !files[1].exists()).await;
    assert!(files[0].exists());
    cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn emptying_decodes_a_damaged_pack_and_passes_a_lost_one_by() {
    let cluster = start(patient()).await;
    let mut old = Vec::new();
    for (size, lost) in [(1000, 2), (2000, 3)] {
        put_all(&cluster, &[size, size + 1, size + 2], "EC").await;
        cluster.pack().await;
        delete(&cluster, size + 1).await;
        for chunk in place(&cluster, size).await.1.chunks.into_iter().take(lost) {
            std::fs::remove_file(cluster.file(chunk.volume.unwrap().id, &chunk.name)).unwrap();
        }
        old.push(pack_of(&cluster, size).await);
    }
    cluster.empty_packs().await;
    assert_ne!(pack_of(&cluster, 1000).await, old[0]);
    assert_eq!(pack_of(&cluster, 2000).await, old[1]);
    check(&cluster.client, &[1000, 1002]).await;
    cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_policy_whose_pack_failed_takes_chunks_until_a_pack_succeeds() {
    let cluster = start(patient()).await;
    let operator = cluster.client.cluster();
    put_all(&cluster, &[1], "TINY").await;
    operator.set_policy(policy("TINY", "plain/nb_copy=20", 1), false).await.unwrap();
    let error = cluster.packer.as_ref().unwrap().pack_now().await.unwrap_err();
    assert!(trouble(&cluster).await.unwrap().contains(&error.message), "{error}");
    operator.set_policy(policy("TINY", "plain/nb_copy=1", 1), false).await.unwrap();
    assert!(put(&cluster, 2, "EC").await);
    assert!(!put(&cluster, 3, "TINY").await);
    cluster.pack().await;
    operator.map().await.unwrap();
    assert!(put(&cluster, 4, "TINY").await);
    assert_eq!(trouble(&cluster).await, None);
    check(&cluster.client, &[1, 2, 3, 4]).await;
    cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn many_older_clients_at_once_unpack_a_content_once() {
    let cluster = start(patient()).await;
    put_all(&cluster, &[1, 100_000], "TINY").await;
    cluster.pack().await;
    put_all(&cluster, &[2], "TINY").await;
    let calls =
        ["100000", "2"].repeat(4).into_iter().map(|name| cluster.locate_as_first_release(name));
    for located in futures::future::join_all(calls).await {
        assert_eq!(located.unwrap().extents.len(), 1);
    }
    assert_eq!(cluster.files(), 2 + 2 + 1);
    cluster.pack().await;
    assert_eq!(place(&cluster, 2).await.0, None);
    check(&cluster.client, &[1, 2, 100_000]).await;
    cluster.stop().await;
}
