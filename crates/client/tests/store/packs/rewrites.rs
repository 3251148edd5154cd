//! Compaction of packs after a policy change, next to lost packs, and in a full cluster.

use super::*;
use model::{ErrorKind, VolumeId};
use operator::ClientExt;
use std::path::PathBuf;

async fn files_of(cluster: &StoreFixture, size: usize) -> Vec<PathBuf> {
    let chunks = place(cluster, size).await.1.chunks.into_iter();
    chunks.map(|chunk| cluster.chunk_path(chunk.volume.unwrap().id, &chunk.name)).collect()
}

async fn put_and_pack(cluster: &StoreFixture, sizes: &[usize], policy: &str) -> Option<BlobId> {
    put_all(cluster, sizes, policy).await;
    cluster.pack().await;
    pack_of(cluster, sizes[0]).await
}

#[tokio::test(flavor = "multi_thread")]
async fn packed_objects_keep_their_method_when_the_policy_changes() {
    let cluster = start(manual_packer()).await;
    let old_pack = put_and_pack(&cluster, &[1, 2], "EC").await;
    cluster.client.cluster().set_policy(policy("EC", "plain/nb_copy=1", 1), false).await.unwrap();
    put_and_pack(&cluster, &[3, 4], "EC").await;
    delete(&cluster, 2).await;
    delete(&cluster, 4).await;
    cluster.compact_packs().await;
    assert_ne!(pack_of(&cluster, 1).await, old_pack);
    for (size, chunks) in [(1, 6), (3, 1)] {
        assert_eq!(files_of(&cluster, size).await.len(), chunks, "after compaction");
        cluster.locate_without_options(&size.to_string()).await.unwrap();
        assert_eq!(files_of(&cluster, size).await.len(), chunks, "after unpacking");
    }
    assert_readable(&cluster.client, &[1, 3]).await;
    cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn small_packs_merge_only_with_the_same_method() {
    let cluster = start(packer::Config { longest_wait: SHORT_INTERVAL, ..manual_packer() }).await;
    let old_pack = put_and_pack(&cluster, &[1], "EC").await;
    cluster.client.cluster().set_policy(policy("EC", "plain/nb_copy=1", 1), false).await.unwrap();
    put_all(&cluster, &[2000], "EC").await;
    wait_for_next_pack(&cluster, 2000, None).await;
    assert_eq!(pack_of(&cluster, 1).await, old_pack);
    cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn small_pack_is_not_rewritten_to_merge_with_a_lost_one() {
    let config = packer::Config {
        review_every: SHORT_INTERVAL,
        sparse_wait: Duration::ZERO,
        ..manual_packer()
    };
    let cluster = start(config).await;
    let small_pack = put_and_pack(&cluster, &[1], "TINY").await;
    put_and_pack(&cluster, &[2000, 9000], "TINY").await;
    std::fs::remove_file(&files_of(&cluster, 2000).await[0]).unwrap();
    delete(&cluster, 9000).await;
    // This pack has a larger share of live data, so it is compacted after the lost one.
    let later = put_and_pack(&cluster, &[3000, 4000], "COPIES").await;
    delete(&cluster, 4000).await;
    wait_for_next_pack(&cluster, 3000, later).await;
    assert_eq!(pack_of(&cluster, 1).await, small_pack);
    cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn no_pack_is_rewritten_with_fewer_chunks() {
    let cluster = start(manual_packer()).await;
    let (old_pack, operator) =
        (put_and_pack(&cluster, &[3000, 9000], "EC").await, cluster.client.cluster());
    // Five volumes are a quorum, but the old pack has six chunks.
    operator.lock_volume(VolumeId(1)).await.unwrap();
    operator.lock_volume(VolumeId(2)).await.unwrap();
    delete(&cluster, 9000).await;
    assert!(put_and_pack(&cluster, &[4000], "EC").await.is_some());
    let _ = cluster.packer.as_ref().unwrap().compact_now().await;
    assert_eq!(pack_of(&cluster, 3000).await, old_pack);
    operator.unlock_volume(VolumeId(1)).await.unwrap();
    cluster.compact_packs().await;
    assert_ne!(pack_of(&cluster, 3000).await, old_pack);
    assert_readable(&cluster.client, &[3000, 4000]).await;
    cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn full_cluster_compacts_packs_into_half_of_the_reserve() {
    let config = packer::Config {
        check_interval: SHORT_INTERVAL,
        review_every: 20 * SHORT_INTERVAL,
        ..manual_packer()
    };
    let cluster =
        StoreFixture::start_packing_with(config, |config| config.pack_grace = Duration::MAX).await;
    let old_pack = put_and_pack(&cluster, &[3000, 1000], "EC").await;
    let files = files_of(&cluster, 3000).await;
    cluster.disk.set_free(31 << 20);
    let partition = cluster.node.partition_handles().remove(0);
    wait_for("full volumes", || {
        partition.lacks_space(&"EC".parse().unwrap(), model::Method::Copies { copies: 1 })
    })
    .await;
    delete(&cluster, 1000).await;
    let (packer, operator) = (cluster.packer.as_ref().unwrap(), cluster.client.cluster());
    packer.compact_now().await.unwrap_err();

    // Five volumes are a quorum, but the old pack has six chunks.
    operator.lock_volume(VolumeId(1)).await.unwrap();
    operator.lock_volume(VolumeId(2)).await.unwrap();
    packer.compact_now().await.unwrap_err();
    cluster.disk.set_free(33 << 20);
    let rejection = async {
        while !packer.compact_now().await.unwrap_err().message.contains("fewer chunks") {
            tokio::time::sleep(SHORT_INTERVAL).await;
        }
    };
    within("a narrower pack is rejected", rejection).await;
    operator.unlock_volume(VolumeId(1)).await.unwrap();
    operator.unlock_volume(VolumeId(2)).await.unwrap();
    assert!(wait_for_next_pack(&cluster, 3000, old_pack).await.unwrap().makes_room());
    let rejected = cluster.locate_without_options("3000").await.unwrap_err();
    assert_eq!(rejected.kind, ErrorKind::Exhausted, "other chunks cannot use the reserve");
    cluster.disk.set_free(1 << 30);
    wait_for("the deletion of the old pack", || !files.iter().any(|file| file.exists())).await;
    assert_readable(&cluster.client, &[3000]).await;
    cluster.stop().await;
}
