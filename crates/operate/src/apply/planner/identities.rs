//! Plans named policies, groups, IAM roles and the rights of users.

use super::Planner;
use crate::{
    apply::{
        declarations::DeclaredIdentity,
        step::{Operation, Step, StepAction},
    },
    identity::limits_text,
};
use anyhow::{Result, bail, ensure};
use model::{AccountName, Identity, IdentityKind, IdentityName, iam::built_in_policy};
use s3::access::{Policy, Principal, WebTrust, arn};
use std::collections::BTreeSet;

impl<'a> Planner<'a, '_> {
    pub(super) fn identity(&mut self, declared: &'a DeclaredIdentity) -> Result<()> {
        let (name, kind) = (&declared.name, declared.name.kind);
        let current = self.state.identities.get(name);
        let (action, detail) = match self.resulting_identities.get(name) {
            Some(resulting) => {
                self.check_identity(resulting)?;
                let empty = Identity::new(name.clone());
                let detail =
                    describe(current.unwrap_or(&empty), resulting, declared.web_trust.as_ref());
                match current.is_none() && kind != IdentityKind::User {
                    true => (Some(StepAction::Create), detail),
                    false => ((!detail.is_empty()).then_some(StepAction::Update), detail),
                }
            }
            None => {
                let mut holders = self.resulting_identities.values();
                if let Some(holder) =
                    holders.find(|holder| references(holder).any(|used| used == *name))
                {
                    bail!("{} {} still has the {kind} {name}", holder.name.kind, holder.name);
                }
                (current.map(|_| StepAction::Delete), String::new())
            }
        };
        if let Some(action) = action {
            self.steps.push(Step::new(
                &declared.origin,
                Operation::Identity(declared, action),
                detail,
            ));
        }
        declared.web_trust.iter().try_for_each(|trust| self.provider(declared, trust))
    }

    fn provider(&mut self, role: &'a DeclaredIdentity, trust: &'a WebTrust) -> Result<()> {
        let account = role.name.account.as_ref();
        let stored = self.resulting_identities.get(&trust.provider_name(account));
        let action = if stored.is_some() { StepAction::Update } else { StepAction::Create };
        if let Some(provider) = trust.provider(account, stored) {
            self.check_identity(&provider)?;
            self.resulting_identities.insert(provider.name.clone(), provider);
            let detail = format!("audiences + {}", trust.audience);
            self.steps.push(Step::new(
                &role.origin,
                Operation::Provider(account, trust, action),
                detail,
            ));
        }
        Ok(())
    }

    fn check_identity(&self, identity: &Identity) -> Result<()> {
        let (name, kind) = (&identity.name, identity.name.kind);
        if !self.state.identities.contains_key(name) && kind != IdentityKind::User {
            match kind {
                IdentityKind::Policy if identity.document().is_none() => {
                    bail!("the new policy {name} needs a `file`")
                }
                IdentityKind::Role if identity.trust_policy.is_none() => {
                    bail!("the new role {name} needs `trust` or `trust_file`")
                }
                _ => {}
            }
            let mut others = self.state.identities.keys().chain(self.resulting_identities.keys());
            if let Some(other) = others.find(|other| {
                other.name.eq_ignore_ascii_case(&name.name)
                    && *other != name
                    && (&other.account, other.kind) == (&name.account, kind)
            }) {
                bail!("the names {name} and {other} differ only in case");
            }
        }
        identity.check()?;
        match references(identity).find(|used| !self.resulting_identities.contains_key(used)) {
            Some(missing) => bail!("there is no {} {missing}", missing.kind),
            None => Ok(()),
        }
    }

    /// Rejects a bucket policy with a principal that will not exist once the plan is executed.
    pub(super) fn check_principals(&self, policy: &Policy) -> Result<()> {
        let (users, identities) = (self.resulting_users(), &self.resulting_identities);
        let is_account = |written: Option<&AccountName>, account: Option<&AccountName>| {
            written == account || arn::is_account(written.map_or("", AccountName::as_str), account)
        };
        for principal in policy.principals() {
            let exists = match principal {
                Principal::Everybody => true,
                Principal::Provider { .. } => false,
                Principal::User(written) => users.keys().any(|user| {
                    let has_path = |path: &str| {
                        let identity = identities.get(&IdentityName::of_user(user));
                        path.is_empty()
                            || identity.is_some_and(|user| user.path == format!("/{path}"))
                    };
                    written.user().strip_suffix(user.user()).is_some_and(has_path)
                        && is_account(written.account(), user.account())
                }),
                Principal::Role { account, name, .. } => identities.keys().any(|role| {
                    (role.kind, &role.name) == (IdentityKind::Role, name)
                        && is_account(account.as_ref(), role.account.as_ref())
                }),
                Principal::Account(written) => (self.state.accounts.keys())
                    .chain(self.declarations.accounts.iter().map(|account| &account.name))
                    .chain(users.keys().filter_map(|user| user.account()))
                    .chain(identities.keys().filter_map(|name| name.account.as_ref()))
                    .any(|account| is_account(Some(written), Some(account))),
            };
            ensure!(exists, "{}", principal.not_found_error().message);
        }
        Ok(())
    }

    /// Computes the identities that exist once the plan is executed.
    pub(super) fn resolve_identities(&mut self) {
        let identities = &mut self.resulting_identities;
        for user in self.declarations.users.iter().filter(|user| user.is_absent) {
            identities.remove(&IdentityName::of_user(&user.name));
        }
        for declared in &self.declarations.identities {
            let name = &declared.name;
            let mut identity =
                identities.remove(name).unwrap_or_else(|| Identity::new(name.clone()));
            if !declared.is_absent {
                declared.apply_to(&mut identity, 0);
                identities.insert(name.clone(), identity);
            }
        }
    }
}

