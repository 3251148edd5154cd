//! Errors of the log.

use std::{io, path::Path, path::PathBuf, sync::Arc};

/// An error of the log. Cheap to clone, because one failure is returned to every waiting call.
#[derive(Debug, Clone, thiserror::Error)]
pub enum Error {
    /// A setting is out of range.
    #[error("invalid log configuration: {0}")]
    Config(&'static str),
    /// Another process, or another [`crate::Wal`] of this one, holds the directory.
    #[error("the log in {dir} is in use")]
    Locked {
        /// Directory of the log.
        dir: PathBuf,
    },
    /// A segment has a format that this release does not support.
    #[error("the log segment {file} has format {version}, which this release does not support")]
    Version {
        /// The segment.
        file: PathBuf,
        /// Its format.
        version: u64,
    },
    /// Data that was durable is damaged or missing. Opening has changed nothing.
    #[error("the log is damaged: {file} at byte {offset}: {why}")]
    Damaged {
        /// The damaged segment, or the directory if a segment or an entry is missing.
        file: PathBuf,
        /// The offset in the file.
        offset: u64,
        /// The kind of damage.
        why: String,
    },
    /// A stored entry no longer matches its checksum.
    #[error("a log entry is damaged: {file} at byte {offset}")]
    Corrupt {
        /// The segment.
        file: PathBuf,
        /// The offset of the entry's frame.
        offset: u64,
    },
    /// A file system call failed.
    #[error("the log cannot {action} {path}")]
    Io {
        /// The operation: `open`, `write`, `sync`, ...
        action: &'static str,
        /// The file or directory.
        path: PathBuf,
        /// The file system's reason.
        #[source]
        source: Arc<io::Error>,
    },
    /// An earlier write or sync failed, so all calls are rejected.
    #[error("the log has failed")]
    Failed(#[source] Arc<Error>),
    /// The writer was stopped from outside, as when its runtime shuts down.
    #[error("the writer of the log was stopped")]
    Stopped,
    /// [`crate::Wal::close`] was called.
    #[error("the log is closed")]
    Closed,
    /// An append that does not continue its group's log.
    #[error("group {group} expects index {expected}, not {found}")]
    Gap {
        group: u32,
        /// The index that would continue it.
        expected: u64,
        /// The index that was given.
        found: u64,
    },
    /// More bytes than the format or a bound allows.
    #[error("{what} of {bytes} bytes exceeds the limit of {limit} bytes")]
    TooLarge {
        /// The kind of item, such as "an entry".
        what: &'static str,
        /// Its size.
        bytes: usize,
        limit: usize,
    },
}

impl Error {
    pub(crate) fn io(action: &'static str, path: &Path) -> impl FnOnce(io::Error) -> Error {
        let path = path.to_path_buf();
        move |source| Error::Io { action, path, source: Arc::new(source) }
    }

    pub(crate) fn damaged(file: &Path, offset: u64, why: impl Into<String>) -> Error {
        Error::Damaged { file: file.to_path_buf(), offset, why: why.into() }
    }
}
