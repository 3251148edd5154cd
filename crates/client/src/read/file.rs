//! Atomic downloads into files: the path holds either the complete new file or the previous one.

use crate::{Download, Error, error::with_path, read::sparse::SparseFile};
use futures::StreamExt;
use std::{
    ffi::OsString,
    io,
    path::{Path, PathBuf},
};
use tokio::{fs::OpenOptions, task::spawn_blocking};

/// Characters of the target's name kept in the temporary name: at most 200 bytes.
const MAX_NAME_CHARS: usize = 50;

impl Download {
    /// Writes the data to a file and returns the number of bytes. The data first goes to `.NAME.XXXX.part` in the
    /// same directory, which is removed on failure. Once verified and synced, it replaces any existing file and
    /// keeps that file's permissions. Long runs of zeros become holes. Symlinks are followed; special files, such
    /// as pipes, are written directly.
    ///
    /// # Errors
    /// Any read error; [`Error::Destination`] if the file cannot be written.
    pub async fn to_file(mut self, path: impl AsRef<Path>) -> Result<u64, Error> {
        let path = path.as_ref();
        let destination_error = |error| Error::Destination(with_path(path, error));
        match tokio::fs::metadata(path).await {
            Ok(existing) if existing.is_dir() => {
                Err(destination_error(io::ErrorKind::IsADirectory.into()))
            }
            Ok(existing) if !existing.is_file() => {
                let file = OpenOptions::new().write(true).open(path).await;
                self.write_to(&mut file.map_err(destination_error)?).await
            }
            _ => {
                let mut unfinished =
                    UnfinishedFile::beside(path).await.map_err(destination_error)?;
                let mut bytes = 0;
                while let Some(piece) = self.next().await.transpose()? {
                    unfinished.write(&piece).await.map_err(destination_error)?;
                    bytes += piece.len() as u64;
                }
                unfinished.finish().await.map_err(destination_error)?;
                Ok(bytes)
            }
        }
    }
}

/// A temporary file that is renamed over its target when complete, keeping the target's permissions. It is
/// removed if dropped earlier.
#[derive(Debug)]
pub struct UnfinishedFile {
    file: SparseFile,
    /// The temporary path, until the rename.
    temp_path: Option<PathBuf>,
    path: PathBuf,
}

impl UnfinishedFile {
    /// Creates the temporary file in the target's directory. A symlink is followed, not replaced.
    ///
    /// # Errors
    /// Fails if the file cannot be created, or if `path` has no file name.
    pub async fn beside(path: &Path) -> io::Result<Self> {
        let path = tokio::fs::canonicalize(path).await.unwrap_or_else(|_| path.to_path_buf());
        let name = path.file_name().ok_or(io::ErrorKind::InvalidFilename)?.to_string_lossy();
        let mut temp_path = OsString::from(".");
        temp_path.push(name.chars().take(MAX_NAME_CHARS).collect::<String>());
        temp_path.push(format!(".{:016x}.part", rand::random::<u64>()));
        let temp_path = path.with_file_name(temp_path);
        let file = OpenOptions::new().write(true).create_new(true).open(&temp_path).await?;
        let unfinished =
            Self { file: SparseFile::new(file.into_std().await), temp_path: Some(temp_path), path };
        if let (Ok(existing), Some(temp_path)) =
            (tokio::fs::metadata(&unfinished.path).await, &unfinished.temp_path)
        {
            tokio::fs::set_permissions(temp_path, existing.permissions()).await?;
        }
        Ok(unfinished)
    }

    /// Appends bytes.
    ///
    /// # Errors
    /// The errors of [`SparseFile::write`].
    pub async fn write(&mut self, bytes: &[u8]) -> io::Result<()> {
        self.file.write(bytes).await
    }

    /// Syncs the file and renames it to its target.
    ///
    /// # Errors
    /// Fails if writing or renaming fails. The target is then unchanged.
    pub async fn finish(mut self) -> io::Result<()> {
        let file = self.file.finish().await?;
        // Without the sync, a crash soon after the rename could leave the target without its data.
        spawn_blocking(move || file.sync_data()).await.map_err(io::Error::other)??;
        if let Some(temp_path) = &self.temp_path {
            tokio::fs::rename(temp_path, &self.path).await?;
        }
        self.temp_path = None;
        Ok(())
    }
}

impl Drop for UnfinishedFile {
    fn drop(&mut self) {
        if let Some(temp_path) = self.temp_path.take() {
            // If the removal fails, the file is left for its owner to clean up.
            std::fs::remove_file(temp_path).ok();
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::{fs, os::unix::fs::PermissionsExt};

    #[tokio::test]
    async fn long_names_work_and_permissions_are_preserved() {
        let dir = tempfile::tempdir().unwrap();
        let long_path = dir.path().join("\u{e9}".repeat(127));
        fs::write(&long_path, "before").unwrap();
        fs::set_permissions(&long_path, fs::Permissions::from_mode(0o600)).unwrap();
        let mut file = UnfinishedFile::beside(&long_path).await.unwrap();
        file.write(b"secret").await.unwrap();
        file.finish().await.unwrap();
        assert_eq!(fs::read(&long_path).unwrap(), b"secret");
        assert_eq!(fs::metadata(&long_path).unwrap().permissions().mode() & 0o777, 0o600);
        drop(UnfinishedFile::beside(&dir.path().join("other")).await.unwrap());
        assert_eq!(fs::read_dir(dir.path()).unwrap().count(), 1);
        assert!(UnfinishedFile::beside(Path::new("/")).await.is_err());
    }
}
