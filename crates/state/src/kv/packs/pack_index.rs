//! The versions whose contents were moved into a pack: one page for each command. Pages do not change
//! until the pack goes; the heads say which of the contents are still in use.

use super::{Key, Kind, Record, decode, scan};
use crate::{Fatal, Move, SmallVersion};
use model::{BlobId, ContainerId, ObjectName, SmallPlace, Version};
use serde::{Deserialize, Serialize};
use store::Read;

#[derive(Debug, Default, Serialize, Deserialize)]
pub(crate) struct Page(Vec<Run>);

/// Neighbours in the pack that are of one container.
#[derive(Debug, Serialize, Deserialize)]
struct Run {
    container: ContainerId,
    /// Each with its offset.
    versions: Vec<(ObjectName, Version, u64)>,
}

impl Record for Page {}

impl Page {
    pub(crate) fn push(&mut self, Move { from, offset }: &Move) {
        let version = (from.object.clone(), from.version, *offset);
        match self.0.last_mut() {
            Some(run) if run.container == from.container => run.versions.push(version),
            _ => self.0.push(Run { container: from.container, versions: vec![version] }),
        }
    }

    /// Its key, unless it is empty.
    pub(crate) fn key(&self, pack: &BlobId) -> Option<Key> {
        let (_, _, offset) = self.0.first()?.versions.first()?;
        Some(all(pack).u64(*offset))
    }
}

pub(crate) fn all(pack: &BlobId) -> Key {
    Key::new(Kind::Roster).bytes(&pack.0)
}

/// The versions on each page of a pack.
pub(crate) fn pages(
    view: &dyn Read,
    pack: &BlobId,
) -> impl Iterator<Item = Result<Vec<SmallVersion>, Fatal>> {
    scan(view, &all(pack)).map(|pair| {
        let (key, value) = pair?;
        let mut found = Vec::new();
        for Run { container, versions } in decode::<Page>(&key, &value)?.0 {
            for (object, version, offset) in versions {
                let place = SmallPlace::Packed { pack: *pack, offset };
                found.push(SmallVersion { container, object, version, place });
            }
        }
        Ok(found)
    })
}
