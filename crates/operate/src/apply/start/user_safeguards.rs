//! The safeguards of users, access keys, groups, IAM roles and named policies.

use super::{
    history::Author,
    safeguards::{Guard, PolicyOutcome, is_higher},
};
use crate::apply::{
    declarations::{Declarations, DeclaredIdentity, DeclaredKey, DeclaredUser},
    statements::Statements,
};
use model::{Identity, IdentityKind, IdentityName, Limits, Role, UserName};
use std::{collections::BTreeSet, str::FromStr};

impl Guard<'_> {
    pub(super) fn users_and_identities(&mut self, declarations: &mut Declarations) {
        let mut deleted = BTreeSet::new();
        declarations.users.retain_mut(|user| {
            self.history.begin(&format!("user {}", user.name));
            let stays = user.is_absent || self.user(user);
            if !stays {
                deleted.insert(IdentityName::of_user(&user.name));
            }
            stays
        });
        declarations.identities.retain_mut(|declared| {
            if declared.name.kind == IdentityKind::Role {
                self.history.begin(&format!("{} {}", IdentityKind::Role, declared.name));
            }
            declared.is_absent || !deleted.contains(&declared.name) && self.identity(declared)
        });
    }

    /// The secret to declare instead of one that differs from the stored secret, or `None` to keep that.
    ///
    /// Without a history, either may be the revoked one. A secret that nobody knows ends both.
    fn replacement<T: FromStr>(&self) -> Option<T> {
        let unknown =
            self.history.assumes_applied().then(|| hex::encode(rand::random::<[u8; 32]>()));
        unknown?.parse().ok()
    }

    fn report_changed(&mut self, origin: &str, secret: String) {
        if self.history.assumes_applied() {
            self.report(
                origin,
                format!("{secret} differed from the stored one, so both have ended"),
            );
        } else {
            self.report(origin, format!("{secret} was changed"));
        }
    }

    /// Returns false if an admin has deleted the user. A new secret creates the user again.
    fn user(&mut self, user: &mut DeclaredUser) -> bool {
        let name = format!("user {}", user.name);
        let current = self.state.users.get(&user.name).copied();
        if let Some(password) = &user.password {
            let is_valid = self.state.matching_passwords.contains(&user.name);
            if self.history.is_revoked(&name, "password", password.reveal(), is_valid) {
                user.password = None;
                if current.is_some() {
                    user.password = self.replacement();
                    self.report_changed(&user.origin, format!("the password of {name}"));
                }
            }
        }
        user.keys.retain_mut(|key| key.is_absent || self.key(&user.name, key));
        let has_new_secret =
            user.password.is_some() || user.keys.iter().any(|key| key.secret.is_some());
        if self.history.is_gone(&name, "exists", current.is_some()) && !has_new_secret {
            self.report(&user.origin, format!("{name} was deleted"));
            return false;
        }
        self.base_role(&user.origin, &name, &mut user.role, current);
        true
    }

    /// Returns false if an admin has deleted the key. A new secret creates the key again.
    fn key(&mut self, user: &UserName, key: &mut DeclaredKey) -> bool {
        let name = format!("access key {}", key.id);
        let owner = format!("user {user}");
        // Another user's key with this ID is replaced, and its settings say nothing about the declared key.
        let current = self.state.keys.get(&key.id).filter(|current| current.user == *user);
        let is_valid = self.state.matching_secrets.contains(&key.id);
        let secret = key.secret.as_ref();
        if secret
            .is_some_and(|secret| self.history.is_revoked(&owner, &name, secret.reveal(), is_valid))
        {
            // Without a history, the variables may have changed since the former key was declared, which must end.
            let former = self.history.console_key.as_deref();
            let has_former = self.state.keys.keys().any(|id| Some(id.as_str()) == former);
            let ends_older_keys =
                self.history.assumes_applied() && has_former && key.replaces_older;
            if current.is_none() && !ends_older_keys {
                self.report(&key.origin, format!("{name} was deleted"));
                return false;
            }
            key.secret = self.replacement();
            self.report_changed(&key.origin, format!("the secret of {name}"));
        }
        let Some(current) = current else { return true };
        if let Some(enabled) = key.enabled {
            let setting = format!("the status of {name}");
            let author = self.history.author(&setting, enabled, current.enabled);
            if author != Author::Declarations && enabled {
                key.enabled = None;
                self.report(&key.origin, format!("{name} was disabled"));
            }
        }
        self.key_policy(key, current.policy.as_deref());
        true
    }

    /// Unlike other policies, that of a key grants nothing: a key without one has all rights of its user.
    fn key_policy(&mut self, key: &mut DeclaredKey, current: Option<&str>) {
        let Some(declared) = key.policy.clone() else { return };
        let setting = format!("the policy of access key {}", key.id);
        let author = self.history.author(&setting, declared.as_deref(), current);
        if author == Author::Declarations || current.is_none() {
            return;
        }
        let both = Statements::parse(declared.as_deref()).zip(Statements::parse(current));
        let allows_more = both.is_none_or(|(declared, current)| declared.adds_allow_to(&current));
        if declared.is_none() || allows_more {
            key.policy = None;
            self.report(&key.origin, format!("{setting} was changed"));
            return;
        }
        match self.policy(&key.origin, &setting, declared.as_deref(), current) {
            PolicyOutcome::AsDeclared => {}
            PolicyOutcome::Unchanged => key.policy = None,
            PolicyOutcome::Merged(text) => key.policy = Some(Some(text)),
        }
    }

    fn base_role(
        &mut self,
        origin: &str,
        name: &str,
        field: &mut Option<Role>,
        current: Option<Role>,
    ) {
        let Some((declared, current)) = field.zip(current) else { return };
        let setting = format!("the base role of {name}");
        let author = self.history.author(&setting, declared.as_str(), current.as_str());
        if author == Author::Admin && declared.reach() > current.reach() {
            *field = None;
            self.report(origin, format!("{setting} was lowered to {current}"));
        }
    }

    /// Returns false if an admin has deleted the IAM role. A group or a policy grants nothing by itself.
    fn identity(&mut self, declared: &mut DeclaredIdentity) -> bool {
        let DeclaredIdentity { origin, name: id, fields, .. } = declared;
        let name = format!("{} {id}", id.kind);
        let stored = self.state.identities.get(id);
        if id.kind == IdentityKind::Role && self.history.is_gone(&name, "exists", stored.is_some())
        {
            self.report(origin, format!("{name} was deleted"));
            return false;
        }
        // A user without groups, policies and limits may have no record.
        let empty = Identity::new(id.clone());
        let user_exists = self.state.users.keys().any(|user| IdentityName::of_user(user) == *id);
        let Some(current) = stored.or(user_exists.then_some(&empty)) else { return true };

        self.document(origin, &name, &mut fields.document, current.document());
        let setting = format!("the trust policy of {name}");
        self.document(origin, &setting, &mut fields.trust_policy, current.trust_policy.as_deref());
        if let Some(groups) = &mut fields.groups {
            self.list(origin, current, IdentityKind::Group, groups);
        }
        if let Some(policies) = &mut fields.policies {
            self.list(origin, current, IdentityKind::Policy, policies);
        }
        let base_role = current.base_role.unwrap_or(Role::Member);
        self.base_role(origin, &name, &mut fields.base_role, Some(base_role));
        let mut session = fields.max_session_seconds.map(|seconds| Some(seconds.into()));
        let setting = format!("`max_session_seconds` of {name}");
        self.limit(origin, &setting, &mut session, current.max_session_seconds.map(u64::from));
        if session.is_none() {
            fields.max_session_seconds = None;
        }
        if fields.limits.is_some_and(|new| self.were_lowered(origin, &name, new, current.limits)) {
            fields.limits = None;
        }
        fields.key_limits.retain(|key, new| {
            let old = current.key_limits.get(key).copied().unwrap_or_default();
            // The limits of a deleted key went with it.
            !self.state.keys.contains_key(key)
                || !self.were_lowered(origin, &format!("access key {key}"), *new, old)
        });
        self.provider(declared);
        true
    }

    /// Does not register a provider or an audience again that an admin has removed.
    fn provider(&mut self, role: &mut DeclaredIdentity) {
        let Some(trust) = &role.web_trust else { return };
        let name = trust.provider_name(role.name.account.as_ref());
        let stored = self.state.identities.get(&name);
        let is_registered = stored.is_some_and(|known| known.audiences.contains(&trust.audience));
        let entry = format!("the audience {} of provider {name}", trust.audience);
        let owner = format!("{} {}", role.name.kind, role.name);
        if self.history.is_gone(&owner, &entry, is_registered) {
            role.web_trust = None;
            self.report(&role.origin, format!("{entry} was removed"));
        }
    }

    fn document(
        &mut self,
        origin: &str,
        setting: &str,
        field: &mut Option<String>,
        current: Option<&str>,
    ) {
        let Some(declared) = field.as_deref() else { return };
        match self.policy(origin, setting, Some(declared), current) {
            PolicyOutcome::AsDeclared => {}
            PolicyOutcome::Unchanged => *field = None,
            PolicyOutcome::Merged(text) => *field = Some(text),
        }
    }

    /// Keeps the groups or policies with a Deny, and restores none that an admin has taken away.
    fn list(
        &mut self,
        origin: &str,
        holder: &Identity,
        kind: IdentityKind,
        declared: &mut BTreeSet<String>,
    ) {
        let current = if kind == IdentityKind::Group { &holder.groups } else { &holder.policies };
        let name = format!("{} {}", holder.name.kind, holder.name);
        let denies = |item: &str| self.state.has_deny(&holder.name.sibling(kind, item));
        let denying: BTreeSet<_> =
            declared.union(current).filter(|item| denies(item)).cloned().collect();
        // Each item has its own history, so that one edit of the list does not hide what an admin did to another item.
        let setting = format!("the {kind} list of {name}");
        self.history.begin(&setting);
        let mut resulting = BTreeSet::new();
        for item in declared.union(current) {
            if !declared.contains(item) {
                if self.history.was_in_effect(&setting, item) {
                    self.history.note_in_effect(&setting, item);
                } else if denying.contains(item) {
                    self.report(origin, format!("{name} has the {kind} {item}, which has a Deny"));
                    resulting.insert(item.clone());
                }
            } else if self.history.is_gone(&setting, item, current.contains(item))
                && !denying.contains(item)
            {
                self.report(origin, format!("the {kind} {item} was taken from {name}"));
            } else {
                resulting.insert(item.clone());
            }
        }
        *declared = resulting;
    }

    fn were_lowered(
        &mut self,
        origin: &str,
        name: &str,
        declared: Limits,
        current: Limits,
    ) -> bool {
        let setting = format!("the limits of {name}");
        let author = self.history.author(&setting, declared, current);
        let raises = is_higher(declared.requests, current.requests)
            || is_higher(declared.bytes, current.bytes)
            || is_higher(declared.transfers, current.transfers);
        let were_lowered = author == Author::Admin && raises;
        if were_lowered {
            self.report(origin, format!("{setting} were lowered"));
        }
        were_lowered
    }
}
