//! Index of versions by expiry time. An entry mirrors its version record, and is written and removed in
//! the same batch.

use crate::{
    Fatal,
    kv::{RecordKey, RecordKind, key::KeyParser, malformed_key},
};
use model::{ContainerId, ObjectName, Version};

pub(crate) fn all() -> RecordKey {
    RecordKey::new(RecordKind::Expiry)
}

/// The key of a version that expires at `seconds` since 1970.
pub(crate) fn key(
    seconds: u64,
    container: &ContainerId,
    name: &str,
    version: Version,
) -> RecordKey {
    all().u64(seconds).bytes(&container.0).name(name).u64(!version.0)
}

/// The time in seconds since 1970, and the version.
pub(crate) fn parse(key: &[u8]) -> Result<(u64, ContainerId, ObjectName, Version), Fatal> {
    let mut parts = KeyParser::of(key);
    let entry = parts.u64().and_then(|seconds| {
        let container = parts.fixed().map(ContainerId)?;
        let object = parts.name()?.parse().ok()?;
        let version = Version(!parts.u64()?);
        parts.end((seconds, container, object, version))
    });
    entry.ok_or_else(|| malformed_key(key))
}
