//! How to interpret records of format 1. In release 0.1 the gateway implemented versioning. It kept the
//! state in properties and in *pointers*: empty versions whose media type references the current version.

use crate::{
    Fatal,
    kv::{
        containers::container::{ContainerRecord, Format1Ids},
        objects::{
            metadata,
            version::{CurrentLink, VersionRecord},
        },
        properties,
    },
};
use kvstore::Read;
use model::{ContainerId, ObjectName, Version, Versioning};

/// The property of containers whose versions Swift's clients have enabled or disabled.
pub const VERSIONS_ENABLED: &str = "swift:x-versions-enabled";

/// The property of versions that were written while versions were enabled.
const VERSIONED: &str = "swift:versioned";

/// The version that a pointer with this size and media type references; `None` if it is not a pointer.
pub fn pointed_version(size: u64, media_type: &str) -> Option<Version> {
    let (_, suffix) = media_type.split_once(";swift_version=").filter(|_| size == 0)?;
    suffix.split_once('.')?.0.parse().ok().map(Version)
}

impl VersionRecord {
    /// If this version record is a pointer, the current version that it references.
    pub(crate) fn pointer(&self) -> Option<CurrentLink> {
        if self.links.is_some() && !self.copied_pointer {
            return None;
        }
        let version = Some(pointed_version(self.size, &self.media_type)?);
        Some(CurrentLink { version, until: self.delete_at, since: self.modified })
    }
}

/// Reads a container's record of format 1 as one of format 2.
pub(crate) fn upgrade_container(
    view: &dyn Read,
    id: &ContainerId,
    container: &mut ContainerRecord,
) -> Result<(), Fatal> {
    if container.format1_ids.is_some() {
        return Ok(());
    }
    container.format1_ids = Some(Format1Ids::Null);
    if container.versioning.keeps_versions() {
        match properties::read(view, &properties::container_key(id))?.get(VERSIONS_ENABLED) {
            None => container.format1_ids = Some(Format1Ids::Numbered),
            Some(enabled) if enabled != "true" => container.versioning = Versioning::Paused,
            Some(_) => {}
        }
    }
    Ok(())
}

/// Whether the newest version record of an object, which has format 1, is its null revision. `upgrade_container` must
/// have been called on the container.
pub(crate) fn is_null(
    view: &dyn Read,
    id: &ContainerId,
    container: &ContainerRecord,
    name: &ObjectName,
    version: Version,
    record: &VersionRecord,
) -> Result<bool, Fatal> {
    if container.format1_ids != Some(Format1Ids::Null)
        || record.is_marker()
        || record.pointer().is_some()
    {
        return Ok(false);
    }
    let key = properties::object_key(id, name, version);
    Ok(!metadata::read(view, &key, record)?.properties.contains_key(VERSIONED))
}
