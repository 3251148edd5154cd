//! Opening a database that may be damaged.

use super::{Config, damage, strays, sync_directory};
use crate::Error;
use ::fjall::{CompressionType, Database, LsmError};
use std::fs::{self, File, OpenOptions, TryLockError};
use std::io::{self, ErrorKind, Write};
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::path::{Path, PathBuf};
use std::thread;
use std::time::Duration;

/// The number of processes that may die while opening before the database counts as damaged. More than one, because an
/// operator or the system may kill a start that is only slow.
const MAX_ATTEMPTS: u64 = 5;

/// The journal size at which the partitions that pin it are flushed; the engine's minimum.
const JOURNAL_BYTES: u64 = 64 << 20;

/// Only one worker: with more, the first spins while another compacts, and a memtable could be flushed before its
/// journal is on disk (`DECISIONS.md`).
const WORKERS: usize = 1;

pub fn open(directory: &Path, config: Config) -> Result<Database, Error> {
    create(directory).map_err(|error| Error::engine("open", error))?;
    check_for_damage(directory)?;
    let attempt = OpenAttempt::begin(directory)?;
    let opened = catch_unwind(AssertUnwindSafe(|| {
        Database::builder(directory)
            .cache_size(config.cache_bytes)
            .max_journaling_size(JOURNAL_BYTES)
            .manual_journal_persist(true)
            // Recovery compresses a value again to verify its checksum, so a changed compressor would
            // make a valid journal look corrupt.
            .journal_compression(CompressionType::None)
            .worker_threads(WORKERS)
            .open()
    }));
    attempt.end();
    match opened {
        Ok(Ok(database)) => Ok(database),
        Ok(Err(error)) => Err(classify(directory, error)),
        Err(panic) => Err(damage_error(directory, panic_message(panic.as_ref()))),
    }
}

/// Checks for damage that the engine would miss.
fn check_for_damage(directory: &Path) -> Result<(), Error> {
    let io_error = |error| classify(directory, ::fjall::Error::Io(error));
    // If another process has the database open, its files could change during the check.
    let lock = match File::open(directory.join("lock")) {
        Ok(lock) => Some(lock),
        Err(error) if error.kind() == ErrorKind::NotFound => None,
        Err(error) => return Err(io_error(error)),
    };
    if let Some(lock) = &lock {
        // A process that is closing the database releases the lock shortly.
        let mut attempts = 3;
        while let Err(error) = lock.try_lock() {
            attempts -= 1;
            match error {
                TryLockError::Error(error) => return Err(io_error(error)),
                TryLockError::WouldBlock if attempts == 0 => {
                    return Err(Error::Locked { path: directory.to_owned() });
                }
                TryLockError::WouldBlock => thread::sleep(Duration::from_millis(100)),
            }
        }
    }
    match damage::find(directory).map_err(io_error)? {
        Some(damage) => Err(damage_error(directory, damage)),
        None => strays::set_aside(directory).map_err(|error| Error::engine("open", error)),
    }
}

fn create(directory: &Path) -> io::Result<()> {
    if directory.is_dir() {
        return Ok(());
    }
    fs::create_dir_all(directory)?;
    match directory.parent() {
        Some(parent) if parent != Path::new("") => sync_directory(parent),
        _ => sync_directory(Path::new(".")),
    }
}

/// A marker file that exists while the database is being opened, with one byte per attempt. On some
/// corruption the engine panics while holding locks that it takes again during unwinding. That aborts
/// the process, so only the next start can detect it.
struct OpenAttempt {
    marker: PathBuf,
}

impl OpenAttempt {
    fn begin(directory: &Path) -> Result<Self, Error> {
        let marker = directory.join("opening");
        let attempts = fs::metadata(&marker).map_or(0, |metadata| metadata.len());
        if attempts >= MAX_ATTEMPTS {
            let reason = format!("the last {attempts} processes that tried to open it died");
            return Err(damage_error(directory, reason));
        }
        let marked = OpenOptions::new().create(true).append(true).open(&marker);
        if let Err(error) = marked.and_then(|mut file| file.write_all(b".")) {
            // A full disk must not prevent opening the database.
            tracing::warn!(%error, path = %marker.display(), "cannot write the marker that detects a crash while opening the state store");
        }
        Ok(Self { marker })
    }

    fn end(self) {
        if let Err(error) = fs::remove_file(&self.marker)
            && error.kind() != ErrorKind::NotFound
        {
            tracing::warn!(%error, path = %self.marker.display(), "cannot remove the marker that detects a crash while opening the state store");
        }
    }
}

fn classify(directory: &Path, error: ::fjall::Error) -> Error {
    match &error {
        ::fjall::Error::Locked => Error::Locked { path: directory.to_owned() },
        ::fjall::Error::Io(io) | ::fjall::Error::Storage(LsmError::Io(io))
            if is_environment_error(io) =>
        {
            Error::engine("open", error)
        }
        _ => damage_error(directory, error),
    }
}

/// Whether the error comes from the environment, and so does not indicate corruption.
fn is_environment_error(error: &io::Error) -> bool {
    /// Too many open files, in the process or in the system.
    const OUT_OF_FILE_HANDLES: [i32; 2] = [23, 24];
    matches!(
        error.kind(),
        ErrorKind::PermissionDenied
            | ErrorKind::ReadOnlyFilesystem
            | ErrorKind::StorageFull
            | ErrorKind::QuotaExceeded
            | ErrorKind::OutOfMemory
            | ErrorKind::Interrupted
    ) || error.raw_os_error().is_some_and(|code| OUT_OF_FILE_HANDLES.contains(&code))
}

fn damage_error(
    directory: &Path,
    source: impl Into<Box<dyn std::error::Error + Send + Sync>>,
) -> Error {
    Error::Open { path: directory.to_owned(), source: super::wording::plain(source) }
}

fn panic_message(panic: &(dyn std::any::Any + Send)) -> String {
    let text = panic.downcast_ref::<&str>().copied();
    let text = text.or_else(|| panic.downcast_ref::<String>().map(String::as_str));
    format!("the engine panicked: {}", text.unwrap_or("no message"))
}
