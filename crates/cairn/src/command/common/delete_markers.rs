//! Counts delete markers. A bucket has no counter for them, so its versions are listed, up to a limit.

use crate::output::words::format_count;
use client::Client;
use futures::TryStreamExt;
use model::Container;
use serde::Serialize;

/// The versions and delete markers that one command lists at most.
const MAX_ENTRIES: u64 = 200_000;

/// A bucket without version IDs has markers only from a time when it kept versions, so only a small one is listed.
const MAX_UNVERSIONED_OBJECTS: u64 = 1000;

/// The delete markers of a bucket.
#[derive(Debug, Clone, Copy, Serialize)]
pub struct MarkerCount {
    pub count: u64,
    /// False if the bucket may have more.
    pub is_complete: bool,
}

impl MarkerCount {
    /// `None` if the bucket has no delete markers.
    pub fn text(self) -> Option<String> {
        let markers = format_count(self.count, "delete marker");
        match (self.is_complete, self.count) {
            (true, 0) => None,
            (true, _) => Some(markers),
            (false, 0) => Some("too many versions to count the delete markers here".to_owned()),
            (false, _) => Some(format!("at least {markers}")),
        }
    }
}

/// Counts in one bucket after another, within one limit.
pub struct MarkerCounter {
    entries_left: u64,
}

impl Default for MarkerCounter {
    fn default() -> Self {
        Self { entries_left: MAX_ENTRIES }
    }
}

impl MarkerCounter {
    /// `None` for a large bucket without versioning, and if the listing fails or is denied.
    pub async fn count(&mut self, client: &Client, container: &Container) -> Option<MarkerCount> {
        if !container.versioning.has_ids() && container.objects > MAX_UNVERSIONED_OBJECTS {
            return None;
        }
        let mut markers = MarkerCount { count: 0, is_complete: false };
        if container.objects >= self.entries_left {
            return Some(markers);
        }
        let listing = client.list_objects(&container.account, &container.name);
        let mut entries = listing.versions(true).entries();
        while self.entries_left > 0 && !markers.is_complete {
            match entries.try_next().await.ok()? {
                Some(entry) => {
                    self.entries_left -= 1;
                    markers.count += u64::from(entry.marker);
                }
                None => markers.is_complete = true,
            }
        }
        Some(markers)
    }
}
