//! `--delete`: what the destination has and the source lacks.
//!
//! Both sides are read completely before anything is deleted. A source that cannot be read, or that has no file, is
//! more likely a wrong path or an unmounted disk than the wish to delete everything.

use super::{
    TransferDirection, Tree, blocking,
    relative_path::RelativePath,
    report::{FileOutcome, FileReport},
    target::TargetDirectory,
    walk::{DirectoryWalk, EntryKind},
};
use crate::{
    command::{common::confirm, data::report::FolderReport},
    failure,
    output::{printable, words},
};
use anyhow::Context;
use client::{Error, requests::ObjectCursor};
use model::ObjectName;
use std::{collections::BTreeSet, ops::Bound, sync::Arc};

/// The number of objects in one request to delete.
const OBJECTS_PER_REQUEST: usize = 1000;

/// The number of names that the confirmation shows.
const MAX_SHOWN_NAMES: usize = 10;

/// Relative paths. A directory's ends with a slash.
#[derive(Default)]
struct Names(BTreeSet<String>);

impl Names {
    /// Whether this name is one of them, or the directory of one.
    fn covers(&self, name: &str) -> bool {
        let mut from_name = self.0.range::<str, _>((Bound::Included(name), Bound::Unbounded));
        let Some(next) = from_name.next() else { return false };
        if name.ends_with('/') { next.starts_with(name) } else { next == name }
    }

    /// Whether one of them is a directory where this name is a file, or a file where this name has a directory.
    fn conflicts_with(&self, name: &str) -> bool {
        let mut directories = name.match_indices('/').map(|(end, _)| &name[..end]);
        self.covers(&format!("{name}/")) || directories.any(|directory| self.0.contains(directory))
    }

    fn has_file(&self) -> bool {
        self.0.iter().any(|name| !name.ends_with('/'))
    }
}

/// The names below the directory: those that take part in the transfer, and the excluded ones.
async fn local_names(tree: &Tree, follow_links: bool) -> anyhow::Result<(Names, Names)> {
    let (directory, exclusions) = (tree.directory.clone(), tree.exclusions.clone());
    blocking(move || {
        let (mut included, mut excluded) = (Names::default(), Names::default());
        for entry in DirectoryWalk::new(&directory, follow_links, exclusions)? {
            let names = match entry.kind {
                EntryKind::Rival | EntryKind::Unfinished => continue,
                EntryKind::Failed(error) => {
                    return Err(error.context(format!("cannot read {}", entry.path.display())));
                }
                EntryKind::Excluded => &mut excluded,
                _ => &mut included,
            };
            names.0.insert(entry.name);
        }
        Ok((included, excluded))
    })
    .await
}

/// The names of the objects that have no file.
pub async fn objects(
    tree: &Tree,
    mut listing: ObjectCursor,
    follow_links: bool,
) -> anyhow::Result<BTreeSet<String>> {
    let (source, _) = local_names(tree, follow_links).await?;
    let mut surplus = BTreeSet::new();
    while let Some(entry) = listing.next().await? {
        let name = tree.local_name(&entry);
        let is_top_folder = entry.name.as_str() == tree.prefix;
        if !is_top_folder && !source.covers(&name) && !tree.exclusions.excludes(&name) {
            surplus.insert(entry.name.as_str().to_owned());
        }
    }
    let directory = tree.directory.display();
    anyhow::ensure!(surplus.is_empty() || source.has_file(), "{directory} has no file to store");
    Ok(surplus)
}

