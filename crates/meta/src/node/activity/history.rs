//! The request history of the last hour: for each minute, the counts and the busiest callers and buckets. There is one
//! series for the cluster, and one for each of the most recently active accounts.

use model::activity::{
    CANDIDATE_SHARES, Counts, POINT_SECONDS, Point, Row, Share, Tables, merge_busiest,
};
use std::collections::BTreeMap;

/// The length of a series. Each point covers one minute.
const POINTS: u64 = 60;
const POINT_MICROS: u64 = POINT_SECONDS * 1_000_000;
pub(super) const MAX_ACCOUNTS: usize = 256;

#[derive(Default)]
pub(super) struct History {
    cluster: Series,
    accounts: BTreeMap<String, Series>,
}

#[derive(Default)]
struct Series {
    /// By minutes since 1970.
    minutes: BTreeMap<u64, Point>,
    last_used: u64,
}

impl Series {
    /// Adds a report to the current minute. `is_own` selects the rows of `tables` that belong to this series, and
    /// `counts` is their sum.
    fn add(&mut self, counts: &Counts, tables: &Tables, is_own: impl Fn(&&Row) -> bool, now: u64) {
        let current = now / POINT_MICROS;
        let previous = self.last_used / POINT_MICROS;
        // The cluster's time can also step back, so minutes far in the future are dropped too.
        self.minutes.retain(|minute, _| minute.abs_diff(current) < POINTS);
        if current != previous
            && let Some(ended) = self.minutes.get_mut(&previous)
        {
            // A minute that has ended keeps only its busiest caller and its busiest bucket.
            merge_busiest(&mut ended.callers, [], 1);
            merge_busiest(&mut ended.buckets, [], 1);
        }
        let point = self.minutes.entry(current).or_default();
        point.counts.merge(counts);
        let callers = tables.callers.iter().filter(&is_own).map(Share::from);
        merge_busiest(&mut point.callers, callers, CANDIDATE_SHARES);
        let buckets = tables.buckets.iter().filter(&is_own).map(Share::from);
        merge_busiest(&mut point.buckets, buckets, CANDIDATE_SHARES);
        self.last_used = now;
    }
}

impl History {
    pub(super) fn record(&mut self, tables: &Tables, now: u64) {
        self.cluster.add(&tables.total, tables, |_| true, now);
        for sum in tables.accounts.iter().filter(|row| !row.account.is_empty()) {
            let series = self.accounts.entry(sum.account.clone()).or_default();
            series.add(&sum.counts, tables, |row| row.account == sum.account, now);
        }
        while self.accounts.len() > MAX_ACCOUNTS {
            let oldest = self.accounts.iter().min_by_key(|(_, series)| series.last_used);
            let Some(account) = oldest.map(|(account, _)| account.clone()) else { break };
            self.accounts.remove(&account);
        }
    }

    /// Consecutive minutes up to `now`, the oldest first. An empty `account` stands for the cluster.
    pub(super) fn points(&self, account: &str, now: u64) -> Vec<Point> {
        let series =
            if account.is_empty() { Some(&self.cluster) } else { self.accounts.get(account) };
        let point = |minute: u64| {
            let point = series.and_then(|series| series.minutes.get(&minute));
            Point { time: minute * POINT_MICROS, ..point.cloned().unwrap_or_default() }
        };
        let current = now / POINT_MICROS;
        (current.saturating_sub(POINTS - 1)..=current).map(point).collect()
    }
}
