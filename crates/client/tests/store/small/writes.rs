//! Uploads, links, snapshots, appends and truncations.

use super::{place, read};
use crate::cluster::{
    StoreFixture, account, container, manual_packer, object, policy, revisions, stones, test_data,
    wait_for,
};
use cairn_client::{
    Condition, Error, Source, Versioning,
    admin::{Role, SmallPlace},
    requests::Ending,
    types::{Precondition, Timings},
};
use md5::{Digest, Md5};
use operator::ClientExt;
use packer::Packer;
use std::{io::Cursor, time::Instant};

#[tokio::test]
async fn objects_up_to_the_inline_limit_need_no_chunks() {
    let cluster = StoreFixture::start_packing_with(manual_packer(), |config| {
        config.small_bytes = 1000;
        config.policies = vec![policy("EC", "ec/algo=rs_vand,k=4,m=2", 1)];
    })
    .await;
    let (stones, o) = (stones(&cluster.client), object("o"));
    for size in [0, 1, 1000, 1001, 5000] {
        for source in [test_data(size).into(), Source::reader(Cursor::new(test_data(size)))] {
            let timings = Timings::default();
            let stored = stones.put_object(&o, source).md5(true).timings(&timings).await.unwrap();
            assert_eq!(stored.waiting, (1..=1000).contains(&size));
            assert_eq!(cluster.chunk_file_count() > 0, size > 1000);
            assert_eq!(stored.etag(), hex::encode(Md5::digest(test_data(size))));
            assert_eq!(read(&stones, "o").await, test_data(size));
            let stages = timings.stages();
            assert!(
                stages.resolve.and(stages.prepare).and(stages.upload).and(stages.commit).is_some()
            );
        }
    }
    cluster.stop().await;
}

#[tokio::test]
async fn upload_options_apply_to_inline_objects() {
    let cluster = StoreFixture::start_packing().await;
    let (stones, o) = (stones(&cluster.client), object("o"));
    let put = || stones.put_object(&o, "bytes");
    assert!(matches!(put().autocreate(false).await, Err(Error::NoSuchContainer(_))));
    let (silent, _open_writer) = tokio::io::duplex(1);
    let slow = stones.put_object(&o, Source::reader(silent).sized(5)).autocreate(false);
    assert!(matches!(slow.await, Err(Error::NoSuchContainer(_))));
    let unread = Source::from("bytes").watched(|_| panic!("the source was read"));
    let checked = stones.put_object(&o, unread).autocreate(false).check_first(true);
    assert!(matches!(checked.await, Err(Error::NoSuchContainer(_))));

    stones.create_container().policy("BY_SIZE".parse().unwrap()).quota(12).await.unwrap();
    for length in [0, 4, 6] {
        assert!(matches!(put().expect_length(length).await, Err(Error::LengthMismatch { .. })));
    }
    assert!(matches!(put().expect_etag("0".repeat(32)).await, Err(Error::EtagMismatch { .. })));
    assert!(matches!(put().deadline(Instant::now()).await, Err(Error::DeadlineReached { .. })));
    assert!(matches!(put().as_version().await, Err(Error::Conflict(_))));
    assert_eq!(revisions(&stones).await, []);

    let stored = put().at_end(|_| Ok(Ending { md5: Some([1; 16]), ..Ending::default() }));
    assert_eq!(stored.await.unwrap().policy.as_str(), "COPIES");
    assert_eq!(stones.show_object(&o).await.unwrap().entry.md5, Some([1; 16]));
    assert!(matches!(
        put().condition(Condition::Latest(Precondition::Absent)).await,
        Err(Error::Precondition(_))
    ));
    put().keep_latest().await.unwrap();
    assert!(matches!(stones.put_object(&object("p"), "bytes").await, Err(Error::Exhausted(_))));
    assert_eq!((revisions(&stones).await.len(), cluster.chunk_file_count()), (2, 0));
    cluster.stop().await;
}

#[tokio::test]
async fn retry_as_chunks_finds_the_inline_attempt() {
    let cluster = StoreFixture::start().await;
    let (stones, o) = (stones(&cluster.client), object("o"));
    let packer = Packer::attach(&cluster.node, cluster.client.clone(), manual_packer());
    cluster.client.cluster().map().await.unwrap();
    stones.create_container().versioning(Versioning::Unlimited).await.unwrap();
    let put = |n| stones.put_object(&o, "once").condition(Condition::Absent).repeatable([1; 32], n);
    let first = put(1).await.unwrap();
    assert!(first.waiting);
    assert_eq!(put(2).await.unwrap().version, first.version);
    drop(packer);
    let link = stones.link_object(&o).to(&account("acme"), &container("stones"), &object("link"));
    assert!(!link.await.unwrap().waiting);
    assert_eq!(put(3).await.unwrap().version, first.version);
    wait_for("deletion of the last attempt's chunks", || cluster.chunk_file_count() == 6).await;
    assert_eq!([read(&stones, "o").await, read(&stones, "link").await], ["once"; 2]);
    cluster.stop().await;
}

#[tokio::test]
async fn copies_leave_a_small_object_in_place_and_changes_move_it_to_chunks() {
    let cluster = StoreFixture::start_packing().await;
    let user = cluster.create_user("ann", Role::Admin, "acme").await;
    let (stones, acme) = (stones(&user), account("acme"));
    let [source, links, snapshot] = ["stones", "links", "snapshot"].map(container);
    stones.put_object(&object("packed"), "packed").await.unwrap();
    cluster.pack().await;
    stones.put_object(&object("waiting"), "waiting").await.unwrap();
    user.snapshot_container(&acme, &source, &acme, &snapshot).await.unwrap();
    let copies = [&links, &snapshot].map(|name| user.container(&acme, name));
    for name in ["packed", "waiting"] {
        let o = object(name);
        assert!(stones.link_object(&o).to(&acme, &links, &o).await.unwrap().waiting);
        stones.truncate_object(&o, name.len() as u64).await.unwrap();
        assert!(place(&stones, name).await.is_some());
        stones.truncate_object(&o, 4).await.unwrap();
        assert_eq!(read(&stones, name).await, name[..4]);
        for copy in &copies {
            assert!(matches!(place(copy, name).await, Some(SmallPlace::Waiting { .. })));
            assert_eq!(read(copy, name).await, name);
        }
        copies[0].append_object(&o, "!").await.unwrap();
        assert_eq!(read(&copies[0], name).await, format!("{name}!"));
    }
    cluster.stop().await;
}

#[tokio::test]
async fn snapshot_shares_chunks_if_its_target_declines_inline_data() {
    let cluster = StoreFixture::start().await;
    // This client fetched the map before the node had a packer, so it believes that inline data is not accepted.
    let (stale_client, acme, copy) = (&cluster.client, account("acme"), container("copy"));
    let daemon = super::network::LossyNetwork::default().client(&cluster).await;
    let packer = Packer::attach(&cluster.node, daemon.clone(), manual_packer());
    daemon.cluster().map().await.unwrap();
    assert!(stones(&daemon).put_object(&object("o"), "bytes").await.unwrap().waiting);
    stale_client.snapshot_container(&acme, &container("stones"), &acme, &copy).await.unwrap();
    assert_eq!(read(&daemon.container(&acme, &copy), "o").await, "bytes");
    drop(packer);
    cluster.stop().await;
}
