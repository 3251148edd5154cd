//! Metadata nodes that do not respond.

use super::steps::{
    CONTAINER, METADATA_NODES, SECOND, check_objects, container, data_leader, keep_one_copy,
    leaders, name, put, wait_until_healthy,
};
use futures::future::join;
use operator::ClientExt;
use simulation::script::{ScriptedCluster, Setup};

/// Makes four calls, each with a new client that does not know yet which node hangs.
async fn run_commands(cluster: &ScriptedCluster, number: u64) {
    put(&cluster.new_client(), number..number + 1).await;
    container(&cluster.new_client(), CONTAINER).show_object(&name(number)).await.unwrap();
    container(&cluster.new_client(), &format!("new-{number}")).create_container().await.unwrap();
    cluster.new_client().cluster().volumes().await.unwrap();
}

/// Uses the objects from `first` to `first + 2`.
async fn work_while_hung(cluster: &ScriptedCluster, node: &str, first: u64) {
    cluster.hang(node).await;
    let commands = join(run_commands(cluster, first), run_commands(cluster, first + 1));
    // This client has connections, and knows the leaders.
    let writer = put(&cluster.client, first + 2..first + 3);
    join(commands, writer).await;
    cluster.resume(node).await;
    wait_until_healthy(cluster).await;
}

#[test]
fn commands_work_while_a_metadata_node_hangs() {
    fn configure(config: &mut meta::Config) {
        keep_one_copy(config);
        // The product's default, because heartbeats wait for the hung node too.
        config.volume_silence = 5 * SECOND;
    }
    Setup { metas: 3, volumes: &[1], configure }.play(|cluster| async move {
        put(&cluster.client, 0..1).await;
        let leading = Vec::from_iter(leaders(&cluster).await.into_values());
        let follows = |node: &&str| leading.iter().all(|leader| leader != node);
        let follower = METADATA_NODES.into_iter().find(follows).unwrap();
        work_while_hung(&cluster, follower, 1).await;
        work_while_hung(&cluster, &data_leader(&cluster).await, 4).await;
        check_objects(&cluster.client, 0..7).await;
    });
}
