//! The versions whose data was moved into a pack, one page for each command. Pages do not change until
//! the pack is removed; the version records determine which data is still in use.

use crate::{
    Fatal, PackMove, SmallVersion,
    kv::{Record, RecordKey, RecordKind, decode, scan},
};
use kvstore::Read;
use model::{BlobId, ContainerId, ObjectName, SmallPlace, Version};
use serde::{Deserialize, Serialize};

#[derive(Debug, Default, Serialize, Deserialize)]
pub(crate) struct PackIndexPage(Vec<ContainerRun>);

/// Adjacent versions in the pack that belong to one container.
#[derive(Debug, Serialize, Deserialize)]
struct ContainerRun {
    container: ContainerId,
    /// Each with its offset.
    versions: Vec<(ObjectName, Version, u64)>,
}

impl Record for PackIndexPage {}

impl PackIndexPage {
    pub(crate) fn push(&mut self, PackMove { from, offset }: &PackMove) {
        let version = (from.object.clone(), from.version, *offset);
        match self.0.last_mut() {
            Some(run) if run.container == from.container => run.versions.push(version),
            _ => self.0.push(ContainerRun { container: from.container, versions: vec![version] }),
        }
    }

    /// Its key, unless it is empty.
    pub(crate) fn key(&self, pack: &BlobId) -> Option<RecordKey> {
        let (_, _, offset) = self.0.first()?.versions.first()?;
        Some(all(pack).u64(*offset))
    }
}

pub(crate) fn all(pack: &BlobId) -> RecordKey {
    RecordKey::new(RecordKind::Roster).bytes(&pack.0)
}

/// The versions on each page of a pack.
pub(crate) fn pages(
    view: &dyn Read,
    pack: &BlobId,
) -> impl Iterator<Item = Result<Vec<SmallVersion>, Fatal>> {
    scan(view, &all(pack)).map(|pair| {
        let (key, value) = pair?;
        let mut listed = Vec::new();
        for ContainerRun { container, versions } in decode::<PackIndexPage>(&key, &value)?.0 {
            for (object, version, offset) in versions {
                let place = SmallPlace::Packed { pack: *pack, offset };
                listed.push(SmallVersion { container, object, version, location: place });
            }
        }
        Ok(listed)
    })
}
