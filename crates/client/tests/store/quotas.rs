//! Quotas in properties, under concurrent writes.

use crate::cluster::{StoreFixture, account, container, object, test_data};
use cairn_client::{Client, ContainerName, Error, admin::Role};
use futures::future::join_all;

/// Stores 16 objects of `size` bytes concurrently, spread over the containers. Returns the objects that fit the quota.
async fn put_concurrently(
    client: &Client,
    containers: &[ContainerName],
    size: usize,
) -> Vec<(ContainerName, String)> {
    let put = async |(number, name): (usize, &ContainerName)| {
        let key = format!("{size}-{number}");
        match client.put_object(&account("acme"), name, &object(&key), test_data(size)).await {
            Ok(_) => Some((name.clone(), key)),
            Err(error @ Error::Exhausted(_))
                if matches!(error.cause(), Some(model::ErrorCause::QuotaExceeded(Some(_)))) =>
            {
                None
            }
            Err(error) => panic!("{error:?}"),
        }
    };
    join_all((0..16).zip(containers.iter().cycle()).map(put)).await.into_iter().flatten().collect()
}

#[tokio::test]
async fn container_quotas_are_exact_and_apply_to_every_caller() {
    let cluster = StoreFixture::start_packing().await;
    let (client, acme) = (&cluster.client, account("acme"));
    for (key, limit, size) in [("quota-bytes", "450000", 140_000), ("quota-count", "3", 10)] {
        let name = container(key);
        client.create_container(&acme, &name).property(key, limit).await.unwrap();
        let stored = put_concurrently(client, std::slice::from_ref(&name), size).await;
        assert_eq!(stored.len(), 3, "{key}");
        client.put_object(&acme, &name, &object(&stored[0].1), test_data(size)).await.unwrap();
    }
    cluster.stop().await;
}

#[tokio::test]
async fn the_quota_of_an_account_is_exact_across_partitions() {
    let cluster = StoreFixture::start_packing().await;
    let (daemon, acme) = (&cluster.client, account("acme"));
    daemon.create_account(&acme).property("quota-bytes", "450000").await.unwrap();
    let writer = cluster.create_user("walt", Role::Writer, "acme").await;
    let names: Vec<_> = (0..8).map(|n| container(&format!("c{n}"))).collect();
    daemon.create_containers(&acme, names.clone()).await.unwrap();

    let stored = put_concurrently(&writer, &names, 140_000).await;
    assert_eq!(stored.len(), 3);
    assert_eq!(put_concurrently(&daemon.within_quotas(), &names, 7_000).await.len(), 4);
    let (name, key) = (&stored[0].0, object(&stored[0].1));
    writer.put_object(&acme, name, &key, test_data(140_000)).await.unwrap();
    let rejected = [
        writer.link_object(&acme, name, &key).to(&acme, name, &object("link")).await.err(),
        writer.snapshot_container(&acme, name, &acme, &container("snapshot")).await.err(),
    ];
    assert!(
        rejected.iter().all(|error| matches!(error, Some(Error::Exhausted(_)))),
        "{rejected:?}"
    );

    // A deletion frees quota immediately, and an open multipart upload consumes it.
    writer.delete_object(&acme, name, &key).await.unwrap();
    let id = writer.create_upload(&acme, name, &key).await.unwrap();
    let upload = writer.list_parts(&acme, name, &key, id, 0, 0).await.unwrap().upload;
    writer.put_part(&acme, name, &upload, 1, test_data(140_000)).await.unwrap();
    assert_eq!(put_concurrently(&writer, &names, 7_001).await, []);
    daemon.put_object(&acme, name, &key, test_data(7_001)).await.unwrap();
    cluster.stop().await;
}
