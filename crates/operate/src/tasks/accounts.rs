//! Accounts and their quotas.

use super::{
    DELETED, Deleted, Task, TaskContext,
    changes::{PropertyChange, QuotaChange},
};
use crate::{failure::AdvisedError, usage};
use model::{Account, AccountName, ErrorKind, Properties, Quota, text::shell_word};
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
            return Err(anyhow::Error::new(AdvisedError {
                kind: ErrorKind::AlreadyExists,
                message: format!("account {account} exists without this quota"),
                advice: format!(
                    "change it with `cairn account set {} --quota {quota}`",
                    shell_word(account.as_str())
                ),
            }));
        }
        Ok(CreatedAccount { account, created })
    }
}

/// Changes the quotas of an account, or suspends it. What is left out stays as it is.
#[derive(Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct UpdateAccount {
    pub account: AccountName,
    #[serde(flatten, deserialize_with = "QuotaChange::parse")]
    pub quotas: QuotaChange,
    /// Locks the account's users out, or lets them in again.
    pub suspended: Option<bool>,
    #[serde(skip)]
    pub properties: PropertyChange,
    /// Lets the account use what others have granted to a deleted account of its name.
    #[serde(skip)]
    pub inherit_grants: bool,
}

impl UpdateAccount {
    /// A request that changes nothing yet.
    pub fn of(account: AccountName) -> Self {
        Self {
            account,
            quotas: QuotaChange::default(),
            suspended: None,
            properties: PropertyChange::default(),
            inherit_grants: false,
        }
    }

    /// Whether the request changes nothing.
    pub fn is_empty(&self) -> bool {
        self.quotas.is_empty()
            && self.properties.is_empty()
            && self.suspended.is_none()
            && !self.inherit_grants
    }

    /// Makes the change without reading the result, which a policy may deny.
    pub async fn apply(&self, cx: &TaskContext) -> anyhow::Result<()> {
        if self.is_empty() {
            return Err(usage!("nothing to change: set quota, max_objects or suspended"));
        }
        let account = &self.account;
        let [bytes_key, count_key] = Quota::ACCOUNT_PROPERTIES;
        let mut properties = self.properties.clone();
        properties.add_limit(bytes_key, self.quotas.bytes()?);
        properties.add_limit(count_key, self.quotas.objects()?);
        cx.check_account(account).await?;
        if let Some(suspended) = self.suspended {
            cx.client.set_account_suspended(account, suspended).await?;
        }
        if self.inherit_grants {
            cx.client.inherit_grants(account).await?;
        }
        if properties.is_empty() {
            return Ok(());
        }
        if properties.remove_others {
            let stored = cx.client.show_account(account).await?.properties;
            properties.add_removals(stored, Quota::ACCOUNT_PROPERTIES);
        }
        let mut update = cx.client.update_account(account).set_all(properties.set);
        for key in properties.remove {
            update = update.remove(key);
        }
        Ok(update.await?)
    }
}

impl Task for UpdateAccount {
    type View = AccountView;

    async fn run(self, cx: &TaskContext) -> anyhow::Result<AccountView> {
        self.apply(cx).await?;
        GetAccount { account: self.account }.run(cx).await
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
