//! The record of a takeover. Each of MinIO's drives has it, so that the loss of a disk cannot make a partial copy look
//! complete.

use super::removal;
use crate::secret::write_for_owner;
use ::minio::{SYSTEM_BUCKET, has_data};
use anyhow::{Context, Result};
use client::Credentials;
use disk::{Disk, OsDisk};
use import::Estimate;
use serde::{Deserialize, Serialize};
use std::{
    collections::{BTreeMap, BTreeSet},
    fs::{DirBuilder, File},
    io::{self, ErrorKind},
    os::unix::fs::{DirBuilderExt, MetadataExt},
    path::{Path, PathBuf},
    time::{Duration, SystemTime, UNIX_EPOCH},
};

const FILE: &str = "takeover.json";

/// The times, in seconds and nanoseconds, at which MinIO last changed the [`activity_paths`] of its drives.
pub(super) type Starts = BTreeSet<(i64, i64)>;

#[derive(Serialize, Deserialize)]
#[serde(tag = "state", rename_all = "lowercase")]
pub enum Record {
    Unfinished {
        /// The URL at which the last start has served the import.
        gateway: Option<String>,
        /// The ID of the key that the last start had for MinIO's root.
        root: Option<String>,
    },
    Finished(Finished),
}

/// MinIO's files at the finish.
#[derive(Serialize, Deserialize)]
pub struct Finished {
    pub(super) starts: Starts,
    /// A digest.
    pub(super) users: String,
    pub(super) buckets: BTreeMap<String, FinishedBucket>,
}

#[derive(Serialize, Deserialize)]
pub(super) struct FinishedBucket {
    pub digest: String,
    disk_bytes: u64,
}

impl Record {
    /// Reads the record in the directory of a store.
    pub(super) fn read(store: &Path) -> Result<Option<Self>> {
        let path = store.join(FILE);
        let read = || match std::fs::read(&path) {
            Err(error)
                if matches!(error.kind(), ErrorKind::NotFound | ErrorKind::NotADirectory) =>
            {
                Ok(None)
            }
            bytes => io::Result::Ok(Some(serde_json::from_slice(&bytes?)?)),
        };
        read().with_context(|| format!("cannot read {}", path.display()))
    }
}

/// The directories in MinIO's command.
#[derive(Clone)]
pub struct Records {
    pub directories: Vec<PathBuf>,
    /// From before any walk over the drives, so that every later change by MinIO is noticed.
    first_starts: Starts,
}

impl Records {
    pub fn new(directories: Vec<PathBuf>) -> Result<Self> {
        let absolute = directories.iter().map(std::path::absolute);
        let directories = absolute.collect::<Result<Vec<_>, _>>()?;
        Ok(Self { first_starts: starts_in(&directories), directories })
    }

    /// The path of the record within a directory.
    pub(super) fn name() -> PathBuf {
        Path::new(Credentials::MINIO_DATA).join(FILE)
    }

    fn stores(&self) -> impl Iterator<Item = PathBuf> {
        self.directories.iter().map(|directory| directory.join(Credentials::MINIO_DATA))
    }

    /// The operator's credentials file that the server has written.
    pub fn credentials(&self) -> Option<PathBuf> {
        self.stores().map(|store| store.join(Credentials::FILE)).find(|file| file.exists())
    }

    /// A disk that was away may have missed the finish. A broken disk matters only if no other has the record.
    pub fn read(&self) -> Result<Option<Record>> {
        let mut found = Ok(None);
        for store in self.stores() {
            match Record::read(&store) {
                finished @ Ok(Some(Record::Finished(_))) => return finished,
                unfinished @ Ok(Some(_)) => found = unfinished,
                Err(error) if matches!(found, Ok(None)) && has_data(&store.with_file_name("")) => {
                    found = Err(error);
                }
                _ => {}
            }
        }
        found
    }

    pub fn write(&self, record: &Record) -> Result<()> {
        self.write_file(FILE, &serde_json::to_string_pretty(record)?)?;
        let Record::Finished(Finished { starts, .. }) = record else { return Ok(()) };
        // The removal script refuses if MinIO's activity is newer than the record.
        let compared = last_activity(starts);
        for store in self.stores() {
            // A disk that has taken no record has none to date.
            let _ = File::open(store.join(FILE)).and_then(|file| file.set_modified(compared));
        }
        Ok(())
    }

