//! Buckets and their quotas. Their other settings are in S3's own calls, and in `Apply`.

use super::{DELETED, Deleted, Task, TaskContext, set_or_remove};
use crate::usage;
use model::{AccountName, BucketUsage, ContainerName, ListedName, Quota};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// The buckets on a page.
const PAGE_SIZE: u32 = 1000;

/// The metadata nodes name only the ID of a missing bucket.
fn named<T>(
    result: Result<T, client::Error>,
    account: &AccountName,
    bucket: &ContainerName,
) -> anyhow::Result<T> {
    if let Err(client::Error::NoSuchContainer(_)) = result {
        let message = format!("no such bucket: {bucket} in account {account}");
        return Err(model::Error::not_found(model::Subject::Container, message).into());
    }
    Ok(result?)
}

/// Lists the buckets of an account, 1,000 at a time.
#[derive(Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct ListBuckets {
    /// By default the caller's own, or `default`.
    pub account: Option<AccountName>,
    /// The `next` of the previous page.
    pub after: Option<String>,
}

#[derive(Serialize, JsonSchema)]
pub struct BucketList {
    pub buckets: Vec<ContainerName>,
    /// Null on the last page.
    pub next: Option<String>,
}

impl Task for ListBuckets {
    type View = BucketList;

    async fn run(self, cx: &TaskContext) -> anyhow::Result<BucketList> {
        let listing = cx.client.list_containers(&cx.account_or_own(self.account)?);
        let page = listing.marker(self.after.unwrap_or_default()).limit(PAGE_SIZE).await?;
        let entries = page.items.into_iter().filter_map(ListedName::entry);
        let next = page.next.map(|(name, _)| name);
        Ok(BucketList { buckets: entries.map(|entry| entry.name).collect(), next })
    }
}

/// Shows a bucket's size and quotas.
#[derive(Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct GetBucket {
    /// By default the caller's own, or `default`.
    pub account: Option<AccountName>,
    pub bucket: ContainerName,
}

impl Task for GetBucket {
    type View = BucketUsage;

    async fn run(self, cx: &TaskContext) -> anyhow::Result<BucketUsage> {
        let account = cx.account_or_own(self.account)?;
        let container = cx.client.show_container(&account, &self.bucket).await;
        Ok(BucketUsage::of(&named(container, &account, &self.bucket)?))
    }
}

/// Creates a bucket. If the account has it with this quota, nothing changes.
#[derive(Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct CreateBucket {
    /// By default the caller's own, or `default`.
    pub account: Option<AccountName>,
    pub bucket: ContainerName,
    /// In bytes.
    pub quota: Option<u64>,
}

#[derive(Serialize, JsonSchema)]
pub struct CreatedBucket {
    pub account: AccountName,
    pub bucket: ContainerName,
    /// False if the bucket existed.
    pub created: bool,
}

impl Task for CreateBucket {
    type View = CreatedBucket;

    async fn run(self, cx: &TaskContext) -> anyhow::Result<CreatedBucket> {
        let Self { account, bucket, quota } = self;
        let account = cx.account_or_own(account)?;
        s3::route::check_bucket_name(bucket.as_str()).map_err(|rule| usage!("{}", rule.message))?;
        cx.check_account(&account).await?;
        let mut create = cx.client.with_unique_bucket_names().create_container(&account, &bucket);
        if let Some(bytes) = quota {
            create = create.quota(bytes);
        }
        let created = create.await?;
        if !created
            && quota.is_some()
            && cx.client.show_container(&account, &bucket).await?.byte_limit() != quota
        {
            anyhow::bail!("bucket {bucket} exists without this quota: change it with UpdateBucket");
        }
        Ok(CreatedBucket { account, bucket, created })
    }
}

/// Changes the quotas of a bucket. What is left out stays as it is.
#[derive(Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct UpdateBucket {
    /// By default the caller's own, or `default`.
    pub account: Option<AccountName>,
    pub bucket: ContainerName,
    /// In bytes.
    pub quota: Option<u64>,
    /// Removes the quota.
    #[serde(default)]
    pub no_quota: bool,
    pub max_objects: Option<u64>,
    /// Removes the limit on objects.
    #[serde(default)]
    pub no_max_objects: bool,
}

impl Task for UpdateBucket {
    type View = BucketUsage;

    async fn run(self, cx: &TaskContext) -> anyhow::Result<BucketUsage> {
        let account = cx.account_or_own(self.account)?;
        let quota = set_or_remove("quota", self.quota, self.no_quota)?;
        let max_objects = set_or_remove("max_objects", self.max_objects, self.no_max_objects)?;
        if quota.is_none() && max_objects.is_none() {
            return Err(usage!("nothing to change: set or remove quota or max_objects"));
        }
        let [_, count_key] = Quota::CONTAINER_PROPERTIES;
        let mut update = cx.client.update_container(&account, &self.bucket);
        if let Some(bytes) = quota {
            update = update.quota(bytes);
        }
        update = match max_objects {
            Some(Some(count)) => update.set(count_key, count.to_string()),
            Some(None) => update.remove(count_key),
            None => update,
        };
        named(update.await, &account, &self.bucket)?;
        GetBucket { account: Some(account), bucket: self.bucket }.run(cx).await
    }
}

/// Deletes an empty bucket.
#[derive(Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct DeleteBucket {
    /// By default the caller's own, or `default`.
    pub account: Option<AccountName>,
    pub bucket: ContainerName,
}

impl Task for DeleteBucket {
    type View = Deleted;

    async fn run(self, cx: &TaskContext) -> anyhow::Result<Deleted> {
        let account = cx.account_or_own(self.account)?;
        named(cx.client.delete_container(&account, &self.bucket).await, &account, &self.bucket)?;
        Ok(DELETED)
    }
}
