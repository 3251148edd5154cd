//! 4. No chunk that committed metadata references is removed.
//!
//! Whenever a chunk's file is removed or moved to the trash, no partition may reference the chunk in the newest state
//! of any replica. Invariant 3 covers a chunk that is removed first and committed later.

use model::{ChunkName, VolumeId};

/// The checker.
pub struct GcSafety;

impl GcSafety {
    /// Checks the removal of a chunk.
    pub fn check(volume: VolumeId, chunk: &ChunkName, referenced: bool) -> Option<String> {
        referenced
            .then(|| format!("volume {volume} removed chunk {chunk}, which a version references"))
    }
}
