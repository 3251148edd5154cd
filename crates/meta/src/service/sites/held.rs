//! Holds back an item's new rights, while the replica may have objects that its source has since closed or deleted.

use super::copy::ItemCopy;
use model::{
    Identity, IdentityKind, Role, Suspension,
    sites::{
        SharedItem, SharedKey, SharedName,
        restriction::lower_role,
        statements::{DENY_ALL, narrower_policy as narrower},
    },
};
use state::{Failure, read};
use std::collections::BTreeSet;

/// The inline policy with the Denies of the attachments that are held back, or were removed.
const HELD_DENIES: &str = "denies-until-caught-up";

/// A policy that neither allows nor denies any request.
const NO_EFFECT: &str = r#"{"Version":"2012-10-17","Statement":[{"Effect":"Deny","Action":"s3:GetObject","Resource":"arn:aws:s3:::-"}]}"#;

const TRUSTS_NOBODY: &str = r#"{"Version":"2012-10-17","Statement":[{"Effect":"Deny","Principal":{"AWS":"*"},"Action":"sts:AssumeRole"}]}"#;

impl ItemCopy<'_> {
    /// The `item`, with every restriction of the last shared one, and no right that the last one lacked. `None` if the
    /// whole item must wait.
    pub(super) fn without_grants(&self, item: &SharedItem) -> Result<Option<SharedItem>, Failure> {
        let mut held = item.clone();
        match (&mut held, self.previous) {
            (SharedItem::User { .. }, None) => return Ok(None),
            (SharedItem::Identity(new), None)
                if matches!(new.name.kind, IdentityKind::Role | IdentityKind::Provider) =>
            {
                return Ok(None);
            }
            // A further key gives its user no right, and applications need it after a rotation.
            (SharedItem::Key(key), None) => {
                let owner = SharedName::Identity(IdentityKind::User, key.user.clone());
                if read::shared_item(self.view, self.account, &owner)?.is_none() {
                    return Ok(None);
                }
            }
            (SharedItem::Key(key), Some(SharedItem::Key(old))) => hold_key(key, old),
            (
                SharedItem::User { identity, role, suspension, .. },
                Some(SharedItem::User {
                    identity: old,
                    role: old_role,
                    suspension: old_suspension,
                    ..
                }),
            ) => {
                *role = lower_role(*role, *old_role);
                // Each site has its own ids, and a former source has its own in the mark.
                let is_own_mark =
                    self.local.and_then(SharedItem::identity).is_some_and(|it| it.id == old.id);
                let is_other_user = identity.id != old.id && !is_own_mark;
                if *old_suspension == Some(Suspension::User) || is_other_user {
                    *suspension = Some(Suspension::User);
                }
                self.hold_identity(identity, old)?;
            }
            (SharedItem::Identity(identity), Some(SharedItem::Identity(old))) => {
                self.hold_identity(identity, old)?;
            }
            // A new group or policy admits nobody.
            _ => {}
        }
        Ok(Some(held))
    }

    fn hold_identity(&self, identity: &mut Identity, old: &Identity) -> Result<(), Failure> {
        let inline = identity.inline_policies.keys().chain(old.inline_policies.keys());
        for name in BTreeSet::from_iter(inline.cloned()) {
            let new = identity.inline_policies.remove(&name);
            let held = narrower(new.as_deref(), old.inline_policies.get(&name).map(String::as_str));
            identity.inline_policies.extend(held.map(|text| (name, text)));
        }
        if let Some(version) = identity.versions.get_mut(&identity.default_version) {
            let held = narrower(Some(&version.document), old.document());
            version.document = held.unwrap_or_else(|| NO_EFFECT.to_owned());
        }
        if let Some(trust) = &mut identity.trust_policy {
            let held = narrower(Some(trust), old.trust_policy.as_deref());
            *trust = held.unwrap_or_else(|| TRUSTS_NOBODY.to_owned());
        }
        let old_role = old.base_role.unwrap_or(Role::Member);
        identity.base_role = identity.base_role.map(|role| lower_role(role, old_role));
        identity.audiences.retain(|audience| old.audiences.contains(audience));
        self.hold_attachments(identity, old)
    }

    fn hold_attachments(&self, identity: &mut Identity, old: &Identity) -> Result<(), Failure> {
        let mut denies = identity.inline_policies.remove(HELD_DENIES);
        let kinds = [
            (IdentityKind::Policy, &mut identity.policies, &old.policies),
            (IdentityKind::Group, &mut identity.groups, &old.groups),
        ];
        for (kind, names, old_names) in kinds {
            for name in Vec::from_iter(names.symmetric_difference(old_names).cloned()) {
                // Also one without an Allow waits, because its Allows may be waiting themselves.
                names.remove(&name);
                let effects = read::effects(self.view, self.account, kind, &name)?;
                denies = narrower(denies.as_deref(), effects.denies().as_deref());
            }
        }
        identity.inline_policies.extend(denies.map(|text| (HELD_DENIES.to_owned(), text)));
        Ok(())
    }
}

fn hold_key(key: &mut SharedKey, old: &SharedKey) {
    key.enabled &= old.enabled && key.user == old.user;
    key.expires = key.expires.into_iter().chain(old.expires).min();
    // A key without a policy has all rights of its user.
    if let Some(old_policy) = &old.policy {
        let new_policy = key.policy.as_deref().unwrap_or(old_policy);
        let held = narrower(Some(new_policy), Some(old_policy));
        key.policy = Some(held.unwrap_or_else(|| DENY_ALL.to_owned()));
    }
}
