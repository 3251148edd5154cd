//! Stores a configuration after the checks of the S3 API. The caller has checked the user's right to set it.

use super::{expiry, kinds::ConfigKind};
use crate::{
    bucket::{Scope, UserBucket},
    failure::{ConsoleError, Result},
    pages::confirm::{self, Question},
    request::UserRequest,
};
use client::{
    ContainerLock,
    types::{DocumentKind, KmsKeyRef},
};
use gateway::{
    mistyped_prefix,
    objects::{
        bucket::{check_lockable, check_policy_author},
        cluster_access::ClusterAccess,
    },
    rule_prefixes, unworkable_rules, webhook,
};
use http::HeaderMap;
use model::Action;
use s3::settings::{BucketSettings, S3BucketConfig};

/// A parsed change of a configuration.
pub enum ConfigChange {
    Put(Box<S3BucketConfig>),
    Delete(DocumentKind),
    Lock(ContainerLock),
}

impl ConfigChange {
    /// Sets a configuration, and keeps the part of the present one that no page shows.
    pub fn put(bucket: &UserBucket<'_>, mut config: S3BucketConfig) -> Self {
        if let S3BucketConfig::Lifecycle(rules) = &mut config
            && let Some(previous) = &bucket.settings.lifecycle
        {
            rules.keep_minimum_size(previous);
        }
        Self::Put(Box::new(config))
    }

    /// Rejects a change that needs a further right, or a bucket that keeps versions.
    pub fn check(&self, bucket: &UserBucket<'_>) -> Result<()> {
        match self {
            Self::Put(config) => match &**config {
                S3BucketConfig::Lifecycle(rules) if rules.has_transitions() => {
                    bucket.require(Action::CairnChangePolicies, Scope::All)
                }
                _ => Ok(()),
            },
            Self::Lock(_) => Ok(check_lockable(bucket)?),
            Self::Delete(_) => Ok(()),
        }
    }

    /// Rejects a value that S3 would accept, but that cannot work. Values that the bucket has already may stay, so that
    /// one such rule does not block changes of the others.
    pub async fn check_workable(
        &self,
        request: &UserRequest,
        bucket: &UserBucket<'_>,
    ) -> Result<()> {
        let Self::Put(config) = self else { return Ok(()) };
        let gateway = &request.gateway;
        if let S3BucketConfig::Encryption(encryption) = &**config
            && let Some(name) = encryption.kms_key()
            && let Ok(Some(key)) = request
                .gateway_client()
                .iam()
                .kms_key(&bucket.account, &KmsKeyRef::Name(name.to_owned()))
                .await
            && let Some(why) = gateway.unusable_kms_key(&key)
        {
            return Err(ConsoleError::invalid(format!("uploads would fail: {why}")));
        }
        let mut after = BucketSettings::default();
        after.load(config.kind(), config.to_stored_form(&bucket.account)?.as_deref());
        Box::pin(check_prefixes(request, bucket, &after)).await?;
        let classes = gateway.storage_classes_uncached().await?;
        let before = unworkable_rules(&bucket.settings, &classes.map, &classes.goals);
        let mut reasons = unworkable_rules(&after, &classes.map, &classes.goals).into_iter();
        match reasons.find(|reason| !before.contains(reason)) {
            Some(reason) => Err(ConsoleError::invalid(reason)),
            None => Ok(()),
        }
    }

    /// The question that the user has to answer first, if any.
    pub async fn question(
        &self,
        request: &UserRequest,
        bucket: &UserBucket<'_>,
    ) -> Result<Option<Question>> {
        Ok(match self {
            Self::Put(config) => match &**config {
                S3BucketConfig::Policy(policy) => {
                    // A policy that is going to be rejected needs no question.
                    let is_valid = policy.check_for_bucket(&bucket.name).is_ok()
                        && bucket.settings.check_new_policy(policy).is_ok();
                    confirm::for_policy(bucket, Some(policy)).filter(|_| is_valid)
                }
                S3BucketConfig::Lifecycle(rules) => {
                    Some(Box::pin(expiry::question(request, bucket, rules)).await?)
                }
                _ => None,
            },
            Self::Delete(DocumentKind::Policy) => confirm::for_policy(bucket, None),
            Self::Delete(_) => None,
            Self::Lock(lock) => confirm::for_lock(bucket, *lock),
        })
    }

    /// Makes the change. The metadata nodes accept documents only from gateways, so the console writes their audit line.
    pub async fn save(
        &self,
        request: &UserRequest,
        bucket: &UserBucket<'_>,
        kind: &ConfigKind,
    ) -> Result<()> {
        match self {
            Self::Put(config) => {
                let result = Box::pin(put_config(request, bucket, config)).await;
                bucket.audit(kind.put_action(), (None, None), result.as_ref().err());
                result
            }
            Self::Delete(document) => {
                request.gateway.note_change(&s3::describe::configuration(*document, None));
                let client = request.gateway_client();
                let result: Result<()> =
                    client.put_document(bucket, *document, None).await.map_err(Into::into);
                bucket.audit(kind.delete_action(), (None, None), result.as_ref().err());
                result
            }
            Self::Lock(lock) => {
                Ok(request.client().lock_container(&bucket.account, &bucket.name, *lock).await?)
            }
        }
    }
}

/// Rejects a new prefix that looks like a pattern or a path, unless a name in the bucket does begin with it.
async fn check_prefixes(
    request: &UserRequest,
    bucket: &UserBucket<'_>,
    after: &BucketSettings,
) -> Result<()> {
    let before = rule_prefixes(&bucket.settings);
    for prefix in rule_prefixes(after).difference(&before) {
        let Some(reason) = mistyped_prefix(prefix) else { continue };
        let versions = request.gateway_client().list_objects(&bucket.account, &bucket.name);
        if versions.versions(true).prefix(prefix).limit(1).await?.items.is_empty() {
            return Err(ConsoleError::invalid(reason));
        }
    }
    Ok(())
}

async fn put_config(
    request: &UserRequest,
    bucket: &UserBucket<'_>,
    config: &S3BucketConfig,
) -> Result<()> {
    match config {
        S3BucketConfig::Policy(policy) => check_policy_author(&request.user.caller, policy)?,
        S3BucketConfig::Notifications(rules) => {
            Box::pin(webhook::verify(&request.gateway, bucket, rules, &HeaderMap::new())).await?;
        }
        _ => {}
    }
    let access = ClusterAccess::of_gateway(&request.gateway);
    access.put_bucket_config(bucket, &bucket.settings, config).await
}
