//! Cached look-ups of accounts, containers, users, keys and the cluster map.
//!
//! Swift caches these for a minute. Changes made through this gateway are visible immediately; other gateways see them
//! after [`CACHE_TTL`] at the latest.

use crate::objects::{
    error::Error,
    gateway::Gateway,
    shared::{access_key::CachedAccessKey, caches::CACHE_TTL},
};
use client::{
    AccessKeyId, Account, AccountName, Container, ContainerName, Error as ClientError, UserKey,
    UserName,
    admin::{ClusterMap, User},
};
use model::{ContainerRole, IdentityName, Protocol};
use operator::ClientExt;
use s3::storage_class::StorageClasses;
use std::{sync::Arc, time::Duration};
use tokio::time::Instant;
use transport::SealingKey;

/// The minimum interval between the metadata queries of health checks.
const PROBE_INTERVAL: Duration = Duration::from_millis(500);

/// Longer than a leader election, and shorter than the timeout of most health checks.
const PROBE_TIMEOUT: Duration = Duration::from_secs(3);

/// How long a request waits for look-ups that it may not need.
const RENEWAL_TIMEOUT: Duration = Duration::from_millis(500);

/// Maps a not-found error to `None`.
fn absent_is_none<T>(outcome: Result<T, ClientError>) -> Result<Option<T>, Error> {
    use ClientError::{NoSuchAccount, NoSuchContainer, NotFound};
    match outcome {
        Ok(value) => Ok(Some(value)),
        Err(NoSuchAccount(_) | NoSuchContainer(_) | NotFound(_)) => Ok(None),
        Err(error) => Err(error.into()),
    }
}

impl Gateway {
    /// Looks up an account, bypassing the cache.
    pub async fn account_uncached(
        &self,
        account: &AccountName,
    ) -> Result<Option<Arc<Account>>, Error> {
        let start = self.caches.accounts.begin();
        let value = absent_is_none(self.client.show_account(account).await)?.map(Arc::new);
        self.caches.accounts.insert(start, account.clone(), value.clone());
        Ok(value)
    }

    /// Looks up an account through the cache.
    pub async fn account(&self, account: &AccountName) -> Result<Option<Arc<Account>>, Error> {
        match self.caches.accounts.get(account) {
            Some(value) => Ok(value),
            None => Box::pin(self.account_uncached(account)).await,
        }
    }

    /// Looks up a container, bypassing the cache.
    pub async fn container_uncached(
        &self,
        account: &AccountName,
        container: &ContainerName,
    ) -> Result<Option<Arc<Container>>, Error> {
        Ok(self.container_and_role_uncached(account, container).await?.map(|(found, _)| found))
    }

    /// Looks up a container and its part in replication, bypassing the cache.
    pub async fn container_and_role_uncached(
        &self,
        account: &AccountName,
        container: &ContainerName,
    ) -> Result<Option<(Arc<Container>, ContainerRole)>, Error> {
        let start = self.caches.containers.begin().earlier_by(self.lookup_age);
        let value = absent_is_none(self.client.show_container_with_role(account, container).await)?;
        let value = value.map(|(found, role)| (Arc::new(found), role));
        let key = (account.clone(), container.clone());
        // Absence is not cached: another client may be about to create the container.
        self.caches.containers.update(start, key, value.clone());
        Ok(value)
    }

    /// Looks up a container through the cache.
    pub async fn container(
        &self,
        account: &AccountName,
        container: &ContainerName,
    ) -> Result<Option<Arc<Container>>, Error> {
        Ok(self.container_and_role(account, container).await?.map(|(found, _)| found))
    }

    /// Looks up a container and its part in replication through the cache.
    pub(crate) async fn container_and_role(
        &self,
        account: &AccountName,
        container: &ContainerName,
    ) -> Result<Option<(Arc<Container>, ContainerRole)>, Error> {
        let key = (account.clone(), container.clone());
        match self.caches.containers.get(&key) {
            Some(value) => Ok(Some(value)),
            None => Box::pin(self.container_and_role_uncached(account, container)).await,
        }
    }

    /// Like `container`, but fails if the container does not exist.
    pub async fn existing_container(
        &self,
        account: &AccountName,
        container: &ContainerName,
    ) -> Result<Arc<Container>, Error> {
        self.container(account, container).await?.ok_or(Error::NotFound)
    }

