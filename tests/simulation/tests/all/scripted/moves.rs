//! Crashes at each step of a chunk's move.

use super::steps::{check_objects, chunks_on, keep_one_copy, put, wait_for, wait_until_repaired};
use futures::future::join_all;
use model::VolumeId;
use simulation::script::Setup;

#[test]
fn all_daemons_crash_before_a_moved_chunk_is_committed() {
    Setup { metas: 1, volumes: &[1, 1], configure: keep_one_copy }.play(|cluster| async move {
        let [source, target] = ["chunk-0", "chunk-1"].map(|node| cluster.volumes_of(node)[0]);
        let admin = cluster.client.cluster();
        admin.lock_volume(target).await.unwrap();
        put(&cluster.client, 0..1).await;
        admin.unlock_volume(target).await.unwrap();
        admin.drain_volumes(&[source]).await.unwrap();

        let daemons = ["meta-0", "chunk-0", "chunk-1"];
        let crashes = daemons.map(|node| {
            let observer = cluster.observer.clone();
            cluster.stop_when(node, move || !chunks_on(target, &observer.files()).is_empty())
        });
        join_all(crashes).await;
        let referenced = cluster.observer.referenced_chunks();
        assert_eq!(chunks_on(source, &referenced).len(), 1, "the move is committed already");
        join_all(daemons.map(|node| cluster.start(node))).await;

        let volumes_with_files =
            async || Vec::from_iter(cluster.observer.files().into_iter().map(|file| file.0));
        let is_moved = |volumes: &Vec<VolumeId>| *volumes == [target];
        wait_for("a single file, on the target", volumes_with_files, is_moved).await;
        wait_until_repaired(&cluster).await;
        check_objects(&cluster.new_client(), 0..1).await;
    });
}
