//! IAM identities, such as users, groups, roles and named policies, and the APIs to which bucket policies apply.
//!
//! Every group and policy that an identity names exists, and has a *link*: an index entry that leads back to that
//! identity. A user that was created outside IAM has no identity record until its identity is first changed.

use super::{
    account_number, cluster, console, has_records,
    iam_usage::{self, StorageLimit},
    user,
};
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
    replay::Features,
};
use model::{
    AccessKeyId, Identity, IdentityKind, IdentityName, KeyHash, PoliciesBind, Role, UserName,
    iam::{BUILT_IN_POLICIES, MAX_IDENTITIES, built_in_policy},
    level,
};

/// Creates an identity, or replaces the revision that the caller has read.
pub(crate) fn put(
    cx: &mut ApplyContext,
    command: &PutIdentity,
) -> Result<CommandResponse, ApplyError> {
    cluster::existing(cx)?;
    let identity = command.identity.clone();
    identity.check().map_err(|_| Reason::InvalidIdentity { name: identity.name.clone() })?;
    if command.creates() {
        create(cx, identity, command.new_user.clone())
    } else {
        replace(cx, identity)
    }
}

/// For a user's identity, also creates the user, as a member with `key`.
fn create(
    cx: &mut ApplyContext,
    mut identity: Identity,
    key: Option<KeyHash>,
) -> Result<CommandResponse, ApplyError> {
    let name = &identity.name;
    if is_name_taken(cx, name)? {
        return Err(Reason::IdentityExists { name: name.clone() }.into());
    }
    if let Some(user) = name.user_name() {
        user::put(cx, &PutUser { name: user, role: Some(Role::Member), key, create: true })?;
    }
    identity.id = name.id_at(cx.log_time().as_micros());
    identity.created = cx.date().as_micros();

    let bytes = iam_usage::of_identity(&identity);
    iam_usage::resize(cx, name.account.as_ref(), 0, bytes, StorageLimit::Enforced)?;
    if let Some(account) = &name.account {
        let counts =
            account_number::update_counts(cx, account, |_, counts| counts.identities += 1)?;
        if counts.identities > MAX_IDENTITIES {
            return Err(Reason::TooManyIdentities { account: account.clone() }.into());
        }
    }
    add_links(cx, &identity)?;
    Ok(write(cx, identity)?)
}

/// Removes the old record and its links, and writes new ones. A user may have had no record so far.
fn replace(cx: &mut ApplyContext, mut identity: Identity) -> Result<CommandResponse, ApplyError> {
    let name = &identity.name;
    let before = existing(cx, name, Some(identity.revision))?;
    // Every user begins with revision 0, so only the id shows that the user was created again.
    let is_recreated = identity.id != before.id;
    let revives_sessions = identity.session_generation < before.session_generation;
    if is_recreated || revives_sessions {
        return Err(Reason::IdentityChanged { name: name.clone() }.into());
    }
    identity.created = before.created;
    let revokes_sessions = identity.session_generation > before.session_generation;
    if revokes_sessions && cx.partition.feature_level >= level::ENDED_LOGINS {
        console::remove_all(cx, name)?;
        if let Some(user) = name.user_name() {
            user::end_logins(cx, &user)?;
        }
    }

    let bytes_before = remove_record(cx, name)?;
    let bytes = iam_usage::of_identity(&identity);
    let is_guaranteed = bytes <= iam_usage::GUARANTEED_BYTES;
    let limit = if is_guaranteed { StorageLimit::Waived } else { StorageLimit::Enforced };
    iam_usage::resize(cx, name.account.as_ref(), bytes_before, bytes, limit)?;
    if let Some(account) = &name.account {
        // `remove_record` has subtracted the old record, if there was one. `MAX_IDENTITIES` is not checked: it must
        // always be possible to restrict an existing user, even if that takes the user's first record.
        account_number::update_counts(cx, account, |_, counts| counts.identities += 1)?;
    }
    add_links(cx, &identity)?;
    Ok(write(cx, identity)?)
}

/// Whether a built-in policy, an identity or a user has this name, regardless of case.
fn is_name_taken(cx: &ApplyContext, name: &IdentityName) -> Result<bool, Fatal> {
    let is_built_in = name.kind == IdentityKind::Policy
        && BUILT_IN_POLICIES.iter().any(|(known, _)| known.eq_ignore_ascii_case(&name.name));
    if is_built_in || has_records(cx, &iam::any_case(name))? {
        return Ok(true);
    }
    match name.user_name() {
        Some(user) => user::exists_in_any_case(cx, &user),
        None => Ok(false),
    }
}

