//! Reads through other nodes, as a node of another set makes them.

use super::harness::{NodeCluster, close_all, create_accounts, leader, retry};
use crate::{
    consensus::partition::RequestError,
    node::{
        Node,
        foreign::{Freshness, PartitionRead, PartitionView},
    },
};
use model::{AccountName, Error, ErrorKind, PartitionId};
use state::{Failure, read};

fn account(number: u32) -> AccountName {
    format!("account-{number:05}").parse().unwrap()
}

/// Reads an account that exists, and one that does not.
async fn fetch(node: &Node) -> Result<PartitionView, Error> {
    let id = PartitionId(1);
    let reads = [PartitionRead::Account(account(0)), PartitionRead::Account(account(9))];
    node.fetch_views([id].into(), &reads, Freshness::Confirmed).await.remove(&id).unwrap()
}

#[tokio::test(flavor = "multi_thread")]
async fn any_holder_serves_the_named_reads_and_silence_is_an_error() {
    let cluster = NodeCluster::new(3);
    let mut nodes = cluster.start().await;
    create_accounts(&leader(&nodes).await, 0..2).await;
    while nodes.len() > 1 {
        let node: &Node = &nodes[0];
        let view =
            retry(|| async move { fetch(node).await.map_err(RequestError::from) }).await.view;
        assert_eq!(read::show_account(&*view, &account(0)).unwrap().properties.len(), 1);
        assert!(matches!(read::show_account(&*view, &account(9)), Err(Failure::Rejected(_))));
        assert!(matches!(read::show_account(&*view, &account(1)), Err(Failure::Fatal(_))));

        let holders = node.holders(PartitionId(1)).unwrap();
        let responder = nodes.iter().position(|node| node.config.address == holders[0]).unwrap();
        nodes.remove(responder).close().await;
    }
    let Err(error) = fetch(&nodes[0]).await else { panic!("a stopped node served a read") };
    assert_eq!(error.kind, ErrorKind::Unavailable);
    assert!(error.message.contains("partition 1 on set 0"), "{error}");
    close_all(nodes).await;
}
