//! Null versions, current versions and conditions, under the rules of S3 and of Swift.

use crate::cluster::{StoreFixture, account, container, object, revisions, stones, tomorrow};
use cairn_client::{
    Condition, Error, ErrorKind, Versioning, Which,
    types::{Precondition, Rules, VersionId},
};

#[tokio::test]
async fn each_protocol_has_its_rules() {
    let cluster = StoreFixture::start().await;
    let [s3, swift] = [Rules::S3, Rules::Swift]
        .map(|r| stones(&cluster.client.with_rules(r).traced("t".parse().unwrap())));
    let o = object("o");
    let read = async |which| s3.get_object(&o).which(which).await?.bytes().await;
    assert_eq!(s3.put_object(&o, "one").await.unwrap().id, None);
    s3.update_container().versioning(Versioning::Unlimited).await.unwrap();
    let two = s3.put_object(&o, "two").await.unwrap();
    let three = s3.put_object(&o, "three").await.unwrap().version;
    assert_eq!(two.id, Some(VersionId::Number(two.version)));
    assert_eq!(read(Which::Null).await.unwrap(), "one");

    let expiry = tomorrow();
    let make = swift.make_current(&o, two.version).until(expiry);
    let changed = make.condition(Condition::Version(three)).await.unwrap();
    assert_eq!((changed.id, changed.etag, changed.size), (two.id, Some(two.etag()), 3));
    assert_eq!(read(Which::Current).await.unwrap(), "two");
    let listed: Vec<_> = revisions(&s3).await.iter().map(|e| (e.latest, e.current_until)).collect();
    assert_eq!(listed, [(false, None), (true, Some(expiry)), (false, None)]);

    s3.update_container().versioning(Versioning::Paused).await.unwrap();
    assert_eq!(s3.show_container().await.unwrap().versioning, Versioning::Paused);
    assert_eq!(s3.put_object(&o, "four").await.unwrap().id, Some(VersionId::Null));
    let marker = s3.remove_object(&o).await.unwrap().marker.unwrap();
    assert_eq!(marker.id, Some(VersionId::Null));
    assert!(matches!(s3.show_object(&o).await, Err(Error::NoSuchObject(_))));
    assert_eq!(s3.show_object(&o).markers(true).await.unwrap().entry.version, marker.version);
    let removal = s3.remove_object(&o).which(Which::Null).await.unwrap();
    assert_eq!(removal.current.unwrap().version, three);
    assert_eq!(swift.remove_object(&o).version(three).await.unwrap().current, None);
    assert!(matches!(read(Which::Current).await, Err(Error::NoSuchObject(_))));
    assert_eq!(read(Which::Number(two.version)).await.unwrap(), "two");

    assert!(matches!(swift.delete_object(&o).await, Err(Error::Invalid(_))));
    assert!(matches!(swift.append_object(&o, "x").await, Err(Error::Invalid(_))));
    assert!(matches!(
        swift.update_object(&o).delete_at(Some(expiry)).await,
        Err(Error::Invalid(_))
    ));
    cluster.stop().await;
}

#[tokio::test]
async fn a_condition_that_does_not_hold_changes_nothing() {
    let cluster = StoreFixture::start().await;
    let (stones, o, absent) = (stones(&cluster.client), object("o"), object("none"));
    let stored = stones.put_object(&o, "one").condition(Condition::Absent).await.unwrap();
    let before = (revisions(&stones).await, cluster.chunk_file_count());
    let put = || stones.put_object(&o, "other").condition(Condition::Present);
    let link = |to| stones.link_object(&o).to(&account("acme"), &container("stones"), to);
    let false_condition = || Condition::Size(4);
    for error in [
        put().condition(false_condition()).await.unwrap_err(),
        put().condition(Condition::Latest(Precondition::Absent)).await.unwrap_err(),
        link(&o).condition(false_condition()).await.unwrap_err(),
        stones.remove_object(&o).condition(false_condition()).await.unwrap_err(),
        stones
            .set_object_metadata(&o, Default::default())
            .condition(false_condition())
            .await
            .unwrap_err(),
    ] {
        assert_eq!(error.kind(), ErrorKind::Precondition, "{error}");
    }
    let missing = link(&absent).condition(Condition::Present).await;
    assert!(matches!(missing, Err(Error::NoSuchObject(_))), "{missing:?}");
    let many = (0..16).fold(put(), |put, _| put.condition(Condition::Present));
    assert!(matches!(many.await, Err(Error::Invalid(_))));
    assert!(matches!(
        stones.append_object(&o, "x").condition(false_condition()).await,
        Err(Error::Invalid(_))
    ));
    assert_eq!((revisions(&stones).await, cluster.chunk_file_count()), before);
    put().condition(Condition::Etag(stored.etag())).await.unwrap();
    cluster.stop().await;
}

#[tokio::test]
async fn bulk_removal_keeps_order_and_markers_block_container_deletion() {
    let cluster = StoreFixture::start().await;
    let (native, s3) = (stones(&cluster.client), stones(&cluster.client.with_rules(Rules::S3)));
    s3.create_container().versioning(Versioning::Unlimited).await.unwrap();
    let version = s3.put_object(&object("o"), "").await.unwrap().version;
    let missing = |n| (object(&format!("m{n}")), Which::Current);
    let targets = (0..1000).map(missing).chain([(object("o"), Which::Number(version))]);
    let outcomes = s3.remove_objects(targets).await.unwrap();
    assert_eq!(outcomes.into_iter().position(|removal| removal.unwrap().found), Some(1000));
    assert_eq!(revisions(&s3).await, []);

    let marked = s3.remove_objects([missing(0)]).mark_missing().await.unwrap().remove(0).unwrap();
    assert!(!marked.found && marked.marker.is_some(), "{marked:?}");
    assert!(matches!(s3.delete_container().await, Err(Error::Conflict(_))));
    native.delete_container().await.unwrap();
    s3.create_container().await.unwrap();
    s3.delete_container().await.unwrap();
    cluster.stop().await;
}

#[tokio::test]
async fn other_calls_respect_the_current_version_and_the_versioning() {
    let cluster = StoreFixture::start().await;
    let (client, acme, name, o) =
        (&cluster.client, account("acme"), container("stones"), object("o"));
    let stones = stones(client);
    stones.create_container().versioning(Versioning::Newest(3)).await.unwrap();
    for text in ["1", "22", "333", "4444"] {
        stones.put_object(&o, text).await.unwrap();
    }
    let sizes = async || revisions(&stones).await.iter().map(|e| e.size).collect::<Vec<_>>();
    assert_eq!(sizes().await, [4, 3, 2]);
    for (versioning, purged) in [(Versioning::Paused, 0), (Versioning::Newest(2), 1)] {
        stones.update_container().versioning(versioning).await.unwrap();
        assert_eq!(client.purge_container(&acme, &name).await.unwrap().versions, purged);
    }
    stones.make_current(&o, revisions(&stones).await[1].version).await.unwrap();
    stones.truncate_object(&o, 1).await.unwrap();
    stones.append_object(&o, "x").await.unwrap();
    stones.touch_object(&o).await.unwrap();
    assert_eq!(stones.get_object(&o).await.unwrap().bytes().await.unwrap(), "3x");
    let flushed = client.with_rules(Rules::Swift).flush_container(&acme, &name).await.unwrap();
    assert_eq!((flushed.versions, sizes().await), (1, vec![0, 4, 2]));
    cluster.stop().await;
}
