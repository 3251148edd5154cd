//! Links: independent objects that share their source's data on disk.

use crate::cluster::{StoreFixture, account, container, object, read, test_data, wait_for};
use cairn_client::{
    Condition, Error, Properties, Version, Versioning,
    types::{ContentId, Precondition},
};

#[tokio::test]
async fn a_link_outlives_its_source() {
    let cluster = StoreFixture::start_without_grace().await;
    let (client, acme, stones) = (&cluster.client, account("acme"), container("stones"));
    let body = test_data(700_000);
    for policy in ["EC", "COPIES"] {
        let name = object(policy);
        client
            .put_object(&acme, &stones, &name, body.slice(..400_000))
            .policy(policy.parse().unwrap())
            .property("height", "2 m")
            .mime_type("text/plain")
            .md5(true)
            .await
            .unwrap();
        client.append_object(&acme, &stones, &name, body.slice(400_000..)).await.unwrap();
        let files = cluster.chunk_file_count();
        // Several accounts, so that the links land in different partitions.
        for n in 0..4 {
            let (other, boulders) = (account(&format!("other{n}")), container("boulders"));
            let link = client.link_object(&acme, &stones, &name).to(&other, &boulders, &name);
            let linked = link.await.unwrap();
            assert_eq!((linked.size, linked.dropped), (700_000, 0));
            let info = client.show_object(&other, &boulders, &name).await.unwrap();
            assert_eq!(info.properties["height"], "2 m");
            assert_eq!(info.entry.mime_type, "text/plain");
            assert_eq!(info.entry.content, linked.content);
            let (old, new) = (
                client.locate_object(&acme, &stones, &name).await.unwrap(),
                client.locate_object(&other, &boulders, &name).await.unwrap(),
            );
            for (old, new) in old.chunks.iter().zip(&new.chunks) {
                let volume =
                    |c: &cairn_client::admin::LocatedChunk| c.volume.as_ref().map(|v| v.id);
                assert_eq!(volume(old), volume(new));
                assert_ne!(old.name, new.name);
            }
        }
        assert_eq!(cluster.chunk_file_count(), 5 * files);
        client.delete_object(&acme, &stones, &name).await.unwrap();
        wait_for("deletion of the source's chunks", || cluster.chunk_file_count() == 4 * files)
            .await;
        for n in 0..4 {
            let (other, boulders) = (account(&format!("other{n}")), container("boulders"));
            assert!(read(client, &other, &boulders, &name).await.unwrap() == body, "{policy} {n}");
            client.delete_object(&other, &boulders, &name).await.unwrap();
        }
        wait_for("deletion of the links' chunks", || cluster.chunk_file_count() == 0).await;
    }
    cluster.stop().await;
}

#[tokio::test]
async fn link_and_source_are_independent() {
    let cluster = StoreFixture::start().await;
    let (client, acme, stones) = (&cluster.client, account("acme"), container("stones"));
    let (name, link) = (object("cairn"), object("link"));
    let body = test_data(600_000);
    client.put_object(&acme, &stones, &name, body.clone()).property("a", "1").await.unwrap();
    let replaced = Properties::from([("b".to_owned(), "2".to_owned())]);
    let id = ContentId([9; 16]);
    let link_again = || client.link_object(&acme, &stones, &name).to(&acme, &stones, &link);
    let linked = link_again().replace_properties(replaced.clone()).content(id).await.unwrap();
    assert_eq!(linked.content, id);
    let info = client.show_object(&acme, &stones, &link).await.unwrap();
    assert_eq!(info.properties, replaced);
    let duplicate = link_again().content(id).await;
    assert!(matches!(duplicate, Err(Error::Conflict(_))), "{duplicate:?}");
    let rejected = link_again().condition(Condition::Latest(Precondition::Absent)).await;
    assert!(matches!(rejected, Err(Error::Precondition(_))), "{rejected:?}");

    client.append_object(&acme, &stones, &link, "more").await.unwrap();
    client.truncate_object(&acme, &stones, &name, 10).await.unwrap();
    assert_eq!(read(client, &acme, &stones, &link).await.unwrap(), [&body[..], b"more"].concat());
    assert_eq!(read(client, &acme, &stones, &name).await.unwrap(), body.slice(..10));
    // A link to a link that has several extents.
    let third = object("third");
    client.link_object(&acme, &stones, &link).to(&acme, &stones, &third).await.unwrap();
    client.truncate_object(&acme, &stones, &third, 300_000).await.unwrap();
    assert!(read(client, &acme, &stones, &third).await.unwrap() == body.slice(..300_000));
    assert_eq!(client.show_object(&acme, &stones, &link).await.unwrap().entry.size, 600_004);
    let empty = object("empty");
    client.put_object(&acme, &stones, &empty, "").await.unwrap();
    client.link_object(&acme, &stones, &empty).to(&acme, &stones, &third).await.unwrap();
    assert!(read(client, &acme, &stones, &third).await.unwrap().is_empty());
    cluster.stop().await;
}

