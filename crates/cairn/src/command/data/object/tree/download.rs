//! `cairn object save -r`: objects become the files of a directory.

use super::{
    DEFAULT_JOBS, FileOutcome, FileReport, PlannedFile, TransferDirection, TreeTransfer, hash,
    markers,
    mtime::{ChangeTime, Mtime},
    object_list::ObjectCursor,
    run_tree,
    stored_object::StoredObject,
    target::{ExistingEntry, RelativePath, TargetDirectory, set_mtime},
};
use crate::{
    arguments::GetArgs,
    command::{common::input, data::object::ObjectContext},
    failure::usage,
    output::{BatchProgress, FileProgress},
};
use anyhow::Context;
use bytes::Bytes;
use client::{Client, Error, types::SparseFile};
use futures::{StreamExt, TryStreamExt, stream::BoxStream};
use gateway::resolve::{self, IndirectKind, ResolveError};
use model::{AccountName, ContainerName, ErrorKind, ObjectEntry};
use std::{fs::File, path::PathBuf, sync::Arc};
use tokio::sync::mpsc;

/// The settings and state that all objects of a download share.
struct TreeDownload {
    client: Client,
    account: AccountName,
    container: ContainerName,
    checksum: bool,
    target: Arc<TargetDirectory>,
}

pub async fn run(context: &ObjectContext, args: GetArgs) -> anyhow::Result<()> {
    let directory = PathBuf::from(&args.object);
    if directory.is_file() {
        return Err(usage!("{} is a file; pass a directory", directory.display()));
    }
    let container = input::container(&args.container)?;
    let prefix = super::prefix(args.tree.prefix.as_deref())?;
    // List first, so that no directory is created for a missing container.
    let mut listing = ObjectCursor::new(&context.client, &context.account, &container, &prefix);
    let first = listing.next().await?;
    let target_path = directory.clone();
    let target = Arc::new(super::blocking(move || TargetDirectory::open(&target_path)).await?);
    let transfers = BatchProgress::new(context.output);
    let tree = TreeTransfer {
        direction: TransferDirection::Download,
        account: &context.account,
        container: &container,
        directory: &directory,
        jobs: args.tree.jobs.unwrap_or(DEFAULT_JOBS),
        output: context.output,
        transfers: transfers.clone(),
    };
    let download = Arc::new(TreeDownload {
        client: context.client.clone(),
        account: context.account.clone(),
        container: container.clone(),
        checksum: args.tree.checksum,
        target: target.clone(),
    });
    let result =
        run_tree(&tree, |planned| plan(download, first, listing, prefix, transfers, planned)).await;
    super::blocking(move || target.finish()).await?;
    result
}

async fn plan(
    download: Arc<TreeDownload>,
    first: Option<ObjectEntry>,
    mut listing: ObjectCursor,
    prefix: String,
    transfers: BatchProgress,
    planned: mpsc::Sender<PlannedFile>,
) -> anyhow::Result<()> {
    let mut conflicts = NameConflicts::default();
    let mut next = first;
    while let Some(entry) = next {
        let name = entry.name.as_str().strip_prefix(&prefix).unwrap_or_default();
        let is_directory = markers::is_directory(&entry);
        let conflict = conflicts.record(name, !is_directory);
        let path = if is_directory { name.strip_suffix('/').unwrap_or(name) } else { name };
        let report = |outcome| {
            let object = Some(entry.name.as_str().to_owned());
            PlannedFile::Decided(FileReport { object, file: None, outcome })
        };
        let failed = |reason: &str| report(FileOutcome::Failed(anyhow::anyhow!("{reason}")));
        let plan = if is_directory && (path.is_empty() || conflict.is_some()) {
            report(FileOutcome::Skipped("it is a directory marker"))
        } else if entry.drained {
            report(FileOutcome::Skipped("it was drained: its data is deleted"))
        } else if let Some(file) = conflict {
            failed(&format!("{file} is an object too, so it cannot be a directory"))
        } else {
            match RelativePath::parse(path) {
                Err(reason) => failed(reason),
                Ok(relative) if is_directory => PlannedFile::Transfer(Box::pin(
                    download.clone().make_directory(entry, relative),
                )),
                Ok(relative) => {
                    let transfer = transfers.begin(resolve::logical_entry(&entry).0.size);
                    PlannedFile::Transfer(Box::pin(
                        download.clone().fetch(entry, relative, transfer),
                    ))
                }
            }
        };
        if planned.send(plan).await.is_err() {
            break;
        }
        next = listing.next().await?;
    }
    Ok(())
}

/// Whether the error means that an object no longer exists.
fn is_not_found(error: &anyhow::Error) -> bool {
    matches!(error.downcast_ref::<Error>(), Some(Error::NoSuchObject(_)))
        || error.downcast_ref::<ResolveError>().is_some_and(|e| e.kind() == ErrorKind::NotFound)
}

/// Detects conflicts between files and directories. Holds the file names that may prefix later names.
#[derive(Default)]
struct NameConflicts(Vec<String>);

impl NameConflicts {
    /// Records the next name of a listing. Returns the earlier file, if any, that would have to be a directory
    /// for this name.
    fn record(&mut self, name: &str, is_file: bool) -> Option<String> {
        // In a sorted listing, all names with a given prefix are adjacent.
        while self.0.last().is_some_and(|last| !name.starts_with(last.as_str())) {
            self.0.pop();
        }
        let is_ancestor = |file: &&String| name[file.len()..].starts_with('/');
        let conflict = self.0.iter().find(is_ancestor).cloned();
        if is_file {
            self.0.push(name.to_owned());
        }
        conflict
    }
}

