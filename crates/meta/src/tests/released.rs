//! The store of the first release, whose log is whole.

use super::harness::test_seams;
use crate::{
    consensus::raft::{LogStore, SnapshotDir, StateMachine},
    storage::identity::NodeIdentity,
};
use kvstore::{MemoryStore, Store};
use model::PartitionId;
use state::read;
use std::{process::Command, sync::Arc};
use tokio::sync::watch;
use wal::Wal;

const ARCHIVE: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../../tests/released/9e4b56e.tar.xz");

/// While a cluster is upgraded, replicas of both releases apply the same log.
#[tokio::test(flavor = "multi_thread")]
async fn the_log_of_the_first_release_makes_the_state_that_it_made_then() {
    let dir = tempfile::tempdir().unwrap();
    let unpack = ["-m", "tarfile", "-e", ARCHIVE];
    assert!(Command::new("python3").args(unpack).arg(dir.path()).status().unwrap().success());
    let meta = dir.path().join("store/meta");
    let seams = test_seams();
    let node = NodeIdentity::load(&*seams.disk, &meta, 16).unwrap().unwrap().id;
    let wal = Wal::open(seams.disk.clone(), meta.join("log"), wal::Config::default());
    let wal = wal.await.unwrap();
    let stores = seams.stores.open(&meta.join("state")).unwrap();
    for group in wal.groups() {
        let partition = PartitionId(group);
        let dir = meta.join(format!("snapshots/p{partition}"));
        let snapshots = SnapshotDir::open(seams.disk.clone(), dir).unwrap();
        let log = LogStore::new(node.0, group, wal.clone());
        let (store, (changed, _)) = (Arc::new(MemoryStore::default()), watch::channel(0));
        let (disk, reached) = (seams.disk.clone(), Arc::default());
        let replica = store.clone();
        let machine =
            StateMachine::open(partition, disk, replica, snapshots, log, changed, reached);
        machine.unwrap().catch_up_to_snapshot().await.unwrap();
        let then = stores.partition(&format!("p{partition}")).unwrap();
        let [then, now] =
            [then.snapshot(), store.snapshot()].map(|view| read::state_hash(&*view).unwrap());
        assert_eq!(now, then, "partition {partition}");
    }
    wal.close().await.unwrap();
}
