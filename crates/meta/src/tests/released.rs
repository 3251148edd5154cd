//! The stores of the earlier releases, whose logs are whole.

use super::harness::test_seams;
use crate::{
    consensus::raft::{LogStore, SnapshotDir, StateMachine},
    storage::identity::NodeIdentity,
};
use kvstore::{MemoryStore, Read, Store};
use model::{PartitionId, RequestId};
use state::{DRIVER_PREFIX, read};
use std::{collections::BTreeMap, io::Write, ops::Bound, process::Command, sync::Arc};
use tokio::sync::watch;
use wal::Wal;

const ARCHIVES: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../../tests/released");

// Kinds of records, as in `state/FORMAT.md`.
const STATE_HASH: u8 = 0x02;
const RECORDED_REPLY: u8 = 0x50;

/// While a cluster is upgraded, replicas of both releases apply the same log.
#[tokio::test(flavor = "multi_thread")]
async fn the_log_of_each_release_makes_the_state_that_it_made_then() {
    let probe = Command::new("python3").args(["-c", "import lzma"]).output();
    if !probe.is_ok_and(|probe| probe.status.success()) {
        let line = b"skipped for lack of python3: its module lzma unpacks the released stores\n";
        return std::io::stderr().write_all(line).unwrap();
    }
    for (store, server) in [
        ("9e4b56e", "store"),
        ("ba7f173", "store"),
        ("ba7f173-s3", "store"),
        ("f114170", "store"),
        ("f114170-s3", "store"),
        ("f114170-rights", "store"),
        ("2f7a978", "store"),
        ("2f7a978-s3", "store"),
        ("2f7a978-rights", "store"),
        ("2f7a978-mirror", "store/source"),
        ("2f7a978-mirror", "store/target"),
        ("004e2329", "store"),
        ("004e2329-s3", "store"),
        ("004e2329-rights", "store"),
        ("004e2329-mirror", "store/source"),
        ("004e2329-mirror", "store/target"),
    ] {
        assert_same_state_after_replay(&format!("{ARCHIVES}/{store}.tar.xz"), server).await;
    }
}

async fn assert_same_state_after_replay(archive: &str, server: &str) {
    let dir = tempfile::tempdir().unwrap();
    let unpack = ["-m", "tarfile", "-e", archive];
    assert!(Command::new("python3").args(unpack).arg(dir.path()).status().unwrap().success());
    let meta = dir.path().join(server).join("meta");
    let seams = test_seams();
    let node = NodeIdentity::read(&*seams.disk, &meta).unwrap().unwrap().id;
    let wal = Wal::open(seams.disk.clone(), meta.join("log"), wal::Config::default());
    let wal = wal.await.unwrap();
    let stores = seams.stores.open(&meta.join("state")).unwrap();
    for group in wal.groups() {
        let partition = PartitionId(group);
        let dir = meta.join(format!("snapshots/p{partition}"));
        let then = stores.partition(&format!("p{partition}")).unwrap();
        let store: Arc<dyn Store> = Arc::new(MemoryStore::default());
        // Some of these servers were killed, so their state lacks the end of the log too.
        for replica in [then.clone(), store.clone()] {
            let snapshots = SnapshotDir::open(seams.disk.clone(), dir.clone()).unwrap();
            let log = LogStore::new(node.0, group, wal.clone());
            let (changed, _) = watch::channel(0);
            let (disk, reached) = (seams.disk.clone(), Arc::default());
            let mut machine =
                StateMachine::open(partition, disk, replica, snapshots, log, changed, reached)
                    .unwrap();
            machine.catch_up_to_snapshot().await.unwrap();
        }
        let [then, now] = [then.snapshot(), store.snapshot()].map(|view| records(&*view));
        assert!(now == then, "partition {partition} of {server} in {archive} differs");
    }
    wal.close().await.unwrap();
}

/// The records of a state, without its hash and the messages of recorded rejections, which only releases 0.1 and 0.2
/// have stored.
fn records(view: &dyn Read) -> BTreeMap<Vec<u8>, Vec<u8>> {
    let mut records = BTreeMap::new();
    for pair in view.range(Bound::Included(&[DRIVER_PREFIX + 1]), Bound::Unbounded, false) {
        let (key, mut value) = pair.unwrap();
        if let [RECORDED_REPLY, id @ ..] = key.as_slice() {
            let id = RequestId(id.try_into().unwrap());
            if let Err(error) = read::recorded_reply(view, &id).unwrap().unwrap() {
                value = format!("{:?} {:?}", error.kind, error.subject).into_bytes();
            }
        }
        if key != [STATE_HASH] {
            records.insert(key, value);
        }
    }
    records
}
