//! Errors from operating and opening volumes.

use model::{ChunkName, ClusterId, Error, ErrorKind, Subject, VolumeId};
use std::{io, path::PathBuf};

// `errno` values that blame the machine rather than the disk. They are the same on every Linux.
pub(crate) const ENOMEM: i32 = 12;
pub(crate) const ENFILE: i32 = 23;
pub(crate) const EMFILE: i32 = 24;

/// Why a chunk fails verification.
pub(crate) enum VerifyFailure {
    /// The data is corrupt.
    Damaged(String),
    /// The chunk could not be read.
    Volume(VolumeError),
}

impl From<VolumeError> for VerifyFailure {
    fn from(error: VolumeError) -> Self {
        Self::Volume(error)
    }
}

/// Why a volume operation failed.
#[derive(Debug, thiserror::Error)]
pub enum VolumeError {
    /// This server has no such volume.
    #[error("this server has no volume {0}; it may have moved to another server")]
    NoVolume(VolumeId),
    /// The name is in use. Chunks are never replaced.
    #[error("chunk {0} exists already")]
    Exists(ChunkName),
    /// There is no such chunk.
    #[error("there is no chunk {0} on this volume")]
    NotFound(ChunkName),
    /// The new name of a copy has another metachunk or position than the source.
    #[error("cannot copy chunk {from} to {to}: metachunk and position must be the same")]
    PositionMismatch {
        /// The chunk to copy.
        from: ChunkName,
        /// The requested name.
        to: ChunkName,
    },
    /// The remaining space is reserved for deletes and for the file system itself.
    #[error(
        "volume {path} has {free} bytes free, and {reserve} are kept in reserve; \
         delete something or add a volume"
    )]
    Full {
        path: PathBuf,
        /// Bytes free.
        free: u64,
        /// Reserved bytes.
        reserve: u64,
    },
    /// The remaining inodes are reserved for the volume's state files and for a metadata node on the same disk.
    #[error(
        "volume {path} has {free} inodes free, and {reserve} are kept in reserve; \
         delete something or add a volume"
    )]
    NoInodes {
        path: PathBuf,
        /// Inodes free.
        free: u64,
        /// Reserved inodes.
        reserve: u64,
    },
    /// The file system is full, or a quota is used up.
    #[error("cannot {action} on {path}: the file system is full")]
    OutOfSpace {
        /// The action that failed.
        action: &'static str,
        path: PathBuf,
        /// The reason.
        #[source]
        source: io::Error,
    },
    /// The machine, not the disk, lacks something (descriptors, memory).
    #[error("cannot {action} on {path} now")]
    Busy {
        /// The action that failed.
        action: &'static str,
        path: PathBuf,
        /// The reason.
        #[source]
        source: io::Error,
    },
    /// The volume has too many concurrent requests.
    #[error("volume {path} has reached its limit of {limit} concurrent requests; retry later")]
    TooManyRequests {
        path: PathBuf,
        /// The maximum number of concurrent requests.
        limit: usize,
    },
    /// The volume has failed and is out of service.
    #[error("volume {path} failed and is out of service: {reason}")]
    Failed {
        path: PathBuf,
        /// The cause of the failure.
        reason: String,
    },
    /// The volume's disk is hung. The volume returns to service when the disk responds.
    #[error(
        "volume {path} hangs: its disk has completed no request for several seconds; check the \
     disk"
    )]
    Hangs { path: PathBuf },
    /// The volume's file system is read-only. The volume returns to service when it is writable.
    #[error(
        "volume {path} is read-only, probably after a file system error: see the kernel log, \
         check the disk and remount it read-write"
    )]
    ReadOnly { path: PathBuf },
    /// The volume failed after the change was made but before it was durable.
    #[error("volume {path} failed before the change was durable: {reason}")]
    NotDurable {
        path: PathBuf,
        /// The cause of the failure.
        reason: String,
    },
    /// A chunk cannot be read.
    #[error("chunk {chunk} on {path} cannot be read")]
    Read {
        chunk: ChunkName,
        path: PathBuf,
        /// The reason.
        #[source]
        source: io::Error,
    },
    /// A remote volume is unavailable. Its chunks may well be intact.
    #[error("the bucket {url}: {why}")]
    Unreachable {
        /// The provider bucket.
        url: String,
        /// The reason.
        why: String,
    },
    /// A chunk was sent to the provider, which did not confirm that it was stored.
    #[error("the bucket {url} may or may not have stored the chunk: {why}")]
    Unconfirmed {
        /// The provider bucket.
        url: String,
        /// The reason.
        why: String,
    },
    /// The volume's index is unavailable.
    #[error("the index of volume {path} {reason}")]
    Index { path: PathBuf, reason: String },
}

