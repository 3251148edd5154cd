//! Creates, changes and deletes identities, within what an operator has set.

use crate::access::{IamAccess, denied, store_error};
use boxed::boxed;
use client::admin::Role;
use gateway::s3::error::{Result, S3Error};
use model::{Action, Identity, IdentityKind, IdentityName, action::IdentityVerb};
use s3::{
    Code,
    iam::{Change, Edit, Reference, no_such, render},
};

/// How often a change is tried. Each lost race means that another change succeeded, and Terraform sends ten at once.
const ATTEMPTS: usize = 32;

impl IamAccess<'_> {
    /// Authorizes and makes a change, and returns the changed identity.
    #[boxed]
    pub async fn change(
        &self,
        action: Action,
        target: &Reference,
        change: &Change,
    ) -> Result<Identity> {
        if Box::pin(self.has_limits()).await? {
            return Err(limited());
        }
        for _ in 0..ATTEMPTS {
            match Box::pin(self.try_change(action, target, change)).await {
                Err(error) if error.0.code == Code::ConcurrentModification => {}
                result => return result,
            }
        }
        Err(Code::ConcurrentModification
            .because("Other calls keep changing this identity. Try again.")
            .into())
    }

    async fn try_change(
        &self,
        action: Action,
        target: &Reference,
        change: &Change,
    ) -> Result<Identity> {
        match change {
            Change::Create(edits) => {
                let identity = Identity::new(self.name(target.kind, &target.name));
                self.create(action, identity, edits).await
            }
            Change::Update(edits) => {
                let before = self.changeable(action, target).await?;
                let mut after = before.clone();
                self.edit(action, &mut after, edits)?;
                self.authorize_effects(&before, &after)?;
                self.put(&before, after).await
            }
            Change::Attach(policy) => {
                let before = self.changeable(action, target).await?;
                let name = self.existing(policy).await?.name.name;
                let mut after = before.clone();
                after.policies.insert(name);
                self.put(&before, after).await
            }
            Change::Detach(policy) => {
                let before = self.changeable(action, target).await?;
                let name = self.existing(policy).await?.name.name;
                let mut after = before.clone();
                after.policies.take(&name).ok_or_else(|| no_such("attached policy", &name))?;
                self.put(&before, after).await
            }
            Change::Delete => {
                let identity = self.changeable(action, target).await?;
                self.delete(&identity).await?;
                Ok(identity)
            }
            Change::AddUser(user) => {
                let group = self.changeable(action, target).await?;
                self.set_member(group.name.name, user, true).await
            }
            Change::RemoveUser(user) => {
                let group = self.changeable(action, target).await?;
                self.set_member(group.name.name, user, false).await
            }
        }
    }

    /// Reads the target and authorizes the action on it. Rejects a built-in policy.
    async fn changeable(&self, action: Action, target: &Reference) -> Result<Identity> {
        let identity = self.target(action, target).await?;
        if render::is_built_in(&identity) {
            return Err(denied("a built-in policy cannot be changed"));
        }
        Ok(identity)
    }

    /// Authorizes the effects of edits that need more than the call's own action.
    fn authorize_effects(&self, before: &Identity, after: &Identity) -> Result<()> {
        if before.versions.keys().any(|number| !after.versions.contains_key(number)) {
            self.authorize(Action::IamDeletePolicyVersion, Some(before))?;
        }
        // The trust policy decides who gets the base role.
        let is_trust_kept = after.trust_policy == before.trust_policy
            && after.max_session_seconds == before.max_session_seconds;
        if has_base_role(before.base_role) && !is_trust_kept && !self.is_operator() {
            return Err(denied(
                "this role has a base role, so only an operator can change who assumes it, and for how long",
            ));
        }
        Ok(())
    }

    /// Changes a group's members. Their own records list their groups.
    async fn set_member(
        &self,
        group: String,
        user: &Reference,
        is_member: bool,
    ) -> Result<Identity> {
        let before = self.existing(user).await?;
        let mut after = before.clone();
        if is_member {
            after.groups.insert(group);
        } else if !after.groups.remove(&group) {
            return Err(no_such("member", &user.name).into());
        }
        self.put(&before, after).await
    }

    /// Applies edits. The caller needs the action on the resulting path too.
    fn edit(&self, action: Action, identity: &mut Identity, edits: &[Edit]) -> Result<()> {
        let now = self.gateway.env.now_micros();
        let (paths, others): (Vec<_>, Vec<_>) =
            edits.iter().cloned().partition(|edit| matches!(edit, Edit::Path(_)));
        paths.into_iter().try_for_each(|edit| edit.apply(identity, now))?;
        self.authorize(action, Some(identity))?;
        Ok(others.into_iter().try_for_each(|edit| edit.apply(identity, now))?)
    }

    async fn create(
        &self,
        action: Action,
        mut identity: Identity,
        edits: &[Edit],
    ) -> Result<Identity> {
        self.edit(action, &mut identity, edits)?;
        if !identity.tags.is_empty() {
            self.authorize(IdentityVerb::Tag.on(identity.name.kind), Some(&identity))?;
        }
        self.written(match identity.name.kind {
            IdentityKind::User => self.client.iam().create_user(&identity).await,
            _ => self.client.iam().put(&identity).await,
        })
    }

    async fn delete(&self, identity: &Identity) -> Result<()> {
        let (base_role, has_keys) = match identity.name.user_name() {
            Some(user) => {
                let role = self.client.users().show(&user).await.map_err(store_error)?.role;
                let keys =
                    self.client.access_keys().list(Some(&user)).await.map_err(store_error)?;
                (Some(role), !keys.is_empty())
            }
            None => (identity.base_role, false),
        };
        self.check_deletable(identity, base_role)?;
        let prior_steps = [
            (has_keys, "delete its access keys"),
            (identity.login_profile.is_some(), "delete its login profile"),
            (!identity.policies.is_empty(), "detach its policies"),
            (!identity.inline_policies.is_empty(), "delete its inline policies"),
        ];
        if let Some((_, step)) = prior_steps.iter().find(|(is_needed, _)| *is_needed) {
            let IdentityName { kind, name, .. } = &identity.name;
            return Err(Code::DeleteConflict
                .because(format!("The {kind} {name} cannot be deleted: first {step}."))
                .into());
        }
        self.written(self.client.iam().delete(&identity.name, Some(identity.revision)).await)
    }

    pub(super) fn check_deletable(
        &self,
        identity: &Identity,
        base_role: Option<Role>,
    ) -> Result<()> {
        // Otherwise the caller could create the same name again, without those settings.
        if (has_base_role(base_role) || !identity.limits.is_empty()) && !self.is_operator() {
            return Err(denied(
                "only an operator can delete a user or role that has a base role or limits",
            ));
        }
        Ok(())
    }

    /// Stores a change, unless the record has changed since `before` was read.
    async fn put(&self, before: &Identity, after: Identity) -> Result<Identity> {
        if after == *before { Ok(after) } else { self.written(self.client.iam().put(&after).await) }
    }

    /// Puts a write into effect at this gateway. A failed write may have been applied too.
    pub(super) fn written<T>(&self, result: Result<T, client::Error>) -> Result<T> {
        self.gateway.invalidate_identities(Some(self.account));
        result.map_err(store_error)
    }

    /// Whether an operator has set limits for the caller: for its user or role, its key, or the user of that key.
    /// If one of them no longer exists, the caller counts as limited.
    pub(super) async fn has_limits(&self) -> Result<bool> {
        let caller = self.context.caller;
        let Some(user) = caller.user() else { return Ok(false) };
        if self.is_operator() {
            return Ok(false);
        }
        let (own_name, key_id) = match caller.session() {
            Some(session) => (session.principal.clone(), session.parent_key.as_ref()),
            None => (IdentityName::of_user(user), caller.key()),
        };
        let mut names = vec![own_name];
        if let Some(id) = key_id {
            let Some(key) = self.gateway.access_key(id).await? else { return Ok(true) };
            names.push(IdentityName::of_user(&key.details.user));
        }
        for name in names {
            let Some(principal) = self.gateway.principal(&name).await? else { return Ok(true) };
            let key_limits = key_id.and_then(|id| principal.identity.key_limits.get(id));
            let is_key_limited = key_limits.is_some_and(|limits| !limits.is_empty());
            if is_key_limited || !principal.identity.limits.is_empty() {
                return Ok(true);
            }
        }
        Ok(false)
    }
}

fn has_base_role(role: Option<Role>) -> bool {
    role.is_some_and(|role| role != Role::Member)
}

/// The denial for a caller with limits, who could otherwise obtain credentials without limits.
pub(super) fn limited() -> S3Error {
    denied("an operator has set limits for these credentials, so they cannot change IAM")
}
