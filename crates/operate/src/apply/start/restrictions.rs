//! Splits off the declarations that revoke or restrict. Each part is applied on its own when the whole cannot be.
//!
//! Grants are left out: a new key or a public policy must not take effect while a Deny beside it is missing.

use super::safeguards::is_higher;
use crate::apply::{
    bucket_config,
    declarations::{
        Declarations, DeclaredBucket, DeclaredIdentity, DeclaredKey, DeclaredUser, IdentityFields,
    },
    observed::{ObservedBucket, ObservedState},
    planner::{self, PlanOptions, limit},
    statements::Statements,
};
use model::{DocumentKind, Identity, IdentityKind, IdentityName, Limits, Quota, Role};
use s3::access::Policy;
use std::collections::BTreeSet;

pub fn split(all: &Declarations, state: &ObservedState) -> Vec<Declarations> {
    let mut parts = Vec::new();
    let users = all.users.iter().flat_map(|user| user_parts(user, state));
    parts.extend(users.map(|user| Declarations { users: vec![user], ..Default::default() }));
    parts.extend(operator_succession(all, state));
    for identity in all.identities.iter().flat_map(|declared| identity_parts(declared, state)) {
        // The planner finds the rights of a user through the user.
        let is_holder = |user: &&_| IdentityName::of_user(user) == identity.name;
        let user = state.users.keys().find(is_holder).map(|name| DeclaredUser {
            origin: identity.origin.clone(),
            name: name.clone(),
            is_absent: false,
            role: None,
            password: None,
            keys: Vec::new(),
        });
        let users = Vec::from_iter(user);
        parts.push(Declarations { users, identities: vec![identity], ..Default::default() });
    }
    for account in &all.accounts {
        let Some(properties) = state.accounts.get(&account.name) else { continue };
        let [bytes, objects] = Quota::ACCOUNT_PROPERTIES.map(|key| limit(Some(properties), key));
        let mut account = account.clone();
        account.quota = unless_higher(account.quota, bytes);
        account.max_objects = unless_higher(account.max_objects, objects);
        parts.push(Declarations { accounts: vec![account], ..Default::default() });
    }
    for bucket in &all.buckets {
        let Some(observed) = state.buckets.get(&bucket.name) else { continue };
        if observed.container.is_some() {
            parts.extend(bucket_parts(bucket, observed, state).into_iter().map(only_bucket));
        }
    }
    parts
}

fn unless_higher(declared: Option<Option<u64>>, current: Option<u64>) -> Option<Option<u64>> {
    declared.filter(|declared| !is_higher(*declared, current))
}

fn lower_limits(mut declared: Limits, current: Limits) -> Limits {
    declared.requests = declared.requests.into_iter().chain(current.requests).min();
    declared.bytes = declared.bytes.into_iter().chain(current.bytes).min();
    declared.transfers = declared.transfers.into_iter().chain(current.transfers).min();
    declared
}

/// The current policy without what is no longer declared as allowed, and with the declared Denies. `None` if that is no
/// change.
fn narrowed_text(declared: Option<&str>, current: Option<&str>) -> Option<String> {
    let declared = Statements::parse(Some(declared?))?;
    let current = Statements::parse(Some(current?))?;
    let common = current.within(&declared);
    let narrowed = common.clone().with_denies_of(&declared).unwrap_or(common);
    let restricts = current.adds_allow_to(&narrowed) || narrowed.adds_deny_to(&current);
    if restricts { narrowed.text_or_void(&current) } else { None }
}

fn only_bucket(bucket: DeclaredBucket) -> Declarations {
    Declarations { buckets: vec![bucket], ..Default::default() }
}

fn user_parts(user: &DeclaredUser, state: &ObservedState) -> Vec<DeclaredUser> {
    let Some(current) = state.users.get(&user.name) else { return Vec::new() };
    let bare = DeclaredUser { role: None, password: None, keys: Vec::new(), ..user.clone() };
    let lower_role = user.role.filter(|role| role.reach() < current.reach());
    let mut parts = vec![
        DeclaredUser { role: lower_role, ..bare.clone() },
        DeclaredUser { password: user.password.clone(), ..bare.clone() },
    ];
    let keys = user.keys.iter().flat_map(|key| key_parts(user, key, state));
    parts.extend(keys.map(|key| DeclaredUser { keys: vec![key], ..bare.clone() }));
    parts
}

