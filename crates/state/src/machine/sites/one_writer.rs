//! Only its source changes a mirrored account. A site that follows the source takes restrictions, and nothing else.
//!
//! An *item* is an identity (such as a user, a group or a policy) or an access key. An item is *mirrored* if it has a
//! *mark*: a record with the *copy*, which is the item as the source had it. An item without a mark is this site's own,
//! and may change unless that gives access to a mirrored identity. A *restriction* is a change that only removes
//! rights. In a *drill*, the following site is writable for a test.
//!
//! A command runs first, and is then judged by its result, so no list of commands and fields has to be complete.

use crate::{
    Command, CommandResponse, PutAccessKey, SuspensionTarget,
    error::ApplyError,
    kv::{
        self,
        admin::{access_key, iam},
        sites::{self, MarkRecord, MirrorRecord},
    },
    machine::ApplyContext,
    read::{self, LocalItem},
    reason::Reason,
};
use model::{
    AccessKeyId, AccountName, IdentityKind, IdentityName, UserName,
    sites::{MirrorRole, SharedItem, SharedMark, SharedName, restriction::is_restricted_copy},
};

type Run = fn(&mut ApplyContext, &Command) -> Result<CommandResponse, ApplyError>;

/// The item that a command changes.
struct Target {
    account: AccountName,
    name: SharedName,
}

/// Runs a command, and rejects it if it grants or changes something that belongs to the other site.
pub(crate) fn execute(
    cx: &mut ApplyContext,
    command: &Command,
    run: Run,
) -> Result<CommandResponse, ApplyError> {
    if !cx.features().has_one_writer() {
        return run(cx, command);
    }
    check_suspension_stays(cx, command)?;
    let Some(target) = Target::of(cx, command)? else { return run(cx, command) };
    let role = sites::mirror(&cx.txn, &target.account)?.map(|mirror| mirror.role);
    if role == Some(MirrorRole::Drill) {
        return target.run_in_drill(cx, command, run);
    }
    if !role.is_some_and(MirrorRole::follows) {
        return run(cx, command);
    }
    let before = target.read(cx)?;
    let response = run(cx, command)?;
    if !target.permits(cx, before.as_ref(), target.read(cx)?.as_ref())? {
        return Err(Reason::AccountIsCopy { account: target.account }.into());
    }
    Ok(response)
}

/// Rejects lifting a suspension of the account that came from the source.
fn check_suspension_stays(cx: &ApplyContext, command: &Command) -> Result<(), ApplyError> {
    if let Command::SetSuspended(set) = command
        && let SuspensionTarget::Account(account) = &set.target
        && !set.suspended
        && let Some(MirrorRecord(mirror, suspension)) = sites::mirror_record(&cx.txn, account)?
        && mirror.role.follows()
        && suspension.by_source
    {
        return Err(Reason::AccountIsCopy { account: mirror.account }.into());
    }
    Ok(())
}

impl Target {
    /// `None` if the command changes no item of an account.
    fn of(cx: &ApplyContext, command: &Command) -> Result<Option<Self>, ApplyError> {
        let put_key = |put: &PutAccessKey| match put {
            PutAccessKey::New { id, user, .. }
            | PutAccessKey::Own { id, user, .. }
            | PutAccessKey::Admin { id, user, .. }
            | PutAccessKey::Secret { id, user, .. } => Ok(Self::of_key(user, id)),
            PutAccessKey::Existing { key, .. } => Self::of_stored_key(cx, &key.id),
        };
        Ok(match command {
            Command::PutUser(put) => Self::of_identity(&IdentityName::of_user(&put.name)),
            Command::PutIdentity(put) => Self::of_identity(&put.identity.name),
            Command::DeleteIdentity { name, .. } => Self::of_identity(name),
            Command::DeleteUser { name } => Self::of_identity(&IdentityName::of_user(name)),
            Command::DeleteAccessKey(key) => Self::of_stored_key(cx, &key.id)?,
            Command::SetSuspended(set) => match &set.target {
                SuspensionTarget::User(user) => Self::of_identity(&IdentityName::of_user(user)),
                SuspensionTarget::Account(_) | SuspensionTarget::Grants(_) => None,
            },
            Command::PutAccessKey(put) => put_key(put)?,
            Command::PutExpiringKey(expiring) => put_key(&expiring.put)?,
            _ => None,
        })
    }

    fn of_identity(name: &IdentityName) -> Option<Self> {
        let account = name.account.clone()?;
        Some(Self { account, name: SharedName::Identity(name.kind, name.name.clone()) })
    }

    fn of_key(user: &UserName, id: &AccessKeyId) -> Option<Self> {
        Some(Self { account: user.account()?.clone(), name: SharedName::Key(id.clone()) })
    }

    fn of_stored_key(cx: &ApplyContext, id: &AccessKeyId) -> Result<Option<Self>, ApplyError> {
        Ok(access_key::read(&cx.txn, id)?.and_then(|record| Self::of_key(&record.user, id)))
    }

    fn read(&self, cx: &ApplyContext) -> Result<Option<LocalItem>, ApplyError> {
        Ok(read::shared_item(&cx.txn, &self.account, &self.name)?)
    }

    fn is_marked(&self, cx: &ApplyContext, name: &SharedName) -> Result<bool, ApplyError> {
        Ok(cx.has(sites::mark_key(&self.account, name).as_bytes())?)
    }

