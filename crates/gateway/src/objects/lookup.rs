//! Accounts, containers and users that were looked up some seconds ago: the next request needs them
//! too.
//!
//! Swift keeps such things for a minute. Changes through this gateway are seen at once; another
//! gateway of the cluster sees them after [`FRESH`] at the latest.

use crate::objects::{
    error::Error,
    gateway::Gateway,
    known_key::KnownKey,
    remembered::{FRESH, Seen},
};
use client::{
    AccessKeyId, Account, AccountName, ClusterMap, Container, ContainerName, Error as StoreError,
    User, UserKey, UserName,
};
use std::sync::Arc;
use tokio::time::Instant;
use transport::SealingKey;

/// The thing that was found, or `None` if there certainly is nothing.
fn absent_is_none<T>(outcome: Result<T, StoreError>) -> Result<Option<T>, Error> {
    use StoreError::{NoSuchAccount, NoSuchContainer, NotFound};
    match outcome {
        Ok(found) => Ok(Some(found)),
        Err(NoSuchAccount(_) | NoSuchContainer(_) | NotFound(_)) => Ok(None),
        Err(error) => Err(error.into()),
    }
}

impl Gateway {
    /// An account as it is now.
    pub async fn account_now(&self, account: &AccountName) -> Result<Option<Arc<Account>>, Error> {
        let found = absent_is_none(self.client.show_account(account).await)?.map(Arc::new);
        let seen = Seen(Instant::now(), found.clone());
        self.memory.accounts.insert(account.clone(), seen);
        Ok(found)
    }

    /// An account as it was seconds ago.
    pub async fn account(&self, account: &AccountName) -> Result<Option<Arc<Account>>, Error> {
        match self.memory.accounts.get(account).and_then(Seen::fresh) {
            Some(found) => Ok(found),
            None => Box::pin(self.account_now(account)).await,
        }
    }

    /// A container as it is now.
    pub async fn container_now(
        &self,
        account: &AccountName,
        container: &ContainerName,
    ) -> Result<Option<Arc<Container>>, Error> {
        let before = *self.memory.changes.lock();
        let found =
            absent_is_none(self.client.show_container(account, container).await)?.map(Arc::new);
        let key = (account.clone(), container.clone());
        let changes = self.memory.changes.lock();
        match &found {
            Some(_) if *changes == before => {
                self.memory.containers.insert(key, Seen(Instant::now(), found.clone()))
            }
            // It may be made in a moment, by somebody else.
            _ => {
                self.memory.containers.remove(&key);
            }
        }
        Ok(found)
    }

    /// A container as it was seconds ago.
    pub async fn container(
        &self,
        account: &AccountName,
        container: &ContainerName,
    ) -> Result<Option<Arc<Container>>, Error> {
        let key = (account.clone(), container.clone());
        match self.memory.containers.get(&key).and_then(Seen::fresh) {
            Some(found) => Ok(found),
            None => Box::pin(self.container_now(account, container)).await,
        }
    }

    /// The same, of a container that must exist.
    pub async fn existing_container(
        &self,
        account: &AccountName,
        container: &ContainerName,
    ) -> Result<Arc<Container>, Error> {
        self.container(account, container).await?.ok_or(Error::Absent)
    }

    /// The cluster's map as it was seconds ago: which policies there are.
    pub async fn map(&self) -> Result<Arc<ClusterMap>, Error> {
        let seen = self.memory.map.lock().clone();
        if let Some((_, map)) = seen.filter(|(at, _)| at.elapsed() < FRESH) {
            return Ok(map);
        }
        let map = Box::pin(self.client.cluster().map()).await?;
        *self.memory.map.lock() = Some((Instant::now(), map.clone()));
        Ok(map)
    }

    /// A user as it was seconds ago.
    pub async fn user(&self, user: &UserName) -> Result<Option<Arc<User>>, Error> {
        if let Some(found) = self.memory.users.get(user).and_then(Seen::fresh) {
            return Ok(found);
        }
        Box::pin(self.user_now(user)).await
    }

    /// A user as it is now.
    pub async fn user_now(&self, user: &UserName) -> Result<Option<Arc<User>>, Error> {
        let found = absent_is_none(Box::pin(self.client.users().show(user)).await)?.map(Arc::new);
        self.memory.users.insert(user.clone(), Seen(Instant::now(), found.clone()));
        Ok(found)
    }

    /// The key that seals the secrets of access keys and the data keys of objects.
    pub(crate) async fn master_key(&self) -> Result<&SealingKey, Error> {
        let ask = async || self.client.access_keys().master_key(&self.tokens.sealing_key()).await;
        match self.memory.master_key.get_or_try_init(|| Box::pin(ask())).await {
            // The cluster's secret was replaced. That is no fault of the caller.
            Err(StoreError::Conflict(why)) => Err(StoreError::Unavailable(why).into()),
            key => Ok(key?),
        }
    }

    /// An access key with its secret, as it was seconds ago. A new one is found at once.
    pub(crate) async fn access_key(
        &self,
        id: &AccessKeyId,
    ) -> Result<Option<Arc<KnownKey>>, Error> {
        if let Some(found) = self.memory.access_keys.get(id).and_then(Seen::fresh) {
            return Ok(found);
        }
        let master = self.master_key().await?;
        let found = Box::pin(self.client.access_keys().open(id, master)).await?;
        let found = found.map(|(info, secret)| Arc::new(KnownKey::new(info, secret)));
        if found.is_some() {
            self.memory.access_keys.insert(id.clone(), Seen(Instant::now(), found.clone()));
        }
        Ok(found)
    }

    /// The user whose key this is.
    ///
    /// # Errors
    /// [`client::Error::Denied`] if it is nobody's.
    pub async fn authenticate(&self, user: &UserName, key: &UserKey) -> Result<User, StoreError> {
        self.client.users().authenticate(user, key).await
    }

    /// Forgets an account that was changed.
    pub fn forget_account(&self, account: &AccountName) {
        self.memory.accounts.remove(account);
    }

    /// Forgets a container that was changed.
    pub fn forget_container(&self, account: &AccountName, container: &ContainerName) {
        *self.memory.changes.lock() += 1;
        self.memory.containers.remove(&(account.clone(), container.clone()));
    }
}
