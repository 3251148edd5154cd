//! A sliding window over the request statistics of the last minute. Each report is added to the slice of five seconds
//! in which it arrives.

use model::activity::{MAX_WINDOW_SECONDS, Tables};
use std::{collections::BTreeMap, sync::Arc, time::Duration};
use tokio::time::Instant;

const SLICE_SECONDS: u64 = 5;

pub(super) struct Window {
    started: Instant,
    /// By their start, in seconds since `started`.
    slices: BTreeMap<u64, Arc<Slice>>,
}

#[derive(Clone, Default)]
struct Slice {
    tables: Tables,
    lost_reports: u64,
}

/// The newest slices, which the caller can add up without holding a lock.
pub(super) struct Span {
    pub(super) millis: u64,
    slices: Vec<Arc<Slice>>,
}

impl Default for Window {
    fn default() -> Self {
        Self { started: Instant::now(), slices: BTreeMap::new() }
    }
}

impl Window {
    pub(super) fn record(&mut self, tables: Tables, lost_reports: u64) {
        let oldest = self.slice_start(MAX_WINDOW_SECONDS.into());
        self.slices.retain(|start, _| *start >= oldest);
        let newest = self.slice_start(0);
        let slice = Arc::make_mut(self.slices.entry(newest).or_default());
        slice.tables.merge(tables);
        slice.lost_reports = slice.lost_reports.saturating_add(lost_reports);
    }

    /// The slices that overlap the last `seconds`.
    pub(super) fn last(&self, seconds: u32) -> Span {
        let seconds = u64::from(seconds).clamp(SLICE_SECONDS, MAX_WINDOW_SECONDS.into());
        let start = self.slice_start(seconds);
        let covered = self.started.elapsed().saturating_sub(Duration::from_secs(start));
        Span {
            millis: covered.as_millis() as u64,
            slices: self.slices.range(start..).map(|(_, slice)| slice.clone()).collect(),
        }
    }

    /// The start of the slice that contains the moment `seconds_ago`, in seconds since `started`.
    fn slice_start(&self, seconds_ago: u64) -> u64 {
        let second = self.started.elapsed().as_secs().saturating_sub(seconds_ago);
        second - second % SLICE_SECONDS
    }
}

impl Span {
    /// The sum of the slices, for an account or, if `account` is empty, for the cluster. A table has a limited number
    /// of rows, so the account's rows are selected before the merge, where other accounts could displace them.
    pub(super) fn tables(&self, account: &str) -> Tables {
        let mut sum = Tables::default();
        for slice in &self.slices {
            let tables = &slice.tables;
            sum.merge(if account.is_empty() { tables.clone() } else { tables.of_account(account) });
        }
        sum
    }

    pub(super) fn lost_reports(&self) -> u64 {
        self.slices.iter().map(|slice| slice.lost_reports).fold(0, u64::saturating_add)
    }
}
