//! Transfers wait in long queues, and new uploads are turned away from a backlog.

use super::cluster::{ChunkFixture, VolumeFault, policy, test_data};
use crate::{
    Source,
    rpc::volume_health::{MAX_QUEUE_TIME, QueuedRequest},
};
use model::{ErrorCause, Metachunk, VolumeId};
use std::time::Duration;
use tokio::io::AsyncWriteExt;

/// Longer than the timeouts for a volume without a queue.
const QUEUE_TIME: Duration = Duration::from_secs(6);

fn make_busy(cluster: &ChunkFixture, volume: u32) -> Vec<QueuedRequest> {
    cluster.inject_fault(volume, VolumeFault::Delay(QUEUE_TIME));
    (0..500).map(|_| cluster.servers.health.enqueue(VolumeId(volume))).collect()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_long_queue_costs_no_chunk_and_fails_no_read() {
    let cluster = ChunkFixture::new(3).await;
    let policy = policy("plain/nb_copy=3", 64);
    let data = test_data(1000);
    let _first = make_busy(&cluster, 1);
    let written = cluster.write(&policy, data.clone()).await.unwrap();
    assert_eq!(written.metachunks[0].volumes.iter().flatten().count(), 3);

    let _others = [2, 3].map(|volume| make_busy(&cluster, volume));
    let (read, _) = cluster.read(&cluster.object(&policy, &written), 0..1000).await;
    assert_eq!(read.unwrap(), data);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_queue_of_other_clients_costs_no_chunk_and_fails_no_read() {
    let cluster = ChunkFixture::new(3).await;
    let policy = policy("plain/nb_copy=3", 64);
    let data = test_data(1000);
    cluster.inject_fault(1, VolumeFault::Queue(QUEUE_TIME, 500));
    let written = cluster.write(&policy, data.clone()).await.unwrap();
    assert_eq!(written.metachunks[0].durable(), 3);

    (2..=3).for_each(|volume| cluster.inject_fault(volume, VolumeFault::Queue(QUEUE_TIME, 500)));
    let (read, _) = cluster.read(&cluster.object(&policy, &written), 0..1000).await;
    assert_eq!(read.unwrap(), data);
}

#[tokio::test]
async fn a_lasting_backlog_turns_a_new_upload_away() {
    let cluster = ChunkFixture::new(3).await;
    let policy = policy("plain/nb_copy=3", 64);
    let _queue = make_busy(&cluster, 1);
    // From here on only timers matter, and no late wake-up may let the backlog expire.
    tokio::time::pause();
    let backlog = async {
        loop {
            cluster.servers.health.record_wait(VolumeId(1), MAX_QUEUE_TIME);
            tokio::time::sleep(Duration::from_secs(1)).await;
        }
    };
    let written = tokio::select! {
        biased;
        never = backlog => never,
        written = cluster.write(&policy, test_data(1000)) => written,
    };
    assert_eq!(written.unwrap_err().cause(), Some(&ErrorCause::Overloaded));
}

#[tokio::test]
async fn a_server_without_memory_turns_an_upload_away_and_costs_no_chunk() {
    let cluster = ChunkFixture::new(3).await;
    cluster.inject_fault(1, VolumeFault::NoMemory);
    let written = cluster.write(&policy("plain/nb_copy=3", 64), test_data(1000)).await;
    assert_eq!(written.unwrap_err().cause(), Some(&ErrorCause::Overloaded));
}

/// Gives the servers their memory back once they have refused a volume's requests several times.
async fn free_memory_after_refusals(cluster: &ChunkFixture, request: &str) {
    let mut refusals = 0;
    while refusals < 3 {
        tokio::time::sleep(Duration::from_millis(10)).await;
        refusals += cluster.take_requests().iter().filter(|seen| *seen == request).count();
    }
    cluster.clear_faults();
}

#[tokio::test]
async fn an_upload_under_way_waits_for_a_server_without_memory() {
    let cluster = ChunkFixture::new(3).await;
    // Each metachunk has one block.
    let policy = policy("plain/nb_copy=3", 1);
    let data = test_data(2 * policy.metachunk_bytes() as usize);
    let (mut sender, source) = tokio::io::duplex(data.len());
    let send = async {
        let (first, second) = data.split_at(data.len() / 2);
        sender.write_all(first).await.unwrap();
        while cluster.chunk_file_count() < 3 {
            tokio::time::sleep(Duration::from_millis(10)).await;
        }
        cluster.inject_fault(1, VolumeFault::NoMemory);
        sender.write_all(second).await.unwrap();
        drop(sender);
        free_memory_after_refusals(&cluster, "PUT 1").await;
    };
    let (written, ()) = tokio::join!(cluster.write(&policy, Source::reader(source)), send);
    let written = written.unwrap();
    assert_eq!(Vec::from_iter(written.metachunks.iter().map(Metachunk::durable)), [3, 3]);
    assert_eq!(written.failures.len(), 0);
}

#[tokio::test]
async fn a_read_waits_for_servers_without_memory() {
    let cluster = ChunkFixture::new(3).await;
    let policy = policy("plain/nb_copy=3", 64);
    let data = test_data(1000);
    let object = cluster.object(&policy, &cluster.write(&policy, data.clone()).await.unwrap());
    (1..=3).for_each(|volume| cluster.inject_fault(volume, VolumeFault::NoMemory));
    let ((read, _), ()) =
        tokio::join!(cluster.read(&object, 0..1000), free_memory_after_refusals(&cluster, "GET 1"));
    assert_eq!(read.unwrap(), data);
}
