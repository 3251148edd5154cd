//! Errors that stop a metadata node or prevent its start.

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
    /// There is not enough free space for the rollback copy that precedes a feature level upgrade.
    #[error(
        "not enough free space to copy the metadata before the upgrade: {path} needs \
         {needed} bytes, and {free} are free, of which {reserve} must stay free. Nothing was \
         changed: free some space, or start the older release again"
    )]
    NoSpaceForCopy {
        /// The copy.
        path: PathBuf,
        /// The bytes that the copy needs.
        needed: u64,
        /// The free bytes on the copy's disk.
        free: u64,
        /// Bytes that the metadata must leave free.
        reserve: u64,
    },
    /// The data directory was created by another program, or with other settings.
    #[error("the data directory {path} cannot be used: {why}")]
    Identity {
        /// The data directory.
        path: PathBuf,
        /// The mismatch and its remedy.
        why: String,
    },
    /// The data directory is older than the state that this node or its peers have recorded.
    #[error(
        "the data directory {path} is quarantined: {why}. It may lack changes that this node \
         has acknowledged, so the node stays out of the cluster. If you have a newer copy of \
         the directory, use that; copies of all nodes start together only if they were made \
         while all nodes were stopped. {}",
        diagnosis::outage::unusable_directory_advice()
    )]
    Quarantined {
        /// The data directory.
        path: PathBuf,
        /// How the directory differs from the peers' records, or from the node's own.
        why: String,
    },
    /// The node is no longer a member. It serves nothing from then on, so its process may go on without it.
    #[error(
        "the data directory {path} cannot be used: node {node} is no longer a member of its \
         cluster, according to {peer}. To join as a new node, run `{}`, and start again",
        diagnosis::outage::move_aside_command(.path)
    )]
    Removed {
        /// The data directory.
        path: PathBuf,
        node: model::NodeId,
        /// The address of the member that has said so.
        peer: String,
    },
    /// The cluster knows this node at another address, or another process runs as this node.
    #[error("metadata node {node} at {address} cannot take part in its cluster: {why}")]
    Misplaced {
        node: model::NodeId,
        /// The node's configured address.
        address: String,
        /// The node's address according to the cluster, and the remedy.
        why: String,
    },
    /// The cluster rejects this node's request to join.
    #[error("the metadata node in {path} cannot join: {why}")]
    Join {
        /// The data directory.
        path: PathBuf,
        /// The reason and its remedy.
        why: String,
    },
    /// The cluster's feature level is below the floor, and a node of an older release still runs.
    #[error(
        "the cluster's feature level is too low for a rolling upgrade to this release, and the \
         metadata node at {peer} runs release {version}: {}",
        diagnosis::outage::BELOW_FLOOR_ADVICE
    )]
    BelowFloor {
        /// The address of that node.
        peer: String,
        version: String,
    },
    /// The cluster was restored elsewhere, and its volumes now use the restored metadata nodes.
    #[error(
        "the metadata in {path} is out of date: the cluster has been restored, and its \
         volumes now use the metadata nodes at {nodes}. Keep the directory until you have \
         checked the restored cluster: run `{}`, and start again, with `--join` and one of those \
         addresses unless the server has `--peers`",
        diagnosis::outage::move_aside_command(.path)
    )]
    Superseded {
        /// The data directory.
        path: PathBuf,
        /// The addresses of the restored nodes.
        nodes: String,
    },
    /// The data directory and copies of it have each changed without the other.
    #[error(
        "the metadata in {} and that in {} each have changes that the other lacks. Move all \
         directories of one side away, and start again; that side's changes are lost. If the \
         system disk was rolled back, its side usually knows less",
        path_list(one_side),
        path_list(other_side)
    )]
    Forked {
        /// The data directory or its newest copy, and the copies that agree with it.
        one_side: Vec<PathBuf>,
        /// The directories of the other copies.
        other_side: Vec<PathBuf>,
    },
    /// A takeover could lose changes that were copied.
    #[error("too few intact copies of {path} are on the data disks to be sure of the newest")]
    TooFewCopies {
        /// The data directory.
        path: PathBuf,
    },
    /// A backup cannot be read or created.
    #[error("{path}: {why}")]
    Backup {
        /// The backup file, or the data directory being backed up.
        path: PathBuf,
        /// The fault and its remedy.
        why: String,
    },
    /// The disk is full.
    #[error(
        "the disk of {path} is full, so the metadata node has stopped: delete other files on \
         that file system, or enlarge it, and start the node again"
    )]
    Full {
        /// The data directory.
        path: PathBuf,
        /// The write that failed for lack of space.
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
    Store(#[from] kvstore::Error),
    /// Consensus cannot be started or has stopped.
    #[error("partition {partition} has stopped: {why}")]
    Partition {
        partition: model::PartitionId,
        /// The reason that openraft gave.
        why: String,
    },
}

/// Whether the log is damaged, as opposed to locked or out of reach.
fn is_damaged(log: &wal::Error) -> bool {
    match log {
        wal::Error::Failed(cause) => is_damaged(cause),
        _ => matches!(log, wal::Error::Damaged { .. } | wal::Error::Corrupt { .. }),
    }
}

fn path_list(paths: &[PathBuf]) -> String {
    Vec::from_iter(paths.iter().map(|path| path.to_string_lossy())).join(", ")
}

impl Error {
    /// Whether a running node holds the data directory.
    pub fn is_in_use(&self) -> bool {
        matches!(self, Self::Log { source, .. } if matches!(**source, wal::Error::Locked { .. }))
    }

    /// Wraps this error in `Full` if a full disk caused it. Openraft reports causes only as text.
    pub(crate) fn or_full(self, data_dir: &Path) -> Self {
        let mut cause: Option<&dyn std::error::Error> = Some(&self);
        while let Some(error) = cause {
            let text = error.to_string();
            if text.contains("(os error 28)") || text.contains("(os error 122)") {
                return Self::Full { path: data_dir.into(), source: Box::new(self) };
            }
            cause = error.source();
        }
        self
    }

    /// Whether the files in the data directory are damaged, or do not fit together.
    pub fn is_damage(&self) -> bool {
        match self {
            Self::Log { source, .. } => is_damaged(source),
            Self::Io { source, .. } => source.kind() == std::io::ErrorKind::InvalidData,
            _ => false,
        }
    }
}

/// Why a Raft group has stopped, in words for an operator. Strips openraft's prefix, which names its internal step and
/// ends with a type such as `std::io::error::Error: `.
pub(crate) fn stop_reason(fatal: &dyn std::fmt::Display) -> String {
    let text = fatal.to_string();
    let cause = text.split_once("::Error: ").map_or(text.as_str(), |(_, cause)| cause);
    cause.replace("; source: ", ": ")
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::io;

    #[test]
    fn a_stop_is_reported_by_its_cause() {
        use crate::consensus::raft::TypeConfig;
        use openraft::{ErrorSubject, ErrorVerb, StorageError, errors::Fatal};
        let cause = io::Error::other("the disk is gone");
        let subject = ErrorSubject::<TypeConfig>::Snapshot(None);
        let fatal =
            Fatal::StorageError(StorageError::from_io_error(subject, ErrorVerb::Write, cause));
        assert_eq!(stop_reason(&fatal), "the disk is gone");
    }

    #[test]
    fn out_of_space_errors_report_a_full_disk() {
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
                let wrapped = error.or_full(Path::new("/d")).to_string();
                assert_eq!(wrapped.starts_with("the disk of /d is full"), full, "{wrapped}");
                assert_eq!(wrapped == text, !full, "{wrapped}");
            }
        }
    }
}
