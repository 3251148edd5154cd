//! The space that a remote volume uses. Listing a large provider bucket takes many minutes, so that scan runs in the
//! background, and the totals of the last run apply meanwhile.

use super::{CHUNKS, RemoteEngine};
use serde::{Deserialize, Serialize};
use std::convert::Infallible;
use tokio::time::sleep;

/// The file in the local directory that stores the [`UsageTotals`].
pub(super) const USAGE_FILE: &str = "usage.json";

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct UsageTotals {
    pub(super) chunks: u64,
    pub(super) bytes: u64,
}

impl UsageTotals {
    pub(super) fn add(&mut self, bytes: u64) {
        *self =
            Self { chunks: self.chunks.saturating_add(1), bytes: self.bytes.saturating_add(bytes) };
    }

    pub(super) fn remove(&mut self, bytes: u64) {
        *self =
            Self { chunks: self.chunks.saturating_sub(1), bytes: self.bytes.saturating_sub(bytes) };
    }
}

pub(super) struct UsageTracker {
    pub(super) totals: UsageTotals,
    scan: Option<UsageScan>,
}

/// A scan in progress.
#[derive(Default)]
struct UsageScan {
    /// The last key that was counted.
    after: String,
    totals: UsageTotals,
    failure: Option<provider::Error>,
}

impl UsageTracker {
    pub(super) fn new(estimate: UsageTotals) -> Self {
        Self { totals: estimate, scan: Some(UsageScan::default()) }
    }

    pub(super) fn recount(&mut self) {
        self.scan = Some(UsageScan::default());
    }

    /// Applies the change of one key to the totals, and to a scan that has passed the key. The scan misses the change
    /// only if the page with that key is in flight.
    pub(super) fn change(&mut self, key: &str, change: impl Fn(&mut UsageTotals)) {
        change(&mut self.totals);
        if let Some(scan) = self.scan.as_mut().filter(|scan| *key <= *scan.after) {
            change(&mut scan.totals);
        }
    }

    fn add_page(&mut self, page: Result<(Vec<provider::ProviderFile>, bool), provider::Error>) {
        let Some(scan) = &mut self.scan else { return };
        scan.failure = page.as_ref().err().cloned();
        let Ok((files, more)) = page else { return };
        for file in files {
            scan.totals.add(file.bytes);
            scan.after = file.name;
        }
        if !more || scan.totals.bytes > self.totals.bytes {
            self.totals = scan.totals;
        }
        self.scan.take_if(|_| !more);
    }

    pub(super) fn problem(&self) -> Option<String> {
        let error = self.scan.as_ref()?.failure.as_ref()?;
        Some(format!("its chunks cannot be listed, so its capacity may be exceeded: {error}"))
    }
}

impl RemoteEngine {
    /// Continues the scan, and then keeps the totals in the local directory up to date.
    pub(super) async fn track_usage(&self) -> Infallible {
        let mut saved = None;
        loop {
            let after = self.0.state.lock().usage.scan.as_ref().map(|scan| scan.after.clone());
            if let Some(after) = after {
                let page = self.bucket().list(CHUNKS, &after, usize::MAX).await;
                let is_listed = page.is_ok();
                self.0.state.lock().usage.add_page(page);
                if is_listed {
                    continue;
                }
            }
            let totals = self.0.state.lock().usage.totals;
            if saved.replace(totals) != Some(totals) {
                self.save(USAGE_FILE, &totals).await;
            }
            sleep(self.0.config.renewal_interval).await;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_count_replaces_the_estimate_and_includes_concurrent_changes() {
        let file = |name: &str| provider::ProviderFile {
            name: name.to_owned(),
            bytes: 10,
            version: None,
            is_latest: true,
        };
        let mut usage = UsageTracker::new(UsageTotals { chunks: 9, bytes: 90 });
        usage.add_page(Ok((vec![file("b"), file("c")], true)));
        usage.change("a", |totals| totals.add(10));
        usage.change("d", |totals| totals.add(10));
        usage.change("c", |totals| totals.remove(10));
        usage.add_page(Err(provider::Error {
            kind: provider::FailureKind::Other,
            message: String::new(),
        }));
        assert_eq!((usage.totals.bytes, usage.problem().is_some()), (100, true));
        usage.add_page(Ok((vec![file("d")], false)));
        assert_eq!((usage.totals, usage.problem()), (UsageTotals { chunks: 3, bytes: 30 }, None));
    }
}
