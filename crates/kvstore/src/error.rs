use std::path::PathBuf;

/// An error of a store.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// The store is damaged and cannot be opened. Move it aside and rebuild it.
    #[error("the state store at {path} cannot be opened")]
    Open {
        /// Directory of the store.
        path: PathBuf,
        /// The engine's reason.
        #[source]
        source: Box<dyn std::error::Error + Send + Sync>,
    },
    /// Another process has the store open. Do not modify it.
    #[error("the state store at {path} is open in another process")]
    Locked {
        /// Directory of the store.
        path: PathBuf,
    },
    /// A read or write failed, or the OS could not open the store (no space, permissions, file
    /// handles). The process should stop using the store, but the store is not corrupt.
    #[error("the state store failed to {action}")]
    Engine {
        /// The operation, such as `open`, `read` or `sync`.
        action: &'static str,
        /// The engine's reason.
        #[source]
        source: Box<dyn std::error::Error + Send + Sync>,
    },
    /// A sync was not begun, because the [`SpaceCheck`](crate::SpaceCheck) failed. The store keeps the changes in
    /// memory, and the sync can be tried again.
    #[error(
        "the disk lacks the {bytes} free bytes for a sync of the state store: delete other files on it"
    )]
    NoSpace {
        /// The space that the sync may fill.
        bytes: u64,
    },
    /// A key is empty, reserved, or longer than [`MAX_KEY_BYTES`](crate::MAX_KEY_BYTES).
    #[error("cannot store a key of {bytes} bytes: it is empty, reserved or too long")]
    Key {
        /// Length of the key.
        bytes: usize,
    },
    /// A value is longer than [`MAX_VALUE_BYTES`](crate::MAX_VALUE_BYTES).
    #[error("cannot store a value of {bytes} bytes: it is too long")]
    Value {
        /// Length of the value.
        bytes: usize,
    },
    /// A partition's name is empty or too long.
    #[error("{name:?} is not a valid name for a partition's store")]
    Name { name: String },
    /// An [`Excerpt`](crate::Excerpt) cannot be recorded or decoded, or cannot answer a read.
    #[error("the excerpt of a state store {fault}")]
    Excerpt { fault: &'static str },
}

impl Error {
    /// Wraps the engine's error for the operation `action`.
    pub(crate) fn engine(
        action: &'static str,
        source: impl Into<Box<dyn std::error::Error + Send + Sync>>,
    ) -> Self {
        Self::Engine { action, source: crate::fjall::wording::plain(source) }
    }
}
