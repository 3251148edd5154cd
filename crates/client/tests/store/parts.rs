//! Multipart objects.

use crate::{
    cluster::{StoreFixture, container, object, read, stones, tomorrow, wait_for, within},
    uploads::UploadFixture,
};
use cairn_client::{Condition, Error, UploadsQuery, admin::LocatedChunk, requests::TrustLevel};
use futures::TryStreamExt;
use std::time::Duration;

fn remove_chunk(cluster: &StoreFixture, chunk: &LocatedChunk) {
    std::fs::remove_file(cluster.chunk_path(chunk.volume.as_ref().unwrap().id, &chunk.name))
        .unwrap();
}

#[tokio::test]
async fn ranges_cross_the_boundaries_of_parts() {
    let cluster = StoreFixture::start().await;
    cluster.stop_compressing().await;
    let (stones, o) = (stones(&cluster.client), object("o"));
    let data = UploadFixture::new(&cluster.client, "o", "BY_SIZE")
        .await
        .complete_with_sizes(&[300_000, 0, 1, 9, 0])
        .await;
    assert_eq!(stones.get_object(&o).await.unwrap().bytes().await.unwrap(), data);
    let opened = stones.get_object(&o).open().await.unwrap();
    let ranges_read = opened.read([(299_999, 300_002), (5, 6)]).unwrap().bytes().await.unwrap();
    assert_eq!(ranges_read, [&data[299_999..=300_002], &data[5..=6]].concat());
    let parts = opened.parts(300_000..u64::MAX).map_ok(|(at, part)| (at, part.number));
    assert_eq!(parts.try_collect::<Vec<_>>().await.unwrap(), [(300_000, 6), (300_001, 8)]);
    for (n, expected) in [(0, None), (2, Some((300_000, 4))), (5, Some((300_010, 10))), (6, None)] {
        assert_eq!(opened.part(n).await.unwrap().map(|(at, part)| (at, part.number)), expected);
    }
    assert!(matches!(stones.truncate_object(&o, 5).await, Err(Error::Invalid(_))));
    assert!(stones.append_object(&o, "more").await.is_err());
    stones.update_object(&o).mime_type("a/b").await.unwrap();
    assert_eq!(stones.show_object(&o).await.unwrap().entry.notes, opened.object().entry.notes);
    let flat = cluster.locate_without_options("o").await.unwrap();
    assert_eq!((flat.extents.len(), flat.entry.unwrap().mime_type), (3, "a/b".into()));

    UploadFixture::new(&cluster.client, "o", "EC").await.complete_with_sizes(&[0]).await;
    assert_eq!(stones.get_object(&o).await.unwrap().bytes().await.unwrap(), "");
    cluster.stop().await;
}

#[tokio::test]
async fn no_call_stops_at_the_first_page_of_parts() {
    let cluster = StoreFixture::start().await;
    let (stones, o) = (stones(&cluster.client), object("o"));
    let data = UploadFixture::new(&cluster.client, "o", "TINY")
        .await
        .complete_with_sizes(&[3; 1025])
        .await;
    let rejection = cluster.locate_without_options("o").await.unwrap_err();
    assert!(rejection.message.contains("1024 parts"), "{rejection}");
    let located = stones.locate_object(&o).await.unwrap();
    assert_eq!((located.object.extents().len(), located.chunks[1024].extent), (1025, 1024));
    let opened = stones.get_object(&o).open().await.unwrap();
    stones.put_object(&o, "another version").await.unwrap();
    assert_eq!(opened.read(std::iter::once(0..)).unwrap().bytes().await.unwrap(), data);
    cluster.stop().await;
}

#[tokio::test]
async fn a_reader_reports_lost_chunks_and_finds_rebuilt_ones() {
    let cluster = StoreFixture::start().await;
    let (stones, o) = (stones(&cluster.client), object("o"));
    let open = UploadFixture::new(&cluster.client, "o", "EC").await;
    // The first part is longer than the read-ahead.
    let data = open.complete_with_sizes(&[2 << 20, 1000]).await;
    let chunks = stones.locate_object(&o).await.unwrap().chunks;
    let last = &chunks[chunks.len() - 6..];
    let mut slow_download = stones.get_object(&o).await.unwrap();
    let first_bytes = slow_download.try_next().await.unwrap().unwrap();

    remove_chunk(&cluster, &last[0]);
    assert!(!stones.head_object(&o).trust(TrustLevel::Complete).await.unwrap());
    let reading = async {
        // Read repeatedly: a read whose hedged fetch finishes before the 404 arrives does not report the lost chunk.
        while !stones.head_object(&o).trust(TrustLevel::Complete).await.unwrap() {
            stones.get_object(&o).range(2 << 20..).await.unwrap().bytes().await.unwrap();
            tokio::time::sleep(Duration::from_millis(100)).await;
        }
    };
    within("the chunk is rebuilt", reading).await;
    // Of the chunks in the slow reader's map, three remain; it needs four.
    last[1..3].iter().for_each(|chunk| remove_chunk(&cluster, chunk));
    assert!([first_bytes, slow_download.bytes().await.unwrap()].concat() == data);
    cluster.stop().await;
}

