//! Compressed uploads with wide codes, slow sources, failing volumes and no memory to spare.

use super::cluster::{ChunkFixture, VolumeFault, policy, test_data};
use crate::{
    Source,
    memory::{TransferMemory, TransferWindow},
    write::writer::WrittenData,
};
use bytes::Bytes;
use futures::StreamExt;
use model::Policy;
use std::{io, time::Duration};

const BLOCK: usize = 65_536;

async fn compressing_cluster(volumes: u32) -> ChunkFixture {
    let mut cluster = ChunkFixture::new(volumes).await;
    cluster.compresses = true;
    cluster
}

/// Runs of text, of zeros and of noise, in this order.
fn mixed(length: usize, run: usize) -> Bytes {
    let mut bytes = test_data(length).to_vec();
    for (number, run) in bytes.chunks_mut(run).enumerate() {
        match number % 3 {
            0 => run.iter_mut().for_each(|byte| *byte = b'a' + *byte % 8),
            1 => run.fill(0),
            _ => {}
        }
    }
    bytes.into()
}

async fn assert_compressed_and_whole(
    cluster: &ChunkFixture,
    policy: &Policy,
    written: &WrittenData,
    data: &[u8],
) {
    assert!(written.metachunks.iter().any(|row| row.compression.is_some()), "{written:?}");
    let (read, _) = cluster.read(&cluster.object(policy, written), 0..data.len() as u64).await;
    assert!(read.unwrap() == data);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn ranges_of_twelve_data_chunks_are_right_with_four_chunks_missing() {
    let cluster = compressing_cluster(16).await;
    let policy = policy("ec/k=12,m=4", 3);
    let data = mixed(61 * BLOCK + 1, 900_000);
    let written = cluster.write(&policy, data.clone()).await.unwrap();
    let object = cluster.object(&policy, &written);
    for missing in [&[][..], &[1, 2, 7, 12]] {
        missing.iter().for_each(|volume| cluster.inject_fault(*volume, VolumeFault::RejectGet));
        assert_compressed_and_whole(&cluster, &policy, &written, &data).await;
        for boundary in (BLOCK..data.len()).step_by(BLOCK) {
            let (read, _) = cluster.read(&object, boundary as u64 - 1..boundary as u64 + 1).await;
            assert_eq!(read.unwrap(), data[boundary - 1..=boundary], "at {boundary}");
        }
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_slow_source_that_compresses_to_nothing_still_feeds_its_chunks() {
    let mut cluster = compressing_cluster(3).await;
    cluster.stall_timeout = Duration::from_millis(1500);
    let policy = policy("ec/k=2,m=1", 64);
    let data = Bytes::from(vec![0; 24 * BLOCK]);
    let pieces = Vec::from_iter(data.chunks(BLOCK).map(|piece| data.slice_ref(piece)));
    let slow = futures::stream::iter(pieces).then(|piece| async {
        tokio::time::sleep(Duration::from_millis(100)).await;
        Ok::<_, io::Error>(piece)
    });
    let written = cluster.write(&policy, Source::stream(slow)).await.unwrap();
    let stored: u64 = written.metachunks.iter().map(|row| row.stored_length()).sum();
    assert!(stored >= 2 * BLOCK as u64, "no stripe was sent before the end: {written:?}");
    assert_compressed_and_whole(&cluster, &policy, &written, &data).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_upload_ends_although_other_transfers_hold_the_whole_budget() {
    let mut cluster = compressing_cluster(6).await;
    cluster.memory = TransferMemory::new(BLOCK as u64);
    let _held = cluster.memory.reserve(&TransferWindow::new(2), BLOCK).await;
    let (policy, data) = (policy("ec/k=4,m=2", 16), mixed(100 * BLOCK, 700_000));
    let writing = cluster.write(&policy, data.clone());
    let written = tokio::time::timeout(Duration::from_secs(120), writing).await.unwrap().unwrap();
    assert_compressed_and_whole(&cluster, &policy, &written, &data).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_metachunk_that_loses_its_quorum_is_written_again_with_its_frames() {
    for method in ["ec/k=2,m=2", "plain/nb_copy=3"] {
        let mut cluster = compressing_cluster(6).await;
        cluster.relocates = true;
        let (policy, data) = (policy(method, 512), mixed(128 * BLOCK + 5, 300_000));
        cluster.inject_fault(1, VolumeFault::BreakPut(100_000));
        cluster.inject_fault(3, VolumeFault::BreakPut(100_000));
        let written = cluster.write(&policy, data.clone()).await.unwrap();
        let width = policy.method.width();
        assert!(written.metachunks.iter().all(|row| row.durable() == width), "{written:?}");
        assert!(written.metachunks[0].compression.is_some(), "{written:?}");
        assert_compressed_and_whole(&cluster, &policy, &written, &data).await;
    }
}