impl VolumeError {
    /// The error's kind, which determines how callers react.
    pub fn kind(&self) -> ErrorKind {
        match self {
            Self::NoVolume(_) | Self::NotFound(_) => ErrorKind::NotFound,
            Self::Exists(_) => ErrorKind::AlreadyExists,
            Self::PositionMismatch { .. } => ErrorKind::Invalid,
            Self::Full { .. } | Self::NoInodes { .. } | Self::OutOfSpace { .. } => {
                ErrorKind::Exhausted
            }
            Self::Busy { .. }
            | Self::TooManyRequests { .. }
            | Self::Failed { .. }
            | Self::Hangs { .. }
            | Self::ReadOnly { .. }
            | Self::Unreachable { .. }
            | Self::Index { .. } => ErrorKind::Unavailable,
            Self::NotDurable { .. } | Self::Unconfirmed { .. } => ErrorKind::Indeterminate,
            Self::Read { .. } => ErrorKind::Corrupt,
        }
    }
}

impl From<VolumeError> for Error {
    fn from(error: VolumeError) -> Self {
        let subject = match &error {
            VolumeError::Exists(_)
            | VolumeError::NotFound(_)
            | VolumeError::PositionMismatch { .. }
            | VolumeError::Read { .. } => Subject::Chunk,
            _ => Subject::Volume,
        };
        // Source errors cannot cross the service boundary, so their text is appended.
        let message = match std::error::Error::source(&error) {
            Some(source) => format!("{error}: {source}"),
            None => error.to_string(),
        };
        Self::new(error.kind(), subject, message)
    }
}

/// Why a chunk server, or one of its volumes, does not start.
#[derive(Debug, thiserror::Error)]
pub enum VolumeOpenError {
    /// A file system call failed.
    #[error("cannot {action} {path}")]
    Io {
        /// The action that failed.
        action: &'static str,
        /// The file or directory.
        path: PathBuf,
        /// The reason.
        #[source]
        source: io::Error,
    },
    /// No volume was given.
    #[error("no volume is configured; specify at least one directory")]
    NoVolumes,
    /// Another server uses the data directory.
    #[error("{path} is in use by another chunk server")]
    DataDirInUse {
        /// The data directory.
        path: PathBuf,
    },
    /// The directory is not a volume, and formatting is not allowed.
    #[error("{path} is not a volume; to make it one, allow it to be formatted")]
    NotFormatted {
        /// The directory.
        path: PathBuf,
    },
    /// The disk for a new volume is missing.
    #[error("{0}; then reload or restart the server")]
    NotMounted(disk::NotMounted),
    /// The directory holds something else.
    #[error(
        "{path} is not a volume and not empty, so it is left unchanged: move its files away or use another \
     directory"
    )]
    NotEmpty {
        /// The directory.
        path: PathBuf,
    },
    /// A path that had a volume has none now.
    #[error(
        "no volume is at {path}: mount its disk. If a disk is dead, give up its volume with `cairn \
         volume rebuild VOLUME`, and {}",
        model::absence::new_disk_step(path)
    )]
    Vanished {
        /// The directory.
        path: PathBuf,
    },
    /// The volume belongs to another cluster.
    #[error(
        "the volume {path} belongs to cluster {theirs}, but this is cluster {ours}; if \
         disks are missing, mount them. Otherwise return the volume to its cluster, or empty its \
         directory, which erases that cluster's data, to make it a volume of this cluster"
    )]
    OtherCluster {
        path: PathBuf,
        theirs: ClusterId,
        /// The server's cluster.
        ours: ClusterId,
    },
    /// Two directories have the same identity: one path twice, or a copied disk.
    #[error("{path} and {other} are the same volume {identity}; specify it only once")]
    Duplicate {
        /// The directory.
        path: PathBuf,
        /// The earlier directory with that identity.
        other: PathBuf,
        identity: String,
    },
    /// The metadata nodes have removed or rejected the volume.
    #[error("{path}: {reason}")]
    Removed {
        path: PathBuf,
        /// The metadata nodes' message.
        reason: String,
    },
    /// A provider bucket cannot be used as a remote volume.
    #[error("cannot use the bucket {url}: {why}")]
    Bucket {
        /// The provider bucket.
        url: String,
        /// The reason.
        why: String,
    },
    /// Another process serves the volume.
    #[error("the volume {path} is in use by another process")]
    Locked { path: PathBuf },
    /// One of Cairn's files cannot be parsed.
    #[error("{path} is not valid: {reason}")]
    Malformed {
        /// The file.
        path: PathBuf,
        reason: String,
    },
    /// A later release formatted the volume.
    #[error(
        "the volume {path} has format {format}, but this server supports only up to {known}; \
     upgrade it"
    )]
    NewerFormat {
        path: PathBuf,
        format: u32,
        /// The newest supported format.
        known: u32,
    },
}

impl VolumeOpenError {
    /// Whether the disk is at fault rather than the configuration. A server with other volumes then starts
    /// without this one, because one bad disk must not take a machine down. `known` means that the server
    /// served this volume before, so the configuration was right.
    pub fn is_disk_fault(&self, known: bool) -> bool {
        match self {
            Self::Vanished { .. } | Self::NotMounted(_) | Self::Io { .. } | Self::Bucket { .. } => {
                true
            }
            Self::Malformed { .. } | Self::NewerFormat { .. } | Self::Locked { .. } => known,
            _ => false,
        }
    }
}
