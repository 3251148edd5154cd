//! Warnings about settings that stop uploads. They are no errors, because disks may be added or objects deleted later.
//! A look-up that fails causes no warning.

use crate::output::Output;
use client::{Client, Error};
use model::{AccountName, ContainerName, PolicyName};
use operate::apply::warnings::{full_account, full_bucket};

/// Warns if a policy cannot be written; `None` is the default policy. `effect` says what fails.
pub async fn warn_of_policy(
    client: &Client,
    policy: Option<&PolicyName>,
    effect: &str,
    output: Output,
) {
    let Ok((map, goals)) = client.map_and_goals().await else { return };
    let policy = policy.unwrap_or(&map.default_policy);
    if let Some(why) = diagnosis::unwritable_policy(&map, &goals, policy) {
        output.warning(&format!("{effect}, because policy {why}"));
    }
}

/// Warns of a new bucket's name that Swift and the libraries allow, but S3 does not. Such a bucket works for a
/// script, so `--json` prints nothing.
pub fn warn_of_name(container: &ContainerName, output: Output) {
    if let Err(rule) = s3::route::check_bucket_name(container.as_str()) {
        let mut text = format!("warning: S3 cannot reach bucket {container}. {}", rule.message);
        if container.as_str().contains('/') {
            text += " For an object in a folder, write s3://BUCKET/FOLDER/OBJECT.";
        }
        output.note(&text);
    }
}

/// A bucket that `--create-bucket` may create. The name may be one that S3 does not allow.
pub struct NewBucket(AccountName, ContainerName);

impl NewBucket {
    /// `None` if the bucket exists already.
    pub async fn if_missing(
        client: &Client,
        account: AccountName,
        name: ContainerName,
    ) -> Option<Self> {
        let error = client.show_container(&account, &name).await.err()?;
        let is_missing = matches!(error, Error::NoSuchContainer(_) | Error::NoSuchAccount(_));
        is_missing.then_some(Self(account, name))
    }

    /// A command that fails may have created the bucket too.
    pub async fn note_if_created(self, client: &Client, output: Output) {
        if client.show_container(&self.0, &self.1).await.is_ok() {
            output.note(&format!("created bucket {}", self.1));
            warn_of_name(&self.1, output);
        }
    }
}

/// Warns if a bucket's quota leaves no room.
pub async fn warn_of_bucket_quota(
    client: &Client,
    account: &AccountName,
    name: &ContainerName,
    output: Output,
) {
    let Ok(container) = client.show_container(account, name).await else { return };
    full_bucket(&container).iter().for_each(|warning| output.warning(warning));
}

/// Warns if an account's quota leaves no room.
pub async fn warn_of_account_quota(client: &Client, name: &AccountName, output: Output) {
    let Ok(account) = client.show_account(name).await else { return };
    full_account(&account).iter().for_each(|warning| output.warning(warning));
}
