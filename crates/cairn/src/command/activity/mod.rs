//! The commands that show requests.

mod format;
pub mod top;
pub mod trace;

use crate::{arguments::ActivityScope, failure::usage};
use client::Client;
use model::{AccountName, Role};

/// The account to show, or `None` for the cluster. The client must have logged in.
fn selected_account(scope: &ActivityScope, client: &Client) -> anyhow::Result<Option<AccountName>> {
    if scope.account.is_some() {
        return Ok(scope.account.clone());
    }
    match client.logged_in_user() {
        Some(user) if user.role.is_of_account() => Ok(user.name.account().cloned()),
        Some(user) if user.role == Role::Reseller => {
            Err(usage!("only operators see the whole cluster: choose an account with --account"))
        }
        _ => Ok(None),
    }
}
