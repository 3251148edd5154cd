//! A container as an S3 bucket: reserving its global name, and changing its configuration.

use crate::objects::{archive::VersionArchive, cluster_access::ClusterAccess, error::Error};
use client::{AccountName, Container, ContainerName, admin::SYSTEM_ACCOUNT, types::DocumentKind};
use model::{ClusterMap, Goals, IdentityKind, IdentityName};
use s3::{
    Code,
    access::{Policy, Principal, S3Caller},
    settings::{BucketSettings, S3BucketConfig},
};
use std::collections::BTreeSet;

impl ClusterAccess {
    /// Reserves a bucket name or renews the reservation, and returns whether the account now holds it. A failure or
    /// a deletion outside S3 can leave a reservation without a container, which can be replaced after a minute.
    pub async fn reserve_bucket_name(
        &self,
        account: &AccountName,
        name: &ContainerName,
    ) -> Result<bool, Error> {
        let names = self.client().buckets();
        let mut reservation = names.claim(account, name, None).await?;
        if reservation.account != *account
            && self.gateway.container_uncached(&reservation.account, name).await?.is_none()
        {
            reservation = names.claim(account, name, Some(&reservation)).await?;
        }
        Ok(reservation.account == *account)
    }

    /// Reserves a container's name if it is free. Returns whether the name resolves to this container.
    pub async fn ensure_bucket_name(&self, container: &Container) -> Result<bool, Error> {
        let Container { account, name, .. } = container;
        // The system account gets no reservations: with one, resellers could reach the metadata backups through S3.
        if account.as_str() == SYSTEM_ACCOUNT {
            return Ok(false);
        }
        Ok(self
            .gateway
            .bucket_by_name(name)
            .await?
            .is_some_and(|claimed| claimed.account == *account)
            || self.reserve_bucket_name(account, name).await?)
    }

    /// The first principal of a policy that does not exist. A Deny for it would apply to nobody, and an Allow would
    /// apply to whoever later gets that name.
    async fn unknown_principal(&self, policy: &Policy) -> Result<Option<Principal>, Error> {
        let principals: Vec<_> = policy.principals().cloned().collect();
        for (index, principal) in principals.iter().enumerate() {
            if !principals[..index].contains(principal) && !self.principal_exists(principal).await?
            {
                return Ok(Some(principal.clone()));
            }
        }
        Ok(None)
    }

    async fn principal_exists(&self, principal: &Principal) -> Result<bool, Error> {
        let (mut account, identity) = match principal {
            Principal::Everybody => return Ok(true),
            Principal::Provider { .. } => return Ok(false),
            Principal::Account(account) => (Some(account.clone()), None),
            Principal::User(user) => {
                (user.account().cloned(), Some((IdentityKind::User, user.user())))
            }
            Principal::Role { account, name, .. } => {
                (account.clone(), Some((IdentityKind::Role, name.as_str())))
            }
        };
        let gateway = &self.gateway;
        if let Some(number) = account.as_ref().and_then(|account| account.as_str().parse().ok()) {
            account = gateway.client.iam().account_of(number).await?.or(account);
        }
        let Some((kind, name)) = identity else {
            let Some(account) = account else { return Ok(false) };
            return gateway.account_exists(&account).await;
        };
        let whole = IdentityName::new(account, kind, name);
        if whole.check().is_ok() && gateway.principal_uncached(&whole).await?.is_some() {
            return Ok(true);
        }
        // A slash is part of the name, or ends a path.
        let Some((path, name)) = name.rsplit_once('/').filter(|(_, name)| !name.is_empty()) else {
            return Ok(false);
        };
        let found = gateway.principal_uncached(&whole.sibling(kind, name)).await?;
        Ok(found.is_some_and(|found| found.identity.path == format!("/{path}/")))
    }

    /// The wanted configurations of a container in their stored form, past the cache.
    pub async fn stored_configs(
        &self,
        container: &Container,
        is_wanted: impl Fn(DocumentKind) -> bool,
    ) -> Result<s3::settings::mirror::StoredConfigs, client::Error> {
        let Container { account, name, documents, .. } = container;
        let mut configs = s3::settings::mirror::StoredConfigs::new();
        for &kind in documents.keys() {
            if is_wanted(kind)
                && let Some((_, bytes)) = self.client().document(account, name, kind).await?
            {
                configs.insert(kind, bytes);
            }
        }
        Ok(configs)
    }

