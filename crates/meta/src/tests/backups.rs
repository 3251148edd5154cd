//! Backups whose partitions come from several nodes.

use super::harness::{NodeCluster, close_all, create_accounts, pinned_leader, test_seams};
use crate::{
    Config,
    backup::{self, ChosenPartition, OfflineSource, RestoreSource, StateTimes},
};
use disk::OpenMode;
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

#[tokio::test(flavor = "multi_thread")]
async fn each_partition_keeps_its_position_and_time_through_a_backup_and_a_restore() {
    let cluster = NodeCluster::new(1);
    let nodes = cluster.start().await;
    create_accounts(&pinned_leader(&nodes).await, 0..3).await;
    close_all(nodes).await;
    cluster.wait_for_log(0).await;
    let seams = test_seams();
    let node = OfflineSource::open_node(&cluster.dir_once_closed(0).await, &seams).await.unwrap();
    assert_eq!(node.why_outdated(&[&node]), None);

    let time_of = |id: PartitionId| 1_700_000_000_000_000 + u64::from(id.0);
    let chosen = node.summary.states.keys().map(|id| {
        let times = StateTimes { time: time_of(*id), complete_until: 7 };
        (*id, ChosenPartition { source: &node, times })
    });
    let dir = tempfile::tempdir().unwrap();
    let path = dir.path().join("backup");
    let out = seams.disk.open(&path, OpenMode::CreateNew).unwrap();
    backup::write_backup(&chosen.collect(), &*out, &path).await.unwrap();
    node.close().await.unwrap();
    let file = OfflineSource::open_file(&path, &seams).await.unwrap();
    assert_eq!(file.summary.states.len(), 2);
    for (id, state) in &file.summary.states {
        assert_eq!(state.position, node.summary.states[id].position);
        assert_eq!(state.times, StateTimes { time: time_of(*id), complete_until: 7 });
    }

    let config = Config::new(dir.path().join("new"), "new:1".to_owned(), "EC42".parse().unwrap());
    backup::restore(RestoreSource::Backup(&path), &config, &seams).await.unwrap();
    let restored = OfflineSource::open_node(&config.data_dir, &seams).await.unwrap();
    assert!(restored.summary.directory.generation > node.summary.directory.generation);
    assert_eq!(restored.summary.states.len(), 2);
    for (id, state) in &restored.summary.states {
        assert_eq!(state.restored_from, time_of(*id));
    }
    restored.close().await.unwrap();
}
