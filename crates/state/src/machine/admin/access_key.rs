//! Access keys and the master key.

use super::{cluster, deleted_key, iam_usage, identity};
use crate::{
    AccessKeyRef, CommandResponse, Fatal, PutAccessKey, PutExpiringKey, PutMasterKey,
    error::ApplyError,
    kv::{
        self, IndexEntry,
        admin::access_key::{self, AccessKeyRecord, KeyExpiry, MasterKey, UserRestrictions},
    },
    machine::ApplyContext,
    read,
    reason::Reason,
};
use model::{AccessKeyId, MAX_ACCESS_KEYS, UserName, level};

/// The maximum size of a key's policy, the same as for a bucket policy on AWS.
const MAX_POLICY_BYTES: usize = 20 * 1024;

/// The size of an encrypted copy of the master key: nonce, key and tag.
const ENCRYPTED_KEY_BYTES: usize = 12 + 32 + 16;

pub(crate) fn put_master(
    cx: &mut ApplyContext,
    command: &PutMasterKey,
) -> Result<CommandResponse, ApplyError> {
    cluster::existing(cx)?;
    let PutMasterKey { expected, seals } = command;
    if !(1..=2).contains(&seals.len())
        || seals.iter().any(|seal| seal.0.len() != ENCRYPTED_KEY_BYTES)
    {
        return Err(Reason::InvalidMasterKey { length: ENCRYPTED_KEY_BYTES }.into());
    }
    if read::master_key(&cx.txn)? != *expected {
        return Err(Reason::MasterKeyChanged.into());
    }
    kv::put(&mut cx.txn, access_key::master_key(), &MasterKey(seals.clone()))?;
    Ok(CommandResponse::Done)
}

pub(crate) fn put(
    cx: &mut ApplyContext,
    command: &PutAccessKey,
) -> Result<CommandResponse, ApplyError> {
    let (id, record) = match command.clone() {
        PutAccessKey::New { id, user, secret, policy }
        | PutAccessKey::Own { id, user, secret, policy } => {
            check_new(cx, &id, &user)?;
            kv::put(&mut cx.txn, access_key::index_key(&user, &id), &IndexEntry)?;
            let is_own = matches!(command, PutAccessKey::Own { .. });
            let by_user = UserRestrictions { disabled: false, policy: is_own && policy.is_some() };
            deleted_key::reuse(cx, &id, is_own.then_some(&user))?;
            let record = AccessKeyRecord {
                user,
                secret,
                created: cx.now(),
                enabled: true,
                policy,
                by_user,
                expiry: None,
                is_created_by_user: is_own && cx.partition.feature_level >= level::KEY_EXPIRY,
            };
            (id, record)
        }
        PutAccessKey::Secret { id, user, secret } => {
            let key = AccessKeyRef { id, acting_user: Some(user) };
            let record = existing(cx, &key)?;
            (key.id, AccessKeyRecord { secret, ..record })
        }
        PutAccessKey::Existing { key, enabled, policy } => {
            let mut record = existing(cx, &key)?;
            let is_user = key.acting_user.is_some() && cx.has_quotas();
            if let Some(enabled) = enabled {
                if !(is_user && record.is_disabled_by_operator()) {
                    (record.enabled, record.by_user.disabled) = (enabled, is_user && !enabled);
                } else if enabled {
                    return Err(Reason::KeyDisabledByOperator { key: key.id }.into());
                }
            }
            if let Some(policy) = policy {
                if !(is_user && record.has_policy_of_operator()) {
                    record.by_user.policy = is_user && policy.is_some();
                    record.policy = policy;
                } else if policy != record.policy {
                    return Err(Reason::KeyPolicySetByOperator { key: key.id }.into());
                }
            }
            (key.id, record)
        }
    };
    if record.policy.as_ref().is_some_and(|policy| policy.len() > MAX_POLICY_BYTES) {
        return Err(Reason::KeyPolicyTooLong { max: MAX_POLICY_BYTES }.into());
    }
    let bytes_before = access_key::read(&cx.txn, &id)?.as_ref().map_or(0, iam_usage::of_key);
    let bytes = iam_usage::of_key(&record);
    // An operator can restrict a key in a full account too.
    let is_operator_change =
        matches!(command, PutAccessKey::Existing { key, .. } if key.acting_user.is_none());
    iam_usage::resize(cx, record.user.account(), bytes_before, bytes, is_operator_change)?;
    kv::put(&mut cx.txn, access_key::key(&id), &record)?;
    Ok(CommandResponse::AccessKey { created: record.created })
}

