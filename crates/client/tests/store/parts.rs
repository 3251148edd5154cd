//! Versions made of parts.

use crate::{
    cluster::{Cluster, container, object, read, stones, tomorrow, wait_for},
    uploads::Open,
};
use cairn_client::{Condition, Error, LocatedChunk, TrustLevel, UploadsQuery};
use futures::TryStreamExt;
use std::time::Duration;

fn lose(cluster: &Cluster, chunk: &LocatedChunk) {
    std::fs::remove_file(cluster.file(chunk.volume.as_ref().unwrap().id, &chunk.name)).unwrap();
}

#[tokio::test]
async fn ranges_cross_the_boundaries_of_parts() {
    let cluster = Cluster::start().await;
    let (stones, o) = (stones(&cluster.client), object("o"));
    let all = Open::new(&cluster.client, "o", "BY_SIZE").await.fill(&[300_000, 0, 1, 9, 0]).await;
    assert_eq!(stones.get_object(&o).await.unwrap().bytes().await.unwrap(), all);
    let opened = stones.get_object(&o).open().await.unwrap();
    let some = opened.read([(299_999, 300_002), (5, 6)]).unwrap().bytes().await.unwrap();
    assert_eq!(some, [&all[299_999..=300_002], &all[5..=6]].concat());
    let parts = opened.parts(300_000..u64::MAX).map_ok(|(at, part)| (at, part.number));
    assert_eq!(parts.try_collect::<Vec<_>>().await.unwrap(), [(300_000, 6), (300_001, 8)]);
    for (n, expected) in [(0, None), (2, Some((300_000, 4))), (5, Some((300_010, 10))), (6, None)] {
        assert_eq!(opened.part(n).await.unwrap().map(|(at, part)| (at, part.number)), expected);
    }
    assert!(matches!(stones.truncate_object(&o, 5).await, Err(Error::Invalid(_))));
    assert!(stones.append_object(&o, "more").await.is_err());
    stones.update_object(&o).mime_type("a/b").await.unwrap();
    assert_eq!(stones.show_object(&o).await.unwrap().entry.notes, opened.object().entry.notes);
    let flat = cluster.locate_as_first_release("o").await.unwrap();
    assert_eq!((flat.extents.len(), flat.entry.unwrap().mime_type), (3, "a/b".into()));

    Open::new(&cluster.client, "o", "EC").await.fill(&[0]).await;
    assert_eq!(stones.get_object(&o).await.unwrap().bytes().await.unwrap(), "");
    cluster.stop().await;
}

#[tokio::test]
async fn no_call_stops_at_the_first_page_of_parts() {
    let cluster = Cluster::start().await;
    let (stones, o) = (stones(&cluster.client), object("o"));
    let all = Open::new(&cluster.client, "o", "TINY").await.fill(&[3; 1025]).await;
    let refusal = cluster.locate_as_first_release("o").await.unwrap_err();
    assert!(refusal.message.contains("1024 parts"), "{refusal}");
    let located = stones.locate_object(&o).await.unwrap();
    assert_eq!((located.object.extents().len(), located.chunks[1024].extent), (1025, 1024));
    let opened = stones.get_object(&o).open().await.unwrap();
    stones.put_object(&o, "another version").await.unwrap();
    assert_eq!(opened.read([0..]).unwrap().bytes().await.unwrap(), all);
    cluster.stop().await;
}

#[tokio::test]
async fn a_reader_reports_lost_chunks_and_finds_rebuilt_ones() {
    let cluster = Cluster::start().await;
    let (stones, o) = (stones(&cluster.client), object("o"));
    let open = Open::new(&cluster.client, "o", "EC").await;
    // The first part is longer than a reader reads ahead.
    let all = open.fill(&[2 << 20, 1000]).await;
    let chunks = stones.locate_object(&o).await.unwrap().chunks;
    let last = &chunks[chunks.len() - 6..];
    let mut slow = stones.get_object(&o).await.unwrap();
    let begun = slow.try_next().await.unwrap().unwrap();

    lose(&cluster, &last[0]);
    assert!(!stones.head_object(&o).trust(TrustLevel::Complete).await.unwrap());
    let reading = async {
        // A read whose hedge was faster than the answer "missing" has nothing to report.
        while !stones.head_object(&o).trust(TrustLevel::Complete).await.unwrap() {
            stones.get_object(&o).range(2 << 20..).await.unwrap().bytes().await.unwrap();
            tokio::time::sleep(Duration::from_millis(100)).await;
        }
    };
    tokio::time::timeout(Duration::from_secs(60), reading).await.expect("no chunk was rebuilt");
    // The slow reader's table has three chunks left, of the four that it needs.
    last[1..3].iter().for_each(|chunk| lose(&cluster, chunk));
    assert!([begun, slow.bytes().await.unwrap()].concat() == all);
    cluster.stop().await;
}

#[tokio::test]
async fn a_link_tells_the_tolerance_of_its_parts() {
    let cluster = Cluster::start().await;
    let (stones, open) = (stones(&cluster.client), Open::new(&cluster.client, "o", "EC").await);
    open.fill(&[1000, 0, 9]).await;
    let link = stones.link_object(&object("o")).to(&open.account, &open.container, &object("p"));
    let linked = link.await.unwrap();
    assert_eq!((linked.tolerance, linked.dropped), (2, 0));
    cluster.stop().await;
}

#[tokio::test]
async fn links_and_snapshots_have_the_same_parts_and_chunks_of_their_own() {
    let cluster = Cluster::start_forgetful().await;
    let (client, o) = (&cluster.client, object("o"));
    let (stones, open) = (stones(client), Open::new(client, "o", "TINY").await);
    // More parts than are linked at once, an empty one, and one whose table is staged.
    let all = open.fill(&[&[7; 16][..], &[0, 33 << 16]].concat()).await;
    let (source, files) = (stones.show_object(&o).await.unwrap(), cluster.files());
    let (acme, linked, frozen) = (&open.account, container("linked"), container("frozen"));
    let link = || stones.link_object(&o).to(acme, &linked, &o).condition(Condition::Absent);
    let first = link().delete_at(Some(tomorrow())).repeatable([1; 32], 1).await.unwrap();
    assert_eq!(link().repeatable([1; 32], 2).await.unwrap().version, first.version);
    assert!(matches!(link().await, Err(Error::Precondition(_))));
    let query = UploadsQuery { limit: 9, ..UploadsQuery::default() };
    assert_eq!(client.list_uploads(acme, &linked, query).await.unwrap().items, []);
    client.snapshot_container(acme, &open.container, acme, &frozen).await.unwrap();
    stones.delete_object(&o).await.unwrap();
    wait_for("chunks of the source and of spare links", || cluster.files() == 2 * files).await;
    for copy in [&linked, &frozen] {
        assert!(read(client, acme, copy, &o).await.unwrap() == all);
        let opened = client.get_object(acme, copy, &o).open().await.unwrap();
        assert_eq!(opened.object().description, source.description);
        assert_eq!(opened.object().entry.delete_at.is_some(), *copy == linked);
        let (offset, part) = opened.part(18).await.unwrap().unwrap();
        assert_eq!((offset, part.number, part.salt), (7 * 16, 36, Some([18; 12])));
    }
    cluster.stop().await;
}
