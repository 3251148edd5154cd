//! Access keys and the master key.
//!
//! A key is *restricted* if it is disabled, or has a policy, an expiry or limits. Users can lift the restrictions that
//! they have set themselves, but not those of an operator.

use super::{
    KeyActor, cluster, deleted_key,
    iam_usage::{self, StorageLimit},
    identity, members,
};
use crate::{
    AccessKeyRef, CommandResponse, Fatal, PutAccessKey, PutExpiringKey, PutMasterKey,
    error::ApplyError,
    kv::{
        self, IndexEntry,
        admin::access_key::{
            self, AccessKeyRecord, KeyExpiry, KeyUse, MasterKey, UserRestrictions,
        },
    },
    machine::ApplyContext,
    read,
    reason::Reason,
};
use model::{AccessKeyId, MAX_ACCESS_KEYS, Sealed, UserName, level};

/// The maximum size of a key's policy, the same as for a bucket policy on AWS.
const MAX_POLICY_BYTES: usize = 20 * 1024;

/// The size of an encrypted copy of the master key: nonce, key and tag.
const ENCRYPTED_KEY_BYTES: usize = 12 + 32 + 16;

/// Replaces the encrypted copies of the master key, one for each valid cluster secret, by compare-and-set.
pub(crate) fn put_master(
    cx: &mut ApplyContext,
    command: &PutMasterKey,
) -> Result<CommandResponse, ApplyError> {
    cluster::existing(cx)?;
    let PutMasterKey { expected, seals } = command;
    let has_valid_count = (1..=2).contains(&seals.len());
    let has_valid_lengths = seals.iter().all(|seal| seal.0.len() == ENCRYPTED_KEY_BYTES);
    if !has_valid_count || !has_valid_lengths {
        return Err(Reason::InvalidMasterKey { length: ENCRYPTED_KEY_BYTES }.into());
    }
    if read::master_key(&cx.txn)? != *expected {
        return Err(Reason::MasterKeyChanged.into());
    }
    // A join token from before a rotation would fetch the new cluster secret.
    if !expected.is_empty() && cx.partition.feature_level >= level::ENDED_LOGINS {
        members::drop_all_tokens(cx)?;
    }
    kv::put(&mut cx.txn, access_key::master_key(), &MasterKey(seals.clone()))?;
    Ok(CommandResponse::Done)
}

/// Creates a key, or changes its secret or its restrictions.
pub(crate) fn put(
    cx: &mut ApplyContext,
    command: &PutAccessKey,
) -> Result<CommandResponse, ApplyError> {
    match command.clone() {
        PutAccessKey::New { id, user, secret, policy } => {
            create(cx, &id, user, secret, KeyScope::S3(policy), KeyActor::Operator)
        }
        PutAccessKey::Own { id, user, secret, policy } => {
            create(cx, &id, user, secret, KeyScope::S3(policy), KeyActor::User)
        }
        PutAccessKey::Admin { id, user, secret, is_own } => {
            create(cx, &id, user, secret, KeyScope::Admin, creator(is_own))
        }
        PutAccessKey::Secret { id, user, secret } => {
            let key = AccessKeyRef { id, acting_user: Some(user) };
            let mut record = existing(cx, &key)?;
            record.secret = secret;
            save(cx, &key.id, &record, StorageLimit::Enforced)
        }
        PutAccessKey::Existing { key, enabled, policy } => {
            let mut record = existing(cx, &key)?;
            if let Some(enabled) = enabled {
                set_enabled(cx, &key, &mut record, enabled)?;
            }
            if let Some(policy) = policy {
                set_policy(cx, &key, &mut record, policy)?;
            }
            let limit = match actor(&key) {
                // An operator can restrict a key in a full account too.
                KeyActor::Operator => StorageLimit::Waived,
                KeyActor::User => StorageLimit::Enforced,
            };
            save(cx, &key.id, &record, limit)
        }
    }
}

/// What a new key is for.
enum KeyScope {
    /// With the key's policy.
    S3(Option<String>),
    Admin,
}

fn creator(is_own: bool) -> KeyActor {
    if is_own { KeyActor::User } else { KeyActor::Operator }
}

