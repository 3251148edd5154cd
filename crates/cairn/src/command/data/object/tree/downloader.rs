//! Saves one object of a recursive download, unless its file is up to date.

use super::{
    Tree, blocking, hash,
    mode::{self, FileMode},
    mtime::{ChangeTime, Mtime},
    relative_path::RelativePath,
    report::{FileOutcome, FileReport},
    stored_object::StoredObject,
    target::{ExistingEntry, TargetDirectory},
};
use crate::output::FileProgress;
use anyhow::Context;
use bytes::Bytes;
use client::Error;
use futures::{StreamExt, TryStreamExt, stream::BoxStream};
use gateway::resolve::{IndirectKind, ResolveError};
use model::{ErrorKind, ObjectEntry};
use std::{
    collections::BTreeSet,
    fs::{File, Metadata},
    sync::Arc,
};

/// The length that no link's target reaches: Linux's `PATH_MAX`.
const MAX_LINK_BYTES: usize = 4096;

const OTHER_KIND: &str = "the local path exists as another kind of file; it was left unchanged";

/// What all objects of a download share.
pub struct Downloader {
    pub tree: Arc<Tree>,
    pub target: Arc<TargetDirectory>,
    /// What `--delete` has removed, or would remove in a dry run. `None` if nothing may be deleted.
    pub deleted: Option<BTreeSet<String>>,
}

/// The data of an object, with the attributes of exactly that version.
struct ObjectData {
    blocks: BoxStream<'static, anyhow::Result<Bytes>>,
    mtime: Mtime,
    mode: Option<FileMode>,
}

impl Downloader {
    pub async fn make_directory(&self, entry: &ObjectEntry, relative: RelativePath) -> FileReport {
        let outcome = self.make_directory_if_missing(entry, relative.clone()).await;
        self.report(entry, &relative, outcome)
    }

    pub async fn fetch(
        self: Arc<Self>,
        entry: ObjectEntry,
        relative: RelativePath,
        progress: FileProgress,
    ) -> FileReport {
        let outcome = self.download_if_changed(&entry, relative.clone(), progress).await;
        self.report(&entry, &relative, outcome)
    }

    fn report(
        &self,
        entry: &ObjectEntry,
        relative: &RelativePath,
        outcome: anyhow::Result<FileOutcome>,
    ) -> FileReport {
        let outcome = outcome.unwrap_or_else(|error| match is_not_found(&error) {
            true => FileOutcome::Skipped("it was deleted during the download"),
            false => FileOutcome::Failed(error),
        });
        let file = self.tree.directory.join(relative.as_str());
        FileReport { object: Some(entry.name.as_str().to_owned()), file: Some(file), outcome }
    }

    async fn make_directory_if_missing(
        &self,
        entry: &ObjectEntry,
        relative: RelativePath,
    ) -> anyhow::Result<FileOutcome> {
        match self.inspect(&relative).await? {
            ExistingEntry::Nothing => {}
            ExistingEntry::Directory => return Ok(FileOutcome::Unchanged(0)),
            _ => anyhow::bail!(OTHER_KIND),
        }
        let mode = StoredObject::find(&self.tree, entry, true).await?.mode;
        if !self.tree.dry_run {
            let (target, mode) = (self.target.clone(), mode.map(FileMode::permissions));
            blocking(move || target.make_directory(&relative, mode)).await?;
        }
        Ok(FileOutcome::Transferred(0))
    }

    async fn download_if_changed(
        &self,
        entry: &ObjectEntry,
        relative: RelativePath,
        progress: FileProgress,
    ) -> anyhow::Result<FileOutcome> {
        let stored = StoredObject::find(&self.tree, entry, true).await?;
        let (is_link, size) = (stored.is_link(), stored.size.unwrap_or(0));
        let (mut replaced_file, mut replaced_link) = (None, None);
        match self.inspect(&relative).await? {
            ExistingEntry::Nothing => {}
            ExistingEntry::File(file) if !is_link => {
                replaced_file = Some(file.metadata()?);
                if self.is_unchanged(&stored, file).await? {
                    return Ok(FileOutcome::Unchanged(size));
                }
            }
            ExistingEntry::Link(to) if is_link => replaced_link = Some(to),
            ExistingEntry::File(_) | ExistingEntry::Link(_) if self.deleted.is_some() => {}
            _ => anyhow::bail!(OTHER_KIND),
        }
        if is_link {
            let data = self.open(entry, stored).await?;
            return self.save_link(data, relative, replaced_link).await;
        }
        if self.tree.dry_run {
            return Ok(FileOutcome::Transferred(size));
        }
        let data = self.open(entry, stored).await?;
        self.save_file(data, relative, replaced_file, progress).await
    }

    async fn inspect(&self, relative: &RelativePath) -> anyhow::Result<ExistingEntry> {
        if self.tree.dry_run && self.would_be_deleted(relative.as_str()) {
            return Ok(ExistingEntry::Nothing);
        }
        let (target, relative) = (self.target.clone(), relative.clone());
        blocking(move || target.inspect(&relative)).await
    }