    /// Whether a following site may change the item from `before` to `after`. `None` is an item that does not exist.
    fn permits(
        &self,
        cx: &ApplyContext,
        before: Option<&LocalItem>,
        after: Option<&LocalItem>,
    ) -> Result<bool, ApplyError> {
        let copy = sites::mark(&cx.txn, &self.account, &self.name)?.map(|mark| mark.source);
        let is_mirrored = copy.is_some();
        let is_group_or_policy = self.name.is_attachment();
        let Some(after) = after else {
            // Deleting a mirrored item must be a restriction. Deleting a group or a policy never is, because only an
            // unused one can be deleted.
            let is_mirrored_group_or_policy = is_mirrored && is_group_or_policy;
            return Ok(!is_mirrored_group_or_policy);
        };
        if let Some(before) = before
            && self.restricts(cx, before, copy.as_ref(), after)?
        {
            return Ok(true);
        }
        if is_mirrored {
            return Ok(false);
        }

        // The item is this site's own. It must give a mirrored identity neither a key nor rights.
        if let Some(user) = after.item.user_of_key()
            && self.is_marked(cx, &user)?
        {
            return Ok(false);
        }
        match &after.item {
            SharedItem::Identity(identity) if is_group_or_policy => {
                let IdentityName { kind, name, .. } = &identity.name;
                let grants = read::effects(&cx.txn, &self.account, *kind, name)?.grants;
                let grants_to_mirrored = grants && self.has_mirrored_holder(cx, &identity.name)?;
                Ok(!grants_to_mirrored)
            }
            // A mirrored user must get no other login here, which would outlast its revocation at the source.
            _ => Ok(!self.has_mirrored_sender(cx)?),
        }
    }

    /// Whether `after` differs only by restrictions from `before`, or from the copy. The comparison with the copy lets
    /// this site lift a restriction that it has added itself.
    fn restricts(
        &self,
        cx: &ApplyContext,
        before: &LocalItem,
        copy: Option<&SharedItem>,
        after: &LocalItem,
    ) -> Result<bool, ApplyError> {
        if before.secret != after.secret {
            return Ok(false);
        }
        // With a new password, the holder of a leaked key would outlast that key's revocation.
        if let (SharedItem::User { password: old, .. }, SharedItem::User { password, .. }) =
            (&before.item, &after.item)
            && password != old
            && self.has_mirrored_sender(cx)?
        {
            return Ok(false);
        }
        let effects = |kind, name: &str| read::effects(&cx.txn, &self.account, kind, name);
        for base in [&before.item].into_iter().chain(copy) {
            if is_restricted_copy(base, &after.item, &effects)? {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// Whether the command's sender belongs to the account, and is not one of this site's own users.
    fn has_mirrored_sender(&self, cx: &ApplyContext) -> Result<bool, ApplyError> {
        let user = cx.writer.as_ref().and_then(|writer| writer.user());
        let user =
            user.and_then(|user| user.strip_prefix(self.account.as_str())?.strip_prefix(':'));
        let Some(user) = user else { return Ok(false) };
        let name = SharedName::Identity(IdentityKind::User, user.to_owned());
        let exists = read::shared_item(&cx.txn, &self.account, &name)?.is_some();
        let is_own = exists && !self.is_marked(cx, &name)?;
        Ok(!is_own)
    }

    /// Whether the group or policy `name` applies to a mirrored identity, directly or through a group.
    fn has_mirrored_holder(
        &self,
        cx: &ApplyContext,
        name: &IdentityName,
    ) -> Result<bool, ApplyError> {
        for link in kv::scan(&cx.txn, &iam::links(name)) {
            let (key, value) = link?;
            let holder: IdentityName = kv::decode(&key, &value)?;
            if self.is_marked(cx, &SharedName::Identity(holder.kind, holder.name.clone()))?
                || (holder.kind == IdentityKind::Group && self.has_mirrored_holder(cx, &holder)?)
            {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// Runs a command during a drill, which may change anything, and updates the marks so that the source undoes the
    /// change afterwards. The new mark keeps the restrictions from before the command, so that the change does not
    /// count as a restriction by this site, which would stay.
    fn run_in_drill(
        &self,
        cx: &mut ApplyContext,
        command: &Command,
        run: Run,
    ) -> Result<CommandResponse, ApplyError> {
        let before = self.read(cx)?;
        let restrictions = read::restrictions(&cx.txn, &self.account, &self.name)?;
        // Deleting a user also deletes its keys, so they are listed before the command runs.
        let mut item_and_keys = vec![self.name.clone()];
        if let Some(user) =
            before.as_ref().and_then(|before| before.item.identity()?.name.user_name())
        {
            let (keys, _) = read::list_access_keys(&cx.txn, Some(&user), None)?;
            item_and_keys.extend(keys.into_iter().map(|details| SharedName::Key(details.id)));
        }
        let response = run(cx, command)?;
        let Some(after) = self.read(cx)? else {
            let was_deleted = before.is_some();
            if was_deleted {
                // Once the marks are gone, the source sends these items again as new ones.
                for name in &item_and_keys {
                    cx.txn.delete(sites::mark_key(&self.account, name).into_bytes());
                }
            }
            return Ok(response);
        };
        let needs_undo = match before {
            Some(_) => self.is_marked(cx, &self.name)?,
            // A new item that would be rejected outside a drill gets a mark too, so that the source deletes it.
            None => self.is_marked(cx, &self.name)? || !self.permits(cx, None, Some(&after))?,
        };
        if needs_undo {
            // `UNKNOWN` matches no digest at the source, so the source sees that the item differs.
            let mark = SharedMark { source: SharedMark::UNKNOWN, local: after.digest };
            let record =
                MarkRecord { name: self.name.clone(), mark, source: after.item, restrictions };
            kv::put(&mut cx.txn, sites::mark_key(&self.account, &self.name), &record)?;
        }
        Ok(response)
    }
}
