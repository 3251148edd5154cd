//! Adds up the counters of buckets, from the local replicas.

use crate::node::Node;
use model::{
    AccountName, AccountUsage, BucketUsage, ContainerId, Error, ListQuery, ListedName,
    MAX_USAGE_ROWS, UsageReport,
};
use state::{Failure, read};
use std::{cmp::Reverse, collections::BTreeMap};

const PAGE_BUCKETS: u32 = 1000;

impl Node {
    /// The `limit` largest accounts and buckets of the cluster, or of one account.
    pub(crate) async fn usage_report(
        &self,
        account: Option<&AccountName>,
        limit: u32,
    ) -> Result<UsageReport, Error> {
        let mut ranking = Ranking::new(limit);
        match account {
            Some(account) => self.rank_buckets_of(account, &mut ranking).await?,
            None => self.rank_all_buckets(&mut ranking).await?,
        }
        let node = self.clone();
        let finish = move || -> Result<UsageReport, Failure> {
            let mut report = ranking.finish();
            for row in &mut report.accounts {
                if let Some(quota) = node.account_quota(&row.account)? {
                    row.set_quota(quota);
                }
            }
            Ok(report)
        };
        self.run_long_read(finish).await
    }

    async fn rank_all_buckets(&self, ranking: &mut Ranking) -> Result<(), Error> {
        let partitions: Vec<_> = self.data_partitions().collect();
        for partition in partitions {
            let mut after: Option<ContainerId> = None;
            loop {
                let partition = partition.clone();
                let page = move || read::bucket_usages(&*partition.local_view(), after.as_ref());
                let (buckets, next) = self.run_long_read(page).await?;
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
        &self,
        account: &AccountName,
        ranking: &mut Ranking,
    ) -> Result<(), Error> {
        ranking.accounts.insert(account.clone(), AccountUsage::new(account.clone()));
        let mut next_marker = Some(String::new());
        while let Some(marker) = next_marker {
            let node = self.clone();
            let account = account.clone();
            let (buckets, next) =
                self.run_long_read(move || listed_buckets(&node, &account, marker)).await?;
            ranking.add(buckets);
            next_marker = next;
        }
        Ok(())
    }
}

/// A page of an account's buckets, and the marker of the next page.
fn listed_buckets(
    node: &Node,
    account: &AccountName,
    marker: String,
) -> Result<(Vec<BucketUsage>, Option<String>), Failure> {
    let query = ListQuery { marker, limit: PAGE_BUCKETS, ..ListQuery::default() };
    let view = node.partition_for_account(account)?.local_view();
    let listing = read::list_containers(&*view, account, &query)?;
    let mut buckets = Vec::new();
    for entry in listing.items.into_iter().filter_map(ListedName::entry) {
        let id = ContainerId::of(account, &entry.name);
        buckets.extend(read::bucket_usage(&*node.partition_for_container(&id)?.local_view(), &id)?);
    }
    Ok((buckets, listing.next.map(|(marker, _)| marker)))
}

/// The sums of all accounts, and the largest buckets so far.
struct Ranking {
    limit: usize,
    accounts: BTreeMap<AccountName, AccountUsage>,
    buckets: Vec<BucketUsage>,
}

impl Ranking {
    fn new(limit: u32) -> Self {
        let limit = limit.clamp(1, MAX_USAGE_ROWS) as usize;
        Self { limit, accounts: BTreeMap::new(), buckets: Vec::new() }
    }

    fn add(&mut self, buckets: Vec<BucketUsage>) {
        for bucket in buckets {
            let entry = self.accounts.entry(bucket.account.clone());
            let account = entry.or_insert_with(|| AccountUsage::new(bucket.account.clone()));
            account.buckets += 1;
            account.sizes += bucket.sizes;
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

    fn finish(mut self) -> UsageReport {
        self.keep_largest_buckets();
        let mut report = UsageReport::default();
        for account in self.accounts.into_values() {
            report.total += account.sizes;
            report.account_count += 1;
            report.bucket_count += account.buckets;
            report.accounts.push(account);
        }
        report.accounts.sort_by_key(|account| Reverse(account.sizes.total_bytes()));
        report.accounts.truncate(self.limit);
        report.buckets = self.buckets;
        report
    }
}
