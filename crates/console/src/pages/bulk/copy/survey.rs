//! Looks at a whole selection before its first batch. Later rounds see only what remains of it.

use super::transfer::Transfer;
use crate::{
    bucket::UserBucket,
    failure::Result,
    selection::{SelectedEntry, SelectedObject, Selection},
};
use client::{InContainer, ObjectName, requests::References};
use std::collections::BTreeSet;

/// The number of objects that are examined together.
const PAGE_SIZE: u32 = 1000;

impl Transfer<'_> {
    /// Rejects a selection whose transfer would break a Swift large object or symlink. Later rounds could not remember
    /// which names to leave.
    pub async fn check_references(&self, selection: &Selection) -> Result<()> {
        let mut references = References::new(&self.container(self.source));
        for entry in &selection.entries {
            if let SelectedEntry::Folder(prefix) = entry {
                references.add_folder(prefix).await?;
            }
        }
        references.check_folders()?;
        let mut rest = selection.clone();
        while self.is_move && !rest.is_finished() {
            let objects = self.next_page(&mut rest).await?;
            for object in &objects {
                if !matches!(selection.entries[object.index], SelectedEntry::Folder(_)) {
                    references.add_name(&object.name);
                }
            }
            references.search().await?;
            objects.iter().try_for_each(|object| references.check_move(&object.name))?;
        }
        Ok(())
    }

    /// The names within the target folders that the transfer makes both a file and a folder.
    pub async fn find_clashes(&self, selection: &Selection) -> Result<BTreeSet<String>> {
        let (source, target) = (self.container(self.source), self.container(self.target));
        let is_removed = |name: &ObjectName| self.is_move && self.names.is_source(name.as_str());
        let mut clashes = BTreeSet::new();
        let mut rest = selection.clone();
        for (index, entry) in selection.entries.iter().enumerate() {
            let (from, to) = self.names.prefixes(index);
            if matches!(entry, SelectedEntry::Object(_)) || !target.has_file_or_folder(to).await? {
                rest.skip_entry();
                continue;
            }
            while rest.cursor.index == index {
                let objects = self.next_page(&mut rest).await?;
                let page = Vec::from_iter(objects.into_iter().filter_map(|object| object.listed));
                clashes.extend(target.clashes_within(to, &source, from, &page, &is_removed).await?);
            }
        }
        Ok(clashes)
    }

    /// The next objects of a selection, except those that are at their target already.
    async fn next_page(&self, rest: &mut Selection) -> Result<Vec<SelectedObject>> {
        let mut objects = rest.next_batch(rest.list(self.request.client()), PAGE_SIZE).await?;
        objects.retain(|object| !matches!(self.names.of(object), Ok(None)));
        Ok(objects)
    }

    fn container(&self, bucket: &UserBucket<'_>) -> InContainer {
        self.request.client().container(&bucket.account, &bucket.name)
    }
}