#[tokio::test]
async fn a_link_onto_itself_is_a_version_like_any_other() {
    let cluster = StoreFixture::start_without_grace().await;
    let (client, acme, stones) = (&cluster.client, account("acme"), container("stones"));
    let (name, body) = (object("cairn"), test_data(300_000));
    let put = client.put_object(&acme, &stones, &name, body.clone()).await.unwrap();
    let files = cluster.chunk_file_count();
    let link_onto_itself = || client.link_object(&acme, &stones, &name).to(&acme, &stones, &name);
    let linked = link_onto_itself().await.unwrap();
    assert!(linked.version > put.version && linked.content != put.content);
    wait_for("deletion of the previous version's chunks", || cluster.chunk_file_count() == files)
        .await;
    assert!(read(client, &acme, &stones, &name).await.unwrap() == body);

    client.update_container(&acme, &stones).versioning(Versioning::Unlimited).await.unwrap();
    link_onto_itself().await.unwrap();
    assert!(read(client, &acme, &stones, &name).await.unwrap() == body);
    let page = client.list_objects(&acme, &stones).versions(true).await.unwrap();
    assert_eq!(page.items.len(), 2);
    client.update_container(&acme, &stones).versioning(Versioning::Disabled).await.unwrap();
    let rejected = link_onto_itself().await;
    assert!(matches!(rejected, Err(Error::AlreadyExists(_))), "{rejected:?}");
    wait_for("deletion of the rejected link's chunks", || cluster.chunk_file_count() == 2 * files)
        .await;
    cluster.stop().await;
}

#[tokio::test]
async fn link_fails_for_a_missing_source_or_too_few_chunks() {
    let cluster = StoreFixture::start().await;
    let (client, acme, stones) = (&cluster.client, account("acme"), container("stones"));
    let (name, link) = (object("cairn"), object("link"));
    let link_from =
        |name| client.link_object(&acme, &stones, name).to(&acme, &container("new"), &link);
    let missing = link_from(&name).await;
    assert!(matches!(missing, Err(Error::NoSuchContainer(_))), "{missing:?}");
    client.create_container(&acme, &stones).versioning(Versioning::Unlimited).await.unwrap();
    let missing = link_from(&name).await;
    assert!(matches!(missing, Err(Error::NoSuchObject(_))), "{missing:?}");
    let put = client.put_object(&acme, &stones, &name, test_data(300_000)).await.unwrap();
    let files = cluster.chunk_file_count();
    let source = client.link_object(&acme, &stones, &name).version(Version(10));
    let unknown = source.to(&acme, &stones, &link).await;
    assert!(matches!(unknown, Err(Error::NoSuchObject(_))), "{unknown:?}");
    let without_autocreate = link_from(&name).autocreate(false).await;
    assert!(matches!(without_autocreate, Err(Error::NoSuchContainer(_))), "{without_autocreate:?}");
    assert_eq!(cluster.chunk_file_count(), files);
    let containers = client.list_containers(&acme).await.unwrap();
    assert_eq!(containers.items.len(), 1, "the failed links created no container");

    client.delete_object(&acme, &stones, &name).await.unwrap();
    let deleted = link_from(&name).await;
    assert!(matches!(deleted, Err(Error::NoSuchObject(_))), "{deleted:?}");
    let source = client.link_object(&acme, &stones, &name).version(put.version);
    let linked = source.to(&acme, &container("new"), &link).await.unwrap();
    assert_eq!(linked.source, put.version);

    cluster.pause_repairs().await;
    // With missing chunks, a link succeeds as long as a quorum remains.
    let located = client.locate_object(&acme, &container("new"), &link).await.unwrap();
    let last = located.chunks.last().unwrap();
    std::fs::remove_file(cluster.chunk_path(last.volume.as_ref().unwrap().id, &last.name)).unwrap();
    let again = || client.link_object(&acme, &container("new"), &link);
    let linked = again().to(&acme, &stones, &object("lesser")).await.unwrap();
    assert_eq!((linked.tolerance, linked.dropped), (1, 1));
    let other = &located.chunks[located.chunks.len() - 2];
    std::fs::remove_file(cluster.chunk_path(other.volume.as_ref().unwrap().id, &other.name))
        .unwrap();
    let rejected = again().to(&acme, &stones, &object("least")).await;
    assert!(matches!(rejected, Err(Error::BelowQuorum { .. })), "{rejected:?}");
    let least = client.show_object(&acme, &stones, &object("least")).await;
    assert!(matches!(least, Err(Error::NoSuchObject(_))), "{least:?}");
    cluster.stop().await;
}
