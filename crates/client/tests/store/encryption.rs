//! Objects that the library encrypts and decrypts.

mod keys;

use crate::{
    cluster::{StoreFixture, account, container, object, revisions, stones, test_data},
    uploads::UploadFixture,
};
use bytes::Bytes;
use cairn_client::{
    Error, InContainer, Part, Source, admin::Role, requests::CreateUpload, types::Protection,
};
use cipher::{HEADER_BYTES, SEGMENT_BYTES as SEGMENT};
use futures::{StreamExt, TryStreamExt, stream};
use md5::{Digest, Md5};
use std::{io::Cursor, time::Duration};

const STORED_SEGMENT: usize = SEGMENT + 16;

async fn read(container: &InContainer, name: &str) -> Result<Bytes, Error> {
    container.get_object(&object(name)).await?.bytes().await
}

/// The stored bytes and the sealed key.
async fn stored(container: &InContainer, name: &str) -> (Bytes, Protection) {
    let download = container.get_object(&object(name)).cipher_text().await.unwrap();
    let encryption = download.object().encryption.clone();
    (download.bytes().await.unwrap(), Protection { encryption, ..Protection::default() })
}

/// Completes an upload with parts of these sizes, numbered 2, 4, 6 and so on.
async fn complete(upload: &UploadFixture, sizes: &[usize]) -> (Bytes, Vec<Part>) {
    let data = test_data(sizes.iter().sum());
    let mut rest = data.clone();
    let put = |(n, size): (u32, &usize)| upload.put(2 * n, rest.split_to(*size)).into_future();
    let puts = stream::iter((1..).zip(sizes)).map(put).buffered(64);
    let parts: Vec<_> = puts.try_collect().await.unwrap();
    assert_eq!(upload.complete(&parts).await.unwrap().size, data.len() as u64);
    (data, parts)
}

/// Reads the whole object, and ranges around the boundaries of segments.
async fn assert_reads(container: &InContainer, name: &str, data: &Bytes) {
    assert!(read(container, name).await.unwrap() == data, "{name}");
    let ends =
        [0, SEGMENT - 1, SEGMENT, SEGMENT + 1, 2 * SEGMENT + 6, data.len().saturating_sub(1)];
    let mut ranges = Vec::from_iter(ends.windows(2).map(|ends| (ends[0], ends[1])).rev());
    ranges.retain(|(first, last)| first <= last && *last < data.len());
    let expected =
        Vec::from_iter(ranges.iter().map(|(first, last)| &data[*first..=*last])).concat();
    if !ranges.is_empty() {
        let ranges = ranges.into_iter().map(|(first, last)| (first as u64, last as u64));
        let download = container.get_object(&object(name)).ranges(ranges).await.unwrap();
        assert_eq!(download.object().entry.size, data.len() as u64);
        assert!(download.bytes().await.unwrap() == expected, "{name}");
    }
}

#[tokio::test]
async fn plaintext_and_sizes_survive_packing_links_snapshots_and_reencoding() {
    let cluster = StoreFixture::start_packing().await;
    let client = &cluster.create_user("alice", Role::Admin, "acme").await;
    let (stones, acme) = (stones(client), account("acme"));
    let upload = UploadFixture::with(client, "parts", CreateUpload::encrypt).await;
    let (data, parts) = complete(&upload, &[SEGMENT + 1, 0, 5, 2 * SEGMENT, 0]).await;
    let name = object("parts");
    let listed = client.list_parts(&acme, &upload.container, &name, upload.upload.id, 0, 9);
    assert_eq!(listed.await.unwrap().parts, parts);
    let opened = stones.get_object(&name).open().await.unwrap();
    let third = (SEGMENT as u64 + 1, parts[2].clone());
    assert_eq!(opened.part(3).await.unwrap().as_ref(), Some(&third));
    assert_eq!(opened.parts(third.0..third.0 + 5).try_collect::<Vec<_>>().await.unwrap(), [third]);

    let mut objects = vec![("parts".to_owned(), data)];
    for size in [0, 1, SEGMENT, SEGMENT + 1, 2 * SEGMENT, 600_000] {
        let (name, data) = (size.to_string(), test_data(size));
        for source in [data.clone().into(), Source::reader(Cursor::new(data.clone()))] {
            let put = stones.put_object(&object(&name), source).encrypt();
            let put = put.expect_etag(blake3::hash(&data).to_string()).await.unwrap();
            assert_eq!((put.size, put.total), (size as u64, size as u64));
            assert_eq!(put.etag(), hex::encode(Md5::digest(&data)));
        }
        assert_eq!(stored(&stones, &name).await.0.len() as u64, cipher::stored_size(size as u64));
        assert_reads(&stones, &name, &data).await;
        objects.push((name, data));
    }
    cluster.pack().await;
    let [linked, frozen] = ["linked", "frozen"].map(container);
    client.snapshot_container(&acme, &upload.container, &acme, &frozen).await.unwrap();
    let copies = [&upload.container, &linked, &frozen].map(|name| client.container(&acme, name));
    for (name, data) in &objects {
        let (o, size) = (&object(name), data.len() as u64);
        assert_eq!(stones.link_object(o).to(&acme, &linked, o).await.unwrap().size, size);
        assert_eq!(stones.place_of_object(o).await.unwrap().located.object.entry.size, size);
        assert_eq!(stones.truncate_object(o, size).await.unwrap().before, size);
        assert!(matches!(stones.truncate_object(o, size ^ 1).await, Err(Error::Invalid(_))));
        assert!(stones.append_object(o, "clear").await.is_err());
        let change = stones.change_policy(o, "COPIES".parse().unwrap());
        assert!(change.wait(Duration::from_secs(60)).await.unwrap().done);
        for copy in &copies {
            assert_reads(copy, name, data).await;
        }
    }
    let total: u64 = objects.iter().map(|(_, data)| data.len() as u64).sum();
    for copy in &copies {
        assert_eq!(revisions(copy).await.iter().map(|entry| entry.size).sum::<u64>(), total);
        assert_eq!(copy.show_container().await.unwrap().bytes, total);
    }
    cluster.stop().await;
}