    /// The cached cluster map, which lists the policies.
    pub async fn map(&self) -> Result<Arc<ClusterMap>, Error> {
        Ok(self.storage_classes().await?.map.clone())
    }

    /// Looks up the storage classes through the cache.
    pub async fn storage_classes(&self) -> Result<Arc<StorageClasses>, Error> {
        let cached = self.caches.map.lock().clone();
        match cached.filter(|(at, _)| at.elapsed() < CACHE_TTL) {
            Some((_, classes)) => Ok(classes),
            None => Ok(Box::pin(self.storage_classes_uncached()).await?),
        }
    }

    /// Looks up the storage classes, bypassing the cache.
    pub async fn storage_classes_uncached(&self) -> Result<Arc<StorageClasses>, ClientError> {
        let (map, goals) = self.client.map_and_goals().await?;
        let fetched_at = Instant::now() - self.lookup_age;
        let classes = Arc::new(StorageClasses { map, goals });
        *self.caches.map.lock() = Some((fetched_at, classes.clone()));
        Ok(classes)
    }

    /// Looks up by how much log time is ahead of the clock, through the cache.
    pub(crate) async fn log_time_ahead(&self) -> Result<u64, Error> {
        let cached = *self.caches.log_time_ahead.lock();
        if let Some((_, ahead)) = cached.filter(|(at, _)| at.elapsed() < CACHE_TTL) {
            return Ok(ahead);
        }
        let start = Instant::now();
        let ahead = self.client.cluster().clock().await?.log_time_ahead;
        *self.caches.log_time_ahead.lock() = Some((start, ahead));
        Ok(ahead)
    }

    /// A recent map from the leader of the cluster partition, or `None` if the leader does not respond.
    /// Volumes that this gateway cannot reach are down in it. Unauthenticated clients can trigger this call, so callers share one request.
    pub(crate) async fn probe(&self) -> Option<Arc<ClusterMap>> {
        let mut last = self.caches.probe.lock().await;
        if let Some((_, map)) = last.as_ref().filter(|cached| cached.0.elapsed() < PROBE_INTERVAL) {
            return map.clone();
        }
        let result = tokio::time::timeout(PROBE_TIMEOUT, self.client.cluster().map()).await;
        let map = result
            .ok()
            .and_then(Result::ok)
            .map(|map| Arc::new(self.client.cluster().within_reach(&map)));
        if map.is_some() {
            self.watchdog.note_leader_answer();
        }
        *last = Some((Instant::now(), map.clone()));
        map
    }

    /// Whether load may explain a failed [probe](Self::probe).
    pub(crate) fn may_leader_be_busy(&self) -> bool {
        self.watchdog.may_leader_be_busy(self.client.cluster().reaches_majorities())
    }

    /// What all partitions have recently served to this gateway. Callers share one round of requests.
    pub(crate) async fn availability(&self, map: &ClusterMap) -> operator::Availability {
        let mut last = self.caches.availability.lock().await;
        if let Some((_, availability)) = last.filter(|(at, _)| at.elapsed() < PROBE_INTERVAL) {
            return availability;
        }
        let availability = self.client.cluster().availability(map).await;
        *last = Some((Instant::now(), availability));
        availability
    }

    /// Looks up a user through the cache.
    pub async fn user(&self, user: &UserName) -> Result<Option<Arc<User>>, Error> {
        if let Some(value) = self.caches.users.get(user) {
            return Ok(Some(value));
        }
        Box::pin(self.user_uncached(user)).await
    }

    /// Looks up a user, bypassing the cache.
    pub async fn user_uncached(&self, user: &UserName) -> Result<Option<Arc<User>>, Error> {
        let start = self.caches.users.begin();
        let value = absent_is_none(Box::pin(self.client.users().show(user)).await)?.map(Arc::new);
        self.caches.users.update(start, user.clone(), value.clone());
        Ok(value)
    }

    /// The key that seals the secrets of access keys and the data keys of objects.
    pub async fn master_key(&self) -> Result<&SealingKey, Error> {
        let fetch = async || self.client.access_keys().master_key(&self.tokens.sealing_key()).await;
        match self.caches.master_key.get_or_try_init(|| Box::pin(fetch())).await {
            // The master key cannot be unsealed because the cluster secret was replaced. That is not the caller's
            // fault, so report it as an outage.
            Err(ClientError::Conflict(why)) => Err(ClientError::Unavailable(why).into()),
            key => Ok(key?),
        }
    }

