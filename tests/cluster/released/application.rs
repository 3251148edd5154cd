//! A program that was written for the first release: it calls every function that the client
//! library had then, with the arguments of then.
//!
//! `LocalConnector::add` is left out: it takes a service of a daemon, which applications never had.

use super::server;
use crate::harness::Scene;
use bytes::Bytes;
use client::{
    AccessKey, AccountName, Administrative, BoxIo, ByteRange, Client, Connect, ContainerName,
    ContentId, Error, ErrorKind, Hashers, ListedName, LocalConnector, ObjectName, PolicyName,
    Precondition, Properties, Role, Source, TcpConnector, Timings, TrustLevel, UserKey, UserName,
    Versioning,
};
use futures::{StreamExt, future::BoxFuture};
use std::{collections::BTreeMap, io, path::Path, sync::Arc, time::Duration};
use tokio::time::Instant;

#[test]
fn a_program_that_uses_every_function_of_the_first_release_still_works() {
    let scene = Scene::new();
    let (_server, ready) = server(&scene, &[]);
    let credentials = Path::new(ready["credentials"].as_str().unwrap());
    scene.run(async {
        let client = connect(credentials).await.unwrap();
        accounts_and_containers(&client).await.unwrap();
        objects(&client).await.unwrap();
        versions_and_links(&client).await.unwrap();
        older_versions(&client).await.unwrap();
        operations(&client).await.unwrap();
    });
}

/// Makes connections in a way of its own.
struct Dialler;

impl Connect for Dialler {
    fn connect(&self, address: &str) -> BoxFuture<'static, io::Result<BoxIo>> {
        TcpConnector.connect(address)
    }
}

async fn connect(credentials: &Path) -> Result<Client, Error> {
    let text = std::fs::read_to_string(credentials).unwrap();
    let credentials: toml::Table = toml::from_str(&text).unwrap();
    let given = |name: &str| credentials[name].as_str().unwrap();
    let unfinished = Client::builder().seed(given("address")).build();
    assert_eq!(unfinished.err().unwrap().kind(), ErrorKind::Invalid);
    let client = Client::builder()
        .seed(given("address"))
        .seeds([given("address")])
        .access_key(AccessKey::parse(&"0".repeat(64)).unwrap())
        // In place of the access key, which is not that of the cluster.
        .user(given("user").parse()?, given("key").parse()?)
        .connector(Arc::new(LocalConnector::new(Arc::new(Dialler))))
        .random(Arc::new(|buffer| rand::Rng::fill_bytes(&mut rand::rng(), buffer)))
        .deadline(Duration::from_secs(60))
        .memory_bytes(1 << 20)
        .hashers(Hashers::start(1).unwrap())
        .connect()
        .await?;
    Ok(client.until(Instant::now() + Duration::from_secs(120)))
}

fn account() -> AccountName {
    "acme".parse().unwrap()
}

fn container(name: &str) -> ContainerName {
    name.parse().unwrap()
}

fn object(name: &str) -> ObjectName {
    name.parse().unwrap()
}

fn properties() -> Properties {
    BTreeMap::from([("colour".to_owned(), "blue".to_owned())])
}

async fn accounts_and_containers(client: &Client) -> Result<(), Error> {
    let account = &account();
    assert!(client.create_account(account).property("a", "b").properties(properties()).await?);
    client.update_account(account).set("c", "d").set_all(properties()).remove("a").await?;
    client.update_account(account).clear().await?;
    assert_eq!(client.show_account(account).await?.name, *account);
    assert_eq!(client.list_accounts().await?, [account.clone(), "default".parse()?]);

    let policy: PolicyName = "TWOCOPIES".parse().unwrap();
    let first = container("first");
    client
        .create_container(account, &first)
        .policy(policy.clone())
        .versioning(Versioning::Unlimited)
        .quota(1 << 30)
        .property("a", "b")
        .properties(properties())
        .await?;
    client
        .create_containers(account, [container("second"), container("third")])
        .policy(policy.clone())
        .versioning(Versioning::Suspended)
        .quota(1 << 30)
        .property("a", "b")
        .properties(properties())
        .await?;
    let change = client.update_container(account, &first).policy(Some(policy)).quota(None);
    change.versioning(Versioning::Unlimited).set("x", "y").remove("a").await?;
    assert_eq!(client.show_container(account, &first).await?.name, first);
    client.freeze_container(account, &first).await?;
    let frozen = client.put_object(account, &first, &object("o"), "no").await;
    assert!(matches!(frozen, Err(Error::Conflict(_))), "{frozen:?}");
    client.thaw_container(account, &first).await?;
    client.touch_container(account, &first).await?;
    assert!(client.refresh_container(account, &first).await?);
    client.refresh_account(account).await?;
    client.refresh_accounts().await?;
    let page = client.list_containers(account).prefix("").marker("first").limit(1).await?;
    let names = page.items.iter().map(|item| match item {
        ListedName::Entry(entry) => entry.name.to_string(),
        ListedName::Prefix(prefix) => prefix.clone(),
    });
    assert_eq!(names.collect::<Vec<_>>(), ["second"]);
    let rest = client.list_containers(account).resume(page.next.clone().unwrap()).await?;
    assert_eq!((rest.items.len(), rest.next), (1, None));
    client.delete_container(account, &container("third")).await
}