/// Writes the links from an identity's groups and policies, which must exist.
fn add_links(cx: &mut ApplyContext, identity: &Identity) -> Result<(), ApplyError> {
    for target in targets(identity) {
        let is_built_in =
            target.kind == IdentityKind::Policy && built_in_policy(&target.name).is_some();
        if !is_built_in {
            existing(cx, &target, None)?;
        }
        kv::put(&mut cx.txn, iam::link_key(&target, &identity.name), &identity.name)?;
    }
    Ok(())
}

fn write(cx: &mut ApplyContext, mut identity: Identity) -> Result<CommandResponse, Fatal> {
    identity.revision = cx.index;
    let Identity { id, revision, created, .. } = identity;
    kv::put(&mut cx.txn, iam::key(&identity.name), &IdentityRecord(identity, None))?;
    Ok(CommandResponse::Written { id, revision, created })
}

/// Deletes an identity that no other identity names. A user's identity is deleted together with the user.
pub(crate) fn delete(
    cx: &mut ApplyContext,
    name: &IdentityName,
    revision: Option<u64>,
) -> Result<CommandResponse, ApplyError> {
    existing(cx, name, revision)?;
    if let Some(user) = name.user_name() {
        // Otherwise a tenant could end a suspension through IAM, by deleting the user and creating it again.
        if user::is_suspended(cx, &user)? {
            return Err(Reason::SuspendedUserDeleted { user }.into());
        }
        return user::delete(cx, &user);
    }
    if let Some(link) = kv::scan(&cx.txn, &iam::links(name)).next() {
        let (key, value) = link?;
        let holder = kv::decode(&key, &value)?;
        return Err(Reason::IdentityInUse { name: name.clone(), holder }.into());
    }
    remove(cx, name)?;
    Ok(CommandResponse::Done)
}

/// Removes the record of an identity, and subtracts its bytes from the account's usage.
pub(super) fn remove(cx: &mut ApplyContext, name: &IdentityName) -> Result<(), ApplyError> {
    console::remove_all(cx, name)?;
    let bytes = remove_record(cx, name)?;
    Ok(iam_usage::release(cx, name.account.as_ref(), bytes)?)
}

/// Removes the record of an identity, if there is one, and the links from its groups and policies. Returns the record's
/// bytes, which the caller subtracts from the account's usage.
fn remove_record(cx: &mut ApplyContext, name: &IdentityName) -> Result<u64, ApplyError> {
    let Some(identity) = iam::read(&cx.txn, name)? else { return Ok(0) };
    cx.txn.delete(iam::key(name).into_bytes());
    for target in targets(&identity) {
        cx.txn.delete(iam::link_key(&target, name).into_bytes());
    }
    if let Some(account) = &name.account {
        account_number::update_counts(cx, account, |txn, counts| {
            txn.decrease("account.identities", &mut counts.identities, 1);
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

/// The identity, which must have `revision` if one is given.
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

/// Sets the APIs to which bucket policies apply.
pub(crate) fn set_policies_bind(
    cx: &mut ApplyContext,
    bind: PoliciesBind,
) -> Result<CommandResponse, ApplyError> {
    kv::put(&mut cx.txn, iam::policies_bind_key(), &bind)?;
    // The setting travels with the cluster map, and clients keep the map with the highest epoch.
    cluster::advance_epoch(cx)?;
    Ok(CommandResponse::Done)
}

/// Prepares the directory for identities, when it is upgraded from a level without them.
pub(crate) fn upgrade(cx: &mut ApplyContext, from: Features) -> Result<(), Fatal> {
    // Bucket policies used to bind S3 alone. A cluster that could not have any yet cannot rely on
    // that, so its policies bind all APIs.
    let predates_bucket_policies = !from.has_bucket_policies();
    if predates_bucket_policies && is_directory(cx)? {
        kv::put(&mut cx.txn, iam::policies_bind_key(), &PoliciesBind::All)?;
    }
    account_number::reserve_all(cx)
}

/// Lets bucket policies bind all APIs. Without this record they bind S3 alone.
pub(crate) fn bind_all_apis(cx: &mut ApplyContext) -> Result<(), Fatal> {
    if is_directory(cx)? {
        kv::put(&mut cx.txn, iam::policies_bind_key(), &PoliciesBind::All)?;
    }
    Ok(())
}

fn is_directory(cx: &ApplyContext) -> Result<bool, Fatal> {
    cx.has(kv::admin::cluster::key().as_bytes())
}
