//! Snapshots of containers.

use crate::cluster::{
    StoreFixture, account, container, object, read, revisions, test_data, tomorrow, wait_for,
};
use cairn_client::{
    AccountName, Client, ContainerName, DescriptionChanges, Error, Object, ObjectEntry, Versioning,
    types::Rules,
};
use std::time::{Duration, Instant};

const LEASE: Duration = Duration::from_secs(4);

async fn versions(client: &Client, a: &AccountName, c: &ContainerName) -> Vec<ObjectEntry> {
    revisions(&client.container(a, c)).await
}

/// Fills a container with versions, a delete marker, appended, empty and linked objects, and one whose data was
/// discarded.
async fn fill(client: &Client, acme: &AccountName, stones: &ContainerName) {
    let create = client.create_container(acme, stones).property("of", "stones");
    create.await.unwrap();
    client.put_object(acme, stones, &object("o02"), "the null revision").await.unwrap();
    client.update_container(acme, stones).versioning(Versioning::Unlimited).await.unwrap();
    for n in 0..100 {
        let put = client.put_object(acme, stones, &object(&format!("o{n:02}")), test_data(100 + n));
        let policy = if n % 2 == 0 { "EC" } else { "COPIES" };
        put.policy(policy.parse().unwrap()).property("n", n.to_string()).await.unwrap();
    }
    for n in 0..3 {
        client.put_object(acme, stones, &object("o07"), test_data(10 * n)).await.unwrap();
    }
    client.append_object(acme, stones, &object("o08"), test_data(300_000)).await.unwrap();
    client.delete_object(acme, stones, &object("o09")).await.unwrap();
    client.drain_object(acme, stones, &object("o10")).await.unwrap();
    let link = client.link_object(acme, stones, &object("o08"));
    link.to(acme, stones, &object("link")).await.unwrap();
}

#[tokio::test]
async fn a_snapshot_knows_when_a_restored_version_was_current() {
    let cluster = StoreFixture::start().await;
    let (client, acme, stones) = (&cluster.client, account("acme"), container("stones"));
    client.create_container(&acme, &stones).await.unwrap();
    client.update_container(&acme, &stones).versioning(Versioning::Unlimited).await.unwrap();
    let name = object("o");
    for data in ["good", "mistake"] {
        client.put_object(&acme, &stones, &name, data).await.unwrap();
    }
    let good = versions(client, &acme, &stones).await[1].version;
    client.make_current(&acme, &stones, &name, good).await.unwrap();
    client.put_object(&acme, &stones, &name, "later").await.unwrap();
    let snap = container("snap");
    client.snapshot_container(&acme, &stones, &acme, &snap).await.unwrap();

    let mut timelines = Vec::new();
    for container in [&stones, &snap] {
        let list = client.list_objects(&acme, container).versions(true);
        let items = list.page_with_writers().await.unwrap().items;
        let revisions = items.into_iter().filter_map(cairn_client::ListedName::entry);
        timelines.push(Vec::from_iter(revisions.map(|revision| revision.timeline)));
    }
    assert_ne!(timelines[0][2].last_return(), 0);
    assert_eq!(timelines[0], timelines[1]);
}

#[tokio::test]
async fn snapshot_equals_its_source() {
    let cluster = StoreFixture::start().await;
    let (client, acme, stones) = (&cluster.client, account("acme"), container("stones"));
    fill(client, &acme, &stones).await;
    let (other, snap) = (account("other"), container("snap"));
    client.create_account(&other).await.unwrap();
    let snapshot = client.snapshot_container(&acme, &stones, &other, &snap).await.unwrap();
    let source = client.show_container(&acme, &stones).await.unwrap();
    assert_eq!((snapshot.objects, snapshot.bytes), (source.objects, source.bytes));

    assert_eq!(versions(client, &other, &snap).await, versions(client, &acme, &stones).await);
    let info = client.show_container(&other, &snap).await.unwrap();
    assert_eq!(info.snapshot_of, Some(source.id));
    assert_eq!(info.properties, source.properties);
    let usage = client.show_account(&other).await.unwrap();
    assert_eq!((usage.containers, usage.objects), (1, source.objects));
    for name in ["o00", "o01", "o07", "o08", "link"].map(object) {
        let bytes = read(client, &acme, &stones, &name).await.unwrap();
        assert!(read(client, &other, &snap, &name).await.unwrap() == bytes, "{name}");
        let chunks = |object: &Object| -> Vec<_> {
            object.extents().iter().flat_map(|e| e.chunks().collect::<Vec<_>>()).collect()
        };
        let old = client.locate_object(&acme, &stones, &name).await.unwrap().object;
        let new = client.locate_object(&other, &snap, &name).await.unwrap().object;
        let same = chunks(&old).iter().zip(chunks(&new)).filter(|(a, b)| a.1 == b.1).count();
        assert_eq!(same, 0, "{name}");
    }
    // The snapshot is read-only, and its source is writable again.
    let rejected = client.put_object(&other, &snap, &object("o"), "x").await;
    assert!(matches!(rejected, Err(Error::Conflict(_))), "{rejected:?}");
    client.put_object(&acme, &stones, &object("o00"), "changed").await.unwrap();
    assert!(read(client, &other, &snap, &object("o00")).await.unwrap() == test_data(100));

    let existing = client.snapshot_container(&acme, &stones, &other, &snap).await;
    assert!(matches!(existing, Err(Error::AlreadyExists(_))), "{existing:?}");
    let itself = client.snapshot_container(&acme, &stones, &acme, &stones).await;
    assert!(matches!(itself, Err(Error::Invalid(_))), "{itself:?}");
    let missing = client.snapshot_container(&acme, &container("none"), &other, &snap).await;
    assert!(matches!(missing, Err(Error::NoSuchContainer(_))), "{missing:?}");
    // A snapshot of a snapshot.
    let again = container("again");
    let copy = client.snapshot_container(&other, &snap, &acme, &again).await.unwrap();
    assert_eq!(copy.objects, snapshot.objects);
    client.put_object(&acme, &stones, &object("o00"), "and again").await.unwrap();
    cluster.stop().await;
}

