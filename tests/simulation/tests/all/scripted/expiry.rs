//! The expiry of objects.

use super::steps::{container, data_leader, keep_one_copy, name, names, wait_for};
use client::{Error, InContainer, Versioning};
use futures::future::join_all;
use simulation::script::Setup;

/// The name of each version in a container, and whether it is a delete marker.
async fn versions(container: &InContainer) -> Vec<(String, bool)> {
    let page = container.list_objects().versions(true).await.unwrap();
    let entries = page.items.into_iter().filter_map(|item| item.entry());
    entries.map(|entry| (entry.name.to_string(), entry.marker)).collect()
}

async fn put_expiring(container: &InContainer, object: &str, delete_at: Option<u64>) {
    let put = container.put_object(&name(object), "bytes");
    delete_at.into_iter().fold(put, |put, at| put.delete_at(at)).await.unwrap();
}

async fn expiry_and_type(container: &InContainer, object: &str) -> (Option<u64>, String) {
    let entry = container.show_object(&name(object)).await.unwrap().entry;
    (entry.delete_at, entry.mime_type)
}

#[test]
fn objects_expire_on_time_across_a_leader_change() {
    Setup { metas: 3, volumes: &[1], configure: keep_one_copy }.play(|cluster| async move {
        let client = &cluster.client;
        let [plain, versioned, frozen] =
            ["plain", "versioned", "frozen"].map(|it| container(client, it));
        let ((account, plain_name), (_, frozen_name)) = (names("plain"), names("frozen"));
        versioned.create_container().versioning(Versioning::Unlimited).await.unwrap();
        let (soon, late) = (cluster.now() + 8, cluster.now() + 100_000);
        join_all([
            put_expiring(&plain, "put off", Some(soon)),
            put_expiring(&plain, "soon", Some(soon)),
            put_expiring(&plain, "late", Some(late)),
            put_expiring(&plain, "never", None),
            put_expiring(&plain, "brought forward", Some(late)),
            put_expiring(&versioned, "o", None),
            put_expiring(&frozen, "o", Some(soon)),
        ])
        .await;
        put_expiring(&versioned, "o", Some(soon)).await;
        client.freeze_container(&account, &frozen_name).await.unwrap();
        let update = plain.update_object(&name("put off"));
        update.delete_at(None).mime_type("text/plain").set("k", "v").await.unwrap();
        assert_eq!(expiry_and_type(&plain, "soon").await.0, Some(soon));
        assert_eq!(expiry_and_type(&plain, "put off").await, (None, "text/plain".to_owned()));
        // A link has its own expiry, independent of its source.
        for (link, delete_at) in [("link", None), ("short link", Some(soon))] {
            let link = plain.link_object(&name("soon")).to(&account, &plain_name, &name(link));
            link.delete_at(delete_at).mime_type("text/html").await.unwrap();
        }
        assert_eq!(expiry_and_type(&plain, "link").await, (None, "text/html".to_owned()));

        cluster.stop(&data_leader(&cluster).await).await;
        assert!(cluster.now() < soon, "the first leader was to expire nothing");
        let update = plain.update_object(&name("brought forward"));
        update.delete_at(Some(cluster.now())).await.unwrap();
        let unexpired = ["late", "link", "never", "put off"].map(|it| (it.to_owned(), false));
        let has_only_unexpired = |left: &Vec<(String, bool)>| *left == unexpired;
        wait_for("the expiry", async || versions(&plain).await, has_only_unexpired).await;
        assert!(cluster.now() >= soon, "objects have expired early");
        // With versioning, expiry does not expose older versions.
        let hidden = [("o".to_owned(), true), ("o".to_owned(), false)];
        let is_hidden = |left: &Vec<(String, bool)>| {
            assert_eq!(left.len(), 2, "the older version is gone, or exposed: {left:?}");
            *left == hidden
        };
        wait_for("a delete marker", async || versions(&versioned).await, is_hidden).await;
        for (container, object) in [(&plain, "soon"), (&versioned, "o")] {
            let result = container.get_object(&name(object)).await;
            assert!(matches!(result, Err(Error::NoSuchObject(_))), "{result:?}");
        }
        let counted = plain.show_container().await.unwrap();
        assert_eq!((counted.objects, counted.bytes), (4, 20));

        // Objects in a frozen container do not expire until it is thawed.
        assert_eq!(versions(&frozen).await, [("o".to_owned(), false)]);
        client.thaw_container(&account, &frozen_name).await.unwrap();
        wait_for("the expiry after the thaw", async || versions(&frozen).await, Vec::is_empty)
            .await;
    });
}
