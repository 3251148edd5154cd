//! Appends and content IDs.

use crate::cluster::{StoreFixture, account, container, object, read, test_data, wait_for};
use cairn_client::{
    Condition, Error, Version, Versioning,
    types::{ContentId, Precondition},
};

#[tokio::test]
async fn append_extends_an_object() {
    let cluster = StoreFixture::start().await;
    let (client, acme, stones) = (&cluster.client, account("acme"), container("stones"));
    let body = test_data(700_000);
    for policy in ["EC", "COPIES"] {
        let name = object(policy);
        let first = client
            .append_object(&acme, &stones, &name, body.slice(..300_000))
            .policy(policy.parse().unwrap())
            .property("height", "2 m")
            .mime_type("text/plain")
            .await
            .unwrap();
        assert_eq!((first.size, first.total), (300_000, 300_000), "the append creates the object");
        let info = client.show_object(&acme, &stones, &name).await.unwrap();
        assert_eq!(info.entry.hash, Some(first.hash));

        // The object keeps its policy, whatever is requested.
        let second = client
            .append_object(&acme, &stones, &name, body.slice(300_000..))
            .policy("TINY".parse().unwrap())
            .property("width", "1 m")
            .mime_type("text/html")
            .await
            .unwrap();
        assert_eq!((second.size, second.total), (400_000, 700_000));
        assert_eq!((second.version, second.content), (first.version, first.content));
        assert_eq!(second.policy.as_str(), policy);
        let info = client.show_object(&acme, &stones, &name).await.unwrap();
        assert_eq!((info.entry.size, info.entry.hash), (700_000, None));
        assert_eq!(info.entry.mime_type, "text/plain");
        assert_eq!(info.properties.len(), 2);
        assert_eq!(read(client, &acme, &stones, &name).await.unwrap(), body);
        let range = client.get_object(&acme, &stones, &name).range((299_990, 300_009));
        let bytes = range.await.unwrap().bytes().await.unwrap();
        assert_eq!(bytes, body.slice(299_990..300_010));
    }
    let info = client.show_container(&acme, &stones).await.unwrap();
    assert_eq!((info.objects, info.bytes), (2, 1_400_000));
    cluster.stop().await;
}

#[tokio::test]
async fn append_handles_empty_data_and_empty_or_deleted_objects() {
    let cluster = StoreFixture::start().await;
    let (client, acme, stones) = (&cluster.client, account("acme"), container("stones"));
    let name = object("cairn");
    let put = client.put_object(&acme, &stones, &name, "").await.unwrap();
    let empty_append = client.append_object(&acme, &stones, &name, "").await.unwrap();
    assert_eq!((empty_append.version, empty_append.total), (put.version, 0));
    let first_append = client.append_object(&acme, &stones, &name, "some").await.unwrap();
    assert_eq!((first_append.version, first_append.content), (put.version, put.content));
    let info = client.show_object(&acme, &stones, &name).await.unwrap();
    assert_eq!(
        info.entry.hash,
        Some(first_append.hash),
        "the hash is known after an append to an empty object"
    );
    let second_empty_append = client.append_object(&acme, &stones, &name, "").await.unwrap();
    assert_eq!(second_empty_append.total, 4);

    let wrong = Precondition::Version(Version(10));
    let rejected =
        client.append_object(&acme, &stones, &name, "x").condition(Condition::Latest(wrong)).await;
    assert!(matches!(rejected, Err(Error::Precondition(_))), "{rejected:?}");
    assert_eq!(read(client, &acme, &stones, &name).await.unwrap(), "some");

    client.update_container(&acme, &stones).versioning(Versioning::Unlimited).await.unwrap();
    client.delete_object(&acme, &stones, &name).await.unwrap();
    let recreated = client.append_object(&acme, &stones, &name, "anew").await.unwrap();
    assert!(recreated.version > put.version && recreated.content != put.content);
    assert_eq!(read(client, &acme, &stones, &name).await.unwrap(), "anew");
    let old = client.get_object(&acme, &stones, &name).version(put.version).await.unwrap();
    assert_eq!(old.bytes().await.unwrap(), "some");
    cluster.stop().await;
}

#[tokio::test]
async fn content_ids_are_unique_within_a_container() {
    let cluster = StoreFixture::start().await;
    let (client, acme, stones) = (&cluster.client, account("acme"), container("stones"));
    let (id, name) = (ContentId([7; 16]), object("cairn"));
    let put =
        |name| client.put_object(&acme, &stones, &object(name), test_data(300_000)).content(id);
    let stored = put("cairn").await.unwrap();
    assert_eq!(stored.content, id);
    let resolved = client.resolve_content(&acme, &stones, &id).await.unwrap();
    assert_eq!(resolved, (name.clone(), stored.version));
    let files = cluster.chunk_file_count();

    for other in ["other", "cairn"] {
        let duplicate = put(other).await;
        assert!(matches!(duplicate, Err(Error::Conflict(_))), "{duplicate:?}");
    }
    wait_for("deletion of the rejected write's chunks", || cluster.chunk_file_count() == files)
        .await;
    let info = client.show_object(&acme, &stones, &name).await.unwrap();
    assert_eq!(info.entry.version, stored.version, "unchanged");
    let missing = client.show_object(&acme, &stones, &object("other")).await;
    assert!(matches!(missing, Err(Error::NoSuchObject(_))), "{missing:?}");
    // The ID can be reused in another container.
    let elsewhere = container("elsewhere");
    client.put_object(&acme, &elsewhere, &name, "bytes").content(id).await.unwrap();

    let unknown = client.resolve_content(&acme, &stones, &ContentId([8; 16])).await;
    assert!(matches!(unknown, Err(Error::NoSuchObject(_))), "{unknown:?}");
    client.delete_object(&acme, &stones, &name).await.unwrap();
    let after_delete = client.resolve_content(&acme, &stones, &id).await;
    assert!(matches!(after_delete, Err(Error::NoSuchObject(_))), "{after_delete:?}");
    put("again").await.unwrap();
    cluster.stop().await;
}

#[tokio::test]
async fn policy_redirects_small_objects_to_another_policy() {
    let cluster = StoreFixture::start().await;
    let (client, acme, stones) = (&cluster.client, account("acme"), container("stones"));
    for (length, expected) in [(0, "COPIES"), (100 << 10, "COPIES"), ((100 << 10) + 1, "BY_SIZE")] {
        // The size is unknown until the source is read.
        let source = cairn_client::Source::reader(std::io::Cursor::new(test_data(length)));
        let put = client.put_object(&acme, &stones, &object("o"), source);
        let stored = put.policy("BY_SIZE".parse().unwrap()).await.unwrap();
        assert_eq!(stored.policy.as_str(), expected, "{length} bytes");
        assert_eq!(read(client, &acme, &stones, &object("o")).await.unwrap(), test_data(length));
    }
    cluster.stop().await;
}
