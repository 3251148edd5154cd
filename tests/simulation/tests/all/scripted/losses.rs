//! Chunk files that are corrupted or removed without their server's knowledge.

use super::steps::{
    CONTAINER, HOUR, SECOND, check_objects, container, name, pause_for, put, set_worker, wait_for,
    wait_for_verdict, wait_until_down, wait_until_repaired,
};
use client::admin::{Worker, WorkerChange};
use model::{ChunkName, VolumeId};
use operator::{ClientExt, Verdict};
use simulation::script::{ScriptedCluster, Setup};
use std::time::Duration;

/// Runs one pass of reconciliation, and returns the volumes that it has skipped.
async fn run_comparison(cluster: &ScriptedCluster) -> Vec<VolumeId> {
    let pass = WorkerChange { run: true, ..WorkerChange::default() };
    set_worker(cluster, Worker::Comparison, pass).await;
    let admin = cluster.client.cluster();
    let is_pending = async || admin.survey().await.unwrap().worker(Worker::Comparison).requested;
    wait_for("the end of the pass", is_pending, |is_pending: &bool| !*is_pending).await;
    cluster.survey().await.worker(Worker::Comparison).volumes
}

/// Waits for a reconciliation that skips no volume.
async fn reconcile(cluster: &ScriptedCluster) {
    wait_for("a pass over all volumes", async || run_comparison(cluster).await, Vec::is_empty)
        .await;
}

#[test]
fn scrub_repairs_corrupt_and_missing_chunks_that_nobody_reads() {
    Setup { metas: 1, volumes: &[5], configure: |_| {} }.play(|cluster| async move {
        put(&cluster.client, 0..1).await;
        // The passes follow their schedule.
        let period = WorkerChange { period_seconds: Some(Some(3)), ..WorkerChange::default() };
        set_worker(&cluster, Worker::Scrub, period).await;
        // Three chunks in turn: one more than the object could lose at the same time.
        for position in 0..3 {
            let chunks = cluster.observer.referenced_chunks();
            let old = chunks.into_iter().find(|chunk| chunk.1.position == position).unwrap();
            let (disk, file) = cluster.observer.locate_chunk(old.0, &old.1).unwrap();
            if position == 1 {
                assert!(disk.remove_silently(&file));
            } else {
                assert!(disk.flip_first_bit(&file));
            }
            let is_used = async || cluster.observer.referenced_chunks().contains(&old);
            wait_for("the chunk's replacement", is_used, |is_used: &bool| !*is_used).await;
        }
        wait_until_repaired(&cluster).await;
        check_objects(&cluster.client, 0..1).await;
    });
}

#[test]
fn an_object_beyond_repair_is_counted_as_lost_and_keeps_its_last_chunks() {
    const UPLOAD_LIMIT: Duration = Duration::from_secs(2);
    fn configure(config: &mut meta::Config) {
        config.upload_limit = UPLOAD_LIMIT;
        config.delete_grace = SECOND;
        config.volume_grace = HOUR;
    }
    Setup { metas: 1, volumes: &[4], configure }.play(|cluster| async move {
        put(&cluster.client, 0..1).await;
        let locate = |(volume, chunk): (VolumeId, ChunkName)| {
            cluster.observer.locate_chunk(volume, &chunk).unwrap()
        };
        let mut files =
            Vec::from_iter(cluster.observer.referenced_chunks().into_iter().map(locate));
        let (disk, last_file) = files.pop().unwrap();
        put(&cluster.client, 1..2).await;
        // Pause the scrub, or its check after the restart would find the losses before reconciliation does.
        set_worker(&cluster, Worker::Scrub, pause_for(HOUR)).await;
        cluster.stop("chunk-0").await;
        for (disk, file) in &files {
            assert!(disk.remove_silently(file));
        }
        cluster.start("chunk-0").await;
        wait_until_down(&cluster, 0).await;

        reconcile(&cluster).await;
        wait_for_verdict(&cluster, Verdict::Lost { metachunks: 1 }).await;
        let lost = cluster.client.cluster().unreadable_objects().await.unwrap();
        assert_eq!(Vec::from_iter(lost.into_iter().map(|it| it.object)), [name(0)]);
        // From now on, reconciliation may collect chunks of this age, and purge the trash.
        cluster.advance(UPLOAD_LIMIT + SECOND).await;
        reconcile(&cluster).await;
        assert!(disk.inode(&last_file).is_some(), "the last chunk is gone");

        container(&cluster.client, CONTAINER).remove_object(&name(0)).await.unwrap();
        wait_until_repaired(&cluster).await;
        check_objects(&cluster.new_client(), 1..2).await;
    });
}
