//! The import's user, buckets and bucket settings in the cluster.

mod kept_access;
mod records;

pub use records::FinishRecord;

use crate::{
    config::Config,
    error::{self, at_cluster, at_gateway},
    report::BucketReport,
    retry::{Backoff, Cause},
    rights::{
        exemption::USER,
        names::{FINISHED, STARTED},
    },
    settings::{self, BECOMES_SSE_S3, Settings},
    source::{Bucket, Store},
};
use client::Client;
use http::Method;
use model::{
    AccessKeyId, AccountName, ContainerName, DocumentKind, Error, ErrorKind, Peer, Role, SecretKey,
    UserKey, UserName, Versioning,
};
use operator::ClientExt;
use provider::{
    ProviderKey,
    api::{ApiErrorKind, ApiRequest},
};
use s3::settings::S3BucketConfig;
use std::cell::RefCell;

/// The prefix of the internal properties that mark the documents and properties that came from the source. Only those
/// are removed when the source lacks them; the operator's own settings stay.
const COPIED_DOCUMENT: &str = "swift:import-document-";
const COPIED_PROPERTY: &str = "swift:import-property-";

/// The state of a bucket before a run.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Existing {
    Missing,
    Empty,
    Importing,
    /// Made writable before its import finished.
    Promoted,
    Finished,
}

/// The account that receives the import.
pub struct Target<'a> {
    client: &'a Client,
    account: &'a AccountName,
    user: UserName,
    key: AccessKeyId,
}

impl<'a> Target<'a> {
    pub fn new(client: &'a Client, account: &'a AccountName) -> Result<Self, Error> {
        Ok(Self {
            client,
            account,
            user: UserName::new(Some(account.clone()), USER)?,
            key: AccessKeyId::generate(rand::random()),
        })
    }

    /// Fails if the bucket holds anything but an import from `source`.
    pub async fn inspect(&self, bucket: &ContainerName, source: Peer) -> Result<Existing, Error> {
        let container = match self.client.show_container(self.account, bucket).await {
            Err(error) if error.kind() == ErrorKind::NotFound => return Ok(Existing::Missing),
            other => other.map_err(at_cluster)?,
        };
        let replication = self.client.replication(self.account, bucket);
        let obstacle = match replication.replica().await.map_err(at_cluster)? {
            Some(replica)
                if replica.user == self.user
                    && replica.source.is_none_or(|bound| bound == source) =>
            {
                return Ok(Existing::Importing);
            }
            _ if container.properties.get(FINISHED) == Some(&source.container.to_string()) => {
                return Ok(Existing::Finished);
            }
            Some(replica) if replica.user == self.user => {
                "is being imported from another URL or bucket"
            }
            Some(_) => "is a replica",
            None if replication.status().await.map_err(at_cluster)?.is_some() => {
                "has a replication rule"
            }
            None if container.properties.get(STARTED) == Some(&source.container.to_string()) => {
                return Ok(Existing::Promoted);
            }
            None if container.objects > 0 || container.uploading > 0 => "already has objects",
            None => return Ok(Existing::Empty),
        };
        let message = format!(
            "bucket {bucket} of account {} {obstacle}; choose another name with --bucket OLD=NEW",
            self.account
        );
        Err(error::new(ErrorKind::Conflict, message))
    }

    /// Fails if another account has an S3 bucket of this name.
    pub async fn check_name_is_free(&self, bucket: &ContainerName) -> Result<(), Error> {
        let Some(claim) = self.client.buckets().show(bucket).await.map_err(at_cluster)? else {
            return Ok(());
        };
        let owner = claim.account;
        match self.client.show_container(&owner, bucket).await {
            Err(error) if error.kind() == ErrorKind::NotFound => Ok(()),
            Err(error) => Err(at_cluster(error)),
            Ok(_) => {
                let advice = "or choose another name with --bucket OLD=NEW";
                let message =
                    format!("bucket {bucket} is in another account: pass -a {owner}, {advice}");
                Err(error::new(ErrorKind::Conflict, message))
            }
        }
    }

    /// The account's unfinished imports.
    pub async fn unfinished(&self) -> Result<Vec<model::ReplicaStatus>, Error> {
        let all = self.client.list_replications(None).await.map_err(at_cluster)?.replicas;
        Ok(all
            .into_iter()
            .filter(|replica| replica.account == *self.account && replica.user == self.user)
            .collect())
    }

