//! Where fetched bytes go. A file gets its name only once it is whole.

use crate::failure::usage;
use anyhow::Context;
use client::UnfinishedFile;
use std::{
    io,
    path::{Path, PathBuf},
};
use tokio::{
    fs::{File, OpenOptions},
    io::{AsyncWriteExt, Stdout},
};

/// A destination that is being written.
pub enum Sink {
    /// Standard output.
    Stdout(Stdout),
    /// Something that exists and is no file (a device, a pipe): written as it is.
    Special(File),
    /// A file that is to take the place of the one of this name, or of none.
    File(UnfinishedFile, PathBuf),
}

impl Sink {
    /// Standard output for `-`, else the file of this name.
    pub async fn open(path: &Path) -> anyhow::Result<Self> {
        if path.as_os_str() == "-" {
            return Ok(Self::Stdout(tokio::io::stdout()));
        }
        let cannot = || format!("cannot write {}", path.display());
        match tokio::fs::metadata(path).await {
            Ok(there) if there.is_dir() => {
                return Err(usage!("{} is a directory; name a file", path.display()));
            }
            Ok(there) if !there.is_file() => {
                let file = OpenOptions::new().write(true).open(path).await.with_context(cannot)?;
                return Ok(Self::Special(file));
            }
            Ok(_) => {}
            Err(error) if error.kind() == io::ErrorKind::NotFound => {}
            Err(error) => return Err(error).with_context(cannot),
        }
        let file = UnfinishedFile::beside(path).await.with_context(cannot)?;
        Ok(Self::File(file, path.to_path_buf()))
    }

    /// Whether standard output carries the bytes, so that nothing else may be said there.
    pub fn is_stdout(&self) -> bool {
        matches!(self, Self::Stdout(_))
    }

    /// Takes the next bytes.
    pub async fn write(&mut self, bytes: &[u8]) -> io::Result<()> {
        match self {
            Self::Stdout(stdout) => stdout.write_all(bytes).await,
            Self::Special(file) => file.write_all(bytes).await,
            Self::File(file, _) => file.write(bytes).await,
        }
    }

    /// All bytes are there and verified: the file gets its name.
    pub async fn finish(self) -> anyhow::Result<()> {
        let last = "the last bytes could not be written";
        match self {
            Self::Stdout(mut stdout) => stdout.flush().await.context(last),
            Self::Special(mut file) => file.flush().await.context(last),
            Self::File(file, path) => {
                file.finish().await.with_context(|| format!("cannot write {}", path.display()))
            }
        }
    }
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

        let mut sink = Sink::open(&path).await.unwrap();
        sink.write(b"half").await.unwrap();
        assert_eq!(names(dir.path()).len(), 2);
        drop(sink);
        assert_eq!(names(dir.path()), ["out"], "an unfinished file is gone");
        assert_eq!(std::fs::read(&path).unwrap(), b"before");

        let mut sink = Sink::open(&path).await.unwrap();
        sink.write(b"whole").await.unwrap();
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
        let mut sink = Sink::open(&link).await.unwrap();
        sink.write(b"after").await.unwrap();
        sink.finish().await.unwrap();
        assert!(std::fs::symlink_metadata(&link).unwrap().is_symlink());
        assert_eq!(std::fs::read(&target).unwrap(), b"after");

        assert!(matches!(Sink::open(Path::new("/dev/null")).await.unwrap(), Sink::Special(_)));
        assert!(Sink::open(dir.path()).await.is_err());
        assert!(Sink::open(&dir.path().join("no/such/dir")).await.is_err());
    }
}
