//! Buckets and their settings. The admin API offers only the quotas: the rest is in S3's own calls, and in `Apply`.

use super::{
    DELETED, Deleted, Task, TaskContext,
    changes::{PropertyChange, QuotaChange},
};
use crate::{failure::AdvisedError, usage};
use model::{
    AccountName, BucketUsage, Container, ContainerLock, ContainerName, ErrorKind, ListedName,
    PolicyName, Properties, Quota, Versioning, text::shell_word,
};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// The buckets on a page.
const PAGE_SIZE: u32 = 1000;

/// The client's error for a missing bucket advises a command.
fn named<T>(
    result: Result<T, client::Error>,
    account: &AccountName,
    bucket: &ContainerName,
) -> Result<T, client::Error> {
    if let Err(client::Error::NoSuchContainer(_)) = result {
        let message = format!("no such bucket: {bucket} in account {account}");
        return Err(model::Error::not_found(model::Subject::Container, message).into());
    }
    result
}

/// A bucket as the arguments of a command.
fn arguments(account: &AccountName, bucket: &ContainerName) -> String {
    format!("{} -a {}", shell_word(bucket.as_str()), shell_word(account.as_str()))
}

/// Whether object lock is on, with the default retention of `requested` if that has one.
fn has_lock(bucket: &Container, requested: ContainerLock) -> bool {
    bucket.lock.is_some_and(|lock| requested.default.is_none() || lock == requested)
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
    #[serde(skip)]
    pub settings: NewBucketSettings,
}

/// What the command line can add to a new bucket.
#[derive(Clone, Default)]
pub struct NewBucketSettings {
    pub policy: Option<PolicyName>,
    pub versioning: Option<Versioning>,
    pub lock: Option<ContainerLock>,
    pub properties: Properties,
    /// Follows the rules of the library: the name may be one that S3 cannot reach, and a missing account is created.
    pub is_native: bool,
}

#[derive(Serialize, JsonSchema)]
pub struct CreatedBucket {
    pub account: AccountName,
    pub bucket: ContainerName,
    /// False if the bucket existed.
    pub created: bool,
}

impl CreateBucket {
    /// An existing bucket keeps its settings, so the caller must not believe that these are set.
    async fn check_existing(&self, cx: &TaskContext, account: &AccountName) -> anyhow::Result<()> {
        let NewBucketSettings { policy, versioning, lock, properties, .. } = &self.settings;
        let has_settings = policy.is_some() || versioning.is_some() || !properties.is_empty();
        if !has_settings && lock.is_none() && self.quota.is_none() {
            return Ok(());
        }
        let bucket = &self.bucket;
        let existing = cx.client.show_container(account, bucket).await?;
        let has_all = (policy.is_none() || existing.policy == *policy)
            && versioning.is_none_or(|mode| existing.versioning == mode)
            && (self.quota.is_none() || existing.byte_limit() == self.quota)
            && properties.iter().all(|(key, value)| existing.properties.get(key) == Some(value));
        let arguments = arguments(account, bucket);
        let (difference, advice) = if lock.is_some_and(|lock| !has_lock(&existing, lock)) {
            ("without this lock", format!("change it with `cairn bucket set {arguments} --lock`"))
        } else if !has_all {
            ("with other settings", format!("change them with `cairn bucket set {arguments}`"))
        } else {
            return Ok(());
        };
        let message = format!("bucket {bucket} exists {difference}");
        Err(AdvisedError { kind: ErrorKind::AlreadyExists, message, advice }.into())
    }
}

impl Task for CreateBucket {
    type View = CreatedBucket;

    async fn run(self, cx: &TaskContext) -> anyhow::Result<CreatedBucket> {
        let account = cx.account_or_own(self.account.clone())?;
        let NewBucketSettings { policy, versioning, lock, properties, is_native } =
            self.settings.clone();
        let mut client = cx.client.clone();
        if !is_native {
            s3::route::check_bucket_name(self.bucket.as_str())
                .map_err(|rule| usage!("{}", rule.reason()))?;
            cx.check_account(&account).await?;
            client = client.with_unique_bucket_names();
        }
        let mut create = client.create_container(&account, &self.bucket).properties(properties);
        if let Some(policy) = policy {
            create = create.policy(policy);
        }
        if let Some(versioning) = versioning {
            create = create.versioning(versioning);
        }
        if let Some(bytes) = self.quota {
            create = create.quota(bytes);
        }
        if let Some(lock) = lock {
            create = create.lock(lock);
        }
        let created = create.await?;
        if !created {
            self.check_existing(cx, &account).await?;
        }
        Ok(CreatedBucket { account, bucket: self.bucket, created })
    }
}

