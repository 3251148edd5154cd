//! Which revision has a foreign version id. Written and removed in the revision's own batch.

use crate::{
    Fatal,
    kv::{Record, RecordKey, RecordKind, get},
};
use kvstore::Read;
use model::{ContainerId, ObjectName, Version};

impl Record for Version {}

pub(crate) fn key(container: &ContainerId, name: &ObjectName, alias: &str) -> RecordKey {
    RecordKey::new(RecordKind::VersionAlias).bytes(&container.0).name(name.as_str()).name(alias)
}

pub(crate) fn read(
    view: &dyn Read,
    container: &ContainerId,
    name: &ObjectName,
    alias: &str,
) -> Result<Option<Version>, Fatal> {
    get(view, key(container, name, alias).as_bytes())
}
