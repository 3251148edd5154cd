//! What the metadata nodes must keep across crashes.

use super::steps::{
    METADATA_NODES, SECOND, check_objects, data_leader, keep_one_copy, put, wait_until_healthy,
};
use futures::future::join_all;
use model::PartitionId;
use operator::ClientExt;
use simulation::script::{ScriptedCluster, Setup};
use std::time::Duration;

/// Random seeds rarely lose the leader and an unsynced majority at the same moment.
#[test]
fn an_acknowledged_write_is_on_the_disks_of_a_majority() {
    Setup { metas: 3, volumes: &[1], configure: keep_one_copy }.play(|cluster| async move {
        put(&cluster.client, 0..1).await;
        let leader = data_leader(&cluster).await;
        let followers = Vec::from_iter(METADATA_NODES.into_iter().filter(|node| *node != leader));
        let delay_followers = |max_latency| {
            for machine in cluster.machines.iter().filter(|it| followers.contains(&it.name())) {
                machine.device().faults_mut().max_latency = max_latency;
            }
        };
        delay_followers(SECOND);
        put(&cluster.client, 1..2).await;
        // The work that still waits for a disk is lost.
        join_all(METADATA_NODES.map(|node| cluster.stop(node))).await;

        delay_followers(Duration::ZERO);
        join_all(followers.iter().map(|node| cluster.start(node))).await;
        check_objects(&cluster.new_client(), 0..2).await;
    });
}

/// The lowest term of the data partition's replicas.
async fn data_term(cluster: &ScriptedCluster) -> u64 {
    let survey = cluster.client.cluster().survey().await.unwrap();
    let replicas = survey.nodes.iter().flat_map(|node| &node.replicas);
    replicas.filter(|it| it.partition == PartitionId(1)).map(|it| it.term).min().unwrap()
}

/// A node that forgets its vote can elect a second leader in the same term.
#[test]
fn no_term_is_used_again_after_a_restart_of_all_nodes() {
    Setup { metas: 3, volumes: &[1], configure: keep_one_copy }.play(|cluster| async move {
        for number in 0..3 {
            let leader = data_leader(&cluster).await;
            cluster.stop(&leader).await;
            put(&cluster.new_client(), number..number + 1).await;
            cluster.start(&leader).await;
            wait_until_healthy(&cluster).await;
        }
        let before = data_term(&cluster).await;
        join_all(METADATA_NODES.map(|node| cluster.stop(node))).await;
        join_all(METADATA_NODES.map(|node| cluster.start(node))).await;
        check_objects(&cluster.new_client(), 0..3).await;
        wait_until_healthy(&cluster).await;
        assert!(data_term(&cluster).await >= before, "the term has fallen from {before}");
    });
}
