//! Deleting objects, purging old versions, and emptying (flushing) containers.

use crate::cluster::{StoreFixture, account, container, object, read, test_data, wait_for};
use cairn_client::{Condition, Error, Versioning, types::Precondition};
use std::time::Duration;

#[tokio::test]
async fn delete_marker_is_removed_only_by_its_version() {
    let cluster = StoreFixture::start().await;
    let (client, acme, stones) = (&cluster.client, account("acme"), container("stones"));
    let name = object("cairn");
    client.create_container(&acme, &stones).versioning(Versioning::Unlimited).await.unwrap();
    client.put_object(&acme, &stones, &name, "bytes").await.unwrap();
    let delete = || client.delete_object(&acme, &stones, &name);
    let (first, second) = (delete().await.unwrap(), delete().await.unwrap());
    assert!(first.marker && second.marker && second.version > first.version);
    assert!(matches!(read(client, &acme, &stones, &name).await, Err(Error::NoSuchObject(_))));
    let removal = delete().version(second.version).await.unwrap();
    assert!(!removal.marker);
    assert!(matches!(read(client, &acme, &stones, &name).await, Err(Error::NoSuchObject(_))));
    delete().version(first.version).await.unwrap();
    assert_eq!(read(client, &acme, &stones, &name).await.unwrap(), "bytes");
    let unknown = delete().version(first.version).await;
    assert!(matches!(unknown, Err(Error::NoSuchObject(_))), "{unknown:?}");
    cluster.stop().await;
}

#[tokio::test]
async fn a_purge_keeps_the_newest() {
    let cluster = StoreFixture::start_without_grace().await;
    let (client, acme, stones) = (&cluster.client, account("acme"), container("stones"));
    let missing = client.purge_container(&acme, &stones).await;
    assert!(matches!(missing, Err(Error::NoSuchContainer(_))), "{missing:?}");
    client.create_container(&acme, &stones).versioning(Versioning::Unlimited).await.unwrap();
    let (a, b) = (object("a"), object("b"));
    for n in 0..5 {
        client.put_object(&acme, &stones, &a, format!("a{n}")).await.unwrap();
        client.put_object(&acme, &stones, &b, format!("b{n}")).await.unwrap();
    }
    client.delete_object(&acme, &stones, &b).await.unwrap();
    let purged = client.purge_container(&acme, &stones).await.unwrap();
    assert_eq!((purged.versions, purged.markers), (0, 0), "the container keeps all versions");
    let purged = client.purge_container(&acme, &stones).object(&a).keep(3).await.unwrap();
    assert_eq!(purged.versions, 2);
    client.update_container(&acme, &stones).versioning(Versioning::Keep(2)).await.unwrap();
    let purged = client.purge_container(&acme, &stones).await.unwrap();
    assert_eq!((purged.versions, purged.markers), (4, 0));
    assert_eq!(read(client, &acme, &stones, &a).await.unwrap(), "a4");
    assert!(matches!(read(client, &acme, &stones, &b).await, Err(Error::NoSuchObject(_))));
    assert_eq!(client.show_container(&acme, &stones).await.unwrap().objects, 4);
    let purge = client.purge_container(&acme, &stones).keep(0);
    let purged = purge.markers_older_than(Duration::ZERO).await.unwrap();
    assert_eq!((purged.versions, purged.markers), (3, 1), "all of b, and one version of a");
    assert_eq!(read(client, &acme, &stones, &a).await.unwrap(), "a4");
    wait_for("deletion of the purged chunks", || cluster.chunk_file_count() == 6).await;
    cluster.stop().await;
}

#[tokio::test]
async fn flush_empties_a_container_and_keeps_its_properties() {
    let cluster = StoreFixture::start_without_grace().await;
    let (client, acme, stones) = (&cluster.client, account("acme"), container("stones"));
    for fast in [false, true] {
        let missing = client.flush_container(&acme, &container("missing")).fast(fast).await;
        assert!(matches!(missing, Err(Error::NoSuchContainer(_))), "{missing:?}");
        client.create_container(&acme, &stones).property("a", "1").await.unwrap();
        for count in [0, 1, 40] {
            for n in 0..count {
                client.put_object(&acme, &stones, &object(&format!("o{n}")), "x").await.unwrap();
            }
            let removed = client.flush_container(&acme, &stones).fast(fast).await.unwrap();
            assert_eq!(removed.versions, count);
            let info = client.show_container(&acme, &stones).await.unwrap();
            assert_eq!((info.objects, info.bytes), (0, 0));
            assert_eq!(info.properties["a"], "1");
            assert!(client.list_objects(&acme, &stones).await.unwrap().items.is_empty());
        }
    }
    // In a versioned container, only a fast flush removes the versions.
    client.update_container(&acme, &stones).versioning(Versioning::Unlimited).await.unwrap();
    for _ in 0..3 {
        client.put_object(&acme, &stones, &object("o"), test_data(100)).await.unwrap();
    }
    client.flush_container(&acme, &stones).await.unwrap();
    assert!(client.list_objects(&acme, &stones).await.unwrap().items.is_empty());
    let versions = || client.list_objects(&acme, &stones).versions(true);
    assert_eq!(versions().await.unwrap().items.len(), 4);
    let removed = client.flush_container(&acme, &stones).fast(true).await.unwrap();
    assert_eq!((removed.versions, removed.markers), (3, 1));
    assert!(versions().await.unwrap().items.is_empty());
    wait_for("deletion of the flushed chunks", || cluster.chunk_file_count() == 0).await;
    client.delete_container(&acme, &stones).await.unwrap();
    cluster.stop().await;
}

#[tokio::test]
async fn the_cluster_secret_discards_no_version_that_belongs_into_a_swift_archive() {
    let cluster = StoreFixture::start().await;
    let (client, acme, stones) = (&cluster.client, account("acme"), container("stones"));
    let name = object("cairn");
    let stored = client.put_object(&acme, &stones, &name, "old").await.unwrap();
    let update = client.update_container(&acme, &stones);
    update.set("swift:x-history-location", "past").await.unwrap();

    let unchanged = Precondition::Version(stored.version);
    let put = |size| client.put_object(&acme, &stones, &name, test_data(size));
    let delete = || client.delete_object(&acme, &stones, &name);
    let errors = [
        put(3).await.unwrap_err(),
        put(3).keep_latest().await.unwrap_err(),
        put(300_000).await.unwrap_err(),
        put(3).condition(Condition::Latest(unchanged.clone())).await.unwrap_err(),
        delete().await.unwrap_err(),
        delete().precondition(unchanged).await.unwrap_err(),
        client.truncate_object(&acme, &stones, &name, 1).await.unwrap_err(),
        client.drain_object(&acme, &stones, &name).await.unwrap_err(),
    ];
    for error in errors {
        assert!(error.to_string().contains("Swift archive"), "{error}");
    }
    assert_eq!(read(client, &acme, &stones, &name).await.unwrap(), "old");
    delete().version(stored.version).await.unwrap();
    put(3).await.unwrap();
    cluster.stop().await;
}
