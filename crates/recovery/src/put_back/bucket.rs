//! Decides whether a bucket may take its objects back.
//!
//! The restored settings may be older than an object: the bucket may have been closed, or deleted and created again,
//! before the object was written. So a bucket that anybody outside its account can read takes nothing.

use crate::salvage::{ObjectPath, Reason, denies};
use client::{Client, Error};
use model::{
    AccountName, Container, ContainerId, DocumentKind, ErrorKind, Frozen, UserName, Versioning,
};
use operator::ClientExt;
use s3::{
    access::acl,
    settings::{BucketSettings, mirror::is_public_in_swift},
};
use serde_json::Value;
use std::collections::{BTreeMap, BTreeSet};

/// The configurations that decide who reads a new object, and how it is encrypted.
const RELEVANT: [DocumentKind; 4] =
    [DocumentKind::Acl, DocumentKind::Policy, DocumentKind::Website, DocumentKind::Encryption];

pub struct BucketState {
    /// `None` if the metadata lacks the bucket.
    pub versioning: Option<Versioning>,
    /// Why it takes no objects.
    pub obstacle: Option<Reason>,
    /// Whether it has default encryption.
    pub encrypts: bool,
}

/// Looks buckets up, and remembers what concerns a whole account.
pub struct Buckets<'a> {
    client: &'a Client,
    /// The users with an access key that tags restrict, once they were looked up.
    with_tag_keys: Option<BTreeSet<UserName>>,
    /// For each account, whether tags restrict any of its users.
    has_tag_rules: BTreeMap<AccountName, bool>,
}

impl<'a> Buckets<'a> {
    pub fn new(client: &'a Client) -> Self {
        Self { client, with_tag_keys: None, has_tag_rules: BTreeMap::new() }
    }

    /// The state of an object's bucket.
    pub async fn look_up(&mut self, path: &ObjectPath) -> Result<BucketState, Error> {
        let ObjectPath { account, container: name, .. } = path;
        let mut state = BucketState { versioning: None, obstacle: None, encrypts: false };
        match self.client.show_container_with_role(account, name).await {
            Ok((container, role)) => {
                let settings = self.settings_of(&container).await?;
                let is_read_only =
                    role.replica || role.fenced || container.frozen == Frozen::Forever;
                state.versioning = Some(container.versioning);
                state.encrypts = settings.encrypts_by_default();
                if is_read_only {
                    state.obstacle = Some(Reason::ReadOnly);
                } else if is_shared(&container, &settings) {
                    state.obstacle = Some(Reason::Shared);
                } else if settings.policy.is_some_and(|policy| restricts_by_tags(policy.text())) {
                    state.obstacle = Some(Reason::TagRules);
                }
            }
            Err(error) if error.kind() == ErrorKind::NotFound => {}
            Err(error) => return Err(error),
        }
        let id = ContainerId::of(account, name);
        if self.client.cluster().is_deleted_since_restore(&id, None).await? {
            state.obstacle = Some(Reason::Deleted);
        } else if state.obstacle.is_none()
            && denies::is_account_shared(self.client, account).await?
        {
            state.obstacle = Some(Reason::Shared);
        } else if state.obstacle.is_none() && self.has_tag_rules(account).await? {
            state.obstacle = Some(Reason::TagRules);
        }
        Ok(state)
    }

    /// As [`Self::look_up`], before the first write. Creates a missing bucket, which only its account can read.
    pub async fn prepare(
        &mut self,
        path: &ObjectPath,
        has_versions: bool,
    ) -> Result<BucketState, Error> {
        let ObjectPath { account, container, .. } = path;
        let state = self.look_up(path).await?;
        if state.obstacle.is_some() {
            return Ok(state);
        }
        self.client.cluster().claim_recovered(account, container).await?;
        if state.versioning.is_some() {
            return Ok(state);
        }
        let mut create = self.client.create_container(account, container);
        if has_versions {
            create = create.versioning(Versioning::Unlimited);
        }
        create.await?;
        // A client may have created it first.
        self.look_up(path).await
    }

    async fn settings_of(&self, container: &Container) -> Result<BucketSettings, Error> {
        let mut settings = BucketSettings::default();
        for kind in RELEVANT {
            if container.documents.contains_key(&kind) {
                let stored =
                    self.client.document(&container.account, &container.name, kind).await?;
                settings.load(kind, stored.as_ref().map(|(_, bytes)| &bytes[..]));
            }
        }
        Ok(settings)
    }

    async fn has_tag_rules(&mut self, account: &AccountName) -> Result<bool, Error> {
        if let Some(known) = self.has_tag_rules.get(account) {
            return Ok(*known);
        }
        let with_keys = match &mut self.with_tag_keys {
            Some(users) => users,
            unknown => {
                unknown.insert(denies::users_with_keys(self.client, restricts_by_tags).await?)
            }
        };
        let holders = denies::holders(self.client, account, with_keys, restricts_by_tags).await?;
        self.has_tag_rules.insert(account.clone(), !holders.is_empty());
        Ok(!holders.is_empty())
    }
}

/// Whether anybody outside the container's account may have access.
fn is_shared(container: &Container, settings: &BucketSettings) -> bool {
    let owner = &container.account;
    let own_users = format!("{owner}:");
    let swift_readers =
        container.properties.get("swift:x-container-read").map_or("", String::as_str);
    let mut swift_readers = swift_readers.split(',').map(str::trim).filter(|it| !it.is_empty());
    !settings.unreadable.is_empty()
        || settings.website.is_some()
        || settings.policy.as_ref().is_some_and(|policy| policy.allows_outsiders(owner))
        || settings.acl.as_deref().is_some_and(|grants| acl::grants_others(grants, &[owner]))
        || is_public_in_swift(&container.properties)
        || swift_readers.any(|reader| !reader.starts_with(&own_users))
}

/// Whether a policy may grant more for an object that has lost its tags: it denies by a tag, or allows by a test that
/// an absent tag can pass.
fn restricts_by_tags(policy: &str) -> bool {
    let Ok(policy) = serde_json::from_str::<Value>(policy) else { return true };
    let statements = match &policy["Statement"] {
        Value::Array(statements) => &statements[..],
        statement => std::slice::from_ref(statement),
    };
    statements.iter().any(|statement| {
        let mut tests = statement["Condition"].as_object().into_iter().flatten();
        tests.any(|(operator, keys)| {
            let tests_tag = keys.to_string().to_lowercase().contains("existingobjecttag");
            let needs_tag = matches!(operator.as_str(), "StringEquals" | "StringLike");
            tests_tag && !(statement["Effect"] == "Allow" && needs_tag)
        })
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn only_an_allow_that_needs_a_tag_is_safe_without_tags() {
        let restricts = |effect: &str, operator: &str, key: &str| {
            let statement = json!({"Effect": effect, "Condition": {operator: {key: "x"}}});
            restricts_by_tags(&json!({"Statement": statement}).to_string())
        };
        assert!(restricts("Deny", "StringEquals", "s3:ExistingObjectTag/secret"));
        assert!(restricts("Allow", "StringNotEquals", "s3:existingobjecttag/secret"));
        assert!(!restricts("Allow", "StringEquals", "s3:ExistingObjectTag/public"));
        assert!(!restricts("Deny", "StringEquals", "aws:username"));
    }
}
