//! Atomic downloads into files: the path holds either the complete new file or the previous one.

use crate::{Download, Error, error::with_path, read::sparse::SparseFile};
use futures::StreamExt;
use std::{
    ffi::{OsStr, OsString},
    fmt,
    fs::{self, File, Metadata, Permissions},
    io,
    os::unix::{
        ffi::OsStrExt,
        fs::{MetadataExt, OpenOptionsExt, PermissionsExt, fchown},
    },
    path::{Path, PathBuf},
    time::SystemTime,
};
use tokio::{fs::OpenOptions, task::spawn_blocking};

/// Characters of the target's name kept in the temporary name: at most 200 bytes.
const MAX_NAME_CHARS: usize = 50;

/// The longest chain of symbolic links that Linux follows.
const MAX_LINKS: usize = 40;

/// The bits of a mode that a download sets. Setuid and setgid would let whoever wrote the object run as the file's owner.
const PERMISSION_BITS: u32 = 0o777;

/// The mode of a new file, before the umask.
const DEFAULT_MODE: u32 = 0o666;

impl Download {
    /// Writes the data to a file and returns the number of bytes. The data first goes to `.NAME.XXXX.part` in the
    /// same directory, which is removed on failure. Once verified and synced, it replaces any existing file and
    /// keeps that file's permissions and owner. Long runs of zeros become holes. Symlinks are followed; special files,
    /// such as pipes and `/dev/stdout`, are written directly.
    ///
    /// # Errors
    /// Any read error; [`Error::Destination`] if the file cannot be written.
    pub async fn to_file(mut self, path: impl AsRef<Path>) -> Result<u64, Error> {
        let path = path.as_ref();
        let destination_error = |error| Error::Destination(with_path(path, error));
        let in_place = UnfinishedFile::open_in_place(path).await.map_err(destination_error)?;
        if let Some(mut file) = in_place {
            return self.write_to(&mut file).await;
        }
        let mut unfinished = UnfinishedFile::beside(path).await.map_err(destination_error)?;
        let mut bytes = 0;
        while let Some(piece) = self.next().await.transpose()? {
            unfinished.write(&piece).await.map_err(destination_error)?;
            bytes += piece.len() as u64;
        }
        unfinished.finish().await.map_err(destination_error)?;
        Ok(bytes)
    }
}

/// The directory of an [`UnfinishedFile`]: a path, or a directory that the caller holds open. The methods block.
pub trait ParentDirectory: Send + Sync {
    /// Creates a file that does not exist yet. The umask applies to `mode`.
    fn create_file(&self, name: &OsStr, mode: u32) -> io::Result<File>;
    /// Renames a file, replacing any other of the new name.
    fn rename_file(&self, from: &OsStr, to: &OsStr) -> io::Result<()>;
    /// Removes a file.
    fn remove_file(&self, name: &OsStr) -> io::Result<()>;
}

impl ParentDirectory for PathBuf {
    fn create_file(&self, name: &OsStr, mode: u32) -> io::Result<File> {
        File::options().write(true).create_new(true).mode(mode).open(self.join(name))
    }

    fn rename_file(&self, from: &OsStr, to: &OsStr) -> io::Result<()> {
        fs::rename(self.join(from), self.join(to))
    }

    fn remove_file(&self, name: &OsStr) -> io::Result<()> {
        fs::remove_file(self.join(name))
    }
}

/// A temporary file that is renamed over its target when complete, keeping the target's permissions and owner. It is
/// removed if dropped earlier.
pub struct UnfinishedFile {
    file: SparseFile,
    directory: Box<dyn ParentDirectory>,
    /// The temporary name, until the rename.
    temporary_name: Option<OsString>,
    name: OsString,
    modified: Option<SystemTime>,
}

impl fmt::Debug for UnfinishedFile {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("UnfinishedFile").field("name", &self.name).finish_non_exhaustive()
    }
}

impl UnfinishedFile {
    /// Opens a destination that must not be replaced: a device, a pipe, or an open descriptor such as `/dev/stdout`.
    /// Returns `None` for a regular or a missing file.
    ///
    /// # Errors
    /// Fails if `path` is a directory, or cannot be opened.
    pub async fn open_in_place(path: &Path) -> io::Result<Option<tokio::fs::File>> {
        let existing = match tokio::fs::metadata(path).await {
            Ok(existing) => existing,
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
            Err(error) => return Err(error),
        };
        if existing.is_dir() {
            return Err(io::ErrorKind::IsADirectory.into());
        }
        if existing.is_file() && !names_descriptor(path).await {
            return Ok(None);
        }
        OpenOptions::new().write(true).append(existing.is_file()).open(path).await.map(Some)
    }

    /// Creates the temporary file in the target's directory. A symlink is followed, not replaced.
    ///
    /// # Errors
    /// Fails if the file cannot be created, or if `path` has no file name.
    pub async fn beside(path: &Path) -> io::Result<Self> {
        Self::beside_with_mode(path, None).await
    }

