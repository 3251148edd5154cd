//! Clients that log in with an S3 access key. `tests/rights/test_key_logins.py` compares them with S3.

use super::assert_denied;
use crate::cluster::{StoreFixture, account, container, object, stones, test_data, tomorrow};
use cairn_client::{
    AccessKeyId, Client, ClientBuilder, Error, ErrorKind, SecretKey, UserKey, UserName,
    admin::Role,
    types::{BoxIo, Connect, PublicKey},
};
use futures::future::BoxFuture;
use model::{Identity, IdentityName};
use parking_lot::Mutex;
use proto::v1::{KeyProofRequest, users_client::UsersClient};
use std::{io, sync::Arc};
use tokio::{
    io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt},
    net::TcpStream,
};
use transport::{Bearer, KeyExchange};

pub(super) const SECRET: &str = "change-me-now";
const PASSWORD: &str = "a password";

fn user() -> UserName {
    "acme:app".parse().unwrap()
}

pub(super) fn id() -> AccessKeyId {
    "APPKEY".parse().unwrap()
}

fn secret() -> SecretKey {
    SECRET.parse().unwrap()
}

pub(super) fn builder(cluster: &StoreFixture, id: &str, secret: &str) -> ClientBuilder {
    Client::builder().seed(&cluster.address).login_with_access_key(id, secret)
}

/// A cluster with the object `open` in `stones`, and a writer with an access key.
pub(super) async fn start() -> StoreFixture {
    let cluster = StoreFixture::start().await;
    stones(&cluster.client).put_object(&object("open"), test_data(9)).await.unwrap();
    let password: UserKey = PASSWORD.parse().unwrap();
    cluster.client.users().create(&user(), Role::Writer, &password).await.unwrap();
    cluster.client.access_keys().create(&user(), &id(), &secret(), None).await.unwrap();
    cluster
}

async fn show(client: &Client) -> Result<(), Error> {
    stones(client).show_object(&object("open")).await.map(drop)
}

#[track_caller]
fn assert_refused(outcome: Result<(), Error>, words: &str) {
    let error = outcome.unwrap_err();
    assert!(matches!(error, Error::Denied(_)) && error.to_string().contains(words), "{error}");
}

#[tokio::test]
async fn each_revocation_stops_a_client_that_has_a_token() {
    let cluster = start().await;
    let (keys, users) = (cluster.client.access_keys(), cluster.client.users());
    let client = builder(&cluster, "APPKEY", SECRET).connect().await.unwrap();
    assert_eq!(client.default_account().await.unwrap(), account("acme"));
    show(&client).await.unwrap();
    assert!(keys.list(None).await.unwrap()[0].last_used.is_some());

    keys.update(&id(), Some(false), None).await.unwrap();
    assert_refused(show(&client).await, "cairn key set APPKEY --enable");
    keys.update(&id(), Some(true), None).await.unwrap();
    show(&client).await.unwrap();

    let only_listing =
        r#"{"Statement": {"Effect": "Allow", "Action": "s3:ListBucket", "Resource": "*"}}"#;
    keys.update(&id(), None, Some(Some(only_listing.to_owned()))).await.unwrap();
    assert_refused(show(&client).await, "the policy of the access key");
    keys.update_with_expiry(&id(), None, Some(None), Some(tomorrow())).await.unwrap();
    show(&client).await.unwrap();

    users.set_suspended(&user(), true).await.unwrap();
    assert_refused(show(&client).await, "suspended");
    users.set_suspended(&user(), false).await.unwrap();
    show(&client).await.unwrap();

    let other: SecretKey = "another secret".parse().unwrap();
    keys.set_secret_key(&user(), &id(), &other).await.unwrap();
    assert_refused(show(&client).await, "the secret key is wrong");
    keys.set_secret_key(&user(), &id(), &secret()).await.unwrap();
    show(&client).await.unwrap();

    keys.delete(&id()).await.unwrap();
    keys.create(&user(), &id(), &other, None).await.unwrap();
    assert_refused(show(&client).await, "the secret key is wrong");
    cluster.stop().await;
}