/// The relative paths of the files and directories that have no object. Those that are in the way of an object are also
/// added to `obstacles`.
pub async fn files(
    tree: &Tree,
    obstacles: &mut BTreeSet<String>,
) -> anyhow::Result<BTreeSet<String>> {
    if !tree.directory.exists() {
        return Ok(BTreeSet::new());
    }
    let (mut listing, mut source) = (tree.listing(), Names::default());
    while let Some(entry) = listing.next().await? {
        let name = tree.local_name(&entry);
        if !tree.exclusions.excludes(&name) {
            source.0.insert(name);
        }
    }
    let (Names(mut surplus), excluded) = local_names(tree, false).await?;
    surplus.retain(|name| !source.covers(name) && !excluded.covers(name));
    anyhow::ensure!(surplus.is_empty() || source.has_file(), "the listing has no file to save");
    obstacles.extend(surplus.iter().filter(|name| source.conflicts_with(name)).cloned());
    Ok(surplus)
}

/// Returns the names to delete once the user has agreed. If they could not be found, records why and returns `None`.
pub async fn approve(
    tree: &Tree,
    found: anyhow::Result<BTreeSet<String>>,
    results: &mut FolderReport,
) -> anyhow::Result<Option<BTreeSet<String>>> {
    let surplus = match found {
        Ok(surplus) => surplus,
        Err(error) => {
            results.withhold_deletion(&failure::chain(&error));
            return Ok(None);
        }
    };
    if surplus.is_empty() || tree.dry_run {
        return Ok(Some(surplus));
    }
    let (noun, place) = match tree.direction {
        TransferDirection::Upload => {
            ("object", confirm::bucket_label(&tree.account, &tree.container))
        }
        TransferDirection::Download => ("file", printable(&tree.directory.to_string_lossy())),
    };
    let count = words::format_count(surplus.len() as u64, noun);
    let mut lines = vec![format!("This deletes {count} in {place}:")];
    lines.extend(surplus.iter().take(MAX_SHOWN_NAMES).map(|name| format!("  {}", printable(name))));
    if surplus.len() > MAX_SHOWN_NAMES {
        lines.push("  and more; --dry-run lists all".to_owned());
    }
    confirm::insist(lines.join("\n"), tree.yes, tree.output).await?;
    Ok(Some(surplus))
}

pub async fn delete_objects(
    tree: &Tree,
    surplus: BTreeSet<String>,
    results: &mut FolderReport,
) -> anyhow::Result<()> {
    let report = |object: &ObjectName, outcome| FileReport {
        object: Some(object.as_str().to_owned()),
        file: None,
        outcome,
    };
    let objects =
        surplus.iter().map(|name| name.parse()).collect::<Result<Vec<ObjectName>, _>>()?;
    if tree.dry_run {
        let record = |object| tree.record(results, report(object, FileOutcome::Deleted));
        return objects.iter().try_for_each(record);
    }
    for batch in objects.chunks(OBJECTS_PER_REQUEST) {
        let deleting = tree.client.delete_objects(&tree.account, &tree.container, batch.to_vec());
        for (object, deleted) in deleting.await? {
            let outcome = match deleted {
                Ok(_) | Err(Error::NoSuchObject(_)) => FileOutcome::Deleted,
                Err(error) => {
                    FileOutcome::Failed(anyhow::Error::new(error).context("cannot delete"))
                }
            };
            tree.record(results, report(&object, outcome))?;
        }
    }
    Ok(())
}

pub async fn delete_files(
    tree: &Tree,
    target: &Arc<TargetDirectory>,
    surplus: &BTreeSet<String>,
    results: &mut FolderReport,
) -> anyhow::Result<()> {
    // In this order, a directory comes after its entries.
    for name in surplus.iter().rev() {
        let is_directory = name.ends_with('/');
        let relative =
            RelativePath::parse(name.trim_end_matches('/')).map_err(anyhow::Error::msg)?;
        let target = target.clone();
        let deleted = match tree.dry_run {
            true => Ok(()),
            false => blocking(move || target.remove(&relative, is_directory)).await,
        };
        let deleted = deleted.context("cannot delete");
        let outcome = deleted.map_or_else(FileOutcome::Failed, |()| FileOutcome::Deleted);
        let file = Some(tree.directory.join(name));
        tree.record(results, FileReport { object: None, file, outcome })?;
    }
    Ok(())
}