#[tokio::test]
async fn interrupted_snapshot_is_resumed() {
    let cluster = StoreFixture::start().await;
    let (client, acme, stones) = (&cluster.client, account("acme"), container("stones"));
    fill(client, &acme, &stones).await;
    // These names sort first, so the job copies them before it is interrupted.
    let swift = client.with_rules(Rules::Swift).container(&acme, &stones);
    let names = ["a0", "a1", "a2", "a3", "a4", "a5", "a6"].map(object);
    let mut numbers = Vec::new();
    for name in &names {
        let put = async || swift.put_object(name, "").await.unwrap().version;
        let three = [put().await, put().await, put().await];
        swift.make_current(name, three[1]).await.unwrap();
        numbers.push(three);
    }
    let snap = container("snap");
    let take_snapshot = || client.snapshot_container(&acme, &stones, &acme, &snap).lease(LEASE);
    let files = cluster.chunk_file_count();
    let started = Instant::now();
    let job = tokio::spawn(take_snapshot().into_future());
    wait_for("the first copies", || cluster.chunk_file_count() > files + 60).await;
    job.abort();
    assert!(job.await.unwrap_err().is_cancelled(), "the job finished before it was interrupted");

    // The partial snapshot is hidden, and the source is frozen until the lease expires.
    let hidden = client.show_container(&acme, &snap).await;
    assert!(matches!(hidden, Err(Error::NoSuchContainer(_))), "{hidden:?}");
    let name_in_use = client.create_container(&acme, &snap).await;
    assert!(matches!(name_in_use, Err(Error::Conflict(_))), "{name_in_use:?}");
    let busy = client.put_object(&acme, &stones, &object("o00"), "changed").await;
    // On a slow machine the lease may be over.
    let may_be_over = started.elapsed() >= LEASE;
    assert!(matches!(busy, Err(Error::Unavailable(_))) || busy.is_ok() && may_be_over, "{busy:?}");
    let mut waited = Duration::ZERO;
    while client.put_object(&acme, &stones, &object("o00"), "changed").await.is_err() {
        tokio::time::sleep(Duration::from_millis(50)).await;
        waited += Duration::from_millis(50);
        assert!(waited < Duration::from_secs(60), "not within 60 s: the lease expires");
    }
    client.delete_object(&acme, &stones, &object("o01")).await.unwrap();
    let marker = client.list_objects(&acme, &stones).versions(true).prefix("o01").await.unwrap();
    assert_eq!(marker.items.len(), 2);
    // These changes update no version's modification time. The last object is left unchanged.
    let tagged = || DescriptionChanges {
        tags: Some([("k".into(), "v".into())].into()),
        ..Default::default()
    };
    swift.make_current(&names[0], numbers[0][0]).until(tomorrow()).await.unwrap();
    swift.make_current(&names[1], numbers[1][2]).await.unwrap();
    swift.remove_object(&names[2]).version(numbers[2][1]).await.unwrap();
    swift.remove_object(&names[3]).version(numbers[3][2]).await.unwrap();
    swift.set_object_metadata(&names[4], tagged()).await.unwrap();
    swift.set_object_metadata(&names[5], tagged()).version(numbers[5][2]).await.unwrap();

    let snapshot = take_snapshot().await.unwrap();
    let expected = versions(client, &acme, &stones).await;
    assert_eq!(versions(client, &acme, &snap).await, expected);
    assert!((snapshot.imported as usize) < expected.len(), "{snapshot:?} did not resume");
    assert_eq!(read(client, &acme, &snap, &object("o00")).await.unwrap(), "changed");
    cluster.stop().await;
}

#[tokio::test]
async fn interrupted_snapshot_can_be_discarded() {
    let cluster = StoreFixture::start_without_grace().await;
    let (client, acme, stones) = (&cluster.client, account("acme"), container("stones"));
    fill(client, &acme, &stones).await;
    let (snap, files) = (container("snap"), cluster.chunk_file_count());
    let no_snapshot = client.discard_snapshot(&acme, &snap).await;
    assert!(matches!(no_snapshot, Err(Error::NoSuchContainer(_))), "{no_snapshot:?}");
    let take_snapshot = client.snapshot_container(&acme, &stones, &acme, &snap).lease(LEASE);
    let job = tokio::spawn(take_snapshot.into_future());
    wait_for("the first copies", || cluster.chunk_file_count() > files + 60).await;
    job.abort();
    assert!(job.await.unwrap_err().is_cancelled(), "the job finished before it was interrupted");
    let of_another = client.snapshot_container(&acme, &container("other"), &acme, &snap);
    let of_another = of_another.discard().await;
    assert!(matches!(of_another, Err(Error::Conflict(_))), "{of_another:?}");
    client.snapshot_container(&acme, &stones, &acme, &snap).discard().await.unwrap();
    client.thaw_container(&acme, &stones).await.unwrap();
    client.put_object(&acme, &snap, &object("o"), "x").await.unwrap();
    cluster.stop().await;
}