pub(crate) fn put_expiring(
    cx: &mut ApplyContext,
    command: &PutExpiringKey,
) -> Result<CommandResponse, ApplyError> {
    let response = put(cx, &command.put)?;
    let (id, is_by_user) = match &command.put {
        PutAccessKey::New { id, .. } | PutAccessKey::Secret { id, .. } => (id, false),
        PutAccessKey::Own { id, .. } => (id, true),
        PutAccessKey::Existing { key, .. } => (&key.id, key.acting_user.is_some()),
    };
    let mut record: AccessKeyRecord = kv::required(&cx.txn, &access_key::key(id))?;
    record.expiry = match (record.expiry_of_operator(), command.expires) {
        // An earlier expiry stays the operator's, or the user could then remove it.
        (Some(latest), Some(at)) if at <= latest => Some(KeyExpiry { at, is_by_user: false }),
        (Some(_), _) if is_by_user => {
            return Err(Reason::KeyExpirySetByOperator { key: id.clone() }.into());
        }
        (_, expires) => expires.map(|at| KeyExpiry { at, is_by_user }),
    };
    kv::put(&mut cx.txn, access_key::key(id), &record)?;
    Ok(response)
}

fn check_new(cx: &ApplyContext, id: &AccessKeyId, user: &UserName) -> Result<(), ApplyError> {
    let reason = if read::find_user(&cx.txn, user)?.is_none() {
        Reason::NoSuchUser { user: user.clone() }
    } else if cx.has(access_key::key(id).as_bytes())? {
        Reason::AccessKeyExists { key: id.clone() }
    } else if ids_of(cx, user)?.len() >= MAX_ACCESS_KEYS {
        Reason::TooManyAccessKeys { user: user.clone() }
    } else {
        return Ok(());
    };
    Err(reason.into())
}

pub(crate) fn delete(
    cx: &mut ApplyContext,
    key: &AccessKeyRef,
) -> Result<CommandResponse, ApplyError> {
    let record = existing(cx, key)?;
    let had_limits = identity::remove_key_limits(cx, &record.user, &key.id)?;
    // Otherwise the user could delete the key and create the same one again, without the restriction.
    let is_restricted = had_limits
        || record.is_disabled_by_operator()
        || record.has_policy_of_operator()
        || record.expiry_of_operator().is_some();
    if is_restricted && key.acting_user.is_some() && cx.has_quotas() {
        return Err(Reason::KeyRestrictedByOperator { key: key.id.clone() }.into());
    }
    remove(cx, &record.user, &key.id)?;
    let is_by_user = key.acting_user.is_some();
    deleted_key::record(cx, &record.user, std::slice::from_ref(&key.id), is_by_user)?;
    Ok(CommandResponse::Done)
}

/// Removes the keys of a user, so that a later user of the same name does not inherit them.
pub(crate) fn remove_all(cx: &mut ApplyContext, user: &UserName) -> Result<(), Fatal> {
    let ids = ids_of(cx, user)?;
    for id in &ids {
        remove(cx, user, id)?;
    }
    deleted_key::record(cx, user, &ids, false)
}

fn remove(cx: &mut ApplyContext, user: &UserName, id: &AccessKeyId) -> Result<(), Fatal> {
    let bytes = access_key::read(&cx.txn, id)?.as_ref().map_or(0, iam_usage::of_key);
    cx.txn.delete(access_key::key(id).into_bytes());
    cx.txn.delete(access_key::index_key(user, id).into_bytes());
    iam_usage::release(cx, user.account(), bytes)
}

fn ids_of(cx: &ApplyContext, user: &UserName) -> Result<Vec<AccessKeyId>, Fatal> {
    kv::scan(&cx.txn, &access_key::user_prefix(user))
        .map(|pair| access_key::parse_index_key(&pair?.0))
        .collect()
}

fn existing(
    cx: &ApplyContext,
    AccessKeyRef { id, acting_user }: &AccessKeyRef,
) -> Result<AccessKeyRecord, ApplyError> {
    let record = access_key::read(&cx.txn, id)?;
    let missing = || Reason::NoSuchAccessKey { key: id.clone() };
    Ok(record
        .filter(|key| acting_user.as_ref().is_none_or(|user| *user == key.user))
        .ok_or_else(missing)?)
}
