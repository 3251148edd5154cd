//! What the README promises beyond `object_store`'s own tests.

use crate::server::{ACCOUNT, Server, large_data};
use cairn_client::{UploadsQuery, Versioning};
use cairn_object_store::CairnStore;
use futures::{StreamExt, TryStreamExt, stream};
use object_store::{
    Attribute, Attributes, Error, GetOptions, ObjectStore, ObjectStoreExt, PutMode, PutPayload,
    UpdateVersion, multipart::MultipartStore, path::Path,
};

#[tokio::test(flavor = "multi_thread")]
async fn a_copy_moves_no_data_and_a_rename_onto_itself_keeps_the_object() {
    let server = Server::start();
    let path = Path::from("a");
    server.bucket("tables").await.put(&path, large_data().into()).await.unwrap();
    let client = server.client();
    let store = CairnStore::new(&client, ACCOUNT, "tables").unwrap();
    store.copy(&path, &"b".into()).await.unwrap();
    assert_eq!(client.counters().bytes_read(), 0);

    store.rename(&path, &path).await.unwrap();
    for target in ["a", "b"] {
        let error = store.rename_if_not_exists(&path, &target.into()).await.unwrap_err();
        assert!(matches!(error, Error::AlreadyExists { .. }), "{error}");
    }
    assert!(store.get(&path).await.unwrap().bytes().await.unwrap() == large_data());
}

#[tokio::test(flavor = "multi_thread")]
async fn one_of_several_renames_of_an_object_succeeds() {
    let server = Server::start();
    let store = server.bucket("tables").await;
    let from = Path::from("from");
    store.put(&from, large_data().into()).await.unwrap();
    let targets = ["a", "b", "c", "d"].map(Path::from);
    let results = futures::future::join_all(targets.iter().map(|to| store.rename(&from, to))).await;
    let is_too_late = |result: &&Result<(), Error>| matches!(result, Err(Error::NotFound { .. }));
    assert_eq!(results.iter().filter(is_too_late).count(), 3, "{results:?}");
    let objects = store.list_with_delimiter(None).await.unwrap().objects;
    assert_eq!(objects.len(), 1);
    assert!(store.get(&objects[0].location).await.unwrap().bytes().await.unwrap() == large_data());
}

