//! The declared state. A field that is `None` is left as it is, and `Some(None)` removes a setting.
//!
//! An `origin` is the file and line, or the variable, that messages name.

use crate::usage;
use model::{
    AccessKeyId, AccountName, ContainerLock, ContainerName, DocumentKind, Identity, IdentityName,
    Limits, PolicyName, ReplicationRule, Role, SecretKey, UserKey, UserName,
};
use s3::{
    access::{Policy, WebTrust},
    settings::S3BucketConfig,
};
use std::{
    collections::{BTreeMap, BTreeSet},
    fmt::Display,
    path::PathBuf,
};

/// Everything that a file or the variables declare.
#[derive(Debug, Clone, Default)]
pub struct Declarations {
    pub accounts: Vec<DeclaredAccount>,
    pub buckets: Vec<DeclaredBucket>,
    pub users: Vec<DeclaredUser>,
    pub identities: Vec<DeclaredIdentity>,
    /// The files from which a file of declarations has taken secrets.
    pub secret_files: Vec<PathBuf>,
    pub ignored_passwords: Vec<IgnoredPassword>,
}

/// A declared password that is also a declared secret key. It is not stored, because it would outlast that key.
#[derive(Debug, Clone)]
pub struct IgnoredPassword {
    pub user: UserName,
    pub password: UserKey,
    pub warning: String,
}

#[derive(Debug, Clone)]
pub struct DeclaredAccount {
    pub origin: String,
    pub name: AccountName,
    pub quota: Option<Option<u64>>,
    pub max_objects: Option<Option<u64>>,
}

#[derive(Debug, Clone)]
pub struct DeclaredBucket {
    pub origin: String,
    pub account: AccountName,
    pub name: ContainerName,
    pub versioning: Option<bool>,
    pub lock: Option<Option<ContainerLock>>,
    pub quota: Option<Option<u64>>,
    pub max_objects: Option<Option<u64>>,
    pub storage_policy: Option<Option<PolicyName>>,
    pub replication: Option<Option<ReplicationRule>>,
    /// The user who writes the bucket as a replica.
    pub replica: Option<UserName>,
    pub configs: BTreeMap<DocumentKind, Option<DeclaredConfig>>,
    /// Whether the statement that `public` stands for is removed. All other statements stay.
    pub removes_public_read: bool,
    /// Whether a public policy or ACL that remains is an error.
    pub must_be_private: bool,
}

/// A bucket configuration, such as a policy or lifecycle rules.
#[derive(Debug, Clone)]
pub struct DeclaredConfig {
    pub parsed: S3BucketConfig,
    pub stored: Option<Vec<u8>>,
    /// The text in a plan.
    pub summary: String,
}

#[derive(Debug, Clone)]
pub struct DeclaredUser {
    pub origin: String,
    pub name: UserName,
    pub is_absent: bool,
    pub role: Option<Role>,
    pub password: Option<UserKey>,
    pub keys: Vec<DeclaredKey>,
}

#[derive(Debug, Clone)]
pub struct DeclaredKey {
    pub origin: String,
    pub id: AccessKeyId,
    pub is_absent: bool,
    pub secret: Option<SecretKey>,
    pub enabled: Option<bool>,
    pub policy: Option<Option<String>>,
    /// Whether the user's older keys are deleted. A changed variable cannot name the key that it replaces.
    pub replaces_older: bool,
}

/// A named policy, a group, an IAM role, or the rights of a [`DeclaredUser`].
#[derive(Debug, Clone)]
pub struct DeclaredIdentity {
    pub origin: String,
    pub name: IdentityName,
    pub is_absent: bool,
    pub fields: IdentityFields,
    /// The short form that the trust policy was made from.
    pub web_trust: Option<WebTrust>,
}

#[derive(Debug, Clone, Default, PartialEq)]
pub struct IdentityFields {
    pub document: Option<String>,
    pub groups: Option<BTreeSet<String>>,
    pub policies: Option<BTreeSet<String>>,
    pub limits: Option<Limits>,
    pub key_limits: BTreeMap<AccessKeyId, Limits>,
    pub trust_policy: Option<String>,
    pub base_role: Option<Role>,
    pub max_session_seconds: Option<u32>,
}

