//! `cairn object get -r`: objects become the files of a directory.

use super::{
    PlannedFile, Tree, TreeCommand, blocking,
    conflicts::NameConflicts,
    downloader::Downloader,
    markers,
    relative_path::RelativePath,
    report::{FileOutcome, FileReport},
    run_planned, surplus,
    target::TargetDirectory,
};
use crate::{
    arguments::GetArgs, command::data::object::ObjectContext, failure::usage, output::printable,
};
use client::requests::ObjectCursor;
use gateway::resolve;
use model::{ObjectEntry, Subject};
use std::{collections::BTreeSet, sync::Arc};
use tokio::sync::mpsc;

pub async fn run(context: &ObjectContext, args: GetArgs) -> anyhow::Result<()> {
    let (tree, mut results) = Tree::new(context, TreeCommand::Get(&args))?;
    if tree.directory.is_file() {
        return Err(usage!("{} is a file; pass a directory", tree.directory.display()));
    }
    // List first, so that no directory is created for a missing container or folder.
    let mut listing = tree.listing();
    if listing.seek("").await?.is_none() {
        report_empty_listing(&tree)?;
    }
    let mut approved = None;
    let mut obstacles = BTreeSet::new();
    if tree.delete {
        let found = surplus::files(&tree, &mut obstacles).await;
        approved = surplus::approve(&tree, found, &mut results).await?;
    }
    let others = approved.as_ref().map(|surplus| surplus - &obstacles).unwrap_or_default();
    let deleted = approved.map(|_| obstacles);
    let (directory, is_dry_run) = (tree.directory.clone(), tree.dry_run);
    let target = Arc::new(blocking(move || TargetDirectory::open(&directory, is_dry_run)).await?);
    if let Some(deleted) = &deleted {
        surplus::delete_files(&tree, &target, deleted, &mut results).await?;
    }
    let downloader = Arc::new(Downloader { tree: tree.clone(), target: target.clone(), deleted });
    let mut outcome =
        run_planned(&tree, &mut results, |planned| plan(downloader, listing, planned)).await;
    // Delete the others last: a file may be the only readable copy of an object that was renamed.
    if outcome.is_ok() && !others.is_empty() {
        if results.has_failures() {
            results.withhold_deletion("not all files were saved");
        } else {
            outcome = surplus::delete_files(&tree, &target, &others, &mut results).await;
        }
    }
    let finished = blocking(move || target.finish()).await;
    tree.finish(results, outcome.and(finished))
}

/// A bucket can be empty, but a folder exists only through its objects.
fn report_empty_listing(tree: &Tree) -> anyhow::Result<()> {
    let Tree { container, prefix, .. } = tree;
    if prefix.is_empty() {
        tree.output.warning(&printable(&format!("bucket {container} has no objects")));
        return Ok(());
    }
    let message = format!(
        "no such folder: {prefix} in bucket {container}; check the name. -r takes no pattern, and \
         one object is downloaded without -r"
    );
    Err(model::Error::not_found(Subject::Object, message).into())
}

async fn plan(
    downloader: Arc<Downloader>,
    mut listing: ObjectCursor,
    planned: mpsc::Sender<PlannedFile>,
) -> anyhow::Result<()> {
    let tree = &downloader.tree;
    let mut conflicts = NameConflicts::default();
    while let Some(entry) = listing.next().await? {
        let is_top_folder = entry.name.as_str() == tree.prefix && markers::is_directory(&entry);
        if is_top_folder || tree.exclusions.excludes(&tree.local_name(&entry)) {
            continue;
        }
        let next = match path_of(tree, &entry, &mut conflicts) {
            Err(outcome) => {
                let object = Some(entry.name.as_str().to_owned());
                PlannedFile::Decided(FileReport { object, file: None, outcome })
            }
            // The directory gets its mode before any of its files is planned.
            Ok(relative) if markers::is_directory(&entry) => {
                PlannedFile::Decided(downloader.make_directory(&entry, relative).await)
            }
            Ok(relative) => {
                let progress = tree.transfers.begin(resolve::logical_entry(&entry).0.size);
                PlannedFile::Transfer(Box::pin(downloader.clone().fetch(entry, relative, progress)))
            }
        };
        if planned.send(next).await.is_err() {
            break;
        }
    }
    Ok(())
}

/// Where an object is saved, or why it is not.
fn path_of(
    tree: &Tree,
    entry: &ObjectEntry,
    conflicts: &mut NameConflicts,
) -> Result<RelativePath, FileOutcome> {
    let failed = |reason: String| FileOutcome::Failed(anyhow::Error::msg(reason));
    let name = entry.name.as_str().strip_prefix(&tree.prefix).unwrap_or_default();
    let is_directory = markers::is_directory(entry);
    if entry.drained && !is_directory {
        return Err(FileOutcome::Skipped("it was drained: its data is deleted"));
    }
    if let Some(file) = conflicts.record(name, !is_directory) {
        return Err(failed(format!("{file} is an object too, so it cannot be a directory")));
    }
    let path = if is_directory { name.strip_suffix('/').unwrap_or(name) } else { name };
    RelativePath::parse(path).map_err(|reason| failed(reason.to_owned()))
}
