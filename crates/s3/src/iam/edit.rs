//! The changes that IAM makes to an identity. None reaches a base role, limits or the session generation.

use crate::{
    Code, Error, Result,
    access::{Policy, TrustPolicy},
};
use model::{Identity, iam::MAX_POLICY_VERSIONS};
use std::fmt::Display;

/// A change of one field.
#[derive(Clone)]
pub enum Edit {
    /// Sets the path.
    Path(String),
    /// Sets the description.
    Description(String),
    /// Sets a role's longest session, in seconds.
    MaxSession(u32),
    /// Sets a role's trust policy.
    Trust(String),
    /// Sets a tag.
    Tag(String, String),
    /// Removes a tag.
    Untag(String),
    /// Sets the inline policy with this name.
    PutInline(String, String),
    /// Removes an inline policy.
    DeleteInline(String),
    /// Adds a version to a named policy, and says whether it becomes the default.
    AddVersion(String, bool),
    /// Removes the oldest version but the default, if the policy has no room for another.
    PruneVersions,
    /// Removes a version.
    DeleteVersion(u32),
    /// Puts a version into effect.
    DefaultVersion(u32),
    /// Adds an audience to a provider.
    AddAudience(String),
    RemoveAudience(String),
    /// Sets a provider's thumbprints.
    Thumbprints(Vec<String>),
}

/// The error for something that does not exist.
pub fn no_such(kind: &str, name: &dyn Display) -> Error {
    Code::NoSuchEntity.because(format!("The {kind} {name:.256} cannot be found."))
}

pub(super) fn no_such_version(number: u32) -> Error {
    no_such("policy version", &format!("v{number}"))
}

impl Edit {
    /// Applies the change at `now`, in microseconds since 1970. The store checks sizes and counts.
    ///
    /// # Errors
    /// A policy is malformed, or the change refers to something that the identity lacks.
    pub fn apply(self, identity: &mut Identity, now: u64) -> Result<()> {
        match self {
            Self::Path(path) => identity.path = path,
            Self::Description(text) => identity.description = text,
            Self::MaxSession(seconds) => identity.max_session_seconds = Some(seconds),
            Self::Trust(text) => {
                TrustPolicy::check(&text, identity.name.account.as_ref())?;
                identity.trust_policy = Some(text);
            }
            Self::Tag(key, value) => {
                Self::Untag(key.clone()).apply(identity, now)?;
                identity.tags.insert(key, value);
            }
            Self::Untag(key) => {
                identity.tags.retain(|stored, _| !stored.eq_ignore_ascii_case(&key))
            }
            Self::PutInline(name, text) => {
                Policy::check_identity(&text)?;
                identity.inline_policies.insert(name, text);
            }
            Self::DeleteInline(name) => {
                identity
                    .inline_policies
                    .remove(&name)
                    .ok_or_else(|| no_such("inline policy", &name))?;
            }
            Self::AddVersion(text, is_default) => {
                Policy::check_identity(&text)?;
                let number = identity.add_version(text, now);
                if is_default {
                    identity.default_version = number;
                }
            }
            Self::PruneVersions => {
                let oldest = identity
                    .versions
                    .keys()
                    .copied()
                    .find(|number| *number != identity.default_version);
                if let Some(oldest) =
                    oldest.filter(|_| identity.versions.len() >= MAX_POLICY_VERSIONS)
                {
                    identity.versions.remove(&oldest);
                }
            }
            Self::DeleteVersion(number) | Self::DefaultVersion(number)
                if !identity.versions.contains_key(&number) =>
            {
                return Err(no_such_version(number));
            }
            Self::DeleteVersion(number) if number == identity.default_version => {
                return Err(Code::DeleteConflict
                    .because("The default version of a policy cannot be deleted."));
            }
            Self::DeleteVersion(number) => drop(identity.versions.remove(&number)),
            Self::DefaultVersion(number) => identity.default_version = number,
            Self::AddAudience(audience) if identity.audiences.contains(&audience) => {}
            Self::AddAudience(audience) => identity.audiences.push(audience),
            Self::RemoveAudience(audience) => {
                identity.audiences.retain(|stored| *stored != audience)
            }
            Self::Thumbprints(thumbprints) => identity.thumbprints = thumbprints,
        }
        Ok(())
    }
}
