//! Accounts, containers and users that were looked up some seconds ago: the next request needs them
//! too.
//!
//! Swift keeps such things for a minute. Changes through this gateway are seen at once; another
//! gateway of the cluster sees them after [`FRESH`] at the latest.

use crate::objects::{
    error::Error,
    gateway::Gateway,
    remembered::{FRESH, Seen},
};
use client::{
    Account, AccountName, ClusterMap, Container, ContainerName, Error as StoreError, User, UserKey,
    UserName,
};
use std::sync::Arc;
use tokio::time::Instant;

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
            None => self.account_now(account).await,
        }
    }

    /// A container as it is now.
    pub async fn container_now(
        &self,
        account: &AccountName,
        container: &ContainerName,
    ) -> Result<Option<Arc<Container>>, Error> {
        let found =
            absent_is_none(self.client.show_container(account, container).await)?.map(Arc::new);
        let key = (account.clone(), container.clone());
        match &found {
            Some(_) => self.memory.containers.insert(key, Seen(Instant::now(), found.clone())),
            // It may be made in a moment, by somebody else.
            None => {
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
            None => self.container_now(account, container).await,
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
        let map = self.client.cluster().map().await?;
        *self.memory.map.lock() = Some((Instant::now(), map.clone()));
        Ok(map)
    }

    /// A user as it was seconds ago.
    pub async fn user(&self, user: &UserName) -> Result<Option<Arc<User>>, Error> {
        if let Some(found) = self.memory.users.get(user).and_then(Seen::fresh) {
            return Ok(found);
        }
        let found = absent_is_none(self.client.users().show(user).await)?.map(Arc::new);
        self.memory.users.insert(user.clone(), Seen(Instant::now(), found.clone()));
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
        self.memory.containers.remove(&(account.clone(), container.clone()));
    }
}