async fn objects(client: &Client) -> Result<(), Error> {
    let (account, first) = (&account(), &container("first"));
    let (timings, content) = (Timings::default(), ContentId([7; 16]));
    let bytes = vec![5; 300_000];
    let stored = client
        .put_object(account, first, &object("dir/o"), Source::from(bytes.clone()))
        .mime_type("text/plain")
        .delete_at(4_102_444_800)
        .policy("THREECOPIES".parse().unwrap())
        .expect_length(300_000)
        .precondition(Precondition::Absent)
        .md5(true)
        .autocreate(true)
        .content(content)
        .deadline(Instant::now() + Duration::from_secs(60))
        .property("a", "b")
        .properties(properties())
        .timings(&timings)
        .await?;
    assert_eq!((stored.size, stored.etag().len()), (300_000, 32));
    let wrong = client.put_object(account, first, &object("x"), "text").expect_etag("00").await;
    assert_eq!(wrong.unwrap_err().kind(), ErrorKind::Invalid);
    let more = Source::reader(&b"more"[..]).sized(4);
    client.append_object(account, first, &object("dir/o"), more).await?;

    let get = || client.get_object(account, first, &object("dir/o"));
    assert_eq!(get().range((0, 4)).timings(&timings).await?.bytes().await?, &[5; 5][..]);
    let download = get().version(stored.version).ranges([0..=1, 3..=3]).await?;
    assert_eq!((download.length(), download.ranges().len()), (3, 2));
    assert_eq!(download.object().entry.version, stored.version);
    assert!(download.damages().list().is_empty());
    let parts: Vec<_> = download.map(Result::unwrap).collect().await;
    assert_eq!(parts.concat(), [5_u8; 3]);
    let stages = timings.stages();
    assert!(stages.commit.is_some() && stages.ttfb.is_some(), "{stages:?}");
    assert_eq!(ByteRange::Last(4).resolve(10)?, 6..10);
    let opened = get().open().await?;
    assert_eq!(opened.object().entry.size, 300_004);
    let mut written = Vec::new();
    opened.read([ByteRange::from(300_000..)])?.write_to(&mut written).await?;
    assert_eq!(written, b"more");
    let mut reader = std::pin::pin!(opened.read([(0, 0)])?.into_reader());
    assert_eq!(tokio::io::copy(&mut reader, &mut tokio::io::sink()).await.unwrap(), 1);

    let name = &object("dir/o");
    client.truncate_object(account, first, name, 10).version(stored.version).await?;
    let change = client.update_object(account, first, name).version(stored.version);
    change.mime_type("text/x").delete_at(None).set("x", "y").remove("a").await?;
    let touched: BoxFuture<'_, Result<(), Error>> =
        Box::pin(client.touch_object(account, first, name));
    touched.await?;
    let shown = client.show_object(account, first, name).version(stored.version).await?;
    assert_eq!((shown.entry.size, &*shown.entry.mime_type), (10, "text/x"));
    client
        .head_object(account, first, name)
        .version(stored.version)
        .trust(TrustLevel::Complete)
        .await?;
    let located =
        client.locate_object(account, first, name).version(stored.version).ask_servers(true);
    assert!(!located.await?.chunks.is_empty());
    let repaired = client.repair_object(account, first, name).version(stored.version);
    assert!(repaired.wait(Duration::from_secs(20)).await?.is_whole());
    assert_eq!(client.resolve_content(account, first, &content).await?.0, *name);
    let shown = client.show_container(account, first).await?;
    assert_eq!(client.resolve_container(&shown.id).await?, (account.clone(), first.clone()));

    let listing = client.list_objects(account, first).prefix("").delimiter("/").reverse(false);
    let page = listing.end_marker("z").versions(false).properties(true).deleted(false).await?;
    assert_eq!(page.items, [ListedName::Prefix("dir/".to_owned())]);
    Ok(())
}

