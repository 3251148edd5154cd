//! Accounts and their quotas.

use super::{DELETED, Deleted, Task, TaskContext, set_or_remove};
use model::{Account, AccountName, ErrorKind, Properties, Quota, Subject};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;

/// An account: the buckets and users of one team.
#[derive(Serialize, JsonSchema)]
pub struct AccountView {
    pub name: AccountName,
    pub buckets: u64,
    /// The current objects.
    pub objects: u64,
    /// With old versions.
    pub bytes: u64,
    /// In bytes.
    pub quota: Option<u64>,
    pub max_objects: Option<u64>,
    pub suspended: bool,
    /// In microseconds since 1970.
    pub created: u64,
}

impl From<Account> for AccountView {
    fn from(account: Account) -> Self {
        let limit = |key: &str| account.properties.get(key)?.parse().ok();
        let [quota, max_objects] = Quota::ACCOUNT_PROPERTIES.map(limit);
        Self {
            name: account.name,
            buckets: account.containers,
            objects: account.live_objects,
            bytes: account.bytes,
            quota,
            max_objects,
            suspended: account.suspended,
            created: account.created,
        }
    }
}

/// Lists all accounts.
#[derive(Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct ListAccounts {}

#[derive(Serialize, JsonSchema)]
pub struct AccountList {
    pub accounts: Vec<AccountListEntry>,
}

#[derive(Serialize, JsonSchema)]
pub struct AccountListEntry {
    pub name: AccountName,
    pub suspended: bool,
}

impl Task for ListAccounts {
    type View = AccountList;

    async fn run(self, cx: &TaskContext) -> anyhow::Result<AccountList> {
        let mut names = BTreeSet::from_iter(cx.client.list_accounts().await?);
        let suspended = BTreeSet::from_iter(cx.client.suspended_accounts().await?);
        names.extend(suspended.iter().cloned());
        let entry = |name| AccountListEntry { suspended: suspended.contains(&name), name };
        Ok(AccountList { accounts: names.into_iter().map(entry).collect() })
    }
}

/// Shows an account.
#[derive(Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct GetAccount {
    pub account: AccountName,
}

impl Task for GetAccount {
    type View = AccountView;

    async fn run(self, cx: &TaskContext) -> anyhow::Result<AccountView> {
        Ok(cx.client.show_account(&self.account).await?.into())
    }
}

/// Creates an account. If it exists with this quota, nothing changes.
#[derive(Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct CreateAccount {
    pub account: AccountName,
    /// In bytes.
    pub quota: Option<u64>,
    /// Further properties, for the command line.
    #[serde(skip)]
    pub properties: Properties,
}

#[derive(Serialize, JsonSchema)]
pub struct CreatedAccount {
    pub account: AccountName,
    /// False if the account existed.
    pub created: bool,
}

impl Task for CreateAccount {
    type View = CreatedAccount;

    async fn run(self, cx: &TaskContext) -> anyhow::Result<CreatedAccount> {
        let Self { account, quota, mut properties } = self;
        let [quota_key, _] = Quota::ACCOUNT_PROPERTIES;
        properties.extend(quota.map(|bytes| (quota_key.to_owned(), bytes.to_string())));
        let created = cx.client.create_account(&account).properties(properties).await?;
        // An existing account keeps its properties, so the caller must not believe that the quota is set.
        if let (false, Some(quota)) = (created, quota)
            && AccountView::from(cx.client.show_account(&account).await?).quota != Some(quota)
        {
            let message = format!(
                "account {0} exists without this quota: change it with `cairn account set {0} --quota {quota}`",
                logging::printable(&model::text::shell_word(account.as_str()))
            );
            return Err(
                model::Error::new(ErrorKind::AlreadyExists, Subject::Account, message).into()
            );
        }
        Ok(CreatedAccount { account, created })
    }
}

/// Changes the quotas of an account, or suspends it. What is left out stays as it is.
#[derive(Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct UpdateAccount {
    pub account: AccountName,
    /// In bytes.
    pub quota: Option<u64>,
    /// Removes the quota.
    #[serde(default)]
    pub no_quota: bool,
    pub max_objects: Option<u64>,
    /// Removes the limit on objects.
    #[serde(default)]
    pub no_max_objects: bool,
    /// Locks the account's users out, or lets them in again.
    pub suspended: Option<bool>,
}

impl Task for UpdateAccount {
    type View = AccountView;

    async fn run(self, cx: &TaskContext) -> anyhow::Result<AccountView> {
        let (client, account) = (&cx.client, &self.account);
        let limits = [
            set_or_remove("quota", self.quota, self.no_quota)?,
            set_or_remove("max_objects", self.max_objects, self.no_max_objects)?,
        ];
        cx.check_account(account).await?;
        if let Some(suspended) = self.suspended {
            client.set_account_suspended(account, suspended).await?;
        }
        for (key, limit) in Quota::ACCOUNT_PROPERTIES.into_iter().zip(limits) {
            match limit {
                Some(Some(limit)) => {
                    client.update_account(account).set(key, limit.to_string()).await?
                }
                Some(None) => client.update_account(account).remove(key).await?,
                None => {}
            }
        }
        Ok(client.show_account(account).await?.into())
    }
}

/// Deletes an account that has no buckets. Its users remain, and are suspended.
#[derive(Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct DeleteAccount {
    pub account: AccountName,
}

impl Task for DeleteAccount {
    type View = Deleted;

    async fn run(self, cx: &TaskContext) -> anyhow::Result<Deleted> {
        cx.client.delete_account(&self.account).await?;
        Ok(DELETED)
    }
}