/// Changes the quotas of a bucket. What is left out stays as it is.
#[derive(Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct UpdateBucket {
    /// By default the caller's own, or `default`.
    pub account: Option<AccountName>,
    pub bucket: ContainerName,
    #[serde(flatten, deserialize_with = "QuotaChange::parse")]
    pub quotas: QuotaChange,
    /// `Some(None)` selects the cluster's default.
    #[serde(skip)]
    pub policy: Option<Option<PolicyName>>,
    #[serde(skip)]
    pub versioning: Option<Versioning>,
    #[serde(skip)]
    pub properties: PropertyChange,
    #[serde(skip)]
    pub lock: Option<ContainerLock>,
    /// Makes the bucket read-only, or writable again.
    #[serde(skip)]
    pub frozen: Option<bool>,
}

impl UpdateBucket {
    /// A request that changes nothing yet.
    pub fn of(account: &AccountName, bucket: &ContainerName) -> Self {
        Self {
            account: Some(account.clone()),
            bucket: bucket.clone(),
            quotas: QuotaChange::default(),
            policy: None,
            versioning: None,
            properties: PropertyChange::default(),
            lock: None,
            frozen: None,
        }
    }

    /// Whether the request changes nothing.
    pub fn is_empty(&self) -> bool {
        !self.has_settings() && self.lock.is_none() && self.frozen.is_none()
    }

    fn has_settings(&self) -> bool {
        self.policy.is_some()
            || self.versioning.is_some()
            || !self.quotas.is_empty()
            || !self.properties.is_empty()
    }

    /// Makes the change without reading the result, which a policy may deny.
    pub async fn apply(&self, cx: &TaskContext) -> anyhow::Result<()> {
        let account = &cx.account_or_own(self.account.clone())?;
        let bucket = &self.bucket;
        self.check(cx, account).await?;
        // A frozen bucket rejects all other changes.
        if self.frozen == Some(false) {
            cx.client.thaw_container(account, bucket).await?;
        }
        if self.has_settings() {
            self.change_settings(cx, account).await?;
        }
        // After the versioning mode, because object lock requires versioning.
        if let Some(lock) = self.lock
            && !has_lock(&cx.client.show_container(account, bucket).await?, lock)
        {
            cx.client.lock_container(account, bucket, lock).await?;
        }
        if self.frozen == Some(true) {
            cx.client.freeze_container(account, bucket).await?;
        }
        Ok(())
    }

    async fn check(&self, cx: &TaskContext, account: &AccountName) -> anyhow::Result<()> {
        if self.is_empty() {
            return Err(usage!("nothing to change: set or remove quota or max_objects"));
        }
        let bucket = &self.bucket;
        let arguments = arguments(account, bucket);
        // The protocol reads 0 as "no quota".
        if self.quotas.quota == Some(0) {
            return Err(anyhow::Error::new(AdvisedError {
                kind: ErrorKind::Invalid,
                message: "a quota must be at least 1 byte".to_owned(),
                advice: format!("to remove it, run `cairn bucket unset {arguments} --quota`"),
            }));
        }
        if self.frozen != Some(false) {
            return Ok(());
        }
        // A user who may not see the bucket may still change it.
        let Ok((_, role)) = cx.client.show_container_with_role(account, bucket).await else {
            return Ok(());
        };
        if role.fenced {
            return Err(anyhow::Error::new(AdvisedError {
                kind: ErrorKind::Conflict,
                message: format!(
                    "bucket {bucket} is fenced, because another site takes its writes"
                ),
                advice: format!("write there, or run `cairn replication unfence {arguments}`"),
            }));
        }
        Ok(())
    }

    async fn change_settings(&self, cx: &TaskContext, account: &AccountName) -> anyhow::Result<()> {
        let [_, count_key] = Quota::CONTAINER_PROPERTIES;
        let mut properties = self.properties.clone();
        properties.add_limit(count_key, self.quotas.objects()?);
        if properties.remove_others {
            let stored = cx.client.show_container(account, &self.bucket).await?.properties;
            properties.add_removals(stored, Quota::CONTAINER_PROPERTIES);
        }
        let mut update = cx.client.update_container(account, &self.bucket).set_all(properties.set);
        for key in properties.remove {
            update = update.remove(key);
        }
        if let Some(policy) = &self.policy {
            update = update.policy(policy.clone());
        }
        if let Some(versioning) = self.versioning {
            update = update.versioning(versioning);
        }
        if let Some(bytes) = self.quotas.bytes()? {
            update = update.quota(bytes);
        }
        Ok(named(update.await, account, &self.bucket)?)
    }
}

impl Task for UpdateBucket {
    type View = BucketUsage;

    async fn run(self, cx: &TaskContext) -> anyhow::Result<BucketUsage> {
        self.apply(cx).await?;
        GetBucket { account: self.account, bucket: self.bucket }.run(cx).await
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
