//! `standing.json`: the part of a volume's records that changes. `volume.json` cannot take new fields,
//! because older releases refuse them.

use disk::{Disk, read_file, replace_file};
use model::ChunkName;
use serde::{Deserialize, Serialize};
use std::{collections::VecDeque, io, path::Path};

/// Starts that are remembered. After more of them without a registration the volume passes for an older
/// copy, which costs a comparison.
const STARTS: usize = 16;

/// The file is far smaller.
const MAX_FILE_BYTES: u64 = 1 << 20;

/// The content of the file. Times are microseconds since 1970.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct Standing {
    /// A random number for each of the last starts, the newest last.
    pub(crate) starts: Vec<u64>,
    /// When the file was begun.
    pub(crate) created: u64,
    /// The scrub's pass under way.
    pub(crate) pass: Option<Pass>,
    /// Its last complete pass.
    pub(crate) last: Option<Pass>,
    /// Chunks that it found damaged or missing, until their partitions' leaders have dealt with them.
    pub(crate) damaged: VecDeque<ChunkName>,
    /// The era that it obeys, and the addresses of that era's metadata nodes.
    pub(crate) era: u64,
    pub(crate) nodes: Vec<String>,
}

/// A pass of the scrub.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct Pass {
    pub(crate) began: u64,
    /// The operator's request that it answers.
    pub(crate) requested: u64,
    /// The last chunk that it read.
    pub(crate) after: Option<ChunkName>,
    pub(crate) chunks: u64,
    pub(crate) damaged: u64,
}

impl Standing {
    /// Reads the file, and records a start. A file that is lost or damaged is begun anew: the volume
    /// is compared and read again then.
    pub(crate) fn start(disk: &dyn Disk, path: &Path, number: u64, now: u64) -> Self {
        let bytes = read_file(disk, path, MAX_FILE_BYTES).unwrap_or_default();
        let before =
            serde_json::from_slice(&bytes).unwrap_or(Self { created: now, ..Self::default() });
        let mut started = before.clone();
        started.starts.push(number);
        started.starts.drain(..started.starts.len().saturating_sub(STARTS));
        match started.write(disk, path) {
            Ok(()) => started,
            // The directory must not learn a number that the disk lacks.
            Err(error) => {
                tracing::warn!(path = %path.display(), %error, "the volume's start is not recorded");
                before
            }
        }
    }

    pub(crate) fn write(&self, disk: &dyn Disk, path: &Path) -> io::Result<()> {
        replace_file(disk, path, &serde_json::to_vec(self)?)
    }
}
