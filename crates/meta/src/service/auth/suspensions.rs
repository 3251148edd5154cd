//! The suspensions of users and accounts.
//!
//! With `grants_only`, the account itself is not suspended, but what other accounts have granted to its name is.

use crate::{consensus::partition::RequestError, service::Services};
use model::{AccountName, AccountNumber};
use proto::v1;
use state::{Command, SetSuspended, SuspensionTarget, read};

impl Services {
    pub(crate) async fn set_suspended(
        &self,
        message: v1::SetSuspendedRequest,
    ) -> Result<v1::Empty, RequestError> {
        let target = if message.is_account {
            let account = message.name.parse()?;
            self.check_account_is_known(&account).await?;
            if message.grants_only {
                SuspensionTarget::Grants(account)
            } else {
                SuspensionTarget::Account(account)
            }
        } else {
            SuspensionTarget::User(message.name.parse()?)
        };
        let command = Command::SetSuspended(SetSuspended { target, suspended: message.suspended });
        self.propose(self.node.directory(), &message.request_id, command).await?;
        Ok(v1::Empty {})
    }

    /// Rejects a misspelt name. The name of a deleted account passes, because the grants to it can be suspended.
    async fn check_account_is_known(&self, account: &AccountName) -> Result<(), RequestError> {
        let number = AccountNumber::of(account);
        let name_in_directory =
            read::account_of(&*self.node.directory().linearizable_view().await?, number)?;
        if name_in_directory.as_ref() == Some(account) || self.is_suspended(account)? {
            return Ok(());
        }
        self.require_account(account).await
    }

    pub(crate) async fn list_suspended_accounts(
        &self,
        message: v1::ListSuspendedAccountsRequest,
    ) -> Result<v1::ListAccountsResponse, RequestError> {
        let after = message.after.map(|name| name.parse::<AccountName>()).transpose()?;
        let view = self.node.directory().linearizable_view().await?;
        let (accounts, truncated) = read::suspended_accounts(&*view, after.as_ref())?;
        let accounts = accounts.iter().map(ToString::to_string).collect();
        Ok(v1::ListAccountsResponse { accounts, truncated })
    }

    pub(crate) async fn is_account_suspended(
        &self,
        message: v1::IsAccountSuspendedRequest,
    ) -> Result<v1::IsAccountSuspendedResponse, RequestError> {
        let account = message.name.parse()?;
        let view = self.node.directory().linearizable_view().await?;
        let suspended = read::is_account_suspended(&*view, &account)?;
        Ok(v1::IsAccountSuspendedResponse { suspended })
    }

    /// Whether the local replica of the directory shows an account as suspended.
    pub(crate) fn is_suspended(&self, account: &AccountName) -> Result<bool, RequestError> {
        let view = self.node.directory().local_view();
        Ok(read::is_account_suspended(&*view, account)?)
    }
}
