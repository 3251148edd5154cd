//! What a site may add to its copy of a mirrored identity or access key.
//!
//! The site keeps the source's item as it came, and a list of [`Restriction`]s. The item in effect is the copy with those
//! restrictions ([`restrict`]). A change is permitted if some list leads to its result ([`is_restricted_copy`]).

mod compare;
mod revoked;
#[cfg(test)]
mod tests;

use super::{
    SharedItem, SharedKey,
    statements::{self, DENY_ALL, is_deny, without_sid},
};
use crate::{AccessKeyId, Identity, IdentityKind, KeyHash, Limits, Role, Suspension};
use compare::{differences, normalized};
pub use revoked::withhold_revoked;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use std::{collections::BTreeSet, fmt};

/// The inline policy with the Denies of the groups and policies that an item cannot have with their Allows.
const OWN_DENIES: &str = "denies-of-this-site";

/// A restriction that holds only at one site.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Restriction {
    /// The user is suspended.
    Suspended,
    /// The base role is at most this one.
    Role(Role),
    /// A password was reset, or the secret of an access key replaced. The new one holds until the source sets another.
    Password {
        /// The source's password or secret.
        replaced: KeyHash,
        /// The new one.
        hash: KeyHash,
    },
    /// The access key is disabled.
    Disabled {
        /// Whether its user may lift that.
        is_by_user: bool,
    },
    /// The access key expires no later than this.
    Expiry {
        /// In seconds since 1970.
        at: u64,
        /// Whether its user may lift that.
        is_by_user: bool,
    },
    /// The access key may do no more than a policy allows.
    KeyPolicy {
        /// The policy.
        text: String,
        /// Whether its user may lift that.
        is_by_user: bool,
    },
    /// A policy has a further Deny, in JSON.
    Deny(PolicyPlace, String),
    /// The Denies of a group or a named policy apply.
    Attached(IdentityKind, String),
    /// The Allows of a group or a named policy do not apply.
    Detached(IdentityKind, String),
    /// The limits of the identity, or of one of its access keys, are at most these.
    Limits(Option<AccessKeyId>, Limits),
}

/// One of an item's policies.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum PolicyPlace {
    /// An inline policy.
    Inline(String),
    /// The text of a named policy.
    Document,
    /// The trust policy of an IAM role.
    Trust,
    /// The policy of an access key.
    Key,
}

/// What a group or a named policy does to its holders.
#[derive(Debug, Clone, Default)]
pub struct Effects {
    /// Whether it has an Allow.
    pub grants: bool,
    denies: Vec<Value>,
}

/// Looks up a group or a named policy.
pub type EffectsOf<'a, E> = &'a dyn Fn(IdentityKind, &str) -> Result<Effects, E>;

impl Effects {
    /// Adds the statements of a policy.
    pub fn add(&mut self, policy: &str) {
        for statement in statements::parse(Some(policy)).into_iter().map(without_sid) {
            if !is_deny(&statement) {
                self.grants = true;
            } else if !self.denies.contains(&statement) {
                self.denies.push(statement);
            }
        }
    }

    /// The Denies as a policy.
    pub fn denies(&self) -> Option<String> {
        statements::join(&self.denies)
    }
}

impl fmt::Display for Restriction {
    /// Continues a sentence that begins with the item's name.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Suspended => write!(f, "is suspended"),
            Self::Role(role) => write!(f, "has at most the role {role}"),
            Self::Password { .. } => write!(f, "has another password or secret key"),
            Self::Disabled { .. } => write!(f, "is disabled"),
            Self::Expiry { .. } => write!(f, "has an earlier expiry"),
            Self::KeyPolicy { .. } => write!(f, "has a narrower policy"),
            Self::Deny(..) => write!(f, "has a further Deny"),
            Self::Attached(kind, name) => write!(f, "has the Denies of {kind} {name}"),
            Self::Detached(kind, name) => write!(f, "lacks the rights of {kind} {name}"),
            Self::Limits(..) => write!(f, "has lower limits"),
        }
    }
}

