//! Copies or moves the objects of one folder into another.

use super::{InContainer, References};
use crate::{Error, ListObjects, Overwrite};
use boxed::boxed;
use model::{Condition, ObjectEntry, ObjectName};
use std::sync::Arc;
use tokio::sync::OnceCell;

/// The objects of one folder, and their names in another. A folder is a prefix that is empty or ends with `/`.
///
/// Pass each entry of [`Self::list`] to [`Self::move_entry`] or [`Self::copy_entry`], [`Self::JOBS`] at a time. Neither
/// keeps any state: the remaining sources are what is left of a move, so repeating it resumes it.
///
/// A Swift large object or symlink that refers into the source folder fails, and so does the move of what it refers to.
/// The first entry waits for a listing of the whole folder, which finds those. A move also looks for referrers outside
/// the folder, where Swift's clients put them.
#[derive(Clone)]
pub struct FolderTransfer {
    source: InContainer,
    source_prefix: String,
    target: InContainer,
    target_prefix: String,
    overwrite: Overwrite,
    dry_run: bool,
    copy_references: Arc<OnceCell<References>>,
    move_references: Arc<OnceCell<References>>,
}

impl FolderTransfer {
    /// How many objects to transfer at once. They mostly wait for their commits, which then share the log's syncs.
    pub const JOBS: usize = 32;

    /// Fails with [`Error::Invalid`] if the target is the source, or lies within it. Sends no request.
    pub fn new(
        source: &InContainer,
        source_prefix: &str,
        target: &InContainer,
        target_prefix: &str,
    ) -> Result<Self, Error> {
        let transfer = Self {
            source: source.clone(),
            source_prefix: source_prefix.to_owned(),
            target: target.clone(),
            target_prefix: target_prefix.to_owned(),
            overwrite: Overwrite::default(),
            dry_run: false,
            copy_references: Arc::default(),
            move_references: Arc::default(),
        };
        if transfer.is_within_source(target_prefix) {
            let container = &source.container;
            return Err(Error::invalid(format!(
                "the target {container}/{target_prefix} is within the source \
                 {container}/{source_prefix}: choose another one"
            )));
        }
        Ok(transfer)
    }

    /// Sets whether existing targets are replaced. By default they are not.
    pub fn overwrite(self, overwrite: Overwrite) -> Self {
        Self { overwrite, ..self }
    }

    /// Whether entries are only checked, and nothing is changed.
    pub fn dry_run(self, dry_run: bool) -> Self {
        Self { dry_run, ..self }
    }

    /// Lists the objects of the source folder.
    pub fn list(&self) -> ListObjects {
        self.source.list_objects().prefix(&self.source_prefix)
    }

    /// [Renames](crate::Client::rename_object) one object of the folder.
    #[boxed]
    pub async fn move_entry(&self, entry: &ObjectEntry) -> Result<(), Error> {
        let references = self.move_references.get_or_try_init(|| self.all_references()).await?;
        references.check_move(&entry.name)?;
        let Some(to) = self.target_of(entry)? else {
            if !self.dry_run {
                self.source.remove_object(&entry.name).condition(Condition::Size(0)).await?;
            }
            return Ok(());
        };
        let rename = self
            .source
            .rename_object(&entry.name, &to)
            .references_checked()
            .to_container(&self.target.account, &self.target.container)
            .overwrite(self.overwrite);
        if self.dry_run { rename.check().await } else { rename.await.map(drop) }
    }

    /// [Copies](crate::Client::copy_object) one object of the folder. Returns `false` if there was nothing to do.
    #[boxed]
    pub async fn copy_entry(&self, entry: &ObjectEntry) -> Result<bool, Error> {
        let references = self.copy_references.get_or_try_init(|| self.inner_references()).await?;
        references.check_copy(&entry.name)?;
        let Some(to) = self.target_of(entry)? else { return Ok(false) };
        let copy = self
            .source
            .copy_object(&entry.name, &to)
            .to_container(&self.target.account, &self.target.container)
            .overwrite(self.overwrite);
        if copy.is_done().await? {
            return Ok(false);
        }
        if self.dry_run {
            copy.check().await?;
        } else {
            copy.await?;
        }
        Ok(true)
    }

    async fn inner_references(&self) -> Result<References, Error> {
        let mut references = References::new(&self.source);
        references.add_folder(&self.source_prefix).await?;
        Ok(references)
    }

    async fn all_references(&self) -> Result<References, Error> {
        let mut references = self.inner_references().await?;
        references.search().await?;
        Ok(references)
    }

    /// The new name of an object; `None` for the empty object that stands for the source folder, if the target is a
    /// whole container.
    fn target_of(&self, entry: &ObjectEntry) -> Result<Option<ObjectName>, Error> {
        let Some(relative) = entry.name.as_str().strip_prefix(&self.source_prefix) else {
            return Err(Error::invalid(format!("{} is not in {}", entry.name, self.source_prefix)));
        };
        let name = format!("{}{relative}", self.target_prefix);
        // Such a target could replace another source, and a repeated move would take it for one.
        if self.is_within_source(&name) {
            return Err(Error::invalid(format!(
                "its target {name} is within the source: go through another folder"
            )));
        }
        if name.is_empty() && entry.size == 0 {
            return Ok(None);
        }
        Ok(Some(name.parse()?))
    }

    /// Whether a name in the target's container is in the source folder.
    fn is_within_source(&self, name: &str) -> bool {
        self.source.account == self.target.account
            && self.source.container == self.target.container
            && name.starts_with(&self.source_prefix)
    }
}
