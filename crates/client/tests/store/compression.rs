//! Compressed data reads back as it was written, through every way of reading and changing it.

use crate::{
    cluster::{StoreFixture, account, container, object, policy, stones, test_data, within},
    reencoding::set_free,
};
use bytes::Bytes;
use cairn_client::InContainer;
use model::{BLOCK_BYTES, Extent, Role, Worker, WorkerChange};
use operator::ClientExt;
use std::{ops::Range, time::Duration};

/// Lines like those of a log, no two of them equal.
fn text(length: usize) -> Bytes {
    let lines = (0u64..).map(|line| format!("{line} GET /films/{} 200\n", line * 7919 % 1000));
    lines.flat_map(String::into_bytes).take(length).collect()
}

fn noise(length: usize) -> Bytes {
    let mut bytes = vec![0; length];
    blake3::Hasher::new().finalize_xof().fill(&mut bytes);
    bytes.into()
}

async fn extents(bucket: &InContainer, name: &str) -> Vec<Extent> {
    bucket.place_of_object(&object(name)).await.unwrap().located.object.extents().to_vec()
}

async fn is_compressed(bucket: &InContainer, name: &str) -> bool {
    extents(bucket, name).await.iter().any(Extent::is_compressed)
}

fn packs(cluster: &StoreFixture) -> Vec<Extent> {
    let packs_of = |partition: &meta::packs::PartitionHandle| {
        state::read::packs(&*partition.partition.local_view(), None, usize::MAX).unwrap()
    };
    cluster.node.partition_handles().iter().flat_map(packs_of).map(|pack| pack.extent).collect()
}

async fn assert_whole(bucket: &InContainer, name: &str, data: &[u8]) {
    let download = bucket.get_object(&object(name)).await.expect(name);
    assert!(download.bytes().await.expect(name) == data, "{name} has other bytes");
}

async fn assert_range(bucket: &InContainer, name: &str, data: &[u8], range: Range<u64>) {
    let download = bucket.get_object(&object(name)).range(range.clone()).await.unwrap();
    let expected = &data[range.start as usize..range.end as usize];
    assert!(download.bytes().await.unwrap() == expected, "{name} has other bytes in {range:?}");
}

async fn assert_ranges(bucket: &InContainer, name: &str, data: &[u8]) {
    assert_whole(bucket, name, data).await;
    let length = data.len() as u64;
    for boundary in (BLOCK_BYTES..length).step_by(BLOCK_BYTES as usize) {
        assert_range(bucket, name, data, boundary - 1..boundary + 1).await;
    }
    assert_range(bucket, name, data, length / 3..length - 1).await;
}

/// Returns how much data the pass had to leave as it is.
async fn run_pass(cluster: &StoreFixture) -> u64 {
    let operator = cluster.client.cluster();
    let run = WorkerChange { run: true, ..WorkerChange::default() };
    let setting = operator.set_worker(Worker::Reencode, run).await.unwrap();
    let waiting = async {
        loop {
            let mut survey = operator.survey().await.unwrap();
            survey.settings.set(Worker::Reencode, setting);
            let health = survey.worker(Worker::Reencode);
            if !health.requested {
                return health.last.unwrap().stuck;
            }
            tokio::time::sleep(Duration::from_millis(50)).await;
        }
    };
    within("the pass ends", waiting).await
}

