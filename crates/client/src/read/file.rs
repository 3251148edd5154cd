//! Downloads into files: under its name there is the whole new file, or the former one.

use crate::{Download, Error, SparseFile, source::about};
use futures::StreamExt;
use std::{
    ffi::OsString,
    io,
    path::{Path, PathBuf},
};
use tokio::{fs::OpenOptions, task::spawn_blocking};

/// Characters of a file's name in that of its unfinished one: at most 200 bytes.
const NAME_SHOWN: usize = 50;

impl Download {
    /// Writes everything to a file; gives the number of bytes. The file takes the place of one that
    /// is there, with its permissions, once all bytes are verified and on disk. Until then they are
    /// beside it, in `.NAME.XXXX.part`, which is removed if the download fails. Long runs of zeros
    /// become holes. A link is followed; what is no file, such as a pipe, is written to directly.
    ///
    /// # Errors
    /// Whatever the read fails with; [`Error::Destination`] if the file cannot be written.
    pub async fn to_file(mut self, path: impl AsRef<Path>) -> Result<u64, Error> {
        let path = path.as_ref();
        let failed = |error| Error::Destination(about(path, error));
        match tokio::fs::metadata(path).await {
            Ok(there) if there.is_dir() => Err(failed(io::ErrorKind::IsADirectory.into())),
            Ok(there) if !there.is_file() => {
                let file = OpenOptions::new().write(true).open(path).await;
                self.write_to(&mut file.map_err(failed)?).await
            }
            _ => {
                let mut new = UnfinishedFile::beside(path).await.map_err(failed)?;
                let mut bytes = 0;
                while let Some(part) = self.next().await.transpose()? {
                    new.write(&part).await.map_err(failed)?;
                    bytes += part.len() as u64;
                }
                new.finish().await.map_err(failed)?;
                Ok(bytes)
            }
        }
    }
}

/// A file that has no final name yet: it gets it once it is whole, with the permissions of the file
/// that has it. Dropped before that, it is removed.
#[derive(Debug)]
pub struct UnfinishedFile {
    file: SparseFile,
    /// Its present name, until it has the other.
    here: Option<PathBuf>,
    path: PathBuf,
}

impl UnfinishedFile {
    /// In the directory of the file of this name. A link is followed: it stays.
    ///
    /// # Errors
    /// Those of creating a file; or `path` names none.
    pub async fn beside(path: &Path) -> io::Result<Self> {
        let path = tokio::fs::canonicalize(path).await.unwrap_or_else(|_| path.to_path_buf());
        let name = path.file_name().ok_or(io::ErrorKind::InvalidFilename)?.to_string_lossy();
        let mut here = OsString::from(".");
        here.push(name.chars().take(NAME_SHOWN).collect::<String>());
        here.push(format!(".{:016x}.part", rand::random::<u64>()));
        let here = path.with_file_name(here);
        let file = OpenOptions::new().write(true).create_new(true).open(&here).await?;
        let new = Self { file: SparseFile::new(file.into_std().await), here: Some(here), path };
        if let (Ok(there), Some(here)) = (tokio::fs::metadata(&new.path).await, &new.here) {
            tokio::fs::set_permissions(here, there.permissions()).await?;
        }
        Ok(new)
    }

    /// Takes the next bytes.
    ///
    /// # Errors
    /// As [`SparseFile::write`].
    pub async fn write(&mut self, bytes: &[u8]) -> io::Result<()> {
        self.file.write(bytes).await
    }

    /// All bytes are there: makes them durable, and gives the file its name.
    ///
    /// # Errors
    /// Those of writing and renaming. The file that has the name stays then.
    pub async fn finish(mut self) -> io::Result<()> {
        let file = self.file.finish().await?;
        // Without it a crash soon after could leave the name on a file without its bytes.
        spawn_blocking(move || file.sync_data()).await.map_err(io::Error::other)??;
        if let Some(here) = &self.here {
            tokio::fs::rename(here, &self.path).await?;
        }
        self.here = None;
        Ok(())
    }
}

impl Drop for UnfinishedFile {
    fn drop(&mut self) {
        if let Some(here) = self.here.take() {
            // A file that cannot be removed is left for its owner to see.
            std::fs::remove_file(here).ok();
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::{fs, os::unix::fs::PermissionsExt};

    #[tokio::test]
    async fn any_name_can_be_written_and_permissions_stay() {
        let dir = tempfile::tempdir().unwrap();
        let long = dir.path().join("\u{e9}".repeat(127));
        fs::write(&long, "before").unwrap();
        fs::set_permissions(&long, fs::Permissions::from_mode(0o600)).unwrap();
        let mut file = UnfinishedFile::beside(&long).await.unwrap();
        file.write(b"secret").await.unwrap();
        file.finish().await.unwrap();
        assert_eq!(fs::read(&long).unwrap(), b"secret");
        assert_eq!(fs::metadata(&long).unwrap().permissions().mode() & 0o777, 0o600);
        drop(UnfinishedFile::beside(&dir.path().join("other")).await.unwrap());
        assert_eq!(fs::read_dir(dir.path()).unwrap().count(), 1);
        assert!(UnfinishedFile::beside(Path::new("/")).await.is_err());
    }
}
