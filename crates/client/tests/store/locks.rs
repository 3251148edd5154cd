//! Object lock.

use crate::cluster::{
    StoreFixture, account, container, object, revisions, stones, test_data, tomorrow,
};
use cairn_client::{
    ContainerLock, DefaultRetention, Lock, LockMode, Period, Retention, Versioning, Which,
};
use proto::v1::{ReleaseChunkRequest, directory_client::DirectoryClient};

const HOLD: Lock = Lock { retention: None, hold: true };

#[tokio::test]
async fn a_locked_version_stays_until_its_lock_is_lifted() {
    let cluster = StoreFixture::start().await;
    let (stones, o) = (stones(&cluster.client), object("o"));
    let mode = LockMode::Governance;
    let lock = ContainerLock { default: Some(DefaultRetention { mode, period: Period::Days(2) }) };
    assert!(stones.create_container().lock(lock).quota(99).await.unwrap());
    let info = stones.show_container().await.unwrap();
    assert_eq!(
        (info.lock, info.versioning, info.quota),
        (Some(lock), Versioning::Unlimited, Some(99))
    );
    let version = stones.put_object(&o, "deed").lock(HOLD).await.unwrap().version;
    let before = (revisions(&stones).await, cluster.chunk_file_count());
    let remove = || stones.remove_objects([(o.clone(), Which::Number(version))]);
    let shorter = Some(Retention { mode, until: tomorrow() });
    for error in [
        stones.delete_object(&o).version(version).await.unwrap_err(),
        stones.remove_object(&o).version(version).bypass_governance().await.unwrap_err(),
        remove().await.unwrap().remove(0).unwrap_err(),
        stones.append_object(&o, "x").await.unwrap_err(),
        stones.truncate_object(&o, 1).await.unwrap_err(),
        stones.drain_object(&o).await.unwrap_err(),
        stones.update_object(&o).set("k", "v").await.unwrap_err(),
        stones.lock_object(&o).retention(shorter).await.unwrap_err(),
    ] {
        assert!(error.is_locked(), "{error:?}");
    }
    assert_eq!((revisions(&stones).await, cluster.chunk_file_count()), before);

    let (acme, other) = (account("acme"), container("other"));
    let link = || stones.link_object(&o).to(&acme, &other, &o);
    link().await.unwrap();
    assert!(cluster.client.show_object(&acme, &other, &o).await.unwrap().entry.lock.is_empty());
    assert!(link().lock(HOLD).await.is_err(), "the container has no object lock");

    stones.lock_object(&o).hold(false).retention(shorter).bypass_governance().await.unwrap();
    assert_eq!(revisions(&stones).await[0].lock, Lock { retention: shorter, hold: false });
    assert!(remove().bypass_governance().await.unwrap().remove(0).unwrap().found);
    cluster.stop().await;
}

#[tokio::test]
async fn flush_continues_past_locked_versions() {
    let cluster = StoreFixture::start().await;
    let stones = stones(&cluster.client);
    stones.create_container().versioning(Versioning::Unlimited).await.unwrap();
    stones.lock_container(ContainerLock::default()).await.unwrap();
    // More versions than one command scans.
    let put = |n| stones.put_object(&object(&format!("a{n}")), "").lock(HOLD).into_future();
    for batch in 0..11 {
        futures::future::try_join_all((0..100).map(|n| put(batch * 100 + n))).await.unwrap();
    }
    stones.put_object(&object("z"), "").await.unwrap();
    let flush = || cluster.client.flush_container(&account("acme"), &container("stones"));
    assert_eq!(flush().fast(true).await.unwrap().versions, 1);
    assert_eq!(flush().await.unwrap().versions, 1100);
    let info = stones.show_container().await.unwrap();
    assert_eq!((info.objects, info.live_objects), (1100, 0));
    cluster.stop().await;
}

/// An uploader's capability outlasts the commit, so a chunk server asks before it deletes a chunk for one.
#[tokio::test]
async fn no_committed_chunk_is_released_to_its_uploader() {
    let cluster = StoreFixture::start().await;
    cluster.stop_compressing().await;
    let stones = stones(&cluster.client);
    stones.create_container().await.unwrap();
    stones.put_object(&object("o"), test_data(200_000)).await.unwrap();
    let located =
        model::Object::try_from(cluster.locate_without_options("o").await.unwrap()).unwrap();
    let chunks = Vec::from_iter(located.extents()[0].chunks());
    assert_eq!(chunks.len(), 6);
    for (volume, chunk) in chunks {
        let request = ReleaseChunkRequest { chunk: chunk.to_string(), volume: volume.0, era: 0 };
        let response = DirectoryClient::new(cluster.channel.clone()).release_chunk(request).await;
        assert_eq!(proto::from_status(&response.unwrap_err()).kind, model::ErrorKind::Denied);
    }
    cluster.stop().await;
}