#[tokio::test]
async fn wrong_keys_look_alike_and_are_throttled() {
    let cluster = start().await;
    let log_in = async |id, secret| builder(&cluster, id, secret).connect().await.map(drop);
    let wrong = log_in("APPKEY", "a wrong secret").await.unwrap_err().to_string();
    assert_eq!(log_in("UNKNOWN", SECRET).await.unwrap_err().to_string(), wrong);
    assert_eq!(log_in("APPKEY", "short").await.unwrap_err().kind(), ErrorKind::Invalid);

    let generated = SecretKey::generate([7; 40]);
    let strong = "STRONG".parse().unwrap();
    cluster.client.access_keys().create(&user(), &strong, &generated, None).await.unwrap();
    for id in ["APPKEY", "UNKNOWN", "STRONG"] {
        for guess in 0.. {
            let error = builder(&cluster, id, &format!("guess number {guess}"))
                .connect()
                .await
                .err()
                .unwrap();
            if error.to_string().contains("too many failed logins") {
                break;
            }
            assert!(guess < 12, "{id}: {error}");
        }
    }
    log_in("STRONG", generated.reveal()).await.unwrap();
    cluster.stop().await;
}

#[tokio::test]
async fn the_key_of_an_operator_administers_nothing_and_reaches_one_account() {
    let cluster = start().await;
    cluster.create_user("root", Role::Operator, "").await;
    let (root, key) = ("root".parse().unwrap(), "ROOTKEY".parse().unwrap());
    cluster.client.access_keys().create(&root, &key, &secret(), None).await.unwrap();
    let client = builder(&cluster, "ROOTKEY", SECRET).connect().await.unwrap();
    let own = client.default_account().await.unwrap();
    assert_eq!(own, account("default"));
    client.create_container(&own, &container("mine")).await.unwrap();

    assert_refused(show(&client).await, "only the account default");
    assert_denied(client.create_container(&own, &container("mine/x")).await);
    assert_denied(client.create_container(&own, &container("capped")).quota(9).await);
    assert_denied(client.update_container(&own, &container("mine")).set("temp-url-key", "k").await);
    assert_denied(client.users().list(None).await);
    assert_denied(client.users().change(&root, None, Some(&UserKey::generate([2; 32]))).await);
    assert_denied(
        client.access_keys().create(&root, &"SECOND".parse().unwrap(), &secret(), None).await,
    );
    assert_denied(client.create_account(&account("new")).await);

    cluster
        .client
        .update_container(&own, &container("mine"))
        .set("temp-url-key", "k")
        .await
        .unwrap();
    assert!(client.show_container(&own, &container("mine")).await.unwrap().properties.is_empty());
    cluster.stop().await;
}

#[tokio::test]
async fn a_limit_of_a_key_is_enforced_or_ends_its_native_access() {
    let cluster = start().await;
    let client = builder(&cluster, "APPKEY", SECRET).connect().await.unwrap();
    let limit = async |requests, bytes| {
        let set = |identity: &mut Identity| {
            let limits = identity.key_limits.entry(id()).or_default();
            (limits.requests, limits.bytes) = (requests, bytes);
        };
        cluster.client.iam().update(&IdentityName::of_user(&user()), &set).await.unwrap();
    };
    limit(None, Some(1 << 20)).await;
    assert_refused(show(&client).await, "limit of bytes");
    limit(Some(2), None).await;
    let began = std::time::Instant::now();
    for _ in 0..5 {
        show(&client).await.unwrap();
    }
    assert!(began.elapsed().as_secs() >= 1, "the library waits for the key's rate");
    cluster.stop().await;
}