/// The item that is in effect.
pub fn restrict<E>(
    mut item: SharedItem,
    restrictions: &[Restriction],
    effects: EffectsOf<'_, E>,
) -> Result<SharedItem, E> {
    for restriction in restrictions {
        restriction.apply(&mut item, effects)?;
    }
    Ok(item)
}

/// The restrictions that lead from the `copy` to the `local` item, as far as any do. Those in `recorded` count while the
/// local item obeys them, so a restriction outlasts a time in which the source has it too.
pub fn between<E>(
    copy: &SharedItem,
    local: &SharedItem,
    recorded: &[Restriction],
    effects: EffectsOf<'_, E>,
) -> Result<Vec<Restriction>, E> {
    let mut all = Vec::new();
    for restriction in recorded {
        let restricted = restrict(local.clone(), std::slice::from_ref(restriction), effects)?;
        if have_same_rights(&restricted, local) && !restriction.has_lapsed(copy, local) {
            all.push(restriction.clone());
        }
    }
    for restriction in differences(copy, local) {
        if !all.contains(&restriction) {
            all.push(restriction);
        }
    }
    let mut effective = Vec::new();
    for restriction in all {
        match &restriction {
            Restriction::Attached(kind, name) if effects(*kind, name)?.denies.is_empty() => {}
            _ => effective.push(restriction),
        }
    }
    Ok(effective)
}

/// Whether `local` is the `copy` with restrictions, and has no other change.
pub fn is_restricted_copy<E>(
    copy: &SharedItem,
    local: &SharedItem,
    effects: EffectsOf<'_, E>,
) -> Result<bool, E> {
    let restrictions = between(copy, local, &[], effects)?;
    Ok(have_same_rights(&restrict(copy.clone(), &restrictions, effects)?, local))
}

/// Whether two items differ at most in what each site counts for itself, and in the spelling of their policies.
pub fn have_same_rights(a: &SharedItem, b: &SharedItem) -> bool {
    a == b || normalized(a) == normalized(b)
}

/// The lower of two roles.
pub fn lower_role(a: Role, b: Role) -> Role {
    let rank = |role| match role {
        Role::Member => 0,
        Role::Reader => 1,
        Role::Writer => 2,
        Role::Admin => 3,
        Role::Service | Role::Viewer | Role::Reseller | Role::Operator => 4,
    };
    if rank(b) < rank(a) { b } else { a }
}

impl Restriction {
    fn has_lapsed(&self, copy: &SharedItem, local: &SharedItem) -> bool {
        match (self, local) {
            (Self::Password { hash, .. }, SharedItem::User { password, .. }) => hash != password,
            (Self::Detached(kind, name), _) => {
                copy.identity().is_none_or(|copy| !attachments(copy, *kind).contains(name))
            }
            _ => false,
        }
    }

    fn apply<E>(&self, item: &mut SharedItem, effects: EffectsOf<'_, E>) -> Result<(), E> {
        match (self, item) {
            (_, SharedItem::Key(key)) => self.apply_to_key(key),
            (Self::Suspended, SharedItem::User { suspension, .. }) => {
                *suspension = Some(Suspension::User);
            }
            (Self::Role(most), SharedItem::User { role, .. }) => *role = lower_role(*role, *most),
            (Self::Password { replaced, hash }, SharedItem::User { password, .. }) => {
                if password == replaced {
                    password.clone_from(hash);
                }
            }
            (_, SharedItem::User { identity, .. } | SharedItem::Identity(identity)) => {
                self.apply_to_identity(identity, effects)?;
            }
        }
        Ok(())
    }

