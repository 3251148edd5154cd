//! Accounts and containers.

use crate::cluster::{StoreFixture, account, container, object};
use cairn_client::{Error, Versioning, types::ContainerId};

#[tokio::test]
async fn many_containers_are_created_by_one_call() {
    let cluster = StoreFixture::start().await;
    let (client, acme) = (&cluster.client, account("acme"));
    let names = |range: std::ops::Range<u32>| range.map(|n| container(&format!("c{n:02}")));
    assert!(client.create_container(&acme, &container("c03")).await.unwrap());

    let created = client
        .create_containers(&acme, names(0..40))
        .versioning(Versioning::Unlimited)
        .property("made", "together")
        .await
        .unwrap();
    let expected: Vec<_> = names(0..40).map(|name| (name, true)).collect();
    let as_new = |(name, _): &(_, bool)| (cairn_client::ContainerName::clone(name), true);
    assert_eq!(created.iter().map(as_new).collect::<Vec<_>>(), expected, "in input order");
    let existing: Vec<_> =
        created.iter().filter(|(_, new)| !new).map(|(name, _)| name.as_str()).collect();
    assert_eq!(existing, ["c03"]);
    let info = client.show_container(&acme, &container("c39")).await.unwrap();
    assert_eq!(info.properties["made"], "together");
    assert_eq!(info.versioning, Versioning::Unlimited);
    assert_eq!(client.show_account(&acme).await.unwrap().containers, 40);
    cluster.stop().await;
}

#[tokio::test]
async fn a_container_is_found_by_its_id() {
    let cluster = StoreFixture::start().await;
    let (client, acme, stones) = (&cluster.client, account("acme"), container("stones"));
    let id = ContainerId::of(&acme, &stones);
    let error = client.resolve_container(&id).await.unwrap_err();
    assert!(matches!(error, Error::NoSuchContainer(_)), "{error:?}");
    client.create_container(&acme, &stones).await.unwrap();
    assert_eq!(client.resolve_container(&id).await.unwrap(), (acme.clone(), stones.clone()));

    // The names are cached, so the deletion is noticed only when they are used.
    client.delete_container(&acme, &stones).await.unwrap();
    let (a, c) = client.resolve_container(&id).await.unwrap();
    let error = client.show_object(&a, &c, &object("cairn")).await.unwrap_err();
    assert!(matches!(error, Error::NoSuchContainer(_)), "{error:?}");
    cluster.stop().await;
}