fn key_parts(user: &DeclaredUser, key: &DeclaredKey, state: &ObservedState) -> Vec<DeclaredKey> {
    let bare = DeclaredKey {
        secret: None,
        enabled: None,
        policy: None,
        replaces_older: false,
        ..key.clone()
    };
    let current = state.keys.get(&key.id).filter(|current| current.user == user.name);
    let mut parts = Vec::new();
    if key.replaces_older {
        let created = current.map_or(u64::MAX, |current| current.created);
        let older =
            state.keys.values().filter(|old| old.user == user.name && old.created < created);
        let delete = |id| DeclaredKey { id, is_absent: true, ..bare.clone() };
        parts.extend(older.map(|old| delete(old.id.clone())));
    }
    if let Some(current) = current {
        let declared = key.policy.clone().flatten();
        let policy = match &current.policy {
            Some(current) => narrowed_text(declared.as_deref(), Some(current)),
            None => declared,
        };
        parts.extend([
            DeclaredKey { enabled: key.enabled.filter(|enabled| !enabled), ..bare.clone() },
            DeclaredKey { secret: key.secret.clone(), ..bare.clone() },
            DeclaredKey { policy: policy.map(Some), ..bare },
        ]);
    }
    parts
}

/// The last operator can only be removed together with the creation of the next.
fn operator_succession(all: &Declarations, state: &ObservedState) -> Option<Declarations> {
    let ends = |user: &DeclaredUser| {
        let is_demoted = user.role.is_some_and(|role| role != Role::Operator);
        state.users.get(&user.name) == Some(&Role::Operator) && (user.is_absent || is_demoted)
    };
    let users = all.users.iter().filter(|user| user.name.account().is_none());
    let identities = all.identities.iter().filter(|identity| identity.name.account.is_none());
    all.users.iter().any(ends).then(|| Declarations {
        users: users.cloned().collect(),
        identities: identities.cloned().collect(),
        ..Default::default()
    })
}

fn identity_parts(declared: &DeclaredIdentity, state: &ObservedState) -> Vec<DeclaredIdentity> {
    let part = |name: &IdentityName, fields| DeclaredIdentity {
        origin: declared.origin.clone(),
        name: name.clone(),
        is_absent: false,
        fields,
        web_trust: None,
    };
    let name = &declared.name;
    if declared.is_absent {
        let holders = state.identities.values().filter_map(|holder| {
            without(holder, name, state).map(|fields| part(&holder.name, fields))
        });
        return holders.chain([declared.clone()]).collect();
    }
    let empty = Identity::new(name.clone());
    let current = match (state.identities.get(name), name.kind) {
        (Some(current), _) => current,
        (None, IdentityKind::User) => &empty,
        (None, IdentityKind::Role) => return Vec::new(),
        // A new policy or group may have a Deny for an existing user.
        (None, _) => return vec![declared.clone()],
    };
    let narrowed = |kind, declared: &Option<BTreeSet<String>>, current: &BTreeSet<String>| {
        let declared = declared.as_ref()?;
        let stays = |item: &&String| {
            let is_in_both = declared.contains(*item) && current.contains(*item);
            is_in_both || state.has_deny(&name.sibling(kind, item))
        };
        Some(declared.union(current).filter(stays).cloned().collect())
    };
    let mut all = declared.fields.clone();
    all.limits = all.limits.map(|limits| lower_limits(limits, current.limits));
    for (key, limits) in &mut all.key_limits {
        *limits = lower_limits(*limits, current.key_limits.get(key).copied().unwrap_or_default());
    }
    let current_reach = current.base_role.unwrap_or(Role::Member).reach();
    let none = IdentityFields::default;
    let fields = [
        IdentityFields {
            document: narrowed_text(all.document.as_deref(), current.document()),
            trust_policy: narrowed_text(
                all.trust_policy.as_deref(),
                current.trust_policy.as_deref(),
            ),
            ..none()
        },
        IdentityFields {
            groups: narrowed(IdentityKind::Group, &all.groups, &current.groups),
            policies: narrowed(IdentityKind::Policy, &all.policies, &current.policies),
            ..none()
        },
        IdentityFields {
            base_role: all.base_role.filter(|role| role.reach() < current_reach),
            max_session_seconds: all
                .max_session_seconds
                .filter(|new| Some(*new) < current.max_session_seconds),
            ..none()
        },
        IdentityFields { limits: all.limits, key_limits: all.key_limits, ..none() },
    ];
    fields.into_iter().filter(|fields| *fields != none()).map(|fields| part(name, fields)).collect()
}

