//! The safeguards of accounts and buckets.

use super::{
    history::Author,
    safeguards::{Guard, PolicyOutcome},
};
use crate::apply::{
    bucket_config,
    declarations::{DeclaredAccount, DeclaredBucket},
    observed::ObservedBucket,
    planner::limit,
    statements::Statements,
};
use model::{Container, DocumentKind, LockMode, Quota};
use s3::{access::Policy, settings::PublicAccess};

impl Guard<'_> {
    pub(super) fn account(&mut self, account: &mut DeclaredAccount) {
        let Some(properties) = self.state.accounts.get(&account.name) else { return };
        let [bytes, objects] = Quota::ACCOUNT_PROPERTIES.map(|key| limit(Some(properties), key));
        let setting = |field| format!("`{field}` of account {}", account.name);
        self.limit(&account.origin, &setting("quota"), &mut account.quota, bytes);
        self.limit(&account.origin, &setting("max_objects"), &mut account.max_objects, objects);
    }

    pub(super) fn bucket(&mut self, bucket: &mut DeclaredBucket) {
        let Some(observed) = self.state.buckets.get(&bucket.name) else { return };
        let Some(container) = &observed.container else { return };
        let [_, key] = Quota::CONTAINER_PROPERTIES;
        let objects = limit(Some(&container.properties), key);
        let setting = |field| format!("`{field}` of bucket {}", bucket.name);
        self.limit(&bucket.origin, &setting("quota"), &mut bucket.quota, container.byte_limit());
        self.limit(&bucket.origin, &setting("max_objects"), &mut bucket.max_objects, objects);
        self.versioning(bucket, container);
        self.retention(bucket, container);
        self.encryption(bucket, observed);
        self.public_access_block(bucket, observed);
        self.bucket_policy(bucket, observed);
        self.storage_policy(bucket, container);
        self.withdrawn_settings(bucket, observed);
    }

    fn storage_policy(&mut self, bucket: &mut DeclaredBucket, container: &Container) {
        let Some(declared) = &bucket.storage_policy else { return };
        let setting = format!("the storage policy of bucket {}", bucket.name);
        if self.history.author(&setting, declared, &container.policy) == Author::Admin {
            bucket.storage_policy = None;
            self.report(&bucket.origin, format!("{setting} was changed"));
        }
    }

    /// Restores no setting that lets data out, if an admin has removed it.
    fn withdrawn_settings(&mut self, bucket: &mut DeclaredBucket, observed: &ObservedBucket) {
        for kind in [DocumentKind::Website, DocumentKind::Cors] {
            let Some(Some(config)) = bucket.configs.get(&kind) else { continue };
            let setting = format!("the {} of bucket {}", bucket_config::label(kind), bucket.name);
            let current = observed.configs.get(&kind);
            if self.history.author(&setting, config.stored.as_ref(), current) == Author::Admin {
                bucket.configs.remove(&kind);
                self.report(&bucket.origin, format!("an admin has changed {setting}"));
            }
        }
        let Some(declared) = &bucket.replication else { return };
        let setting = format!("the replication of bucket {}", bucket.name);
        self.history.begin(&setting);
        // The planner explains a bucket that has become a replica.
        if let Some(rule) = declared
            && observed.replica.is_none()
        {
            let target = format!("{}/{}", rule.remote, rule.bucket);
            if self.history.is_gone(&setting, &target, observed.replication.is_some()) {
                bucket.replication = None;
                self.report(&bucket.origin, format!("{setting} to {target} was stopped"));
            }
        }
    }

    fn versioning(&mut self, bucket: &mut DeclaredBucket, container: &Container) {
        let Some(declared) = bucket.versioning else { return };
        let setting = format!("versioning of bucket {}", bucket.name);
        let author = self.history.author(&setting, declared, container.versioning.keeps_versions());
        if author != Author::Declarations && !declared {
            bucket.versioning = None;
            self.report(&bucket.origin, format!("{setting} was turned on"));
        }
    }

    fn retention(&mut self, bucket: &mut DeclaredBucket, container: &Container) {
        let declared = bucket.lock.flatten().and_then(|lock| lock.default);
        let current = container.lock.and_then(|lock| lock.default);
        let Some((declared, current)) = declared.zip(current) else { return };
        let setting = format!("the default retention of bucket {}", bucket.name);
        let author = self.history.author(&setting, declared, current);
        let is_shorter = declared.period.seconds() < current.period.seconds();
        let ends_compliance = current.mode == LockMode::Compliance && declared.mode != current.mode;
        if author != Author::Declarations && (is_shorter || ends_compliance) {
            bucket.lock = None;
            self.report(&bucket.origin, format!("{setting} was made stricter"));
        }
    }

    fn encryption(&mut self, bucket: &mut DeclaredBucket, observed: &ObservedBucket) {
        let kind = DocumentKind::Encryption;
        if !self.replaces_foreign(bucket, observed, kind) {
            return;
        }
        let current = observed.settings();
        if !(current.encrypts_by_default() || current.blocks_customer_keys()) {
            return;
        }
        // A default KMS key fulfils `encryption = true`.
        let is_wanted = bucket.configs.remove(&kind).flatten().is_some();
        if !(is_wanted && current.encrypts_by_default()) {
            let fact = format!("bucket {} has encryption rules that are not declared", bucket.name);
            self.report(&bucket.origin, fact);
        }
    }

    fn public_access_block(&mut self, bucket: &mut DeclaredBucket, observed: &ObservedBucket) {
        let kind = DocumentKind::PublicAccess;
        let is_foreign = self.replaces_foreign(bucket, observed, kind);
        let removes = matches!(bucket.configs.get(&kind), Some(None));
        let blocks = observed.settings().public_access_block() != PublicAccess::default();
        if is_foreign && removes && blocks {
            bucket.configs.remove(&kind);
            self.report(&bucket.origin, format!("bucket {} blocks public access", bucket.name));
        }
    }

    /// Whether the declaration would replace a configuration that no declaration has set.
    fn replaces_foreign(
        &mut self,
        bucket: &DeclaredBucket,
        observed: &ObservedBucket,
        kind: DocumentKind,
    ) -> bool {
        let Some(config) = bucket.configs.get(&kind) else { return false };
        let declared = config.as_ref().and_then(|config| config.stored.as_ref());
        let setting = format!("the {} of bucket {}", bucket_config::label(kind), bucket.name);
        self.history.author(&setting, declared, observed.configs.get(&kind)) != Author::Declarations
    }

    fn bucket_policy(&mut self, bucket: &mut DeclaredBucket, observed: &ObservedBucket) {
        let kind = DocumentKind::Policy;
        if !bucket.configs.contains_key(&kind) {
            return;
        }
        let settings = observed.settings();
        let current = settings.policy.as_ref().map(Policy::text);
        let declared = bucket.policy().map(Policy::text);
        let setting = format!("the policy of bucket {}", bucket.name);
        // `public` asks for one statement, and an admin may add others.
        let is_in_effect = is_public_read(declared) && is_public_read(current);
        let outcome = if is_in_effect && bucket.has_only_public_read() {
            match self.history.author(&setting, declared, current) {
                Author::Declarations => PolicyOutcome::AsDeclared,
                Author::Admin | Author::Unknown => {
                    self.history.note_in_effect(&setting, declared);
                    PolicyOutcome::Unchanged
                }
            }
        } else {
            self.policy(&bucket.origin, &setting, declared, current)
        };
        match outcome {
            PolicyOutcome::AsDeclared => {}
            PolicyOutcome::Unchanged => drop(bucket.configs.remove(&kind)),
            PolicyOutcome::Merged(text) => match bucket_config::parse(bucket, kind, &text) {
                Ok(merged) => drop(bucket.configs.insert(kind, Some(merged))),
                Err(_too_long) => drop(bucket.configs.remove(&kind)),
            },
        }
    }
}

fn is_public_read(policy: Option<&str>) -> bool {
    Statements::parse(policy)
        .is_some_and(|mut statements| statements.remove_allow(bucket_config::PUBLIC_READ_SID))
}

impl DeclaredBucket {
    /// Whether the declared policy is the one that `public` stands for.
    fn has_only_public_read(&self) -> bool {
        let declared = self.configs.get(&DocumentKind::Policy).and_then(Option::as_ref);
        let public = bucket_config::public_read(self).ok();
        declared.zip(public).is_some_and(|(declared, public)| declared.stored == public.stored)
    }
}