#[tokio::test]
async fn a_download_outlasts_the_grace_of_its_deleted_object() {
    let cluster = StoreFixture::start_with_grace(Duration::from_secs(5)).await;
    let (client, stones) = (&cluster.client, stones(&cluster.client));
    // Both objects are longer than the read-ahead.
    let parts =
        UploadFixture::new(client, "parts", "EC").await.complete_with_sizes(&[3 << 20, 1000]).await;
    stones.put_object(&object("plain"), parts.clone()).await.unwrap();
    let files = cluster.chunk_file_count();
    UploadFixture::new(client, "unread", "EC").await.complete_with_sizes(&[1000]).await;
    let mut downloads = Vec::new();
    for name in ["parts", "plain"].map(object) {
        downloads.push(stones.get_object(&name).await.unwrap());
        stones.delete_object(&name).await.unwrap();
    }
    stones.delete_object(&object("unread")).await.unwrap();
    wait_for("the end of a later deletion's grace period", || cluster.chunk_file_count() <= files)
        .await;
    assert_eq!(cluster.chunk_file_count(), files);
    for download in downloads {
        assert!(download.bytes().await.unwrap() == parts);
    }
    wait_for("deletion of the chunks after their downloads", || cluster.chunk_file_count() == 0)
        .await;
    cluster.stop().await;
}

#[tokio::test]
async fn link_reports_the_tolerance_of_its_parts() {
    let cluster = StoreFixture::start().await;
    let (stones, open) =
        (stones(&cluster.client), UploadFixture::new(&cluster.client, "o", "EC").await);
    open.complete_with_sizes(&[1000, 0, 9]).await;
    let link = stones.link_object(&object("o")).to(&open.account, &open.container, &object("p"));
    let linked = link.await.unwrap();
    assert_eq!((linked.tolerance, linked.dropped), (2, 0));
    cluster.stop().await;
}

#[tokio::test]
async fn links_and_snapshots_have_the_same_parts_and_chunks_of_their_own() {
    let cluster = StoreFixture::start_without_grace().await;
    let (client, o) = (&cluster.client, object("o"));
    let (stones, open) = (stones(client), UploadFixture::new(client, "o", "TINY").await);
    // More parts than are linked concurrently, an empty part, and one whose chunk map is staged.
    let data = open.complete_with_sizes(&[&[7; 16][..], &[0, 33 << 16]].concat()).await;
    let (source, files) = (stones.show_object(&o).await.unwrap(), cluster.chunk_file_count());
    let (acme, linked, frozen) = (&open.account, container("linked"), container("frozen"));
    let link = || stones.link_object(&o).to(acme, &linked, &o).condition(Condition::Absent);
    let first = link().delete_at(Some(tomorrow())).repeatable([1; 32], 1).await.unwrap();
    assert_eq!(link().repeatable([1; 32], 2).await.unwrap().version, first.version);
    assert!(matches!(link().await, Err(Error::Precondition(_))));
    let query = UploadsQuery { limit: 9, ..UploadsQuery::default() };
    assert_eq!(client.list_uploads(acme, &linked, query).await.unwrap().items, []);
    client.snapshot_container(acme, &open.container, acme, &frozen).await.unwrap();
    stones.delete_object(&o).await.unwrap();
    wait_for("deletion of the chunks of the source and of duplicate links", || {
        cluster.chunk_file_count() == 2 * files
    })
    .await;
    for copy in [&linked, &frozen] {
        assert!(read(client, acme, copy, &o).await.unwrap() == data);
        let opened = client.get_object(acme, copy, &o).open().await.unwrap();
        assert_eq!(opened.object().description, source.description);
        assert_eq!(opened.object().entry.delete_at.is_some(), *copy == linked);
        let (offset, part) = opened.part(18).await.unwrap().unwrap();
        assert_eq!((offset, part.number, part.salt), (7 * 16, 36, Some([18; 12])));
    }
    cluster.stop().await;
}
