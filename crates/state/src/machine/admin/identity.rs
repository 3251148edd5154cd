//! Identities, and the reach of bucket policies. Every group and policy that an identity names exists, and has a link
//! to that identity.

use super::{account_number, cluster, iam_usage, user};
use crate::{
    CommandResponse, Fatal, PutIdentity, PutUser,
    error::ApplyError,
    kv::{
        self,
        admin::iam::{self, IdentityRecord},
    },
    machine::ApplyContext,
    read,
    reason::Reason,
};
use model::{
    AccessKeyId, Identity, IdentityKind, IdentityName, KeyHash, PoliciesBind, Role, UserName,
    iam::{BUILT_IN_POLICIES, MAX_IDENTITIES, built_in_policy},
    level,
};

pub(crate) fn put(
    cx: &mut ApplyContext,
    command: &PutIdentity,
) -> Result<CommandResponse, ApplyError> {
    cluster::existing(cx)?;
    let (mut identity, name) = (command.identity.clone(), &command.identity.name);
    identity.check().map_err(|_| Reason::InvalidIdentity { name: name.clone() })?;
    let mut bytes_before = 0;
    if command.creates() {
        create(cx, name, command.new_user.clone())?;
        identity.id = name.id_at(cx.now());
        identity.created = cx.date();
    } else {
        let before = existing(cx, name, Some(identity.revision))?;
        // Every user begins with revision 0, so only the id shows that the user was created again.
        if identity.id != before.id || identity.session_generation < before.session_generation {
            return Err(Reason::IdentityChanged { name: name.clone() }.into());
        }
        (identity.id, identity.created) = (before.id, before.created);
        bytes_before = unlink(cx, name)?;
    }
    let bytes = iam_usage::of_identity(&identity);
    let is_guaranteed = !command.creates() && bytes <= iam_usage::GUARANTEED_BYTES;
    iam_usage::resize(cx, name.account.as_ref(), bytes_before, bytes, is_guaranteed)?;
    if let Some(account) = &name.account {
        let count = account_number::reserve(cx, account, |record| record.identities += 1)?;
        // An existing user can always be restricted, even if that takes a new record.
        if command.creates() && count.identities > MAX_IDENTITIES {
            return Err(Reason::TooManyIdentities { account: account.clone() }.into());
        }
    }
    for target in targets(&identity) {
        if target.kind != IdentityKind::Policy || built_in_policy(&target.name).is_none() {
            existing(cx, &target, None)?;
        }
        kv::put(&mut cx.txn, iam::link_key(&target, name), name)?;
    }
    Ok(write(cx, identity)?)
}

fn write(cx: &mut ApplyContext, mut identity: Identity) -> Result<CommandResponse, Fatal> {
    identity.revision = cx.index;
    let Identity { id, revision, created, .. } = identity;
    kv::put(&mut cx.txn, iam::key(&identity.name), &IdentityRecord(identity, None))?;
    Ok(CommandResponse::Written { id, revision, created })
}

/// Rejects a name that is taken, regardless of case. For a user's identity, creates the user.
fn create(
    cx: &mut ApplyContext,
    name: &IdentityName,
    key: Option<KeyHash>,
) -> Result<(), ApplyError> {
    let taken = || Err(Reason::IdentityExists { name: name.clone() }.into());
    let is_built_in = name.kind == IdentityKind::Policy
        && BUILT_IN_POLICIES.iter().any(|(known, _)| known.eq_ignore_ascii_case(&name.name));
    if is_built_in || kv::scan(&cx.txn, &iam::any_case(name)).next().transpose()?.is_some() {
        return taken();
    }
    let Some(name) = name.user_name() else { return Ok(()) };
    if user::exists_in_any_case(cx, &name)? {
        return taken();
    }
    user::put(cx, &PutUser { name, role: Some(Role::Member), key, create: true }).map(drop)
}

