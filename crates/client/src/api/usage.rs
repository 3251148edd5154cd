//! The sizes of an account's buckets, and of a bucket's folders.

use crate::{Client, Error, rpc::metadata::CallRoute};
use boxed::boxed;
use futures::TryStreamExt;
use model::{AccountName, ContainerName, ErrorKind, ObjectEntry, Sizes, UsageReport};
use proto::v1;
use serde::Serialize;
use std::cmp::Reverse;

const MAX_FOLDERS: usize = 1000;

/// The result of [`Client::folder_sizes`]. Incomplete uploads are not counted.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct FolderSizes {
    /// All names with the prefix.
    pub total: Sizes,
    /// The names without a `/` after the prefix.
    pub files: Sizes,
    /// The 1,000 largest folders, largest first.
    pub folders: Vec<FolderSize>,
    /// The number of folders, listed or not.
    pub folder_count: u64,
    /// The number of delete markers with the prefix.
    pub delete_markers: u64,
    /// False if the caller may not list versions. The old versions are then unknown, not zero.
    pub has_versions: bool,
    /// False if the listing stopped at `max_entries`. The figures are then lower bounds.
    pub is_complete: bool,
}

/// The size of a folder with all its subfolders.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct FolderSize {
    /// The whole prefix of the folder's objects, which ends in `/`.
    pub prefix: String,
    /// What the folder holds.
    pub sizes: Sizes,
}

impl Client {
    /// Lists the `limit` largest buckets of an account. [`UsageReport::accounts`] has exactly one row. Needs the role
    /// `admin`.
    #[boxed]
    pub async fn account_usage(
        &self,
        account: &AccountName,
        limit: u32,
    ) -> Result<UsageReport, Error> {
        let request = v1::GetAccountUsageRequest { account: account.to_string(), limit };
        let route = CallRoute::Slot(account.slot());
        let metadata = &self.inner.metadata;
        metadata.get_account_usage(route, request).await
    }

    /// Adds up the objects with a prefix, by the next `/` in their names. This lists every version and delete marker
    /// with the prefix, or the first `max_entries`.
    #[boxed]
    pub async fn folder_sizes(
        &self,
        account: &AccountName,
        container: &ContainerName,
        prefix: &str,
        max_entries: Option<u64>,
    ) -> Result<FolderSizes, Error> {
        let mut sizes = FolderSizes { has_versions: true, ..FolderSizes::default() };
        let mut entries =
            self.list_objects(account, container).prefix(prefix).versions(true).entries();
        let mut first = entries.try_next().await;
        if first.as_ref().is_err_and(|error| error.kind() == ErrorKind::Denied) {
            sizes.has_versions = false;
            entries = self.list_objects(account, container).prefix(prefix).entries();
            first = entries.try_next().await;
        }
        let mut next = first?;
        for _ in 0..max_entries.unwrap_or(u64::MAX) {
            let Some(entry) = &next else { break };
            if entry.marker {
                sizes.delete_markers += 1;
            } else {
                sizes.add(prefix, entry.name.as_str(), sizes_of(entry));
            }
            next = entries.try_next().await?;
        }
        sizes.is_complete = next.is_none();
        sizes.keep_largest();
        Ok(sizes)
    }
}

fn sizes_of(entry: &ObjectEntry) -> Sizes {
    let mut sizes = Sizes::default();
    if entry.latest {
        sizes.current_objects = 1;
        sizes.current_bytes = entry.size;
    } else {
        sizes.old_versions = 1;
        sizes.old_bytes = entry.size;
    }
    sizes
}

impl FolderSizes {
    /// Names arrive in order, so only the last folder can still grow.
    fn add(&mut self, prefix: &str, name: &str, sizes: Sizes) {
        self.total += sizes;
        let Some(slash) = name.strip_prefix(prefix).and_then(|rest| rest.find('/')) else {
            self.files += sizes;
            return;
        };
        let folder = &name[..=prefix.len() + slash];
        if let Some(last) = self.folders.last_mut()
            && last.prefix == folder
        {
            last.sizes += sizes;
            return;
        }
        if self.folders.len() >= 2 * MAX_FOLDERS {
            self.keep_largest();
        }
        self.folder_count += 1;
        self.folders.push(FolderSize { prefix: folder.to_owned(), sizes });
    }

    /// The sort is stable, so folders of one size stay in the order of their names.
    fn keep_largest(&mut self) {
        self.folders.sort_by_key(|folder| Reverse(folder.sizes.total_bytes()));
        self.folders.truncate(MAX_FOLDERS);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_largest_of_many_folders_are_kept_whole() {
        let mut all = FolderSizes::default();
        for folder in 0..5000 {
            let sizes = Sizes { current_bytes: folder % 2500, ..Default::default() };
            for rest in ["", "/a", "/b/c"] {
                all.add("é/", &format!("é/{folder:04}{rest}"), sizes);
            }
            assert!(all.folders.len() <= 2 * MAX_FOLDERS);
        }
        all.keep_largest();
        assert_eq!(all.folder_count, 5000);
        assert_eq!(all.total.current_bytes, 3 * all.files.current_bytes);
        assert_eq!(all.folders[0].prefix, "é/2499/");
        assert_eq!(all.folders[1].prefix, "é/4999/");
        assert_eq!(all.folders.last().unwrap().sizes.current_bytes, 2 * 2000);
    }
}
