//! The balance of leaders, and a leader without followers.

use super::steps::{Leaders, METADATA_NODES, check_objects, keep_one_copy, leaders, put, wait_for};
use bytes::Bytes;
use futures::future::join_all;
use http::{Request, StatusCode};
use model::PartitionId;
use simulation::{
    gateway_http::exchange,
    network::{SimConnect, address},
    script::Setup,
};

/// The status and the text that a load balancer gets from a node.
type Readiness = (StatusCode, String);

async fn readiness(node: &str) -> Readiness {
    let request = Request::get("/health/ready");
    let result = exchange(&SimConnect::default(), &address(node), request, Bytes::new()).await;
    let response = result.unwrap_or_else(|(_, reason)| panic!("{reason}"));
    (response.status(), String::from_utf8_lossy(response.body()).into_owned())
}

#[test]
fn three_new_nodes_share_the_leadership_of_the_partitions() {
    fn configure(config: &mut meta::Config) {
        keep_one_copy(config);
        config.partitions = 5;
    }
    Setup { metas: 3, volumes: &[1], configure }.play(|cluster| async move {
        let mut written = 0;
        let write_and_look = async || {
            put(&cluster.client, written..written + 1).await;
            written += 1;
            leaders(&cluster).await
        };
        let is_balanced = |leaders: &Leaders| {
            let led_by = |node: &String| leaders.values().filter(|other| *other == node).count();
            leaders.len() == 6 && leaders.values().all(|node| led_by(node) <= 3)
        };
        wait_for("at most 3 of 6 groups on each node", write_and_look, is_balanced).await;
        put(&cluster.client, written..written + 1).await;
        check_objects(&cluster.client, 0..written + 1).await;
    });
}

#[test]
fn a_leader_is_not_ready_while_it_has_no_majority() {
    Setup { metas: 3, volumes: &[1], configure: keep_one_copy }.play(|cluster| async move {
        let leader = leaders(&cluster).await.remove(&PartitionId::DIRECTORY).unwrap();
        let followers = Vec::from_iter(METADATA_NODES.into_iter().filter(|node| *node != leader));
        let is_ready = |seen: &Readiness| seen.0 == StatusCode::OK;
        wait_for("a ready leader", async || readiness(&leader).await, is_ready).await;

        join_all(followers.iter().map(|node| cluster.stop(node))).await;
        let is_alone = |seen: &Readiness| {
            seen.0 == StatusCode::SERVICE_UNAVAILABLE && seen.1.contains("cannot reach a majority")
        };
        wait_for("the loss of the majority", async || readiness(&leader).await, is_alone).await;

        cluster.start(followers[0]).await;
        wait_for("a majority", async || readiness(&leader).await, is_ready).await;
    });
}
