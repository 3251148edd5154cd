//! The restrictions that a replica's site has added. They are what the local item has beyond the item in its mark, so the
//! mark leaves them out, also while the source has them too.

use model::{Identity, Limits, Role, Suspension, sites::SharedItem};
use s3::settings::mirror::statements::without_own_denies;

/// The item for the mark, after the source has sent `item`.
pub(super) fn for_mark(
    mut item: SharedItem,
    local: &SharedItem,
    previous: &SharedItem,
) -> SharedItem {
    match (&mut item, local, previous) {
        (
            SharedItem::User { identity, role, suspension, .. },
            SharedItem::User {
                identity: here, role: role_here, suspension: suspension_here, ..
            },
            SharedItem::User {
                identity: before,
                role: role_before,
                suspension: suspension_before,
                ..
            },
        ) => {
            if *suspension_here == Some(Suspension::User) && suspension_before.is_none() {
                *suspension = None;
            }
            if rank(*role_here) < rank(*role_before) {
                *role = *role_before;
            }
            leave_out(identity, here, before);
        }
        (
            SharedItem::Identity(identity),
            SharedItem::Identity(here),
            SharedItem::Identity(before),
        ) => {
            leave_out(identity, here, before);
        }
        (SharedItem::Key(key), SharedItem::Key(here), SharedItem::Key(before)) => {
            key.enabled |= before.enabled && !here.enabled;
            if is_tighter(here.expires, before.expires) {
                key.expires = before.expires;
            }
            if here.policy.is_some() && here.policy != before.policy {
                key.policy.clone_from(&before.policy);
            }
        }
        _ => {}
    }
    item
}

fn leave_out(identity: &mut Identity, local: &Identity, previous: &Identity) {
    for (name, text) in &mut identity.inline_policies {
        let here = local.inline_policies.get(name).map(String::as_str);
        let before = previous.inline_policies.get(name).map(String::as_str);
        *text = without_own_denies(Some(text.as_str()), here, before).unwrap_or_default();
    }
    let document = without_own_denies(identity.document(), local.document(), previous.document());
    if let Some((version, text)) =
        identity.versions.get_mut(&identity.default_version).zip(document)
    {
        version.document = text;
    }
    identity.trust_policy = without_own_denies(
        identity.trust_policy.as_deref(),
        local.trust_policy.as_deref(),
        previous.trust_policy.as_deref(),
    );
    identity.policies.retain(|it| !local.policies.contains(it) || previous.policies.contains(it));
    identity.groups.retain(|it| !local.groups.contains(it) || previous.groups.contains(it));
    let limits = &mut identity.limits;
    if is_tighter(local.limits.requests, previous.limits.requests) {
        limits.requests = previous.limits.requests;
    }
    if is_tighter(local.limits.bytes, previous.limits.bytes) {
        limits.bytes = previous.limits.bytes;
    }
    if is_tighter(local.limits.transfers, previous.limits.transfers) {
        limits.transfers = previous.limits.transfers;
    }
}

fn rank(role: Role) -> u8 {
    match role {
        Role::Member => 0,
        Role::Reader => 1,
        Role::Writer => 2,
        Role::Admin => 3,
        Role::Service | Role::Reseller | Role::Operator => 4,
    }
}

/// The lower of two roles.
pub(super) fn min_role(a: Role, b: Role) -> Role {
    if rank(b) < rank(a) { b } else { a }
}

/// The source's role, unless this site has chosen a lower one.
pub(super) fn lower_role(source: Role, local: Role, previous: Role) -> Role {
    if rank(local) < rank(previous).min(rank(source)) { local } else { source }
}

fn is_tighter<T: Ord>(limit: Option<T>, other: Option<T>) -> bool {
    limit.is_some_and(|limit| other.is_none_or(|other| limit < other))
}

fn tighter<T: Ord + Copy>(source: Option<T>, local: Option<T>, previous: Option<T>) -> Option<T> {
    if is_tighter(local, previous) && is_tighter(local, source) { local } else { source }
}

/// Keeps the limits that this site has tightened.
pub(super) fn keep_limits(limits: &mut Limits, local: Limits, previous: Limits) {
    limits.requests = tighter(limits.requests, local.requests, previous.requests);
    limits.bytes = tighter(limits.bytes, local.bytes, previous.bytes);
    limits.transfers = tighter(limits.transfers, local.transfers, previous.transfers);
}
