//! Recursive transfers: `cairn object put -r` and `cairn object get -r`.
//!
//! Source and destination are compared in one pass in name order (`plan`), and the differences are transferred
//! concurrently (`run_planned`). Running the command again resumes the transfer: nothing is kept between runs except
//! the objects and the files themselves.
//!
//! | Rule | Enforced in |
//! |---|---|
//! | Whatever is left out is named, and fails the command. | `data::report` |
//! | No two names are merged into one. | `conflicts`, `spelling` |
//! | One name's failure is that name's alone. | `data::report` |
//! | A transfer needs no more rights than `aws s3 sync`. | `ObjectCursor`, `uploader` |
//! | A download is written where it will stay, and keeps the mode and owner of what it replaces. | `UnfinishedFile` |
//! | A round trip keeps modes, times and links, but sets no setuid bit and writes through no link. | `mode`, `target` |

mod conflicts;
mod download;
mod downloader;
mod hash;
mod local_entry;
mod lock;
pub mod markers;
pub mod mode;
pub mod mtime;
mod relative_path;
mod report;
pub mod spelling;
mod stored_object;
mod surplus;
mod target;
mod upload;
mod uploader;
mod walk;

pub use download::run as down;
pub use upload::run as up;

use super::{Exclusions, ObjectContext};
use crate::{
    arguments::{GetArgs, PutArgs},
    command::{
        common::input,
        data::report::{FolderReport, TreeNames},
    },
    output::{BatchProgress, Output},
};
use anyhow::Context;
use client::{Client, requests::ObjectCursor};
use futures::future::BoxFuture;
use model::{AccountName, ContainerName, ObjectEntry};
use report::{Caveats, FileReport};
use std::{path::PathBuf, sync::Arc, time::Duration};
use tokio::{sync::mpsc, task::JoinSet};
use tokio_util::task::AbortOnDropHandle;

/// How many files are compared ahead of the transfers. This bounds the progress bar's lookahead.
const PLANNED_AHEAD: usize = 4096;

/// The default number of concurrent transfers. Small files spend most of their time waiting for disk syncs, which
/// concurrent transfers share.
const DEFAULT_JOBS: u16 = 8;

/// How often a run without results checks whether a line of progress is due.
const PROGRESS_CHECK_INTERVAL: Duration = Duration::from_secs(1);

/// The direction of the transfer.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum TransferDirection {
    Upload,
    Download,
}

/// The two sides of a recursive transfer, and the options that both directions have.
struct Tree {
    direction: TransferDirection,
    client: Client,
    account: AccountName,
    container: ContainerName,
    /// The prefix of all object names: empty, or ending in a slash.
    prefix: String,
    directory: PathBuf,
    exclusions: Exclusions,
    jobs: u16,
    checksum: bool,
    dry_run: bool,
    delete: bool,
    yes: bool,
    output: Output,
    transfers: BatchProgress,
    caveats: Caveats,
}

/// The arguments of either direction.
enum TreeCommand<'a> {
    Put(&'a PutArgs),
    Get(&'a GetArgs),
}

impl Tree {
    fn new(
        context: &ObjectContext,
        command: TreeCommand<'_>,
    ) -> anyhow::Result<(Arc<Self>, FolderReport)> {
        use TransferDirection::{Download, Upload};
        let (direction, container, directory, args) = match command {
            TreeCommand::Put(put) => (Upload, &put.container, &put.object, &put.tree),
            TreeCommand::Get(get) => (Download, &get.container, &get.object, &get.tree),
        };
        let prefix = args.prefix.as_deref().unwrap_or_default();
        let mut prefix = input::text(prefix, "the prefix")?.to_owned();
        if !prefix.is_empty() && !prefix.ends_with('/') {
            prefix.push('/');
        }
        let container = input::container(container)?;
        let names = TreeNames {
            account: context.account.to_string(),
            container: container.to_string(),
            directory: directory.display().to_string(),
        };
        let results = FolderReport::new(direction.verb(), args.dry_run, context.output);
        let tree = Self {
            direction,
            client: context.client.clone(),
            account: context.account.clone(),
            container,
            prefix,
            directory: directory.into(),
            exclusions: Exclusions::new(&args.exclude)?,
            jobs: args.jobs.unwrap_or(DEFAULT_JOBS),
            checksum: args.checksum,
            dry_run: args.dry_run,
            delete: args.delete,
            yes: args.yes,
            output: context.output,
            transfers: results.progress.clone(),
            caveats: Caveats::default(),
        };
        Ok((Arc::new(tree), results.with_tree_names(names)))
    }

    fn listing(&self) -> ObjectCursor {
        ObjectCursor::new(&self.client, &self.account, &self.container, &self.prefix)
    }

    /// The name of an object as a walk of the directory would give it: a directory's ends with a slash.
    fn local_name(&self, entry: &ObjectEntry) -> String {
        let name = entry.name.as_str().strip_prefix(&self.prefix).unwrap_or_default();
        let lacks_slash = markers::is_directory(entry) && !name.ends_with('/');
        if lacks_slash { format!("{name}/") } else { name.to_owned() }
    }
}

/// The plan for one file.
enum PlannedFile {
    /// No transfer: the result is already known.
    Decided(FileReport),
    /// A transfer. It is skipped if the destination turns out to have the same data.
    Transfer(BoxFuture<'static, FileReport>),
}

/// Runs the transfers from `plan` concurrently and records the results.
async fn run_planned<F>(
    tree: &Tree,
    results: &mut FolderReport,
    plan: impl FnOnce(mpsc::Sender<PlannedFile>) -> F,
) -> anyhow::Result<()>
where
    F: Future<Output = anyhow::Result<()>> + Send + 'static,
{
    let (sender, mut planned) = mpsc::channel(PLANNED_AHEAD);
    let mut planning = AbortOnDropHandle::new(tokio::spawn(plan(sender)));
    let mut running = JoinSet::new();
    let mut progress_timer = tokio::time::interval(PROGRESS_CHECK_INTERVAL);
    let mut all_planned = false;
    let outcome = loop {
        let has_slot = !all_planned && running.len() < usize::from(tree.jobs);
        let recorded = tokio::select! {
            next = planned.recv(), if has_slot => match next {
                Some(PlannedFile::Decided(report)) => tree.record(results, report),
                Some(PlannedFile::Transfer(work)) => {
                    running.spawn(work);
                    Ok(())
                }
                None => {
                    all_planned = true;
                    (&mut planning).await.context("the task that compares files and objects failed").flatten()
                }
            },
            Some(joined) = running.join_next() => match joined {
                Ok(report) => tree.record(results, report),
                Err(error) => Err(anyhow::Error::new(error).context("a transfer task failed")),
            },
            _ = progress_timer.tick() => {
                results.show_progress();
                Ok(())
            }
        };
        if recorded.is_err() {
            break recorded;
        }
        if all_planned && running.is_empty() {
            break Ok(());
        }
    };
    // Cancel the running transfers before the summary is printed.
    running.shutdown().await;
    outcome
}

/// Runs blocking disk I/O on the blocking thread pool.
async fn blocking<T: Send + 'static>(
    work: impl FnOnce() -> anyhow::Result<T> + Send + 'static,
) -> anyhow::Result<T> {
    tokio::task::spawn_blocking(work).await.context("a file I/O task failed")?
}
