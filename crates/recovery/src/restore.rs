//! Restores the metadata from whatever has survived: backup files, the directories of stopped nodes, and volumes.
//!
//! `sources` reads all of them, `choice` takes the newest state of each partition, and `doubts` asks what may be newer
//! still. The result is a [`Plan`], or a [`Refusal`]. The chosen partitions become one backup file, which is restored
//! like any other: `new_node` loads it, and `agreement` mends what partitions of different ages disagree on.

mod agreement;
mod choice;
mod doubts;
mod evidence;
mod new_node;
mod plan;
mod refusal;
mod running;
mod sources;
mod stored;
#[cfg(test)]
mod tests;
mod volumes;

pub use meta::backup::MAX_IDLE_TIME;
pub use new_node::{RestoredNode, write_node};
pub use plan::{PartitionPlan, Plan};
pub use refusal::Refusal;

use crate::Notes;
use boxed::boxed;
use choice::Selection;
use chunk::ChunkDependencies;
use diagnosis::outage::Readiness;
use disk::OpenMode;
use doubts::Purpose;
use futures::future::BoxFuture;
use meta::{
    Seams,
    backup::{self, ChosenPartition, RestoreSource},
    copies::FoundCopy,
};
use serde::Serialize;
use sources::OpenSources;
use std::{
    collections::BTreeMap,
    path::{Path, PathBuf},
};
use transport::Secret;

/// Something that may hold metadata.
#[derive(Clone)]
pub enum Source {
    /// A backup file, the directory of a stopped node or server, or the directory of a volume that is not in use.
    Path(PathBuf),
    /// A backup file or the directory of a stopped node, on another disk than that of the [`Environment`].
    OnDisk(PathBuf, Seams),
    /// The address of a running chunk server.
    Server(String),
}

/// The machine on which the procedure runs.
#[derive(Clone)]
pub struct Environment {
    pub seams: Seams,
    /// For reading the directories of volumes.
    pub chunk: ChunkDependencies,
    /// The cluster's secret. Any secret will do if no source is a [`Source::Server`].
    pub secret: Secret,
    /// A directory for files as large as several backups. It is created when it is needed; the caller removes it.
    pub scratch: PathBuf,
    /// Checks the metadata node at an address. Without it, only the sources are contacted.
    pub probe: Option<fn(String) -> BoxFuture<'static, Readiness>>,
}

/// The operator's order.
#[derive(Clone)]
pub struct Request {
    pub sources: Vec<Source>,
    /// Whether to go on where the result would be a [`Refusal`] with a plan.
    pub accept_loss: bool,
}