fn create(
    cx: &mut ApplyContext,
    id: &AccessKeyId,
    user: UserName,
    secret: Sealed,
    scope: KeyScope,
    actor: KeyActor,
) -> Result<CommandResponse, ApplyError> {
    let (policy, is_admin) = match scope {
        KeyScope::S3(policy) => (policy, false),
        KeyScope::Admin => (None, true),
    };
    check_new(cx, id, &user)?;
    kv::put(&mut cx.txn, access_key::index_key(&user, id), &IndexEntry)?;
    deleted_key::reuse(cx, id, &user, actor)?;
    let is_by_user = actor == KeyActor::User;
    let by_user = UserRestrictions { disabled: false, policy: is_by_user && policy.is_some() };
    let record = AccessKeyRecord {
        user,
        secret,
        created: cx.log_time(),
        enabled: true,
        policy,
        by_user,
        expiry: None,
        is_created_by_user: is_by_user && cx.features().reserves_key_ids(),
        is_admin,
    };
    save(cx, id, &record, StorageLimit::Enforced)
}

fn set_enabled(
    cx: &ApplyContext,
    key: &AccessKeyRef,
    record: &mut AccessKeyRecord,
    enabled: bool,
) -> Result<(), Reason> {
    let is_by_user = counts_as_user(cx, key);
    if is_by_user && record.is_disabled_by_operator() {
        if enabled {
            return Err(Reason::KeyDisabledByOperator { key: key.id.clone() });
        }
        // Disabling the key again must not make the restriction the user's.
        return Ok(());
    }
    record.enabled = enabled;
    record.by_user.disabled = is_by_user && !enabled;
    Ok(())
}

fn set_policy(
    cx: &ApplyContext,
    key: &AccessKeyRef,
    record: &mut AccessKeyRecord,
    policy: Option<String>,
) -> Result<(), Reason> {
    let is_by_user = counts_as_user(cx, key);
    if is_by_user && record.has_policy_of_operator() {
        if policy != record.policy {
            return Err(Reason::KeyPolicySetByOperator { key: key.id.clone() });
        }
        // Setting the same policy again must not make the restriction the user's.
        return Ok(());
    }
    record.by_user.policy = is_by_user && policy.is_some();
    record.policy = policy;
    Ok(())
}

fn actor(key: &AccessKeyRef) -> KeyActor {
    if key.acting_user.is_some() { KeyActor::User } else { KeyActor::Operator }
}

/// Whether a change of restrictions counts as the user's. Below feature level 12, which `has_quotas` tests, keys do not
/// record who restricted them, and every change counts as an operator's.
fn counts_as_user(cx: &ApplyContext, key: &AccessKeyRef) -> bool {
    actor(key) == KeyActor::User && cx.features().has_quotas()
}

/// Checks the size of a key, counts it for the account, and writes the key.
fn save(
    cx: &mut ApplyContext,
    id: &AccessKeyId,
    record: &AccessKeyRecord,
    limit: StorageLimit,
) -> Result<CommandResponse, ApplyError> {
    if record.policy.as_ref().is_some_and(|policy| policy.len() > MAX_POLICY_BYTES) {
        return Err(Reason::KeyPolicyTooLong { max: MAX_POLICY_BYTES }.into());
    }
    let bytes_before = stored_bytes(cx, id)?;
    let bytes = iam_usage::of_key(record);
    iam_usage::resize(cx, record.user.account(), bytes_before, bytes, limit)?;
    kv::put(&mut cx.txn, access_key::key(id), record)?;
    Ok(CommandResponse::AccessKey { created: record.created.as_micros() })
}

fn stored_bytes(cx: &ApplyContext, id: &AccessKeyId) -> Result<u64, Fatal> {
    let Some(record) = access_key::read(&cx.txn, id)? else { return Ok(0) };
    Ok(iam_usage::of_key(&record))
}

/// As [`put`], and then sets or removes the key's expiry.
pub(crate) fn put_expiring(
    cx: &mut ApplyContext,
    command: &PutExpiringKey,
) -> Result<CommandResponse, ApplyError> {
    let response = put(cx, &command.put)?;
    let expires = command.expires;
    match &command.put {
        PutAccessKey::New { id, .. } | PutAccessKey::Secret { id, .. } => {
            set_expiry(cx, id, expires, KeyActor::Operator)?;
        }
        PutAccessKey::Own { id, .. } => set_expiry(cx, id, expires, KeyActor::User)?,
        PutAccessKey::Admin { id, is_own, .. } => set_expiry(cx, id, expires, creator(*is_own))?,
        PutAccessKey::Existing { key, .. } => set_expiry(cx, &key.id, expires, actor(key))?,
    }
    Ok(response)
}

