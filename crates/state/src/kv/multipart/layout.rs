//! The state of an upload, and where its parts are in the version that it became. The record exists
//! from the creation of the upload until its last part is removed.

use super::{Key, Kind, Record, get, required};
use crate::{Fatal, Reserved};
use model::{ContainerId, Hash, ObjectName, UploadId, Version};
use serde::{Deserialize, Serialize};
use store::Read;

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Layout {
    pub(crate) container: ContainerId,
    pub(crate) object: ObjectName,
    pub(crate) stage: Stage,
    /// Parts that are stored; after the completion, those of the version.
    pub(crate) parts: u32,
    pub(crate) bytes: u64,
    /// The parts of the version, by rising number; none before the completion.
    pub(crate) runs: Vec<Run>,
    pub(crate) reserved: Option<Reserved>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Stage {
    Open,
    /// `digest` is that of the selection, by which a repeated completion is known.
    Completed {
        version: Version,
        digest: Hash,
    },
    /// The upload was aborted, or its version is gone. The parts stay until this log time.
    Dropped {
        due: u64,
    },
}

/// Parts with consecutive numbers and the same size.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Run {
    first: u32,
    count: u32,
    size: u64,
}

impl Record for Layout {}

impl Layout {
    /// Adds a part at the end of the version.
    pub(crate) fn push(&mut self, number: u32, size: u64) {
        self.parts += 1;
        self.bytes = self.bytes.saturating_add(size);
        match self.runs.last_mut() {
            Some(run) if run.first + run.count == number && run.size == size => run.count += 1,
            _ => self.runs.push(Run { first: number, count: 1, size }),
        }
    }

    /// Whether the version has the part with this number.
    pub(crate) fn has(&self, number: u32) -> bool {
        let at = self.runs.partition_point(|run| run.first + run.count <= number);
        self.runs.get(at).is_some_and(|run| run.first <= number)
    }

    /// Number and size of each part of the version.
    pub(crate) fn sizes(&self) -> impl Iterator<Item = (u32, u64)> {
        self.runs.iter().flat_map(|run| (run.first..run.first + run.count).map(|n| (n, run.size)))
    }
}

pub(crate) fn key(id: &UploadId) -> Key {
    Key::new(Kind::Layout).bytes(&id.0)
}

pub(crate) fn read(view: &dyn Read, id: &UploadId) -> Result<Option<Layout>, Fatal> {
    get(view, key(id).as_bytes())
}

/// The layout of an upload that another record names.
pub(crate) fn named(view: &dyn Read, id: &UploadId) -> Result<Layout, Fatal> {
    required(view, &key(id))
}

/// The layout of an upload, if that is one of this object.
pub(crate) fn of_object(
    view: &dyn Read,
    container: &ContainerId,
    name: &ObjectName,
    id: &UploadId,
) -> Result<Option<Layout>, Fatal> {
    Ok(read(view, id)?.filter(|it| it.container == *container && it.object == *name))
}
