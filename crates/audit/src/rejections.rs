//! Bounds the lines that callers without any right can cause.

use std::{collections::BTreeMap, net::IpAddr, time::Duration};
use tokio::time::Instant;

pub(crate) const PERIOD: Duration = Duration::from_secs(1);

/// The rejections in a period that get a line each, and the sources that get a count each.
const MAX_LINES: usize = 100;

/// What becomes of a rejection.
pub(crate) enum Admission {
    Logged,
    /// The caller must take the counts after a period.
    FirstCounted,
    Counted,
}

#[derive(Default)]
pub(crate) struct RejectionLimit {
    period_start: Option<Instant>,
    logged: usize,
    counts: BTreeMap<Option<IpAddr>, u64>,
}

impl RejectionLimit {
    pub(crate) fn admit(&mut self, source: Option<IpAddr>) -> Admission {
        if self.period_start.is_none_or(|start| start.elapsed() >= PERIOD) {
            (self.period_start, self.logged) = (Some(Instant::now()), 0);
        }
        if self.logged < MAX_LINES {
            self.logged += 1;
            return Admission::Logged;
        }
        let is_first = self.counts.is_empty();
        let has_room = self.counts.len() < MAX_LINES || self.counts.contains_key(&source);
        *self.counts.entry(source.filter(|_| has_room)).or_default() += 1;
        if is_first { Admission::FirstCounted } else { Admission::Counted }
    }

    pub(crate) fn take_counts(&mut self) -> BTreeMap<Option<IpAddr>, u64> {
        std::mem::take(&mut self.counts)
    }
}