    /// Like [`Self::beside`], with the permissions that the file gets if it replaces none.
    ///
    /// # Errors
    /// The errors of [`Self::beside`].
    pub async fn beside_with_mode(path: &Path, new_mode: Option<u32>) -> io::Result<Self> {
        let path = path.to_path_buf();
        let creating = spawn_blocking(move || {
            let path = fs::canonicalize(&path).unwrap_or(path);
            let name = path.file_name().ok_or(io::ErrorKind::InvalidFilename)?;
            if !path.as_os_str().as_bytes().ends_with(name.as_bytes()) {
                return Err(io::Error::new(io::ErrorKind::NotFound, "no such directory"));
            }
            let directory = path.parent().map(Path::to_path_buf).unwrap_or_default();
            Self::create(Box::new(directory), name, fs::metadata(&path).ok().as_ref(), new_mode)
        });
        creating.await.map_err(io::Error::other)?
    }

    /// Creates the temporary file for `name` in a directory. It gets the owner and the permissions of `replaced`, or
    /// else `new_mode`, or else the umask's default. This call blocks.
    ///
    /// # Errors
    /// Fails if the file cannot be created.
    pub fn create(
        directory: Box<dyn ParentDirectory>,
        name: &OsStr,
        replaced: Option<&Metadata>,
        new_mode: Option<u32>,
    ) -> io::Result<Self> {
        let new_mode = new_mode.map(|mode| mode & PERMISSION_BITS);
        // Nobody else may open the file before it has its owner and its group.
        let first_mode = if replaced.is_some() { 0o600 } else { new_mode.unwrap_or(DEFAULT_MODE) };
        let temporary_name = Self::temporary_name(name);
        let file = directory.create_file(&temporary_name, first_mode)?;
        let mode = replaced.map(|replaced| inherit_owner(&file, replaced)).or(new_mode);
        let mode_result =
            mode.map_or(Ok(()), |mode| file.set_permissions(Permissions::from_mode(mode)));
        let unfinished = Self {
            file: SparseFile::new(file),
            directory,
            temporary_name: Some(temporary_name),
            name: name.to_owned(),
            modified: None,
        };
        unless_unsupported(mode_result)?;
        Ok(unfinished)
    }

    /// A new name of the form `.NAME.XXXX.part`.
    pub fn temporary_name(name: &OsStr) -> OsString {
        let start: String = name.to_string_lossy().chars().take(MAX_NAME_CHARS).collect();
        format!(".{start}.{:016x}.part", rand::random::<u64>()).into()
    }

    /// Whether a name has the form that [`Self::temporary_name`] gives.
    pub fn is_temporary_name(name: &str) -> bool {
        let inner = name.strip_prefix('.').and_then(|name| name.strip_suffix(".part"));
        let number = inner.and_then(|inner| inner.rsplit_once('.')).map(|(_, number)| number);
        number.is_some_and(|it| it.len() == 16 && it.bytes().all(|b| b.is_ascii_hexdigit()))
    }

    /// Sets the modification time that the complete file gets.
    pub fn set_modified(&mut self, time: SystemTime) {
        self.modified = Some(time);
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
        spawn_blocking(move || self.put_in_place(&file)).await.map_err(io::Error::other)?
    }

    fn put_in_place(mut self, file: &File) -> io::Result<()> {
        if let Some(time) = self.modified {
            unless_unsupported(file.set_modified(time))?;
        }
        // Without the sync, a crash soon after the rename could leave the target without its data.
        file.sync_all()?;
        if let Some(temporary_name) = &self.temporary_name {
            self.directory.rename_file(temporary_name, &self.name)?;
        }
        self.temporary_name = None;
        Ok(())
    }
}

impl Drop for UnfinishedFile {
    fn drop(&mut self) {
        if let Some(temporary_name) = self.temporary_name.take() {
            // If the removal fails, the file is left for its owner to clean up.
            self.directory.remove_file(&temporary_name).ok();
        }
    }
}

/// Gives a file the group and the owner of the one that it replaces, as far as this user may. Returns its permissions.
fn inherit_owner(file: &File, replaced: &Metadata) -> u32 {
    let has_same_group = fchown(file, None, Some(replaced.gid())).is_ok();
    fchown(file, Some(replaced.uid()), None).ok();
    let mode = replaced.mode() & PERMISSION_BITS;
    if has_same_group {
        return mode;
    }
    // Another group gets no more than everybody had.
    let allowed_to_group = (mode & 0o007) << 3;
    mode & (0o707 | allowed_to_group)
}

/// Ignores the refusal of a file system that keeps no modes or times, such as FAT.
fn unless_unsupported(result: io::Result<()>) -> io::Result<()> {
    use io::ErrorKind::{PermissionDenied, Unsupported};
    match result {
        Err(error) if matches!(error.kind(), PermissionDenied | Unsupported) => Ok(()),
        result => result,
    }
}

/// Whether a path leads to an entry of `/proc/PID/fd`. Whoever holds that descriptor would not see a replaced file.
async fn names_descriptor(path: &Path) -> bool {
    let mut path = Path::new(".").join(path);
    for _ in 0..MAX_LINKS {
        let Ok(target) = tokio::fs::read_link(&path).await else { return false };
        path.pop();
        let Ok(directory) = tokio::fs::canonicalize(&path).await else { return false };
        if directory.starts_with("/proc") && directory.ends_with("fd") {
            return true;
        }
        path = directory.join(target);
    }
    false
}

#[cfg(test)]
mod tests {
    use super::*;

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