    /// Creates an access key, deletes those of earlier runs, and connects to the gateway.
    pub async fn log_in(&self, config: &Config) -> Result<Store, Error> {
        let secret = SecretKey::generate(rand::random());
        self.create_key(&secret).await.map_err(at_cluster)?;
        let key = ProviderKey {
            key_id: self.key.to_string(),
            key: secret.reveal().to_owned(),
            token: None,
        };
        let mut backoff = Backoff::default();
        loop {
            match Store::gateway(&config.gateway, key.clone()).await {
                // The gateway may have cached that the user does not exist.
                Err(error)
                    if error.code == "InvalidAccessKeyId" && backoff.allows(Cause::Failure) =>
                {
                    backoff.pause(Cause::Failure).await
                }
                Err(error) if error.code == "InvalidAccessKeyId" => break,
                other => return other.map_err(at_gateway),
            }
        }
        Err(Error::invalid("the gateway does not know this cluster's keys: check --gateway"))
    }

    async fn create_key(&self, secret: &SecretKey) -> Result<(), client::Error> {
        self.client.create_account(self.account).await?;
        match self
            .client
            .users()
            .create(&self.user, Role::Admin, &UserKey::generate(rand::random()))
            .await
        {
            Ok(()) | Err(client::Error::AlreadyExists(_)) => {}
            Err(error) => return Err(error),
        }
        let keys = self.client.access_keys();
        for old in keys.list(Some(&self.user)).await? {
            keys.delete(&old.id).await?;
        }
        keys.create(&self.user, &self.key, secret, None).await.map(drop)
    }

    /// Deletes the user, unless a later run has taken it over.
    pub async fn log_out(&self) -> Result<(), client::Error> {
        if self
            .client
            .access_keys()
            .list(Some(&self.user))
            .await?
            .iter()
            .all(|key| key.id == self.key)
        {
            self.client.users().delete(&self.user).await?;
        }
        Ok(())
    }

    /// Creates a bucket. With a gateway it gets the defaults of S3, and its name is reserved among all accounts.
    /// Without one, the source's Swift ACLs decide on its public access.
    pub async fn create(
        &self,
        bucket: &ContainerName,
        gateway: Option<&Store>,
    ) -> Result<(), Error> {
        match gateway {
            Some(gateway) => gateway
                .send(&|| ApiRequest::object(Method::PUT, bucket.as_str(), ""))
                .await
                .map(drop)
                .map_err(at_gateway),
            None => self
                .client
                .create_container(self.account, bucket)
                .versioning(Versioning::OFF)
                .without_private_defaults()
                .await
                .map(drop)
                .map_err(at_cluster),
        }
    }

    pub async fn accept(
        &self,
        bucket: &ContainerName,
        source: Peer,
        discard: bool,
    ) -> Result<(), client::Error> {
        self.client.replication(self.account, bucket).accept(&self.user, discard).await?;
        self.client
            .update_container(self.account, bucket)
            .set(STARTED, source.container.to_string())
            .await
    }

    /// Removes the public access block that the bucket got at its creation, so that the source's settings decide.
    pub async fn remove_initial_block(&self, bucket: &ContainerName) -> Result<(), client::Error> {
        let container = self.client.show_container(self.account, bucket).await?;
        if container.has_initial_block() {
            self.client.put_document(&container, DocumentKind::PublicAccess, None).await?;
        }
        Ok(())
    }

