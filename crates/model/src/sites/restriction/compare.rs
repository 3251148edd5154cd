//! Compares a site's item with its copy of the source's item: finds the restrictions in which the two differ, and
//! removes the differences that change no rights.

use super::{PolicyPlace, Restriction, attachments, lower_role};
use crate::{
    AccessKeyId, Identity, IdentityKind, Limits, Role, Suspension,
    sites::{
        SharedItem, SharedKey,
        statements::{self, is_deny, without_sid},
    },
};
use serde_json::{Value, json};
use std::collections::BTreeSet;

/// Every way in which the `local` item is stricter than the `copy`.
pub(super) fn differences(copy: &SharedItem, local: &SharedItem) -> Vec<Restriction> {
    let mut found = Vec::new();
    match (copy, local) {
        (SharedItem::Key(copy), SharedItem::Key(local)) => key_differences(copy, local, &mut found),
        (
            SharedItem::User { role: old_role, password: old_password, suspension: old, .. },
            SharedItem::User { role, password, suspension, .. },
        ) => {
            if *suspension == Some(Suspension::User) && old.is_none() {
                found.push(Restriction::Suspended);
            }
            if lower_role(*old_role, *role) != *old_role {
                found.push(Restriction::Role(*role));
            }
            if password != old_password {
                found.push(Restriction::Password {
                    replaced: old_password.clone(),
                    hash: password.clone(),
                });
            }
        }
        _ => {}
    }
    if let Some((copy, local)) = copy.identity().zip(local.identity()) {
        identity_differences(copy, local, &mut found);
    }
    found
}

fn key_differences(copy: &SharedKey, local: &SharedKey, found: &mut Vec<Restriction>) {
    if copy.enabled && !local.enabled {
        found.push(Restriction::Disabled { is_by_user: local.is_disabled_by_user });
    }
    if let Some(at) = tighter(local.expires, copy.expires) {
        found.push(Restriction::Expiry { at, is_by_user: local.is_expiry_by_user });
    }
    match (&copy.policy, &local.policy) {
        (None, Some(text)) => {
            found.push(Restriction::KeyPolicy {
                text: text.clone(),
                is_by_user: local.is_policy_by_user,
            });
        }
        (copy, local) => {
            found.extend(added_denies(PolicyPlace::Key, copy.as_deref(), local.as_deref()))
        }
    }
}

fn identity_differences(copy: &Identity, local: &Identity, found: &mut Vec<Restriction>) {
    let [old_role, role] = [copy, local].map(|it| it.base_role.unwrap_or(Role::Member));
    if lower_role(old_role, role) != old_role {
        found.push(Restriction::Role(role));
    }
    for (name, text) in &local.inline_policies {
        let old = copy.inline_policies.get(name).map(String::as_str);
        found.extend(added_denies(PolicyPlace::Inline(name.clone()), old, Some(text)));
    }
    found.extend(added_denies(PolicyPlace::Document, copy.document(), local.document()));
    found.extend(added_denies(
        PolicyPlace::Trust,
        copy.trust_policy.as_deref(),
        local.trust_policy.as_deref(),
    ));
    for kind in [IdentityKind::Group, IdentityKind::Policy] {
        let (old, new) = (attachments(copy, kind), attachments(local, kind));
        found.extend(new.difference(old).map(|name| Restriction::Attached(kind, name.clone())));
        found.extend(old.difference(new).map(|name| Restriction::Detached(kind, name.clone())));
    }
    found.extend(tighter_limits(None, local.limits, copy.limits));
    for (key, limits) in &local.key_limits {
        let old = copy.key_limits.get(key).copied().unwrap_or_default();
        found.extend(tighter_limits(Some(key.clone()), *limits, old));
    }
}

fn added_denies(place: PolicyPlace, copy: Option<&str>, local: Option<&str>) -> Vec<Restriction> {
    if copy == local {
        return Vec::new();
    }
    let known = Vec::from_iter(statements::parse(copy).into_iter().map(without_sid));
    let denies = statements::parse(local).into_iter().filter(is_deny).map(without_sid);
    let added = denies.filter(|statement| !known.contains(statement));
    added.map(|statement| Restriction::Deny(place.clone(), statement.to_string())).collect()
}

fn tighter<T: Ord + Copy>(limit: Option<T>, old: Option<T>) -> Option<T> {
    limit.filter(|limit| old.is_none_or(|old| *limit < old))
}

fn tighter_limits(key: Option<AccessKeyId>, limits: Limits, old: Limits) -> Option<Restriction> {
    let most = Limits {
        requests: tighter(limits.requests, old.requests),
        bytes: tighter(limits.bytes, old.bytes),
        transfers: tighter(limits.transfers, old.transfers),
    };
    (most != Limits::default()).then_some(Restriction::Limits(key, most))
}

pub(super) fn normalized(item: &SharedItem) -> SharedItem {
    let mut item = item.clone();
    match &mut item {
        SharedItem::User { identity, suspension, .. } => {
            // The account's suspension is no part of its users.
            suspension.take_if(|suspension| *suspension == Suspension::Account);
            normalize_identity(identity);
        }
        SharedItem::Identity(identity) => normalize_identity(identity),
        SharedItem::Key(key) => {
            key.is_disabled_by_user = false;
            key.is_policy_by_user = false;
            key.is_expiry_by_user = false;
            key.policy.iter_mut().for_each(normalize_policy);
        }
    }
    item
}

fn normalize_identity(identity: &mut Identity) {
    let document = identity.document().map(str::to_owned);
    *identity = Identity {
        id: 0,
        revision: 0,
        created: 0,
        session_generation: 0,
        login_profile: None,
        base_role: identity.base_role.filter(|role| *role != Role::Member),
        versions: Default::default(),
        default_version: 0,
        last_version: 0,
        ..identity.clone()
    };
    if let Some(document) = document {
        identity.add_version(document, 0);
    }
    let documents = identity.versions.values_mut().map(|version| &mut version.document);
    let inline = identity.inline_policies.values_mut();
    documents.chain(inline).chain(&mut identity.trust_policy).for_each(normalize_policy);
}

/// A policy's `Id` selects other rules for its conditions, and its `Version` decides whether it has variables.
fn normalize_policy(text: &mut String) {
    let policy: Value = serde_json::from_str(crate::text::without_bom(text)).unwrap_or_default();
    let all = statements::parse(Some(text)).into_iter().map(without_sid);
    let all = BTreeSet::from_iter(all.map(|statement| statement.to_string()));
    let version = text.contains("${").then(|| &policy["Version"]);
    *text = json!([policy["Id"], version, all]).to_string();
}
