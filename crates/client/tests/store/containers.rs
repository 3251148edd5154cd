//! Refreshed counters, frozen containers, listings with properties, and uploads into re-created containers.

use crate::cluster::{
    StoreFixture, account, container, object, secret, test_data, wait_for, within,
};
use cairn_client::{Client, Error, ListedName, Source};
use futures::TryStreamExt;
use std::time::Duration;
use tokio::io::AsyncWriteExt;

#[tokio::test]
async fn refresh_restores_the_counters_of_a_flushed_account() {
    let cluster = StoreFixture::start().await;
    let (client, acme) = (&cluster.client, account("acme"));
    let names: Vec<_> = (0..5).map(|n| container(&format!("c{n}"))).collect();
    for name in &names {
        client.put_object(&acme, name, &object("o"), test_data(1000)).await.unwrap();
    }
    let totals = || async {
        let info = client.show_account(&acme).await.unwrap();
        (info.containers, info.objects, info.bytes)
    };
    client.refresh_account(&acme).await.unwrap();
    assert_eq!(totals().await, (5, 5, 5000));
    client.flush_account(&acme).await.unwrap();
    assert_eq!(totals().await, (0, 0, 0));
    assert!(client.list_containers(&acme).await.unwrap().items.is_empty());
    // The containers are unchanged, and each is listed again when it is refreshed.
    assert!(client.head_object(&acme, &names[0], &object("o")).await.unwrap());
    assert!(client.refresh_container(&acme, &names[0]).await.unwrap());
    assert_eq!(totals().await, (1, 1, 1000));
    for name in &names[1..] {
        client.refresh_container(&acme, name).await.unwrap();
    }
    assert_eq!(totals().await, (5, 5, 5000));

    // Refreshing all accounts also finds the containers that are missing from the accounts' listings.
    let other = account("other");
    client.put_object(&other, &names[0], &object("o"), test_data(10)).await.unwrap();
    // Otherwise the new counters could reach the account after the flush.
    client.refresh_container(&other, &names[0]).await.unwrap();
    for account in [&acme, &other] {
        client.flush_account(account).await.unwrap();
    }
    client.delete_account(&other).await.unwrap();
    let refreshed: Vec<_> = client.refresh_each_account().try_collect().await.unwrap();
    assert_eq!(refreshed, [acme.clone(), account("default"), other.clone()]);
    assert_eq!(totals().await, (5, 5, 5000));
    assert_eq!(client.show_account(&other).await.unwrap().bytes, 10);

    assert!(!client.refresh_container(&acme, &container("phantom")).await.unwrap());
    assert_eq!(client.list_containers(&acme).await.unwrap().items.len(), 5);
    let before = client.show_container(&acme, &names[0]).await.unwrap().modified;
    client.touch_container(&acme, &names[0]).await.unwrap();
    assert!(client.show_container(&acme, &names[0]).await.unwrap().modified > before);
    let missing = client.refresh_account(&account("nobody")).await;
    assert!(matches!(missing, Err(Error::NoSuchAccount(_))), "{missing:?}");
    cluster.stop().await;
}

#[tokio::test]
async fn frozen_container_rejects_writes_immediately() {
    let cluster = StoreFixture::start().await;
    let (client, acme, stones) = (&cluster.client, account("acme"), container("stones"));
    let name = object("cairn");
    client.put_object(&acme, &stones, &name, test_data(1000)).await.unwrap();
    let files = cluster.chunk_file_count();
    client.freeze_container(&acme, &stones).await.unwrap();
    // With this deadline, a write that is retried outlasts the test's timeout.
    let builder = Client::builder().seed(&cluster.address).access_key(secret().keys().daemon);
    let builder = builder.public_key(secret().public_key());
    let client = &builder.deadline(Duration::from_secs(3600)).connect().await.unwrap();
    let writes = async {
        [
            client.put_object(&acme, &stones, &object("o"), test_data(1000)).await.map(drop),
            client.append_object(&acme, &stones, &name, test_data(1000)).await.map(drop),
            client.truncate_object(&acme, &stones, &name, 1).await.map(drop),
            client.delete_object(&acme, &stones, &name).await.map(drop),
            client.drain_object(&acme, &stones, &name).await.map(drop),
            client.update_object(&acme, &stones, &name).set("a", "1").await.map(drop),
            client.link_object(&acme, &stones, &name).to(&acme, &stones, &name).await.map(drop),
            client.flush_container(&acme, &stones).fast(true).await.map(drop),
            client.purge_container(&acme, &stones).await.map(drop),
        ]
    };
    for outcome in within("the writes fail without retries", writes).await {
        assert!(matches!(outcome, Err(Error::Conflict(_))), "{outcome:?}");
    }
    assert_eq!(crate::cluster::read(client, &acme, &stones, &name).await.unwrap(), test_data(1000));
    wait_for("deletion of the rejected writes' chunks", || cluster.chunk_file_count() == files)
        .await;
    client.thaw_container(&acme, &stones).await.unwrap();
    client.delete_object(&acme, &stones, &name).await.unwrap();
    cluster.stop().await;
}

#[tokio::test]
async fn listings_include_properties_on_request() {
    let cluster = StoreFixture::start().await;
    let (client, acme, stones) = (&cluster.client, account("acme"), container("stones"));
    client.put_object(&acme, &stones, &object("a"), "").property("k", "v").await.unwrap();
    client.put_object(&acme, &stones, &object("b"), "").await.unwrap();
    for requested in [false, true] {
        let page = client.list_objects(&acme, &stones).properties(requested).await.unwrap();
        let properties: Vec<_> = page
            .items
            .into_iter()
            .map(|item| match item {
                ListedName::Entry(entry) => entry.properties.map(|p| p.len()),
                ListedName::Prefix(prefix) => panic!("{prefix}"),
            })
            .collect();
        assert_eq!(properties, if requested { [Some(1), Some(0)] } else { [None, None] });
    }
    cluster.stop().await;
}

#[tokio::test]
async fn upload_does_not_land_in_a_recreated_container() {
    let cluster = StoreFixture::start().await;
    let (client, acme, stones) = (&cluster.client, account("acme"), container("stones"));
    let name = object("cairn");
    client.create_container(&acme, &stones).await.unwrap();
    let (mut bytes, source) = tokio::io::duplex(1 << 20);
    let put = client.put_object(&acme, &stones, &name, Source::reader(source));
    let put = tokio::spawn(put.into_future());
    bytes.write_all(&test_data(300_000)).await.unwrap();
    wait_for("the first chunk", || cluster.chunk_file_count() > 0).await;
    client.delete_container(&acme, &stones).await.unwrap();
    client.create_container(&acme, &stones).await.unwrap();
    drop(bytes);
    let outcome = put.await.unwrap();
    assert!(matches!(outcome, Err(Error::Conflict(_))), "{outcome:?}");
    assert!(client.list_objects(&acme, &stones).await.unwrap().items.is_empty());
    wait_for("deletion of the rejected write's chunks", || cluster.chunk_file_count() == 0).await;
    cluster.stop().await;
}
