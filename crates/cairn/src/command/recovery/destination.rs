//! The buckets that receive the copies of `cairn recovery claim`: one in each account.

use crate::output::printable;
use client::{Client, Error};
use model::{AccountName, ContainerName, DocumentKind, ErrorKind, Subject, Versioning};
use s3::{
    access::Policy,
    settings::{BucketSettings, S3BucketConfig},
};
use serde_json::json;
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
    /// The accounts whose copies only operators can read.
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
        if !self.examined.contains(&source) && !self.restricted.contains(&account) {
            if self.has_deny(owner, original).await? {
                self.restrict(&account).await?;
            }
            self.examined.insert(source);
        }
        Ok(account)
    }

    /// Creates the account's bucket, unless this run already has.
    pub async fn create(&mut self, account: &AccountName) -> Result<(), Error> {
        if !self.created.contains_key(account) {
            self.client.cluster().claim_recovered(account, self.container).await?;
            let create = self.client.create_container(account, self.container);
            let is_created = create.versioning(Versioning::Unlimited).await?;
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

    async fn has_deny(&self, owner: &AccountName, bucket: &ContainerName) -> Result<bool, Error> {
        let stored = match self.client.document(owner, bucket, DocumentKind::Policy).await {
            Err(error) if error.kind() == ErrorKind::NotFound => None,
            stored => stored?,
        };
        let mut settings = BucketSettings::default();
        settings.load(DocumentKind::Policy, stored.as_ref().map(|(_, bytes)| &bytes[..]));
        Ok(settings.policy.is_some_and(|policy| policy.has_deny()))
    }

    /// A Deny of the original bucket would not match the copies, so their bucket denies all users of accounts.
    async fn restrict(&mut self, account: &AccountName) -> Result<(), Error> {
        let statement = json!({
            "Sid": "OperatorsOnly",
            "Effect": "Deny",
            "Principal": "*",
            "Action": ["s3:GetObject*", "s3:ListBucket*"],
            "Resource": "arn:aws:s3:::*",
            "Condition": {"ArnNotLike": {"aws:PrincipalArn": "arn:aws:iam:::*"}},
        });
        let text = json!({"Version": "2012-10-17", "Statement": [statement]}).to_string();
        let stored = Policy::parse_for_bucket(&text)
            .and_then(|policy| S3BucketConfig::Policy(policy).to_stored_form(account))
            .map_err(|error| model::Error::internal(error.message.into_owned()))?;
        let container = self.client.show_container(account, self.container).await?;
        self.client.put_document(&container, DocumentKind::Policy, stored).await?;
        self.restricted.insert(account.clone());
        Ok(())
    }
}
