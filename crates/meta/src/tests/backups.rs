//! Backups whose partitions come from several nodes.

use super::harness::{NodeCluster, close_all, create_accounts, pinned_leader};
use futures::TryStreamExt;
use model::PartitionId;

#[tokio::test(flavor = "multi_thread")]
async fn a_follower_exports_the_same_snapshot_as_its_leader() {
    let cluster = NodeCluster::new(3);
    let nodes = cluster.start().await;
    let leader = pinned_leader(&nodes).await;
    create_accounts(&leader, 0..20).await;
    let follower = nodes.iter().find(|node| node.id() != leader.id()).unwrap();
    let address = &follower.config.address;

    let remote = leader.export_from(address, PartitionId(1)).await.unwrap();
    let remote: Vec<_> = remote.try_collect().await.unwrap();
    let local: Vec<_> = leader.export(PartitionId(1)).await.unwrap().try_collect().await.unwrap();
    assert!(remote == local);
    assert!(leader.export_from(address, PartitionId(2)).await.is_err());
    close_all(nodes).await;
}
