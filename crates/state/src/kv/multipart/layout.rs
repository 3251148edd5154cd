//! The state of an upload, and where its parts are in the version that it became. The record exists
//! from the creation of the upload until its last part is removed.

use crate::{
    Fatal, LogTime,
    kv::{Record, RecordKey, RecordKind, get, required},
};
use kvstore::Read;
use model::{ContainerId, Hash, ObjectName, UploadId, Version};
use serde::{Deserialize, Serialize};

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct UploadLayout {
    pub(crate) container: ContainerId,
    pub(crate) object: ObjectName,
    pub(crate) stage: UploadStage,
    /// Parts that are stored; after the completion, those of the version.
    pub(crate) parts: u32,
    pub(crate) bytes: u64,
    /// The parts of the version, by rising number; none before the completion.
    pub(crate) runs: Vec<PartRun>,
    /// Whether the parts have authenticated encryption. Downloads need this after the version record is gone.
    #[serde(with = "crate::added")]
    pub(crate) authenticated: bool,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum UploadStage {
    Open,
    /// `digest` is that of the selected parts, and identifies a retried completion.
    Completed {
        version: Version,
        digest: Hash,
    },
    /// The upload was aborted, or its version is gone. The parts stay until this log time.
    Dropped {
        due: LogTime,
    },
}

/// Parts with consecutive numbers and the same size.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct PartRun {
    first: u32,
    count: u32,
    size: u64,
}

impl Record for UploadLayout {}

impl UploadLayout {
    /// Adds a part at the end of the version.
    pub(crate) fn push(&mut self, number: u32, size: u64) {
        self.parts += 1;
        self.bytes = self.bytes.saturating_add(size);
        match self.runs.last_mut() {
            Some(run) if run.first + run.count == number && run.size == size => run.count += 1,
            _ => self.runs.push(PartRun { first: number, count: 1, size }),
        }
    }

    /// Whether the version has the part with this number.
    pub(crate) fn has(&self, number: u32) -> bool {
        let at = self.runs.partition_point(|run| run.first + run.count <= number);
        self.runs.get(at).is_some_and(|run| run.first <= number)
    }

    /// The size of the plaintext of a part with `stored` bytes.
    pub(crate) fn clear_size(&self, stored: u64) -> u64 {
        cipher::clear_size(stored).filter(|_| self.authenticated).unwrap_or(stored)
    }

    /// Number and size of each part of the version.
    pub(crate) fn sizes(&self) -> impl Iterator<Item = (u32, u64)> {
        self.runs.iter().flat_map(|run| (run.first..run.first + run.count).map(|n| (n, run.size)))
    }
}

pub(crate) fn key(id: &UploadId) -> RecordKey {
    RecordKey::new(RecordKind::Layout).bytes(&id.0)
}

pub(crate) fn read(view: &dyn Read, id: &UploadId) -> Result<Option<UploadLayout>, Fatal> {
    get(view, key(id).as_bytes())
}

/// The layout of an upload that another record references, which must exist.
pub(crate) fn referenced(view: &dyn Read, id: &UploadId) -> Result<UploadLayout, Fatal> {
    required(view, &key(id))
}

/// The layout of an upload, if the upload belongs to this object.
pub(crate) fn of_object(
    view: &dyn Read,
    container: &ContainerId,
    name: &ObjectName,
    id: &UploadId,
) -> Result<Option<UploadLayout>, Fatal> {
    Ok(read(view, id)?.filter(|layout| layout.container == *container && layout.object == *name))
}
