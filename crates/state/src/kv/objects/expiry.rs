//! Index of versions by expiry time. An entry mirrors its version record, and is written and removed in
//! the same batch.

use crate::{
    Fatal, UnixSeconds,
    kv::{RecordKey, RecordKind, key::KeyParser, malformed_key},
};
use model::{ContainerId, ObjectName, Version};

pub(crate) fn all() -> RecordKey {
    RecordKey::new(RecordKind::Expiry)
}

/// The key of a version that expires at `seconds`.
pub(crate) fn key(
    seconds: UnixSeconds,
    container: &ContainerId,
    name: &str,
    version: Version,
) -> RecordKey {
    all().u64(seconds.as_secs()).bytes(&container.0).name(name).u64(!version.0)
}

/// The time, and the version.
pub(crate) fn parse(key: &[u8]) -> Result<(UnixSeconds, ContainerId, ObjectName, Version), Fatal> {
    let mut parts = KeyParser::of(key);
    let entry = parts.u64().and_then(|seconds| {
        let container = parts.fixed().map(ContainerId)?;
        let object = parts.name()?.parse().ok()?;
        let version = Version(!parts.u64()?);
        parts.end((UnixSeconds::from_secs(seconds), container, object, version))
    });
    entry.ok_or_else(|| malformed_key(key))
}
