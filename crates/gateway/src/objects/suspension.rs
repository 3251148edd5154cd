//! Keeps strangers from a suspended account. Its own users and roles are rejected when they authenticate.

use crate::objects::{error::Error, gateway::Gateway};
use client::{AccountName, admin::Suspension};

impl Gateway {
    /// Rejects a request of an anonymous caller or of another account, if `account` is suspended. Operators, resellers
    /// and the gateway's own jobs pass.
    pub(crate) async fn check_not_suspended(&self, account: &AccountName) -> Result<(), Error> {
        let is_job = self.scope.is_none();
        let is_stranger = self.sender().account_in(account) != Some(account);
        if is_job || !is_stranger || !self.is_suspended(account).await? {
            return Ok(());
        }
        self.note_invalid_credential(Suspension::Account.reason(), None);
        Err(Error::Denied)
    }

    async fn is_suspended(&self, account: &AccountName) -> Result<bool, Error> {
        let cache = &self.caches.suspensions;
        if let Some(is_suspended) = cache.get(account) {
            return Ok(is_suspended);
        }
        let start = cache.begin();
        let is_suspended = self.client.is_account_suspended(account).await?;
        cache.insert(start, account.clone(), is_suspended);
        Ok(is_suspended)
    }
}