    /// Copies the documents and properties. The gateway validates the documents.
    pub async fn configure(
        &self,
        bucket: &ContainerName,
        settings: &Settings,
        gateway: &Store,
        report: &RefCell<BucketReport>,
    ) -> Result<(), Error> {
        let before =
            self.client.show_container(self.account, bucket).await.map_err(at_cluster)?.properties;
        let mut after = before.clone();
        for name in before.keys().filter_map(|key| key.strip_prefix(COPIED_PROPERTY)) {
            after.remove(name);
        }
        for (name, value) in &settings.properties {
            after.extend([
                (name.clone(), value.clone()),
                (format!("{COPIED_PROPERTY}{name}"), "1".into()),
            ]);
        }
        let present = settings.documents.iter().filter(|(_, content)| content.is_some());
        after.extend(present.map(|(name, _)| (format!("{COPIED_DOCUMENT}{name}"), "1".into())));
        let encryption_mark = format!("{COPIED_DOCUMENT}encryption");
        if after.contains_key(&encryption_mark) {
            let copy = Bucket::new(gateway.clone(), bucket.to_string(), false);
            let current = settings::encryption(&copy).await.map_err(at_gateway)?;
            // The import never sets a KMS key.
            let is_operators = current.contains("<KMSMasterKeyID>")
                || (current.contains("<SSEAlgorithm>") && !before.contains_key(&encryption_mark));
            if is_operators {
                after.remove(&encryption_mark);
                let notes = &mut report.borrow_mut().notes;
                notes.retain(|note| note != BECOMES_SSE_S3);
                notes.push("the bucket keeps the default encryption that it has in Cairn".into());
            }
        }
        if after != before {
            let update = self.client.update_container(self.account, bucket);
            let update = before
                .keys()
                .filter(|key| !after.contains_key(*key))
                .fold(update, |update, key| update.remove(key));
            update.set_all(after.clone()).await.map_err(at_cluster)?;
        }
        for (name, content) in &settings.documents {
            if !after.contains_key(&format!("{COPIED_DOCUMENT}{name}")) {
                continue;
            }
            let request = |method| ApiRequest::object(method, bucket.as_str(), "").query(name, "");
            let write = || match content {
                Some(content) => request(Method::PUT).document(content.clone()),
                None => request(Method::DELETE),
            };
            match gateway.send(&write).await {
                Ok(_) => {}
                Err(error) if error.kind != ApiErrorKind::Rejected => {
                    return Err(at_gateway(error));
                }
                Err(error) => report
                    .borrow_mut()
                    .bucket_differs(format!("{name} is rejected: {}", error.message)),
            }
        }
        Ok(())
    }

    /// Reports the documents that [`Self::configure`] would find rejected, as far as that shows without a write.
    pub async fn check_documents(
        &self,
        bucket: &ContainerName,
        settings: &Settings,
        report: &RefCell<BucketReport>,
    ) -> Result<(), Error> {
        let map = self.client.cluster().map().await.map_err(at_cluster)?;
        let classes: Vec<_> = map.policies.iter().map(|policy| policy.name.clone()).collect();
        let check = |kind: DocumentKind, content: &[u8]| -> s3::Result<()> {
            let config = S3BucketConfig::parse(kind, content, self.account)?;
            config.to_stored_form(self.account)?;
            match config {
                S3BucketConfig::Policy(policy) => policy.check_for_bucket(bucket),
                S3BucketConfig::Lifecycle(rules) => rules.check_transitions(&classes),
                _ => Ok(()),
            }
        };
        for (name, content) in &settings.documents {
            let kind = match *name {
                "cors" => DocumentKind::Cors,
                "website" => DocumentKind::Website,
                "tagging" => DocumentKind::Tags,
                "encryption" => DocumentKind::Encryption,
                "lifecycle" => DocumentKind::Lifecycle,
                "policy" => DocumentKind::Policy,
                "publicAccessBlock" => DocumentKind::PublicAccess,
                _ => continue,
            };
            if let Some(content) = content
                && let Err(error) = check(kind, content)
            {
                report
                    .borrow_mut()
                    .bucket_differs(format!("{name} is rejected: {}", error.message));
            }
        }
        Ok(())
    }

    /// Sets the quotas, and makes the bucket writable.
    pub async fn promote(
        &self,
        bucket: &ContainerName,
        source: Peer,
        settings: &Settings,
        record: &FinishRecord,
    ) -> Result<(), client::Error> {
        let (bytes, properties) = &settings.quotas;
        let mut update = self
            .client
            .update_container(self.account, bucket)
            .remove(STARTED)
            .remove(records::COUNT)
            .set(records::PROOF, record.to_string())
            .set(FINISHED, source.container.to_string());
        if bytes.is_some() {
            update = update.quota(*bytes);
        }
        update.set_all(properties.clone()).await?;
        self.client.replication(self.account, bucket).promote().await.map(drop)
    }
}

/// Checks without a key that `--gateway` is an S3 gateway of Cairn, by the form of its request ids.
pub async fn check_gateway(config: &Config) -> Result<(), Error> {
    let gateway = Store::anonymous(&config.gateway).map_err(at_gateway)?;
    let headers = match gateway.send(&|| ApiRequest::new(Method::GET, "/")).await {
        Ok(response) => response.headers,
        Err(error) if matches!(error.status, 300..500) => *error.headers,
        Err(error) => return Err(at_gateway(error)),
    };
    match headers.get("x-amz-request-id") {
        Some(id) if id.as_bytes().starts_with(b"tx") => Ok(()),
        _ => Err(Error::invalid("check --gateway: it must be the S3 port of this cluster")),
    }
}
