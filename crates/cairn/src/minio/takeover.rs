//! Decides whether a start must take over MinIO's drives, and whether a finished takeover is still current.

mod record;
mod removal;

pub use record::{Record, Records};

use super::variables::MinioVariables;
use crate::{failure::usage, output::printable};
use ::minio::{Drives, MasterKey, has_data};
use anyhow::Result;
use model::text::shell_word;
use provider::ProviderKey;
use record::Finished;
use std::{
    path::{Path, PathBuf},
    sync::{Arc, atomic::AtomicU64},
};

/// A store beside MinIO's drives, or one that has been.
pub struct Takeover {
    pub records: Records,
    /// Present while the takeover is unfinished.
    pub source: Option<MinioSource>,
}

/// What the import reads.
pub struct MinioSource {
    pub drives: Arc<Drives>,
    pub root: Option<ProviderKey>,
}

/// Opens MinIO's drives with the keys in its variables.
pub fn open_drives(directories: &[PathBuf], variables: &mut MinioVariables) -> Result<Arc<Drives>> {
    let unusable = |error| usage!("MinIO's data cannot be read, and was not changed: {error}");
    let master_key = variables.master_key()?.as_deref().map(MasterKey::parse).transpose();
    Ok(Arc::new(Drives::open(directories, master_key.map_err(unusable)?).map_err(unusable)?))
}

/// The directories as the words of a command.
pub fn as_words(directories: &[PathBuf]) -> String {
    let words = directories.iter().map(|path| shell_word(&path.to_string_lossy()));
    printable(&Vec::from_iter(words).join(" "))
}

impl Takeover {
    /// Writes nothing. A store without a record was beside MinIO's files before there were takeovers, and is served.
    pub(super) fn inspect(
        directories: Vec<PathBuf>,
        is_new_store: bool,
        variables: &mut MinioVariables,
    ) -> Result<Option<Self>> {
        let has_drives = directories.iter().any(|directory| has_data(directory));
        let records = Records::new(directories)?;
        match records.read()? {
            _ if is_new_store && !has_drives => return Ok(None),
            _ if is_new_store => {}
            None => return Ok(None),
            Some(Record::Finished(finished)) => {
                if has_drives {
                    // The key is in use for as long as MinIO may return.
                    variables.master_key()?;
                }
                check_unchanged(&records, finished, variables)?;
                return Ok(Some(Self { records, source: None }));
            }
            Some(Record::Unfinished { .. }) if !has_drives => {
                return Err(usage!(
                    "the takeover of MinIO's data is unfinished, and MinIO's files are gone. Put \
                     them back. To serve only what was copied, remove {} from each directory",
                    Records::name().display()
                ));
            }
            Some(Record::Unfinished { .. }) => {}
        }
        let drives = open_drives(&records.directories, variables)?;
        variables.reject_stored(drives.server_settings()?)?;
        let source = MinioSource { drives, root: variables.root_key()? };
        Ok(Some(Self { records, source: Some(source) }))
    }
}

/// Under its own name, the server takes nothing over, and must not serve a part of MinIO's data.
pub fn reject_unfinished(store: &Path) -> Result<()> {
    match Record::read(store)? {
        Some(Record::Unfinished { .. }) => Err(usage!(
            "{} has an unfinished takeover of MinIO's data: start it under the name `minio`, as before",
            store.display()
        )),
        _ => Ok(()),
    }
}

/// Refuses to serve the copy if MinIO has run again and has taken changes, which clients would silently lose.
fn check_unchanged(
    records: &Records,
    finished: Finished,
    variables: &mut MinioVariables,
) -> Result<()> {
    let starts = records.starts_of_minio();
    if starts.is_subset(&finished.starts) {
        return Ok(());
    }
    tracing::warn!("MinIO may have run since the takeover: comparing its files with those of then");
    let change = match find_change(records, &finished, variables) {
        Ok(None) => return records.write(&Record::Finished(Finished { starts, ..finished })),
        Ok(Some(change)) => format!("{change} has changed"),
        Err(error) => format!("its files cannot be compared ({error:#})"),
    };
    Err(usage!(
        "MinIO has run since Cairn took over its data, and {change}. Choose which data to keep. For \
         MinIO's, move {} and {} out of each directory: the next start then takes over again. For \
         Cairn's, move {} out of each directory",
        client::Credentials::MINIO_DATA,
        chunk::DISK_VOLUME,
        ::minio::SYSTEM_BUCKET,
    ))
}

/// A bucket that has only lost its directory is no change, because the operator may remove MinIO's files in any order.
fn find_change(
    records: &Records,
    finished: &Finished,
    variables: &mut MinioVariables,
) -> Result<Option<String>> {
    let drives = open_drives(&records.directories, variables)?;
    if drives.users_digest().to_string() != finished.users {
        return Ok(Some("a user or a policy".to_owned()));
    }
    let has_changed = |bucket: &String| {
        let digest = || drives.survey(bucket, &AtomicU64::new(0)).digest.to_string();
        finished.buckets.get(bucket).is_none_or(|then| then.digest != digest())
    };
    let (present, undeleted) = (drives.buckets()?, drives.undeleted_buckets());
    let is_deleted = |bucket: &&String| !present.contains(bucket) && !undeleted.contains(*bucket);
    let changed = finished
        .buckets
        .keys()
        .find(is_deleted)
        .or_else(|| present.iter().find(|it| has_changed(it)));
    Ok(changed.map(|bucket| format!("the bucket {}", printable(bucket))))
}
