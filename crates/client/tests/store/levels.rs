//! A store below the feature level that a call needs.

use crate::cluster::{Cluster, account, container, object, revisions, stones};
use cairn_client::{Condition, DocumentKind, Error, Versioning};

#[tokio::test]
async fn an_unraised_store_takes_old_calls_and_refuses_new_ones_at_once() {
    let cluster = Cluster::start_unraised().await;
    let (client, acme, name, o) =
        (&cluster.client, account("acme"), container("stones"), object("o"));
    let stones = stones(client);
    let put = stones.put_object(&o, "one").mime_type("a/b;swift_bytes=1");
    let version = put.property("swift:expires", "0").await.unwrap().version;
    stones.link_object(&o).to(&acme, &name, &object("link")).await.unwrap();
    client.snapshot_container(&acme, &name, &acme, &container("snap")).await.unwrap();
    let before = (revisions(&stones).await, cluster.files());

    let refused = |level: u32, error: Option<Error>| {
        // The error of a call that was repeated until its deadline begins with "given up".
        let words = format!("the request needs feature level {level}");
        let is_right =
            matches!(&error, Some(Error::Unavailable(e)) if e.message.starts_with(&words));
        assert!(is_right, "{error:?}");
    };
    refused(2, stones.put_object(&o, "two").condition(Condition::Present).await.err());
    refused(2, stones.remove_object(&o).await.err());
    refused(2, stones.remove_objects([(o.clone(), Default::default())]).await.err());
    refused(2, stones.make_current(&o, version).await.err());
    refused(2, stones.update_container().versioning(Versioning::Paused).await.err());
    refused(3, stones.update_container().versioning(Versioning::Newest(2)).await.err());
    refused(4, stones.lock_container(Default::default()).await.err());
    refused(5, client.buckets().claim(&acme, &name, None).await.err());
    refused(5, client.access_keys().drop_old_secret().await.err());
    let shown = client.show_container(&acme, &name).await.unwrap();
    refused(7, client.put_document(&shown, DocumentKind::Cors, None).await.err());
    assert_eq!((revisions(&stones).await, cluster.files()), before);

    stones.delete_object(&o).await.unwrap();
    assert_eq!(client.flush_container(&acme, &name).fast(true).await.unwrap().versions, 1);
    cluster.stop().await;
}
