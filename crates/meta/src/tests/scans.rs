//! The scans that precede a command.

use super::{
    harness::{NodeCluster, close_all, data_partition, pinned_leader, read_view, wait_for},
    small::fixture::request_id,
};
use crate::{OpenStores, PartitionStores, Services};
use kvstore::{Change, Error, MemoryStore, Read, Store, gaps::PlannedScan};
use model::ContainerId;
use parking_lot::Mutex;
use proto::v1;
use std::{
    collections::BTreeSet,
    path::{Path, PathBuf},
    sync::Arc,
};

/// Stores that record the directories in which a scan was prepared.
#[derive(Clone, Default)]
struct WatchedStores {
    directory: PathBuf,
    prepared: Arc<Mutex<BTreeSet<PathBuf>>>,
}

struct WatchedStore(MemoryStore, WatchedStores);

impl OpenStores for WatchedStores {
    fn open(&self, directory: &Path) -> Result<Arc<dyn PartitionStores>, Error> {
        Ok(Arc::new(Self { directory: directory.to_owned(), ..self.clone() }))
    }
}

impl PartitionStores for WatchedStores {
    fn partition(&self, _: &str) -> Result<Arc<dyn Store>, Error> {
        Ok(Arc::new(WatchedStore(MemoryStore::default(), self.clone())))
    }
}

impl Store for WatchedStore {
    fn prepare_scan(&self, _: &PlannedScan) -> Result<(), Error> {
        self.1.prepared.lock().insert(self.1.directory.clone());
        Ok(())
    }

    fn snapshot(&self) -> Box<dyn Read> {
        self.0.snapshot()
    }

    fn write(&self, batch: Vec<Change>) -> Result<(), Error> {
        self.0.write(batch)
    }

    fn sync(&self) -> Result<(), Error> {
        self.0.sync()
    }

    fn clear(&self) -> Result<(), Error> {
        self.0.clear()
    }

    fn size(&self) -> u64 {
        self.0.size()
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn each_running_voter_prepares_the_scans_of_a_flush() {
    let stores = WatchedStores::default();
    let cluster = NodeCluster { stores: Arc::new(stores.clone()), ..NodeCluster::new(3) };
    let mut nodes = cluster.start().await;
    let leader = pinned_leader(&nodes).await;
    let services = Services::new(leader.clone());
    let account = "a".to_owned();
    let container = "c".to_owned();
    let create = v1::CreateContainerRequest {
        request_id: request_id(),
        account: account.clone(),
        container: container.clone(),
        ..Default::default()
    };
    services.create_container(create, None).await.unwrap();
    for node in &nodes {
        node.catch_up(&data_partition(node)).await.unwrap();
    }
    assert!(stores.prepared.lock().is_empty());

    let id = ContainerId::of(&account.parse().unwrap(), &container.parse().unwrap());
    let record = state::read::find_container(&*read_view(&leader).await, &id).unwrap();
    let incarnation = record.unwrap().incarnation;
    let flush = v1::FlushContainerRequest { account, container, incarnation, ..Default::default() };
    for running in [3, 2] {
        let request = v1::FlushContainerRequest { request_id: request_id(), ..flush.clone() };
        services.flush_container(request).await.unwrap();
        wait_for("each node has scanned", || stores.prepared.lock().len() == running).await;
        let follower = nodes.iter().position(|node| node.id != leader.id).unwrap();
        nodes.remove(follower).close().await;
        stores.prepared.lock().clear();
    }
    close_all(nodes).await;
}
