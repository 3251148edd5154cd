//! The usage of an account's containers in this partition. Zero usage is not stored.

use crate::{
    Fatal,
    kv::{Record, RecordKey, RecordKind, get, put},
    txn::Txn,
};
use kvstore::Read;
use model::{AccountName, Usage};

impl Record for Usage {}

fn key(account: &AccountName) -> RecordKey {
    RecordKey::new(RecordKind::Usage).name(account.as_str())
}

pub(crate) fn read(view: &dyn Read, account: &AccountName) -> Result<Usage, Fatal> {
    Ok(get(view, key(account).as_bytes())?.unwrap_or_default())
}

pub(crate) fn write(txn: &mut Txn, account: &AccountName, usage: Usage) -> Result<(), Fatal> {
    if usage == Usage::default() {
        txn.delete(key(account).into_bytes());
        return Ok(());
    }
    put(txn, key(account), &usage)
}
