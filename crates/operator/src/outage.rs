//! The buckets of a replica set that has no majority.

use client::{
    Client, Error,
    rpc::metadata::{CallRoute, call},
};
use model::{AccountName, ClusterMap, ContainerId, ListedName, PartitionId};
use proto::v1::{self, metadata_client::MetadataClient};
use std::collections::{BTreeMap, BTreeSet};

/// The most accounts of one partition whose buckets are listed.
const MAX_ACCOUNTS: u32 = 20;

/// The search for buckets ends once it has found this many.
const MAX_BUCKETS: usize = 1000;

/// Only an account lists its buckets, so those of accounts in the unavailable partitions remain unknown.
pub(crate) async fn find_buckets_in(
    client: &Client,
    map: &ClusterMap,
    unavailable: &BTreeSet<PartitionId>,
    found: &mut BTreeMap<PartitionId, Vec<String>>,
) -> Result<(), Error> {
    for partition in map.partitions.iter().filter(|it| !unavailable.contains(&it.id)) {
        let request = v1::ListAccountsRequest {
            partition: partition.id.0,
            marker: String::new(),
            limit: MAX_ACCOUNTS,
        };
        let route = CallRoute::Partition(partition.id);
        let page =
            call!(client.metadata(), route, Read, MetadataClient::list_accounts, request).await?;
        for account in page.accounts.iter().filter(|name| *name != model::SYSTEM_ACCOUNT) {
            let account: AccountName = account.parse()?;
            let listing = client.list_containers(&account).await?;
            for bucket in listing.items.into_iter().filter_map(ListedName::entry) {
                let home = map.slots.partition_of(ContainerId::of(&account, &bucket.name).slot());
                if unavailable.contains(&home) {
                    found.entry(home).or_default().push(format!("{account}/{}", bucket.name));
                }
            }
            if found.values().map(Vec::len).sum::<usize>() >= MAX_BUCKETS {
                return Ok(());
            }
        }
    }
    Ok(())
}