#[tokio::test(flavor = "multi_thread")]
async fn an_update_checks_the_version_and_needs_a_condition() {
    let server = Server::start();
    let store = server.bucket_with("tables", Versioning::Unlimited).await;
    let path = Path::from("a");
    let first = store.put(&path, "same".into()).await.unwrap();
    let second = store.put(&path, "same".into()).await.unwrap();
    let update = |expected| store.put_opts(&path, "new".into(), PutMode::Update(expected).into());
    assert!(matches!(update(first.into()).await, Err(Error::Precondition { .. })));
    for version in [None, Some("null".to_owned()), Some("7".to_owned())] {
        let outcome = update(UpdateVersion { e_tag: None, version }).await;
        assert!(matches!(outcome, Err(Error::Generic { .. })), "{outcome:?}");
    }
    let third = update(UpdateVersion { e_tag: None, version: second.version }).await.unwrap();
    let bare = third.e_tag.unwrap().replace('"', "");
    store.get_opts(&path, GetOptions::new().with_if_match(Some(bare))).await.unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn ranges_are_clipped_or_rejected() {
    let server = Server::start();
    let store = server.bucket("tables").await;
    let path = Path::from("a");
    let payload = PutPayload::from_iter([bytes::Bytes::from("sto"), bytes::Bytes::from("nes")]);
    store.put(&path, payload).await.unwrap();
    assert_eq!(store.get_ranges(&path, &[4..99, 6..6, 0..1]).await.unwrap(), ["es", "", "s"]);
    store.get_ranges(&path, &[0..1, 7..9]).await.unwrap_err();
    store.get_range(&path, 0..0).await.unwrap_err();
}

#[tokio::test(flavor = "multi_thread")]
async fn attributes_that_cannot_be_stored_are_rejected() {
    let server = Server::start();
    let store = server.bucket("tables").await;
    let path = Path::from("a");
    for pair in [
        (Attribute::Metadata("swift:slo".into()), "x".to_owned()),
        (Attribute::Metadata("long".into()), "x".repeat(2048)),
        (Attribute::CacheControl, "a\r\nb".to_owned()),
        (Attribute::ContentType, "a/b;swift_bytes=9".to_owned()),
        (Attribute::StorageClass, "MISSING".to_owned()),
    ] {
        let options = Attributes::from_iter([pair.clone()]).into();
        let outcome = store.put_opts(&path, "a".into(), options).await;
        assert!(matches!(outcome, Err(Error::Generic { .. })), "{pair:?}: {outcome:?}");
    }
    assert!(matches!(store.head(&path).await, Err(Error::NotFound { .. })));
}

#[tokio::test(flavor = "multi_thread")]
async fn an_upload_with_a_missing_part_is_not_completed() {
    let server = Server::start();
    let store = server.bucket("tables").await;
    let path = Path::from("a");
    let mut upload = store.put_multipart(&path).await.unwrap();
    drop(upload.put_part("dropped".into()));
    upload.put_part("stored".into()).await.unwrap();
    upload.complete().await.unwrap_err();
    upload.abort().await.unwrap();

    let id = store.create_multipart(&path).await.unwrap();
    let replaced = store.put_part(&path, &id, 0, "old".into()).await.unwrap();
    store.put_part(&path, &id, 0, "new".into()).await.unwrap();
    store.put_part(&path, &id, 10_000, "beyond".into()).await.unwrap_err();
    store.complete_multipart(&path, &id, vec![replaced]).await.unwrap_err();
    store.abort_multipart(&path, &id).await.unwrap();

    let (account, bucket) = (ACCOUNT.parse().unwrap(), "tables".parse().unwrap());
    let query = UploadsQuery { limit: 10, ..UploadsQuery::default() };
    let open = server.client().list_uploads(&account, &bucket, query).await.unwrap();
    assert!(open.items.is_empty());
    assert!(matches!(store.head(&path).await, Err(Error::NotFound { .. })));
}

#[tokio::test(flavor = "multi_thread")]
async fn listings_and_deletes_span_several_requests() {
    let server = Server::start();
    let store = server.bucket("tables").await;
    let paths: Vec<_> = (0..1100).map(|number| Path::from(format!("a/{number:04}"))).collect();
    let puts = stream::iter(&paths).map(|path| store.put(path, "x".into()));
    puts.buffer_unordered(32).try_collect::<Vec<_>>().await.unwrap();
    assert_eq!(store.list_with_delimiter(Some(&"a".into())).await.unwrap().objects.len(), 1100);

    // The empty path is no object's name.
    let listed = store.list(None).map_ok(|meta| meta.location);
    let input = stream::iter([Ok(Path::default())]).chain(listed).boxed();
    let mut deleted = store.delete_stream(input);
    deleted.try_next().await.unwrap_err();
    assert_eq!(deleted.try_collect::<Vec<_>>().await.unwrap(), paths);
    assert!(store.list(None).next().await.is_none());
}

#[tokio::test(flavor = "multi_thread")]
async fn folder_markers_and_manifests_are_not_taken_for_data() {
    let server = Server::start();
    let store = server.bucket("tables").await;
    let tables = server.client().container(&ACCOUNT.parse().unwrap(), &"tables".parse().unwrap());
    tables.put_object(&"folder/".parse().unwrap(), "").await.unwrap();
    assert!(store.list(None).next().await.is_none());
    assert_eq!(
        store.list_with_delimiter(None).await.unwrap().common_prefixes,
        [Path::from("folder")]
    );

    tables.put_object(&"/rooted".parse().unwrap(), "a").await.unwrap();
    store.list(None).try_next().await.unwrap_err();

    let put = tables.put_object(&"manifest".parse().unwrap(), "");
    put.property("swift:x-object-manifest", "tables/segments").await.unwrap();
    assert!(matches!(store.get(&"manifest".into()).await, Err(Error::NotSupported { .. })));
}
