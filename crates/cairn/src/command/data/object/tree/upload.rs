//! `cairn object put -r`: a directory's files become objects.

use super::{
    PlannedFile, Tree, TreeCommand, markers,
    mode::FileMode,
    report::{FileOutcome, FileReport},
    run_planned, surplus,
    uploader::Uploader,
    walk::{DirectoryWalk, EntryKind, WalkEntry},
};
use crate::{
    arguments::PutArgs,
    command::{common::locks, data::object::ObjectContext},
    failure::usage,
};
use anyhow::Context;
use client::requests::ObjectCursor;
use model::ObjectName;
use parking_lot::Mutex;
use std::{collections::BTreeSet, path::PathBuf, sync::Arc};
use tokio::sync::mpsc;

/// How many files the directory walk may find ahead of the comparison.
const WALK_QUEUE_LEN: usize = 1000;

/// Compares the directory with the container.
struct Planner {
    uploader: Arc<Uploader>,
    listing: ObjectCursor,
    /// The objects that `--delete` removes after the upload.
    surplus: Arc<Mutex<BTreeSet<String>>>,
}

pub async fn run(context: &ObjectContext, args: PutArgs) -> anyhow::Result<()> {
    let (tree, mut results) = Tree::new(context, TreeCommand::Put(&args))?;
    if tree.directory.is_file() {
        return Err(usage!("{} is a file; leave out -r", tree.directory.display()));
    }
    if locks::requested_version_lock(&args.lock, &context.client, context.output).await?.is_some() {
        return Err(usage!(
            "-r skips unchanged files and would leave them unlocked: give the bucket a \
             default retention with `cairn bucket set BUCKET --lock`"
        ));
    }
    let uploader = Arc::new(Uploader::new(tree.clone(), &args).await?);
    // A directory without files makes no other request.
    if !args.create_bucket {
        context.require_container(&tree.container).await?;
    }
    let listing = || tree.listing().may_be_missing(args.create_bucket);
    let mut approved = None;
    if tree.delete {
        let found = surplus::objects(&tree, listing(), args.follow_links).await;
        approved = surplus::approve(&tree, found, &mut results).await?;
    }
    let to_delete = Arc::new(Mutex::new(approved.unwrap_or_default()));
    let planner = Planner { uploader, listing: listing(), surplus: to_delete.clone() };
    let walk = DirectoryWalk::new(&tree.directory, args.follow_links, tree.exclusions.clone())?;
    let mut outcome = run_planned(&tree, &mut results, |planned| planner.run(walk, planned)).await;

    // Delete last: an object may be the only copy of a file that was renamed.
    let to_delete = std::mem::take(&mut *to_delete.lock());
    if outcome.is_ok() && !to_delete.is_empty() {
        if results.has_failures() {
            results.withhold_deletion("not all files were stored");
        } else {
            outcome = surplus::delete_objects(&tree, to_delete, &mut results).await;
        }
    }
    tree.finish(results, outcome)
}

impl Planner {
    async fn run(
        mut self,
        walk: DirectoryWalk,
        planned: mpsc::Sender<PlannedFile>,
    ) -> anyhow::Result<()> {
        let (sender, mut entries) = mpsc::channel(WALK_QUEUE_LEN);
        let walk_task = tokio::task::spawn_blocking(move || {
            for entry in walk {
                // The receiver is gone: the command is exiting.
                if sender.blocking_send(entry).is_err() {
                    return;
                }
            }
        });
        while let Some(entry) = entries.recv().await {
            let Some(next) = self.plan(entry).await? else { continue };
            if planned.send(next).await.is_err() {
                break;
            }
        }
        // Dropping the receiver stops the walk.
        drop(entries);
        walk_task.await.context("the directory walk failed")
    }

    /// `None` if the entry needs no object and no report.
    async fn plan(&mut self, entry: WalkEntry) -> anyhow::Result<Option<PlannedFile>> {
        let WalkEntry { name, path, kind } = entry;
        let name = format!("{}{name}", self.uploader.tree.prefix);
        let outcome = match kind {
            EntryKind::File { mode, size } => {
                return self.plan_object(&name, path, mode, Some(size)).await;
            }
            // The names of its files are enough to restore any other directory.
            EntryKind::Directory { mode, is_empty } => {
                let needs_marker = is_empty || !mode.is_usual();
                return self.plan_object(&name, path, mode, needs_marker.then_some(0)).await;
            }
            EntryKind::Excluded => return Ok(None),
            EntryKind::Rival => match self.find_conflict(&name).await? {
                Some(conflict) => FileOutcome::Failed(conflict),
                None => return Ok(None),
            },
            EntryKind::Unfinished => FileOutcome::Skipped("it belongs to an unfinished download"),
            EntryKind::Other(reason) => FileOutcome::Skipped(reason),
            EntryKind::Failed(error) => FileOutcome::Failed(error),
        };
        Ok(Some(decided(path, outcome)))
    }

    /// `size` is that of the object which the entry needs. Without it, only an existing object is updated.
    async fn plan_object(
        &mut self,
        name: &str,
        path: PathBuf,
        mode: FileMode,
        size: Option<u64>,
    ) -> anyhow::Result<Option<PlannedFile>> {
        let object = match name.parse::<ObjectName>() {
            Ok(object) => object,
            Err(error) => return Ok(size.map(|_| decided(path, FileOutcome::Failed(error.into())))),
        };
        // The file may be newer than the search for objects to delete.
        self.surplus.lock().remove(name);
        let existing = self.listing.find(name).await?;
        if existing.is_none() && size.is_none() {
            return Ok(None);
        }
        let progress = self.uploader.tree.transfers.begin(size.unwrap_or(0));
        let storing = self.uploader.clone().store(object, (path, mode), existing, progress);
        Ok(Some(PlannedFile::Transfer(Box::pin(storing))))
    }

    /// The error for an object that has this rival name or is below it, unless `--delete` removes that object.
    async fn find_conflict(&mut self, rival: &str) -> anyhow::Result<Option<anyhow::Error>> {
        if rival.parse::<ObjectName>().is_err() {
            return Ok(None);
        }
        let Some(next) = self.listing.seek(rival).await? else { return Ok(None) };
        let name = next.name.as_str();
        let (is_conflict, kind) = match rival.ends_with('/') {
            true => (name.starts_with(rival), "folder"),
            false => (name == rival && !markers::is_directory(next), "object"),
        };
        if !is_conflict || self.surplus.lock().contains(name) {
            return Ok(None);
        }
        Ok(Some(anyhow::anyhow!(
            "the bucket also has the {kind} {rival}, and a download cannot restore both: delete \
             that {kind}, or pass --delete"
        )))
    }
}

fn decided(path: PathBuf, outcome: FileOutcome) -> PlannedFile {
    PlannedFile::Decided(FileReport { object: None, file: Some(path), outcome })
}
