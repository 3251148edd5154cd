//! Builds the commands that write a mirrored *item*, an identity or an access key, at the replica's site.
//!
//! An account mirror copies these items from the *source* site, another cluster. An item that came from there is a
//! *copy*; any other is this site's *own*. A `Share` applies an item's commands atomically, and records the source's
//! item with its digest in `source`. With the digest `SharedMark::UNKNOWN`, the source sends the item again.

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

/// The name of the inline policy that denies everything to a group whose change could not be applied.
const LOCK_OUT: &str = "mirror-failed";

/// One item at the replica's site.
pub(super) struct ItemCopy<'a> {
    pub(super) view: &'a dyn Read,
    pub(super) account: &'a AccountName,
    pub(super) name: &'a SharedName,
    /// The item as this site has it now.
    pub(super) local: Option<&'a SharedItem>,
    /// The source's item when it was last copied. `None` if the item is new, or is this site's own.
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

/// Takes all rights from an item whose change could not be applied, until a later change succeeds. A user is suspended,
/// a group or policy denies everything, and a key or role is deleted.
///
/// Fills in `share`, a command for the item that has no changes yet. Returns `None` if there is nothing to do.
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
            // The suspension is recorded as coming from the source, so that the source's next change lifts it.
            let suspension = Some(Suspension::User);
            let item = SharedItem::User { identity, role, password, suspension };
            Some(Share { commands, source: Some((item, SharedMark::UNKNOWN)), ..share })
        }
        // If the source has deleted a group or policy, only identities that this site attached it to still have it.
        // Those are not locked out.
        (SharedItem::Identity(identity), SharedItem::Identity(before))
            if matches!(identity.name.kind, IdentityKind::Group | IdentityKind::Policy)
                && !is_deletion =>
        {
            deny_all(share, identity, before)
        }
        // What remains here is an OIDC provider, or a group or policy that the source has deleted.
        (SharedItem::Identity(identity), _) if identity.name.kind != IdentityKind::Role => None,
        _ => Some(Share { commands: vec![deletion(&share.account, &share.name)], ..share }),
    }
}

/// Makes a group or a named policy deny everything. The Deny is recorded as coming from the source, so that the
/// source's next change lifts it.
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
    /// The command for an item that the source lacks. A copy is deleted. An item of this site's own stays, except that
    /// an access key of a mirrored user is disabled.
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

    /// The commands that replace the local item with `item`. `copy` is `item` without this site's restrictions.
    pub(super) fn put(
        &self,
        item: SharedItem,
        copy: &SharedItem,
        secret: Option<Sealed>,
    ) -> Result<Vec<Command>, Failure> {
        let mut ends_sessions = false;
        if let Some(identity) = copy.identity() {
            self.check_attachments(identity)?;
            ends_sessions = self.has_source_ended_sessions(identity);
        }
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

    fn check_attachments(&self, identity: &Identity) -> Result<(), Failure> {
        for group in &identity.groups {
            self.check_not_own(IdentityKind::Group, group)?;
        }
        for policy in &identity.policies {
            self.check_not_own(IdentityKind::Policy, policy)?;
        }
        Ok(())
    }

    /// Whether the source has created the identity again, or revoked its sessions, since the last copy.
    fn has_source_ended_sessions(&self, identity: &Identity) -> bool {
        let Some(previous) = self.previous.and_then(SharedItem::identity) else { return false };
        identity.id != previous.id || identity.session_generation != previous.session_generation
    }

    /// The command that stores an identity. Each site counts ids, revisions and session generations for itself, so the
    /// local values replace the source's.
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

    /// Rejects a group or policy that this site has created itself. It may grant more than the source's of that name.
    fn check_not_own(&self, kind: IdentityKind, name: &str) -> Result<(), Failure> {
        let name = SharedName::Identity(kind, name.to_owned());
        let exists = read::shared_item(self.view, self.account, &name)?.is_some();
        if exists && read::shared_source(self.view, self.account, &name)?.is_none() {
            let text = format!("it needs {name}, but the replica's site has its own of that name");
            return Err(Error::invalid(text).into());
        }
        Ok(())
    }

    /// The commands that store an access key with the source's *limits*: its policy, its expiry, and whether it is
    /// disabled.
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
        // A key records, for each of its limits, whether its own user has set it.
        let key_ref = |is_by_user: bool| AccessKeyRef {
            id: id.clone(),
            acting_user: is_by_user.then(|| user.clone()),
        };
        let mut commands = Vec::new();
        let has_same_user_here = self.local.and_then(SharedItem::user_of_key) == Some(owner);
        if has_same_user_here {
            let put = PutAccessKey::Secret { id: id.clone(), user: user.clone(), secret };
            commands.push(Command::PutAccessKey(put));
            let lift_limits = PutAccessKey::Existing {
                key: key_ref(false),
                enabled: Some(true),
                policy: Some(None),
            };
            commands
                .push(Command::PutExpiringKey(PutExpiringKey { put: lift_limits, expires: None }));
        } else {
            commands.extend(self.remove()?);
            let put =
                PutAccessKey::New { id: id.clone(), user: user.clone(), secret, policy: None };
            commands.push(Command::PutAccessKey(put));
        }
        // The key now has no limits. Each of the source's limits gets a command of its own, by whoever set it there.
        commands.extend([
            Command::PutAccessKey(PutAccessKey::Existing {
                key: key_ref(key.is_policy_by_user),
                enabled: None,
                policy: Some(key.policy),
            }),
            Command::PutAccessKey(PutAccessKey::Existing {
                key: key_ref(key.is_disabled_by_user),
                enabled: Some(key.enabled),
                policy: None,
            }),
            Command::PutExpiringKey(PutExpiringKey {
                put: PutAccessKey::Existing {
                    key: key_ref(key.is_expiry_by_user),
                    enabled: None,
                    policy: None,
                },
                expires: key.expires,
            }),
        ]);
        Ok(commands)
    }
}
