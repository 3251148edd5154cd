//! The cluster time, when one node's clock is wrong.

use super::harness::{NodeCluster, RunningNode, clock, close_all, keys, pinned_leader, wait_for};
use model::{PartitionId, Role};
use proto::v1::{self, directory_client::DirectoryClient};
use std::{
    sync::{Arc, atomic::Ordering},
    time::Duration,
};
use transport::{Bearer, Claims, TcpConnector};

/// Two hours, in microseconds.
const AHEAD: i64 = 7200 * 1_000_000;

/// Whether `time`, in microseconds since 1970, is within a minute of the real time.
fn is_now(time: u64) -> bool {
    time.abs_diff(clock()) < 60_000_000
}

/// Pins the directory's leader, and returns its index once all nodes know the cluster time.
async fn directory_leader(nodes: &[RunningNode]) -> usize {
    pinned_leader(nodes).await;
    let leads = |node: &RunningNode| node.partition(PartitionId::DIRECTORY).unwrap().is_leader();
    let mut leader = None;
    wait_for("every node knows the time", || {
        leader = nodes.iter().position(leads);
        leader.is_some() && nodes.iter().all(|node| node.cluster_time().is_some())
    })
    .await;
    leader.unwrap()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_follower_with_a_wrong_clock_uses_the_cluster_time_and_reports_its_skew() {
    let cluster = NodeCluster::new(3);
    let nodes = cluster.start().await;
    let skewed = (directory_leader(&nodes).await + 1) % 3;
    let token = |expires| {
        let (user, role) = ("root".parse().unwrap(), Role::Operator);
        // The user's revision is newer than every replica, so the token is not revoked.
        let claims = Claims { user, role, expires, revision: u64::MAX, access_key: None };
        keys().tokens.endorse(&keys().tokens.mint(&claims))
    };
    let client = |token: &str| {
        let (bearer, deadline) = (Bearer::default(), Duration::from_secs(30));
        bearer.set(token);
        let address = &cluster.addresses[skewed];
        let channel = transport::channel(Arc::new(TcpConnector), address, &bearer, deadline);
        DirectoryClient::new(channel.unwrap())
    };
    let now = clock() / 1_000_000;
    for ahead in [AHEAD, -AHEAD] {
        cluster.clock_offsets[skewed].store(ahead, Ordering::Relaxed);
        let mut directory = client(&token(now + 900));
        let map = directory.get_map(v1::GetMapRequest::default()).await.unwrap().into_inner();
        assert!(is_now(map.time), "{}", map.time);
        let status =
            directory.get_status(v1::GetStatusRequest::default()).await.unwrap().into_inner();
        assert!(status.trouble.starts_with("its clock is 7"), "{}", status.trouble);
        let expired = client(&token(now - 60)).get_status(v1::GetStatusRequest::default()).await;
        assert_eq!(expired.unwrap_err().code(), tonic::Code::Unauthenticated);
    }
    close_all(nodes).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_leader_whose_clock_jumps_still_reports_the_right_time() {
    let cluster = NodeCluster::new(3);
    let nodes = cluster.start().await;
    let leader = directory_leader(&nodes).await;
    cluster.clock_offsets[leader].store(AHEAD, Ordering::Relaxed);
    // The leader already has the clock reading of one follower, and soon gets the other's.
    wait_for("the leader corrects its time", || nodes[leader].cluster_time().is_some_and(is_now))
        .await;
    let admission = &nodes[leader].admission;
    assert!(is_now(admission.sender().time) && !is_now(admission.sender().clock));
    let expires = nodes[leader].expiry(Duration::ZERO);
    assert!(is_now(expires * 1_000_000), "{expires}");
    close_all(nodes).await;
}
