//! The file of the audit log, and its rotation.

use std::{
    fs::{self, File, OpenOptions},
    io::{self, Write},
    os::{
        fd::AsFd,
        unix::fs::{FileExt, MetadataExt, OpenOptionsExt},
    },
    path::{Path, PathBuf},
    sync::Arc,
    time::{Duration, Instant},
};

/// How often a write checks whether another program has renamed or deleted the file.
const REOPEN_INTERVAL: Duration = Duration::from_millis(100);

/// A finished file is named `FILE.upload-TIME`.
const FINISHED: &str = ".upload-";

pub(crate) struct LogFile {
    path: PathBuf,
    file: Arc<File>,
    /// False for standard output, a pipe or a device.
    is_regular: bool,
    checked: Instant,
    /// Whether a crash or a failed write may have left a line incomplete.
    may_be_torn: bool,
}

impl LogFile {
    pub(crate) fn open(path: &Path) -> io::Result<Self> {
        let (file, is_regular) = if path == "-" {
            (File::from(io::stdout().as_fd().try_clone_to_owned()?), false)
        } else {
            let file =
                OpenOptions::new().read(true).append(true).create(true).mode(0o600).open(path)?;
            let is_regular = file.metadata()?.is_file();
            (file, is_regular)
        };
        let (path, file) = (path.to_owned(), Arc::new(file));
        let log = Self { path, file, is_regular, checked: Instant::now(), may_be_torn: true };
        if is_regular {
            File::open(log.directory())?.sync_all()?;
        }
        Ok(log)
    }

    pub(crate) fn path(&self) -> &Path {
        &self.path
    }

    /// The handle with which another thread can sync the file.
    pub(crate) fn to_sync(&self) -> Option<Arc<File>> {
        self.is_regular.then(|| self.file.clone())
    }

    pub(crate) fn append(&mut self, lines: &[u8]) -> io::Result<()> {
        if self.is_regular && self.checked.elapsed() >= REOPEN_INTERVAL {
            self.reopen_if_moved()?;
        }
        if self.is_regular && self.may_be_torn {
            let mut last = *b"\n";
            self.file.read_at(&mut last, self.file.metadata()?.len().saturating_sub(1))?;
            if last != *b"\n" {
                self.file.write_all(b"\n")?;
            }
        }
        let outcome = self.file.write_all(lines);
        self.may_be_torn = outcome.is_err();
        outcome
    }

    /// See [`AuditLog::rotate`](crate::AuditLog::rotate).
    pub(crate) fn rotate(&mut self) -> io::Result<Vec<(String, PathBuf)>> {
        if !self.is_regular {
            return Err(io::Error::other("only a regular file can be uploaded"));
        }
        let prefix = format!("{}{FINISHED}", self.path.file_name().unwrap_or_default().display());
        self.reopen_if_moved()?;
        if self.file.metadata()?.len() > 0 {
            let time = jiff::Timestamp::now().strftime("%Y-%m-%dT%H%M%S%.6fZ");
            let finished = self.path.with_file_name(format!("{prefix}{time}"));
            fs::rename(&self.path, finished)?;
            self.reopen_if_moved()?;
        }
        let mut finished = Vec::new();
        for entry in fs::read_dir(self.directory())? {
            let entry = entry?;
            if let Some(time) = entry.file_name().to_string_lossy().strip_prefix(&prefix)
                && time.ends_with('Z')
            {
                finished.push((time.to_owned(), entry.path()));
            }
        }
        finished.sort_unstable();
        Ok(finished)
    }

    fn reopen_if_moved(&mut self) -> io::Result<()> {
        let open = self.file.metadata()?;
        let is_open = |named: fs::Metadata| (named.dev(), named.ino()) == (open.dev(), open.ino());
        if !fs::metadata(&self.path).is_ok_and(is_open) {
            let new = Self::open(&self.path)?;
            std::mem::replace(self, new).file.sync_data()?;
        }
        self.checked = Instant::now();
        Ok(())
    }

    fn directory(&self) -> &Path {
        self.path.parent().filter(|parent| !parent.is_empty()).unwrap_or(Path::new("."))
    }
}