pub(crate) fn delete(
    cx: &mut ApplyContext,
    name: &IdentityName,
    revision: Option<u64>,
) -> Result<CommandResponse, ApplyError> {
    existing(cx, name, revision)?;
    if let Some(user) = name.user_name() {
        // Tenants reach this command through IAM, and could create the user again.
        if user::is_suspended(cx, &user)? {
            return Err(Reason::SuspendedUserDeleted { user }.into());
        }
        return user::delete(cx, &user);
    }
    if let Some((key, value)) = kv::scan(&cx.txn, &iam::links(name)).next().transpose()? {
        let holder = kv::decode(&key, &value)?;
        return Err(Reason::IdentityInUse { name: name.clone(), holder }.into());
    }
    remove(cx, name)?;
    Ok(CommandResponse::Done)
}

/// Removes the record of an identity, if there is one, and the links from its groups and policies.
pub(super) fn remove(cx: &mut ApplyContext, name: &IdentityName) -> Result<(), ApplyError> {
    let bytes = unlink(cx, name)?;
    Ok(iam_usage::release(cx, name.account.as_ref(), bytes)?)
}

/// Like [`remove`], but returns the record's bytes instead of releasing them.
fn unlink(cx: &mut ApplyContext, name: &IdentityName) -> Result<u64, ApplyError> {
    let Some(identity) = iam::read(&cx.txn, name)? else { return Ok(0) };
    cx.txn.delete(iam::key(name).into_bytes());
    for target in targets(&identity) {
        cx.txn.delete(iam::link_key(&target, name).into_bytes());
    }
    if let Some(account) = &name.account {
        account_number::reserve(cx, account, |record| {
            record.identities = record.identities.saturating_sub(1);
        })?;
    }
    Ok(iam_usage::of_identity(&identity))
}

/// Removes the limits of an access key that is being deleted, and returns whether it had any.
pub(super) fn remove_key_limits(
    cx: &mut ApplyContext,
    user: &UserName,
    key: &AccessKeyId,
) -> Result<bool, Fatal> {
    let record = iam::read(&cx.txn, &IdentityName::of_user(user))?;
    let Some(mut identity) = record else { return Ok(false) };
    let had_limits = identity.key_limits.remove(key).is_some();
    if had_limits {
        write(cx, identity)?;
    }
    Ok(had_limits)
}

/// The groups and the attached policies of an identity.
fn targets(identity: &Identity) -> impl Iterator<Item = IdentityName> {
    let Identity { name, groups, policies, .. } = identity;
    let groups = groups.iter().map(|group| name.sibling(IdentityKind::Group, group));
    groups.chain(policies.iter().map(|policy| name.sibling(IdentityKind::Policy, policy)))
}

fn existing(
    cx: &ApplyContext,
    name: &IdentityName,
    revision: Option<u64>,
) -> Result<Identity, ApplyError> {
    let identity = read::find_identity(&cx.txn, name)?;
    let identity = identity.ok_or_else(|| Reason::NoSuchIdentity { name: name.clone() })?;
    if revision.is_some_and(|revision| revision != identity.revision) {
        return Err(Reason::IdentityChanged { name: name.clone() }.into());
    }
    Ok(identity)
}

pub(crate) fn set_policies_bind(
    cx: &mut ApplyContext,
    bind: PoliciesBind,
) -> Result<CommandResponse, ApplyError> {
    kv::put(&mut cx.txn, iam::policies_bind_key(), &bind)?;
    // The setting travels with the cluster map, and clients keep the map with the highest epoch.
    let record = cluster::existing(cx)?;
    cluster::save_changed(cx, record)?;
    Ok(CommandResponse::Done)
}

/// Prepares the directory for identities, when it is upgraded from the feature level `from`.
pub(crate) fn upgrade(cx: &mut ApplyContext, from: u32) -> Result<(), Fatal> {
    // A new cluster takes this path. It has no bucket policy yet, so nobody relies on one that binds S3 alone.
    if from < level::BUCKET_CONFIGS && cx.has(kv::admin::cluster::key().as_bytes())? {
        kv::put(&mut cx.txn, iam::policies_bind_key(), &PoliciesBind::All)?;
    }
    account_number::reserve_all(cx)
}