/// Why nothing was restored or written.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// The sources are not enough.
    #[error("{}", .0.reasons.join("; "))]
    Refused(Box<Refusal>),
    /// A node's directory is in use.
    #[error("stop the nodes first")]
    InUse(#[source] meta::Error),
    /// A file or a directory cannot be used.
    #[error(transparent)]
    Meta(#[from] meta::Error),
    /// The request is invalid, or a chunk server rejects it.
    #[error("{context}")]
    Request {
        context: String,
        #[source]
        source: model::Error,
    },
}

/// A node that was restored.
#[derive(Serialize)]
pub struct Restored {
    #[serde(flatten)]
    pub node: RestoredNode,
    /// `None` if the metadata is empty.
    pub plan: Option<Plan>,
    /// The single server's copy from which the directory came. It has further files of that server.
    #[serde(skip)]
    pub copy: Option<FoundCopy>,
}

/// What [`restore`] would do.
#[boxed]
pub async fn plan(
    request: &Request,
    environment: &Environment,
    notes: Notes<'_>,
) -> Result<Plan, Error> {
    let sources = OpenSources::open(&request.sources, environment, notes).await?;
    let decided = decide(&sources, request, Purpose::Restore, environment);
    sources.close().await?;
    Ok(decided?.1)
}

/// Writes the empty data directory of `config`, with the newest state of each partition.
#[boxed]
pub async fn restore(
    request: &Request,
    config: &meta::Config,
    environment: &Environment,
    notes: Notes<'_>,
) -> Result<Restored, Error> {
    backup::check_is_empty(&*environment.seams.disk, &config.data_dir)?;
    let sources = OpenSources::open(&request.sources, environment, notes).await?;
    let prepared = prepare(&sources, request, environment).await;
    sources.close().await?;
    // The stores of the nodes keep their memory until they are dropped.
    drop(sources);
    let PreparedBackup { file, plan, copy } = prepared?;
    notes(&format!("restoring into {} ...", config.data_dir.display()));
    let node = write_node(RestoreSource::Backup(&file), config, &environment.seams).await?;
    Ok(Restored { node, plan: Some(plan), copy })
}

/// Writes a backup with the newest state of each partition into the empty file `out`, and does not sync it.
#[boxed]
pub async fn back_up(
    request: &Request,
    out: &Path,
    environment: &Environment,
    notes: Notes<'_>,
) -> Result<Plan, Error> {
    let sources = OpenSources::open(&request.sources, environment, notes).await?;
    let written = match decide(&sources, request, Purpose::Backup, environment) {
        Ok((selection, plan)) => {
            let written = write(&sources, &selection, out, OpenMode::ReadWrite, environment).await;
            written.map(|()| plan)
        }
        Err(error) => Err(error),
    };
    sources.close().await?;
    written
}

/// Writes a node with empty metadata for the cluster to which some volumes belong. `config` gets their number.
#[boxed]
pub async fn restore_without_backup(
    sources: &[Source],
    config: &(dyn Fn(usize) -> meta::Config + Sync),
    environment: &Environment,
    notes: Notes<'_>,
) -> Result<Restored, Error> {
    let (cluster, volumes) = sources::cluster_of_volumes(sources, environment, notes).await?;
    let config = config(volumes);
    notes(&format!("restoring into {} ...", config.data_dir.display()));
    let node = write_node(RestoreSource::Nothing(cluster), &config, &environment.seams).await?;
    Ok(Restored { node, plan: None, copy: None })
}

fn decide(
    sources: &OpenSources,
    request: &Request,
    purpose: Purpose,
    environment: &Environment,
) -> Result<(Selection, Plan), Error> {
    let now = (environment.seams.clock)();
    refusal::decide(&sources.evidence, purpose, request.accept_loss, now).map_err(Error::Refused)
}

struct PreparedBackup {
    file: PathBuf,
    plan: Plan,
    copy: Option<FoundCopy>,
}

async fn prepare(
    sources: &OpenSources,
    request: &Request,
    environment: &Environment,
) -> Result<PreparedBackup, Error> {
    let (selection, plan) = decide(sources, request, Purpose::Restore, environment)?;
    let first = &sources.opened[selection.directory];
    let is_whole = selection.partitions.iter().all(|(id, choice)| {
        let stated = first.source.summary.states.get(id).map(|state| state.times);
        choice.source == selection.directory && stated == Some(choice.times)
    });
    let file = match &first.file {
        Some(file) if is_whole => file.clone(),
        _ => {
            let file = environment.scratch_path("chosen.backup")?;
            write(sources, &selection, &file, OpenMode::CreateNew, environment).await?;
            file
        }
    };
    Ok(PreparedBackup { file, plan, copy: first.copy.clone() })
}

async fn write(
    sources: &OpenSources,
    selection: &Selection,
    path: &Path,
    mode: OpenMode,
    environment: &Environment,
) -> Result<(), Error> {
    let mut chosen = BTreeMap::new();
    for (id, choice) in &selection.partitions {
        let source = &sources.opened[choice.source].source;
        chosen.insert(*id, ChosenPartition { source, times: selection.aligned_times(*id, choice) });
    }
    let out = environment.seams.disk.open(path, mode).map_err(cannot_write(path))?;
    Ok(backup::write_backup(&chosen, &*out, path).await?)
}

impl Environment {
    /// The path for a new file or directory in the scratch directory.
    fn scratch_path(&self, name: &str) -> Result<PathBuf, Error> {
        let disk = &self.seams.disk;
        let parent = self.scratch.parent().unwrap_or(&self.scratch);
        disk.create_dir_all(parent)
            .and_then(|()| disk.create_dir(&self.scratch))
            .map_err(cannot_write(parent))?;
        Ok(self.scratch.join(name))
    }
}

fn cannot_write(path: &Path) -> impl FnOnce(std::io::Error) -> Error + use<> {
    let path = path.to_owned();
    move |source| Error::Meta(meta::Error::Io { action: "write into", path, source })
}

fn invalid(context: impl ToString, why: &str) -> Error {
    Error::Request { context: context.to_string(), source: model::Error::invalid(why) }
}

/// An error with its causes, on one line.
fn describe(error: &(dyn std::error::Error + 'static)) -> String {
    let causes = std::iter::successors(Some(error), |error| error.source());
    Vec::from_iter(causes.map(ToString::to_string)).join(": ")
}
