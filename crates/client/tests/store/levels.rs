//! A cluster below the feature level that a call needs.

use crate::cluster::{StoreFixture, account, container, object, revisions, stones};
use cairn_client::{Condition, Error, Versioning, types::DocumentKind};

#[tokio::test]
async fn level_1_accepts_old_calls_and_rejects_new_ones_immediately() {
    let cluster = StoreFixture::start_at_level_1().await;
    let (client, acme, name, o) =
        (&cluster.client, account("acme"), container("stones"), object("o"));
    let stones = stones(client);
    let put = stones.put_object(&o, "one").mime_type("a/b;swift_bytes=1");
    let version = put.property("swift:expires", "0").await.unwrap().version;
    stones.link_object(&o).to(&acme, &name, &object("link")).await.unwrap();
    client.snapshot_container(&acme, &name, &acme, &container("snap")).await.unwrap();
    let before = (revisions(&stones).await, cluster.chunk_file_count());

    let assert_needs_level = |level: u32, error: Option<Error>| {
        // The error of a call that was retried until its deadline would begin with "gave up".
        let prefix = format!("the request needs feature level {level}");
        let is_right =
            matches!(&error, Some(Error::Unavailable(e)) if e.message.starts_with(&prefix));
        assert!(is_right, "{error:?}");
    };
    assert_needs_level(2, stones.put_object(&o, "two").condition(Condition::Present).await.err());
    assert_needs_level(2, stones.remove_object(&o).await.err());
    assert_needs_level(2, stones.remove_objects([(o.clone(), Default::default())]).await.err());
    assert_needs_level(2, stones.make_current(&o, version).await.err());
    assert_needs_level(2, stones.update_container().versioning(Versioning::Paused).await.err());
    assert_needs_level(3, stones.update_container().versioning(Versioning::Newest(2)).await.err());
    assert_needs_level(4, stones.lock_container(Default::default()).await.err());
    assert_needs_level(5, client.buckets().claim(&acme, &name, None).await.err());
    assert_needs_level(5, client.access_keys().drop_old_secret().await.err());
    let info = client.show_container(&acme, &name).await.unwrap();
    assert_needs_level(7, client.put_document(&info, DocumentKind::Cors, None).await.err());
    assert_needs_level(12, stones.change_policy(&o, "EC".parse().unwrap()).await.err());
    assert_eq!((revisions(&stones).await, cluster.chunk_file_count()), before);

    stones.delete_object(&o).await.unwrap();
    assert_eq!(client.flush_container(&acme, &name).fast(true).await.unwrap().versions, 1);
    cluster.stop().await;
}
