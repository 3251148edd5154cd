//! User properties of accounts and containers. They have their own keys, because they may be large, and neither
//! listings nor counters need them. Without properties there is no record.

use super::{Record, RecordKey, RecordKind, get, put};
use crate::{Fatal, txn::Txn};
use kvstore::Read;
use model::{AccountName, ContainerId, ObjectName, Version};
use serde::{Deserialize, Serialize};

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
struct PropertiesRecord(model::Properties);

impl Record for PropertiesRecord {}

pub(crate) fn account_key(account: &AccountName) -> RecordKey {
    RecordKey::new(RecordKind::AccountProperties).name(account.as_str())
}

pub(crate) fn container_key(container: &ContainerId) -> RecordKey {
    RecordKey::new(RecordKind::ContainerProperties).bytes(&container.0)
}

/// The key of a record that `kv::objects::metadata` reads and writes.
pub(crate) fn object_key(
    container: &ContainerId,
    name: &ObjectName,
    version: Version,
) -> RecordKey {
    RecordKey::new(RecordKind::ObjectProperties)
        .bytes(&container.0)
        .name(name.as_str())
        .u64(!version.0)
}

pub(crate) fn read(view: &dyn Read, key: &RecordKey) -> Result<model::Properties, Fatal> {
    Ok(get::<PropertiesRecord>(view, key.as_bytes())?.unwrap_or_default().0)
}

pub(crate) fn write(
    txn: &mut Txn,
    key: RecordKey,
    properties: model::Properties,
) -> Result<(), Fatal> {
    if properties.is_empty() {
        txn.delete(key.into_bytes());
        return Ok(());
    }
    put(txn, key, &PropertiesRecord(properties))
}
