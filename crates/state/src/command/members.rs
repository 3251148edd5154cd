//! Commands about metadata nodes, tokens and restores.

use model::{BlobId, Members, Metachunk, Node};
use serde::{Deserialize, Serialize};

/// Changes the metadata nodes. Rejected (conflict) unless they are still as expected.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct SetMembers {
    /// The nodes as the proposer read them.
    pub expected: Members,
    /// The new nodes.
    pub members: Members,
}

/// Starts a new cluster generation from a restored backup, and advances the GC watermark to log time. In the directory,
/// one node replaces all others, every volume is marked down, and tokens become invalid.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct BeginRecovery {
    /// The new generation.
    pub generation: u64,
    /// When the backup was started, in microseconds since 1970.
    pub backup_time: u64,
    pub node: Node,
}

impl BeginRecovery {
    /// The lowest log index and epoch of a generation. No earlier generation has reached it, even one that
    /// ran long after the backup: that would take a million changes a second.
    pub fn first_number(generation: u64) -> u64 {
        generation << 20
    }
}

/// Points a metachunk at the chunks that a recovery found. Skipped unless its chunk locations are still `old`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Adoption {
    pub blob: BlobId,
    pub metachunk: u32,
    /// The chunk locations as they were read.
    pub old: Metachunk,
    /// The new chunk locations.
    pub new: Metachunk,
}
