//! The commands that show requests.

pub mod top;
pub mod trace;

use crate::{arguments::ActivityScope, command::common::session, failure::usage};
use client::{Client, Error};
use model::{AccountName, Role};
use std::time::Duration;

const LOOKUP_TIMEOUT: Duration = Duration::from_secs(2);

/// The account to show, or `None` for the cluster. The client must have logged in.
async fn selected_account(
    scope: &ActivityScope,
    client: &Client,
) -> anyhow::Result<Option<AccountName>> {
    if let Some(account) = &scope.account {
        if session::sees_cluster(client) {
            reject_missing_account(client, account).await?;
        }
        return Ok(Some(account.clone()));
    }
    match client.logged_in_user() {
        Some(user) if user.role.is_of_account() => Ok(user.name.account().cloned()),
        Some(user) if user.role == Role::Reseller => {
            Err(usage!("only operators see the whole cluster: choose an account with --account"))
        }
        _ => Ok(None),
    }
}

/// Ignores a lookup that is denied, fails or is slow: requests must stay visible while the store is in trouble.
async fn reject_missing_account(client: &Client, account: &AccountName) -> Result<(), Error> {
    match tokio::time::timeout(LOOKUP_TIMEOUT, client.show_account(account)).await {
        Ok(Err(error @ Error::NoSuchAccount(_))) => Err(error),
        _ => Ok(()),
    }
}
