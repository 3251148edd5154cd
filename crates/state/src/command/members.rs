//! Commands about metadata nodes, tokens and restores (level 11).

use model::{BlobId, Members, Metachunk, Node};
use serde::{Deserialize, Serialize};

/// Changes the metadata nodes. Refused (conflict) unless they are still as expected.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct SetMembers {
    /// As they were read.
    pub expected: Members,
    /// As they shall be.
    pub members: Members,
}

/// Makes the state of a backup that of a new era. It raises the fence to log time. In the directory one
/// node takes the place of all, every volume is down, and tokens are void.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct BeginRecovery {
    /// The era.
    pub era: u64,
    /// When the backup was begun, in microseconds since 1970.
    pub backup: u64,
    /// The node.
    pub node: Node,
}

impl BeginRecovery {
    /// The least log index and epoch of an era. No earlier era has reached it, even one that went on long
    /// after the backup: that would take a million changes a second.
    pub fn first_number(era: u64) -> u64 {
        era << 20
    }
}

/// Names the chunks of a metachunk where they were found. Skipped unless the row is still `old`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Adoption {
    /// The blob.
    pub blob: BlobId,
    /// The metachunk.
    pub metachunk: u32,
    /// The row as it was read.
    pub old: Metachunk,
    /// The row as it shall be.
    pub new: Metachunk,
}