/// A user can bring an operator's expiry forward, but cannot postpone or remove it.
fn set_expiry(
    cx: &mut ApplyContext,
    id: &AccessKeyId,
    expires: Option<u64>,
    actor: KeyActor,
) -> Result<(), ApplyError> {
    let mut record: AccessKeyRecord = kv::required(&cx.txn, &access_key::key(id))?;
    let mut is_by_user = actor == KeyActor::User;
    if let Some(operator_expiry) = record.expiry_of_operator() {
        let extends_lifetime = expires.is_none_or(|at| at > operator_expiry);
        if is_by_user && extends_lifetime {
            return Err(Reason::KeyExpirySetByOperator { key: id.clone() }.into());
        }
        // An earlier expiry stays the operator's, or the user could then remove it.
        is_by_user = false;
    }
    record.expiry = expires.map(|at| KeyExpiry { at, is_by_user });
    Ok(kv::put(&mut cx.txn, access_key::key(id), &record)?)
}

/// Skips the keys that were deleted meanwhile, or that another gateway has just reported.
pub(crate) fn record_uses(
    cx: &mut ApplyContext,
    ids: &[AccessKeyId],
) -> Result<CommandResponse, ApplyError> {
    let seconds = cx.date().second().as_secs();
    for id in ids {
        let found = read::find_access_key(&cx.txn, id)?;
        if found.is_some_and(|(details, _secret)| details.is_use_due(seconds)) {
            kv::put(&mut cx.txn, access_key::use_key(id), &KeyUse { seconds, reserved: None })?;
        }
    }
    Ok(CommandResponse::Done)
}

fn check_new(cx: &ApplyContext, id: &AccessKeyId, user: &UserName) -> Result<(), ApplyError> {
    if read::find_user(&cx.txn, user)?.is_none() {
        return Err(Reason::NoSuchUser { user: user.clone() }.into());
    }
    if cx.has(access_key::key(id).as_bytes())? {
        return Err(Reason::AccessKeyExists { key: id.clone() }.into());
    }
    if ids_of(cx, user)?.len() >= MAX_ACCESS_KEYS {
        return Err(Reason::TooManyAccessKeys { user: user.clone() }.into());
    }
    Ok(())
}

/// Users cannot delete a key that an operator has restricted: they could create it again without the restriction.
pub(crate) fn delete(
    cx: &mut ApplyContext,
    key: &AccessKeyRef,
) -> Result<CommandResponse, ApplyError> {
    let record = existing(cx, key)?;
    let had_limits = identity::remove_key_limits(cx, &record.user, &key.id)?;
    let is_restricted = had_limits
        || record.is_disabled_by_operator()
        || record.has_policy_of_operator()
        || record.expiry_of_operator().is_some();
    if is_restricted && counts_as_user(cx, key) {
        return Err(Reason::KeyRestrictedByOperator { key: key.id.clone() }.into());
    }
    remove(cx, &record.user, &key.id)?;
    deleted_key::record(cx, &record.user, std::slice::from_ref(&key.id), actor(key))?;
    Ok(CommandResponse::Done)
}

/// Removes the keys of a user, so that a later user of the same name does not inherit them.
pub(crate) fn remove_all(cx: &mut ApplyContext, user: &UserName) -> Result<(), Fatal> {
    let ids = ids_of(cx, user)?;
    for id in &ids {
        remove(cx, user, id)?;
    }
    deleted_key::record(cx, user, &ids, KeyActor::Operator)
}

fn remove(cx: &mut ApplyContext, user: &UserName, id: &AccessKeyId) -> Result<(), Fatal> {
    let bytes = stored_bytes(cx, id)?;
    cx.txn.delete(access_key::key(id).into_bytes());
    cx.txn.delete(access_key::index_key(user, id).into_bytes());
    let use_key = access_key::use_key(id);
    if cx.has(use_key.as_bytes())? {
        cx.txn.delete(use_key.into_bytes());
    }
    iam_usage::release(cx, user.account(), bytes)
}

fn ids_of(cx: &ApplyContext, user: &UserName) -> Result<Vec<AccessKeyId>, Fatal> {
    let mut ids = Vec::new();
    for pair in kv::scan(&cx.txn, &access_key::user_prefix(user)) {
        let (key, _) = pair?;
        ids.push(access_key::parse_index_key(&key)?);
    }
    Ok(ids)
}

/// The record of a key. To a user, the keys of other users are missing.
fn existing(cx: &ApplyContext, key: &AccessKeyRef) -> Result<AccessKeyRecord, ApplyError> {
    let missing = || Reason::NoSuchAccessKey { key: key.id.clone() };
    let record = access_key::read(&cx.txn, &key.id)?.ok_or_else(missing)?;
    if let Some(user) = &key.acting_user
        && *user != record.user
    {
        return Err(missing().into());
    }
    Ok(record)
}
