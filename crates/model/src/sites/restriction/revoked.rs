//! The grants that a site has taken from an item while it was the source, and has not sent.
//!
//! They need no record: the site's copy of the source's item still has them, and the item in effect does not.

use crate::{
    Identity,
    sites::{
        SharedItem,
        statements::{self, DENY_ALL, NO_EFFECT, TRUSTS_NOBODY},
    },
};
use serde_json::Value;

/// Takes from the source's `item` the grants that the `shared` item had, and that the `local` one lacks.
pub fn withhold_revoked(item: &mut SharedItem, shared: &SharedItem, local: &SharedItem) {
    match item {
        SharedItem::Key(key) => {
            // A key without a policy has all rights of its user, and so has lost none.
            if let (SharedItem::Key(shared), SharedItem::Key(local)) = (shared, local)
                && let Some(policy) = &mut key.policy
                && local.policy.is_some()
            {
                Revoked::between(shared.policy.as_deref(), local.policy.as_deref())
                    .withhold(policy, DENY_ALL);
            }
        }
        SharedItem::User { identity, .. } | SharedItem::Identity(identity) => {
            if let Some((shared, local)) = shared.identity().zip(local.identity()) {
                withhold_from_identity(identity, shared, local);
            }
        }
    }
}

fn withhold_from_identity(identity: &mut Identity, shared: &Identity, local: &Identity) {
    let inline = Revoked::between(
        shared.inline_policies.values().map(String::as_str),
        local.inline_policies.values().map(String::as_str),
    );
    identity.inline_policies.retain(|_, text| {
        inline.withhold(text, "");
        !text.is_empty()
    });
    if let Some(version) = identity.versions.get_mut(&identity.default_version) {
        Revoked::between(shared.document(), local.document())
            .withhold(&mut version.document, NO_EFFECT);
    }
    if let Some(trust) = &mut identity.trust_policy {
        Revoked::between(shared.trust_policy.as_deref(), local.trust_policy.as_deref())
            .withhold(trust, TRUSTS_NOBODY);
    }
    identity.audiences.retain(|it| local.audiences.contains(it) || !shared.audiences.contains(it));
}

/// What a site has taken from some policies.
struct Revoked {
    grants: Vec<Value>,
    /// The statements that are left.
    local: Vec<Value>,
}

impl Revoked {
    fn between<'a, T: IntoIterator<Item = &'a str>>(shared: T, local: T) -> Self {
        let parse = |texts: T| -> Vec<Value> {
            texts.into_iter().flat_map(|text| statements::parse(Some(text))).collect()
        };
        let mut shared = parse(shared);
        let local = parse(local);
        shared.retain(|statement| !local.contains(statement));
        let mut grants = statements::grants(&shared);
        if !grants.is_empty() {
            let left = statements::grants(&local);
            grants.retain(|grant| !left.contains(grant));
        }
        Self { grants, local }
    }

    /// Changes a policy. One that has no statement left becomes `empty`.
    fn withhold(&self, policy: &mut String, empty: &str) {
        if self.grants.is_empty() {
            return;
        }
        let all = statements::parse(Some(policy.as_str()));
        let kept = statements::without_revoked(&all, &self.local, |it| self.grants.contains(it));
        if kept != all {
            *policy = statements::join(&kept).unwrap_or_else(|| empty.to_owned());
        }
    }
}
