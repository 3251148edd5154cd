//! An upload that misses its deadline leaves nothing behind.

use crate::cluster::{StoreFixture, account, container, object, test_data, wait_for};
use cairn_client::{Error, Source};
use std::time::{Duration, Instant};
use tokio::io::AsyncReadExt;

#[tokio::test]
async fn an_expired_deadline_leaves_no_object() {
    let cluster = StoreFixture::start().await;
    let (client, acme, stones) = (&cluster.client, account("acme"), container("stones"));
    let name = object("cairn");
    client.create_container(&acme, &stones).await.unwrap();

    // The deadline passes before the start, during the read-ahead, and in the middle of the data.
    let past = Instant::now();
    let put = client.put_object(&acme, &stones, &name, test_data(10)).deadline(past).await;
    assert!(matches!(put, Err(Error::DeadlineReached { .. })), "{put:?}");
    let put = client.until(past).put_object(&acme, &stones, &name, test_data(10)).await;
    assert!(matches!(put, Err(Error::DeadlineReached { .. })), "{put:?}");
    let (silent, _open_writer) = tokio::io::duplex(64);
    let endless = Source::reader(std::io::Cursor::new(test_data(700_000)).chain(silent));
    let soon = Instant::now() + Duration::from_millis(300);
    let put = client.put_object(&acme, &stones, &name, endless).deadline(soon).await;
    assert!(matches!(put, Err(Error::DeadlineReached { .. })), "{put:?}");

    let info = client.show_object(&acme, &stones, &name).await;
    assert!(matches!(info, Err(Error::NoSuchObject(_))), "{info:?}");
    wait_for("deletion of the abandoned upload's chunks", || cluster.chunk_file_count() == 0).await;

    let distant_deadline = Instant::now() + Duration::from_secs(60);
    client
        .put_object(&acme, &stones, &name, test_data(700_000))
        .deadline(distant_deadline)
        .await
        .unwrap();
    let info = client.until(past).show_object(&acme, &stones, &name).await;
    assert!(matches!(info, Err(Error::Unavailable(_))), "{info:?}");
    cluster.stop().await;
}

#[tokio::test]
async fn container_is_created_only_with_autocreate() {
    let cluster = StoreFixture::start().await;
    let (client, acme, stones) = (&cluster.client, account("acme"), container("stones"));
    let name = object("cairn");
    let put = client.put_object(&acme, &stones, &name, "bytes").autocreate(false).await;
    assert!(matches!(put, Err(Error::NoSuchContainer(_))), "{put:?}");
    let info = client.show_container(&acme, &stones).await;
    assert!(matches!(info, Err(Error::NoSuchContainer(_))), "{info:?}");
    assert_eq!(cluster.chunk_file_count(), 0);
    client.put_object(&acme, &stones, &name, "bytes").await.unwrap();
    cluster.stop().await;
}
