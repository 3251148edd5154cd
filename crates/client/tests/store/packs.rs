//! The packer: packing, compaction, unpacking, and failures.

mod blobs;
mod ids;
mod rewrites;

use crate::cluster::{
    StoreFixture, manual_packer, object, policy, stones, test_data, wait_for, within,
};
use bytes::Bytes;
use cairn_client::{
    Client,
    admin::{Located, Role},
    types::BlobId,
};
use model::SmallPlace;
use operator::ClientExt;
use std::time::Duration;

const SHORT_INTERVAL: Duration = Duration::from_millis(10);

/// The data of the object with this size. Objects are named after their sizes, and no two begin with the same bytes.
fn data_of(size: usize) -> Bytes {
    test_data(2 * size).slice(size..)
}

/// Stores an object, and returns whether it is inline.
async fn put(cluster: &StoreFixture, size: usize, policy: &str) -> bool {
    let put = stones(&cluster.client).put_object(&object(&size.to_string()), data_of(size));
    put.policy(policy.parse().unwrap()).await.unwrap().waiting
}

async fn put_all(cluster: &StoreFixture, sizes: &[usize], policy: &str) {
    for size in sizes {
        assert!(put(cluster, *size, policy).await, "{size} bytes were written as chunks");
    }
}

async fn delete(cluster: &StoreFixture, size: usize) {
    stones(&cluster.client).delete_object(&object(&size.to_string())).await.unwrap();
}

async fn assert_readable(client: &Client, sizes: &[usize]) {
    for size in sizes {
        let download = stones(client).get_object(&object(&size.to_string())).await.unwrap();
        assert!(download.bytes().await.unwrap() == data_of(*size), "object {size} has other bytes");
    }
}

async fn place(cluster: &StoreFixture, size: usize) -> (Option<SmallPlace>, Located) {
    let placed = stones(&cluster.client).place_of_object(&object(&size.to_string())).await.unwrap();
    (placed.small, placed.located)
}

async fn pack_of(cluster: &StoreFixture, size: usize) -> Option<BlobId> {
    match place(cluster, size).await.0 {
        Some(SmallPlace::Packed { pack, .. }) => Some(pack),
        _ => None,
    }
}

/// Waits until an object is in a pack other than `old`.
async fn wait_for_next_pack(
    cluster: &StoreFixture,
    size: usize,
    old: Option<BlobId>,
) -> Option<BlobId> {
    let moving = async {
        while pack_of(cluster, size).await == old {
            tokio::time::sleep(SHORT_INTERVAL).await;
        }
    };
    within("the object is moved", moving).await;
    pack_of(cluster, size).await
}

async fn start(config: packer::Config) -> StoreFixture {
    let config = packer::Config { check_interval: SHORT_INTERVAL, ..config };
    StoreFixture::start_packing_with(config, |config| config.delete_grace = Duration::ZERO).await
}

/// The packing error in the node's status, if any.
async fn packing_error(cluster: &StoreFixture) -> Option<String> {
    let status = cluster.client.cluster().status().await.unwrap().remove(0).status.unwrap();
    status.replicas.into_iter().find_map(|replica| replica.waiting?.trouble)
}