/// Checks that a read fails, after at most the first `intact` bytes of `data`.
async fn assert_not_served(container: &InContainer, data: &[u8], intact: usize) {
    let get = || container.get_object(&object("changed"));
    let mut items: Vec<_> = get().await.unwrap().collect().await;
    assert!(matches!(items.pop(), Some(Err(Error::Corrupt(_)))));
    assert!(data[..intact].starts_with(&Vec::from_iter(items.into_iter().flatten()).concat()));
    let mut byte = get().range((intact as u64, intact as u64)).await.unwrap();
    assert!(matches!(byte.next().await, Some(Err(Error::Corrupt(_)))));
}

/// The changed ciphertext is uploaded as it is, so its block checksums and its hash are valid.
#[tokio::test]
async fn flipped_swapped_and_cut_segments_are_never_served() {
    let cluster = StoreFixture::start_packing().await;
    let (client, stones, data) = (&cluster.client, stones(&cluster.client), test_data(3 * SEGMENT));
    for name in ["o", "other"] {
        stones.put_object(&object(name), data.clone()).encrypt().await.unwrap();
    }
    let (good, protection) = stored(&stones, "o").await;
    let put = |bytes: Vec<u8>| {
        stones.put_object(&object("changed"), bytes).protection(protection.clone())
    };
    let start = |segment| HEADER_BYTES + segment * STORED_SEGMENT;
    let changed = |change: &dyn Fn(&mut Vec<u8>)| {
        let mut bytes = good.to_vec();
        change(&mut bytes);
        bytes
    };
    put(changed(&|bytes| bytes[..HEADER_BYTES].fill(0))).await.unwrap();
    assert_reads(&stones, "changed", &data).await;
    for (bytes, intact_segments) in [
        (changed(&|bytes| bytes[start(1) + 9] ^= 1), 1),
        (changed(&|bytes| bytes[start(3) - 1] ^= 1), 2),
        (changed(&|bytes| bytes[start(0)..start(2)].rotate_left(STORED_SEGMENT)), 0),
        (changed(&|bytes| bytes.truncate(start(2))), 1),
        (changed(&|bytes| bytes.truncate(start(1))), 0),
        (changed(&|bytes| bytes.truncate(start(3) - 1)), 2),
        (stored(&stones, "other").await.0.to_vec(), 0),
    ] {
        put(bytes).await.unwrap();
        assert_not_served(&stones, &data, intact_segments * SEGMENT).await;
    }
    assert!(matches!(put(good[..80].to_vec()).await, Err(Error::Invalid(_))));

    let upload = UploadFixture::with(client, "parts", CreateUpload::encrypt).await;
    let first_attempt = upload.put(2, test_data(100)).await.unwrap();
    let (data, parts) = complete(&upload, &[100, 100]).await;
    assert!(first_attempt.md5 == parts[0].md5 && first_attempt.salt != parts[0].salt);
    let (good, protection) = stored(&stones, "parts").await;
    let copy = UploadFixture::with(client, "changed", |create| create.protection(protection)).await;
    let first = || good.slice(..good.len() / 2);
    let put = |number| copy.put(number, first()).salt(parts[0].salt.unwrap());
    copy.complete(&[put(2).await.unwrap(), put(4).await.unwrap()]).await.unwrap();
    assert_not_served(&stones, &data, 100).await;
    cluster.stop().await;
}

#[tokio::test]
async fn lengths_hashes_and_files_are_checked_as_plaintext() {
    let cluster = StoreFixture::start_packing().await;
    let (stones, o) = (stones(&cluster.client), object("o"));
    let put = |source: Source| stones.put_object(&o, source).encrypt();
    for (expected, actual) in [(0, 1), (1, 0), (9, 5), (300_000, 300_001), (300_001, 300_000)] {
        let error =
            put(test_data(actual as usize).into()).expect_length(expected).await.unwrap_err();
        assert_eq!(error.to_string(), Error::LengthMismatch { expected, actual }.to_string());
    }
    let wrong = put("data".into()).expect_etag("0".repeat(32)).await;
    assert!(matches!(wrong, Err(Error::EtagMismatch { .. })));
    assert!(matches!(stones.append_object(&o, "more").encrypt().await, Err(Error::Invalid(_))));
    assert!(revisions(&stones).await.is_empty());

    let dir = tempfile::tempdir().unwrap();
    for (later, is_stored) in [("a log that grew", true), ("another text", false)] {
        let path = dir.path().join("log");
        std::fs::write(&path, "a log").unwrap();
        let source = Source::file(&path).await.unwrap();
        let source = source.watched(move |_| std::fs::write(&path, later).unwrap());
        assert_eq!(put(source).await.is_ok(), is_stored);
    }
    assert_eq!(read(&stones, "o").await.unwrap(), "a log");
    cluster.stop().await;
}

#[tokio::test]
async fn a_read_continues_across_pages_of_parts() {
    let cluster = StoreFixture::start().await;
    let options = |create: CreateUpload| create.policy("TINY".parse().unwrap()).encrypt();
    let upload = UploadFixture::with(&cluster.client, "o", options).await;
    let (data, _) = complete(&upload, &[2; 1002]).await;
    let download = stones(&cluster.client).get_object(&object("o")).range(1..).await.unwrap();
    assert!(download.bytes().await.unwrap() == data[1..]);
    cluster.stop().await;
}