    /// Whether `--delete` removes what has this name, or a file in the place of one of its directories.
    fn would_be_deleted(&self, name: &str) -> bool {
        let Some(deleted) = &self.deleted else { return false };
        let as_directory = format!("{name}/");
        let mut ends = as_directory.match_indices('/').map(|(end, _)| end);
        deleted.contains(&as_directory) || ends.any(|end| deleted.contains(&name[..end]))
    }

    async fn open(&self, entry: &ObjectEntry, stored: StoredObject) -> anyhow::Result<ObjectData> {
        let was_link = stored.is_link();
        if let Some(logical_object) = stored.referenced {
            let full_range = 0..logical_object.size.unwrap_or(u64::MAX);
            let blocks = logical_object.read(vec![full_range]).err_into().boxed();
            return Ok(ObjectData { blocks, mtime: stored.changed.at, mode: stored.mode });
        }
        let Tree { client, account, container, .. } = &*self.tree;
        let download = client.get_object(account, container, &entry.name).await?;
        let object = download.object();
        let mode = FileMode::recorded(&object.entry, &object.properties);
        let has_own_data = IndirectKind::of(&object.entry, &object.properties).is_none();
        anyhow::ensure!(
            has_own_data && mode.is_some_and(FileMode::is_link) == was_link,
            "it was replaced during the download; run the command again"
        );
        let mtime = ChangeTime::of(&object.entry, Some(&object.properties)).at;
        Ok(ObjectData { blocks: download.err_into().boxed(), mtime, mode })
    }

    async fn save_file(
        &self,
        ObjectData { mut blocks, mtime, mode }: ObjectData,
        relative: RelativePath,
        replaced: Option<Metadata>,
        mut progress: FileProgress,
    ) -> anyhow::Result<FileOutcome> {
        let caveat = mode.and_then(|stored| caveat_of(stored, replaced.as_ref().map(FileMode::of)));
        let (target, path) = (self.target.clone(), relative.clone());
        let new_mode = mode.map(FileMode::permissions);
        let creating = blocking(move || target.create_file(&path, replaced.as_ref(), new_mode));
        let mut file = creating.await.context("cannot write the file")?;
        file.set_modified(mtime.to_system_time());
        let mut bytes = 0;
        while let Some(block) = blocks.try_next().await? {
            file.write(&block).await.context("cannot write the file")?;
            bytes += block.len() as u64;
            progress.advance(block.len() as u64);
        }
        file.finish().await.context("cannot write the file")?;
        if let Some(caveat) = caveat {
            self.tree.caveats.add(caveat, relative.as_str());
        }
        Ok(FileOutcome::Transferred(bytes))
    }

    async fn save_link(
        &self,
        ObjectData { mut blocks, mtime, .. }: ObjectData,
        relative: RelativePath,
        replaced: Option<Vec<u8>>,
    ) -> anyhow::Result<FileOutcome> {
        let mut to = Vec::new();
        while let Some(block) = blocks.try_next().await? {
            to.extend_from_slice(&block);
            anyhow::ensure!(to.len() < MAX_LINK_BYTES, "its mode is a link's, but it is too long");
        }
        let bytes = to.len() as u64;
        if replaced.as_ref() == Some(&to) {
            return Ok(FileOutcome::Unchanged(bytes));
        }
        if !self.tree.dry_run {
            let target = self.target.clone();
            let linking = blocking(move || target.make_link(&relative, &to, mtime));
            linking.await.context("cannot create the link")?;
        }
        Ok(FileOutcome::Transferred(bytes))
    }

    /// Whether a file matches the object, by size and time or else by size and hash.
    async fn is_unchanged(&self, stored: &StoredObject, file: File) -> anyhow::Result<bool> {
        let metadata = file.metadata()?;
        if stored.size != Some(metadata.len()) {
            return Ok(false);
        }
        let changed = stored.changed;
        if !self.tree.checksum && changed.is_reliable && Mtime::of(&metadata) == changed.at {
            return Ok(true);
        }
        let Some(hash) = stored.hash else { return Ok(false) };
        let is_dry_run = self.tree.dry_run;
        blocking(move || {
            let same = hash::hash_file(&file)?.as_bytes() == &hash.0;
            if same && !is_dry_run && Mtime::of(&file.metadata()?) == Mtime::of(&metadata) {
                // Set the time so that the next run need not hash the file. This fails for another user's file.
                let _ = file.set_modified(changed.at.to_system_time());
            }
            Ok(same)
        })
        .await
    }
}

/// What a saved file lacks of its stored mode, if that matters.
fn caveat_of(stored: FileMode, replaced: Option<FileMode>) -> Option<&'static str> {
    if replaced.is_some_and(|replaced| replaced.is_less_private_than(stored)) {
        return Some("the replaced file's mode was kept, although the stored one is more private");
    }
    stored.has_set_id().then_some(mode::SET_ID_DROPPED)
}

/// Whether the error means that an object no longer exists.
fn is_not_found(error: &anyhow::Error) -> bool {
    matches!(error.downcast_ref::<Error>(), Some(Error::NoSuchObject(_)))
        || error.downcast_ref::<ResolveError>().is_some_and(|e| e.kind() == ErrorKind::NotFound)
}
