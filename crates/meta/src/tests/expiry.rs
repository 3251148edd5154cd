//! Attempts that arrive late, or whose client has a wrong idea of the node's clock.

use super::harness::{
    NodeCluster, TEST_TIMEOUT, account_count, close_all, create_accounts, leader,
};
use model::ErrorKind;
use proto::v1::{self, metadata_client::MetadataClient};
use std::sync::Arc;
use transport::TcpConnector;

#[tokio::test(flavor = "multi_thread")]
async fn an_attempt_is_applied_only_within_its_lifetime() {
    const SECOND: u64 = 1_000_000;
    let cluster = NodeCluster::new(1);
    let nodes = cluster.start().await;
    let node = leader(&nodes).await;
    create_accounts(&node, 0..1).await;
    let channel = transport::channel(
        Arc::new(TcpConnector),
        &node.config.address,
        &node.keys.daemon,
        TEST_TIMEOUT,
    )
    .unwrap();
    let attempt = async |expires: u64| {
        let mut request = tonic::Request::new(v1::CreateAccountRequest {
            request_id: vec![1; 16],
            account: "late".to_owned(),
            ..Default::default()
        });
        request.metadata_mut().insert(proto::EXPIRES_HEADER, expires.into());
        MetadataClient::new(channel.clone()).create_account(request).await
    };
    for expires in [node.now() - SECOND, node.now() + 3600 * SECOND] {
        let before = node.now();
        let status = attempt(expires).await.unwrap_err();
        assert_eq!(proto::from_status(&status).kind, ErrorKind::Unavailable, "{status}");
        let clock = status.metadata().get(proto::CLOCK_TRAILER).unwrap().to_str().unwrap();
        assert!((before..=node.now()).contains(&clock.parse().unwrap()));
        assert_eq!(account_count(&node), 1);
    }
    attempt(node.now() + 10 * SECOND).await.unwrap();
    assert_eq!(account_count(&node), 2);
    drop(node);
    close_all(nodes).await;
}
