//! The commands that give a replica's site an item of its source. The restrictions that were added here since the item
//! was last shared stay; all other local changes are undone.

use kvstore::Read;
use model::{
    AccessKeyId, AccountName, Error, Hash, Identity, IdentityKind, IdentityName, KeyHash, Role,
    Sealed, Suspension, UserName,
    sites::{SharedItem, SharedKey, SharedName},
};
use s3::{access::Policy, settings::mirror::statements::with_own_denies};
use state::{
    AccessKeyRef, Command, Failure, PutAccessKey, PutExpiringKey, PutIdentity, PutUser,
    SetSuspended, Share, SuspensionTarget, read,
};

/// One item at the replica's site.
pub(super) struct Merge<'a> {
    pub(super) view: &'a dyn Read,
    pub(super) account: &'a AccountName,
    pub(super) name: &'a SharedName,
    pub(super) local: Option<&'a SharedItem>,
    /// The source's item when it was last shared.
    pub(super) previous: Option<&'a SharedItem>,
}

fn identity_of(item: &SharedItem) -> Option<&Identity> {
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

/// Takes all rights from a user, an IAM role or an access key until a later change succeeds. `share` is the empty
/// command for the item.
pub(super) fn lock_out(share: Share, local: &SharedItem, previous: &SharedItem) -> Option<Share> {
    match (local, previous.clone()) {
        (SharedItem::User { suspension: Some(Suspension::User), .. }, _) => None,
        (SharedItem::User { .. }, SharedItem::User { identity, role, password, .. }) => {
            let commands = vec![suspend(identity.name.user_name()?, true)];
            // The suspension counts as the source's, so that the next change lifts it.
            let suspension = Some(Suspension::User);
            let item = SharedItem::User { identity, role, password, suspension };
            Some(Share { commands, source: Some((item, Hash([0; Hash::LEN]))), ..share })
        }
        (SharedItem::Identity(identity), _) if identity.name.kind != IdentityKind::Role => None,
        _ => Some(Share { commands: vec![deletion(&share.account, &share.name)], ..share }),
    }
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
            (SharedItem::Key(key), SharedName::Key(id), Some(secret)) => self.put_key(id, key, secret),
            _ => Err(Error::invalid("the record is malformed").into()),
        }
    }

    fn put_user(
        &self,
        identity: Identity,
        role: Role,
        password: KeyHash,
        is_suspended: bool,
    ) -> Result<Vec<Command>, Failure> {
        let name = UserName::new(Some(self.account.clone()), &identity.name.name)?;
        let is_suspended_here = self.local.and_then(suspension_of) == Some(Suspension::User)
            && self.previous.and_then(suspension_of).is_none();
        let new_user = self.local.is_none().then(|| password.clone());
        let put = PutUser { name: name.clone(), role: Some(role), key: Some(password), create: false };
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
            identity.session_generation = local.session_generation.saturating_add(ends_sessions.into());
            self.keep_own_denies(&mut identity, local, previous)?;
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
        if let Some((version, text)) = identity.versions.get_mut(&identity.default_version).zip(merged) {
            version.document = text;
        }
        identity.trust_policy = with_own_denies(
            identity.trust_policy.as_deref(),
            local.trust_policy.as_deref(),
            previous.trust_policy.as_deref(),
        );
        for policy in local.policies.difference(&previous.policies) {
            if self.denies(IdentityKind::Policy, policy)? {
                identity.policies.insert(policy.clone());
            }
        }
        for group in local.groups.difference(&previous.groups) {
            if self.denies(IdentityKind::Group, group)? {
                identity.groups.insert(group.clone());
            }
        }
        Ok(())
    }

    /// Whether a named policy or a group has a Deny.
    fn denies(&self, kind: IdentityKind, name: &str) -> Result<bool, Failure> {
        let name = IdentityName::new(Some(self.account.clone()), kind, name);
        let Some(identity) = read::find_identity(self.view, &name)? else { return Ok(false) };
        for policy in &identity.policies {
            if self.denies(IdentityKind::Policy, policy)? {
                return Ok(true);
            }
        }
        let inline = identity.inline_policies.values().map(String::as_str);
        Ok(inline.chain(identity.document()).any(|text| Policy::parse_stored(text).0.has_deny()))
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
            let put = PutAccessKey::New { id: id.clone(), user: user.clone(), secret, policy: None };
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
        key.policy =
            with_own_denies(key.policy.as_deref(), local.policy.as_deref(), previous.policy.as_deref());
    }
}
