//! Rewriting packs after a change of their policy, beside lost packs, and in a full store.

use super::*;
use model::{ErrorKind, VolumeId};
use std::path::PathBuf;

async fn files_of(cluster: &Cluster, size: usize) -> Vec<PathBuf> {
    let chunks = place(cluster, size).await.1.chunks.into_iter();
    chunks.map(|chunk| cluster.file(chunk.volume.unwrap().id, &chunk.name)).collect()
}

async fn pack(cluster: &Cluster, sizes: &[usize], policy: &str) -> Option<BlobId> {
    put_all(cluster, sizes, policy).await;
    cluster.pack().await;
    pack_of(cluster, sizes[0]).await
}

#[tokio::test(flavor = "multi_thread")]
async fn packed_contents_keep_their_method_when_the_policy_changes() {
    let cluster = start(patient()).await;
    let old = pack(&cluster, &[1, 2], "EC").await;
    cluster.client.cluster().set_policy(policy("EC", "plain/nb_copy=1", 1), false).await.unwrap();
    pack(&cluster, &[3, 4], "EC").await;
    delete(&cluster, 2).await;
    delete(&cluster, 4).await;
    cluster.empty_packs().await;
    assert_ne!(pack_of(&cluster, 1).await, old);
    for (size, chunks) in [(1, 6), (3, 1)] {
        assert_eq!(files_of(&cluster, size).await.len(), chunks, "after emptying");
        cluster.locate_as_first_release(&size.to_string()).await.unwrap();
        assert_eq!(files_of(&cluster, size).await.len(), chunks, "after unpacking");
    }
    check(&cluster.client, &[1, 3]).await;
    cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn only_thin_packs_of_the_same_method_merge() {
    let cluster = start(packer::Config { longest_wait: SOON, ..patient() }).await;
    let old = pack(&cluster, &[1], "EC").await;
    cluster.client.cluster().set_policy(policy("EC", "plain/nb_copy=1", 1), false).await.unwrap();
    put_all(&cluster, &[2000], "EC").await;
    next_pack(&cluster, 2000, None).await;
    assert_eq!(pack_of(&cluster, 1).await, old);
    cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_thin_pack_is_not_rewritten_for_a_lost_one() {
    let config = packer::Config { review_every: SOON, sparse_wait: Duration::ZERO, ..patient() };
    let cluster = start(config).await;
    let thin = pack(&cluster, &[1], "TINY").await;
    pack(&cluster, &[2000, 9000], "TINY").await;
    std::fs::remove_file(&files_of(&cluster, 2000).await[0]).unwrap();
    delete(&cluster, 9000).await;
    // This one is less sparse, so its turn comes after that of the lost one.
    let later = pack(&cluster, &[3000, 4000], "COPIES").await;
    delete(&cluster, 4000).await;
    next_pack(&cluster, 3000, later).await;
    assert_eq!(pack_of(&cluster, 1).await, thin);
    cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn no_pack_is_rewritten_with_fewer_chunks() {
    let cluster = start(patient()).await;
    let (old, operator) = (pack(&cluster, &[3000, 9000], "EC").await, cluster.client.cluster());
    // Five volumes are a quorum, but the old pack has six chunks.
    operator.lock_volume(VolumeId(1)).await.unwrap();
    operator.lock_volume(VolumeId(2)).await.unwrap();
    delete(&cluster, 9000).await;
    assert!(pack(&cluster, &[4000], "EC").await.is_some());
    let _ = cluster.packer.as_ref().unwrap().empty_now().await;
    assert_eq!(pack_of(&cluster, 3000).await, old);
    operator.unlock_volume(VolumeId(1)).await.unwrap();
    cluster.empty_packs().await;
    assert_ne!(pack_of(&cluster, 3000).await, old);
    check(&cluster.client, &[3000, 4000]).await;
    cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_full_store_empties_packs_into_half_of_the_reserve() {
    let config = packer::Config { look_every: SOON, review_every: 20 * SOON, ..patient() };
    let cluster = Cluster::start_packing_with(config, |it| it.pack_grace = Duration::MAX).await;
    let old = pack(&cluster, &[3000, 1000], "EC").await;
    let files = files_of(&cluster, 3000).await;
    cluster.disk.set_free(31 << 20);
    let door = cluster.node.doors().remove(0);
    wait_for("full volumes", || {
        door.lacks_room(&"EC".parse().unwrap(), model::Method::Copies { copies: 1 })
    })
    .await;
    delete(&cluster, 1000).await;
    let (packer, operator) = (cluster.packer.as_ref().unwrap(), cluster.client.cluster());
    packer.empty_now().await.unwrap_err();

    // Five volumes are a quorum, but the old pack has six chunks.
    operator.lock_volume(VolumeId(1)).await.unwrap();
    operator.lock_volume(VolumeId(2)).await.unwrap();
    packer.empty_now().await.unwrap_err();
    cluster.disk.set_free(33 << 20);
    let refusal = async {
        while !packer.empty_now().await.unwrap_err().message.contains("fewer chunks") {
            tokio::time::sleep(SOON).await;
        }
    };
    tokio::time::timeout(Duration::from_secs(60), refusal).await.unwrap();
    operator.unlock_volume(VolumeId(1)).await.unwrap();
    operator.unlock_volume(VolumeId(2)).await.unwrap();
    assert!(next_pack(&cluster, 3000, old).await.unwrap().makes_room());
    let refused = cluster.locate_as_first_release("3000").await.unwrap_err();
    assert_eq!(refused.kind, ErrorKind::Exhausted, "other chunks get none of the reserve");
    cluster.disk.set_free(1 << 30);
    wait_for("the deletion of the old pack", || !files.iter().any(|it| it.exists())).await;
    check(&cluster.client, &[3000]).await;
    cluster.stop().await;
}