/// The list of a holder without a group or policy that is declared absent. One with a Deny stays.
fn without(
    holder: &Identity,
    absent: &IdentityName,
    state: &ObservedState,
) -> Option<IdentityFields> {
    if holder.name.account != absent.account || state.has_deny(absent) {
        return None;
    }
    let remove = |list: &BTreeSet<String>| {
        let mut list = list.clone();
        list.remove(&absent.name).then_some(list)
    };
    let none = IdentityFields::default();
    match absent.kind {
        IdentityKind::Group => {
            Some(IdentityFields { groups: Some(remove(&holder.groups)?), ..none })
        }
        IdentityKind::Policy => {
            Some(IdentityFields { policies: Some(remove(&holder.policies)?), ..none })
        }
        _ => None,
    }
}

fn bucket_parts(
    bucket: &DeclaredBucket,
    observed: &ObservedBucket,
    state: &ObservedState,
) -> Vec<DeclaredBucket> {
    let bare =
        || DeclaredBucket::new(bucket.origin.clone(), bucket.account.clone(), bucket.name.clone());
    let container = observed.container.as_ref();
    let [_, key] = Quota::CONTAINER_PROPERTIES;
    let objects = limit(container.map(|container| &container.properties), key);
    let quota = unless_higher(bucket.quota, container.and_then(|it| it.byte_limit()));
    let max_objects = unless_higher(bucket.max_objects, objects);
    let mut parts = vec![
        DeclaredBucket { removes_public_read: bucket.removes_public_read, ..bare() },
        DeclaredBucket { versioning: bucket.versioning.filter(|is_on| *is_on), ..bare() },
        DeclaredBucket { lock: bucket.lock.filter(Option::is_some), ..bare() },
        DeclaredBucket { quota, max_objects, ..bare() },
        DeclaredBucket {
            replication: bucket.replication.clone().filter(Option::is_none),
            ..bare()
        },
    ];
    for (kind, config) in &bucket.configs {
        let mut part = bare();
        part.configs.insert(*kind, config.clone());
        let restricts = match (kind, config) {
            (DocumentKind::Policy, _) => {
                parts.extend(policy_part(part, observed, state));
                continue;
            }
            (DocumentKind::PublicAccess | DocumentKind::Encryption, _) => config.is_some(),
            (DocumentKind::Website, _) => config.is_none(),
            (DocumentKind::Cors, _) => config.is_none() || observed.configs.contains_key(kind),
            // Rules that are no longer declared must not go on deleting objects.
            (DocumentKind::Lifecycle, None) => true,
            (DocumentKind::Lifecycle, Some(rules)) => {
                bucket_config::only_relaxes(&rules.parsed, observed.configs.get(kind))
            }
            _ => false,
        };
        parts.extend(restricts.then_some(part));
    }
    parts
}

/// As [`narrowed_text`], for a bucket, which may end up without a policy.
fn policy_part(
    mut bucket: DeclaredBucket,
    observed: &ObservedBucket,
    state: &ObservedState,
) -> Option<DeclaredBucket> {
    let kind = DocumentKind::Policy;
    let settings = observed.settings();
    let declared = Statements::parse(bucket.policy().map(Policy::text))?;
    let current = Statements::parse(settings.policy.as_ref().map(Policy::text))?;
    let narrowed = current.within(&declared);
    let revokes = current.adds_allow_to(&narrowed);
    let with_denies =
        narrowed.clone().with_denies_of(&declared).filter(|all| all.adds_deny_to(&current));
    // A Deny cannot name a user who does not exist yet.
    for statements in with_denies.into_iter().chain(revokes.then_some(narrowed)) {
        let config = statements.text().map(|text| bucket_config::parse(&bucket, kind, &text));
        let Ok(config) = config.transpose() else { continue };
        bucket.configs.insert(kind, config);
        if planner::plan(&only_bucket(bucket.clone()), state, &PlanOptions::default()).is_ok() {
            return Some(bucket);
        }
    }
    None
}
