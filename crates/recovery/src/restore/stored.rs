//! Finds the metadata on volumes: the backups that the cluster has stored, and a single server's copies.
//!
//! The container of backups has a fixed name, so the first two bytes of its chunks' names are known.

use super::{
    Environment, Error, cannot_write, describe,
    evidence::{Failure, Kind, Trace},
    sources::{OpenSources, Opened},
    volumes::{REQUEST_TIMEOUT, Volumes},
};
use crate::{
    Notes, orphan_blob,
    segments::{self, Segment},
};
use disk::OpenMode;
use futures::TryStreamExt;
use logging::printable;
use meta::{
    backup::{OfflineSource, StateTimes},
    copies::{VolumeDir, find_copies, has_quorum},
};
use model::{
    AccountName, BACKUPS_CONTAINER, ChunkName, ClusterId, ContainerId, ContainerName, Remains,
    SYSTEM_ACCOUNT, VolumeId, clock::MAX_SKEW,
};
use std::{
    cmp::Reverse,
    collections::{BTreeMap, BTreeSet},
    io::IoSlice,
    path::{Path, PathBuf},
};

/// How many backups are read. Only their contents show which is the newest. A cluster keeps three, and those of an
/// earlier generation may remain beside them.
const MAX_BACKUPS: usize = 8;

/// The chunks of one backup.
struct StoredBackup {
    name: String,
    segments: Vec<Segment>,
    /// The log time at which it was stored, in microseconds since 1970.
    written: u64,
}

/// Adds the readable backups to the candidates, and the others to the traces.
pub(super) async fn read_backups(
    volumes: &Volumes,
    sources: &mut OpenSources,
    environment: &Environment,
    notes: Notes<'_>,
) -> Result<(), Error> {
    let backups = find_backups(volumes, sources, notes).await.map_err(|source| Error::Request {
        context: "cannot search the volumes for backups".to_owned(),
        source,
    })?;
    let mut read = BTreeSet::new();
    let mut traces = Vec::new();
    for (n, backup) in backups.into_iter().enumerate() {
        let name = backup.name;
        let file = environment.scratch_path(&format!("stored-{n}.backup"))?;
        let fetched = if !backup.segments.iter().all(Segment::is_readable) {
            Err("too few of its chunks are on these volumes".to_owned())
        } else if read.len() >= MAX_BACKUPS {
            Err(format!("only the last {MAX_BACKUPS} backups are read"))
        } else {
            fetch(volumes, &backup.segments, &file, environment).await?
        };
        match fetched {
            Ok(source) => {
                read.insert(name.clone());
                sources.add(name, Kind::Stored, Opened { source, file: Some(file), copy: None });
            }
            Err(why) => traces.push(Trace { name, why, written: backup.written }),
        }
    }
    // An interrupted re-encoding leaves a part of a backup beside the whole.
    traces.retain(|trace| !read.contains(&trace.name));
    sources.evidence.traces.extend(traces);
    Ok(())
}

/// The backups of which any chunk is here, the last stored first.
async fn find_backups(
    volumes: &Volumes,
    sources: &mut OpenSources,
    notes: Notes<'_>,
) -> Result<Vec<StoredBackup>, model::Error> {
    let account: AccountName = SYSTEM_ACCOUNT.parse()?;
    let container: ContainerName = BACKUPS_CONTAINER.parse()?;
    let slot = ContainerId::of(&account, &container).slot();
    let evidence = &mut sources.evidence;
    let found = evidence.volumes.get_or_insert_default();
    let mut chunks = Vec::<(ChunkName, VolumeId)>::new();
    for volume in volumes.addresses.keys().copied() {
        match volumes.list(volume, slot, notes).await {
            Ok(names) => {
                found.searched.insert(volume);
                chunks.extend(names.into_iter().map(|name| (name, volume)));
            }
            Err(error) => evidence.failures.push(Failure {
                message: format!("cannot list the chunks of volume {volume}: {error}"),
                kind: Some(error.kind),
            }),
        }
    }
    chunks.sort();
    let by_blob = Vec::from_iter(chunks.chunk_by(|a, b| a.0.blob == b.0.blob));
    let mut blobs = Vec::new();
    let mut times = BTreeMap::new();
    for blob in by_blob {
        // A chunk that was moved or rebuilt has a later write id than the others.
        let first_write = blob.iter().map(|(chunk, _)| chunk.write.millis() * 1000).min();
        let written = first_write.unwrap_or(0);
        match Remains::gather(blob, |chunk, volume| volumes.read_footer(chunk, volume)).await? {
            Some(blob) if blob.label.account == account && blob.label.container == container => {
                let version = blob.label.reencoded_version();
                times.insert(blob.extent.blob, version.map_or(written, |version| version.0));
                blobs.push(blob);
            }
            Some(_) => {}
            None => evidence.traces.push(Trace {
                name: "a stored backup".to_owned(),
                why: "the footers of its chunks are damaged".to_owned(),
                written,
            }),
        }
    }
    found.has_spread_backups =
        !blobs.is_empty() && blobs.iter().all(|blob| blob.label.method.quorum() > 1);
    let backup = |segments: Vec<Segment>| {
        let first = &segments[0].blob;
        let name = format!("the stored backup {}", printable(first.label.object.as_str()));
        let written = times.get(&first.extent.blob).copied().unwrap_or(0);
        StoredBackup { name, written, segments }
    };
    let mut backups = Vec::from_iter(segments::group_by_object(blobs).into_iter().map(backup));
    backups.sort_by_key(|backup| Reverse(backup.written));
    Ok(backups)
}

