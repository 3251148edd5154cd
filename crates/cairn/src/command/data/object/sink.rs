//! The destination of a download. A file gets its final name only once it is complete.

use crate::{failure::usage, output};
use anyhow::Context;
use bytes::Bytes;
use client::types::UnfinishedFile;
use std::{
    fs::File,
    io::{self, Write},
    os::{
        fd::AsFd,
        unix::fs::{FileTypeExt, MetadataExt},
    },
    path::{Path, PathBuf},
    sync::Arc,
};
use tokio::task::spawn_blocking;

/// Each write switches to another thread and back.
const BATCH_BYTES: usize = 1 << 20;

/// A destination that is being written.
pub enum DownloadSink {
    /// Standard output, a device, a pipe or an open descriptor, written directly.
    InPlace { file: BatchWriter, is_stdout: bool },
    /// A temporary file, and the path that it will be renamed to.
    File(UnfinishedFile, PathBuf),
}

impl DownloadSink {
    /// Standard output for `-` and for its other names, else the file of this name. `new_mode` applies to a file
    /// that replaces none.
    pub async fn open(path: &Path, new_mode: Option<u32>) -> anyhow::Result<Self> {
        if path.as_os_str() == "-" || names_stdout(path) {
            // The standard library's handle would search the data for line feeds.
            let stdout =
                io::stdout().as_fd().try_clone_to_owned().context("cannot write the output")?;
            return Ok(Self::in_place(stdout.into(), true));
        }
        if path.is_dir() {
            return Err(usage!("{} is a directory; pass a file name", path.display()));
        }
        let context = || format!("cannot write {}", path.display());
        if let Some(file) = UnfinishedFile::open_in_place(path).await.with_context(context)? {
            return Ok(Self::in_place(file.into_std().await, false));
        }
        let file = UnfinishedFile::beside_with_mode(path, new_mode).await.with_context(context)?;
        Ok(Self::File(file, path.to_path_buf()))
    }

    fn in_place(file: File, is_stdout: bool) -> Self {
        Self::InPlace {
            file: BatchWriter { file: Arc::new(file), batch: Vec::new(), bytes: 0 },
            is_stdout,
        }
    }

    /// Whether standard output carries the data, so that nothing else may be printed there.
    pub fn is_stdout(&self) -> bool {
        matches!(self, Self::InPlace { is_stdout: true, .. })
    }

    /// Writes the next bytes.
    pub async fn write(&mut self, bytes: Bytes) -> io::Result<()> {
        match self {
            Self::InPlace { file, .. } => file.write(bytes).await,
            Self::File(file, _) => file.write(&bytes).await,
        }
    }

    /// Passes on the readable start of an object whose download has failed. That failure is the one to report.
    pub async fn flush_in_place(&mut self) {
        if let Self::InPlace { file, .. } = self {
            file.flush().await.ok();
        }
    }

    /// Flushes the output and gives a file its final name. Call it once all bytes are verified.
    pub async fn finish(self) -> anyhow::Result<()> {
        match self {
            Self::InPlace { mut file, .. } => file.flush().await.context("cannot write the output"),
            Self::File(file, path) => {
                file.finish().await.with_context(|| format!("cannot write {}", path.display()))
            }
        }
    }
}

/// Writes a download's own buffers, without a copy.
pub struct BatchWriter {
    file: Arc<File>,
    batch: Vec<Bytes>,
    bytes: usize,
}

impl BatchWriter {
    async fn write(&mut self, bytes: Bytes) -> io::Result<()> {
        self.bytes += bytes.len();
        self.batch.push(bytes);
        if self.bytes < BATCH_BYTES { Ok(()) } else { self.flush().await }
    }

    async fn flush(&mut self) -> io::Result<()> {
        let (mut file, batch) = (self.file.clone(), std::mem::take(&mut self.batch));
        self.bytes = 0;
        spawn_blocking(move || batch.iter().try_for_each(|bytes| file.write_all(bytes))).await?
    }
}

/// Whether a path is the same file as standard output.
fn names_stdout(path: &Path) -> bool {
    let (Ok(file), Ok(stdout)) = (path.metadata(), rustix::fs::fstat(io::stdout())) else {
        return false;
    };
    // Unrelated output may go to `/dev/null` too.
    let is_shared_device = file.file_type().is_char_device() && !output::stdout_is_terminal();
    !is_shared_device && (file.dev(), file.ino()) == (stdout.st_dev, stdout.st_ino)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn names(dir: &Path) -> Vec<String> {
        let entries = std::fs::read_dir(dir).unwrap();
        let mut names: Vec<_> =
            entries.map(|e| e.unwrap().file_name().into_string().unwrap()).collect();
        names.sort();
        names
    }

    #[tokio::test]
    async fn a_file_appears_whole_or_not_at_all() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("out");
        std::fs::write(&path, "before").unwrap();

        let mut sink = DownloadSink::open(&path, None).await.unwrap();
        sink.write("half".into()).await.unwrap();
        assert_eq!(names(dir.path()).len(), 2);
        drop(sink);
        assert_eq!(names(dir.path()), ["out"], "an unfinished file is removed");
        assert_eq!(std::fs::read(&path).unwrap(), b"before");

        let mut sink = DownloadSink::open(&path, None).await.unwrap();
        sink.write("whole".into()).await.unwrap();
        sink.finish().await.unwrap();
        assert_eq!(names(dir.path()), ["out"]);
        assert_eq!(std::fs::read(&path).unwrap(), b"whole");
    }

    #[tokio::test]
    async fn links_stay_and_devices_are_written_in_place() {
        let dir = tempfile::tempdir().unwrap();
        let (target, link) = (dir.path().join("target"), dir.path().join("link"));
        std::fs::write(&target, "before").unwrap();
        std::os::unix::fs::symlink("target", &link).unwrap();
        let mut sink = DownloadSink::open(&link, None).await.unwrap();
        sink.write("after".into()).await.unwrap();
        sink.finish().await.unwrap();
        assert!(std::fs::symlink_metadata(&link).unwrap().is_symlink());
        assert_eq!(std::fs::read(&target).unwrap(), b"after");

        assert!(matches!(
            DownloadSink::open(Path::new("/dev/null"), None).await.unwrap(),
            DownloadSink::InPlace { is_stdout: false, .. }
        ));
        assert!(DownloadSink::open(dir.path(), None).await.is_err());
        assert!(DownloadSink::open(&dir.path().join("no/such/dir"), None).await.is_err());
    }
}
