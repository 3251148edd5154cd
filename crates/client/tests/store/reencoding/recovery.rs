//! Restores of backups that precede a conversion.

use super::*;
use cairn_client::admin::Remains;
use futures::TryStreamExt;
use model::{BlobId, Encryption, EncryptionMark, KeyHolder, Protection, Sealed};
use operator::{ClientExt, RecoveryReport};

async fn backup(cluster: &StoreFixture) -> Vec<u8> {
    cluster.node.backup().unwrap().try_collect::<Vec<_>>().await.unwrap().concat()
}

async fn restore(cluster: StoreFixture, backup: &[u8]) -> (StoreFixture, RecoveryReport) {
    let cluster = cluster.restore(backup, packing()).await;
    let report = async || cluster.client.cluster().recovery().await.unwrap().unwrap();
    eventually("the search", async || {
        report().await.searched.len() == crate::cluster::VOLUMES as usize
    })
    .await;
    let report = report().await;
    (cluster, report)
}

/// The unclaimed blobs, except packs.
async fn unclaimed(cluster: &StoreFixture) -> Vec<Remains> {
    let (operator, mut blobs) = (cluster.client.cluster(), Vec::new());
    for partition in &operator.map().await.unwrap().partitions {
        let mut next = Some(BlobId::NONE);
        while let Some(from) = next {
            let page = operator.unclaimed(partition.id, from).await.unwrap();
            blobs.extend(page.0.into_iter().filter(|blob| !blob.extent.blob.is_pack()));
            next = page.1;
        }
    }
    blobs
}

#[tokio::test(flavor = "multi_thread")]
async fn a_backup_finds_every_object_after_two_conversions() {
    let cluster = start_with_grace(Duration::ZERO).await;
    put_mixed(&cluster).await;
    let backup = backup(&cluster).await;
    reach_goal(&cluster, 1, &MIXED).await;
    reach_goal(&cluster, 3, &MIXED).await;
    wait_for_deletions(&cluster, &MIXED).await;

    let (cluster, report) = restore(cluster, &backup).await;
    assert_eq!((report.unread_packs, unclaimed(&cluster).await), (0, vec![]));
    assert_readable(&cluster, &MIXED).await;
    cluster.client.cluster().finish_recovery(false).await.unwrap();
    set_free(&cluster, 900 << 20).await;
    convert(&cluster, &MIXED, "TINY").await;
    assert_readable(&cluster, &MIXED).await;
    cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn strongest_copy_wins_and_an_intact_tail_does_not_block_the_head() {
    let cluster = start_with_grace(Duration::from_secs(3600)).await;
    let objects = [("intact", LARGE), ("headless", LARGE)];
    for (name, size) in objects {
        put(&stones(&cluster.client), name, size, "EC").await;
    }
    let (backup, mut old) = (backup(&cluster).await, extents(&cluster, &objects).await);
    convert(&cluster, &objects, "TWOCOPIES").await;
    let strongest = extents(&cluster, &objects[1..]).await;
    convert(&cluster, &objects, "TINY").await;
    old[1].metachunks.truncate(1);
    files(&cluster, &old[1..]).iter().for_each(|file| std::fs::remove_file(file).unwrap());

    let (cluster, report) = restore(cluster, &backup).await;
    assert_eq!((report.missing, report.unclaimed, unclaimed(&cluster).await), (0, 0, vec![]));
    assert_eq!(extents(&cluster, &objects[..1]).await, old[..1]);
    assert_eq!(
        files(&cluster, &extents(&cluster, &objects[1..]).await),
        files(&cluster, &strongest)
    );
    assert_readable(&cluster, &objects).await;
    cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn segments_on_several_pages_of_the_listing_are_adopted() {
    let packing = packer::Config { segment_bytes: 8 << 20, ..packing() };
    let cluster =
        StoreFixture::start_packing_with(packing, |config| config.delete_grace = Duration::ZERO)
            .await;
    let (operator, objects) = (cluster.client.cluster(), [("long", 1010 << 16)]);
    // A page has 1,000 chunks of one volume.
    for id in 3..=crate::cluster::VOLUMES {
        operator.lock_volume(model::VolumeId(id)).await.unwrap();
    }
    operator.set_policy(policy("OLD", "plain/nb_copy=2", 64), false).await.unwrap();
    put(&stones(&cluster.client), "long", objects[0].1, "OLD").await;
    operator.lock_volume(model::VolumeId(2)).await.unwrap();
    let backup = backup(&cluster).await;
    convert(&cluster, &objects, "TINY").await;
    wait_for_deletions(&cluster, &objects).await;

    let (cluster, report) = restore(cluster, &backup).await;
    assert_eq!((report.adopted, report.missing, report.unclaimed), (1010, 0, 0));
    assert_readable(&cluster, &objects).await;
    cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn finish_keeps_segments_that_cannot_be_adopted_and_footers_describe_newer_objects() {
    let cluster = start().await;
    let (stones, objects) =
        (stones(&cluster.client), [("large", LARGE), ("secret", 0), ("parts", 0)]);
    put(&stones, "large", LARGE, "EC").await;
    let backup = backup(&cluster).await;
    let encryption = Some(Encryption { by: KeyHolder::Customer, key: Sealed(vec![1; 60]) });
    let put = stones.put_object(&object("secret"), test_data(140_000));
    let version =
        put.protection(Protection { encryption, ..Default::default() }).await.unwrap().version;
    UploadFixture::new(&cluster.client, "parts", "EC").await.complete_with_sizes(&[9]).await;
    convert(&cluster, &objects, "TINY").await;
    wait_for_deletions(&cluster, &objects).await;
    let tail = files(&cluster, &extents(&cluster, &objects[..1]).await[2..]);
    tail.iter().for_each(|file| std::fs::remove_file(file).unwrap());

    let (cluster, report) = restore(cluster, &backup).await;
    assert_eq!(report.unread_packs, 2);
    let error = cluster.client.cluster().finish_recovery(false).await.unwrap_err();
    assert!(error.to_string().contains("--force"), "{error}");
    let mut kept = Vec::new();
    let mut forced = Vec::new();
    let admin = cluster.client.cluster();
    for partition in &admin.map().await.unwrap().partitions {
        let start = (model::BlobId::NONE, model::Losses::None);
        kept.extend(admin.drop_lost(partition.id, start, false, true).await.unwrap().entries);
        forced.extend(admin.drop_lost(partition.id, start, true, false).await.unwrap().entries);
    }
    assert!(!kept.is_empty() && kept.iter().all(|entry| entry.kept.is_some()), "{kept:?}");
    assert!(!forced.is_empty() && forced.iter().all(|entry| entry.kept.is_none()), "{forced:?}");
    let blobs = unclaimed(&cluster).await;
    let footer = |name| {
        let label = &blobs.iter().find(|blob| blob.label.object == object(name)).unwrap().label;
        (label.encryption(), label.reencoded_version(), label.part_number())
    };
    assert_eq!(footer("secret"), (EncryptionMark::Encrypted, Some(version), None));
    assert_eq!(footer("parts"), (EncryptionMark::Plain, None, Some(2)));
    cluster.stop().await;
}