    /// Looks up an access key and its secret through the cache. Misses are not cached, so new keys work immediately.
    pub async fn access_key(
        &self,
        id: &AccessKeyId,
    ) -> Result<Option<Arc<CachedAccessKey>>, Error> {
        if let Some(value) = self.caches.access_keys.get(id) {
            return Ok(Some(value));
        }
        Box::pin(self.access_key_uncached(id)).await
    }

    /// Looks up an access key and its secret, bypassing the cache.
    pub async fn access_key_uncached(
        &self,
        id: &AccessKeyId,
    ) -> Result<Option<Arc<CachedAccessKey>>, Error> {
        let master = self.master_key().await?;
        let start = self.caches.access_keys.begin().earlier_by(self.lookup_age);
        let value = Box::pin(self.client.access_keys().open(id, master)).await?;
        let value =
            value.map(|(details, secret)| Arc::new(CachedAccessKey::new(details, secret, master)));
        self.caches.access_keys.update(start, id.clone(), value.clone());
        match &value {
            Some(key) => self.caches.key_users.insert(id.clone(), key.identity.clone()),
            None => self.caches.key_users.remove(id),
        }
        Ok(value)
    }

    /// Like `access_key`, for a request to `bucket`. If the cached key has expired, its user, the bucket and the storage
    /// classes probably have too, so all are looked up concurrently.
    pub(crate) async fn access_key_for(
        &self,
        id: &AccessKeyId,
        bucket: Option<&ContainerName>,
    ) -> Result<Option<Arc<CachedAccessKey>>, Error> {
        if let Some(value) = self.caches.access_keys.get(id) {
            return Ok(Some(value));
        }
        if let Some(user) = self.caches.key_users.get(id) {
            let renewal = Box::pin(self.renew_lookups(id, &user, bucket));
            let _ = tokio::time::timeout(RENEWAL_TIMEOUT, renewal).await;
        }
        Box::pin(self.access_key(id)).await
    }

    /// Fills the caches. Whatever is not found here, or fails, is looked up again when the request needs it.
    async fn renew_lookups(
        &self,
        id: &AccessKeyId,
        user: &IdentityName,
        bucket: Option<&ContainerName>,
    ) {
        let gateway = self.with_recent_lookups();
        let container = async {
            let (account, bucket) = user.account.as_ref().zip(bucket)?;
            gateway.container_and_role(account, bucket).await.ok()
        };
        let _ = tokio::join!(
            gateway.access_key(id),
            gateway.principal(user),
            container,
            gateway.storage_classes()
        );
    }

    /// Checks a user's key.
    ///
    /// # Errors
    /// [`client::Error::Denied`] if the user or the key is wrong, and [`client::Error::Exhausted`] after too many failures.
    pub async fn authenticate(&self, user: &UserName, key: &UserKey) -> Result<User, ClientError> {
        let source = self.scope.as_ref().map(|scope| scope.source);
        let protocol = self.scope.as_ref().map_or(Protocol::Swift, |scope| scope.protocol);
        self.client.users().authenticate_from(user, key, source, protocol).await
    }

    /// Like `authenticate`, for the console's login with an access key, whose secret was verified.
    pub async fn admit_console_key(
        &self,
        key: &model::AccessKey,
        secret: &model::SecretKey,
    ) -> Result<(), ClientError> {
        let source = self.scope.as_ref().map(|scope| scope.source);
        self.client.admit_console_key(key, secret, source).await
    }

    /// Whether the cluster records logouts and share links. Only a yes is cached, because an upgrade takes effect at once.
    pub async fn records_logouts(&self) -> Result<bool, Error> {
        let cluster = self.client.cluster();
        if cluster.cached_features().level >= model::level::ENDED_LOGINS {
            return Ok(true);
        }
        Ok(Box::pin(cluster.features()).await?.level >= model::level::ENDED_LOGINS)
    }

    /// Evicts a changed account from the cache.
    pub fn invalidate_account(&self, account: &AccountName) {
        self.caches.accounts.remove(account);
    }

    /// Evicts a changed container from the cache.
    pub fn invalidate_container(&self, account: &AccountName, container: &ContainerName) {
        self.caches.containers.remove(&(account.clone(), container.clone()));
    }
}