impl TreeDownload {
    async fn make_directory(
        self: Arc<Self>,
        entry: ObjectEntry,
        relative: RelativePath,
    ) -> FileReport {
        let file = self.target.path_of(&relative);
        let target = self.target.clone();
        let outcome = match super::blocking(move || target.make_directory(relative)).await {
            Ok(true) => FileOutcome::Transferred(0),
            Ok(false) => FileOutcome::Unchanged(0),
            Err(error) => FileOutcome::Failed(error),
        };
        FileReport { object: Some(entry.name.as_str().to_owned()), file: Some(file), outcome }
    }

    async fn fetch(
        self: Arc<Self>,
        entry: ObjectEntry,
        relative: RelativePath,
        transfer: FileProgress,
    ) -> FileReport {
        let object = entry.name.as_str().to_owned();
        let file = self.target.path_of(&relative);
        let outcome = match self.download_if_changed(entry, relative, transfer).await {
            Ok(outcome) => outcome,
            Err(error) if is_not_found(&error) => {
                FileOutcome::Skipped("it was deleted during the download")
            }
            Err(error) => FileOutcome::Failed(error),
        };
        FileReport { object: Some(object), file: Some(file), outcome }
    }

    async fn download_if_changed(
        &self,
        entry: ObjectEntry,
        relative: RelativePath,
        mut transfer: FileProgress,
    ) -> anyhow::Result<FileOutcome> {
        let names = (&self.account, &self.container);
        let stored = StoredObject::find(&self.client, names, &entry, true).await?;
        let (target, path) = (self.target.clone(), relative.clone());
        match super::blocking(move || target.inspect(&path)).await? {
            ExistingEntry::Nothing => {}
            ExistingEntry::Other => anyhow::bail!(
                "the local path exists and is not a regular file; it was left unchanged"
            ),
            ExistingEntry::File(file) => {
                if let Some(bytes) = self.size_if_unchanged(&stored, file).await? {
                    return Ok(FileOutcome::Unchanged(bytes));
                }
            }
        }
        let (mut blocks, mtime): (BoxStream<'_, anyhow::Result<Bytes>>, _) = match stored.referenced
        {
            Some(logical_object) => {
                let full_range = 0..logical_object.size.unwrap_or(u64::MAX);
                (logical_object.read(vec![full_range]).err_into().boxed(), stored.changed.at)
            }
            None => {
                let get = self.client.get_object(&self.account, &self.container, &entry.name);
                let download = get.await?;
                let object = download.object();
                let has_own_data = IndirectKind::of(&object.entry, &object.properties).is_none();
                anyhow::ensure!(
                    has_own_data,
                    "it was replaced during the download; run the command again"
                );
                let changed = ChangeTime::of(&object.entry, Some(&object.properties));
                (download.err_into().boxed(), changed.at)
            }
        };
        let target = self.target.clone();
        let (file, partial) = super::blocking(move || Ok(target.create()?)).await?;
        let mut writer = SparseFile::new(file);
        let mut bytes = 0;
        while let Some(block) = blocks.next().await {
            let block = block?;
            writer.write(&block).await.context("cannot write the file")?;
            bytes += block.len() as u64;
            transfer.advance(block.len() as u64);
        }
        let file = writer.finish().await.context("cannot write the file")?;
        let target = self.target.clone();
        let commit = super::blocking(move || target.commit(&file, partial, &relative, mtime));
        commit.await.context("cannot write the file")?;
        Ok(FileOutcome::Transferred(bytes))
    }

    /// Returns the file's size if it matches the object, by size and time or else by size and hash.
    async fn size_if_unchanged(
        &self,
        stored: &StoredObject,
        file: File,
    ) -> anyhow::Result<Option<u64>> {
        let metadata = file.metadata()?;
        if stored.size != Some(metadata.len()) {
            return Ok(None);
        }
        let changed = stored.changed;
        if !self.checksum && changed.is_reliable && Mtime::of(&metadata) == changed.at {
            return Ok(stored.size);
        }
        let Some(hash) = stored.hash else { return Ok(None) };
        super::blocking(move || {
            let same = hash::hash_file(&file)?.as_bytes() == &hash.0;
            if same && Mtime::of(&file.metadata()?) == Mtime::of(&metadata) {
                // Set the time so that the next run need not hash the file. This fails for another user's file.
                let _ = set_mtime(&file, changed.at);
            }
            Ok(same.then_some(metadata.len()))
        })
        .await
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn conflicts_between_files_and_directories_are_detected() {
        let mut names = ["a", "a-", "a/b", "a/b/c", "a/d", "b", "b/", "c!", "c/x", "c/x/y", "c/xy"];
        names.sort();
        let report = |directory: &str| -> Vec<_> {
            let mut conflicts = NameConflicts::default();
            let report =
                names.iter().filter_map(|n| Some((*n, conflicts.record(n, *n != directory)?)));
            report.collect()
        };
        let expected = [("a/b", "a"), ("a/b/c", "a"), ("a/d", "a"), ("b/", "b"), ("c/x/y", "c/x")];
        let expected = expected.map(|(name, file)| (name, file.to_owned()));
        assert_eq!(report(""), expected);
        assert_eq!(report("c/x"), expected[..4]);
        assert_eq!(report("a"), [&[("a/b/c", "a/b".to_owned())], &expected[3..]].concat());
    }
}