#[tokio::test(flavor = "multi_thread")]
async fn ranges_are_right_with_as_many_chunks_missing_as_the_code_allows() {
    let codes = [
        ("K1", "plain/nb_copy=3"),
        ("K3", "ec/k=3,m=2"),
        ("K4", "ec/k=4,m=2"),
        ("K6", "ec/k=6,m=1"),
    ];
    let cluster = StoreFixture::start_with(None, |config| {
        config.policies.extend(codes.map(|(name, method)| policy(name, method, 5)));
    })
    .await;
    cluster.pause_repairs().await;
    let (stones, data) = (stones(&cluster.client), [text(700_000), test_data(1_800_001)].concat());
    for (name, _) in codes {
        stones.put_object(&object(name), data.clone()).policy(name.parse().unwrap()).await.unwrap();
        let extent = extents(&stones, name).await.remove(0);
        assert!(extent.saved_bytes() > 500_000 && extent.metachunks.len() > 1, "{extent:?}");
        assert_ranges(&stones, name, &data).await;
        let lost = extent
            .chunks()
            .filter(|(_, chunk)| usize::from(chunk.position) < extent.method.parity());
        lost.for_each(|(volume, chunk)| {
            std::fs::remove_file(cluster.chunk_path(volume, &chunk)).unwrap()
        });
        assert_ranges(&stones, name, &data).await;
    }
    cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn appends_truncations_and_links_keep_the_bytes() {
    let cluster = StoreFixture::start().await;
    let (stones, data) = (stones(&cluster.client), text(1_000_000));
    stones.put_object(&object("log"), data.slice(..600_000)).await.unwrap();
    stones.append_object(&object("log"), data.slice(600_000..)).await.unwrap();
    assert!(extents(&stones, "log").await.iter().all(Extent::is_compressed));
    assert_ranges(&stones, "log", &data).await;
    let link = stones.link_object(&object("log"));
    link.to(&account("acme"), &container("stones"), &object("link")).await.unwrap();
    for length in [900_001, 524_288, 300_000, 1] {
        stones.truncate_object(&object("log"), length as u64).await.unwrap();
        assert_whole(&stones, "log", &data[..length]).await;
    }
    assert_ranges(&stones, "link", &data).await;
    cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn noise_is_not_compressed() {
    let cluster = StoreFixture::start().await;
    let stones = stones(&cluster.client);
    stones.put_object(&object("film"), noise(1_000_000)).await.unwrap();
    assert!(!is_compressed(&stones, "film").await);
    cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_caller_that_states_no_level_is_refused() {
    let cluster = StoreFixture::start().await;
    stones(&cluster.client).put_object(&object("log"), text(300_000)).await.unwrap();
    let error = cluster.locate_without_options("log").await.unwrap_err();
    assert!(error.message.contains("too old to read it"), "{error}");
    cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn packs_are_compressed_and_users_learn_no_stored_length() {
    let cluster = StoreFixture::start_packing().await;
    let user = cluster.create_user("ann", Role::Admin, "acme").await;
    let sizes = [4096, 30_000, 65_536, 100_000, 131_072];
    for size in sizes {
        stones(&cluster.client).put_object(&object(&size.to_string()), text(size)).await.unwrap();
    }
    cluster.pack().await;
    let [pack] = &packs(&cluster)[..] else { panic!("not one pack") };
    assert!(pack.saved_bytes() > pack.length() / 2, "{pack:?}");
    for client in [&cluster.client, &user] {
        for size in sizes {
            assert_ranges(&stones(client), &size.to_string(), &text(size)).await;
        }
    }
    let placed = format!("{:?}", stones(&user).place_of_object(&object("4096")).await.unwrap());
    assert!(!placed.contains("Compression"), "{placed}");

    cluster.pause_repairs().await;
    let (volume, chunk) = pack.chunks().next().unwrap();
    let file = std::fs::File::options().write(true).open(cluster.chunk_path(volume, &chunk));
    file.unwrap().set_len(100).unwrap();
    let checked = stones(&user).place_of_object(&object("4096")).verify(true).await.unwrap();
    assert!(format!("{checked:?}").contains("\"it fails its checks\""), "{checked:?}");
    cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_pass_applies_the_switch_to_stored_data() {
    let packing = packer::Config { segment_bytes: 512 << 10, ..crate::cluster::manual_packer() };
    let cluster = StoreFixture::start_packing_with(packing, |_| ()).await;
    cluster.disk.set_free(900 << 20);
    let (stones, operator) = (stones(&cluster.client), cluster.client.cluster());
    let objects = [("log", text(1_300_000)), ("small", text(50_000)), ("film", noise(400_000))];
    operator.set_compression(false).await.unwrap();
    for (name, data) in &objects {
        stones.put_object(&object(name), data.clone()).await.unwrap();
    }
    cluster.pack().await;
    assert!(!is_compressed(&stones, "log").await && !packs(&cluster)[0].is_compressed());
    let film = extents(&stones, "film").await;
    for is_on in [true, false] {
        operator.set_compression(is_on).await.unwrap();
        assert_eq!(run_pass(&cluster).await, 0);
        let all = [extents(&stones, "log").await, packs(&cluster)].concat();
        assert!(all.iter().all(|extent| extent.is_compressed() == is_on), "{all:?}");
        assert_eq!(extents(&stones, "film").await, film);
        for (name, data) in &objects {
            assert_whole(&stones, name, data).await;
        }
    }
    cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_pass_adds_nothing_to_nearly_full_volumes_and_counts_what_it_leaves() {
    let cluster = StoreFixture::start_packing().await;
    let (stones, operator) = (stones(&cluster.client), cluster.client.cluster());
    set_free(&cluster, 900 << 20).await;
    stones.put_object(&object("log"), text(600_000)).await.unwrap();
    stones.put_object(&object("small"), text(50_000)).await.unwrap();
    cluster.pack().await;
    let before = (extents(&stones, "log").await, packs(&cluster));
    operator.set_compression(false).await.unwrap();

    set_free(&cluster, 90 << 20).await;
    assert_eq!(run_pass(&cluster).await, 2);
    assert_eq!((extents(&stones, "log").await, packs(&cluster)), before);

    set_free(&cluster, 900 << 20).await;
    assert_eq!(run_pass(&cluster).await, 0);
    assert!(!is_compressed(&stones, "log").await);
    cluster.stop().await;
}
