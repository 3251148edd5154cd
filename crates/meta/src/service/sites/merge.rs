//! The commands that give a replica's site an item of its source. The restrictions that were added here since the item
//! was last shared stay; all other local changes are undone.

use super::own;
use kvstore::Read;
use model::{
    AccessKeyId, AccountName, Error, Hash, Identity, IdentityKind, IdentityName, KeyHash, Role,
    Sealed, Suspension, UserName,
    sites::{SharedItem, SharedKey, SharedName},
};
use s3::settings::mirror::statements::{self, with_own_denies};
use state::{
    AccessKeyRef, Command, Failure, PutAccessKey, PutExpiringKey, PutIdentity, PutUser,
    SetSuspended, Share, SuspensionTarget, read,
};

/// The inline policy with the Denies of attachments that this site has added, and that also grant.
const OWN_DENIES: &str = "denies-of-this-site";

/// The inline policy of a group whose change has failed.
const LOCK_OUT: &str = "mirror-failed";

pub(super) const DENY_ALL: &str =
    r#"{"Version":"2012-10-17","Statement":[{"Effect":"Deny","Action":"*","Resource":"*"}]}"#;

/// What a named policy or a group does.
#[derive(Default)]
pub(super) struct Effects {
    grants: bool,
    /// Its Denies, as a policy.
    pub(super) denies: Option<String>,
}

/// One item at the replica's site.
pub(super) struct Merge<'a> {
    pub(super) view: &'a dyn Read,
    pub(super) account: &'a AccountName,
    pub(super) name: &'a SharedName,
    pub(super) local: Option<&'a SharedItem>,
    /// The source's item when it was last shared.
    pub(super) previous: Option<&'a SharedItem>,
}

pub(super) fn identity_of(item: &SharedItem) -> Option<&Identity> {
    match item {
        SharedItem::User { identity, .. } | SharedItem::Identity(identity) => Some(identity),
        SharedItem::Key(_) => None,
    }
}

fn key_of(item: &SharedItem) -> Option<&SharedKey> {
    if let SharedItem::Key(key) = item { Some(key) } else { None }
}

fn suspension_of(item: &SharedItem) -> Option<Suspension> {
    if let SharedItem::User { suspension, .. } = item { *suspension } else { None }
}

fn suspend(user: UserName, suspended: bool) -> Command {
    Command::SetSuspended(SetSuspended { target: SuspensionTarget::User(user), suspended })
}

fn deletion(account: &AccountName, name: &SharedName) -> Command {
    match name {
        SharedName::Key(id) => {
            Command::DeleteAccessKey(AccessKeyRef { id: id.clone(), acting_user: None })
        }
        SharedName::Identity(kind, name) => {
            let name = IdentityName::new(Some(account.clone()), *kind, name);
            match name.user_name() {
                Some(name) => Command::DeleteUser { name },
                None => Command::DeleteIdentity { name, revision: None },
            }
        }
    }
}

/// Takes all rights from an item and its holders until a later change succeeds. `share` is the empty command for the item.
pub(super) fn lock_out(
    share: Share,
    local: &SharedItem,
    previous: &SharedItem,
    is_deletion: bool,
) -> Option<Share> {
    match (local, previous.clone()) {
        (SharedItem::User { suspension: Some(Suspension::User), .. }, _) => None,
        (SharedItem::User { .. }, SharedItem::User { identity, role, password, .. }) => {
            let commands = vec![suspend(identity.name.user_name()?, true)];
            // The suspension counts as the source's, so that the next change lifts it.
            let suspension = Some(Suspension::User);
            let item = SharedItem::User { identity, role, password, suspension };
            Some(Share { commands, source: Some((item, Hash([0; Hash::LEN]))), ..share })
        }
        // After a deletion, the only holders are those that this site has added.
        (SharedItem::Identity(identity), SharedItem::Identity(before))
            if matches!(identity.name.kind, IdentityKind::Group | IdentityKind::Policy)
                && !is_deletion =>
        {
            deny_all(share, identity, before)
        }
        (SharedItem::Identity(identity), _) if identity.name.kind != IdentityKind::Role => None,
        _ => Some(Share { commands: vec![deletion(&share.account, &share.name)], ..share }),
    }
}

/// Makes a group or a named policy deny everything. The Deny counts as the source's, so that the next change lifts it.
fn deny_all(share: Share, local: &Identity, mut previous: Identity) -> Option<Share> {
    let mut identity = local.clone();
    if local.name.kind == IdentityKind::Group {
        identity.inline_policies.insert(LOCK_OUT.to_owned(), DENY_ALL.to_owned());
        previous.inline_policies.insert(LOCK_OUT.to_owned(), DENY_ALL.to_owned());
    } else {
        let document = with_own_denies(Some(DENY_ALL), local.document(), previous.document())?;
        identity.versions.get_mut(&identity.default_version)?.document = document;
        previous.versions.get_mut(&previous.default_version)?.document = DENY_ALL.to_owned();
    }
    if identity == *local {
        return None;
    }
    let put = PutIdentity { identity, new_user: None, reserved: None };
    let source = Some((SharedItem::Identity(previous), Hash([0; Hash::LEN])));
    Some(Share { commands: vec![Command::PutIdentity(Box::new(put))], source, ..share })
}

