//! Decides whether a start must take over MinIO's drives, and whether a finished takeover is still current.

mod changes;
mod record;
mod removal;

pub use changes::ChangeFinder;
pub use record::{Record, Records};

use super::variables::MinioVariables;
use crate::{failure::usage, output::printable};
use ::minio::{Drives, MasterKey, has_data};
use anyhow::Result;
use model::text::shell_word;
use provider::ProviderKey;
use std::{
    io,
    path::{Path, PathBuf},
    sync::Arc,
};

/// A store beside MinIO's drives, or one that has been.
pub struct Takeover {
    pub records: Records,
    /// Present while the takeover is unfinished.
    pub source: Option<MinioSource>,
    pub changes: ChangeFinder,
}

/// What the import reads.
pub struct MinioSource {
    pub drives: Arc<Drives>,
    pub root: Option<ProviderKey>,
}

/// Opens MinIO's drives with the keys in its variables.
pub fn open_drives(directories: &[PathBuf], variables: &mut MinioVariables) -> Result<Arc<Drives>> {
    open_with_key(directories, master_key(variables)?)
}

fn master_key(variables: &mut MinioVariables) -> Result<Option<MasterKey>> {
    variables.master_key()?.as_deref().map(MasterKey::parse).transpose().map_err(unusable)
}

fn open_with_key(directories: &[PathBuf], master_key: Option<MasterKey>) -> Result<Arc<Drives>> {
    Ok(Arc::new(Drives::open(directories, master_key).map_err(unusable)?))
}

fn unusable(error: io::Error) -> anyhow::Error {
    usage!("MinIO's data cannot be read, and was not changed: {error}")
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
            Some(Record::Finished(_)) => {
                // The key is in use for as long as MinIO may return.
                let master_key = if has_drives { master_key(variables)? } else { None };
                let mut changes = ChangeFinder::new(records.clone(), master_key);
                reject_changes(&mut changes)?;
                return Ok(Some(Self { records, source: None, changes }));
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
        let master_key = master_key(variables)?;
        let drives = open_with_key(&records.directories, master_key.clone())?;
        variables.reject_stored(drives.server_settings()?)?;
        let source = MinioSource { drives, root: variables.root_key()? };
        let changes = ChangeFinder::new(records.clone(), master_key);
        Ok(Some(Self { records, source: Some(source), changes }))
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
fn reject_changes(changes: &mut ChangeFinder) -> Result<()> {
    let Some(change) = changes.find()? else { return Ok(()) };
    Err(usage!(
        "MinIO has run since Cairn took over its data, and {change}. Choose which data to keep. For \
         Cairn's, move {} out of each directory. For MinIO's, move {} and {} out of each directory: \
         the next start then takes over again. Delete nothing until you have checked the result",
        ::minio::SYSTEM_BUCKET,
        client::Credentials::MINIO_DATA,
        chunk::DISK_VOLUME,
    ))
}
