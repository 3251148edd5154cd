//! What an application reads after the usual mistakes: a misspelt name, a wrong password, a firewall, and NAT.

use crate::cluster::{StoreFixture, account, container, object, stones, test_data};
use cairn_client::{
    Client, ClientBuilder, Error, ErrorKind, UserKey, Which,
    admin::Role,
    types::{BoxIo, Connect, TcpConnector},
};
use futures::future::{BoxFuture, ready};
use std::{
    io,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};

/// Creates an admin of the account `acme`.
async fn application(cluster: &StoreFixture) -> ClientBuilder {
    let (user, key) = ("acme:app".parse().unwrap(), UserKey::generate([1; 32]));
    cluster.client.create_account(&account("acme")).await.unwrap();
    cluster.client.users().create(&user, Role::Admin, &key).await.unwrap();
    Client::builder().user(user, key)
}

#[tokio::test]
async fn every_call_names_a_missing_container() {
    let cluster = StoreFixture::start().await;
    let builder = application(&cluster).await.seed(&cluster.address);
    let client = builder.build().unwrap().traced("t".parse().unwrap());
    let (misspelt, name) = (client.container(&account("acme"), &container("stnoes")), object("o"));
    let errors = [
        misspelt.show_container().await.err(),
        misspelt.delete_container().await.err(),
        misspelt.list_objects().await.err(),
        misspelt.put_object(&name, "small").await.err(),
        misspelt.put_object(&name, test_data(1 << 20)).await.err(),
        misspelt.get_object(&name).await.err(),
        misspelt.show_object(&name).await.err(),
        misspelt.create_upload(&name).await.err(),
        misspelt.remove_object(&name).await.err(),
        misspelt.remove_objects([(name.clone(), Which::Current)]).await.err(),
    ];
    for (number, error) in errors.into_iter().enumerate() {
        let Some(Error::NoSuchContainer(error)) = error else { panic!("{number}: {error:?}") };
        let expected = "there is no bucket stnoes in account acme: check both names, or create \
                        the bucket with `cairn bucket create stnoes -a acme` (trace t)";
        assert_eq!(error.to_string(), expected, "call {number}");
    }
    cluster.stop().await;
}

#[tokio::test]
async fn only_a_user_of_all_accounts_learns_who_has_a_missing_container() {
    let cluster = StoreFixture::start().await;
    let tenant = application(&cluster).await;
    let (name, key) = ("shop".parse().unwrap(), UserKey::generate([3; 32]));
    cluster.client.users().create(&name, Role::Reseller, &key).await.unwrap();
    let (acme, theirs) = (account("acme"), container("theirs"));
    cluster.client.create_container(&account("beta"), &theirs).await.unwrap();
    for (builder, may_know) in [(Client::builder().user(name, key), true), (tenant, false)] {
        let client = builder.seed(&cluster.address).build().unwrap();
        let error = client.show_container(&acme, &theirs).await.unwrap_err().to_string();
        assert_eq!(error.contains("s3://theirs belongs to account beta"), may_know, "{error}");
    }
    cluster.stop().await;
}

#[tokio::test]
async fn a_wrong_password_has_a_remedy() {
    let cluster = StoreFixture::start().await;
    let builder = application(&cluster).await.seed(&cluster.address);
    let builder = builder.user("acme:app".parse().unwrap(), UserKey::generate([2; 32]));
    let error = stones(&builder.build().unwrap()).show_container().await.unwrap_err();
    assert_eq!(error.kind(), ErrorKind::Unauthenticated);
    assert!(error.to_string().contains("password is wrong; check the credentials"), "{error}");
    cluster.stop().await;
}

/// Once it is closed, it keeps the connection to the metadata node and lets no new one through.
#[derive(Default)]
struct Firewall {
    is_closed: AtomicBool,
    drops_packets: bool,
}

impl Connect for Firewall {
    fn connect(&self, address: &str) -> BoxFuture<'static, io::Result<BoxIo>> {
        if !self.is_closed.load(Ordering::SeqCst) {
            TcpConnector.connect(address)
        } else if self.drops_packets {
            Box::pin(async {
                // The timeout of `TcpConnector`.
                tokio::time::sleep(Duration::from_secs(3)).await;
                Err(io::ErrorKind::TimedOut.into())
            })
        } else {
            Box::pin(ready(Err(io::ErrorKind::ConnectionRefused.into())))
        }
    }
}

#[track_caller]
fn assert_advises(error: &Error, address: &str) {
    let text = error.to_string();
    assert_eq!(error.kind(), ErrorKind::Unavailable, "{text}");
    assert!(text.contains(&format!("the server at {address} is up")), "{text}");
    assert!(text.ends_with("reach the internal ports of every server, or else use S3"), "{text}");
}

async fn transfers_advise_behind(firewall: Firewall) {
    let cluster = StoreFixture::start().await;
    let (name, data) = (object("o"), test_data(1 << 20));
    stones(&cluster.client).put_object(&name, data.clone()).await.unwrap();
    let firewall = Arc::new(firewall);
    let builder = application(&cluster).await.seed(&cluster.address).connector(firewall.clone());
    let stones = stones(&builder.connect().await.unwrap());
    firewall.is_closed.store(true, Ordering::SeqCst);

    stones.show_object(&name).await.unwrap();
    let read = async { stones.get_object(&name).await?.bytes().await };
    assert_advises(&read.await.unwrap_err(), &cluster.address);
    assert_advises(&stones.put_object(&name, data).await.unwrap_err(), &cluster.address);
    cluster.stop().await;
}

#[tokio::test]
async fn transfers_name_a_chunk_server_that_refuses_connections() {
    transfers_advise_behind(Firewall::default()).await;
}

#[tokio::test]
async fn transfers_name_a_chunk_server_whose_packets_are_dropped() {
    transfers_advise_behind(Firewall { drops_packets: true, ..Firewall::default() }).await;
}

const PUBLISHED_ADDRESS: &str = "published.invalid:1";

/// Forwards one published address to a server, whose own address is out of reach.
struct PortForwarding(String);

impl Connect for PortForwarding {
    fn connect(&self, address: &str) -> BoxFuture<'static, io::Result<BoxIo>> {
        if address == PUBLISHED_ADDRESS {
            TcpConnector.connect(&self.0)
        } else {
            Box::pin(ready(Err(io::ErrorKind::HostUnreachable.into())))
        }
    }
}

#[tokio::test]
async fn a_call_names_the_address_that_a_server_behind_nat_advertises() {
    let cluster = StoreFixture::start().await;
    let network = Arc::new(PortForwarding(cluster.address.clone()));
    let builder = application(&cluster).await.seed(PUBLISHED_ADDRESS).connector(network);
    let client = builder.connect().await.unwrap();
    let client = client.until(tokio::time::Instant::now() + Duration::from_secs(2));
    let error = stones(&client).show_container().await.unwrap_err();
    // A busy machine adds its own advice.
    let advice = format!("the server at {} is up, check firewalls, NAT", cluster.address);
    assert!(error.to_string().contains(&advice), "{error}");
    cluster.stop().await;
}
