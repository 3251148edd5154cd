//! The counts of each minute of the last hour, for the cluster and for the accounts that were used last.

use model::activity::{Counts, POINT_SECONDS, Point, Tables};
use std::collections::BTreeMap;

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
    minutes: BTreeMap<u64, Counts>,
    last_used: u64,
}

impl Series {
    fn add(&mut self, counts: &Counts, now: u64) {
        let current = now / POINT_MICROS;
        // The cluster's time can also step back.
        self.minutes.retain(|minute, _| minute.abs_diff(current) < POINTS);
        self.minutes.entry(current).or_default().merge(counts);
        self.last_used = now;
    }
}

impl History {
    pub(super) fn record(&mut self, tables: &Tables, now: u64) {
        self.cluster.add(&tables.total, now);
        for row in tables.accounts.iter().filter(|row| !row.account.is_empty()) {
            self.accounts.entry(row.account.clone()).or_default().add(&row.counts, now);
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
            let counts = series.and_then(|series| series.minutes.get(&minute));
            Point { time: minute * POINT_MICROS, counts: counts.copied().unwrap_or_default() }
        };
        let current = now / POINT_MICROS;
        (current.saturating_sub(POINTS - 1)..=current).map(point).collect()
    }
}
