//! The long reads of reports on space, from local replicas or from other sets.

use futures::future::{BoxFuture, join_all};
use kvstore::Read;
use meta::{
    Node,
    upkeep::{Freshness, PartitionRead},
};
use model::{Error, PartitionId, Slot};
use state::Failure;
use std::collections::BTreeMap;

const KEYS_PER_READ: usize = 256;
const CONCURRENT_READS: usize = 8;

/// How to look up a key of type `K`.
pub(super) struct KeyLookup<K, T> {
    /// The key's slot, which selects its partition.
    pub(super) slot: fn(&K) -> Slot,
    /// The records that `read` needs, for a partition of another replica set.
    pub(super) request: fn(&K) -> PartitionRead,
    pub(super) read: fn(&dyn Read, &K) -> Result<T, Failure>,
}

/// Waits until the local replicas have all acknowledged changes. Fails if another set is silent.
pub(crate) async fn confirm_all_partitions(node: &Node) -> Result<(), Error> {
    node.read_all(&[], Freshness::Confirmed).await.map(drop)
}

/// Runs `read` on a view of a partition, on a blocking thread. `requests` name the records that `read` needs, so
/// that they can be fetched if the partition is in another replica set.
pub(super) fn scan_partition<T: Send + 'static>(
    node: &Node,
    id: PartitionId,
    requests: Vec<PartitionRead>,
    read: impl FnOnce(&dyn Read) -> Result<T, Failure> + Send + 'static,
) -> BoxFuture<'_, Result<T, Error>> {
    // A local replica is read as it is, because it has caught up at the start of the report. Each page from another
    // set may come from a different node, so that node must confirm that it has all acknowledged changes.
    let freshness =
        if node.readable(id).is_some() { Freshness::Local } else { Freshness::Confirmed };
    Box::pin(async move {
        let view = node.read_partition(id, &requests, freshness).await?.view;
        node.run_long_read(move || read(&*view)).await
    })
}

/// Looks each key up in its partition. The results are in the order of the keys.
pub(super) async fn look_up_keys<K: Send + 'static, T: Send + 'static>(
    node: &Node,
    keys: Vec<K>,
    lookup: KeyLookup<K, T>,
) -> Result<Vec<T>, Error> {
    let KeyLookup { slot, request, read } = lookup;
    let mut by_partition: BTreeMap<PartitionId, Vec<(usize, K)>> = BTreeMap::new();
    for (index, key) in keys.into_iter().enumerate() {
        by_partition.entry(node.partition_id(slot(&key))?).or_default().push((index, key));
    }
    let mut scans = Vec::new();
    for (id, mut rest) in by_partition {
        while !rest.is_empty() {
            let batch = rest.split_off(rest.len().saturating_sub(KEYS_PER_READ));
            let requests = batch.iter().map(|(_, key)| request(key)).collect();
            scans.push(scan_partition(node, id, requests, move |view| {
                let mut found = Vec::new();
                for (index, key) in batch {
                    found.push((index, read(view, &key)?));
                }
                Ok(found)
            }));
        }
    }
    let mut results: BTreeMap<usize, T> = BTreeMap::new();
    while !scans.is_empty() {
        let running = scans.split_off(scans.len().saturating_sub(CONCURRENT_READS));
        for batch in join_all(running).await {
            results.extend(batch?);
        }
    }
    Ok(results.into_values().collect())
}
