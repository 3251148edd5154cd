//! Says what a request changes in a user, an identity or a KMS key. Secrets and the texts of policies are left out.

use super::match_message;
use crate::node::Node;
use model::{Identity, KmsKey, KmsKeyRef, Limits};
use proto::convert::role_from;
use state::read;
use std::{any::Any, collections::BTreeSet, fmt::Display};

/// Compares a request with the local replica's record, and so must run before the handler.
///
/// Returns `None` unless that record has the request's revision, which a write needs to succeed.
pub(super) fn describe(node: &Node, request: &dyn Any) -> Option<String> {
    let mut changes = Changes::default();
    match_message!(request as m {
        PutUserRequest => {
            changes.add_if(m.create, "create");
            changes.add_each("role", role_from(m.role()));
            changes.add_if(!m.create && m.key.is_some(), "new password");
        },
        SetSuspendedRequest => changes.add_if(true, if m.suspended { "suspend" } else { "enable" }),
        PutIdentityRequest => {
            let new = Identity::try_from(m.identity.clone()?).ok()?;
            // The check limits the length of the line.
            new.check().ok()?;
            let old = read::find_identity(&*node.directory().local_view(), &new.name).ok()?;
            changes.add_if(old.is_none(), "create");
            let old = old.unwrap_or_else(|| Identity::new(new.name.clone()));
            if old.revision != new.revision {
                return None;
            }
            changes.compare_identities(&old, &new);
        },
        PutKmsKeyRequest => {
            let new = KmsKey::try_from(m.key.clone()?).ok()?;
            new.check().ok()?;
            let (view, name) = (node.directory().local_view(), KmsKeyRef::Name(new.name.clone()));
            let old = read::find_kms_key(&*view, &new.account, &name).ok()?;
            changes.add_if(new.revision == 0, "create");
            if let Some(old) = old.filter(|old| old.revision == new.revision) {
                changes.add_if(old.versions.len() < new.versions.len(), "rotate");
                changes.add_if(old.enabled && !new.enabled, "disable");
                changes.add_if(!old.enabled && new.enabled, "enable");
                changes.add_if(old.vault != new.vault, "set Vault key");
            }
        },
        _ => return None,
    });
    (!changes.0.is_empty()).then(|| changes.0.join(", "))
}

#[derive(Default)]
struct Changes(Vec<String>);

impl Changes {
    fn add_if(&mut self, applies: bool, change: &str) {
        self.0.extend(applies.then(|| change.to_owned()));
    }

    fn add_each(&mut self, change: &str, names: impl IntoIterator<Item: Display>) {
        self.0.extend(names.into_iter().map(|name| format!("{change} {name}")));
    }

    fn compare<T: PartialEq + Display>(&mut self, setting: &str, old: Option<T>, new: Option<T>) {
        if old != new {
            let value = new.map_or_else(|| "none".to_owned(), |value| value.to_string());
            self.0.push(format!("{setting} {value}"));
        }
    }

    fn compare_limits(&mut self, prefix: &str, old: Limits, new: Limits) {
        self.compare(&format!("{prefix} requests"), old.requests, new.requests);
        self.compare(&format!("{prefix} bytes"), old.bytes, new.bytes);
        self.compare(&format!("{prefix} transfers"), old.transfers, new.transfers);
    }

    fn compare_identities(&mut self, old: &Identity, new: &Identity) {
        self.compare("base role", old.base_role, new.base_role);
        self.add_each("attach", new.policies.difference(&old.policies));
        self.add_each("detach", old.policies.difference(&new.policies));
        self.add_each("join", new.groups.difference(&old.groups));
        self.add_each("leave", old.groups.difference(&new.groups));

        let (before, after) = (&old.inline_policies, &new.inline_policies);
        let written = after.keys().filter(|name| before.get(*name) != after.get(*name));
        self.add_each("put inline policy", written);
        let deleted = before.keys().filter(|name| !after.contains_key(*name));
        self.add_each("delete inline policy", deleted);

        let (before, after) = (&old.versions, &new.versions);
        self.add_each("put version", after.keys().filter(|n| before.get(*n) != after.get(*n)));
        self.add_each("delete version", before.keys().filter(|n| !after.contains_key(*n)));
        self.compare("default version", Some(old.default_version), Some(new.default_version));

        self.compare_limits("limit", old.limits, new.limits);
        for key in BTreeSet::from_iter(old.key_limits.keys().chain(new.key_limits.keys())) {
            let limits = |of: &Identity| of.key_limits.get(key).copied().unwrap_or_default();
            self.compare_limits(&format!("limit key {key}"), limits(old), limits(new));
        }
        self.compare("max session seconds", old.max_session_seconds, new.max_session_seconds);
        self.add_if(old.session_generation != new.session_generation, "revoke sessions");
        self.add_if(old.trust_policy != new.trust_policy, "set trust policy");
        self.add_if(old.login_profile != new.login_profile, "set login profile");
        self.add_if(old.audiences != new.audiences, "set audiences");
        self.add_if(old.thumbprints != new.thumbprints, "set thumbprints");
        self.add_if(old.tags != new.tags, "set tags");
        self.add_if(old.path != new.path, "set path");
        self.add_if(old.description != new.description, "set description");
    }
}
