//! The cluster's time, where the clock of one node is off.

use super::harness::{Cluster, Served, clock, close_all, keys, wait_for};
use model::{PartitionId, Role};
use proto::v1::{self, directory_client::DirectoryClient};
use std::{
    sync::{Arc, atomic::Ordering},
    time::Duration,
};
use transport::{Bearer, Claims, TcpConnector};

/// Two hours, in microseconds.
const AHEAD: i64 = 7200 * 1_000_000;

/// Whether this is the right time, in microseconds since 1970.
fn is_now(time: u64) -> bool {
    time.abs_diff(clock()) < 60_000_000
}

/// The place of the directory's leader, once all others have heard it.
async fn directory_leader(nodes: &[Served]) -> usize {
    let leads = |node: &Served| node.partition(PartitionId::DIRECTORY).unwrap().leads();
    let mut leader = None;
    wait_for("every node knows the time", || {
        leader = nodes.iter().position(leads);
        leader.is_some() && nodes.iter().all(|node| node.cluster_time().is_some())
    })
    .await;
    leader.unwrap()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_follower_with_a_wrong_clock_takes_tokens_tells_the_right_time_and_says_why() {
    let cluster = Cluster::new(3);
    let nodes = cluster.start().await;
    let off = (directory_leader(&nodes).await + 1) % 3;
    let token = |expires| {
        let (user, role) = ("root".parse().unwrap(), Role::Operator);
        keys().tokens.mint(&Claims { user, role, expires, revision: 1 })
    };
    let client = |token: &str| {
        let (bearer, deadline) = (Bearer::default(), Duration::from_secs(30));
        bearer.set(token);
        let address = &cluster.addresses[off];
        let channel = transport::channel(Arc::new(TcpConnector), address, &bearer, deadline);
        DirectoryClient::new(channel.unwrap())
    };
    let now = clock() / 1_000_000;
    for ahead in [AHEAD, -AHEAD] {
        cluster.ahead[off].store(ahead, Ordering::Relaxed);
        let mut asked = client(&token(now + 900));
        let map = asked.get_map(v1::GetMapRequest { leader: false }).await.unwrap().into_inner();
        assert!(is_now(map.time), "{}", map.time);
        let status = asked.get_status(v1::GetStatusRequest {}).await.unwrap().into_inner();
        assert!(status.trouble.starts_with("its clock is 7"), "{}", status.trouble);
        let expired = client(&token(now - 60)).get_status(v1::GetStatusRequest {}).await;
        assert_eq!(expired.unwrap_err().code(), tonic::Code::Unauthenticated);
    }
    close_all(nodes).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_leader_whose_clock_jumps_still_tells_the_right_time() {
    let cluster = Cluster::new(3);
    let nodes = cluster.start().await;
    let leader = directory_leader(&nodes).await;
    cluster.ahead[leader].store(AHEAD, Ordering::Relaxed);
    // It has votes or answers of one follower, and soon of the other.
    wait_for("it corrects its clock", || nodes[leader].cluster_time().is_some_and(is_now)).await;
    let standing = &nodes[leader].0.standing;
    assert!(is_now(standing.sender().time) && !is_now(standing.sender().clock));
    let expires = nodes[leader].expiry(Duration::ZERO);
    assert!(is_now(expires * 1_000_000), "{expires}");
    close_all(nodes).await;
}