impl DeclaredIdentity {
    /// Sets the declared fields.
    pub fn apply_to(&self, identity: &mut Identity, now_micros: u64) {
        let fields = &self.fields;
        if let Some(document) = &fields.document {
            identity.set_document(document, now_micros);
        }
        identity.groups = fields.groups.as_ref().unwrap_or(&identity.groups).clone();
        identity.policies = fields.policies.as_ref().unwrap_or(&identity.policies).clone();
        identity.limits = fields.limits.unwrap_or(identity.limits);
        identity.key_limits.extend(fields.key_limits.clone());
        identity.key_limits.retain(|_, limits| !limits.is_empty());
        identity.trust_policy = fields.trust_policy.clone().or(identity.trust_policy.take());
        identity.base_role = fields.base_role.or(identity.base_role);
        identity.max_session_seconds = fields.max_session_seconds.or(identity.max_session_seconds);
    }
}

impl DeclaredBucket {
    /// Whether the declaration takes the place of the public access block of `--private-buckets`.
    pub fn decides_public_access(&self) -> bool {
        self.configs.contains_key(&DocumentKind::PublicAccess)
            || self.policy().is_some_and(Policy::is_public)
    }

    /// A bucket without any declared setting.
    pub fn new(origin: String, account: AccountName, name: ContainerName) -> Self {
        Self {
            origin,
            account,
            name,
            versioning: None,
            lock: None,
            quota: None,
            max_objects: None,
            storage_policy: None,
            replication: None,
            replica: None,
            configs: BTreeMap::new(),
            removes_public_read: false,
            must_be_private: false,
        }
    }

    /// `ACCOUNT/BUCKET`.
    pub fn path(&self) -> String {
        format!("{}/{}", self.account, self.name)
    }

    /// Whether a rule, its removal or a replica is declared.
    pub fn has_replication(&self) -> bool {
        self.replication.is_some() || self.replica.is_some()
    }

    pub fn policy(&self) -> Option<&Policy> {
        match &self.configs.get(&DocumentKind::Policy)?.as_ref()?.parsed {
            S3BucketConfig::Policy(policy) => Some(policy),
            _ => None,
        }
    }
}

impl DeclaredUser {
    /// Returns the user with only the secrets that have changed, if there are any.
    fn renew_secrets(&mut self, later: &Self) -> Option<Self> {
        let mut changed = Self { role: None, password: None, keys: Vec::new(), ..self.clone() };
        if let (Some(old), Some(new)) = (&mut self.password, &later.password)
            && old.reveal() != new.reveal()
        {
            *old = new.clone();
            changed.password = Some(new.clone());
        }
        for key in &mut self.keys {
            let Some(renewed) = later.same_key(key) else { continue };
            if let (Some(old), Some(new)) = (&mut key.secret, &renewed.secret)
                && (old.reveal() != new.reveal() || key.id != renewed.id)
            {
                *old = new.clone();
                key.id = renewed.id.clone();
                changed.keys.push(DeclaredKey { enabled: None, policy: None, ..key.clone() });
            }
        }
        (changed.password.is_some() || !changed.keys.is_empty()).then_some(changed)
    }

    /// A key of another reading of the same declarations. The ID of the variables' key may be in a file too.
    pub(super) fn same_key(&self, key: &DeclaredKey) -> Option<&DeclaredKey> {
        self.keys.iter().find(|own| own.id == key.id || own.replaces_older && key.replaces_older)
    }
}

impl Declarations {
    pub fn is_empty(&self) -> bool {
        self.accounts.is_empty()
            && self.buckets.is_empty()
            && self.users.is_empty()
            && self.identities.is_empty()
    }

    /// Only the access key of the variables, and its user.
    pub fn key_pair(&self) -> Self {
        let has_pair = |user: &&DeclaredUser| user.keys.iter().any(|key| key.replaces_older);
        Self { users: self.users.iter().filter(has_pair).cloned().collect(), ..Self::default() }
    }

    /// Takes over the passwords and secret keys of a later reading of the same declarations, and nothing else.
    /// Returns the secrets that have changed, without any other setting of their users and keys.
    pub fn renew_secrets(&mut self, later: &Self) -> Self {
        let mut changed = Self::default();
        for user in &mut self.users {
            let renewed = later.users.iter().find(|renewed| renewed.name == user.name);
            changed.users.extend(renewed.and_then(|renewed| user.renew_secrets(renewed)));
        }
        changed
    }