    fn apply_to_key(&self, key: &mut SharedKey) {
        match self {
            Self::Disabled { is_by_user } => {
                key.is_disabled_by_user = *is_by_user && (key.enabled || key.is_disabled_by_user);
                key.enabled = false;
            }
            Self::Expiry { at, is_by_user } if key.expires.is_none_or(|expires| *at < expires) => {
                key.is_expiry_by_user =
                    *is_by_user && (key.expires.is_none() || key.is_expiry_by_user);
                key.expires = Some(*at);
            }
            Self::KeyPolicy { text, is_by_user } => {
                key.is_policy_by_user =
                    *is_by_user && (key.policy.is_none() || key.is_policy_by_user);
                let narrower =
                    statements::narrower_policy(key.policy.as_deref().or(Some(text)), Some(text));
                key.policy = Some(narrower.unwrap_or_else(|| DENY_ALL.to_owned()));
            }
            Self::Deny(PolicyPlace::Key, statement) => {
                // A key without a policy has all rights of its user.
                let allow_all = || {
                    statements::join(&[json!({"Effect": "Allow", "Action": "*", "Resource": "*"})])
                };
                key.policy = with_deny(key.policy.take().or_else(allow_all), statement);
            }
            _ => {}
        }
    }

    fn apply_to_identity<E>(
        &self,
        identity: &mut Identity,
        effects: EffectsOf<'_, E>,
    ) -> Result<(), E> {
        match self {
            Self::Role(most) => {
                identity.base_role = identity.base_role.map(|role| lower_role(role, *most));
            }
            Self::Deny(PolicyPlace::Inline(name), statement) => {
                add_inline(identity, name, statement)
            }
            Self::Deny(PolicyPlace::Trust, statement) => {
                identity.trust_policy = with_deny(identity.trust_policy.take(), statement);
            }
            Self::Deny(PolicyPlace::Document, statement) => {
                if let Some(version) = identity.versions.get_mut(&identity.default_version) {
                    let document = with_deny(Some(version.document.clone()), statement);
                    version.document = document.unwrap_or_else(|| DENY_ALL.to_owned());
                }
            }
            Self::Attached(kind, name) if !attachments(identity, *kind).contains(name) => {
                let effects = effects(*kind, name)?;
                if effects.grants {
                    add_denies(identity, &effects);
                } else if !effects.denies.is_empty() {
                    attachments_mut(identity, *kind).insert(name.clone());
                }
            }
            Self::Detached(kind, name) if attachments(identity, *kind).contains(name) => {
                attachments_mut(identity, *kind).remove(name);
                add_denies(identity, &effects(*kind, name)?);
            }
            Self::Limits(key, most) => {
                let limits = match key {
                    Some(key) => identity.key_limits.entry(key.clone()).or_default(),
                    None => &mut identity.limits,
                };
                limits.requests = limits.requests.into_iter().chain(most.requests).min();
                limits.bytes = limits.bytes.into_iter().chain(most.bytes).min();
                limits.transfers = limits.transfers.into_iter().chain(most.transfers).min();
            }
            _ => {}
        }
        Ok(())
    }
}

fn attachments(identity: &Identity, kind: IdentityKind) -> &BTreeSet<String> {
    if kind == IdentityKind::Group { &identity.groups } else { &identity.policies }
}

fn attachments_mut(identity: &mut Identity, kind: IdentityKind) -> &mut BTreeSet<String> {
    if kind == IdentityKind::Group { &mut identity.groups } else { &mut identity.policies }
}

fn add_denies(identity: &mut Identity, effects: &Effects) {
    for statement in &effects.denies {
        add_inline(identity, OWN_DENIES, &statement.to_string());
    }
}

fn add_inline(identity: &mut Identity, name: &str, statement: &str) {
    let policy = with_deny(identity.inline_policies.remove(name), statement);
    identity.inline_policies.extend(policy.map(|text| (name.to_owned(), text)));
}

fn with_deny(policy: Option<String>, statement: &str) -> Option<String> {
    let statement: Value = serde_json::from_str(statement).unwrap_or_default();
    let mut all = statements::parse(policy.as_deref());
    if all.iter().any(|known| without_sid(known.clone()) == statement) {
        return policy;
    }
    all.push(statement);
    let text = crate::text::without_bom(policy.as_deref().unwrap_or_default());
    match serde_json::from_str(text) {
        Ok(Value::Object(mut fields)) => {
            fields.insert("Statement".to_owned(), all.into());
            Some(Value::Object(fields).to_string())
        }
        _ => statements::join(&all),
    }
}
