//! Cached look-ups of bucket name reservations and bucket configurations, which authorization needs.

use crate::objects::{
    address::VersionAddress,
    error::Error,
    gateway::Gateway,
    shared::caches::{ParsedConfigs, tag},
};
use client::{
    AccountName, Container, ContainerName, ObjectName, PolicyName, Which, types::DocumentKind,
};
use futures::future::try_join_all;
use model::{ContainerRole, ReplicationState};
use s3::{replication::ReplicationConfig, settings::BucketSettings};
use std::sync::{Arc, LazyLock};

static DEFAULT_SETTINGS: LazyLock<Arc<BucketSettings>> = LazyLock::new(Arc::default);

/// The settings of a bucket that nobody has configured.
static NEW_SETTINGS: LazyLock<Arc<BucketSettings>> =
    LazyLock::new(|| Arc::new(BucketSettings { has_default_block: true, ..Default::default() }));

/// A container with its S3 configuration, possibly cached for a few seconds.
#[derive(Clone)]
pub struct S3Bucket {
    pub container: Arc<Container>,
    /// The parsed bucket configuration.
    pub settings: Arc<BucketSettings>,
    /// Its part in replication.
    pub role: ContainerRole,
}

impl S3Bucket {
    /// The bucket's own storage policy, if it has one.
    pub fn storage_policy(&self) -> Option<&PolicyName> {
        self.container.policy.as_ref()
    }

    /// The owning account.
    pub fn account(&self) -> &AccountName {
        &self.container.account
    }

    /// The bucket's name.
    pub fn name(&self) -> &ContainerName {
        &self.container.name
    }

    /// Whether versions may have aliases. A replica may have got its first one since it was cached.
    pub fn may_have_aliases(&self) -> bool {
        self.role.aliases || self.role.replica
    }

    /// The address of an object in the bucket.
    pub fn address<'a>(&'a self, object: &'a ObjectName, which: Which) -> VersionAddress<'a> {
        VersionAddress { account: self.account(), container: self.name(), object, which }
    }
}

impl Gateway {
    /// Loads a container's bucket configuration. The role is left empty.
    pub async fn with_settings(&self, container: Arc<Container>) -> Result<S3Bucket, Error> {
        let settings = self.settings(&container).await?;
        Ok(S3Bucket { settings, container, role: ContainerRole::default() })
    }

    /// Resolves a global bucket name to its container, through the cache.
    pub async fn bucket_by_name(
        &self,
        name: &ContainerName,
    ) -> Result<Option<Arc<Container>>, Error> {
        if let Some(account) = self.caches.bucket_owners.get(name)
            && let Some(container) = self.container(&account, name).await?
        {
            return Ok(Some(container));
        }
        let start = self.caches.bucket_owners.begin();
        let Some(reservation) = Box::pin(self.client.buckets().show(name)).await? else {
            return Ok(None);
        };
        self.caches.bucket_owners.insert(start, name.clone(), reservation.account.clone());
        self.container(&reservation.account, name).await
    }

    /// Evicts a bucket that was created or deleted from the caches.
    pub fn invalidate_bucket(&self, account: &AccountName, name: &ContainerName) {
        self.caches.bucket_owners.remove(name);
        self.invalidate_container(account, name);
        self.invalidate_account(account);
    }

    /// A container's bucket configurations. Only those with a new revision are fetched. Every decision on a bucket needs
    /// them, so this is also where strangers are kept from a suspended account.
    pub async fn settings(&self, container: &Container) -> Result<Arc<BucketSettings>, Error> {
        self.check_not_suspended(&container.account).await?;
        let is_new = container.documents.len() == 1 && container.has_initial_block();
        if is_new && !self.config.s3.allow_public_acls {
            return Ok(NEW_SETTINGS.clone());
        }
        if is_new || container.documents.is_empty() {
            return Ok(DEFAULT_SETTINGS.clone());
        }
        let key = (tag(&container.account), container.id, container.incarnation);
        let cached = self.caches.bucket_configs.get(&key).unwrap_or_default();
        if cached.revisions == container.documents {
            return Ok(cached.settings.clone());
        }
        let parsed = Arc::new(Box::pin(self.fetch_configs(container, &cached)).await?);
        self.caches.bucket_configs.insert(key, parsed.clone());
        Ok(parsed.settings.clone())
    }

    /// The configurations of the container with this name; the defaults if it does not exist.
    pub(crate) async fn settings_by_name(
        &self,
        account: &AccountName,
        name: Option<&ContainerName>,
    ) -> Result<Arc<BucketSettings>, Error> {
        if let Some(name) = name
            && let Some(container) = self.container(account, name).await?
        {
            return self.settings(&container).await;
        }
        Ok(DEFAULT_SETTINGS.clone())
    }

    async fn fetch_configs(
        &self,
        container: &Container,
        cached: &ParsedConfigs,
    ) -> Result<ParsedConfigs, Error> {
        let Container { account, name, documents, .. } = container;
        let mut changed = DocumentKind::ALL.to_vec();
        changed.retain(|kind| cached.revisions.get(kind) != documents.get(kind));
        let read = |kind| self.client.document(account, name, kind);
        let fetched = try_join_all(changed.iter().copied().map(read)).await?;
        let mut settings = BucketSettings::clone(&cached.settings);
        // A configuration can be newer than the cached container, so its own revision is recorded.
        let mut revisions = cached.revisions.clone();
        for (kind, fetched) in changed.into_iter().zip(fetched) {
            let (revision, bytes) = fetched.unzip();
            revisions.remove(&kind);
            revisions.extend(revision.map(|revision| (kind, revision)));
            if !settings.load(kind, bytes.as_deref()) {
                tracing::error!(%account, bucket = %name, %kind, "cannot decode a stored bucket configuration; set it again");
            }
        }
        settings.has_default_block &= !self.config.s3.allow_public_acls;
        if revisions != *documents {
            self.invalidate_container(account, name);
        }
        Ok(ParsedConfigs { revisions, settings: Arc::new(settings) })
    }

    /// An object's state under the replication rule with this revision. `None` if the rule leaves the object out, or the
    /// state cannot be read.
    pub(crate) async fn replication_state(
        &self,
        container: &Container,
        revision: u64,
        object: &ObjectName,
    ) -> Option<ReplicationState> {
        let replication = self.client.replication(&container.account, &container.name);
        let cache = &self.caches.replication_rules;
        let key = (tag(&container.account), container.id, revision);
        let mut config = cache.get(&key);
        if config.is_none() {
            let (start, status) = (cache.begin(), replication.status().await.ok()??);
            let parsed = ReplicationConfig::from_rule(&status.rule).ok();
            let bytes = 1024 + 4 * status.rule.document.len();
            config = parsed.map(|parsed| (Arc::new(parsed), bytes));
            cache.update(start, key, config.clone());
        }
        config?.0.rule_for(object.as_str())?;
        replication.state_of(object).await.ok()?
    }

    /// Whether an account exists. Before its first container it may only have users.
    pub(crate) async fn account_exists(&self, account: &AccountName) -> Result<bool, Error> {
        Ok(self.account(account).await?.is_some()
            || !self.client.users().list_page(Some(account), None, 1).await?.0.is_empty())
    }
}
