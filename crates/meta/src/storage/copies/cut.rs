//! A *cut*: one consistent state of the node's directory, which is copied to the data disks. Its files are open, so
//! they stay readable after the node has deleted them.

use super::head::CutLabel;
use disk::File;
use std::{
    collections::{BTreeMap, BTreeSet},
    io::{self, ErrorKind},
    path::Path,
    sync::Arc,
};

/// The first bytes of a file, which are synced and never change.
#[derive(Clone)]
pub struct SourceFile {
    /// The path in the node's directory.
    pub(super) path: String,
    file: Arc<dyn File>,
    pub(super) length: u64,
}

impl SourceFile {
    /// `path` is below the node's directory `dir`.
    pub fn new(dir: &Path, path: &Path, file: Arc<dyn File>, length: u64) -> Self {
        Self { path: Self::name(dir, path), file, length }
    }

    /// `path`, relative to the node's directory `dir`.
    pub fn name(dir: &Path, path: &Path) -> String {
        path.strip_prefix(dir).unwrap_or(path).to_string_lossy().into_owned()
    }

    /// An error contains a [`SourceError`].
    pub(super) fn read(&self, offset: u64, bytes: u64) -> io::Result<Vec<u8>> {
        read(&*self.file, offset, bytes)
            .map_err(|error| io::Error::other(SourceError { path: self.path.clone(), error }))
    }
}

/// A failure of the node's own disk, for which no copy is to blame.
#[derive(Debug, thiserror::Error)]
#[error("cannot read {path} in the metadata's directory: {error}")]
pub struct SourceError {
    path: String,
    error: io::Error,
}

pub(super) fn read(file: &dyn File, offset: u64, bytes: u64) -> io::Result<Vec<u8>> {
    let mut buffer = vec![0; bytes as usize];
    if file.read_at(&mut buffer, offset)? < buffer.len() {
        return Err(io::Error::new(ErrorKind::UnexpectedEof, "a file is shorter than recorded"));
    }
    Ok(buffer)
}

/// The newest snapshot of a partition.
pub struct SourceSnapshot {
    pub index: u64,
    pub files: Vec<SourceFile>,
}

/// Everything of a cut but the log. It may be older than the log.
#[derive(Default)]
pub struct SourceFiles {
    /// By partition.
    pub snapshots: BTreeMap<u32, SourceSnapshot>,
    /// The paths of the base files: snapshot files that later snapshots will extend, so a copy keeps them.
    pub bases: BTreeSet<String>,
    /// The bytes of `node.json`.
    pub identity: Vec<u8>,
    /// The server's small files beside the node's directory, by name.
    pub server_files: BTreeMap<String, Vec<u8>>,
}

impl SourceFiles {
    pub(super) fn differs_from(&self, other: &Self) -> bool {
        let indexes = |files: &Self| {
            Vec::from_iter(files.snapshots.iter().map(|(id, snapshot)| (*id, snapshot.index)))
        };
        self.identity != other.identity
            || self.server_files != other.server_files
            || indexes(self) != indexes(other)
    }
}

pub struct Cut {
    /// What each copy records about the cut, such as its cluster and its log sequence.
    pub label: CutLabel,
    pub log: Vec<SourceFile>,
    pub files: Arc<SourceFiles>,
    /// For each partition, an index that a snapshot must reach because the log may be purged up to it.
    pub purged: BTreeMap<u32, u64>,
}
