//! Objects that expire.

use crate::harness::{DaemonId, Scene, TestCluster, eventually, names};
use client::{Client, Error, ObjectEntry, Versioning};
use std::time::{Duration, SystemTime, UNIX_EPOCH};

const TIMEOUT: Duration = Duration::from_secs(60);

fn now() -> u64 {
    SystemTime::now().duration_since(UNIX_EPOCH).unwrap().as_secs()
}

/// The name of each version in a container, and whether it is a delete marker.
async fn versions(client: &Client, container: &str) -> Vec<(String, bool)> {
    let (account, container, _) = names(container, "o");
    let page = client.list_objects(&account, &container).versions(true).await.unwrap();
    let entry = |item| match item {
        client::ListedName::Entry(ObjectEntry { name, marker, .. }) => (name.to_string(), marker),
        other => panic!("{other:?}"),
    };
    page.items.into_iter().map(entry).collect()
}

#[test]
fn objects_expire_on_time_across_a_leader_change() {
    let scene = Scene::new();
    let mut cluster = TestCluster::start(&scene, 3, &[2]);
    let client = cluster.store.client(TIMEOUT);
    let (account, versioned, _) = names("kept", "o");
    let name = |object: &str| names("c", object).2;
    let container = names("c", "o").1;
    let policy = || "SINGLE".parse().unwrap();
    let put = |object: &str, delete_at: Option<u64>| {
        let put = client.put_object(&account, &container, &name(object), "bytes").policy(policy());
        scene.run(delete_at.into_iter().fold(put, |put, at| put.delete_at(at))).unwrap();
    };
    // The preparations must finish before this time, even if an election interrupts them.
    let soon = now() + 20;
    put("put off", Some(soon));
    let update = |object: &str| client.update_object(&account, &container, &name(object));
    scene.run(update("put off").delete_at(None).mime_type("text/plain").set("k", "v")).unwrap();
    put("soon", Some(soon));
    put("late", Some(now() + 100_000));
    put("never", None);
    put("brought forward", Some(now() + 100_000));
    put("kept", None);
    let show = |object: &str| {
        let lookup = client.show_object(&account, &container, &name(object));
        scene.run(lookup).map(|object| (object.entry.delete_at, object.entry.mime_type))
    };
    assert_eq!(show("soon").unwrap().0, Some(soon));
    assert_eq!(show("put off").unwrap(), (None, "text/plain".to_owned()));
    // A link has its own expiry, independent of its source.
    for (link, delete_at) in [("link", None), ("short link", Some(soon))] {
        let link = client.link_object(&account, &container, &name("soon")).to(
            &account,
            &container,
            &name(link),
        );
        scene.run(link.delete_at(delete_at).mime_type("text/html")).unwrap();
    }
    assert_eq!(show("link").unwrap(), (None, "text/html".to_owned()));
    // With versioning, expiry does not expose older versions.
    let unlimited = client.create_container(&account, &versioned).versioning(Versioning::Unlimited);
    scene.run(unlimited).unwrap();
    for delete_at in [None, Some(soon)] {
        let put = client.put_object(&account, &versioned, &name("o"), "bytes").policy(policy());
        scene.run(delete_at.into_iter().fold(put, |put, at| put.delete_at(at))).unwrap();
    }
    // Objects in a frozen container do not expire until it is thawed.
    let frozen = names("frozen", "o").1;
    let put = client.put_object(&account, &frozen, &name("o"), "bytes").policy(policy());
    scene.run(put.delete_at(soon)).unwrap();
    scene.run(client.freeze_container(&account, &frozen)).unwrap();

    cluster.kill(DaemonId::Meta(0));
    scene.run(update("brought forward").delete_at(Some(now()))).unwrap();
    let remaining = |container| scene.run(versions(&client, container));
    let unexpired =
        ["kept", "late", "link", "never", "put off"].map(|name| (name.to_owned(), false));
    eventually("the expired objects are deleted", TIMEOUT, || {
        let left = remaining("c");
        assert!(unexpired.iter().all(|entry| left.contains(entry)), "{left:?}");
        (left == unexpired).then_some(())
    });
    eventually("the newest version is gone", TIMEOUT, || {
        let left = remaining("kept");
        assert!(left.len() >= 2, "the older version is gone, or exposed: {left:?}");
        (left == [("o".to_owned(), true), ("o".to_owned(), false)]).then_some(())
    });
    for container in ["c", "kept"] {
        let expired_name = ["soon", "o"][usize::from(container == "kept")];
        let container = names(container, "o").1;
        let result = scene.run(async {
            client.get_object(&account, &container, &name(expired_name)).await.map(drop)
        });
        assert!(matches!(result, Err(Error::NoSuchObject(_))), "{result:?}");
    }
    let container_info = scene.run(client.show_container(&account, &container)).unwrap();
    assert_eq!((container_info.objects, container_info.bytes), (5, 25));
    assert_eq!(remaining("frozen"), [("o".to_owned(), false)]);
    scene.run(client.thaw_container(&account, &frozen)).unwrap();
    eventually("the object expires after the thaw", TIMEOUT, || {
        remaining("frozen").is_empty().then_some(())
    });
}
