//! Holds back the new rights of an *item*, an identity or an access key that an account mirror copies to the replica.
//!
//! A replica that lags may still have objects that its source has since deleted or made private, and a new right could
//! expose them. So until the replica has caught up, it applies only the restrictions of a change. The source then sends
//! the item again.
//!
//! To *hold* an item is to reduce it to what both its new and its previous version allow. `narrower_policy` does that
//! for two policies: it keeps the Denies of either, and the Allows that both have. `self.previous` is the source's item
//! when it was last copied, and `self.local` is the item as this site has it now.

use super::copy::ItemCopy;
use model::{
    Identity, IdentityKind, Role, Suspension,
    sites::{
        SharedItem, SharedKey, SharedName,
        restriction::lower_role,
        statements::{DENY_ALL, NO_EFFECT, TRUSTS_NOBODY, narrower_policy},
    },
};
use state::{Failure, read};
use std::collections::BTreeSet;

/// The name of the inline policy that keeps the Denies of the groups and policies which a change attaches or detaches.
const HELD_DENIES: &str = "denies-until-caught-up";

impl ItemCopy<'_> {
    /// Reduces `item` to the rights that its previous version also had, and keeps the restrictions of both. Returns
    /// `None` if the whole item must wait.
    pub(super) fn without_grants(&self, item: &SharedItem) -> Result<Option<SharedItem>, Failure> {
        let mut held = item.clone();
        match (&mut held, self.previous) {
            // A new user, role or OIDC provider would admit somebody new, so it waits as a whole.
            (SharedItem::User { .. }, None) => return Ok(None),
            (SharedItem::Identity(new), None)
                if matches!(new.name.kind, IdentityKind::Role | IdentityKind::Provider) =>
            {
                return Ok(None);
            }
            // A new key of an existing user is not held: it adds no right, and applications need it after a rotation.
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
                // A new id means that the user was deleted and created again. But each site has its own ids, and at a
                // former source `old` has this site's id, which cannot be compared with the source's.
                let local = self.local.and_then(SharedItem::identity);
                let old_has_local_id = local.is_some_and(|local| local.id == old.id);
                let is_other_user = identity.id != old.id && !old_has_local_id;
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
            let held =
                narrower_policy(new.as_deref(), old.inline_policies.get(&name).map(String::as_str));
            if let Some(text) = held {
                identity.inline_policies.insert(name, text);
            }
        }
        if let Some(version) = identity.versions.get_mut(&identity.default_version) {
            let held = narrower_policy(Some(&version.document), old.document());
            version.document = held.unwrap_or_else(|| NO_EFFECT.to_owned());
        }
        if let Some(trust) = &mut identity.trust_policy {
            let held = narrower_policy(Some(trust), old.trust_policy.as_deref());
            *trust = held.unwrap_or_else(|| TRUSTS_NOBODY.to_owned());
        }
        let old_role = old.base_role.unwrap_or(Role::Member);
        identity.base_role = identity.base_role.map(|role| lower_role(role, old_role));
        identity.audiences.retain(|audience| old.audiences.contains(audience));
        self.hold_attachments(identity, old)
    }

    /// Keeps only the groups and policies that both versions of an identity have. The Denies of the others move into
    /// the inline policy [`HELD_DENIES`].
    fn hold_attachments(&self, identity: &mut Identity, old: &Identity) -> Result<(), Failure> {
        let mut denies = identity.inline_policies.remove(HELD_DENIES);
        let kinds = [
            (IdentityKind::Policy, &mut identity.policies, &old.policies),
            (IdentityKind::Group, &mut identity.groups, &old.groups),
        ];
        for (kind, names, old_names) in kinds {
            for name in Vec::from_iter(names.symmetric_difference(old_names).cloned()) {
                // Even a group or policy that allows nothing now is left out: its own Allows may just be held back.
                names.remove(&name);
                let effects = read::effects(self.view, self.account, kind, &name)?;
                denies = narrower_policy(denies.as_deref(), effects.denies().as_deref());
            }
        }
        if let Some(text) = denies {
            identity.inline_policies.insert(HELD_DENIES.to_owned(), text);
        }
        Ok(())
    }
}

fn hold_key(key: &mut SharedKey, old: &SharedKey) {
    key.enabled &= old.enabled && key.user == old.user;
    // The earlier expiry applies. `None` means that a key never expires.
    key.expires = key.expires.into_iter().chain(old.expires).min();
    // A key without a policy has all rights of its user.
    if let Some(old_policy) = &old.policy {
        let new_policy = key.policy.as_deref().unwrap_or(old_policy);
        let held = narrower_policy(Some(new_policy), Some(old_policy));
        key.policy = Some(held.unwrap_or_else(|| DENY_ALL.to_owned()));
    }
}
