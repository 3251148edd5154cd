//! 3. Committed metadata never references a chunk that was not durable at the commit.
//!
//! When the first replica applies a command, every newly referenced chunk must be on its volume's disk. Both its data
//! and its directory entry must survive a power cut at that moment.

use model::{ChunkName, VolumeId};

/// The checker.
pub struct DurableCommit;

impl DurableCommit {
    /// Checks a chunk that has just become referenced.
    pub fn check(
        partition: &str,
        volume: VolumeId,
        chunk: &ChunkName,
        durable: bool,
    ) -> Option<String> {
        (!durable).then(|| {
            format!(
                "{partition} references chunk {chunk} on volume {volume}, where it is not \
             durable"
            )
        })
    }
}
