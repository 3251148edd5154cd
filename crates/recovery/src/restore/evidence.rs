//! What the sources have shown. The choice and the doubts are pure functions of it.

use meta::backup::{PartitionState, SourceSummary};
use model::{ErrorKind, PartitionId, VolumeId};
use std::collections::BTreeSet;

#[derive(Default)]
pub(super) struct Evidence {
    pub candidates: Vec<Candidate>,
    /// The sources, or parts of them, that could not be read. Their age is unknown.
    pub failures: Vec<Failure>,
    pub traces: Vec<Trace>,
    /// `None` if no source is a volume or a chunk server.
    pub volumes: Option<VolumeEvidence>,
    /// The sources that hold nothing.
    pub skipped: Vec<String>,
    /// The addresses of members at which a node now runs without metadata.
    pub empty_nodes: BTreeSet<String>,
    /// Those at which a node runs with metadata, and waits for a majority.
    pub running_survivors: BTreeSet<String>,
}

/// A source of partitions.
pub(super) struct Candidate {
    /// Its name in a sentence, such as `the backup FILE`.
    pub name: String,
    pub kind: Kind,
    pub summary: SourceSummary,
    /// Why a node's directory is known to lack changes that the node has acknowledged.
    pub outdated: Option<String>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Kind {
    /// The directory of a stopped node.
    Node,
    /// A backup file.
    File,
    /// A backup that the cluster stored on its volumes.
    Stored,
    /// A single server's copy of its metadata on a volume.
    Copy,
}

impl Candidate {
    pub fn state(&self, id: PartitionId) -> Option<&PartitionState> {
        self.summary.states.get(&id)
    }
}

pub(super) struct Failure {
    pub message: String,
    /// The kind of a chunk server's error.
    pub kind: Option<ErrorKind>,
}

/// A stored backup or a copy that exists, but cannot be read.
pub(super) struct Trace {
    pub name: String,
    pub why: String,
    /// When it was written, in microseconds since 1970. For a backup this is log time.
    pub written: u64,
}

#[derive(Default)]
pub(super) struct VolumeEvidence {
    /// The volumes that were searched.
    pub searched: BTreeSet<VolumeId>,
    /// The chunk servers among the sources, whether they responded or not.
    pub servers: BTreeSet<String>,
    /// The addresses of the metadata nodes, as the volumes remember them.
    pub nodes: BTreeSet<String>,
    /// Whether backups were found, and each needed several volumes to be stored.
    pub has_spread_backups: bool,
    /// Whether so many of a single server's copies are here that the newest has every copied change.
    pub has_quorum_of_copies: bool,
}
