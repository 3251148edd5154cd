//! Identities and KMS keys need no existing account, so a misspelt account is no error.

use crate::output::Output;
use client::{Client, Error};
use model::AccountName;

/// Prints a note if the account has neither users nor buckets.
pub async fn warn(client: &Client, account: Option<&AccountName>, output: Output) {
    let Some(account) = account.filter(|_| !output.json) else { return };
    let has_no_buckets = match client.show_account(account).await {
        Ok(shown) => shown.containers == 0,
        Err(error) => matches!(error, Error::NoSuchAccount(_)),
    };
    if has_no_buckets && client.users().list(Some(account)).await.is_ok_and(|all| all.is_empty()) {
        output
            .note(&format!("note: account {account} has no users or buckets: check its spelling"));
    }
}
