//! Reads of inline and packed objects, with damage and moves.

use super::{network::LossyNetwork, place, read};
use crate::cluster::{StoreFixture, object, stones, test_data, within};
use cairn_client::{ByteRange, Error, Which, admin::Role, requests::TrustLevel, types::Rules};
use std::{fs, path::PathBuf, time::Duration};

/// Starts a cluster whose only pack holds `o` and then `p`.
async fn start_with_pack() -> StoreFixture {
    let cluster = StoreFixture::start_packing().await;
    for (name, size) in [("o", 100), ("p", 4000)] {
        stones(&cluster.client).put_object(&object(name), test_data(size)).await.unwrap();
    }
    cluster.pack().await;
    cluster
}

/// The files of the chunks that hold `o`.
async fn files(cluster: &StoreFixture) -> Vec<PathBuf> {
    let placed = stones(&cluster.client).place_of_object(&object("o")).await.unwrap();
    let chunks = placed.located.chunks.into_iter();
    chunks.map(|chunk| cluster.chunk_path(chunk.volume.unwrap().id, &chunk.name)).collect()
}

#[tokio::test]
async fn daemons_and_users_read_ranges_of_inline_and_packed_objects() {
    let cluster = StoreFixture::start_packing().await;
    let user = cluster.create_user("bob", Role::Reader, "acme").await;
    let mut stored = Vec::new();
    // The last object crosses a metachunk boundary.
    for policy in ["EC", "COPIES"] {
        for size in [10, 100_000, 90_000, 128 << 10] {
            let o = object(&format!("{policy}{size}"));
            let put = stones(&cluster.client).put_object(&o, test_data(size));
            put.policy(policy.parse().unwrap()).await.unwrap();
            stored.push((o, test_data(size)));
        }
    }
    for _inline_then_packed in 0..2 {
        for stones in [stones(&cluster.client), stones(&user)] {
            for (o, bytes) in &stored {
                let download = stones.get_object(o).range(3..).range(0..=4).await.unwrap();
                assert_eq!(download.bytes().await.unwrap(), [&bytes[3..], &bytes[..5]].concat());
                assert!(stones.head_object(o).trust(TrustLevel::Complete).await.unwrap());
                assert!(place(&stones, o.as_str()).await.is_some());
            }
        }
        cluster.pack().await;
    }
    cluster.stop().await;
}

#[tokio::test]
async fn a_flipped_bit_reaches_no_reader_of_a_range() {
    let cluster = start_with_pack().await;
    let (stones, file) = (stones(&cluster.client), files(&cluster).await.remove(0));
    let mut chunk = fs::read(&file).unwrap();
    chunk[50] ^= 1;
    fs::write(&file, &chunk).unwrap();
    // The neighboring object shares the damaged block.
    assert_eq!(read(&stones, "p").await, test_data(4000));
    let download = stones.get_object(&object("o")).range(50..=50).await.unwrap();
    assert_eq!(download.bytes().await.unwrap(), test_data(51).slice(50..));
    let repair = stones.repair_object(&object("o")).wait(Duration::from_secs(60));
    assert!(repair.await.unwrap().is_whole());
    assert!(place(&stones, "o").await.is_some());
    cluster.stop().await;
}

#[tokio::test]
async fn read_triggers_the_repair_of_a_missing_pack_chunk() {
    let cluster = start_with_pack().await;
    let stones = stones(&cluster.client);
    fs::remove_file(&files(&cluster).await[0]).unwrap();
    let repaired = async {
        while !files(&cluster).await.iter().all(|file| file.exists()) {
            assert_eq!(read(&stones, "o").await, test_data(100));
            tokio::time::sleep(Duration::from_millis(20)).await;
        }
    };
    within("the chunk is rebuilt", repaired).await;
    cluster.stop().await;
}

