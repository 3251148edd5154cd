//! Only its source changes a mirrored account. A site that follows the source takes restrictions, and nothing else.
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
    AccessKeyId, AccountName, IdentityKind, IdentityName, UserName, level,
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
    if cx.partition.feature_level < level::ONE_WRITER {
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

fn check_suspension_stays(cx: &ApplyContext, command: &Command) -> Result<(), ApplyError> {
    if let Command::SetSuspended(set) = command
        && let (SuspensionTarget::Account(account), false) = (&set.target, set.suspended)
        && let Some(MirrorRecord(mirror, suspension)) = sites::mirror_record(&cx.txn, account)?
        && mirror.role.follows()
        && suspension.by_source
    {
        return Err(Reason::AccountIsCopy { account: mirror.account }.into());
    }
    Ok(())
}

impl Target {
    fn of(cx: &ApplyContext, command: &Command) -> Result<Option<Self>, ApplyError> {
        let put_key = |put: &PutAccessKey| match put {
            PutAccessKey::New { id, user, .. }
            | PutAccessKey::Own { id, user, .. }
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

    fn permits(
        &self,
        cx: &ApplyContext,
        before: Option<&LocalItem>,
        after: Option<&LocalItem>,
    ) -> Result<bool, ApplyError> {
        let copy = sites::mark(&cx.txn, &self.account, &self.name)?.map(|mark| mark.source);
        let Some(after) = after else {
            // Nobody holds a group or a policy that can be deleted, so that restricts nobody.
            return Ok(copy.is_none() || !self.name.is_attachment());
        };
        if let Some(before) = before
            && self.restricts(cx, before, copy.as_ref(), after)?
        {
            return Ok(true);
        }
        if copy.is_some() {
            return Ok(false);
        }
        if let Some(user) = after.item.user_of_key()
            && self.is_marked(cx, &user)?
        {
            return Ok(false);
        }
        match (&after.item, self.name.is_attachment()) {
            (SharedItem::Identity(identity), true) => {
                let IdentityName { kind, name, .. } = &identity.name;
                let grants = read::effects(&cx.txn, &self.account, *kind, name)?.grants;
                Ok(!grants || !self.has_mirrored_holder(cx, &identity.name)?)
            }
            // A mirrored user must get no other login here, which would outlast its revocation at the source.
            _ => Ok(!self.has_mirrored_sender(cx)?),
        }
    }

    /// A restriction of this site may also be lifted again, as far as the copy allows.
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

    /// Whether the sender is of the account, and no user of this site's own.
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

    /// Whether a mirrored identity has a group or a policy, also through a group.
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

    /// A drill may change anything. The marks then make the source undo that change, which is no restriction of this site.
    fn run_in_drill(
        &self,
        cx: &mut ApplyContext,
        command: &Command,
        run: Run,
    ) -> Result<CommandResponse, ApplyError> {
        let before = self.read(cx)?;
        let restrictions = read::restrictions(&cx.txn, &self.account, &self.name)?;
        let mut with_keys = vec![self.name.clone()];
        if let Some(user) =
            before.as_ref().and_then(|before| before.item.identity()?.name.user_name())
        {
            let (keys, _) = read::list_access_keys(&cx.txn, Some(&user), None)?;
            with_keys.extend(keys.into_iter().map(|details| SharedName::Key(details.key.id)));
        }
        let response = run(cx, command)?;
        let Some(after) = self.read(cx)? else {
            // Without a mark, the source sends an item as a new one.
            for name in with_keys.iter().filter(|_| before.is_some()) {
                cx.txn.delete(sites::mark_key(&self.account, name).into_bytes());
            }
            return Ok(response);
        };
        let is_mirrored = match before {
            Some(_) => self.is_marked(cx, &self.name)?,
            // With a mark, the source deletes an item that this site could not have of its own.
            None => self.is_marked(cx, &self.name)? || !self.permits(cx, None, Some(&after))?,
        };
        if is_mirrored {
            let mark = SharedMark { source: SharedMark::UNKNOWN, local: after.digest };
            let record =
                MarkRecord { name: self.name.clone(), mark, source: after.item, restrictions };
            kv::put(&mut cx.txn, sites::mark_key(&self.account, &self.name), &record)?;
        }
        Ok(response)
    }
}
