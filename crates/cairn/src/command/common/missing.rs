//! The errors for buckets and accounts that do not exist.

use super::input;
use crate::output::{Output, printable};
use client::{Client, Error};
use model::{AccountName, ContainerName, ErrorKind, Right, Subject, text::shell_word};
use std::{ffi::OsStr, time::Duration};
use tokio::time::Instant;

/// How long an error waits for a look-up that only improves it. The account may be on an absent replica set.
const HINT_TIMEOUT: Duration = Duration::from_secs(3);

/// Words a `NoSuchContainer` error with the bucket's and the account's name.
/// Names the account that has a bucket of this name. If the account is missing too, returns that error instead.
pub async fn name_container(
    error: anyhow::Error,
    client: &Client,
    account: &AccountName,
    container: &OsStr,
) -> anyhow::Error {
    let Some(Error::NoSuchContainer(_)) = error.downcast_ref() else { return error };
    let client = client.until(Instant::now() + HINT_TIMEOUT);
    if let Err(account_error @ Error::NoSuchAccount(_)) = client.show_account(account).await {
        return account_error.into();
    }
    let Ok(container) = input::container(container) else { return error };
    let advice = advice(&client, account, &container).await;
    let message = format!("no such bucket: {container} in account {account}{advice}");
    model::Error::not_found(Subject::Container, printable(&message)).into()
}

/// Ends the error for a missing bucket. It never advises a second bucket with the name of another account's.
pub async fn advice(client: &Client, account: &AccountName, bucket: &ContainerName) -> String {
    match other_owner(client, account, bucket).await {
        Ok(Some(owner)) => format!("; {}", owner_text(&owner, bucket)),
        Ok(None) => format!(
            "; check the name, or create the bucket with `cairn bucket create {} -a {}`",
            shell_word(bucket.as_str()),
            shell_word(account.as_str())
        ),
        Err(_) => String::new(),
    }
}

/// Rejects a new bucket whose name another account has, with that account's name, if the user may know it. The cluster
/// rejects it for other users: see [`Client::with_unique_bucket_names`].
pub async fn check_name_is_free(
    client: &Client,
    account: &AccountName,
    bucket: &ContainerName,
) -> anyhow::Result<()> {
    let Some(owner) = other_owner(client, account, bucket).await? else { return Ok(()) };
    if client.show_container(account, bucket).await.is_ok() {
        return Ok(());
    }
    let message = format!(
        "{}. For a second bucket of this name, pass --account {}",
        owner_text(&owner, bucket),
        shell_word(account.as_str())
    );
    Err(model::Error::new(ErrorKind::AlreadyExists, Subject::Container, printable(&message)).into())
}

/// Rejects an account that does not exist, whose empty listing would be taken for the truth.
pub async fn check_account(client: &Client, account: Option<&AccountName>) -> Result<(), Error> {
    let Some(account) = account.filter(|_| sees_all_accounts(client)) else { return Ok(()) };
    match client.show_account(account).await {
        // A policy may allow only the listing.
        Ok(_) | Err(Error::Denied(_)) => Ok(()),
        Err(error) => Err(error),
    }
}

/// Whether an account is known to be missing.
pub async fn is_account_missing(client: &Client, account: &AccountName) -> bool {
    let client = client.until(Instant::now() + HINT_TIMEOUT);
    matches!(check_account(&client, Some(account)).await, Err(Error::NoSuchAccount(_)))
}

/// Warns if S3 knows a new bucket's name as that of another account's bucket.
pub async fn warn_if_name_is_taken(
    client: &Client,
    account: &AccountName,
    bucket: &ContainerName,
    output: Output,
) {
    let client = client.until(Instant::now() + HINT_TIMEOUT);
    if let Ok(Some(owner)) = other_owner(&client, account, bucket).await {
        output.warning(&format!(
            "account {owner} has a bucket {bucket} too, and holds that name in S3"
        ));
    }
}

fn owner_text(owner: &AccountName, bucket: &ContainerName) -> String {
    format!(
        "s3://{bucket} belongs to account {owner}: pass --account {}",
        shell_word(owner.as_str())
    )
}

/// Other users skip the look-ups, because each denial gets a line in the audit log.
fn sees_all_accounts(client: &Client) -> bool {
    client.logged_in_user().is_none_or(|user| user.role.reach() >= Right::Accounts)
}

/// The other account whose bucket S3 reaches under this name, if the caller may know.
async fn other_owner(
    client: &Client,
    account: &AccountName,
    bucket: &ContainerName,
) -> Result<Option<AccountName>, Error> {
    if !sees_all_accounts(client) || s3::route::check_bucket_name(bucket.as_str()).is_err() {
        return Ok(None);
    }
    let lookup = async {
        let claim = client.buckets().show(bucket).await?;
        let Some(claim) = claim.filter(|claim| claim.account != *account) else { return Ok(None) };
        // A reservation can outlive its bucket.
        client.show_container(&claim.account, bucket).await?;
        Ok::<_, Error>(Some(claim.account))
    };
    match lookup.await {
        // A policy may deny the look-up.
        Err(Error::Denied(_) | Error::NoSuchContainer(_)) => Ok(None),
        owner => owner,
    }
}