    /// Adds the variables to a file's declarations. The file may hold the settings of a bucket in the variables.
    pub fn with_variables(mut self, mut variables: Self) -> anyhow::Result<Self> {
        let mut problems = Problems::default();
        variables.accounts.retain(|new| self.accounts.iter().all(|old| old.name != new.name));
        self.accounts.extend(variables.accounts);
        self.users.extend(variables.users);
        for new in variables.buckets {
            match self.buckets.iter_mut().find(|old| old.path() == new.path()) {
                None => self.buckets.push(new),
                Some(old)
                    if old.must_be_private || old.configs.contains_key(&DocumentKind::Policy) =>
                {
                    let declared = old.policy().map(Policy::text);
                    if new.policy().is_some_and(|policy| Some(policy.text()) != declared) {
                        let text = format!("{}:public contradicts {}", new.name, old.origin);
                        problems.add(&new.origin, text);
                    }
                }
                Some(old) => {
                    old.removes_public_read = new.removes_public_read;
                    old.configs.extend(new.configs);
                }
            }
        }
        self.validated(problems)
    }

    /// No error, because the file of an earlier release must not keep a server from starting.
    fn ignore_secret_keys_as_passwords(&mut self) {
        let keys = self.users.iter().flat_map(|user| &user.keys);
        let secrets: BTreeMap<String, AccessKeyId> = keys
            .filter_map(|key| Some((key.secret.as_ref()?.reveal().to_owned(), key.id.clone())))
            .collect();
        for user in &mut self.users {
            let Some(password) = user.password.clone() else { continue };
            let Some(id) = secrets.get(password.reveal()) else { continue };
            let warning = format!(
                "{}: the password of {} is ignored, because it is the secret key of {id}: give the \
                 password its own secret, or remove it",
                user.origin, user.name
            );
            user.password = None;
            self.ignored_passwords.push(IgnoredPassword {
                user: user.name.clone(),
                password,
                warning,
            });
        }
    }

    /// Rejects declarations that contradict each other, together with the `problems` found so far.
    pub(super) fn validated(mut self, mut problems: Problems) -> anyhow::Result<Self> {
        self.ignore_secret_keys_as_passwords();
        let keys = self.users.iter().flat_map(|user| &user.keys);
        let names = keys
            .map(|key| (format!("access key {}", key.id), &key.origin))
            .chain(self.users.iter().map(|user| (format!("user {}", user.name), &user.origin)))
            .chain(
                self.buckets
                    .iter()
                    .map(|bucket| (format!("bucket {}", bucket.name), &bucket.origin)),
            );
        let mut origins = BTreeMap::new();
        for (name, origin) in names {
            if let Some(first) = origins.insert(name.clone(), origin) {
                problems.add(origin, format!("{name} is already declared in {first}"));
            }
        }
        for bucket in &self.buckets {
            let is_blocked =
                matches!(bucket.configs.get(&DocumentKind::PublicAccess), Some(Some(_)));
            if is_blocked && bucket.policy().is_some_and(Policy::is_public) {
                problems.add(&bucket.origin, "a public bucket cannot have `block_public_access`");
            }
            if matches!((bucket.lock, bucket.versioning), (Some(Some(_)), Some(false))) {
                problems.add(&bucket.origin, "a bucket with `lock` needs versioning");
            }
        }
        problems.into_result().map(|()| self)
    }
}

/// Collects errors, so that one run reports all of them.
#[derive(Default)]
pub struct Problems(Vec<String>);

impl Problems {
    pub fn add(&mut self, origin: &str, problem: impl Display) {
        self.0.push(format!("{origin}: {problem:#}"));
    }

    /// Returns the value, or records the error.
    pub fn check<T>(&mut self, origin: &str, result: Result<T, impl Display>) -> Option<T> {
        result.map_err(|error| self.add(origin, error)).ok()
    }

    pub fn into_result(self) -> anyhow::Result<()> {
        if self.0.is_empty() { Ok(()) } else { Err(usage!("{}", self.0.join("\n"))) }
    }
}
