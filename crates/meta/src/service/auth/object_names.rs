//! Keeps the names that a user may not list out of the activity and the traces.

use super::{caller::AuthorizedUser, rights_cache::RightsCache};
use crate::node::{
    Node,
    foreign::{Freshness, PartitionRead},
};
use futures::future::join_all;
use model::{
    AccountName, Action, ContainerId, ContainerName, PartitionId, activity::RequestRecord,
};
use s3::{
    access::{AccessRequest, ApiGrant, explain, has_policies},
    settings::BucketSettings,
};
use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
    time::Duration,
};
use tokio::time::{Instant, timeout_at};
use tonic::Extensions;

/// How long a call waits for the policies of buckets in other replica sets.
const TIMEOUT: Duration = Duration::from_millis(500);

const BUCKETS_PER_READ: usize = 8;

type SettingsById = BTreeMap<ContainerId, Arc<BucketSettings>>;

/// Clears each object's name unless the caller may list that name. As in all status calls, the policies may come from
/// a replica of any age.
pub(crate) async fn hide_denied(
    node: &Node,
    extensions: &Extensions,
    mut records: Vec<&mut RequestRecord>,
) {
    // Daemons have no policies.
    let Some(user) = extensions.get::<AuthorizedUser>() else { return };
    records.retain(|record| !record.object.is_empty());
    let buckets = buckets_by_partition(node, &records);
    let mut reads = Vec::new();
    if let Some(cache) = extensions.get::<Arc<RightsCache>>() {
        for (partition, ids) in buckets {
            reads.push(read_settings(node, cache, partition, Vec::from_iter(ids)));
        }
    }
    let settings: SettingsById = join_all(reads).await.into_iter().flatten().collect();
    for record in records {
        if !may_list(user, &settings, record) {
            record.object.clear();
        }
    }
}

fn buckets_by_partition(
    node: &Node,
    records: &[&mut RequestRecord],
) -> BTreeMap<PartitionId, BTreeSet<ContainerId>> {
    let mut buckets = BTreeMap::<PartitionId, BTreeSet<ContainerId>>::new();
    for record in records {
        let Some((account, bucket)) = bucket_of(record) else { continue };
        let id = ContainerId::of(&account, &bucket);
        if let Ok(partition) = node.partition_id(id.slot()) {
            buckets.entry(partition).or_default().insert(id);
        }
    }
    buckets
}

fn bucket_of(record: &RequestRecord) -> Option<(AccountName, ContainerName)> {
    Some((record.account.parse().ok()?, record.bucket.parse().ok()?))
}

/// The settings of those buckets of a partition that can be read in time.
async fn read_settings(
    node: &Node,
    cache: &RightsCache,
    partition: PartitionId,
    ids: Vec<ContainerId>,
) -> SettingsById {
    let deadline = Instant::now() + TIMEOUT;
    let mut found = SettingsById::new();
    for page in ids.chunks(BUCKETS_PER_READ) {
        let reads: Vec<_> = page.iter().copied().map(PartitionRead::Bucket).collect();
        let read = node.read_partition(partition, &reads, Freshness::Local);
        let Ok(Ok(read)) = timeout_at(deadline, read).await else { break };
        for id in page {
            if let Ok(settings) = cache.bucket(&*read.view, id) {
                found.insert(*id, settings);
            }
        }
    }
    found
}

/// Whether the user may list the object of a record. False if the bucket's settings could not be read.
fn may_list(user: &AuthorizedUser, settings: &SettingsById, record: &RequestRecord) -> bool {
    // The request ended before its bucket was found, so no policy can be evaluated.
    if record.account.is_empty() {
        return !user.resolved.caller.has_policies() && !user.resolved.caller.is_viewer();
    }
    let Some((account, bucket)) = bucket_of(record) else { return false };
    let Some(settings) = settings.get(&ContainerId::of(&account, &bucket)) else { return false };
    let mut request =
        AccessRequest::new(user.context(), Action::ListBucket, &account, Some(&bucket));
    request.grant = ApiGrant::Granted;
    request.prefix = Some(record.object.as_str());
    !has_policies(&request.context, settings) || explain(&request, settings).is_allowed()
}
