//! The commands that write an item at a site that follows the other one.

use kvstore::Read;
use model::{
    AccessKeyId, AccountName, Error, Identity, IdentityKind, IdentityName, KeyHash, Sealed,
    Suspension, UserName,
    sites::{SharedItem, SharedKey, SharedMark, SharedName, statements::DENY_ALL},
};
use state::{
    AccessKeyRef, Command, Failure, PutAccessKey, PutExpiringKey, PutIdentity, PutUser,
    SetSuspended, Share, SuspensionTarget, read,
};

/// The inline policy of a group whose change has failed.
const LOCK_OUT: &str = "mirror-failed";

/// One item at the replica's site.
pub(super) struct ItemCopy<'a> {
    pub(super) view: &'a dyn Read,
    pub(super) account: &'a AccountName,
    pub(super) name: &'a SharedName,
    pub(super) local: Option<&'a SharedItem>,
    /// The source's item when it was last shared.
    pub(super) previous: Option<&'a SharedItem>,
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
            Some(Share { commands, source: Some((item, SharedMark::UNKNOWN)), ..share })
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
        identity.versions.get_mut(&identity.default_version)?.document = DENY_ALL.to_owned();
        previous.versions.get_mut(&previous.default_version)?.document = DENY_ALL.to_owned();
    }
    if identity == *local {
        return None;
    }
    let put = PutIdentity { identity, new_user: None, reserved: None };
    let source = Some((SharedItem::Identity(previous), SharedMark::UNKNOWN));
    Some(Share { commands: vec![Command::PutIdentity(Box::new(put))], source, ..share })
}

impl ItemCopy<'_> {
    /// The command for an item that the source lacks. A key that a mirrored user has only here is disabled.
    pub(super) fn remove(&self) -> Result<Option<Command>, Failure> {
        let Some(local) = self.local else { return Ok(None) };
        if self.previous.is_some() {
            return Ok(Some(deletion(self.account, self.name)));
        }
        let (SharedName::Key(id), Some(user)) = (self.name, local.user_of_key()) else {
            return Ok(None);
        };
        let key = AccessKeyRef { id: id.clone(), acting_user: None };
        let disable = PutAccessKey::Existing { key, enabled: Some(false), policy: None };
        let is_mirrored = read::shared_source(self.view, self.account, &user)?.is_some();
        Ok(is_mirrored.then_some(Command::PutAccessKey(disable)))
    }

    /// The commands that make the local item this one. `copy` is the same without this site's restrictions.
    pub(super) fn put(
        &self,
        item: SharedItem,
        copy: &SharedItem,
        secret: Option<Sealed>,
    ) -> Result<Vec<Command>, Failure> {
        let ends_sessions = match copy.identity() {
            Some(identity) => self.check_identity(identity)?,
            None => false,
        };
        match (item, self.name, secret) {
            (SharedItem::User { identity, role, password, suspension }, ..) => {
                let name = UserName::new(Some(self.account.clone()), &identity.name.name)?;
                let new_user = self.local.is_none().then(|| password.clone());
                let put = PutUser {
                    name: name.clone(),
                    role: Some(role),
                    key: Some(password),
                    create: false,
                };
                Ok(vec![
                    self.put_identity(identity, new_user, ends_sessions),
                    Command::PutUser(put),
                    suspend(name, suspension.is_some()),
                ])
            }
            (SharedItem::Identity(identity), ..) => {
                Ok(vec![self.put_identity(identity, None, ends_sessions)])
            }
            (SharedItem::Key(key), SharedName::Key(id), Some(secret)) => {
                self.put_key(id, key, secret)
            }
            _ => Err(Error::invalid("the record is malformed").into()),
        }
    }

    /// Returns whether the source has ended the identity's sessions.
    fn check_identity(&self, identity: &Identity) -> Result<bool, Failure> {
        for group in &identity.groups {
            self.check_not_own(IdentityKind::Group, group)?;
        }
        for policy in &identity.policies {
            self.check_not_own(IdentityKind::Policy, policy)?;
        }
        Ok(self.previous.and_then(SharedItem::identity).is_some_and(|previous| {
            identity.id != previous.id || identity.session_generation != previous.session_generation
        }))
    }

    /// Each site counts ids, revisions and sessions for itself.
    fn put_identity(
        &self,
        mut identity: Identity,
        new_user: Option<KeyHash>,
        ends_sessions: bool,
    ) -> Command {
        let local = self.local.and_then(SharedItem::identity);
        if let Some(local) = local {
            identity.session_generation =
                local.session_generation.saturating_add(ends_sessions.into());
        }
        identity.id = local.map_or(0, |local| local.id);
        identity.revision = local.map_or(0, |local| local.revision);
        Command::PutIdentity(Box::new(PutIdentity { identity, new_user, reserved: None }))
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

    fn put_key(
        &self,
        id: &AccessKeyId,
        key: SharedKey,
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
        let user = UserName::new(Some(self.account.clone()), &key.user)?;
        let change = |is_by_user: bool, enabled, policy| PutAccessKey::Existing {
            key: AccessKeyRef { id: id.clone(), acting_user: is_by_user.then(|| user.clone()) },
            enabled,
            policy,
        };
        let expire = |put, expires| Command::PutExpiringKey(PutExpiringKey { put, expires });
        let mut commands = Vec::new();
        if self.local.and_then(SharedItem::user_of_key) == Some(owner) {
            let put = PutAccessKey::Secret { id: id.clone(), user: user.clone(), secret };
            commands.push(Command::PutAccessKey(put));
            commands.push(expire(change(false, Some(true), Some(None)), None));
        } else {
            commands.extend(self.remove()?);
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
