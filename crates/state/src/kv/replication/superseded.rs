//! The data that a source's queued names have lost. With it, a reader of several queues misses no object that moves on.

use crate::{
    Fatal,
    kv::{self, Record, RecordKey, RecordKind},
    txn::Txn,
};
use kvstore::Read;
use model::{ContainerId, Fingerprint, Superseded};

impl Record for Superseded {}

pub(crate) fn key(id: &ContainerId) -> RecordKey {
    RecordKey::new(RecordKind::Superseded).bytes(&id.0)
}

pub(crate) fn read(view: &dyn Read, id: &ContainerId) -> Result<Superseded, Fatal> {
    Ok(kv::get(view, key(id).as_bytes())?.unwrap_or_default())
}

pub(crate) fn add(txn: &mut Txn, id: &ContainerId, data: Fingerprint) -> Result<(), Fatal> {
    let mut superseded = read(txn, id)?;
    superseded.add(data);
    kv::put(txn, key(id), &superseded)
}
