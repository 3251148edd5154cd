//! Says which values a request sets. Secrets and the conditions of policies are left out.

mod cluster;
mod data;

use super::match_message;
use crate::node::Node;
use model::{Identity, KmsKey, KmsKeyRef, Limits};
use proto::convert::role_from;
use s3::describe;
use state::read;
use std::{any::Any, collections::BTreeSet, fmt::Display};
use tonic::metadata::MetadataMap;

/// Compares a request with the local replica's record, and so must run before the handler.
///
/// Returns `None` unless that record has the request's revision, which a write needs to succeed.
pub(super) fn describe(node: &Node, request: &dyn Any, headers: &MetadataMap) -> Option<String> {
    let mut changes = Changes::default();
    match_message!(request as m {
        PutUserRequest => {
            changes.add_if(m.create, "create");
            changes.add_each("role", role_from(m.role()));
            changes.add_if(!m.create && m.key.is_some(), "new password");
        },
        SetSuspendedRequest => changes.add_if(true, match (m.grants_only, m.suspended) {
            (false, true) => "suspend",
            (false, false) => "enable",
            (true, true) => "suspend grants",
            (true, false) => "inherit grants",
        }),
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
                changes.compare("set Vault key", old.vault.as_ref(), new.vault.as_ref());
            }
        },
        CreateAccessKeyRequest => {
            changes.add_if(m.expires.is_some(), &describe::expiry(m.expires));
            changes.add_each("policy", m.policy.as_deref().map(describe::policy));
        },
        UpdateAccessKeyRequest => {
            changes.add_if(m.enabled == Some(true), "enable");
            changes.add_if(m.enabled == Some(false), "disable");
            if let Some(expiry) = &m.expiry {
                changes.add(describe::expiry(expiry.at));
            }
            if let Some(policy) = &m.policy {
                changes.set("policy", policy.text.as_deref().map(describe::policy));
            }
        },
        _ => {
            changes.add_for_cluster(request);
            changes.add_for_data(node, request);
        },
    });
    // The client's words come last, so that they push nothing else out of the line.
    if let Some(Ok(source)) = headers.get_bin(proto::COPY_OF_HEADER).map(|value| value.to_bytes()) {
        changes.add(format!("copy of {}", String::from_utf8_lossy(&source)));
    }
    (!changes.0.is_empty()).then(|| changes.0.join(", "))
}

#[derive(Default)]
struct Changes(Vec<String>);

impl Changes {
    fn add(&mut self, change: String) {
        self.0.push(change);
    }

    fn set(&mut self, setting: &str, value: Option<impl Display>) {
        let value = value.map_or_else(|| "none".to_owned(), |value| value.to_string());
        self.add(format!("{setting} {value}"));
    }

    fn add_if(&mut self, applies: bool, change: &str) {
        self.0.extend(applies.then(|| change.to_owned()));
    }

    fn add_each(&mut self, change: &str, names: impl IntoIterator<Item: Display>) {
        self.0.extend(names.into_iter().map(|name| format!("{change} {name}")));
    }

    fn compare<T: PartialEq + Display>(&mut self, setting: &str, old: Option<T>, new: Option<T>) {
        if old != new {
            self.set(setting, new);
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
        for (name, text) in after.iter().filter(|(name, text)| before.get(*name) != Some(*text)) {
            self.add(format!("put inline policy {name} {}", describe::policy(text)));
        }
        let deleted = before.keys().filter(|name| !after.contains_key(*name));
        self.add_each("delete inline policy", deleted);

        let (before, after) = (&old.versions, &new.versions);
        for (number, version) in
            after.iter().filter(|(n, version)| before.get(*n) != Some(*version))
        {
            self.add(format!("put version {number} {}", describe::policy(&version.document)));
        }
        self.add_each("delete version", before.keys().filter(|n| !after.contains_key(*n)));
        self.compare("default version", Some(old.default_version), Some(new.default_version));

        self.compare_limits("limit", old.limits, new.limits);
        for key in BTreeSet::from_iter(old.key_limits.keys().chain(new.key_limits.keys())) {
            let limits = |of: &Identity| of.key_limits.get(key).copied().unwrap_or_default();
            self.compare_limits(&format!("limit key {key}"), limits(old), limits(new));
        }
        self.compare("max session seconds", old.max_session_seconds, new.max_session_seconds);
        self.add_if(old.session_generation != new.session_generation, "revoke sessions");
        if old.trust_policy != new.trust_policy {
            self.set("set trust policy", new.trust_policy.as_deref().map(describe::policy));
        }
        if old.login_profile != new.login_profile {
            self.add_if(new.login_profile.is_some(), "set login profile");
            self.add_if(new.login_profile.is_none(), "delete login profile");
        }
        let words = |list: &[String]| Some(list.join(" ")).filter(|text| !text.is_empty());
        self.compare("set audiences", words(&old.audiences), words(&new.audiences));
        self.compare("set thumbprints", words(&old.thumbprints), words(&new.thumbprints));
        if old.tags != new.tags {
            self.add(format!("set {}", describe::tags(&new.tags)));
        }
        self.compare("set path", Some(&old.path), Some(&new.path));
        self.add_if(old.description != new.description, "set description");
    }
}
