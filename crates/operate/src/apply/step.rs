//! The steps of a plan, and their execution.

use super::declarations::{DeclaredBucket, DeclaredIdentity};
use crate::identity::{now_micros, register_provider};
use client::{Client, Error};
use logging::printable;
use model::{
    AccessKeyId, AccountName, Claim, ContainerLock, DocumentKind, ErrorKind, PolicyName,
    ReplicationRule, Role, SecretKey, Subject, UserKey, UserName, Versioning,
};
use s3::access::WebTrust;
use serde::Serialize;
use std::fmt;

/// One change. The serialized form is the output of `--json`.
#[derive(Debug, Serialize)]
pub struct Step<'a> {
    pub(crate) action: StepAction,
    /// `account`, `bucket`, `user`, `key`, `policy`, `group`, `role` or `provider`.
    pub(crate) kind: &'static str,
    pub(crate) name: String,
    pub(crate) detail: String,
    /// The file and line, or the variable.
    pub origin: &'a str,
    /// Whether the step would expire or lock objects, end their replication or make a bucket read-only, and was not confirmed.
    pub needs_confirmation: bool,
    #[serde(skip)]
    pub(super) operation: Operation<'a>,
}

#[derive(Debug, Clone, Copy, Serialize, schemars::JsonSchema)]
#[serde(rename_all = "lowercase")]
pub enum StepAction {
    Create,
    Update,
    Delete,
}