/// Relays each connection, and keeps the bytes of both directions.
#[derive(Clone, Default)]
struct Recorder(Arc<Mutex<Vec<u8>>>);

impl Recorder {
    async fn relay(
        self,
        mut from: impl AsyncRead + Unpin,
        mut to: impl AsyncWrite + Unpin,
    ) -> io::Result<()> {
        let mut buffer = vec![0; 1 << 16];
        loop {
            let length = from.read(&mut buffer).await?;
            if length == 0 {
                return to.shutdown().await;
            }
            self.0.lock().extend(&buffer[..length]);
            to.write_all(&buffer[..length]).await?;
        }
    }

    fn has_seen(&self, text: &str) -> bool {
        self.0.lock().windows(text.len()).any(|window| window == text.as_bytes())
    }
}

impl Connect for Recorder {
    fn connect(&self, address: &str) -> BoxFuture<'static, io::Result<BoxIo>> {
        let (recorder, address) = (self.clone(), address.to_owned());
        Box::pin(async move {
            let (from_server, to_server) = TcpStream::connect(address).await?.into_split();
            let (near, far) = tokio::io::duplex(1 << 16);
            let (from_client, to_client) = tokio::io::split(far);
            tokio::spawn(recorder.clone().relay(from_client, to_server));
            tokio::spawn(recorder.relay(from_server, to_client));
            Ok(Box::new(near) as BoxIo)
        })
    }
}

#[tokio::test]
async fn nothing_crosses_the_network_in_clear() {
    let cluster = start().await;
    cluster.stop_compressing().await;
    let with_password =
        Client::builder().seed(&cluster.address).user(user(), PASSWORD.parse().unwrap());
    for login in [builder(&cluster, "APPKEY", SECRET), with_password] {
        let recorder = Recorder::default();
        let client = login.connector(Arc::new(recorder.clone())).build().unwrap();
        client.users().authenticate(&user(), &PASSWORD.parse().unwrap()).await.unwrap();
        let data = "the payroll ".repeat(25_000);
        stones(&client).put_object(&object("large"), data.clone()).await.unwrap();
        let download = stones(&client).get_object(&object("large")).await.unwrap();
        assert_eq!(download.bytes().await.unwrap(), data.as_bytes());
        assert!(recorder.0.lock().len() > data.len());
        for text in ["APPKEY", SECRET, PASSWORD, "stones", "the payroll "] {
            assert!(!recorder.has_seen(text), "{text}");
        }
        assert_eq!(client.public_key().await.unwrap(), crate::cluster::secret().public_key());
    }
    cluster.stop().await;
}

#[tokio::test]
async fn a_wrong_public_key_is_reported_without_retries() {
    let cluster = start().await;
    let pinned = builder(&cluster, "APPKEY", SECRET).public_key(PublicKey([1; 32]));
    assert_refused(pinned.connect().await.map(drop), "another public key");
    cluster.stop().await;
}

#[tokio::test]
async fn a_node_accepts_only_a_proof_over_its_own_public_key() {
    let cluster = start().await;
    let own = crate::cluster::secret();
    let timeout = std::time::Duration::from_secs(30);
    let channel = transport::channel(own.connector(), &cluster.address, Bearer::default(), timeout);
    let mut users = UsersClient::new(channel.unwrap());
    let other = PublicKey([1; 32]);
    for (named, signed, is_accepted) in [
        (own.public_key(), own.public_key(), true),
        (other, other, false),
        (own.public_key(), other, false),
    ] {
        let exchange = KeyExchange { id: "APPKEY", public_key: signed, nonce: [2; 32] };
        let request = KeyProofRequest {
            id: "APPKEY".to_owned(),
            public_key: named.0.to_vec(),
            nonce: exchange.nonce.to_vec(),
            proof: exchange.client_proof(&secret()),
        };
        assert_eq!(users.exchange_key_proofs(request).await.is_ok(), is_accepted);
    }
    cluster.stop().await;
}
