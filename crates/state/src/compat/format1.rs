//! The meaning of records of format 1. The first release left versions to its gateway, which kept
//! their state in properties and in *pointers*: empty versions whose media type names the version
//! that is current in their place.

use super::{
    container::{Container, OldHeads},
    description,
    head::{Current, Head},
    properties,
};
use crate::Fatal;
use model::{ContainerId, ObjectName, Version, Versioning};
use store::Read;

/// The property of containers whose versions Swift's clients have enabled or disabled.
pub const VERSIONS_ENABLED: &str = "swift:x-versions-enabled";

/// The property of versions that were written while versions were enabled.
const VERSIONED: &str = "swift:versioned";

/// The version that a pointer with this size and media type names; none of any other version.
pub fn pointed_version(size: u64, media_type: &str) -> Option<Version> {
    let (_, named) = media_type.split_once(";swift_version=").filter(|_| size == 0)?;
    named.split_once('.')?.0.parse().ok().map(Version)
}

impl Head {
    /// The current version as this head names it, if it is a pointer.
    pub(crate) fn pointer(&self) -> Option<Current> {
        if self.links.is_some() && !self.copied_pointer {
            return None;
        }
        let version = Some(pointed_version(self.size, &self.media_type)?);
        Some(Current { version, until: self.delete_at, since: self.modified })
    }
}

/// Reads a container's record of format 1 as one of format 2.
pub(crate) fn settle(
    view: &dyn Read,
    id: &ContainerId,
    container: &mut Container,
) -> Result<(), Fatal> {
    if container.old_heads.is_some() {
        return Ok(());
    }
    container.old_heads = Some(OldHeads::Null);
    if container.versioning.keeps_versions() {
        match properties::read(view, &properties::of_container(id))?.get(VERSIONS_ENABLED) {
            None => container.old_heads = Some(OldHeads::Numbered),
            Some(enabled) if enabled != "true" => container.versioning = Versioning::Paused,
            Some(_) => {}
        }
    }
    Ok(())
}

/// Whether the newest head of an object, which has format 1, is its null revision. The container
/// must be settled.
pub(crate) fn is_null(
    view: &dyn Read,
    (id, container): (&ContainerId, &Container),
    name: &ObjectName,
    (version, head): (Version, &Head),
) -> Result<bool, Fatal> {
    if container.old_heads != Some(OldHeads::Null) || head.is_marker() || head.pointer().is_some() {
        return Ok(false);
    }
    let key = properties::of_object(id, name, version);
    Ok(!description::read(view, &key, head)?.properties.contains_key(VERSIONED))
}