impl Merge<'_> {
    /// The command that deletes the item, if it is here and came from the source.
    pub(super) fn delete(&self) -> Option<Command> {
        self.local.and(self.previous).map(|_| deletion(self.account, self.name))
    }

    /// The commands that create or replace the item.
    pub(super) fn put(
        &self,
        item: SharedItem,
        secret: Option<Sealed>,
    ) -> Result<Vec<Command>, Failure> {
        match (item, self.name, secret) {
            (SharedItem::User { identity, role, password, suspension }, ..) => {
                self.put_user(identity, role, password, suspension.is_some())
            }
            (SharedItem::Identity(identity), ..) => Ok(vec![self.put_identity(identity, None)?]),
            (SharedItem::Key(key), SharedName::Key(id), Some(secret)) => {
                self.put_key(id, key, secret)
            }
            _ => Err(Error::invalid("the record is malformed").into()),
        }
    }

    fn put_user(
        &self,
        identity: Identity,
        mut role: Role,
        mut password: KeyHash,
        is_suspended: bool,
    ) -> Result<Vec<Command>, Failure> {
        if let Some(SharedItem::User { role: local_role, password: local_password, .. }) =
            self.local
            && let Some(SharedItem::User { role: old_role, password: old_password, .. }) =
                self.previous
        {
            role = own::lower_role(role, *local_role, *old_role);
            // A password that was reset here stays until the source sets another.
            if password == *old_password {
                password = local_password.clone();
            }
        }
        let name = UserName::new(Some(self.account.clone()), &identity.name.name)?;
        let is_suspended_here = self.local.and_then(suspension_of) == Some(Suspension::User)
            && self.previous.and_then(suspension_of).is_none();
        let new_user = self.local.is_none().then(|| password.clone());
        let put =
            PutUser { name: name.clone(), role: Some(role), key: Some(password), create: false };
        Ok(vec![
            self.put_identity(identity, new_user)?,
            Command::PutUser(put),
            suspend(name, is_suspended || is_suspended_here),
        ])
    }

    fn put_identity(
        &self,
        mut identity: Identity,
        new_user: Option<KeyHash>,
    ) -> Result<Command, Failure> {
        for group in &identity.groups {
            self.check_not_own(IdentityKind::Group, group)?;
        }
        for policy in &identity.policies {
            self.check_not_own(IdentityKind::Policy, policy)?;
        }
        let local = self.local.and_then(identity_of);
        if let (Some(local), Some(previous)) = (local, self.previous.and_then(identity_of)) {
            let ends_sessions = identity.id != previous.id
                || identity.session_generation != previous.session_generation;
            identity.session_generation =
                local.session_generation.saturating_add(ends_sessions.into());
            self.keep_own_denies(&mut identity, local, previous)?;
            self.keep_own_attachments(&mut identity, local, previous)?;
            own::keep_limits(&mut identity.limits, local.limits, previous.limits);
        }
        identity.id = local.map_or(0, |local| local.id);
        identity.revision = local.map_or(0, |local| local.revision);
        Ok(Command::PutIdentity(Box::new(PutIdentity { identity, new_user, reserved: None })))
    }

    /// This site's own item may grant more than the source's of the same name.
    fn check_not_own(&self, kind: IdentityKind, name: &str) -> Result<(), Failure> {
        let name = SharedName::Identity(kind, name.to_owned());
        let exists = read::shared_item(self.view, self.account, &name)?.is_some();
        if exists && read::shared_source(self.view, self.account, &name)?.is_none() {
            let text = format!("it needs {name}, but the replica's site has its own of that name");
            return Err(Error::invalid(text).into());
        }
        Ok(())
    }

    fn keep_own_denies(
        &self,
        identity: &mut Identity,
        local: &Identity,
        previous: &Identity,
    ) -> Result<(), Failure> {
        for (name, text) in &local.inline_policies {
            let source = identity.inline_policies.get(name).map(String::as_str);
            let before = previous.inline_policies.get(name).map(String::as_str);
            let merged = with_own_denies(source, Some(text.as_str()), before);
            identity.inline_policies.extend(merged.map(|text| (name.clone(), text)));
        }
        let merged = with_own_denies(identity.document(), local.document(), previous.document());
        if let Some((version, text)) =
            identity.versions.get_mut(&identity.default_version).zip(merged)
        {
            version.document = text;
        }
        identity.trust_policy = with_own_denies(
            identity.trust_policy.as_deref(),
            local.trust_policy.as_deref(),
            previous.trust_policy.as_deref(),
        );
        Ok(())
    }

    /// Keeps the Denies of the policies and groups that were attached here, and leaves off the grants that were detached.
    fn keep_own_attachments(
        &self,
        identity: &mut Identity,
        local: &Identity,
        previous: &Identity,
    ) -> Result<(), Failure> {
        let mut own = identity.inline_policies.remove(OWN_DENIES);
        let kinds = [
            (IdentityKind::Policy, &mut identity.policies, &local.policies, &previous.policies),
            (IdentityKind::Group, &mut identity.groups, &local.groups, &previous.groups),
        ];
        for (kind, names, local, previous) in kinds {
            for name in local.difference(previous) {
                let Effects { grants, denies } = self.effects(kind, name)?;
                if denies.is_none() || names.contains(name) {
                    continue;
                }
                if grants {
                    own = with_own_denies(own.as_deref(), denies.as_deref(), None);
                } else {
                    names.insert(name.clone());
                }
            }
            for name in previous.difference(local) {
                let Effects { denies, .. } = self.effects(kind, name)?;
                if names.remove(name) {
                    own = with_own_denies(own.as_deref(), denies.as_deref(), None);
                }
            }
        }
        identity.inline_policies.extend(own.map(|text| (OWN_DENIES.to_owned(), text)));
        Ok(())
    }

    pub(super) fn effects(&self, kind: IdentityKind, name: &str) -> Result<Effects, Failure> {
        let name = IdentityName::new(Some(self.account.clone()), kind, name);
        let Some(identity) = read::find_identity(self.view, &name)? else {
            // The built-in policies grant.
            return Ok(Effects { grants: true, denies: None });
        };
        let mut all = Effects::default();
        for policy in &identity.policies {
            let Effects { grants, denies } = self.effects(IdentityKind::Policy, policy)?;
            all.grants |= grants;
            all.denies = with_own_denies(all.denies.as_deref(), denies.as_deref(), None);
        }
        for text in identity.inline_policies.values().map(String::as_str).chain(identity.document())
        {
            all.grants |= !statements::parse(Some(text)).iter().all(statements::is_deny);
            all.denies = with_own_denies(all.denies.as_deref(), Some(text), None);
        }
        Ok(all)
    }

    fn put_key(
        &self,
        id: &AccessKeyId,
        mut key: SharedKey,
        secret: Sealed,
    ) -> Result<Vec<Command>, Failure> {
        let owner = SharedName::Identity(IdentityKind::User, key.user.clone());
        if read::shared_source(self.view, self.account, &owner)?.is_none() {
            return Err(Error::invalid(format!("its {owner} is not mirrored")).into());
        }
        if read::is_foreign_key(self.view, self.account, id)? {
            let text = "another account at the replica's site has or had this ID: replace the key";
            return Err(Error::invalid(text).into());
        }
        let local = self.local.and_then(key_of);
        if let (Some(local), Some(previous)) = (local, self.previous.and_then(key_of)) {
            keep_own_restrictions(&mut key, local, previous);
        }
        let user = UserName::new(Some(self.account.clone()), &key.user)?;
        let change = |is_by_user: bool, enabled, policy| PutAccessKey::Existing {
            key: AccessKeyRef { id: id.clone(), acting_user: is_by_user.then(|| user.clone()) },
            enabled,
            policy,
        };
        let expire = |put, expires| Command::PutExpiringKey(PutExpiringKey { put, expires });
        let mut commands = Vec::new();
        if local.is_some_and(|local| local.user == key.user) {
            let put = PutAccessKey::Secret { id: id.clone(), user: user.clone(), secret };
            commands.push(Command::PutAccessKey(put));
            commands.push(expire(change(false, Some(true), Some(None)), None));
        } else {
            commands.extend(self.delete());
            let put =
                PutAccessKey::New { id: id.clone(), user: user.clone(), secret, policy: None };
            commands.push(Command::PutAccessKey(put));
        }
        commands.extend([
            Command::PutAccessKey(change(key.is_policy_by_user, None, Some(key.policy))),
            Command::PutAccessKey(change(key.is_disabled_by_user, Some(key.enabled), None)),
            expire(change(key.is_expiry_by_user, None, None), key.expires),
        ]);
        Ok(commands)
    }
}

fn keep_own_restrictions(key: &mut SharedKey, local: &SharedKey, previous: &SharedKey) {
    if key.enabled && previous.enabled && !local.enabled {
        key.enabled = false;
        key.is_disabled_by_user = local.is_disabled_by_user;
    }
    let ends = |key: &SharedKey| key.expires.unwrap_or(u64::MAX);
    if ends(local) < ends(previous).min(ends(key)) {
        key.expires = local.expires;
        key.is_expiry_by_user = local.is_expiry_by_user;
    }
    if local.policy.is_none() || local.policy == previous.policy {
        return;
    }
    // A key's policy only narrows its user's rights, so any is stricter than none.
    if key.policy.is_none() {
        key.policy.clone_from(&local.policy);
        key.is_policy_by_user = local.is_policy_by_user;
    } else {
        key.policy = with_own_denies(
            key.policy.as_deref(),
            local.policy.as_deref(),
            previous.policy.as_deref(),
        );
    }
}
