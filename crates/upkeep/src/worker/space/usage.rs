//! Adds up the counters of buckets over all partitions.

use super::reads::{KeyLookup, look_up_keys, scan_partition};
use meta::{Node, upkeep::PartitionRead};
use model::{
    AccountName, AccountUsage, BucketUsage, ContainerId, Error, ListQuery, ListedName,
    MAX_USAGE_ROWS, UsageReport,
};
use state::read;
use std::{cmp::Reverse, collections::BTreeMap};

const PAGE_BUCKETS: u32 = 1000;

/// Two selections from all accounts and buckets.
pub(crate) struct UsageRows {
    pub(crate) largest: UsageReport,
    /// It has only rows, and no sums.
    pub(crate) near_quota: UsageReport,
}

/// Selects up to `limit` accounts and buckets of the cluster, or of one account.
pub(crate) async fn usage_report(
    node: &Node,
    account: Option<&AccountName>,
    limit: u32,
) -> Result<UsageRows, Error> {
    let mut ranking = Ranking::new(limit);
    match account {
        Some(account) => rank_buckets_of(node, account, &mut ranking).await?,
        None => rank_all_buckets(node, &mut ranking).await?,
    }
    let names: Vec<AccountName> = ranking.accounts.keys().cloned().collect();
    let lookup = KeyLookup::<AccountName, _> {
        slot: |name| name.slot(),
        request: |name| PartitionRead::Account(name.clone()),
        read: read::account_quota,
    };
    let quotas = look_up_keys(node, names, lookup).await?;
    for (row, quota) in ranking.accounts.values_mut().zip(quotas) {
        if let Some(quota) = quota {
            row.set_quota(quota);
        }
    }
    node.run_long_read(move || Ok(ranking.finish())).await
}

async fn rank_all_buckets(node: &Node, ranking: &mut Ranking) -> Result<(), Error> {
    for id in node.data_partition_ids() {
        let mut after: Option<ContainerId> = None;
        loop {
            let requests = vec![PartitionRead::BucketUsages(after)];
            let scan = scan_partition(node, id, requests, move |view| {
                read::bucket_usages(view, after.as_ref())
            });
            let (buckets, next) = scan.await?;
            ranking.add(buckets);
            if next.is_none() {
                break;
            }
            after = next;
        }
    }
    Ok(())
}

/// Follows the account's listing, so that a tenant cannot cause a scan of the cluster.
async fn rank_buckets_of(
    node: &Node,
    account: &AccountName,
    ranking: &mut Ranking,
) -> Result<(), Error> {
    ranking.accounts.insert(account.clone(), AccountUsage::new(account.clone()));
    let mut next_marker = Some(String::new());
    while let Some(marker) = next_marker {
        let (buckets, next) = listed_buckets(node, account, marker).await?;
        ranking.add(buckets);
        next_marker = next;
    }
    Ok(())
}

/// A page of an account's buckets, and the marker of the next page.
async fn listed_buckets(
    node: &Node,
    account: &AccountName,
    marker: String,
) -> Result<(Vec<BucketUsage>, Option<String>), Error> {
    let query = ListQuery { marker, limit: PAGE_BUCKETS, ..ListQuery::default() };
    let partition = node.partition_id(account.slot())?;
    let requests = vec![PartitionRead::Listed(account.clone(), query.clone())];
    let name = account.clone();
    let scan = scan_partition(node, partition, requests, move |view| {
        // An account may exist without a record.
        match read::list_containers(view, &name, &query) {
            Err(state::Failure::Rejected(_)) => Ok(None),
            listing => listing.map(Some),
        }
    });
    let Some(listing) = scan.await? else { return Ok((Vec::new(), None)) };
    let mut ids = Vec::new();
    for entry in listing.items.into_iter().filter_map(ListedName::entry) {
        ids.push(ContainerId::of(account, &entry.name));
    }
    let lookup = KeyLookup::<ContainerId, _> {
        slot: |id| id.slot(),
        request: |id| PartitionRead::BucketUsage(*id),
        read: read::bucket_usage,
    };
    let buckets = look_up_keys(node, ids, lookup).await?.into_iter().flatten().collect();
    Ok((buckets, listing.next.map(|(marker, _)| marker)))
}

/// The sums of all accounts, and the largest buckets so far.
struct Ranking {
    limit: usize,
    accounts: BTreeMap<AccountName, AccountUsage>,
    buckets: Vec<BucketUsage>,
    near_quota: UsageReport,
}

impl Ranking {
    fn new(limit: u32) -> Self {
        let limit = limit.clamp(1, MAX_USAGE_ROWS) as usize;
        let near_quota = UsageReport::default();
        Self { limit, accounts: BTreeMap::new(), buckets: Vec::new(), near_quota }
    }

    fn add(&mut self, buckets: Vec<BucketUsage>) {
        for bucket in buckets {
            let entry = self.accounts.entry(bucket.account.clone());
            let account = entry.or_insert_with(|| AccountUsage::new(bucket.account.clone()));
            account.buckets += 1;
            account.sizes += bucket.sizes;
            let is_near = bucket.sizes.is_near_quota(bucket.quota_bytes, bucket.quota_objects);
            let listed = &mut self.near_quota.buckets;
            let of_account = listed.iter().filter(|it| it.account == bucket.account);
            if is_near
                && listed.len() < self.limit
                && of_account.count() < diagnosis::MAX_FINDINGS_PER_ACCOUNT
            {
                listed.push(bucket.clone());
            }
            self.buckets.push(bucket);
        }
        if self.buckets.len() >= 2 * self.limit {
            self.keep_largest_buckets();
        }
    }

    fn keep_largest_buckets(&mut self) {
        self.buckets.sort_by(|a, b| {
            let by_size = b.sizes.total_bytes().cmp(&a.sizes.total_bytes());
            by_size.then_with(|| a.account.cmp(&b.account)).then_with(|| a.bucket.cmp(&b.bucket))
        });
        self.buckets.truncate(self.limit);
    }

    fn finish(mut self) -> UsageRows {
        self.keep_largest_buckets();
        let mut report = UsageReport::default();
        for account in self.accounts.into_values() {
            report.total += account.sizes;
            report.account_count += 1;
            report.bucket_count += account.buckets;
            let is_near = account.sizes.is_near_quota(account.quota_bytes, account.quota_objects);
            if is_near && self.near_quota.accounts.len() < self.limit {
                self.near_quota.accounts.push(account.clone());
            }
            report.accounts.push(account);
        }
        report.accounts.sort_by_key(|account| Reverse(account.sizes.total_bytes()));
        report.accounts.truncate(self.limit);
        report.buckets = self.buckets;
        UsageRows { largest: report, near_quota: self.near_quota }
    }
}
