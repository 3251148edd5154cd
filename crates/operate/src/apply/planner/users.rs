//! Plans users and their access keys.

use super::{Planner, changed};
use crate::apply::{
    declarations::{DeclaredKey, DeclaredUser},
    step::{KeyChange, Operation, Step, UserChange},
};
use anyhow::{Context, Result, ensure};
use model::{IdentityName, Role, UserKey, UserName};
use std::collections::BTreeMap;

impl<'a> Planner<'a, '_> {
    /// Plans a user and its rights. A higher base role or a first password comes after the policies that restrict it.
    pub(super) fn user(&mut self, user: &'a DeclaredUser) -> Result<()> {
        let (name, password) = (IdentityName::of_user(&user.name), user.password.as_ref());
        let Some(rights) = self.declarations.identities.iter().find(|rights| rights.name == name)
        else {
            return self.user_record(user, password);
        };
        match (self.state.users.get(&user.name), user.role) {
            (Some(current), Some(role)) if role.reach() > current.reach() => {
                self.identity(rights)?;
                self.user_record(user, password)
            }
            (current, _) => {
                self.user_record(user, current.and(password))?;
                self.identity(rights)?;
                if current.is_none() && password.is_some() {
                    let update = Operation::User(&user.name, UserChange::Update(None, password));
                    self.steps.push(Step::new(&user.origin, update, "new password".to_owned()));
                }
                Ok(())
            }
        }
    }

    fn user_record(&mut self, user: &'a DeclaredUser, password: Option<&'a UserKey>) -> Result<()> {
        let name = &user.name;
        let current = self.state.users.get(name).copied();
        if current == Some(Role::Operator) {
            let remains = self.resulting_users().into_values().any(|role| role == Role::Operator);
            ensure!(remains, "{name} is the last operator: declare another one");
        }
        let (change, detail) = match (current, user.is_absent) {
            (None, true) => return Ok(()),
            (Some(_), true) => (UserChange::Delete, "with all its keys".to_owned()),
            (None, false) => {
                let role = user
                    .role
                    .with_context(|| format!("the new user {name} needs a `base_role`"))?;
                (UserChange::Create(role, password), format!("role {role}"))
            }
            (Some(current), false) => {
                let role = changed(user.role, current);
                let password = password.filter(|_| !self.state.matching_passwords.contains(name));
                let detail = match (role, password) {
                    (None, None) => return Ok(()),
                    (None, Some(_)) => "new password".to_owned(),
                    (Some(role), None) => format!("role {role}"),
                    (Some(role), Some(_)) => format!("role {role}, new password"),
                };
                (UserChange::Update(role, password), detail)
            }
        };
        self.steps.push(Step::new(&user.origin, Operation::User(name, change), detail));
        Ok(())
    }

    /// The users that exist once the plan is executed, with their roles.
    pub(super) fn resulting_users(&self) -> BTreeMap<UserName, Role> {
        let mut users = self.state.users.clone();
        for user in &self.declarations.users {
            if user.is_absent {
                users.remove(&user.name);
            } else if let Some(role) = user.role {
                users.insert(user.name.clone(), role);
            }
        }
        users
    }

    pub(super) fn key(&mut self, user: &'a UserName, key: &'a DeclaredKey) -> Result<()> {
        let id = &key.id;
        let mut current = self.state.keys.get(id);
        if let Some(other) = current.take_if(|current| current.user != *user) {
            let holder = &other.user;
            ensure!(
                self.state.keys_created_by_users.contains(id),
                "the access key {id} belongs to the user {holder}, not to {user}"
            );
            // Any user can choose an ID, and must not keep a declaration from being applied.
            if !key.is_absent {
                let delete = Operation::Key(user, id.clone(), KeyChange::Delete);
                let detail = format!("which {holder} created with the declared ID");
                self.steps.push(Step::new(&key.origin, delete, detail));
            }
        }
        if key.replaces_older {
            let created = current.map_or(u64::MAX, |current| current.created);
            for old in
                self.state.keys.values().filter(|old| old.user == *user && old.created < created)
            {
                let delete = Operation::Key(user, old.id.clone(), KeyChange::Delete);
                self.steps.push(Step::new(&key.origin, delete, format!("replaced by {id}")));
            }
        }
        let mut add = |change, detail: &str| {
            self.steps.push(Step::new(
                &key.origin,
                Operation::Key(user, id.clone(), change),
                detail.to_owned(),
            ));
        };
        match (current, key.is_absent) {
            (None, true) => {}
            (Some(_), true) => add(KeyChange::Delete, ""),
            (None, false) => {
                let secret = key
                    .secret
                    .as_ref()
                    .with_context(|| format!("the new access key {id} needs a `secret`"))?;
                let policy = key.policy.clone().flatten();
                let restriction = if policy.is_some() { ", with a policy" } else { "" };
                add(KeyChange::Create(secret, policy), &format!("for {user}{restriction}"));
            }
            (Some(current), false) => {
                // The secret comes first, so that a leaked one never gains rights.
                if let Some(secret) = &key.secret
                    && !self.state.matching_secrets.contains(id)
                {
                    let stays_disabled = !key.enabled.unwrap_or(current.enabled);
                    let detail =
                        if stays_disabled { "new secret, but disabled" } else { "new secret" };
                    add(KeyChange::Secret(secret), detail);
                }
                if let Some(policy) = changed(key.policy.as_ref(), &current.policy) {
                    let detail = if policy.is_some() { "new policy" } else { "no policy" };
                    add(KeyChange::Policy(policy.clone()), detail);
                }
            }
        }
        if let Some(enabled) = changed(key.enabled, current.is_none_or(|current| current.enabled)) {
            add(KeyChange::Enabled(enabled), if enabled { "enabled" } else { "disabled" });
        }
        Ok(())
    }
}
