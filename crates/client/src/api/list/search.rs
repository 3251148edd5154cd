//! Searches that take many calls, and stop after some time.

use super::ListObjects;
use crate::{Error, builder::DEFAULT_LIMIT};
use boxed::boxed;
use model::{ListedName, Listing, ObjectEntry, ObjectOrder, Ranking, Version};
use std::time::Duration;
use tokio::time::Instant;

impl ListObjects {
    /// Returns the first [`limit`](Self::limit) rows, or fewer if the listing ends or `time` passes. Unless the listing
    /// has ended, [`Listing::next`] is where to [resume](Self::resume). At least one call is made.
    #[boxed]
    pub async fn first(self, time: Duration) -> Result<Listing<ObjectEntry>, Error> {
        let start = Instant::now();
        let count = self.query.limit as usize;
        let has_versions = self.query.versions;
        let mut list = if self.filter.is_empty() { self } else { self.with_large_pages() };
        let mut items = Vec::new();
        loop {
            let page = list.page().await?;
            items.extend(page.items);
            if items.len() > count {
                items.truncate(count);
                let next = items.last().map(|last| marker_of(last, has_versions));
                return Ok(Listing { items, next });
            }
            match page.next {
                Some(next) if items.len() < count && start.elapsed() < time => {
                    list = list.resume(next);
                }
                next => return Ok(Listing { items, next }),
            }
        }
    }

    /// Returns the first [`limit`](Self::limit) rows in an order by size or time. Equal rows keep the listing's order.
    ///
    /// There is no index, so the leader reads the whole listing. If `time` passes first, the result covers only the
    /// names up to [`Listing::next`], and a call that [resumes](Self::resume) there covers the rest.
    #[boxed]
    pub async fn best(
        self,
        order: ObjectOrder,
        time: Duration,
    ) -> Result<Listing<ObjectEntry>, Error> {
        let start = Instant::now();
        let count = self.query.limit;
        let mut list = self.with_large_pages();
        let mut items = Vec::new();
        loop {
            // A leader may ignore the ranking, and send every row.
            let page = list.ranked_page(Some(Ranking { order, count })).await?;
            items.extend(page.items);
            items.sort_by_cached_key(|row| order.rank(row));
            items.truncate(count as usize);
            match page.next {
                Some(next) if start.elapsed() < time => list = list.resume(next),
                next => return Ok(Listing { items, next }),
            }
        }
    }

    /// A leader of the previous release sends every row, so a small limit would take many calls. A limit of 0 stays,
    /// for the leader to reject.
    fn with_large_pages(mut self) -> Self {
        if (1..DEFAULT_LIMIT).contains(&self.query.limit) {
            self.query.limit = DEFAULT_LIMIT;
        }
        self
    }
}

/// The marker that continues a listing after a row.
fn marker_of(row: &ListedName<ObjectEntry>, has_versions: bool) -> (String, Option<Version>) {
    match row {
        ListedName::Entry(entry) => (entry.name.to_string(), has_versions.then_some(entry.version)),
        ListedName::Prefix(prefix) => (prefix.clone(), None),
    }
}