#[derive(Debug)]
pub enum Operation<'a> {
    Account(&'a AccountName, AccountChange),
    Bucket(&'a DeclaredBucket, BucketChange),
    User(&'a UserName, UserChange<'a>),
    Key(&'a UserName, AccessKeyId, KeyChange<'a>),
    Identity(&'a DeclaredIdentity, StepAction),
    /// Makes an account accept an issuer and an audience.
    Provider(Option<&'a AccountName>, &'a WebTrust, StepAction),
}

#[derive(Debug)]
pub enum AccountChange {
    Create,
    /// Sets or removes the quota in a property.
    Limit(&'static str, Option<u64>),
}

#[derive(Debug)]
pub enum BucketChange {
    /// Creates the bucket, replacing a reservation that has outlived another account's bucket.
    Create(Option<Claim>),
    /// Reserves the name of a bucket that was not created through S3.
    ReserveName(Option<Claim>),
    Versioning(Versioning),
    Lock(ContainerLock),
    Quota(Option<u64>),
    /// Sets or removes the quota in a property.
    Limit(&'static str, Option<u64>),
    StoragePolicy(Option<PolicyName>),
    Config(DocumentKind, Option<Vec<u8>>),
    Replication(Option<ReplicationRule>),
    Replica(UserName),
}

#[derive(Debug)]
pub enum UserChange<'a> {
    /// Without a password, the user gets a random one that nobody knows.
    Create(Role, Option<&'a UserKey>),
    Update(Option<Role>, Option<&'a UserKey>),
    Delete,
}

#[derive(Debug)]
pub enum KeyChange<'a> {
    Create(&'a SecretKey, Option<String>),
    Secret(&'a SecretKey),
    Enabled(bool),
    Policy(Option<String>),
    Delete,
}

impl<'a> Step<'a> {
    pub(super) fn new(origin: &'a str, operation: Operation<'a>, detail: String) -> Self {
        use Operation::{Account, Bucket, Identity, Key, Provider, User};
        let (kind, name) = match &operation {
            Account(name, _) => ("account", name.to_string()),
            Bucket(bucket, _) => ("bucket", bucket.path()),
            User(name, _) => ("user", name.to_string()),
            Key(_, id, _) => ("key", id.to_string()),
            Identity(declared, _) => (declared.name.kind.as_str(), declared.name.to_string()),
            Provider(account, trust, _) => ("provider", trust.provider_name(*account).to_string()),
        };
        let action = match &operation {
            Account(_, AccountChange::Create)
            | Bucket(_, BucketChange::Create(_))
            | User(_, UserChange::Create(..))
            | Key(.., KeyChange::Create(..)) => StepAction::Create,
            User(_, UserChange::Delete) | Key(.., KeyChange::Delete) => StepAction::Delete,
            Identity(_, action) | Provider(.., action) => *action,
            _ => StepAction::Update,
        };
        Self { action, kind, name, detail, origin, needs_confirmation: false, operation }
    }
}

impl fmt::Display for Step<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let sign = match self.action {
            StepAction::Create => '+',
            StepAction::Update => '~',
            StepAction::Delete => '-',
        };
        write!(f, "{sign} {} {}", self.kind, printable(&self.name))?;
        if !self.detail.is_empty() {
            write!(f, ": {}", printable(&self.detail))?;
        }
        match &self.operation {
            Operation::Bucket(bucket, BucketChange::Replica(_)) if self.needs_confirmation => {
                write!(f, " (the bucket exists: needs --confirm {})", bucket.name)
            }
            Operation::Bucket(bucket, _) if self.needs_confirmation => {
                write!(f, " (the bucket has objects: needs --confirm {})", bucket.name)
            }
            _ => Ok(()),
        }
    }
}

impl Operation<'_> {
    /// Makes the change. Returns false if another client has created or deleted the entry since it was observed.
    pub async fn execute(&self, client: &Client) -> Result<bool, Error> {
        let (users, keys) = (client.users(), client.access_keys());
        let result = match self {
            Self::Account(name, change) => match *change {
                AccountChange::Create => return client.create_account(name).await,
                AccountChange::Limit(key, Some(limit)) => {
                    client.update_account(name).set(key, limit.to_string()).await
                }
                AccountChange::Limit(key, None) => client.update_account(name).remove(key).await,
            },
            Self::Bucket(bucket, change) => return change.execute(client, bucket).await,
            Self::Provider(account, trust, _) => register_provider(client, trust, *account).await,
            Self::Identity(declared, action) => {
                let (iam, name, now) = (client.iam(), &declared.name, now_micros(client));
                let change = |identity: &mut model::Identity| declared.apply_to(identity, now);
                match action {
                    StepAction::Create => {
                        let mut identity = model::Identity::new(name.clone());
                        change(&mut identity);
                        iam.put(&identity).await.map(drop)
                    }
                    // Any failure ends the run: a later step would give a key to a user without its Denies.
                    StepAction::Update => return iam.update(name, &change).await.map(|_| true),
                    StepAction::Delete => iam.delete(name, None).await,
                }
            }
            Self::User(name, change) => match *change {
                UserChange::Create(role, password) => {
                    let random = UserKey::generate(rand::random());
                    users.create(name, role, password.unwrap_or(&random)).await
                }
                UserChange::Update(role, password) => users.change(name, role, password).await,
                UserChange::Delete => users.delete(name).await,
            },
            Self::Key(user, id, change) => match change {
                KeyChange::Create(secret, policy) => {
                    keys.create(user, id, secret, policy.clone()).await.map(drop)
                }
                KeyChange::Secret(secret) => keys.set_secret_key(user, id, secret).await,
                KeyChange::Enabled(enabled) => keys.update(id, Some(*enabled), None).await,
                KeyChange::Policy(policy) => keys.update(id, None, Some(policy.clone())).await,
                KeyChange::Delete => keys.delete(id).await,
            },
        };
        match result {
            Err(Error::AlreadyExists(_) | Error::NotFound(_)) => Ok(false),
            other => other.map(|()| true),
        }
    }
}

impl BucketChange {
    async fn execute(&self, client: &Client, bucket: &DeclaredBucket) -> Result<bool, Error> {
        let DeclaredBucket { account, name, .. } = bucket;
        let update = client.update_container(account, name);
        match self {
            Self::Create(stale) => {
                // As in CreateBucket: the reservation is in another partition, and can be replaced until the bucket exists.
                reserve_name(client, bucket, stale.as_ref()).await?;
                let mut create = client.create_container(account, name).versioning(Versioning::OFF);
                if bucket.decides_public_access() {
                    create = create.without_private_defaults();
                }
                let is_new = create.await?;
                reserve_name(client, bucket, None).await?;
                return Ok(is_new);
            }
            Self::ReserveName(stale) => reserve_name(client, bucket, stale.as_ref()).await?,
            Self::Versioning(versioning) => update.versioning(*versioning).await?,
            Self::Lock(lock) => client.lock_container(account, name, *lock).await?,
            Self::Quota(bytes) => update.quota(*bytes).await?,
            Self::Limit(key, Some(limit)) => update.set(*key, limit.to_string()).await?,
            Self::Limit(key, None) => update.remove(*key).await?,
            Self::StoragePolicy(policy) => update.policy(policy.clone()).await?,
            Self::Replication(Some(rule)) => {
                drop(client.replication(account, name).start(rule.clone()).await?)
            }
            Self::Replication(None) => client.replication(account, name).stop().await?,
            Self::Replica(user) => {
                drop(client.replication(account, name).accept(user, false).await?)
            }
            Self::Config(kind, stored) => {
                let container = client.show_container(account, name).await?;
                client.put_document(&container, *kind, stored.clone()).await?;
            }
        }
        Ok(true)
    }
}

async fn reserve_name(
    client: &Client,
    bucket: &DeclaredBucket,
    stale: Option<&Claim>,
) -> Result<(), Error> {
    let holder = client.buckets().claim(&bucket.account, &bucket.name, stale).await?.account;
    if holder == bucket.account {
        return Ok(());
    }
    let message = format!("account {holder} has just reserved this name: try again in a minute");
    Err(Error::Conflict(model::Error::new(ErrorKind::Conflict, Subject::Container, message)))
}