async fn versions_and_links(client: &Client) -> Result<(), Error> {
    let (account, first, second) = (&account(), &container("first"), &container("second"));
    for text in ["one", "two", "three"] {
        client.put_object(account, first, &object("v"), text).as_version().await?;
    }
    let to = client.link_object(account, first, &object("v")).to(account, second, &object("link"));
    let linked = to
        .content(ContentId([8; 16]))
        .replace_properties(properties())
        .mime_type("text/plain")
        .delete_at(None)
        .precondition(Precondition::Absent)
        .autocreate(false)
        .deadline(Instant::now() + Duration::from_secs(60))
        .await?;
    let marked = client.delete_object(account, first, &object("v")).mark_missing().await?;
    client.delete_object(account, first, &object("v")).version(marked.version).await?;
    let drain = client.drain_object(account, second, &object("link")).version(linked.version);
    drain.precondition(Precondition::Version(linked.version)).await?;
    let drained = client.get_object(account, second, &object("link")).await;
    assert!(matches!(drained, Err(Error::Drained(_))), "{drained:?}");
    let gone = client.delete_objects(account, second, [object("link"), object("none")]).await?;
    assert_eq!(gone.len(), 2);
    let purge = client.purge_container(account, first).keep(1).object(&object("v"));
    assert_eq!(purge.markers_older_than(Duration::from_secs(1)).await?.versions, 2);

    let copy = container("copy");
    let unknown = client.discard_snapshot(account, &copy).await;
    assert!(matches!(unknown, Err(Error::NoSuchContainer(_))), "{unknown:?}");
    let snapshot = client.snapshot_container(account, first, account, &copy);
    snapshot.lease(Duration::from_secs(60)).await?;
    client.thaw_container(account, &copy).await?;
    client.flush_container(account, &copy).fast(true).await?;
    client.delete_container(account, &copy).await?;
    client.flush_container(account, first).fast(true).await?;
    client.delete_container(account, first).await?;
    client.flush_container(account, second).await?;
    client.delete_container(account, second).await
}

/// Versions that stay in a container that keeps none.
async fn older_versions(client: &Client) -> Result<(), Error> {
    let (account, kept, name) = (&account(), &container("kept"), &object("o"));
    // The first release created the container with the upload.
    client.create_container(account, kept).await?;
    let parts = ["a ", "stream"].map(|part| Ok::<_, io::Error>(Bytes::from(part)));
    let put = client.put_object(account, kept, name, Source::stream(futures::stream::iter(parts)));
    let first = put.await?;
    assert_eq!(first.size, 8);
    let sources: [Source; 3] =
        ["text".to_owned().into(), Bytes::from("bytes").into(), b"slice".as_slice().into()];
    for source in sources {
        client.put_object(account, kept, name, source).keep_latest().await?;
    }
    let link = client.link_object(account, kept, name).version(first.version);
    let latest = link.to(account, kept, name).keep_latest().await?;
    assert_eq!((latest.source, latest.size), (first.version, 8));
    let listed = client.list_objects(account, kept).versions(true).await?;
    assert_eq!(listed.items.len(), 5);
    let delete = client.delete_object(account, kept, name).silent();
    assert!(delete.precondition(Precondition::Version(latest.version)).await?.marker);
    client.flush_container(account, kept).fast(true).await?;
    client.delete_container(account, kept).await
}

async fn operations(client: &Client) -> Result<(), Error> {
    let (users, cluster) = (client.users(), client.cluster());
    let name: UserName = "acme:alice".parse().unwrap();
    let keys = ["the key of alice", "her next key 123"].map(|key| key.parse::<UserKey>().unwrap());
    users.create(&name, Role::Writer, &keys[0]).await?;
    users.change(&name, Some(Role::Reader), Some(&keys[1])).await?;
    assert_eq!(users.authenticate(&name, &keys[1]).await?.role, Role::Reader);
    assert_eq!(users.show(&name).await?.name, name);
    assert_eq!(users.list(Some(&account())).await?.len(), 1);
    users.delete(&name).await?;

    let map = cluster.map().await?;
    assert_eq!(cluster.cached_map().await?.cluster, map.cluster);
    assert_eq!(cluster.status().await?.len(), 1);
    let volume = cluster.volumes().await?[0].id;
    cluster.lock_volume(volume).await?;
    cluster.unlock_volume(volume).await?;
    cluster.set_volume(volume, Administrative::In).await?;
    assert!(matches!(cluster.rebuild_volume(volume, false).await, Err(Error::Conflict(_))));
    cluster.set_policy(map.policies[0].clone(), false).await?;
    let counters = client.counters();
    assert!(counters.bytes_written() > 0 && counters.bytes_read() > 0);
    // They count volumes that were slow, which any disk may be for a moment.
    let _: [u64; 3] =
        [counters.positions_dropped(), counters.stripes_decoded(), counters.fetches_hedged()];
    client.flush_account(&account()).await?;
    client.delete_account(&account()).await
}
