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
use model::{AccountName, KmsKey, KmsKeyRef, Sealed};

pub(crate) fn put(cx: &mut ApplyContext, key: &KmsKey) -> Result<CommandResponse, ApplyError> {
    cluster::existing(cx)?;
    key.check().map_err(|_| Reason::InvalidKmsKey)?;
    let (account, name) = (&key.account, key.name.clone());
    let before = read::find_kms_key(&cx.txn, account, &KmsKeyRef::Name(name.clone()))?;
    let (number, created) = match (before, key.revision) {
        (None, 0) => (assign_number(cx, key)?, cx.date()),
        (Some(_), 0) => return Err(Reason::KmsKeyExists { name }.into()),
        (Some(before), revision) if revision == before.revision => {
            if !keeps_versions(&before, key) {
                return Err(Reason::InvalidKmsKey.into());
            }
            (before.number, before.created)
        }
        _ => return Err(Reason::KmsKeyChanged { name }.into()),
    };
    let (mut key, revision) = (key.clone(), cx.index);
    (key.number, key.revision, key.created) = (number, revision, created);
    kv::put(&mut cx.txn, iam::kms_key(account, number), &KmsKeyRecord(key, None))?;
    Ok(CommandResponse::Written { id: number.into(), revision, created })
}

/// The key's number is not used again. A gateway that fills the key at the same time fails on the revision.
pub(crate) fn delete(
    cx: &mut ApplyContext,
    account: &AccountName,
    name: &str,
) -> Result<CommandResponse, ApplyError> {
    let key = read::find_kms_key(&cx.txn, account, &KmsKeyRef::Name(name.to_owned()))?;
    let key = key.ok_or_else(|| Reason::NoSuchKmsKey { name: name.to_owned() })?;
    if !key.is_unused() {
        return Err(Reason::KmsKeyInUse { name: key.name }.into());
    }
    cx.txn.delete(iam::kms_name_key(account, name).into_bytes());
    cx.txn.delete(iam::kms_key(account, key.number).into_bytes());
    Ok(CommandResponse::Done)
}

fn assign_number(cx: &mut ApplyContext, key: &KmsKey) -> Result<u32, ApplyError> {
    let number = account_number::reserve(cx, &key.account, |record| record.kms_keys += 1)?.kms_keys;
    if number > KmsKey::MAX_KEYS {
        return Err(Reason::TooManyKmsKeys { account: key.account.clone() }.into());
    }
    kv::put(&mut cx.txn, iam::kms_name_key(&key.account, &key.name), &KmsKeyNumber(number))?;
    Ok(number)
}

/// Whether the objects under `before` stay readable. Only Vault rewraps a version.
fn keeps_versions(before: &KmsKey, after: &KmsKey) -> bool {
    let is_kept =
        |(old, new): (&Sealed, &Sealed)| old == new || (after.vault.is_some() && !new.0.is_empty());
    before.vault == after.vault
        && before.versions.len() <= after.versions.len()
        && before.versions.iter().zip(&after.versions).all(is_kept)
}
