//! Reads through `AsyncRead` and `AsyncSeek`, and with Rust's ranges.

use crate::{
    cluster::{StoreFixture, object, stones, test_data, wait_for},
    uploads::UploadFixture,
};
use cairn_client::{Error, InContainer, ObjectReader};
use std::io::{self, ErrorKind, SeekFrom};
use tokio::io::{AsyncBufReadExt, AsyncReadExt, AsyncSeekExt};

const KIB: u64 = 1024;

async fn open(container: &InContainer, name: &str) -> ObjectReader {
    container.get_object(&object(name)).open().await.unwrap().reader()
}

async fn read_at(reader: &mut ObjectReader, offset: u64, length: u64) -> io::Result<Vec<u8>> {
    reader.seek(SeekFrom::Start(offset)).await?;
    let mut bytes = Vec::new();
    reader.take(length).read_to_end(&mut bytes).await?;
    Ok(bytes)
}

#[tokio::test]
async fn rust_ranges_select_the_bytes_of_a_slice() {
    let cluster = StoreFixture::start().await;
    let (stones, o) = (stones(&cluster.client), object("o"));
    stones.put_object(&o, "a heap of stones").await.unwrap();
    let get = stones.get_object(&o).range(2..6).range(..2).range(10..).range(6..=8).range(..=0);
    assert_eq!(get.range(15..99).await.unwrap().bytes().await.unwrap(), "heapa stones ofas");
    for empty in [0..0, 4..4] {
        assert!(matches!(stones.get_object(&o).range(empty).await, Err(Error::Invalid(_))));
    }
    let missing = stones.get_object(&object("missing")).await.unwrap_err();
    assert_eq!(io::Error::from(missing).kind(), ErrorKind::NotFound);
    cluster.stop().await;
}

#[tokio::test]
async fn a_reader_behaves_like_a_file_for_every_kind_of_object() {
    let cluster = StoreFixture::start_packing().await;
    let stones = stones(&cluster.client);
    let upload = UploadFixture::new(&cluster.client, "parts", "EC").await;
    let mut objects = vec![("parts", upload.complete_with_sizes(&[300_000, 1, 400_000]).await)];
    for (name, size, encrypts) in [
        ("empty", 0, false),
        ("small", 128 << 10, false),
        ("small, encrypted", 100_000, true),
        ("large", 900_001, false),
        ("large, encrypted", 900_001, true),
    ] {
        let put = stones.put_object(&object(name), test_data(size));
        let put = if encrypts { put.encrypt() } else { put };
        put.await.unwrap();
        objects.push((name, test_data(size)));
    }
    cluster.pack().await;
    for (name, data) in objects {
        let (mut reader, size) = (open(&stones, name).await, data.len() as u64);
        let offsets = [size.saturating_sub(1), 0, 5, 70_000, 65_535, 299_999, 400_000, size, 3];
        for (offset, length) in offsets.into_iter().zip([9, 70_000, 1].into_iter().cycle()) {
            let expected = offset.min(size) as usize..(offset + length).min(size) as usize;
            let bytes = read_at(&mut reader, offset, length).await.unwrap();
            assert!(bytes == data[expected], "{name} at {offset}");
        }
        assert!(read_at(&mut reader, 0, u64::MAX).await.unwrap() == data, "{name}");
        let before_start = reader.seek(SeekFrom::End(-1 - size as i64)).await;
        assert_eq!(before_start.unwrap_err().kind(), ErrorKind::InvalidInput);
        assert_eq!(reader.seek(SeekFrom::Current(7)).await.unwrap(), size + 7);
        assert!(reader.fill_buf().await.unwrap().is_empty());
    }
    cluster.stop().await;
}

#[tokio::test]
async fn requests_are_short_after_a_seek_and_grow_while_reading_goes_on() {
    let cluster = StoreFixture::start().await;
    let stones = stones(&cluster.client);
    stones.put_object(&object("o"), test_data(3 << 20)).await.unwrap();
    let mut reader = open(&stones, "o").await;
    let fetched = || cluster.client.counters().bytes_read();

    let mut expected = 0;
    for (offset, request) in [(1000, 64), (1064, 256), (100, 64)] {
        reader.seek(SeekFrom::Start(offset * KIB)).await.unwrap();
        for _ in 0..request {
            reader.read_exact(&mut [0; KIB as usize]).await.unwrap();
            reader.stream_position().await.unwrap();
            assert_eq!(fetched(), expected + request * KIB, "at {offset} KiB");
        }
        expected += request * KIB;
    }
    // A long read is one request of its own length.
    reader.seek(SeekFrom::Start(2000 * KIB)).await.unwrap();
    reader.read_exact(&mut vec![0; 500_000]).await.unwrap();
    assert_eq!(fetched(), expected + 500_000);
    cluster.stop().await;
}

#[tokio::test]
async fn a_reader_keeps_the_old_bytes_while_their_chunks_exist() {
    let cluster = StoreFixture::start().await;
    let (stones, o, data) = (stones(&cluster.client), object("o"), test_data(600_000));
    stones.put_object(&o, data.clone()).await.unwrap();
    let mut reader = open(&stones, "o").await;
    assert!(read_at(&mut reader, 0, 10).await.unwrap() == data[..10]);
    stones.put_object(&o, vec![0; 700_000]).await.unwrap();
    assert!(read_at(&mut reader, 10, u64::MAX).await.unwrap() == data[10..]);
    cluster.stop().await;
}

#[tokio::test]
async fn a_reader_fails_once_its_bytes_are_gone() {
    let cluster = StoreFixture::start_without_grace().await;
    let (stones, o) = (stones(&cluster.client), object("o"));
    stones.put_object(&o, test_data(500_000)).await.unwrap();
    let chunk_count = cluster.chunk_file_count();
    let mut reader = open(&stones, "o").await;
    read_at(&mut reader, 0, 10).await.unwrap();
    stones.put_object(&o, vec![0; 500_000]).await.unwrap();
    wait_for("deletion of the old chunks", || cluster.chunk_file_count() == chunk_count).await;
    for _ in 0..2 {
        let error = read_at(&mut reader, 400_000, 10).await.unwrap_err();
        assert!(error.to_string().contains("replaced"), "{error}");
        assert!(matches!(error.downcast(), Ok(Error::Unavailable(_))));
    }
    cluster.stop().await;
}

#[tokio::test]
async fn a_reader_never_sees_bytes_that_were_appended_after_a_truncation() {
    let cluster = StoreFixture::start_without_grace().await;
    let (stones, o) = (stones(&cluster.client), object("o"));
    stones.put_object(&o, test_data(512 << 10)).await.unwrap();
    let chunk_count = cluster.chunk_file_count();
    let mut reader = open(&stones, "o").await;
    // The version keeps its number and its size.
    stones.truncate_object(&o, 256 * KIB).await.unwrap();
    stones.append_object(&o, vec![0; 256 << 10]).await.unwrap();
    wait_for("deletion of the old chunks", || cluster.chunk_file_count() == chunk_count).await;
    let error = read_at(&mut reader, 400_000, 10).await.unwrap_err();
    assert!(error.to_string().contains("replaced"), "{error}");
    cluster.stop().await;
}
