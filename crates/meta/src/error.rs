//! Why a metadata node cannot start or go on.

use std::path::{Path, PathBuf};

/// A failure of the node as a whole. Failures of requests are [`model::Error`]s.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// A file of the data directory cannot be used.
    #[error("cannot {action} {path}")]
    Io {
        /// The action that failed.
        action: &'static str,
        /// The file or directory.
        path: PathBuf,
        /// The reason.
        #[source]
        source: std::io::Error,
    },
    /// The store is to be raised to a higher level, and there is no room for a copy to go back to.
    #[error(
        "no room for a copy of the metadata from before this release: {path} needs {needed} bytes, \
         and {free} are free, of which {reserve} must stay free. Nothing was changed: make room, or \
         start the older release again"
    )]
    NoRoomForCopy {
        /// The copy.
        path: PathBuf,
        /// Bytes it needs.
        needed: u64,
        /// Bytes free on its disk.
        free: u64,
        /// Bytes that the metadata must leave free.
        reserve: u64,
    },
    /// The data directory was made by something else, or with other settings.
    #[error("the data directory {path} cannot be used: {why}")]
    Identity {
        /// The data directory.
        path: PathBuf,
        /// The mismatch and its remedy.
        why: String,
    },
    /// The data directory is not what this node's peers, or the node itself, remember of it.
    #[error(
        "the data directory {path} is quarantined: {why}. What this node acknowledged since may \
         be missing in it, so it takes no part in the cluster. If there is a newer copy of the \
         directory, put that in its place; otherwise empty it, start the node with `--join` \
         and run `cairn member replace`. If all metadata nodes are put back from copies, take copies \
         that were made while all of them stood still, or make a backup of the copies with `cairn backup \
         --offline` and restore that"
    )]
    Quarantined {
        /// The data directory.
        path: PathBuf,
        /// The difference from the peers' memory, or the node's own.
        why: String,
    },
    /// The cluster knows this node at another address, or another process runs as this node.
    #[error("metadata node {node} is started at {address} and takes no part in its cluster: {why}")]
    Misplaced {
        /// Its id.
        node: model::NodeId,
        /// The address it was told to be reached at.
        address: String,
        /// Where the cluster finds the node, and the remedy.
        why: String,
    },
    /// The cluster does not take this node.
    #[error("the metadata node in {path} cannot join: {why}")]
    Join {
        /// The data directory.
        path: PathBuf,
        /// The refusal and its remedy.
        why: String,
    },
    /// The volumes follow a restored cluster.
    #[error(
        "the metadata in {path} are out of date: the cluster was restored since, and its volumes follow \
         {nodes}. Empty the directory, and join that cluster with `--join`"
    )]
    Superseded {
        /// The data directory.
        path: PathBuf,
        /// The addresses of the restored nodes.
        nodes: String,
    },
    /// A backup cannot be used or made.
    #[error("{path}: {why}")]
    Backup {
        /// The file, or the directory that it is made of.
        path: PathBuf,
        /// The fault and its remedy.
        why: String,
    },
    /// There was no room for what the node has to write.
    #[error(
        "the disk of {path} is full, and a metadata node cannot go on without room: remove something \
         else from that file system, or enlarge it, and start the node again"
    )]
    Full {
        /// The data directory.
        path: PathBuf,
        /// The write that failed for want of room.
        #[source]
        source: Box<Error>,
    },
    /// The log cannot be opened, or a write to it failed.
    #[error("the log in {path} cannot be used")]
    Log {
        /// The log's directory.
        path: PathBuf,
        /// The reason.
        #[source]
        source: std::sync::Arc<wal::Error>,
    },
    /// The state cannot be opened.
    #[error(transparent)]
    Store(#[from] store::Error),
    /// Consensus cannot be started or has stopped.
    #[error("partition {partition} has stopped: {why}")]
    Partition {
        /// Its number.
        partition: model::PartitionId,
        /// The library's reason.
        why: String,
    },
}

/// How the system's errors for a full disk and an exhausted quota end. Consensus gives its reasons
/// as text alone.
const FULL: [&str; 2] = ["(os error 28)", "(os error 122)"];

impl Error {
    /// This error, or that the disk is full if it came of that.
    pub(crate) fn or_full(self, data_dir: &Path) -> Self {
        let is_full = |error: &dyn std::error::Error| {
            let text = error.to_string();
            FULL.iter().any(|end| text.contains(end))
        };
        let mut cause: Option<&dyn std::error::Error> = Some(&self);
        while let Some(error) = cause {
            if is_full(error) {
                return Self::Full { path: data_dir.into(), source: Box::new(self) };
            }
            cause = error.source();
        }
        self
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::io;

    #[test]
    fn errors_for_want_of_room_say_that_the_disk_is_full() {
        let io = |code| Error::Io {
            action: "write",
            path: "/d/node.json".into(),
            source: io::Error::from_raw_os_error(code),
        };
        let partition = |why: &dyn std::fmt::Display| Error::Partition {
            partition: model::PartitionId(1),
            why: format!("when Write Logs: {why}"),
        };
        for (code, full) in [(28, true), (122, true), (5, false)] {
            for error in [io(code), partition(&io::Error::from_raw_os_error(code))] {
                let text = error.to_string();
                let told = error.or_full(Path::new("/d")).to_string();
                assert_eq!(told.starts_with("the disk of /d is full"), full, "{told}");
                assert_eq!(told == text, !full, "{told}");
            }
        }
    }
}