/// The groups and named policies that an identity needs.
fn references(identity: &Identity) -> impl Iterator<Item = IdentityName> {
    let policies = identity.policies.iter().filter(|name| built_in_policy(name).is_none());
    let groups =
        identity.groups.iter().map(|name| identity.name.sibling(IdentityKind::Group, name));
    groups.chain(policies.map(|name| identity.name.sibling(IdentityKind::Policy, name)))
}

/// The differences in the fields that a file can declare; empty if there are none.
fn describe(old: &Identity, new: &Identity, trust: Option<&WebTrust>) -> String {
    let mut parts = Vec::new();
    for (label, old, new) in
        [("groups", &old.groups, &new.groups), ("policies", &old.policies, &new.policies)]
    {
        let added = new.difference(old).map(|name| format!(" + {name}"));
        let changes: String =
            added.chain(old.difference(new).map(|name| format!(" - {name}"))).collect();
        parts.extend((old != new).then(|| format!("{label}{changes}")));
    }
    if old.document().is_some() && old.document() != new.document() {
        parts.push("new text".to_owned());
    }
    if old.trust_policy != new.trust_policy {
        parts.push(trust.map_or("new trust policy".to_owned(), trust_text));
    }
    if old.base_role != new.base_role {
        parts.extend(new.base_role.map(|role| format!("base role {role}")));
    }
    if old.max_session_seconds != new.max_session_seconds {
        parts.extend(new.max_session_seconds.map(|max| format!("sessions of up to {max} s")));
    }
    if old.limits != new.limits {
        parts.push(format!("limits {}", limits_text(&new.limits)));
    }
    for key in BTreeSet::from_iter(old.key_limits.keys().chain(new.key_limits.keys())) {
        let [old, new] =
            [old, new].map(|user| user.key_limits.get(key).copied().unwrap_or_default());
        parts.extend((old != new).then(|| format!("limits of {key} {}", limits_text(&new))));
    }
    parts.join("; ")
}

fn trust_text(WebTrust { issuer, audience, claims }: &WebTrust) -> String {
    let claims = claims.iter().map(|(name, values)| format!("{name} = {}", values.join(" or ")));
    match Vec::from_iter(claims).join(", ").as_str() {
        "" => format!("trusts EVERY token of {issuer} for {audience}"),
        claims => format!("trusts tokens of {issuer} for {audience} with {claims}"),
    }
}
