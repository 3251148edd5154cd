//! Identities, account numbers, KMS keys and the reach of bucket policies (only in the directory).

use crate::{
    Fatal, Reserved,
    kv::{self, Record, RecordKey, RecordKind, key::KeyParser},
};
use kvstore::Read;
use model::{AccountName, Identity, IdentityName, KmsKey, PoliciesBind};
use serde::{Deserialize, Serialize};

#[derive(Serialize, Deserialize)]
pub(crate) struct IdentityRecord(pub(crate) Identity, pub(crate) Option<Reserved>);

/// The account that has a number. The record is never removed, because policies and sealed keys contain the number.
#[derive(Serialize, Deserialize)]
pub(crate) struct NumberedAccount {
    pub(crate) name: AccountName,
    /// The number of its identity records.
    pub(crate) identities: usize,
    /// The number of its KMS keys.
    pub(crate) kms_keys: u32,
    pub(crate) reserved: Option<Reserved>,
}

#[derive(Serialize, Deserialize)]
pub(crate) struct KmsKeyRecord(pub(crate) KmsKey, pub(crate) Option<Reserved>);

#[derive(Serialize, Deserialize)]
pub(crate) struct KmsKeyNumber(pub(crate) u32);

/// The bytes that an account's identities and access keys count.
#[derive(Serialize, Deserialize)]
pub(crate) struct IamBytes(pub(crate) u64);

impl Record for IamBytes {}
impl Record for IdentityRecord {}
impl Record for IdentityName {}
impl Record for NumberedAccount {}
impl Record for KmsKeyRecord {}
impl Record for KmsKeyNumber {}
impl Record for PoliciesBind {}

fn account_and_kind(record: RecordKind, name: &IdentityName) -> RecordKey {
    let account = name.account.as_ref().map_or("", AccountName::as_str);
    RecordKey::new(record).name(account).u8(name.kind as u8)
}

pub(crate) fn all() -> RecordKey {
    RecordKey::new(RecordKind::Identity)
}

pub(crate) fn bytes_key(account: &AccountName) -> RecordKey {
    RecordKey::new(RecordKind::IamBytes).name(account.as_str())
}

/// Parses a key in which a name in lower case and the name itself follow `prefix`.
pub(crate) fn name_after(prefix: &RecordKey, key: &[u8]) -> Result<String, Fatal> {
    let mut parts = KeyParser(key.get(prefix.as_bytes().len()..).unwrap_or_default());
    let name = parts.name().and_then(|_lowercase| parts.name());
    name.and_then(|name| parts.end(name)).ok_or_else(|| kv::malformed_key(key))
}

/// The key prefix of the identities with the account and the kind of `name`.
pub(crate) fn same_kind(name: &IdentityName) -> RecordKey {
    account_and_kind(RecordKind::Identity, name)
}

/// The key prefix of the identities whose names differ from `name` at most in case.
pub(crate) fn any_case(name: &IdentityName) -> RecordKey {
    same_kind(name).name(&name.name.to_ascii_lowercase())
}

pub(crate) fn key(name: &IdentityName) -> RecordKey {
    any_case(name).name(&name.name)
}

pub(crate) fn read(view: &dyn Read, name: &IdentityName) -> Result<Option<Identity>, Fatal> {
    Ok(kv::get::<IdentityRecord>(view, key(name).as_bytes())?.map(|record| record.0))
}

/// The key prefix of the links to a group or policy.
pub(crate) fn links(target: &IdentityName) -> RecordKey {
    account_and_kind(RecordKind::IdentityLink, target).name(&target.name)
}

pub(crate) fn link_key(target: &IdentityName, holder: &IdentityName) -> RecordKey {
    links(target).u8(holder.kind as u8).name(&holder.name)
}

pub(crate) fn numbers() -> RecordKey {
    RecordKey::new(RecordKind::AccountNumber)
}

/// The key prefix of the KMS keys of one account, or of all.
pub(crate) fn kms_keys(account: Option<&AccountName>) -> RecordKey {
    let all = RecordKey::new(RecordKind::KmsKey);
    match account {
        Some(account) => all.name(account.as_str()),
        None => all,
    }
}

pub(crate) fn kms_key(account: &AccountName, number: u32) -> RecordKey {
    kms_keys(Some(account)).u32(number)
}

pub(crate) fn kms_name_key(account: &AccountName, name: &str) -> RecordKey {
    RecordKey::new(RecordKind::KmsKeyName).name(account.as_str()).name(name)
}

pub(crate) fn policies_bind_key() -> RecordKey {
    RecordKey::new(RecordKind::PoliciesBind)
}