    /// Stores a bucket configuration, unless it conflicts with the container or its other `settings`.
    pub async fn put_bucket_config<E: From<s3::Error> + From<Error>>(
        &self,
        container: &Container,
        settings: &BucketSettings,
        config: &S3BucketConfig,
    ) -> Result<(), E> {
        use DocumentKind::{Acl, Cors, Policy, Website};
        let (owner, kind) = (&container.account, config.kind());
        let encoded = config.to_stored_form(owner)?;
        self.gateway.note_change(&s3::describe::configuration(kind, encoded.as_deref()));
        match config {
            S3BucketConfig::Policy(policy) => {
                policy.check_for_bucket(&container.name)?;
                settings.check_new_policy(policy)?;
                let context = self.gateway.condition_context();
                if policy.tests_tls_version() && context.hides_tls_version() {
                    let message = "The policy tests s3:TlsVersion, but TLS ends at a proxy, so the version \
                        is unknown and a Deny would reject every request. Set the oldest version at the \
                        proxy, and remove the condition.";
                    return Err(Code::MalformedPolicy.because(message).into());
                }
                if let Some(principal) = self.unknown_principal(policy).await? {
                    return Err(principal.not_found_error().into());
                }
            }
            S3BucketConfig::Lifecycle(rules) => {
                if rules.expires_versions() {
                    check_no_archive(container)?;
                }
                if rules.has_transitions() {
                    let classes =
                        self.gateway.storage_classes_uncached().await.map_err(Error::from)?;
                    rules.check_transitions(&Vec::from_iter(classes.available().cloned()))?;
                }
            }
            S3BucketConfig::Encryption(encryption) => {
                if let Some(name) = encryption.kms_key() {
                    let key = self.gateway.kms_key(owner, name).await?;
                    s3::object::encryption::check_bucket_key(&key, encryption.bucket_key)?;
                }
            }
            S3BucketConfig::Ownership(ownership) => {
                ownership.check_acl(settings.acl.as_deref(), owner)?
            }
            _ => {}
        }
        // These settings serve other accounts, which find a container only through its name reservation.
        if matches!(kind, Acl | Policy | Cors | Website)
            && !self.ensure_bucket_name(container).await?
            && config.exposes_bucket(owner)
        {
            let message = "Another account has a bucket with this name, so only your own account can \
             access this one. To share the objects, use a bucket with another name.";
            return Err(Code::InvalidBucketState.because(message).into());
        }
        Ok(self.client().put_document(container, kind, encoded).await.map_err(Error::from)?)
    }
}

/// A sentence for each value in a bucket's rules that S3 accepts, but that cannot work. The console refuses these
/// values, and `cairn apply` warns.
pub fn unworkable_rules(settings: &BucketSettings, map: &ClusterMap, goals: &Goals) -> Vec<String> {
    let mut reasons = Vec::from_iter(settings.cors.iter().flat_map(|it| it.unmatchable_values()));
    for policy in settings.lifecycle.iter().flat_map(|rules| rules.transition_policies()) {
        let why = diagnosis::unwritable_policy(map, goals, policy);
        reasons.extend(why.map(|why| format!("no version will move, because policy {why}")));
    }
    for rule in settings.notifications.iter().flat_map(|config| config.rules()) {
        let [_, suffix] = rule.affixes();
        if suffix.contains(&b'*') {
            let suffix = String::from_utf8_lossy(&suffix);
            reasons.push(format!("the suffix {suffix:?} is no pattern: write it without *"));
        }
    }
    reasons.dedup();
    reasons
}

/// The prefixes of a bucket's lifecycle and notification rules.
pub fn rule_prefixes(settings: &BucketSettings) -> BTreeSet<String> {
    let mut prefixes = BTreeSet::new();
    prefixes.extend(settings.lifecycle.iter().flat_map(|it| it.prefixes()).map(str::to_owned));
    for rule in settings.notifications.iter().flat_map(|config| config.rules()) {
        let [prefix, _] = rule.affixes();
        prefixes.insert(String::from_utf8_lossy(&prefix).into_owned());
    }
    prefixes
}

/// A sentence if a rule's prefix is written as a pattern, a path or a URL. S3 accepts it, because a name can begin so.
pub fn mistyped_prefix(prefix: &str) -> Option<String> {
    let key = match prefix.strip_prefix("s3://") {
        Some(path) => path.split_once('/').map_or("", |(_bucket, key)| key),
        None => prefix.strip_prefix("./").unwrap_or(prefix).trim_start_matches('/'),
    };
    let meant = key.split('*').next().unwrap_or_default();
    if meant == prefix {
        return None;
    }
    let advice = if meant.is_empty() {
        "for all objects, leave it empty".to_owned()
    } else {
        format!("for all names that begin with {meant}, write {meant:?}")
    };
    Some(format!(
        "the prefix {prefix:?} is no pattern or path, and matches only names that begin with \
         these very characters: {advice}"
    ))
}

/// Rejects a container that has a Swift archive container.
pub fn check_no_archive(container: &Container) -> s3::Result<()> {
    let message = "This bucket uses Swift's legacy versioning, which keeps old versions in another bucket. \
     Turn that off first.";
    match VersionArchive::of(container) {
        Some(_) => Err(Code::InvalidBucketState.because(message)),
        None => Ok(()),
    }
}

/// Rejects object lock for a container that keeps no versions.
pub fn check_lockable(container: &Container) -> s3::Result<()> {
    if !container.versioning.keeps_versions() {
        let message = "Object lock requires versioning. Enable versioning on the bucket first.";
        return Err(Code::InvalidBucketState.because(message));
    }
    Ok(())
}

/// Rejects an Allow for a named principal from a user who was imported from MinIO. MinIO ignores such a statement, so it
/// must not begin to grant something here.
pub fn check_policy_author(author: &S3Caller, policy: &Policy) -> s3::Result<()> {
    if author.follows_minio() && policy.allows_by_name() {
        let reason = "a user who was imported from MinIO can allow only the principal *. \
            Remove the other statements, or detach the policy minio-rules from the user.";
        return Err(s3::Error::denied(reason));
    }
    Ok(())
}