    /// Fails only if no disk takes the file. An empty mount point gets none.
    fn write_file(&self, name: &str, text: &str) -> Result<()> {
        let mut is_written = false;
        let mut last_error = io::Error::from(ErrorKind::NotFound);
        for (directory, store) in self.directories.iter().zip(self.stores()) {
            if !has_data(directory) && !store.exists() {
                continue;
            }
            let write = || {
                DirBuilder::new().recursive(true).mode(0o700).create(&store)?;
                OsDisk.sync_dir(directory)?;
                write_for_owner(&store.join(name), text, &store)
            };
            match write() {
                Ok(()) => is_written = true,
                Err(error) => last_error = error,
            }
        }
        anyhow::ensure!(is_written, "cannot write {name} beside MinIO's data: {last_error}");
        Ok(())
    }

    pub(super) fn starts_of_minio(&self) -> Starts {
        starts_in(&self.directories)
    }

    /// Ends the takeover, after an import of all buckets and users. The server then opens its ports.
    ///
    /// `incomplete` are the buckets of which something was left out, with the operator's consent.
    pub fn finish(&self, estimate: &Estimate, incomplete: &BTreeSet<String>) -> Result<()> {
        let buckets = estimate.buckets.iter().map(|bucket| {
            let (digest, disk_bytes) = (bucket.survey.digest.to_string(), bucket.survey.disk_bytes);
            (bucket.name.clone(), FinishedBucket { digest, disk_bytes })
        });
        let finished = Finished {
            starts: self.first_starts.clone(),
            users: estimate.users_digest.unwrap_or_default().to_string(),
            buckets: buckets.collect(),
        };
        let unreadable = estimate.buckets.iter().filter(|bucket| bucket.survey.has_unreadable);
        let incomplete = incomplete.iter().chain(unreadable.map(|bucket| &bucket.name)).collect();
        let script = removal::script(&self.directories, finished.buckets.keys(), &incomplete);
        self.write_file(removal::SCRIPT, &script)?;
        self.write(&Record::Finished(finished))
    }

    /// About the space that MinIO's files still take, and the script that removes them; `None` if they are gone.
    pub fn remaining_files(&self, finished: &Finished) -> Option<(u64, PathBuf)> {
        let exists = |name: &str| self.directories.iter().any(|it| it.join(name).exists());
        let buckets = finished.buckets.iter().filter(|(name, _)| exists(name));
        let bytes = buckets.map(|(_, bucket)| bucket.disk_bytes).reduce(u64::saturating_add);
        let bytes = bytes.or(exists(SYSTEM_BUCKET).then_some(0))?;
        Some((bytes, self.removal_script()?))
    }

    /// The script that removes MinIO's files, and then itself.
    pub(super) fn removal_script(&self) -> Option<PathBuf> {
        self.stores().map(|store| store.join(removal::SCRIPT)).find(|script| script.exists())
    }

    /// The names of the buckets that were taken over.
    pub(in crate::minio) fn buckets(&self) -> BTreeSet<String> {
        match self.read() {
            Ok(Some(Record::Finished(finished))) => finished.buckets.into_keys().collect(),
            _ => BTreeSet::new(),
        }
    }
}

fn starts_in(directories: &[PathBuf]) -> Starts {
    let paths = directories.iter().flat_map(|directory| activity_paths(directory));
    let found = paths.filter_map(|path| path.metadata().ok());
    found.map(|it| (it.mtime(), it.mtime_nsec())).collect()
}

/// The directories of a drive that show MinIO's activity. Each start creates them again. Uploads pass through the first,
/// and deletions through the second.
pub(super) fn activity_paths(drive: &Path) -> [PathBuf; 2] {
    ["tmp", "tmp/.trash"].map(|name| drive.join(SYSTEM_BUCKET).join(name))
}

pub(super) fn last_activity(starts: &Starts) -> SystemTime {
    let &(seconds, nanos) = starts.last().unwrap_or(&(0, 0));
    UNIX_EPOCH + Duration::new(seconds.try_into().unwrap_or(0), nanos.try_into().unwrap_or(0))
}
