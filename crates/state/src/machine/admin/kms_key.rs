//! KMS keys.

use super::{account_number, cluster};
use crate::{
    CommandResponse,
    error::ApplyError,
    kv::{
        self,
        admin::iam::{self, KmsKeyNumber, KmsKeyRecord},
    },
    machine::ApplyContext,
    read,
    reason::Reason,
};
use model::{AccountName, KmsKey, KmsKeyRef};

/// Creates a key, or replaces the revision that the caller has read.
pub(crate) fn put(cx: &mut ApplyContext, key: &KmsKey) -> Result<CommandResponse, ApplyError> {
    cluster::existing(cx)?;
    key.check().map_err(|_| Reason::InvalidKmsKey)?;
    let is_new = key.revision == 0;
    if is_new { create(cx, key.clone()) } else { replace(cx, key.clone()) }
}

fn create(cx: &mut ApplyContext, mut key: KmsKey) -> Result<CommandResponse, ApplyError> {
    if find(cx, &key.account, &key.name)?.is_some() {
        return Err(Reason::KmsKeyExists { name: key.name }.into());
    }
    key.number = assign_number(cx, &key)?;
    key.created = cx.date().as_micros();
    write(cx, key)
}

fn replace(cx: &mut ApplyContext, mut key: KmsKey) -> Result<CommandResponse, ApplyError> {
    let before = match find(cx, &key.account, &key.name)? {
        Some(before) if before.revision == key.revision => before,
        _ => return Err(Reason::KmsKeyChanged { name: key.name }.into()),
    };
    if !keeps_versions(&before, &key) {
        return Err(Reason::InvalidKmsKey.into());
    }
    key.number = before.number;
    key.created = before.created;
    write(cx, key)
}

fn write(cx: &mut ApplyContext, mut key: KmsKey) -> Result<CommandResponse, ApplyError> {
    key.revision = cx.index;
    let KmsKey { number, revision, created, .. } = key;
    kv::put(&mut cx.txn, iam::kms_key(&key.account, number), &KmsKeyRecord(key, None))?;
    Ok(CommandResponse::Written { id: number.into(), revision, created })
}

/// Deletes a key under which no data can exist. Its number is not used again. A gateway that generates the key's first
/// version at the same time is rejected, because the revision that it read is gone.
pub(crate) fn delete(
    cx: &mut ApplyContext,
    account: &AccountName,
    name: &str,
) -> Result<CommandResponse, ApplyError> {
    let key = find(cx, account, name)?;
    let key = key.ok_or_else(|| Reason::NoSuchKmsKey { name: name.to_owned() })?;
    if !key.is_unused() {
        return Err(Reason::KmsKeyInUse { name: key.name }.into());
    }
    cx.txn.delete(iam::kms_name_key(account, name).into_bytes());
    cx.txn.delete(iam::kms_key(account, key.number).into_bytes());
    Ok(CommandResponse::Done)
}

fn assign_number(cx: &mut ApplyContext, key: &KmsKey) -> Result<u32, ApplyError> {
    let counts = account_number::update_counts(cx, &key.account, |_, counts| counts.kms_keys += 1)?;
    let number = counts.kms_keys;
    if number > KmsKey::MAX_KEYS {
        return Err(Reason::TooManyKmsKeys { account: key.account.clone() }.into());
    }
    kv::put(&mut cx.txn, iam::kms_name_key(&key.account, &key.name), &KmsKeyNumber(number))?;
    Ok(number)
}

/// Whether the objects under `before` stay readable: every version must stay as it is, unless Vault has rewrapped it.
fn keeps_versions(before: &KmsKey, after: &KmsKey) -> bool {
    if before.vault != after.vault || after.versions.len() < before.versions.len() {
        return false;
    }
    before.versions.iter().zip(&after.versions).all(|(old, new)| {
        let is_wrapped_by_vault = after.vault.is_some() && !new.0.is_empty();
        old == new || is_wrapped_by_vault
    })
}

fn find(
    cx: &ApplyContext,
    account: &AccountName,
    name: &str,
) -> Result<Option<KmsKey>, ApplyError> {
    Ok(read::find_kms_key(&cx.txn, account, &KmsKeyRef::Name(name.to_owned()))?)
}