#[tokio::test]
async fn trust_levels_look_at_the_chunks_of_the_pack() {
    let cluster = start_with_pack().await;
    cluster.pause_repairs().await;
    let callers =
        [stones(&cluster.client), stones(&cluster.create_user("bob", Role::Reader, "acme").await)];
    for (file, readable) in files(&cluster).await.iter().zip([true, true, false]) {
        fs::remove_file(file).unwrap();
        for stones in &callers {
            let head = |trust| stones.head_object(&object("o")).trust(trust);
            assert!(!head(TrustLevel::Complete).await.unwrap());
            assert_eq!(head(TrustLevel::Readable).await.unwrap(), readable);
        }
    }
    for stones in &callers {
        let bytes = async { stones.get_object(&object("o")).await?.bytes().await }.await;
        assert!(matches!(bytes, Err(Error::Corrupt(_))), "{bytes:?}");
    }
    cluster.stop().await;
}

#[tokio::test]
async fn read_decodes_around_an_unresponsive_volume() {
    let cluster = start_with_pack().await;
    let placed = stones(&cluster.client).place_of_object(&object("o")).await.unwrap();
    let discard = Some(placed.located.chunks[0].name.to_string());
    let client = LossyNetwork { discard, ..LossyNetwork::default() }.client(&cluster).await;
    assert_eq!(read(&stones(&client), "o").await, test_data(100));
    assert_eq!((client.counters().stripes_decoded(), client.counters().bytes_read()), (1, 100));
    cluster.stop().await;
}

#[tokio::test]
async fn read_follows_an_object_whose_pack_was_deleted() {
    let cluster = start_with_pack().await;
    let (stones, o) = (stones(&cluster.client), object("o"));
    let (opened, old_files) = (stones.get_object(&o).open().await.unwrap(), files(&cluster).await);
    let read = || opened.read([ByteRange::From(0)]).unwrap().bytes();
    stones.delete_object(&object("p")).await.unwrap();
    cluster.compact_packs().await;
    old_files.iter().for_each(|file| fs::remove_file(file).unwrap());
    assert_eq!(read().await.unwrap(), test_data(100));
    stones.append_object(&o, "more").await.unwrap();
    assert_eq!(read().await.unwrap(), test_data(100));
    stones.truncate_object(&o, 10).await.unwrap();
    assert!(matches!(read().await, Err(Error::Unavailable(_))));
    cluster.stop().await;
}

#[tokio::test]
async fn failed_read_of_an_overwritten_object_does_not_report_it_missing() {
    let cluster = StoreFixture::start_packing().await;
    let (stones, o) = (stones(&cluster.client), object("o"));
    cluster.pause_repairs().await;
    // The first object is packed, and the second has chunks of its own.
    for size in [100, 200_000] {
        let version = stones.put_object(&o, test_data(size)).await.unwrap().version;
        cluster.pack().await;
        let mut opened = Vec::new();
        for which in [Which::Current, Which::Null, Which::Number(version)] {
            opened.push(stones.get_object(&o).which(which).open().await.unwrap());
        }
        let read = |n: usize| opened[n].read([ByteRange::From(0)]).unwrap().bytes();
        files(&cluster).await.iter().for_each(|file| fs::remove_file(file).unwrap());

        stones.put_object(&o, "new").await.unwrap();
        assert!(matches!(read(0).await, Err(Error::Unavailable(_))));
        assert!(matches!(read(1).await, Err(Error::Unavailable(_))));
        assert!(matches!(read(2).await, Err(Error::NoSuchObject(_))));
        stones.delete_object(&o).await.unwrap();
        assert!(matches!(read(0).await, Err(Error::NoSuchObject(_))));
    }
    cluster.stop().await;
}

#[tokio::test]
async fn show_with_rules_omits_the_method_of_a_packed_object() {
    let cluster = start_with_pack().await;
    let native = stones(&cluster.client).show_object(&object("o")).await.unwrap();
    let info =
        stones(&cluster.client.with_rules(Rules::S3)).show_object(&object("o")).await.unwrap();
    assert!(native.method.is_some());
    assert_eq!((info.method, info.entry.hash), (None, native.entry.hash));
    cluster.stop().await;
}