/// Reads a backup into a new file. The inner error says what is wrong with the backup.
async fn fetch(
    volumes: &Volumes,
    segments: &[Segment],
    path: &Path,
    environment: &Environment,
) -> Result<Result<OfflineSource, String>, Error> {
    let client = match volumes.client(environment) {
        Ok(client) => client,
        Err(error) => return Ok(Err(describe(&error))),
    };
    let disk = &environment.seams.disk;
    let file = disk.open(path, OpenMode::CreateNew).map_err(cannot_write(path))?;
    let mut pieces = Box::pin(orphan_blob::read(&client, segments, &volumes.addresses));
    let mut offset = 0;
    loop {
        let piece = match pieces.try_next().await {
            Ok(Some(piece)) => piece,
            Ok(None) => break,
            Err(error) => return Ok(Err(error.to_string())),
        };
        file.write_all_at(&[IoSlice::new(&piece)], offset).map_err(cannot_write(path))?;
        offset += piece.len() as u64;
    }
    match OfflineSource::open_file(path, &environment.seams).await {
        Ok(source) => Ok(Ok(source)),
        Err(meta::Error::Backup { why, .. }) => Ok(Err(why)),
        Err(error) => Err(error.into()),
    }
}

/// Adds a single server's newest intact copy to the candidates, and newer ones to the traces.
pub(super) async fn read_newest_copy(
    dirs: &[PathBuf],
    cluster: Option<ClusterId>,
    sources: &mut OpenSources,
    environment: &Environment,
) -> Result<(), Error> {
    let disk = &environment.seams.disk;
    let volumes = dirs.iter().map(|path| VolumeDir { disk: disk.clone(), path: path.clone() });
    let mut copies = find_copies(volumes.collect(), REQUEST_TIMEOUT).await;
    copies.retain(|copy| cluster.is_none_or(|cluster| copy.cluster() == cluster));
    sources.evidence.volumes.get_or_insert_default().has_quorum_of_copies = has_quorum(&copies);
    for (n, copy) in copies.into_iter().enumerate() {
        let name = format!("the copy of the metadata on {}", copy.volume().display());
        let dir = environment.scratch_path(&format!("copy-{n}"))?;
        let extract = {
            let copy = copy.clone();
            let disk = disk.clone();
            let dir = dir.clone();
            move || copy.extract(&*disk, &dir)
        };
        let is_intact = disk::offload(&**disk, extract).await?;
        let opened = match is_intact {
            true => OfflineSource::open_node(&dir, &environment.seams).await,
            false => Err(meta::Error::Backup {
                path: copy.volume().into(),
                why: "it is damaged".to_owned(),
            }),
        };
        let time = copy.time();
        let why = match opened {
            Ok(mut source) if source.damage.is_empty() => {
                // The copy has all that was synced at its time, however long ago a partition last changed.
                let times = StateTimes { time, complete_until: time.saturating_sub(MAX_SKEW) };
                source.summary.states.values_mut().for_each(|state| state.times = times);
                sources.add(name, Kind::Copy, Opened { source, file: None, copy: Some(copy) });
                return Ok(());
            }
            Ok(source) => {
                source.close().await?;
                source.damage.join(", ")
            }
            Err(meta::Error::Backup { why, .. }) => why,
            Err(error) => describe(&error),
        };
        sources.evidence.traces.push(Trace { name, why, written: time });
    }
    Ok(())
}
