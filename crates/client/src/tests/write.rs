use super::cluster::{ChunkFixture, VolumeFault, policy, test_data, wait_for};
use crate::{Error, Source};
use bytes::Bytes;
use futures::StreamExt;
use md5::{Digest, Md5};
use model::VolumeId;
use std::{fs::File, io, os::unix::fs::FileExt, time::Duration};

const BLOCK: usize = 65_536;

/// Three volumes, whose writers close a metachunk if the source takes 300 ms to fill a stripe.
async fn impatient_cluster() -> ChunkFixture {
    let mut cluster = ChunkFixture::new(3).await;
    cluster.stall_timeout = Duration::from_millis(300);
    cluster
}

/// Waits until the expected number of chunk files remains.
async fn wait_for_file_count(cluster: &ChunkFixture, expected: usize) {
    let event = format!("{expected} chunk files remain");
    wait_for(&event, || cluster.chunk_file_count() == expected).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn every_size_is_written_and_read_back() {
    let cluster = ChunkFixture::new(6).await;
    for method in ["ec/algo=rs_vand,k=4,m=2", "plain/nb_copy=3", "plain/nb_copy=1"] {
        let policy = policy(method, 3);
        let stripe = BLOCK * policy.method.data();
        let metachunk = stripe * 3;
        let around = [BLOCK, stripe, metachunk, 3 * metachunk + stripe];
        let sizes = around.into_iter().flat_map(|size| [size - 1, size, size + 1]);
        for size in [0, 1, 3, 1023].into_iter().chain(sizes) {
            let data = test_data(size);
            let written = cluster.write(&policy, data.clone()).await.unwrap();
            assert_eq!(written.size, size as u64);
            assert_eq!(written.hash.0, *blake3::hash(&data).as_bytes());
            assert_eq!(written.md5.unwrap()[..], Md5::digest(&data)[..]);
            assert_eq!(written.metachunks.len(), size.div_ceil(metachunk), "{method} {size}");
            assert!(written.failures.is_empty(), "{:?}", written.failures);
            let width = policy.method.width();
            assert!(written.metachunks.iter().all(|m| m.durable() == width));
            let object = cluster.object(&policy, &written);
            let (read, damages) = cluster.read(&object, 0..size as u64).await;
            assert!(read.unwrap() == data, "{method} {size}");
            assert_eq!(damages, []);
            for (volume, name) in object.extents().iter().flat_map(|e| e.chunks()) {
                std::fs::remove_file(cluster.chunk_path(volume, &name)).unwrap();
            }
        }
    }
    assert_eq!(cluster.counters.stripes_decoded(), 0, "the healthy path decodes nothing");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn batches_end_with_their_metachunk_and_with_a_pause_of_the_source() {
    let cluster = ChunkFixture::new(6).await;
    for (method, blocks) in [("ec/algo=rs_vand,k=3,m=2", 7), ("plain/nb_copy=2", 11)] {
        let policy = policy(method, blocks);
        let stripe = BLOCK * policy.method.data();
        let data = test_data(30 * stripe + 17);
        let pieces = [0..8 * stripe + 5, 8 * stripe + 5..20 * stripe, 20 * stripe..data.len()];
        let pieces = futures::stream::iter(pieces.map(|range| data.slice(range)));
        let slow = pieces.then(|piece| async {
            tokio::time::sleep(Duration::from_millis(250)).await;
            Ok::<_, io::Error>(piece)
        });
        let written = cluster.write(&policy, Source::stream(slow)).await.unwrap();
        assert_eq!(written.md5.unwrap()[..], Md5::digest(&data)[..]);
        assert_eq!(written.metachunks.len(), data.len().div_ceil(stripe * blocks as usize));
        let object = cluster.object(&policy, &written);
        let (read, damages) = cluster.read(&object, 0..data.len() as u64).await;
        assert!(read.unwrap() == data && damages.is_empty(), "{method}");
        for (volume, name) in object.extents().iter().flat_map(|e| e.chunks()) {
            std::fs::remove_file(cluster.chunk_path(volume, &name)).unwrap();
        }
    }
}

/// A modification of a file during its upload, and whether the upload succeeds.
type FileModification = (fn(&File), bool);

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn file_upload_is_a_consistent_snapshot_or_fails() {
    const SIZE: usize = (3 << 20) + 10;
    let policy = policy("plain/nb_copy=1", 64);
    let dir = tempfile::tempdir().unwrap();
    let path = dir.path().join("log");
    let rewrite = |file: &File| {
        // Also change the size: file system clocks tick in milliseconds, so the modification time may stay the same.
        file.write_all_at(b"more", SIZE as u64).unwrap();
        file.write_all_at(&[2], 2).unwrap();
    };
    let cases: [FileModification; 6] = [
        (|_| {}, true),
        (|file| file.write_all_at(b"more", SIZE as u64).unwrap(), true),
        (|file| file.write_all_at(&[1], 3).unwrap(), true),
        (|file| file.set_len(100).unwrap(), false),
        (|file| file.set_len(0).unwrap(), false),
        (rewrite, false),
    ];
    for (n, (change, succeeds)) in cases.into_iter().enumerate() {
        std::fs::write(&path, vec![1; SIZE]).unwrap();
        let mut file = Some(File::options().write(true).open(&path).unwrap());
        let source = Source::file(&path).await.unwrap();
        // Modify the file after the first read.
        let source = source.watched(move |_| file.take().iter().for_each(change));
        let written = ChunkFixture::new(1).await.write(&policy, source).await;
        match succeeds {
            true => {
                let written = written.unwrap();
                assert_eq!(written.size, SIZE as u64, "{n}");
                assert_eq!(written.hash.0, *blake3::hash(&vec![1; SIZE]).as_bytes(), "{n}");
            }
            false => {
                let Err(Error::Source(error)) = written else { panic!("{n}: {written:?}") };
                assert!(error.to_string().contains("changed while it was read"), "{n}: {error}");
            }
        }
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn stream_buffer_size_does_not_affect_the_data() {
    let cluster = ChunkFixture::new(3).await;
    let policy = policy("ec/algo=rs_vand,k=2,m=1", 2);
    let data = test_data(5 * BLOCK + 77);
    for buffer_size in [1000, 4096, 100_000, 1 << 20] {
        let pieces: Vec<_> = data.chunks(buffer_size).map(Bytes::copy_from_slice).collect();
        let stream = futures::stream::iter(pieces).map(Ok::<_, io::Error>);
        let written = cluster.write(&policy, Source::stream(stream)).await.unwrap();
        let object = cluster.object(&policy, &written);
        assert!(cluster.read(&object, 0..data.len() as u64).await.0.unwrap() == data);
        for (volume, name) in object.extents().iter().flat_map(|e| e.chunks()) {
            std::fs::remove_file(cluster.chunk_path(volume, &name)).unwrap();
        }
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn spare_replaces_a_volume_that_rejects_the_put() {
    let cluster = ChunkFixture::new(5).await;
    cluster.inject_fault(2, VolumeFault::RejectPut);
    let policy = policy("ec/algo=rs_vand,k=2,m=1", 2);
    let data = test_data(7 * BLOCK);
    let written = cluster.write(&policy, data.clone()).await.unwrap();
    let expected_volumes = [1, 4, 3].map(|v| Some(VolumeId(v)));
    assert!(written.metachunks.iter().all(|m| m.volumes == expected_volumes), "{written:?}");
    assert!(written.failures.iter().all(|f| f.volume == VolumeId(2)), "{written:?}");
    assert!(written.failures[0].reason.contains("out of order"), "{written:?}");
    let object = cluster.object(&policy, &written);
    assert!(cluster.read(&object, 0..data.len() as u64).await.0.unwrap() == data);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn chunk_server_errors_contain_only_their_message() {
    let cluster = ChunkFixture::new(3).await;
    let policy = policy("ec/algo=rs_vand,k=2,m=1", 2);
    cluster.write(&policy, test_data(BLOCK)).await.unwrap();
    let error =
        cluster.write(&policy, test_data(BLOCK)).await.expect_err("the chunk names are in use");
    let Error::BelowQuorum { failures, .. } = &error else { panic!("{error:?}") };
    let is_plain_message =
        |reason: &str| reason.starts_with("chunk ") && reason.ends_with("exists already");
    assert!(failures.iter().all(|f| is_plain_message(&f.reason)), "{failures:?}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn positions_without_a_volume_are_left_out() {
    let cluster = ChunkFixture::new(4).await;
    let policy = policy("ec/algo=rs_vand,k=3,m=2", 2);
    let data = test_data(7 * BLOCK);
    let written = cluster.write(&policy, data.clone()).await.unwrap();
    let expected_volumes = [1, 2, 3, 4, 0].map(|v| (v != 0).then_some(VolumeId(v)));
    assert!(written.metachunks.iter().all(|m| m.volumes == expected_volumes), "{written:?}");
    let object = cluster.object(&policy, &written);
    let first = object.extents()[0].chunks().filter(|(volume, _)| *volume == VolumeId(1));
    first.for_each(|(v, name)| std::fs::remove_file(cluster.chunk_path(v, &name)).unwrap());
    assert!(cluster.read(&object, 0..data.len() as u64).await.0.unwrap() == data);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_volume_that_breaks_or_hangs_in_the_middle_is_dropped() {
    let cluster = ChunkFixture::new(5).await;
    let policy = policy("ec/algo=rs_vand,k=2,m=2", 64);
    let data = test_data(128 * BLOCK);
    for (round, fault) in
        [VolumeFault::BreakPut(100_000), VolumeFault::HangPut(100_000)].into_iter().enumerate()
    {
        cluster.inject_fault(1, fault);
        let written = cluster.write(&policy, data.clone()).await.unwrap();
        let expected_volumes = [0, 2, 3, 4].map(|v| (v != 0).then_some(VolumeId(v)));
        assert_eq!(written.metachunks[0].volumes, expected_volumes, "{fault:?}");
        assert_eq!(written.failures.len(), 1, "{:?}", written.failures);
        assert_eq!(cluster.counters.positions_dropped(), round as u64 + 1);
        cluster.clear_faults();
        let object = cluster.object(&policy, &written);
        assert!(cluster.read(&object, 0..data.len() as u64).await.0.unwrap() == data);
        for (volume, name) in object.extents().iter().flat_map(|e| e.chunks()) {
            std::fs::remove_file(cluster.chunk_path(volume, &name)).unwrap();
        }
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_metachunk_below_its_quorum_is_written_again_on_other_volumes() {
    // The volumes break in the middle of the upload, and in its last stripe.
    for (method, size) in [
        ("ec/algo=rs_vand,k=2,m=2", 128 * BLOCK + 5),
        ("ec/algo=rs_vand,k=2,m=2", 4 * BLOCK - 5),
        ("plain/nb_copy=3", 64 * BLOCK + 5),
    ] {
        let mut cluster = ChunkFixture::new(6).await;
        cluster.relocates = true;
        let policy = policy(method, 512);
        let data = test_data(size);
        cluster.inject_fault(1, VolumeFault::BreakPut(100_000));
        cluster.inject_fault(3, VolumeFault::BreakPut(100_000));
        let written = cluster.write(&policy, data.clone()).await.unwrap();
        let width = policy.method.width();
        assert!(written.metachunks.iter().all(|m| m.durable() == width), "{written:?}");
        assert_eq!(written.md5.unwrap()[..], Md5::digest(&data)[..]);
        let object = cluster.object(&policy, &written);
        assert!(cluster.read(&object, 0..size as u64).await.0.unwrap() == data);
        wait_for_file_count(&cluster, written.metachunks.len() * width).await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn spare_replaces_a_volume_that_never_requests_the_body() {
    let cluster = ChunkFixture::new(5).await;
    cluster.inject_fault(1, VolumeFault::HangPut(0));
    let policy = policy("ec/algo=rs_vand,k=2,m=2", 64);
    let written = cluster.write(&policy, test_data(1000)).await.unwrap();
    let expected_volumes = [5, 2, 3, 4].map(|v| Some(VolumeId(v)));
    assert_eq!(written.metachunks[0].volumes, expected_volumes, "{written:?}");
    assert_eq!(written.failures[0].volume, VolumeId(1), "{written:?}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn write_below_quorum_leaves_no_chunks() {
    let cluster = ChunkFixture::new(3).await;
    let policy = policy("ec/algo=rs_vand,k=2,m=1", 2);
    cluster.inject_fault(3, VolumeFault::BreakPut(70_000));
    let error = cluster.write(&policy, test_data(9 * BLOCK)).await.unwrap_err();
    let Error::BelowQuorum { needed: 3, failures, .. } = &error else {
        panic!("{error:?}");
    };
    assert_eq!(failures[0].volume, VolumeId(3));
    wait_for_file_count(&cluster, 0).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn source_error_or_wrong_length_leaves_no_chunks() {
    let cluster = ChunkFixture::new(3).await;
    let policy = policy("plain/nb_copy=3", 2);
    let pieces = || (0..7).map(|_| Ok(test_data(BLOCK)));
    let failing = pieces().chain([Err(io::Error::other("the disk is gone"))]);
    let source = Source::stream(futures::stream::iter(failing.collect::<Vec<_>>()));
    let error = cluster.write(&policy, source).await.unwrap_err();
    assert!(matches!(error, Error::Source(_)), "{error:?}");
    wait_for_file_count(&cluster, 0).await;

    for declared in [7 * BLOCK as u64 - 1, 7 * BLOCK as u64 + 1] {
        let source = Source::stream(futures::stream::iter(pieces().collect::<Vec<_>>()));
        let error = cluster.write(&policy, source.sized(declared)).await.unwrap_err();
        assert!(matches!(error, Error::LengthMismatch { expected, .. } if expected == declared));
        wait_for_file_count(&cluster, 0).await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_upload_that_is_dropped_leaves_nothing() {
    let cluster = impatient_cluster().await;
    let policy = policy("plain/nb_copy=3", 2);
    let pieces = (0..7).map(|_| Ok::<_, io::Error>(test_data(BLOCK)));
    let endless = futures::stream::iter(pieces).chain(futures::stream::pending());
    let upload = cluster.write(&policy, Source::stream(endless));
    assert!(tokio::time::timeout(Duration::from_secs(1), upload).await.is_err());
    wait_for_file_count(&cluster, 0).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn stalled_source_closes_its_metachunk_at_a_stripe_boundary() {
    let cluster = impatient_cluster().await;
    let policy = policy("ec/algo=rs_vand,k=2,m=1", 16);
    let data = test_data(7 * BLOCK);
    // The source stalls within a stripe, between stripes, and before a stripe is complete.
    let cuts = [3 * BLOCK + 5, 4 * BLOCK, 4 * BLOCK + 1, 7 * BLOCK];
    let pieces: Vec<_> =
        std::iter::once(0).chain(cuts).zip(cuts).map(|(from, to)| data.slice(from..to)).collect();
    let slow = futures::stream::iter(pieces).then(|piece| async {
        tokio::time::sleep(Duration::from_millis(700)).await;
        // A writer that wakes late would find the piece ready, and never look at its expired timeout.
        tokio::task::yield_now().await;
        Ok::<_, io::Error>(piece)
    });
    let written = cluster.write(&policy, Source::stream(slow)).await.unwrap();
    let lengths: Vec<_> = written.metachunks.iter().map(|m| m.length / BLOCK as u64).collect();
    assert_eq!(lengths, [2, 2, 3], "{:?}", written.metachunks);
    assert_eq!(written.md5.unwrap()[..], Md5::digest(&data)[..]);
    assert!(written.metachunks.iter().all(|m| m.durable() == 3), "{:?}", written.failures);
    let object = cluster.object(&policy, &written);
    let (read, damages) = cluster.read(&object, 0..data.len() as u64).await;
    assert!(read.unwrap() == data);
    assert_eq!(damages, []);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn slow_source_closes_its_metachunk_at_a_stripe_boundary() {
    let cluster = impatient_cluster().await;
    let policy = policy("ec/algo=rs_vand,k=2,m=1", 16);
    let data = test_data(4 * BLOCK + 20 * BLOCK / 8);
    // The source never pauses for long, but filling a stripe takes three times the stall timeout.
    let pieces =
        (0..20).map(|n| data.slice(4 * BLOCK + n * BLOCK / 8..4 * BLOCK + (n + 1) * BLOCK / 8));
    let pieces: Vec<_> = pieces.collect();
    let slow = futures::stream::iter(pieces).then(|piece| async {
        tokio::time::sleep(Duration::from_millis(60)).await;
        Ok::<_, io::Error>(piece)
    });
    let first = data.slice(..4 * BLOCK);
    let source = Source::stream(futures::stream::iter([Ok(first)]).chain(slow));
    let written = cluster.write(&policy, source).await.unwrap();
    let lengths: Vec<_> = written.metachunks.iter().map(|m| m.length).collect();
    // The first metachunk ends before the slow stripe. On a busy machine, the last half block is too slow as well.
    let block = BLOCK as u64;
    assert!(
        lengths == [4 * block, 5 * block / 2] || lengths == [4 * block, 2 * block, block / 2],
        "{lengths:?}"
    );
    let object = cluster.object(&policy, &written);
    let (read, damages) = cluster.read(&object, 0..data.len() as u64).await;
    assert!(read.unwrap() == data);
    assert_eq!(damages, []);
}
