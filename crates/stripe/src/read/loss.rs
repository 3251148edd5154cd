//! Failures of chunk reads.

/// Why a chunk could not be read.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum ChunkLoss {
    /// The server has no such chunk.
    #[error("missing")]
    Missing,
    /// The data fails verification, or the disk cannot read it.
    #[error("corrupt: {0}")]
    Corrupt(String),
    /// The read timed out.
    #[error("slow")]
    Slow,
    /// The server did not respond, or rejected the request.
    #[error("unreachable: {0}")]
    Unreachable(String),
    /// The response broke off: either the connection or the server's disk failed.
    #[error("the transfer was interrupted: {0}")]
    Interrupted(String),
}

impl ChunkLoss {
    /// Whether the chunk may be intact, so that a retry can succeed.
    pub fn is_transient(&self) -> bool {
        matches!(self, Self::Slow | Self::Unreachable(_) | Self::Interrupted(_))
    }
}
