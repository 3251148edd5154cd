//! Groups the listings of both sides by object name.

use crate::{
    error::{self, at_replica, at_source},
    source::Bucket,
};
use model::{Error, ErrorKind};
use provider::api::{ListEntry, ListMarker};
use replication::{Entry, Position, Session};
use std::collections::{BTreeSet, VecDeque};

/// Maximum number of versions of one name, which are all in memory at once.
pub const MAX_VERSIONS: usize = 250_000;

/// Maximum number of pages without a new name. It ends a listing that goes in circles.
const MAX_PAGES_PER_NAME: u32 = 10_000;

/// The versions of one name at the source.
#[derive(Default)]
pub struct ListedObject {
    pub name: String,
    /// Newest first. Their times are too coarse to order them.
    pub versions: Vec<ListEntry>,
    /// Whether the listing contradicted itself, as it does if the object changes between two pages.
    pub has_changed: bool,
    /// Whether versions beyond [`MAX_VERSIONS`] were dropped.
    pub is_truncated: bool,
    ids: BTreeSet<Option<String>>,
    has_latest: bool,
}

impl ListedObject {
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

/// The source's listing.
#[derive(Default)]
pub struct SourceNames {
    entries: VecDeque<ListEntry>,
    marker: Option<ListMarker>,
    is_done: bool,
}

impl SourceNames {
    pub async fn next(&mut self, bucket: &Bucket) -> Result<Option<ListedObject>, Error> {
        let invalid =
            |why: &str| error::new(ErrorKind::Corrupt, format!("the source's listing {why}"));
        let mut found: Option<ListedObject> = None;
        for _ in 0..MAX_PAGES_PER_NAME {
            while let Some(entry) = self.entries.pop_front() {
                let object = found.get_or_insert_with(|| ListedObject {
                    name: entry.key.clone(),
                    ..ListedObject::default()
                });
                if entry.key < object.name {
                    return Err(invalid(&format!(
                        "is out of order: {:?} follows {:?}",
                        entry.key, object.name
                    )));
                }
                if entry.key > object.name {
                    self.entries.push_front(entry);
                    return Ok(found);
                }
                object.push(entry);
            }
            if self.is_done {
                return Ok(found);
            }
            let page = bucket.list(self.marker.take()).await.map_err(at_source)?;
            *self = Self {
                entries: page.entries.into(),
                is_done: page.next.is_none(),
                marker: page.next,
            };
        }
        Err(invalid("does not advance"))
    }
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
