//! The pages of one listing.

use super::{bucket::Bucket, drives};
use crate::error::{self, at_source};
use model::{Error, ErrorKind};
use provider::api::{ListEntry, ListQuery};
use std::{
    collections::BTreeSet,
    hash::{DefaultHasher, Hash, Hasher},
};

/// Maximum number of consecutive empty pages.
const MAX_EMPTY_PAGES: u32 = 10_000;

/// Maximum number of pages that repeat an earlier one. MinIO starts an object again if a version vanishes.
const MAX_REPEATED_PAGES: u32 = 100;

/// Reads a listing, and ends one that goes in circles.
pub struct Pages {
    /// The query for the next page; `None` after the last.
    query: Option<ListQuery>,
    /// A hash of the first and the last entry of each page.
    seen: BTreeSet<u64>,
    repeats: u32,
    /// MinIO's drives are walked, and have no queries.
    walk: Option<minio::Walk>,
}

impl Pages {
    pub fn new(query: ListQuery) -> Self {
        Self { query: Some(query), seen: BTreeSet::new(), repeats: 0, walk: None }
    }

    /// The entries of the next page that has any.
    pub async fn next(&mut self, bucket: &Bucket) -> Result<Option<Vec<ListEntry>>, Error> {
        if let Some(found) = &bucket.store.drives {
            let mut walk = self.walk.take().unwrap_or_else(|| found.walk(&bucket.name));
            let read = drives::blocking(move || (drives::next_page(&mut walk), walk));
            let (page, walk) = read.await.map_err(drives::at_drives)?;
            self.walk = Some(walk);
            return Ok((!page.is_empty()).then_some(page));
        }
        for _ in 0..MAX_EMPTY_PAGES {
            let Some(query) = self.query.take() else { return Ok(None) };
            let mut page = bucket.store.list(&bucket.name, &query).await.map_err(at_source)?;
            self.query = page.next.map(|marker| ListQuery { marker: Some(marker), ..query });
            if page.entries.is_empty() {
                continue;
            }
            let mut hasher = DefaultHasher::new();
            for entry in page.entries.first().into_iter().chain(page.entries.last()) {
                (&entry.key, &entry.version_id).hash(&mut hasher);
            }
            self.repeats += u32::from(!self.seen.insert(hasher.finish()));
            if self.repeats > MAX_REPEATED_PAGES {
                return Err(invalid_listing("is out of order, and repeats its pages"));
            }
            for entry in page.entries.iter_mut().filter(|entry| entry.size > 0) {
                bucket.assemble(entry).await.map_err(at_source)?;
            }
            return Ok(Some(page.entries));
        }
        Err(invalid_listing("does not advance"))
    }
}

pub fn invalid_listing(why: &str) -> Error {
    error::new(ErrorKind::Corrupt, format!("the source's listing {why}"))
}
