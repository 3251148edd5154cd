//! Renames and copies within the store.

use crate::cluster::{StoreFixture, account, container, object, stones, test_data, within};
use cairn_client::{Error, InContainer, ObjectName, Overwrite, UploadsQuery};
use futures::{FutureExt, TryStreamExt};
use std::time::Duration;

async fn names(container: &InContainer) -> Vec<String> {
    let entries = container.list_objects().entries();
    entries.map_ok(|entry| entry.name.to_string()).try_collect().await.unwrap()
}

async fn open_uploads(container: &InContainer) -> usize {
    let query = UploadsQuery { limit: 10, ..UploadsQuery::default() };
    container.list_uploads(query).await.unwrap().items.len()
}

async fn put_in_parts(container: &InContainer, name: &ObjectName, count: u32) {
    let id = container.create_upload(name).await.unwrap();
    let upload = container.show_upload(name, id).await.unwrap();
    let mut parts = Vec::new();
    for number in 1..=count {
        parts.push(container.put_part(&upload, number, test_data(1000)).await.unwrap());
    }
    container.complete_upload(name, id, &parts).await.unwrap();
}

#[tokio::test]
async fn a_rename_keeps_every_kind_of_object_within_and_between_containers() {
    let cluster = StoreFixture::start_packing().await;
    let stones = stones(&cluster.client);
    let (acme, other) = (account("acme"), container("boulders"));
    let boulders = cluster.client.container(&acme, &other);
    boulders.create_container().await.unwrap();
    stones.put_object(&object("packed"), "packed").await.unwrap();
    cluster.pack().await;
    for (name, size) in [("empty", 0), ("inline", 10), ("chunks", 300_000), ("appended", 5)] {
        let put = stones.put_object(&object(name), test_data(size));
        put.property("k", "v").delete_at(1 << 33).await.unwrap();
    }
    stones.append_object(&object("appended"), "more").await.unwrap();
    put_in_parts(&stones, &object("parts"), 2).await;

    let (all, between) = (names(&stones).await, object("between"));
    for name in all.iter().map(|name| object(name)) {
        let state = async |container: &InContainer| {
            let download = container.get_object(&name).await.unwrap();
            let (entry, description) = (&download.object().entry, &download.object().description);
            let metadata = (entry.etag(), entry.delete_at, description.clone());
            (metadata, download.bytes().await.unwrap())
        };
        let before = state(&stones).await;
        stones.rename_object(&name, &between).await.unwrap();
        stones.rename_object(&between, &name).to_container(&acme, &other).await.unwrap();
        assert!(state(&boulders).await == before, "{name}");
    }
    assert_eq!((names(&stones).await, names(&boulders).await), (Vec::new(), all));
    cluster.stop().await;
}

#[tokio::test]
async fn a_target_is_replaced_only_as_far_as_asked() {
    let cluster = StoreFixture::start().await;
    let stones = stones(&cluster.client);
    let [source, equal, other] = ["source", "equal", "other"].map(object);
    stones.put_object(&source, "data").await.unwrap();
    stones.put_object(&other, "else").await.unwrap();
    stones.copy_object(&source, &equal).await.unwrap();
    assert!(stones.copy_object(&source, &equal).is_done().await.unwrap());
    for (target, overwrite) in
        [(&source, Overwrite::Never), (&equal, Overwrite::Never), (&other, Overwrite::IfEqual)]
    {
        let rename = || stones.rename_object(&source, target).overwrite(overwrite);
        assert!(matches!(rename().check().await, Err(Error::AlreadyExists(_))), "{target}");
        assert!(matches!(rename().await, Err(Error::AlreadyExists(_))), "{target}");
    }
    stones.rename_object(&source, &source).overwrite(Overwrite::Always).await.unwrap();
    stones.rename_object(&source, &equal).overwrite(Overwrite::IfEqual).await.unwrap();
    stones.rename_object(&equal, &other).overwrite(Overwrite::Always).await.unwrap();
    assert_eq!(names(&stones).await, ["other"]);
    let missing = stones.rename_object(&source, &equal).await;
    assert!(matches!(missing, Err(Error::NoSuchObject(_))), "{missing:?}");
    cluster.stop().await;
}

#[tokio::test]
async fn of_concurrent_renames_one_wins() {
    let cluster = StoreFixture::start().await;
    let (stones, source) = (stones(&cluster.client), object("source"));
    for size in [10, 300_000] {
        stones.put_object(&source, test_data(size)).await.unwrap();
        let rename = |n| stones.rename_object(&source, &object(&format!("{size}-{n}")));
        let results = futures::future::join_all((0..6).map(|n| rename(n).into_future())).await;
        let lost = results.iter().filter(|result| matches!(result, Err(Error::NoSuchObject(_))));
        assert_eq!(lost.count(), 5, "{results:?}");
    }
    assert_eq!(names(&stones).await.len(), 2);
    cluster.stop().await;
}

#[tokio::test]
async fn a_dropped_rename_leaves_no_upload() {
    let cluster = StoreFixture::start().await;
    let (stones, source) = (stones(&cluster.client), object("source"));
    stones.create_container().await.unwrap();
    put_in_parts(&stones, &source, 2).await;
    let mut rename = stones.rename_object(&source, &object("target")).into_future();
    within("the upload's start", async {
        while open_uploads(&stones).await == 0 {
            assert!((&mut rename).now_or_never().is_none());
        }
    })
    .await;
    drop(rename);
    within("the upload's abort", async {
        while open_uploads(&stones).await > 0 {
            tokio::time::sleep(Duration::from_millis(10)).await;
        }
    })
    .await;
    assert_eq!(names(&stones).await, ["source"]);
    cluster.stop().await;
}