#[tokio::test(flavor = "multi_thread")]
async fn each_policy_gets_a_pack_that_daemons_and_users_read() {
    let cluster = start(packer::Config { moves_per_command: 2, ..manual_packer() }).await;
    let (ec_sizes, tiny_sizes) = ([1, 65_000, 4096, 131_072, 65_536], [2, 100_000, 70_000]);
    put_all(&cluster, &ec_sizes, "EC").await;
    put_all(&cluster, &tiny_sizes, "TINY").await;
    assert_eq!(cluster.chunk_file_count(), 0);
    cluster.pack().await;
    assert_eq!(
        cluster.chunk_file_count(),
        2 * 6 + 3,
        "two metachunks of six chunks, and three of one"
    );
    let pack = pack_of(&cluster, 1).await.unwrap();
    assert_eq!(place(&cluster, 4096).await.0, Some(SmallPlace::Packed { pack, offset: 65_536 }));
    assert_eq!(pack_of(&cluster, 65_536).await, Some(pack));
    for client in [&cluster.client, &cluster.create_user("bob", Role::Reader, "acme").await] {
        assert_readable(client, &[&ec_sizes[..], &tiny_sizes].concat()).await;
    }
    cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn full_pack_is_written_immediately_and_the_rest_stays_inline() {
    let cluster = start(packer::Config { pack_bytes: 10_000, ..manual_packer() }).await;
    put_all(&cluster, &[5000, 5001, 5002], "EC").await;
    assert_eq!(wait_for_next_pack(&cluster, 5000, None).await, pack_of(&cluster, 5001).await);
    assert_eq!(pack_of(&cluster, 5002).await, None);
    cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn small_packs_merge_and_fragmented_packs_are_compacted() {
    let cluster = start(packer::Config { longest_wait: SHORT_INTERVAL, ..manual_packer() }).await;
    put_all(&cluster, &[2000], "EC").await;
    let first = wait_for_next_pack(&cluster, 2000, None).await;
    put_all(&cluster, &[3000], "EC").await;
    let merged = wait_for_next_pack(&cluster, 2000, first).await;
    assert_eq!(pack_of(&cluster, 3000).await, merged);
    delete(&cluster, 3000).await;
    wait_for_next_pack(&cluster, 2000, merged).await;
    wait_for("the deletion of the old packs", || cluster.chunk_file_count() == 6).await;
    assert_readable(&cluster.client, &[2000]).await;
    cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_pack_is_not_compacted_while_a_rollback_needs_it() {
    let cluster = start(manual_packer()).await;
    put_all(&cluster, &[1, 2], "TINY").await;
    cluster.pack().await;
    let old_pack = pack_of(&cluster, 2).await;
    let copy = cluster.dir.path().join(format!("meta-before-{}", model::level::HIGHEST));
    std::fs::create_dir(&copy).unwrap();
    // The file system's own clock lags by a few milliseconds.
    std::fs::File::open(&copy).unwrap().set_modified(std::time::SystemTime::now()).unwrap();
    delete(&cluster, 1).await;
    cluster.compact_packs().await;
    assert_eq!(pack_of(&cluster, 2).await, old_pack);
    std::fs::remove_dir(copy).unwrap();
    cluster.compact_packs().await;
    assert_ne!(pack_of(&cluster, 2).await, old_pack);
    cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn compacted_pack_is_kept_longer_than_a_deleted_one() {
    let cluster = StoreFixture::start_packing_with(manual_packer(), |config| {
        (config.delete_grace, config.pack_grace) = (Duration::ZERO, Duration::MAX);
    })
    .await;
    put_all(&cluster, &[1, 2], "TINY").await;
    cluster.pack().await;
    let mut files = Vec::new();
    for size in [1, 2] {
        let chunk = place(&cluster, size).await.1.chunks.remove(0);
        files.push(cluster.chunk_path(chunk.volume.unwrap().id, &chunk.name));
        delete(&cluster, size).await;
        cluster.compact_packs().await;
    }
    wait_for("the deletion of the second pack", || !files[1].exists()).await;
    assert!(files[0].exists());
    cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn compaction_decodes_a_damaged_pack_and_skips_a_lost_one() {
    let cluster = start(manual_packer()).await;
    let mut old = Vec::new();
    for (size, lost) in [(1000, 2), (2000, 3)] {
        put_all(&cluster, &[size, size + 1, size + 2], "EC").await;
        cluster.pack().await;
        delete(&cluster, size + 1).await;
        for chunk in place(&cluster, size).await.1.chunks.into_iter().take(lost) {
            std::fs::remove_file(cluster.chunk_path(chunk.volume.unwrap().id, &chunk.name))
                .unwrap();
        }
        old.push(pack_of(&cluster, size).await);
    }
    cluster.compact_packs().await;
    assert_ne!(pack_of(&cluster, 1000).await, old[0]);
    assert_eq!(pack_of(&cluster, 2000).await, old[1]);
    assert_readable(&cluster.client, &[1000, 1002]).await;
    cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn failed_pack_disables_inline_data_for_its_policy_until_a_pack_succeeds() {
    let cluster = start(manual_packer()).await;
    let operator = cluster.client.cluster();
    put_all(&cluster, &[1], "TINY").await;
    operator.set_policy(policy("TINY", "plain/nb_copy=20", 1), false).await.unwrap();
    let error = cluster.packer.as_ref().unwrap().pack_now().await.unwrap_err();
    assert!(packing_error(&cluster).await.unwrap().contains(&error.message), "{error}");
    operator.set_policy(policy("TINY", "plain/nb_copy=1", 1), false).await.unwrap();
    assert!(put(&cluster, 2, "EC").await);
    assert!(!put(&cluster, 3, "TINY").await);
    cluster.pack().await;
    operator.map().await.unwrap();
    assert!(put(&cluster, 4, "TINY").await);
    assert_eq!(packing_error(&cluster).await, None);
    assert_readable(&cluster.client, &[1, 2, 3, 4]).await;
    cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn concurrent_old_clients_unpack_an_object_once() {
    let cluster = start(manual_packer()).await;
    put_all(&cluster, &[1, 100_000], "TINY").await;
    cluster.pack().await;
    put_all(&cluster, &[2], "TINY").await;
    let calls =
        ["100000", "2"].repeat(4).into_iter().map(|name| cluster.locate_without_options(name));
    for located in futures::future::join_all(calls).await {
        assert_eq!(located.unwrap().extents.len(), 1);
    }
    assert_eq!(cluster.chunk_file_count(), 2 + 2 + 1);
    cluster.pack().await;
    assert_eq!(place(&cluster, 2).await.0, None);
    assert_readable(&cluster.client, &[1, 2, 100_000]).await;
    cluster.stop().await;
}
