//! Backups of a cluster with several replica sets.

use super::harness::{NodeCluster, close_all, create_accounts, pinned_leader, test_seams};
use crate::{Config, backup};
use futures::TryStreamExt;
use model::{Member, Members, NodeId, PartitionId, SetChange, SetId, level};
use state::Command;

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

#[tokio::test(flavor = "multi_thread")]
async fn an_offline_backup_that_lacks_a_set_writes_nothing() {
    let cluster = NodeCluster::new(3);
    let nodes = cluster.start().await;
    drop(pinned_leader(&nodes).await);
    let leading = nodes.iter().position(|node| node.directory().is_leader()).unwrap();
    // No worker runs, so the nodes of set 0 keep their outdated replicas, and never contact set 1.
    for command in move_to_new_set() {
        nodes[leading].directory().propose(nodes[leading].now(), None, command).await.unwrap();
    }
    close_all(nodes).await;
    cluster.wait_for_log(leading).await;
    let dir = cluster.dir_once_closed(leading).await;

    let survivors = [Config::new(dir, String::new(), "EC42".parse().unwrap())];
    let mut file = Vec::<u8>::new();
    let error = backup::offline(&survivors, &test_seams(), &mut file).await.unwrap_err();
    let message = error.to_string();
    assert!(message.contains("from set 1") && message.contains("b2.invalid:1"), "{message}");
    assert!(file.is_empty());
}

fn move_to_new_set() -> Vec<Command> {
    let set = SetId(1);
    let partition = PartitionId(1);
    let member = |n| Member { id: NodeId(n), address: format!("b{n}.invalid:1"), leaving: false };
    let forming = Members { nodes: (1..=3).map(member).collect(), size: 3, ..Members::default() };
    let formed = Members { voters: (1..=3).map(NodeId).collect(), ..forming.clone() };
    let changes = [
        SetChange::Members { set, expected: Members::default(), members: forming.clone() },
        SetChange::Members { set, expected: forming, members: formed },
        SetChange::Begin { partition, number: 0, to: set },
        SetChange::Switch { partition, number: 1 },
        SetChange::Finish { partition, number: 2 },
    ];
    let mut commands = vec![Command::RaiseFeatureLevel { level: level::SETS }];
    commands.extend(changes.map(|change| Command::ChangeSets(Box::new(change))));
    commands
}
