//! Describes the values that a request sets, for its line in the audit log, beyond the phrases that its message
//! declares. Secrets and the conditions of policies are left out.

mod data;

use super::match_message;
use crate::node::Node;
use model::{Identity, KmsKey, KmsKeyRef, Limits};
use proto::{ResourceNames, v1};
use s3::describe;
use state::read;
use std::{any::Any, collections::BTreeSet, fmt::Display};
use tonic::metadata::MetadataMap;

/// The changes of a request, such as `create, role admin`; `None` if there is nothing to tell.
///
/// Some requests are compared with the record in the local replica, so this must run before the handler. If that record
/// has another revision than the request, it is not the record that the write replaces, and is not compared.
pub(super) fn describe(
    node: &Node,
    request: &dyn ResourceNames,
    headers: &MetadataMap,
) -> Option<String> {
    let mut changes = Changes(request.audit_changes());
    let request: &dyn Any = request;
    match_message!(request as m {
        PutUserRequest => changes.add_if(!m.create && m.key.is_some(), "new password"),
        SetSuspendedRequest => changes.add_for_suspension(m),
        PutIdentityRequest => changes.add_for_identity(node, m)?,
        PutKmsKeyRequest => changes.add_for_kms_key(node, m)?,
        CreateAccessKeyRequest => {
            changes.add_if(m.expires.is_some(), &describe::expiry(m.expires));
            if let Some(policy) = &m.policy {
                changes.add(format!("policy {}", describe::policy(policy)));
            }
        },
        UpdateAccessKeyRequest => {
            if let Some(expiry) = &m.expiry {
                changes.add(describe::expiry(expiry.at));
            }
            if let Some(policy) = &m.policy {
                changes.set("policy", policy.text.as_deref().map(describe::policy));
            }
        },
        _ => changes.add_for_data(node, request),
    });
    // The client chooses this text. It comes last, so that it pushes nothing else out of a line that is cut short.
    if let Some(Ok(source)) = headers.get_bin(proto::COPY_OF_HEADER).map(|value| value.to_bytes()) {
        changes.add(format!("copy of {}", String::from_utf8_lossy(&source)));
    }
    (!changes.0.is_empty()).then(|| changes.0.join(", "))
}

/// The phrases that describe a request, in the order in which the line shows them.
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
        if applies {
            self.add(change.to_owned());
        }
    }

    fn add_each(&mut self, change: &str, names: impl IntoIterator<Item: Display>) {
        self.0.extend(names.into_iter().map(|name| format!("{change} {name}")));
    }

    fn add_for_suspension(&mut self, m: &v1::SetSuspendedRequest) {
        let change = if m.grants_only {
            if m.suspended { "suspend grants" } else { "inherit grants" }
        } else if m.suspended {
            "suspend"
        } else {
            "enable"
        };
        self.add(change.to_owned());
    }

    /// Adds how an identity differs from the stored one. Returns `None` if the identity is invalid, or the stored one
    /// is unreadable or has another revision.
    fn add_for_identity(&mut self, node: &Node, m: &v1::PutIdentityRequest) -> Option<()> {
        let new = Identity::try_from(m.identity.clone()?).ok()?;
        // The check limits the length of the line.
        new.check().ok()?;
        let old = read::find_identity(&*node.directory().local_view(), &new.name).ok()?;
        self.add_if(old.is_none(), "create");
        let old = old.unwrap_or_else(|| Identity::new(new.name.clone()));
        if old.revision != new.revision {
            return None;
        }
        self.compare_identities(&old, &new);
        Some(())
    }

    /// Adds how a KMS key differs from the stored one. Returns `None` if the key is invalid, or the stored one is
    /// unreadable.
    fn add_for_kms_key(&mut self, node: &Node, m: &v1::PutKmsKeyRequest) -> Option<()> {
        let new = KmsKey::try_from(m.key.clone()?).ok()?;
        new.check().ok()?;
        let view = node.directory().local_view();
        let name = KmsKeyRef::Name(new.name.clone());
        let old = read::find_kms_key(&*view, &new.account, &name).ok()?;
        self.add_if(new.revision == 0, "create");
        if let Some(old) = old.filter(|old| old.revision == new.revision) {
            self.add_if(old.versions.len() < new.versions.len(), "rotate");
            self.add_if(old.enabled && !new.enabled, "disable");
            self.add_if(!old.enabled && new.enabled, "enable");
            self.compare("set Vault key", old.vault.as_ref(), new.vault.as_ref());
        }
        Some(())
    }

    /// Adds the new value of a setting, if it differs from the old one.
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
        self.compare_inline_policies(old, new);
        self.compare_policy_versions(old, new);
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

    fn compare_inline_policies(&mut self, old: &Identity, new: &Identity) {
        for (name, text) in &new.inline_policies {
            if old.inline_policies.get(name) != Some(text) {
                self.add(format!("put inline policy {name} {}", describe::policy(text)));
            }
        }
        let deleted =
            old.inline_policies.keys().filter(|name| !new.inline_policies.contains_key(*name));
        self.add_each("delete inline policy", deleted);
    }

    fn compare_policy_versions(&mut self, old: &Identity, new: &Identity) {
        for (number, version) in &new.versions {
            if old.versions.get(number) != Some(version) {
                self.add(format!("put version {number} {}", describe::policy(&version.document)));
            }
        }
        let deleted = old.versions.keys().filter(|number| !new.versions.contains_key(*number));
        self.add_each("delete version", deleted);
    }
}
