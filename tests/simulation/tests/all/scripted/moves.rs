//! Crashes at each step of a chunk's move.

use super::steps::{
    CONTAINER, HOUR, SECOND, check_objects, chunks_on, container, data_of, keep_one_copy, name,
    names, pause_for, put, set_worker, wait_for, wait_until_down, wait_until_repaired,
};
use client::admin::Worker;
use futures::future::join_all;
use model::VolumeId;
use operator::ClientExt;
use simulation::script::{ScriptedCluster, Setup};
use std::time::Duration;

const DAEMONS: [&str; 3] = ["meta-0", "chunk-0", "chunk-1"];

/// Stores one object on `chunk-0`, and starts to drain it to `chunk-1`. Returns the source and the target.
async fn start_move(cluster: &ScriptedCluster) -> [VolumeId; 2] {
    let [source, target] = ["chunk-0", "chunk-1"].map(|node| cluster.volumes_of(node)[0]);
    let admin = cluster.client.cluster();
    admin.lock_volume(target).await.unwrap();
    put(&cluster.client, 0..1).await;
    admin.unlock_volume(target).await.unwrap();
    admin.drain_volumes(&[source]).await.unwrap();
    [source, target]
}

/// Waits until there is one chunk file for each of these volumes, and no other.
async fn wait_for_files_on(cluster: &ScriptedCluster, expected: &[VolumeId]) {
    let volumes_with_files =
        async || Vec::from_iter(cluster.observer.files().into_iter().map(|file| file.0));
    let is_moved = |volumes: &Vec<VolumeId>| volumes.as_slice() == expected;
    wait_for(&format!("files on {expected:?}"), volumes_with_files, is_moved).await;
}

#[test]
fn all_daemons_crash_before_a_moved_chunk_is_committed() {
    Setup { metas: 1, volumes: &[1, 1], configure: keep_one_copy }.play(|cluster| async move {
        let [source, target] = start_move(&cluster).await;
        let crashes = DAEMONS.map(|node| {
            let observer = cluster.observer.clone();
            cluster.stop_when(node, move || !chunks_on(target, &observer.files()).is_empty())
        });
        join_all(crashes).await;
        let referenced = cluster.observer.referenced_chunks();
        assert_eq!(chunks_on(source, &referenced).len(), 1, "the move is committed already");
        join_all(DAEMONS.map(|node| cluster.start(node))).await;

        wait_for_files_on(&cluster, &[target]).await;
        wait_until_repaired(&cluster).await;
        check_objects(&cluster.new_client(), 0..1).await;
    });
}

#[test]
fn object_is_linked_during_a_move_and_all_crash_before_the_old_chunk_is_deleted() {
    fn configure(config: &mut meta::Config) {
        keep_one_copy(config);
        // The target stays up while it hangs.
        config.volume_silence = 5 * SECOND;
    }
    Setup { metas: 1, volumes: &[1, 1], configure }.play(|cluster| async move {
        set_worker(&cluster, Worker::Deletions, pause_for(HOUR)).await;
        let [source, target] = start_move(&cluster).await;
        let observer = cluster.observer.clone();
        let has_chunk = move || !chunks_on(target, &observer.files()).is_empty();
        cluster.hang_when("chunk-1", has_chunk).await;

        let ((account, coded), link) = (names(CONTAINER), name("link"));
        let objects = container(&cluster.client, CONTAINER);
        objects.link_object(&name(0)).to(&account, &coded, &link).await.unwrap();
        let used_on_source =
            async || chunks_on(source, &cluster.observer.referenced_chunks()).len();
        assert_eq!(used_on_source().await, 2, "the move is committed already");
        cluster.resume("chunk-1").await;
        wait_for("the end of the drain", used_on_source, |used: &usize| *used == 0).await;
        assert_eq!(chunks_on(source, &cluster.observer.files()).len(), 2);

        join_all(DAEMONS.map(|node| cluster.stop(node))).await;
        join_all(DAEMONS.map(|node| cluster.start(node))).await;
        wait_until_down(&cluster, 0).await;
        set_worker(&cluster, Worker::Deletions, pause_for(Duration::ZERO)).await;
        wait_for_files_on(&cluster, &[target, target]).await;
        wait_until_repaired(&cluster).await;
        let client = cluster.new_client();
        check_objects(&client, 0..1).await;
        let download = container(&client, CONTAINER).get_object(&link).await.unwrap();
        assert_eq!(download.bytes().await.unwrap(), data_of(0));
    });
}
