//! A client that logs in with an S3 access key.

use crate::{
    failures::errors_of_all_calls,
    server::{Server, large_data},
};
use cairn_client::Client;
use cairn_object_store::CairnStore;
use object_store::{Error, ObjectStoreExt, path::Path};

const ID: &str = "CKAPPLICATION";
const SECRET: &str = "the-secret-of-the-application";

/// Starts a server with the buckets `tables` and `other` of the account `acme`, and a key for the first.
fn server_with_key(options: &[&str]) -> Server {
    let server = Server::start();
    server.run(&["bucket", "create", "tables", "other", "-a", "acme"]);
    let create = ["key", "create", "--bucket", "tables", "-a", "acme"];
    server.run(&[&create[..], &["--access-key", ID, "--secret-key", SECRET], options].concat());
    server
}

fn client(server: &Server, secret: &str) -> Client {
    let builder = Client::builder().seeds(server.credentials().addresses());
    builder.login_with_access_key(ID, secret).build().unwrap()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_key_stores_and_reads_in_its_bucket_only() {
    let server = server_with_key(&[]);
    let client = client(&server, SECRET);
    let account = client.default_account().await.unwrap();
    assert_eq!(account.as_str(), "acme");
    let store = CairnStore::new(&client, account.as_str(), "tables").unwrap();
    let (path, copy) = (Path::from("a"), Path::from("b"));
    for data in ["small".into(), large_data()] {
        store.put(&path, data.clone().into()).await.unwrap();
        store.rename(&path, &copy).await.unwrap();
        assert!(store.get(&copy).await.unwrap().bytes().await.unwrap() == data);
    }
    let mut upload = store.put_multipart(&path).await.unwrap();
    upload.put_part(large_data().into()).await.unwrap();
    upload.complete().await.unwrap();
    assert!(store.get(&path).await.unwrap().bytes().await.unwrap() == large_data());
    store.delete(&path).await.unwrap();

    for error in errors_of_all_calls(&CairnStore::new(&client, "acme", "other").unwrap()).await {
        assert!(matches!(error, Error::PermissionDenied { .. }), "{error}");
        assert!(error.to_string().contains("bucket other in account acme"), "{error}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_read_only_key_cannot_write() {
    let server = server_with_key(&["--read-only"]);
    let path = Path::from("a");
    let as_operator = CairnStore::new(&server.client(), "acme", "tables").unwrap();
    as_operator.put(&path, "old".into()).await.unwrap();
    let store = CairnStore::new(&client(&server, SECRET), "acme", "tables").unwrap();
    for error in [store.put(&path, "new".into()).await.err(), store.delete(&path).await.err()] {
        assert!(matches!(error, Some(Error::PermissionDenied { .. })), "{error:?}");
    }
    assert_eq!(store.get(&path).await.unwrap().bytes().await.unwrap(), "old");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_wrong_secret_and_a_deleted_key_are_refused() {
    let server = server_with_key(&[]);
    let assert_refused = async |secret: &str| {
        let store = CairnStore::new(&client(&server, secret), "acme", "tables").unwrap();
        let error = store.head(&"a".into()).await.unwrap_err();
        let text = format!("{error} {error:?}");
        assert!(matches!(error, Error::Unauthenticated { .. }), "{text}");
        assert!(text.contains("access key") && !text.contains(secret), "{text}");
    };
    assert_refused("the-secret-of-somebody-else").await;
    server.run(&["key", "delete", ID]);
    assert_refused(SECRET).await;
}
