//! `copies.json`: what a node's own directory knows of its history, and of its copies on the data disks. A start
//! compares the record with those copies, to find out which is newer.

use super::{history::History, members::MemberLists};
use crate::Error;
use disk::Disk;
use serde::{Deserialize, Serialize};
use std::{io, path::Path};

const MAX_BYTES: u64 = 1 << 20;

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct CopyRecord {
    /// The boots that led to the directory's state.
    pub(super) history: History,
    /// Where the log ended when the node last stopped serving. While this is set, comparisons with the copies use it
    /// instead of the log's real end, so that the writes of a failed start cannot make outdated files look newer.
    ///
    /// A start saves the value before writing to the log. The copier clears the value once the start has succeeded.
    pub(super) ended_at: Option<u64>,
    /// The volumes whose copies count for a quorum.
    pub(super) members: MemberLists,
}

impl CopyRecord {
    pub(super) const FILE: &str = "copies.json";

    /// The record of a directory that a restore has created.
    pub fn restored(generation: u64) -> Self {
        let mut record = Self::default();
        record.history.generation = Some(generation);
        record
    }

    pub(super) fn read(disk: &dyn Disk, dir: &Path) -> Result<Option<Self>, Error> {
        let path = dir.join(Self::FILE);
        let bytes = match disk::read_file(disk, &path, MAX_BYTES) {
            Ok(bytes) => bytes,
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
            Err(source) => return Err(Error::Io { action: "read", path, source }),
        };
        serde_json::from_slice(&bytes).map(Some).map_err(|error| Error::Identity {
            path: dir.into(),
            why: format!("{} is damaged ({error}): move that file away", Self::FILE),
        })
    }

    /// Writes the record, durably.
    pub fn save(&self, disk: &dyn Disk, dir: &Path) -> Result<(), Error> {
        let path = dir.join(Self::FILE);
        let encoded = serde_json::to_vec_pretty(self).map_err(io::Error::other);
        encoded
            .and_then(|bytes| disk::replace_file(disk, &path, &bytes))
            .map_err(|source| Error::Io { action: "write", path, source })
    }
}
