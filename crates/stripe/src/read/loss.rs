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
    /// The request got no response.
    #[error("unreachable: {1}")]
    NoResponse(ConnectionFault, String),
    /// The transfer memory of the server is used up.
    #[error("its server has too many concurrent transfers")]
    TooManyTransfers,
    /// The server cannot serve the chunk now, for another reason.
    #[error("unreachable: {0}")]
    Unreachable(String),
    /// The response broke off: either the connection or the server's disk failed.
    #[error("the transfer was interrupted: {0}")]
    Interrupted(String),
}

/// Why a request got no response.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ConnectionFault {
    /// The server or the network failed.
    Remote,
    /// This process may open no further socket.
    TooManyOpenFiles,
}

impl ChunkLoss {
    /// The fault of the connection, if the request got no response.
    pub fn connection_fault(&self) -> Option<ConnectionFault> {
        match self {
            Self::NoResponse(fault, _) => Some(*fault),
            _ => None,
        }
    }

    /// Whether the chunk may be intact, so that a retry can succeed.
    pub fn is_transient(&self) -> bool {
        !matches!(self, Self::Missing | Self::Corrupt(_))
    }
}
