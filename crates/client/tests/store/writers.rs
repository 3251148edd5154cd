//! Uploads through `AsyncWrite`.

use crate::cluster::{StoreFixture, object, stones, test_data, wait_for, within};
use bytes::Bytes;
use cairn_client::{Condition, Error, InContainer, PutObject, admin::Role};
use futures::FutureExt;
use std::io::ErrorKind;
use tokio::io::AsyncWriteExt;

async fn read(container: &InContainer) -> Result<Bytes, Error> {
    container.get_object(&object("o")).await?.bytes().await
}

#[tokio::test]
async fn a_writer_stores_its_data_and_options_when_it_is_finished() {
    let cluster = StoreFixture::start_packing().await;
    let (stones, o) = (stones(&cluster.client), object("o"));
    for (size, encrypts) in [(0, false), (10, true), (700_001, false), (700_001, true)] {
        let data = test_data(size);
        let write = stones.write_object(&o).options(|put| put.mime_type("text/csv"));
        let write = if encrypts { write.options(PutObject::encrypt) } else { write };
        let mut writer = write.await.unwrap();
        for piece in data.chunks(9973) {
            writer.write_all(piece).await.unwrap();
            assert_eq!(writer.write(&[]).await.unwrap(), 0, "an empty write is not the end");
        }
        writer.flush().await.unwrap();
        assert!(!stones.head_object(&o).await.unwrap());
        assert_eq!(writer.finish().await.unwrap().size, size as u64);
        assert!(read(&stones).await.unwrap() == data);
        let shown = stones.show_object(&o).await.unwrap();
        assert_eq!((shown.entry.media_type(), shown.encryption.is_some()), ("text/csv", encrypts));
        stones.remove_object(&o).await.unwrap();
    }
    cluster.stop().await;
}

#[tokio::test]
async fn shutdown_commits_once() {
    let cluster = StoreFixture::start().await;
    let (stones, o) = (stones(&cluster.client), object("o"));
    let mut writer = stones.write_object(&o).await.unwrap();
    writer.write_all(b"stones").await.unwrap();
    writer.shutdown().await.unwrap();
    let version = stones.show_object(&o).await.unwrap().entry.version;
    assert_eq!(writer.write(b"late").await.unwrap_err().kind(), ErrorKind::BrokenPipe);
    writer.shutdown().await.unwrap();
    assert_eq!(writer.finish().await.unwrap().version, version);
    assert_eq!(read(&stones).await.unwrap(), "stones");
    cluster.stop().await;
}

#[tokio::test]
async fn a_dropped_writer_leaves_no_object_and_no_chunks() {
    let cluster = StoreFixture::start().await;
    let (stones, o) = (stones(&cluster.client), object("o"));
    let data = test_data(1 << 20);
    for knows_length in [false, true] {
        let expect = |put: PutObject| if knows_length { put.expect_length(1 << 20) } else { put };
        let mut writer = stones.write_object(&o).options(expect).await.unwrap();
        writer.write_all(&data).await.unwrap();
        wait_for("the chunks of four metachunks", || cluster.chunk_file_count() >= 4 * 6).await;
        drop(writer);
        wait_for("deletion of the chunks", || cluster.chunk_file_count() == 0).await;
        assert!(!stones.head_object(&o).await.unwrap());
    }
    cluster.stop().await;
}

#[tokio::test]
async fn a_writer_waits_for_its_upload() {
    let cluster = StoreFixture::start().await;
    let mut writer = stones(&cluster.client).write_object(&object("o")).await.unwrap();
    // The test has one thread, so the upload takes nothing until the test waits.
    let data = test_data(1 << 20);
    assert_eq!(writer.write(&data).await.unwrap(), 256 << 10);
    assert!(writer.write(&data).now_or_never().is_none());
    assert_eq!(writer.finish().await.unwrap().size, 256 << 10);
    cluster.stop().await;
}

#[tokio::test]
async fn the_error_of_the_commit_reaches_the_caller() {
    let cluster = StoreFixture::start().await;
    let (stones, o) = (stones(&cluster.client), object("o"));
    let write = async || {
        let write = stones.write_object(&o).options(|put| put.condition(Condition::Absent));
        let mut writer = write.await.unwrap();
        writer.write_all(b"loser").await.unwrap();
        writer
    };
    let (finished, mut shut_down) = (write().await, write().await);
    stones.put_object(&o, "winner").await.unwrap();
    assert!(matches!(finished.finish().await, Err(Error::Precondition(_))));
    let error = shut_down.shutdown().await.unwrap_err();
    assert!(matches!(error.downcast(), Ok(Error::Precondition(_))));
    assert!(matches!(shut_down.finish().await, Err(Error::Precondition(_))));
    assert_eq!(read(&stones).await.unwrap(), "winner");
    cluster.stop().await;
}

#[tokio::test]
async fn a_failed_upload_fails_a_write_and_all_later_calls() {
    let cluster = StoreFixture::start().await;
    stones(&cluster.client).create_container().await.unwrap();
    let stones = stones(&cluster.create_user("r", Role::Reader, "acme").await);
    let mut writer = stones.write_object(&object("o")).await.unwrap();
    let mut endless = tokio::io::repeat(7);
    let copied = within("the denial", tokio::io::copy(&mut endless, &mut writer)).await;
    assert_eq!(copied.unwrap_err().kind(), ErrorKind::PermissionDenied);
    assert_eq!(writer.write(b"x").await.unwrap_err().kind(), ErrorKind::PermissionDenied);
    assert_eq!(writer.flush().await.unwrap_err().kind(), ErrorKind::PermissionDenied);
    assert!(matches!(writer.finish().await, Err(Error::Denied(_))));
    cluster.stop().await;
}
