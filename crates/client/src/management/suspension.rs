//! The suspension of accounts. [`Users::set_suspended`](crate::admin::Users::set_suspended) suspends a single user.

use crate::{Client, Error};
use boxed::boxed;
use model::AccountName;
use proto::v1;

impl Client {
    /// Suspends an account, or lifts its suspension. For operators.
    ///
    /// Within five seconds, only operators and resellers reach the account, and the tokens and sessions of its users
    /// and IAM roles have ended. No data is deleted, and background jobs continue.
    ///
    /// # Errors
    /// [`Error::NoSuchAccount`] if the account does not exist, and never had a user.
    #[boxed]
    pub async fn set_account_suspended(
        &self,
        account: &AccountName,
        suspended: bool,
    ) -> Result<(), Error> {
        let metadata = &self.inner.metadata;
        let request = v1::SetSuspendedRequest {
            request_id: metadata.request_id(),
            name: account.to_string(),
            is_account: true,
            suspended,
            grants_only: false,
        };
        metadata.set_suspended(request).await
    }

    /// Lets an account with the name of a deleted one reach other accounts, and so use all that they have granted to
    /// that name. For operators.
    ///
    /// # Errors
    /// [`Error::NoSuchAccount`] if the account does not exist, and never had a user.
    #[boxed]
    pub async fn inherit_grants(&self, account: &AccountName) -> Result<(), Error> {
        let metadata = &self.inner.metadata;
        let request = v1::SetSuspendedRequest {
            request_id: metadata.request_id(),
            name: account.to_string(),
            is_account: true,
            suspended: false,
            grants_only: true,
        };
        metadata.set_suspended(request).await
    }

    /// Lists the suspended accounts, in byte order of their names. For operators and resellers.
    #[boxed]
    pub async fn suspended_accounts(&self) -> Result<Vec<AccountName>, Error> {
        let mut accounts: Vec<AccountName> = Vec::new();
        let metadata = &self.inner.metadata;
        loop {
            let after = accounts.last().map(ToString::to_string);
            let request = v1::ListSuspendedAccountsRequest { after };
            let page = metadata.list_suspended_accounts(request).await?;
            for account in &page.accounts {
                accounts.push(account.parse()?);
            }
            if !page.truncated {
                return Ok(accounts);
            }
        }
    }

    /// Whether an account is suspended. For daemons.
    #[boxed]
    pub async fn is_account_suspended(&self, account: &AccountName) -> Result<bool, Error> {
        let request = v1::IsAccountSuspendedRequest { name: account.to_string() };
        let response = self.inner.metadata.is_account_suspended(request);
        Ok(response.await?.suspended)
    }
}
