//! An account has the counts that its buckets last reported. With several replica sets, the account can be available
//! while some of its buckets are not.

use crate::output::{Output, printable};
use client::{Client, Error};
use futures::{TryStreamExt, future::join_all};
use model::{AccountName, ContainerId, ContainerName, ErrorKind};
use operator::ClientExt;
use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};
use tokio::time::timeout;

/// Longer than an election.
const PROBE_TIMEOUT: Duration = Duration::from_secs(5);

/// Warns of each replica set that stores buckets of the account and is not known to respond.
pub async fn warn(client: &Client, account: &AccountName, output: Output) {
    let probe = async |bucket: ContainerName| {
        let response = timeout(PROBE_TIMEOUT, client.show_container(account, &bucket)).await;
        let problem = match response.map(|result| result.map_err(|error| error.kind())) {
            Ok(Ok(_) | Err(ErrorKind::NotFound)) => return,
            // A node can deny a request without its set's majority.
            Ok(Err(ErrorKind::Denied)) => "cannot be checked without s3:GetBucketLocation",
            Ok(Err(_)) | Err(_) => "does not respond",
        };
        output.warning(&format!(
            "the replica set that stores bucket {} {problem}, so the counts of that set's buckets \
             may be out of date: an operator can check `cairn member list`",
            printable(bucket.as_str())
        ));
    };
    match one_bucket_of_each_set(client, account).await {
        Ok(buckets) => drop(join_all(buckets.into_iter().map(probe)).await),
        Err(error) => output.warning(&format!("the counts may be out of date: {error}")),
    }
}

/// Omits the account's own set, which has just responded. So a cluster with one set gets no request.
async fn one_bucket_of_each_set(
    client: &Client,
    account: &AccountName,
) -> Result<Vec<ContainerName>, Error> {
    let map = client.cluster().cached_map().await?;
    // The partitions of one set can list its nodes in different orders.
    let members: BTreeMap<_, _> =
        map.partitions.iter().map(|it| (it.id, BTreeSet::from_iter(&it.members))).collect();
    let members_at = |slot| members.get(&map.slots.partition_of(slot));
    let mut sets: BTreeSet<_> = members.values().map(Some).collect();
    sets.remove(&members_at(account.slot()));
    let mut entries = client.list_containers(account).entries();
    let mut buckets = Vec::new();
    while !sets.is_empty()
        && let Some(entry) = entries.try_next().await?
    {
        if sets.remove(&members_at(ContainerId::of(account, &entry.name).slot())) {
            buckets.push(entry.name);
        }
    }
    Ok(buckets)
}
