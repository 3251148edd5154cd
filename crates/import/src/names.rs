//! Groups the listings of both sides by object name.

use crate::{
    error::{self, at_replica},
    order,
    source::{Bucket, Pages, Sorted, Sorter, invalid_listing},
};
use model::{Error, ErrorKind};
use provider::api::ListEntry;
use replication::{Entry, Position, Session};
use std::{
    collections::{BTreeSet, VecDeque},
    io,
};

/// Maximum number of versions of one name, which are all in memory at once.
pub const MAX_VERSIONS: usize = 250_000;

/// Maximum number of pages without a new name.
const MAX_PAGES_PER_NAME: u32 = 10_000;

/// The versions of one name at the source.
#[derive(Default)]
pub struct ListedObject {
    pub name: String,
    /// Newest first.
    pub versions: Vec<ListEntry>,
    /// Whether the listing contradicted itself, as it does if the object changes between two pages.
    pub has_changed: bool,
    /// Whether versions beyond [`MAX_VERSIONS`] were dropped.
    pub is_truncated: bool,
    /// Whether the order of the listing contradicts the times.
    pub has_doubtful_order: bool,
    ids: BTreeSet<Option<String>>,
    has_latest: bool,
}

impl ListedObject {
    fn has(&self, entry: &ListEntry) -> bool {
        self.ids.contains(&entry.version_id) && self.versions.contains(entry)
    }

    fn ordered(mut self) -> Self {
        self.has_doubtful_order = !order::newest_first(&mut self.versions);
        self
    }

    fn push(&mut self, entry: ListEntry) {
        // MinIO starts the object again if the version at the end of the previous page is gone.
        if entry.is_latest && self.has_latest {
            *self = Self { name: entry.key.clone(), has_changed: true, ..Self::default() };
        }
        self.has_latest |= entry.is_latest;
        if self.versions.len() == MAX_VERSIONS {
            self.is_truncated = true;
        } else if self.ids.insert(entry.version_id.clone()) {
            self.versions.push(entry);
        } else {
            self.has_changed = true;
        }
    }
}

/// The source's listing, in the order of the names.
///
/// The pages are read one by one while they are in order. Otherwise the bucket is marked and the listing fails; the next
/// one sorts all pages first.
pub struct SourceNames<'a> {
    bucket: &'a Bucket,
    pages: Pages,
    entries: VecDeque<ListEntry>,
    sorted: Option<Sorted>,
}

impl<'a> SourceNames<'a> {
    pub fn new(bucket: &'a Bucket, page_size: Option<u32>) -> Self {
        Self { bucket, pages: bucket.pages(page_size), entries: VecDeque::new(), sorted: None }
    }

    pub async fn next(&mut self) -> Result<Option<ListedObject>, Error> {
        let mut found: Option<ListedObject> = None;
        for _ in 0..MAX_PAGES_PER_NAME {
            while let Some(entry) = self.entries.pop_front() {
                let object = found.get_or_insert_with(|| ListedObject {
                    name: entry.key.clone(),
                    ..ListedObject::default()
                });
                if entry.key < object.name {
                    self.bucket.is_unordered.set(true);
                    return Err(invalid_listing("is out of order"));
                }
                if entry.key > object.name {
                    self.entries.push_front(entry);
                    return Ok(found.map(ListedObject::ordered));
                }
                // The pages of a listing without order may overlap.
                let is_repeated = self.sorted.is_some() && object.has(&entry);
                if !is_repeated {
                    object.push(entry);
                }
            }
            match self.next_page().await? {
                Some(entries) => self.entries = entries.into(),
                None => return Ok(found.map(ListedObject::ordered)),
            }
        }
        Err(invalid_listing("does not advance"))
    }

    async fn next_page(&mut self) -> Result<Option<Vec<ListEntry>>, Error> {
        if self.sorted.is_none() && self.bucket.is_unordered.get() {
            let mut sorter = Sorter::default();
            while let Some(entries) = self.pages.next(self.bucket).await? {
                sorter.extend(entries).map_err(sorting_failed)?;
            }
            self.sorted = Some(sorter.finish());
        }
        let Some(sorted) = &mut self.sorted else { return self.pages.next(self.bucket).await };
        let entries: Vec<_> =
            sorted.take(1000).collect::<io::Result<_>>().map_err(sorting_failed)?;
        Ok((!entries.is_empty()).then_some(entries))
    }
}

fn sorting_failed(error: io::Error) -> Error {
    let directory = std::env::temp_dir();
    let message = format!(
        "cannot sort the source's listing in {}: {error}; set TMPDIR to another directory",
        directory.display()
    );
    error::new(ErrorKind::Exhausted, message)
}

/// The replica's listing. It has read beyond each name that it returns, so writes to that name do not disturb it.
#[derive(Default)]
pub struct ReplicaNames {
    entries: VecDeque<Entry>,
    after: Option<Position>,
    is_done: bool,
}

impl ReplicaNames {
    /// The entries of the next name, newest first; none at the end. Twice the source's limit leaves room for versions
    /// that are about to be removed.
    pub async fn next(&mut self, session: &Session) -> Result<Vec<Entry>, Error> {
        let mut found: Vec<Entry> = Vec::new();
        loop {
            while let Some(entry) = self.entries.front() {
                if found.first().is_some_and(|first| first.name != entry.name) {
                    return Ok(found);
                }
                found.extend(self.entries.pop_front());
                found.truncate(2 * MAX_VERSIONS);
            }
            if self.is_done {
                return Ok(found);
            }
            let page = session.list(self.after.take(), 1000).await.map_err(at_replica)?;
            *self = Self {
                after: page.entries.last().map(Entry::position),
                entries: page.entries.into(),
                is_done: !page.truncated,
            };
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_restarted_object_is_read_afresh() {
        let mut object = ListedObject::default();
        for (id, is_latest) in
            [("c", true), ("b", false), ("d", true), ("c", false), ("c", false), ("a", false)]
        {
            object.push(ListEntry {
                version_id: Some(id.into()),
                is_latest,
                ..ListEntry::default()
            });
        }
        assert!(object.has_changed);
        assert_eq!(
            object.versions.into_iter().filter_map(|entry| entry.version_id).collect::<String>(),
            "dca"
        );
    }
}
