//! Lost volumes, wrong credentials, missing buckets and unreachable chunk servers.

use crate::server::{ACCOUNT, Server, large_data};
use cairn_client::{
    Client, UserKey,
    types::{BoxIo, Connect, TcpConnector},
};
use cairn_object_store::CairnStore;
use futures::{
    TryStreamExt,
    future::{BoxFuture, ready},
};
use object_store::{Error, ObjectStore, ObjectStoreExt, path::Path};
use std::{
    error::Error as _,
    fs, io,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};

/// The error of each kind of call.
pub async fn errors_of_all_calls(store: &CairnStore) -> Vec<Error> {
    let (path, other) = (Path::from("a"), Path::from("b"));
    vec![
        store.put(&path, "small".into()).await.unwrap_err(),
        store.put(&path, large_data().into()).await.unwrap_err(),
        store.put_multipart(&path).await.unwrap_err(),
        store.get(&path).await.unwrap_err(),
        store.head(&path).await.unwrap_err(),
        store.list(None).try_next().await.unwrap_err(),
        store.list_with_delimiter(None).await.unwrap_err(),
        store.copy(&path, &other).await.unwrap_err(),
        store.delete(&path).await.unwrap_err(),
    ]
}

#[tokio::test(flavor = "multi_thread")]
async fn ranges_are_read_with_two_volumes_gone() {
    let server = Server::start();
    let store = server.bucket("tables").await;
    let data = large_data();
    store.put(&"whole".into(), data.clone().into()).await.unwrap();
    let mut upload = store.put_multipart(&"parts".into()).await.unwrap();
    upload.put_part(data.slice(..1_000_000).into()).await.unwrap();
    upload.put_part(data.slice(1_000_000..).into()).await.unwrap();
    upload.complete().await.unwrap();

    let server = server.without_two_volumes();
    let store = CairnStore::new(&server.client(), ACCOUNT, "tables").unwrap();
    let ranges = [2_999_992..3_000_000, 4..100, 900_000..1_100_000, 50..60];
    for path in [Path::from("whole"), Path::from("parts")] {
        let pieces = store.get_ranges(&path, &ranges).await.unwrap();
        assert_eq!(pieces.len(), ranges.len());
        for (range, piece) in ranges.iter().zip(pieces) {
            assert!(piece == data[range.start as usize..range.end as usize], "{path}: {range:?}");
        }
        assert!(store.get_range(&path, 1..2_999_999).await.unwrap() == data[1..2_999_999]);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn an_object_that_lacks_two_chunks_is_copied() {
    let server = Server::start();
    let store = server.bucket("tables").await;
    let (from, to) = (Path::from("from"), Path::from("to"));
    store.put(&from, large_data().into()).await.unwrap();
    for volume in [2, 5] {
        for folder in fs::read_dir(server.volume(volume).join("chunks")).unwrap() {
            for chunk in fs::read_dir(folder.unwrap().path()).unwrap() {
                fs::remove_file(chunk.unwrap().path()).unwrap();
            }
        }
    }
    store.rename_if_not_exists(&from, &to).await.unwrap();
    assert!(store.get(&to).await.unwrap().bytes().await.unwrap() == large_data());
    assert!(matches!(store.head(&from).await, Err(Error::NotFound { .. })));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_wrong_password_is_named() {
    let server = Server::start();
    server.bucket("tables").await;
    let credentials = server.credentials();
    let client = Client::builder()
        .credentials(&credentials)
        .user(credentials.user().clone(), UserKey::generate([7; 32]))
        .build()
        .unwrap();
    let store = CairnStore::new(&client, ACCOUNT, "tables").unwrap();
    let error = store.get(&"a".into()).await.unwrap_err();
    assert!(matches!(error, Error::Unauthenticated { .. }), "{error}");
    let text = error.to_string();
    assert!(text.contains("password is wrong") && text.contains("check the credentials"), "{text}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_misspelt_bucket_is_named_and_not_created() {
    let server = Server::start();
    server.bucket("tables").await;
    for (account, bucket, advice) in [
        (ACCOUNT, "tabels", "`cairn bucket create tabels -a default`"),
        ("defualt", "tables", "s3://tables belongs to account default"),
    ] {
        let store = CairnStore::new(&server.client(), account, bucket).unwrap();
        for error in errors_of_all_calls(&store).await {
            assert!(matches!(error, Error::NotFound { .. }), "{error}");
            let text = error.to_string();
            assert_eq!(text.matches(advice).count(), 1, "{text}");
            assert!(error.source().unwrap().is::<cairn_client::Error>());
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_change_without_a_response_may_have_been_made() {
    let server = Server::start();
    let path = Path::from("a");
    server.bucket("tables").await.put(&path, "small".into()).await.unwrap();
    let builder = Client::builder().credentials(&server.credentials());
    let client = builder.deadline(Duration::from_secs(5)).build().unwrap();
    let store = CairnStore::new(&client, ACCOUNT, "tables").unwrap();
    store.head(&path).await.unwrap();
    server.suspend();

    let (change, read) = tokio::join!(store.delete(&path), store.head(&path));
    let (change, read) = (change.unwrap_err().to_string(), read.unwrap_err().to_string());
    assert_eq!(change.matches("the change may have been made").count(), 1, "{change}");
    assert!(!read.contains("may have been made"), "{read}");
}

/// Once it is closed, it keeps the connection to the metadata node and refuses new ones.
#[derive(Default)]
struct Firewall {
    is_closed: AtomicBool,
}

impl Connect for Firewall {
    fn connect(&self, address: &str) -> BoxFuture<'static, io::Result<BoxIo>> {
        if self.is_closed.load(Ordering::SeqCst) {
            Box::pin(ready(Err(io::ErrorKind::ConnectionRefused.into())))
        } else {
            TcpConnector.connect(address)
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn an_unreachable_chunk_server_is_named() {
    let server = Server::start();
    let path = Path::from("a");
    server.bucket("tables").await.put(&path, large_data().into()).await.unwrap();
    let (firewall, credentials) = (Arc::new(Firewall::default()), server.credentials());
    let builder = Client::builder().credentials(&credentials).connector(firewall.clone());
    let store = CairnStore::new(&builder.connect().await.unwrap(), ACCOUNT, "tables").unwrap();
    firewall.is_closed.store(true, Ordering::SeqCst);

    store.head(&path).await.unwrap();
    let errors = [
        async { store.get(&path).await?.bytes().await }.await.unwrap_err(),
        store.get_ranges(&path, &[0..10, 2_000_000..2_000_010]).await.unwrap_err(),
        store.put(&path, large_data().into()).await.unwrap_err(),
        store.copy(&path, &"b".into()).await.unwrap_err(),
    ];
    for error in errors {
        let text = error.to_string();
        assert!(matches!(error, Error::Generic { .. }), "{text}");
        assert!(text.contains(&format!("the server at {}", credentials.addresses()[0])), "{text}");
        assert!(text.contains("internal ports of every server, or else use S3"), "{text}");
    }
}
