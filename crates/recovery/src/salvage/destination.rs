//! The buckets that receive the copies of `cairn recovery claim`: one in each account.

use super::denies::{self, denies_reads};
use client::{Client, Error};
use logging::printable;
use model::{AccountName, ContainerName, DocumentKind, ErrorKind, Subject, UserName, Versioning};
use operator::ClientExt;
use s3::settings::S3BucketConfig;
use std::collections::{BTreeMap, BTreeSet};

/// Creates the buckets for the copies as they are needed.
pub struct Destinations<'a> {
    client: &'a Client,
    container: &'a ContainerName,
    /// The account in which the operator collects the copies of all accounts.
    collector: Option<&'a AccountName>,
    /// For each account, whether this run has created its bucket. Somebody else's bucket may be public.
    created: BTreeMap<AccountName, bool>,
    /// The original buckets whose policy was looked at, each with the account of its copies.
    examined: BTreeSet<(AccountName, ContainerName, AccountName)>,
    /// The users with an access key that denies a read, once they were looked up.
    with_denied_keys: Option<BTreeSet<UserName>>,
    /// The accounts whose bucket has a policy that denies reads.
    pub restricted: BTreeSet<AccountName>,
}

impl<'a> Destinations<'a> {
    pub fn new(
        client: &'a Client,
        container: &'a ContainerName,
        collector: Option<&'a AccountName>,
    ) -> Self {
        Self {
            client,
            container,
            collector,
            created: BTreeMap::new(),
            examined: BTreeSet::new(),
            with_denied_keys: None,
            restricted: BTreeSet::new(),
        }
    }

    /// The accounts that have a new bucket.
    pub fn accounts(&self) -> Vec<AccountName> {
        let created = self.created.iter().filter(|(_, is_created)| **is_created);
        created.map(|(account, _)| account.clone()).collect()
    }

    /// Prepares the bucket for the copy of an object of the bucket `original`, and returns its account. Only the owner
    /// can use a KMS key.
    pub async fn prepare(
        &mut self,
        owner: &AccountName,
        original: &ContainerName,
        has_kms_key: bool,
    ) -> Result<AccountName, Error> {
        let account = if has_kms_key { owner } else { self.collector.unwrap_or(owner) }.clone();
        self.create(&account).await?;
        let source = (owner.clone(), original.clone(), account.clone());
        if !self.examined.contains(&source) {
            if denies::bucket_denies_reads(self.client, owner, original).await? {
                self.restrict(&account, None).await?;
            }
            self.examined.insert(source);
        }
        Ok(account)
    }

    /// Creates the account's bucket, unless this run already has.
    pub async fn create(&mut self, account: &AccountName) -> Result<(), Error> {
        if !self.created.contains_key(account) {
            let readers = self.denied_readers(account).await?;
            let is_shared = denies::is_account_shared(self.client, account).await?;
            self.client.cluster().claim_recovered(account, self.container).await?;
            let create = self.client.create_container(account, self.container);
            let is_created = create.versioning(Versioning::Unlimited).await?;
            if is_created && is_shared {
                self.restrict(account, None).await?;
            } else if is_created && !readers.is_empty() {
                self.restrict(account, Some(&readers)).await?;
            }
            self.created.insert(account.clone(), is_created);
        }
        if self.created.get(account) == Some(&true) {
            return Ok(());
        }
        let message = format!(
            "bucket {} already exists in account {}: choose a new name",
            printable(self.container.as_str()),
            printable(account.as_str())
        );
        Err(model::Error::new(ErrorKind::AlreadyExists, Subject::Container, message).into())
    }

    /// The users and roles of the account who must not read the copies.
    async fn denied_readers(&mut self, account: &AccountName) -> Result<Vec<String>, Error> {
        let with_denied_keys = match &mut self.with_denied_keys {
            Some(users) => users,
            unknown => unknown.insert(denies::users_with_keys(self.client, denies_reads).await?),
        };
        denies::holders(self.client, account, with_denied_keys, denies_reads).await
    }

    /// Denies the copies to these readers, or else to all users of accounts.
    async fn restrict(
        &mut self,
        account: &AccountName,
        readers: Option<&[String]>,
    ) -> Result<(), Error> {
        // The list may be too long for a policy.
        let stored = denies::policy_against(readers)
            .or_else(|_| denies::policy_against(None))
            .and_then(|policy| S3BucketConfig::Policy(policy).to_stored_form(account))
            .map_err(|error| model::Error::internal(error.message.into_owned()))?;
        let container = self.client.show_container(account, self.container).await?;
        self.client.put_document(&container, DocumentKind::Policy, stored).await?;
        self.restricted.insert(account.clone());
        Ok(())
    }
}
