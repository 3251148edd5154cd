//! Creates, changes and deletes identities, within what an operator has set.

use crate::{
    iam::access::{IamAccess, denied, store_error},
    s3::error::{Result, S3Error},
};
use client::Role;
use model::{Identity, IdentityKind, IdentityName};
use s3::{
    Code,
    iam::{Change, Edit, Reference, no_such, render},
};

/// How often a change is tried. Each lost race means that another change succeeded, and Terraform sends ten at once.
const ATTEMPTS: usize = 32;

impl IamAccess<'_> {
    /// Authorizes and makes a change, and returns the changed identity.
    pub async fn change(
        &self,
        action: &str,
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
        action: &str,
        target: &Reference,
        change: &Change,
    ) -> Result<Identity> {
        let before = match change {
            Change::Create(_) => Identity::new(self.name(target.kind, &target.name)),
            _ => self.target(action, target).await?,
        };
        let mut after = before.clone();
        match change {
            Change::Create(edits) => return self.create(action, after, edits).await,
            _ if render::is_built_in(&before) => {
                return Err(denied("a built-in policy cannot be changed"));
            }
            Change::Update(edits) => self.edit(action, &mut after, edits)?,
            Change::Attach(policy) => {
                after.policies.insert(self.existing(policy).await?.name.name);
            }
            Change::Detach(policy) => {
                let name = self.existing(policy).await?.name.name;
                after.policies.take(&name).ok_or_else(|| no_such("attached policy", &name))?;
            }
            Change::Delete => self.delete(&before).await?,
            Change::AddUser(user) => return self.set_member(before.name.name, user, true).await,
            Change::RemoveUser(user) => {
                return self.set_member(before.name.name, user, false).await;
            }
        }
        if before.versions.keys().any(|number| !after.versions.contains_key(number)) {
            self.authorize("DeletePolicyVersion", Some(&before))?;
        }
        // The trust policy decides who gets the base role.
        let is_trust_kept = after.trust_policy == before.trust_policy
            && after.max_session_seconds == before.max_session_seconds;
        if has_base_role(before.base_role) && !is_trust_kept && !self.is_operator() {
            return Err(denied(
                "this role has a base role, so only an operator can change who assumes it, and for how long",
            ));
        }
        self.put(&before, after).await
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
    fn edit(&self, action: &str, identity: &mut Identity, edits: &[Edit]) -> Result<()> {
        let now = self.gateway.env.now_micros();
        let (paths, others): (Vec<_>, Vec<_>) =
            edits.iter().cloned().partition(|edit| matches!(edit, Edit::Path(_)));
        paths.into_iter().try_for_each(|edit| edit.apply(identity, now))?;
        self.authorize(action, Some(identity))?;
        Ok(others.into_iter().try_for_each(|edit| edit.apply(identity, now))?)
    }

    async fn create(
        &self,
        action: &str,
        mut identity: Identity,
        edits: &[Edit],
    ) -> Result<Identity> {
        self.edit(action, &mut identity, edits)?;
        if !identity.tags.is_empty() {
            self.authorize(&format!("Tag{}", render::noun(identity.name.kind)), Some(&identity))?;
        }
        self.written(match identity.name.kind {
            IdentityKind::User => self.client.iam().create_user(&identity).await,
            _ => self.client.iam().put(&identity).await,
        })
    }

    async fn delete(&self, identity: &Identity) -> Result<()> {
        let (mut base_role, mut has_keys) = (identity.base_role, false);
        if let Some(user) = identity.name.user_name() {
            base_role = Some(self.client.users().show(&user).await.map_err(store_error)?.role);
            has_keys =
                !self.client.access_keys().list(Some(&user)).await.map_err(store_error)?.is_empty();
        }
        // Otherwise the caller could create the same name again, without those settings.
        if (has_base_role(base_role) || !identity.limits.is_empty()) && !self.is_operator() {
            return Err(denied(
                "only an operator can delete a user or role that has a base role or limits",
            ));
        }
        let remains = [
            (has_keys, "delete its access keys"),
            (identity.login_profile.is_some(), "delete its login profile"),
            (!identity.policies.is_empty(), "detach its policies"),
            (!identity.inline_policies.is_empty(), "delete its inline policies"),
        ];
        if let Some((_, step)) = remains.iter().find(|(remains, _)| *remains) {
            let IdentityName { kind, name, .. } = &identity.name;
            return Err(Code::DeleteConflict
                .because(format!("The {kind} {name} cannot be deleted: first {step}."))
                .into());
        }
        self.written(self.client.iam().delete(&identity.name, Some(identity.revision)).await)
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
    pub(super) async fn has_limits(&self) -> Result<bool> {
        let caller = self.context.caller;
        let Some(user) = caller.user().filter(|_| !self.is_operator()) else { return Ok(false) };
        let mut names = vec![
            caller
                .session()
                .map_or_else(|| IdentityName::of_user(user), |session| session.principal.clone()),
        ];
        let key = caller.session().map_or(caller.key(), |session| session.parent_key.as_ref());
        if let Some(key) = key {
            let Some(key) = self.gateway.access_key(key).await? else { return Ok(true) };
            names.push(IdentityName::of_user(&key.details.key.user));
        }
        for name in names {
            let Some(principal) = self.gateway.principal(&name).await? else { return Ok(true) };
            let of_key = key.and_then(|key| principal.identity.key_limits.get(key));
            if !principal.identity.limits.is_empty()
                || of_key.is_some_and(|limits| !limits.is_empty())
            {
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
