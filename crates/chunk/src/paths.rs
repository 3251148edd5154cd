//! The layout of a volume's directory.

use model::ChunkName;
use std::path::{Path, PathBuf};

/// The file of a volume in which `cairn server` keeps a share of its secret.
pub const SHARE_FILE: &str = "secret.share";

/// The paths of a volume.
#[derive(Debug, Clone)]
pub struct VolumePaths {
    root: PathBuf,
    digits: u8,
}

impl VolumePaths {
    /// The two names of the empty temporary file with which formatting tests renames.
    pub(crate) const RENAME_PROBES: [&str; 2] = ["0", "1"];

    /// The hexadecimal digits in the names of a new volume's chunk directories. That gives 256 directories, with about
    /// 4,000 names each for a million chunks. More would not pay: each takes a disk block.
    pub const DIGITS: u8 = 2;

    /// The paths of a volume whose chunk directories have `digits` hexadecimal digits, 1 to 3.
    pub fn new(root: &Path, digits: u8) -> Self {
        Self { root: root.into(), digits: digits.clamp(1, 3) }
    }

    /// The volume's directory.
    pub fn root(&self) -> &Path {
        &self.root
    }

    /// The identity file.
    pub fn identity(&self) -> PathBuf {
        self.root.join("volume.json")
    }

    /// The marker that releases up to 0.3 keep while they format the volume.
    pub fn formatting_marker(&self) -> PathBuf {
        self.root.join("formatting")
    }

    /// The marker that `cairn volume wipe` creates: the directory may become a new volume.
    pub fn wiped_marker(&self) -> PathBuf {
        self.root.join("wiped")
    }

    /// The state file: recent starts and the scrub position.
    pub fn state_file(&self) -> PathBuf {
        self.root.join("standing.json")
    }

    /// The directory of chunks that reconciliation found unreferenced, and will later delete or restore.
    pub fn trash(&self) -> PathBuf {
        self.root.join("trash")
    }

    /// A chunk's file in the trash.
    pub fn trashed_chunk(&self, name: &ChunkName) -> PathBuf {
        self.trash().join(name.to_string())
    }

    /// The parent of the chunk directories.
    pub fn chunks(&self) -> PathBuf {
        self.root.join("chunks")
    }

    /// The lock file, held by the process that serves the volume.
    pub fn lock(&self) -> PathBuf {
        self.root.join("lock")
    }

    /// The directory of chunks that are being written.
    pub fn temporaries(&self) -> PathBuf {
        self.root.join("tmp")
    }

    /// The journal of a hard disk.
    pub fn journal(&self) -> PathBuf {
        self.root.join("journal")
    }

    /// The chunk index.
    pub fn index(&self) -> PathBuf {
        self.root.join("index")
    }

    /// The directory in which a single server keeps a copy of its metadata.
    pub fn metadata_copy(&self) -> PathBuf {
        self.root.join("metadata")
    }

    /// Everything that a volume stores, except its identity and its lock.
    pub fn contents(&self) -> [PathBuf; 9] {
        [
            self.root.join(SHARE_FILE),
            self.root.join(SHARE_FILE).with_extension("tmp"),
            self.metadata_copy(),
            self.journal(),
            self.chunks(),
            self.trash(),
            self.temporaries(),
            self.index(),
            self.state_file(),
        ]
    }

    /// The number of chunk directories.
    pub fn chunk_dir_count(&self) -> u32 {
        1 << (4 * u32::from(self.digits))
    }

    /// The chunk directory with the number `n`.
    pub fn nth_chunk_dir(&self, n: u32) -> PathBuf {
        let digits = usize::from(self.digits);
        self.chunks().join(format!("{n:0digits$x}"))
    }

    /// The number of a chunk's directory, from the first random bytes of its blob ID. The two bytes before those are
    /// the container's hash slot, which would put all chunks of a container in one directory.
    pub fn chunk_dir_number(&self, name: &ChunkName) -> u32 {
        let [_, _, a, b, ..] = name.blob.0;
        u32::from(u16::from_be_bytes([a, b])) >> (16 - 4 * u32::from(self.digits))
    }

    /// The directory of a chunk.
    pub fn chunk_dir(&self, name: &ChunkName) -> PathBuf {
        self.nth_chunk_dir(self.chunk_dir_number(name))
    }

    /// A chunk's file.
    pub fn chunk(&self, name: &ChunkName) -> PathBuf {
        self.chunk_dir(name).join(name.to_string())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn chunks_fan_out_by_their_blobs_random_bytes() {
        let name: ChunkName =
            "0001abcdef060708090a0b0c0d0e0f00.7.11.0123456789abcdef".parse().unwrap();
        let paths = VolumePaths::new(Path::new("/v"), 3);
        assert_eq!(paths.chunk(&name), Path::new("/v/chunks/abc").join(name.to_string()));
        assert_eq!(
            (paths.chunk_dir_count(), paths.nth_chunk_dir(0)),
            (4096, "/v/chunks/000".into())
        );
        let one = VolumePaths::new(Path::new("/v"), 1);
        assert_eq!((one.chunk_dir_count(), one.chunk_dir(&name)), (16, "/v/chunks/a".into()));
    }
}
