//! Plans buckets and their settings.

use super::{Planner, changed, limit, max_objects_text, quota_text};
use crate::apply::{
    bucket_config,
    declarations::{DeclaredBucket, DeclaredConfig},
    observed::ObservedBucket,
    step::{BucketChange, Operation, Step},
};
use anyhow::{Result, anyhow, bail, ensure};
use diagnosis::words;
use model::{Container, ContainerLock, DefaultRetention, DocumentKind, Frozen, Quota, Versioning};
use s3::settings::{PublicAccess, S3BucketConfig};

impl<'a> Planner<'a, '_> {
    pub(super) fn bucket(
        &mut self,
        bucket: &'a DeclaredBucket,
        observed: &ObservedBucket,
    ) -> Result<()> {
        let (name, container) = (&bucket.name, observed.container.as_ref());
        let foreign = observed.claim.clone().filter(|claim| claim.account != bucket.account);
        if let Some(claim) = foreign.as_ref().filter(|_| observed.is_taken) {
            bail!("account {} has a bucket named {name}: choose another name", claim.account);
        }
        if container.is_none() {
            self.add(bucket, BucketChange::Create(foreign), "");
        } else if observed.claim.is_none() || foreign.is_some() {
            self.add(bucket, BucketChange::ReserveName(foreign), "name reserved for S3");
        }
        let steps_before = self.steps.len();
        self.private_defaults(bucket, observed)?;
        self.ignore_public_acls(bucket, observed)?;
        self.versions(bucket, container)?;
        self.storage(bucket, container)?;
        self.replication(bucket, observed)?;
        self.configs(bucket, observed)?;
        let is_frozen = container.is_some_and(|container| container.frozen == Frozen::Forever);
        ensure!(
            !is_frozen || self.steps.len() == steps_before,
            "bucket {name} is frozen: thaw it with `cairn bucket set {name} -a ACCOUNT --thaw`"
        );
        Ok(())
    }

    fn add(&mut self, bucket: &'a DeclaredBucket, change: BucketChange, detail: &str) {
        self.steps.push(Step::new(
            &bucket.origin,
            Operation::Bucket(bucket, change),
            detail.to_owned(),
        ));
    }

    /// Adds a step that needs a confirmation if the bucket has objects.
    fn add_guarded(
        &mut self,
        bucket: &'a DeclaredBucket,
        container: Option<&Container>,
        change: BucketChange,
        detail: &str,
    ) {
        let mut step =
            Step::new(&bucket.origin, Operation::Bucket(bucket, change), detail.to_owned());
        step.needs_confirmation = container.is_some_and(|container| container.objects > 0)
            && !self.options.confirmed.contains(&bucket.name);
        self.steps.push(step);
    }

    fn has_private_buckets(&self) -> bool {
        self.options.private_buckets || self.state.private_buckets
    }

    /// Applies the defaults of `--private-buckets` to a new bucket. An empty bucket counts as new until it has the last
    /// of them, so that an interrupted run completes.
    fn private_defaults(
        &mut self,
        bucket: &'a DeclaredBucket,
        observed: &ObservedBucket,
    ) -> Result<()> {
        let is_new = observed.container.as_ref().is_none_or(is_unused)
            && observed.configs.keys().all(|kind| *kind == DocumentKind::PublicAccess);
        if !(self.has_private_buckets() && is_new) {
            return Ok(());
        }
        if !bucket.decides_public_access() && observed.configs.is_empty() {
            self.config(bucket, observed, &bucket_config::public_access_block(bucket)?)?;
        }
        self.config(bucket, observed, &bucket_config::acls_disabled(bucket)?)
    }

    /// An empty bucket without configurations counts as new, so that an interrupted run completes.
    fn ignore_public_acls(
        &mut self,
        bucket: &'a DeclaredBucket,
        observed: &ObservedBucket,
    ) -> Result<()> {
        let is_wanted = self.options.ignore_public_acls
            && !self.has_private_buckets()
            && !bucket.configs.contains_key(&DocumentKind::PublicAccess);
        let is_new = observed.container.as_ref().is_none_or(is_unused)
            && observed.configs.is_empty()
            && observed.replica.is_none();
        if is_wanted && is_new {
            self.config(bucket, observed, &bucket_config::public_acls_ignored(bucket)?)?;
        }
        Ok(())
    }

    fn versions(
        &mut self,
        bucket: &'a DeclaredBucket,
        container: Option<&Container>,
    ) -> Result<()> {
        let (lock, current_lock) =
            (bucket.lock.flatten(), container.and_then(|container| container.lock));
        ensure!(
            current_lock.is_none()
                || (bucket.lock != Some(None) && bucket.versioning != Some(false)),
            "bucket {} has object lock, so neither the lock nor versioning can be turned off",
            bucket.name
        );
        let keeps_versions =
            container.is_some_and(|container| container.versioning.keeps_versions());
        match changed(bucket.versioning.or(lock.map(|_| true)), keeps_versions) {
            Some(true) => {
                container.map(gateway::check_no_archive).transpose()?;
                self.add(bucket, BucketChange::Versioning(Versioning::Unlimited), "versioning");
            }
            // With `Versioning::OFF`, overwrites and purges would remove the existing versions.
            Some(false) => self.add(
                bucket,
                BucketChange::Versioning(Versioning::Paused),
                "versioning suspended",
            ),
            None => {}
        }
        // `lock = true` leaves an existing default retention alone.
        if let Some(lock) = lock
            && current_lock.is_none_or(|current| lock.default.is_some() && current != lock)
        {
            self.add_guarded(bucket, container, BucketChange::Lock(lock), &lock_text(lock));
        }
        Ok(())
    }

    fn storage(&mut self, bucket: &'a DeclaredBucket, container: Option<&Container>) -> Result<()> {
        // A declared quota belongs in the record, where only an admin can raise it.
        let in_record = changed(bucket.quota, container.and_then(|container| container.quota));
        let in_effect = changed(bucket.quota, container.and_then(Container::byte_limit));
        if let Some(quota) = in_record.or(in_effect) {
            self.add(bucket, BucketChange::Quota(quota), &quota_text(quota));
        }
        let ([_, key], properties) =
            (Quota::CONTAINER_PROPERTIES, container.map(|container| &container.properties));
        if let Some(count) = changed(bucket.max_objects, limit(properties, key)) {
            self.add(bucket, BucketChange::Limit(key, count), &max_objects_text(count));
        }
        let current = container.and_then(|container| container.policy.clone());
        if let Some(policy) = changed(bucket.storage_policy.clone(), current) {
            let detail = match &policy {
                None => "default storage policy".to_owned(),
                Some(name) if self.state.forbidden_policies.contains(name) => {
                    bail!("storage policy {name} is below the cluster's minimum parity")
                }
                Some(name) if self.state.storage_policies.contains(name) => {
                    format!("storage policy {name}")
                }
                Some(name) => {
                    bail!("there is no storage policy {name}: see `cairn storage-policy list`")
                }
            };
            self.add(bucket, BucketChange::StoragePolicy(policy), &detail);
        }
        Ok(())
    }

    fn configs(&mut self, bucket: &'a DeclaredBucket, observed: &ObservedBucket) -> Result<()> {
        let mut configs: Vec<_> =
            bucket.configs.iter().map(|(kind, config)| (*kind, config.as_ref())).collect();
        let mut resulting = observed.settings();
        let remainder = match &resulting.policy {
            Some(policy) if bucket.removes_public_read => {
                bucket_config::without_public_read(bucket, policy)?
            }
            _ => None,
        };
        configs.extend(remainder.as_ref().map(|policy| (DocumentKind::Policy, policy.as_ref())));
        // The policy may open the bucket to others, so it comes last.
        configs.sort_by_key(|(kind, _)| *kind == DocumentKind::Policy);
        for (kind, config) in configs {
            let stored = config.and_then(|config| config.stored.as_ref());
            let replaces_default_block = kind == DocumentKind::PublicAccess
                && (observed.has_default_block || observed.container.is_none());
            if stored == observed.configs.get(&kind) && !replaces_default_block {
                continue;
            }
            resulting.load(kind, stored.map(Vec::as_slice));
            if let Some(policy) = bucket.policy().filter(|_| kind == DocumentKind::Policy) {
                self.check_principals(policy)?;
                ensure!(
                    resulting.check_new_policy(policy).is_ok(),
                    "bucket {} blocks public access: declare `block_public_access = false`",
                    bucket.name
                );
            }
            match config {
                Some(config) => self.config(bucket, observed, config)?,
                None => self.add(
                    bucket,
                    BucketChange::Config(kind, None),
                    &format!("no {}", bucket_config::label(kind)),
                ),
            }
        }
        let is_public =
            resulting.is_public() && resulting.public_access_block() != PublicAccess::BLOCKED;
        ensure!(
            !(bucket.must_be_private && is_public),
            "bucket {} has a public policy or ACL that `public` did not set: remove it, or declare \
             `block_public_access = true`",
            bucket.name
        );
        Ok(())
    }

    fn config(
        &mut self,
        bucket: &'a DeclaredBucket,
        observed: &ObservedBucket,
        config: &DeclaredConfig,
    ) -> Result<()> {
        if let S3BucketConfig::Lifecycle(rules) = &config.parsed {
            let mut policies = self.state.storage_policies.clone();
            policies.retain(|policy| !self.state.forbidden_policies.contains(policy));
            rules.check_transitions(&policies).map_err(|error| anyhow!(error.message))?;
        }
        let (kind, container) = (config.parsed.kind(), observed.container.as_ref());
        let change = BucketChange::Config(kind, config.stored.clone());
        let note = if observed.configs.contains_key(&kind) {
            ", replacing the current setting"
        } else {
            ""
        };
        let detail = format!("{}{note}", config.summary);
        if bucket_config::deletes_objects(&config.parsed)
            && !bucket_config::only_relaxes(&config.parsed, observed.configs.get(&kind))
        {
            container.map(gateway::check_no_archive).transpose()?;
            self.add_guarded(bucket, container, change, &detail);
        } else {
            self.add(bucket, change, &detail);
        }
        Ok(())
    }
}

fn is_unused(container: &Container) -> bool {
    container.objects == 0 && container.frozen != Frozen::Forever
}

fn lock_text(lock: ContainerLock) -> String {
    let Some(DefaultRetention { mode, period }) = lock.default else {
        return "object LOCK".to_owned();
    };
    format!("object LOCK, by default {mode} for {}", words::format_period(period))
}
