//! `standing.json`, a volume's state file. `volume.json` cannot get new fields, because older releases
//! reject them.

use disk::{Disk, read_file, replace_file};
use model::{ChunkName, volume_start};
use serde::{Deserialize, Serialize};
use std::{collections::VecDeque, io, path::Path};

/// The number of starts remembered. After more starts than this without a registration, the metadata nodes take the
/// volume for an older copy of itself, and reconcile it.
const MAX_STARTS: usize = 16;

/// A sanity limit; the file is far smaller.
const MAX_FILE_BYTES: u64 = 1 << 20;

/// The content of the file. Times are microseconds since 1970.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct VolumeStateFile {
    /// The [number](volume_start) of each of the last starts, the newest last.
    pub(crate) starts: Vec<u64>,
    /// Whether the metadata nodes have yet to acknowledge the last start. For the first start, the volume's ID tells.
    pub(crate) unregistered: bool,
    /// When the file was created.
    pub(crate) created: u64,
    /// The scrub pass in progress.
    pub(crate) pass: Option<ScrubPass>,
    /// The last complete scrub pass.
    pub(crate) last: Option<ScrubPass>,
    /// Chunks found damaged, missing or with another origin than their name, until their partitions' leaders acknowledge them.
    pub(crate) damaged: VecDeque<ChunkName>,
    /// The volume's generation (stored as `era`), and the addresses of that generation's metadata nodes.
    pub(crate) era: u64,
    pub(crate) nodes: Vec<String>,
    /// A recent entry of each partition's log in that generation.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub(crate) committed: Vec<CommittedEntry>,
    /// Whether the volume's cluster is known to refuse callers without TLS.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub(crate) requires_tls: bool,
}

/// An entry of a partition's log that was committed. Metadata that lacks it has been rolled back.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct CommittedEntry {
    pub partition: u32,
    pub term: u64,
    pub index: u64,
}

/// A pass of the scrub.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct ScrubPass {
    pub(crate) began: u64,
    /// The epoch of the cluster map in which an operator last requested a scrub, as of the start of this pass.
    pub(crate) requested: u64,
    /// The last chunk that the pass has read.
    pub(crate) after: Option<ChunkName>,
    pub(crate) chunks: u64,
    pub(crate) damaged: u64,
}

impl VolumeStateFile {
    /// `None` if the file is missing or damaged.
    pub(crate) fn read(disk: &dyn Disk, path: &Path) -> Option<Self> {
        serde_json::from_slice(&read_file(disk, path, MAX_FILE_BYTES).ok()?).ok()
    }

    /// Reads the file, and records a start. A lost or damaged file is recreated, and the volume is then
    /// reconciled and scrubbed again.
    pub(crate) fn start(disk: &dyn Disk, path: &Path, has_id: bool, random: u64, now: u64) -> Self {
        let before = Self::read(disk, path).unwrap_or(Self { created: now, ..Self::default() });
        let mut started = before.clone();
        let was_registered = has_id && !before.unregistered;
        started.starts.push(match before.starts.last() {
            Some(previous) => volume_start::next(*previous, was_registered, random),
            None => random,
        });
        started.unregistered = true;
        started.starts.drain(..started.starts.len().saturating_sub(MAX_STARTS));
        match started.write(disk, path) {
            Ok(()) => started,
            // Return the old state: the metadata nodes must not learn a start number that is not on the disk.
            Err(error) => {
                tracing::warn!(path = %path.display(), %error, "cannot record the volume's start in its state file");
                before
            }
        }
    }

    /// Replaces what is remembered of the entries' partitions. The index 0 replaces it with nothing.
    pub(crate) fn remember(&mut self, entries: &[CommittedEntry]) {
        for entry in entries {
            self.committed.retain(|known| known.partition != entry.partition);
            if entry.index > 0 {
                self.committed.push(*entry);
            }
        }
        self.committed.sort_unstable();
    }

    /// Records that the metadata lacks a remembered entry. The volume counts a start that the metadata has never seen,
    /// so its next registration shows the rollback in the same way as a forgotten start does.
    pub(crate) fn note_rollback(&mut self, random: u64) {
        self.committed.clear();
        let Some(&present) = self.starts.last() else { return };
        let unseen = volume_start::next(present, true, random);
        self.starts.push(volume_start::next(unseen, true, random));
        self.starts.drain(..self.starts.len().saturating_sub(MAX_STARTS));
        self.unregistered = true;
    }

    pub(crate) fn write(&self, disk: &dyn Disk, path: &Path) -> io::Result<()> {
        replace_file(disk, path, &serde_json::to_vec(self)?)
    }
}
