//! Bounds the lines that callers without any right can cause. Each account has its own share of lines, and all other
//! callers have one together.

use crate::{Event, Kind};
use model::AccountName;
use std::{collections::BTreeMap, net::IpAddr, time::Duration};
use tokio::time::Instant;

pub(crate) const PERIOD: Duration = Duration::from_secs(1);

/// The accounts that get a share in a period. Further accounts use the share of strangers.
const MAX_SHARES: usize = 1000;

/// The rejections of a share that get a line each in a period, and the sources that get a count each.
const MAX_LINES: usize = 100;

/// What becomes of a rejection.
pub(crate) enum Admission {
    Logged,
    /// The caller must take the counts after a period.
    FirstCounted,
    Counted,
}

/// The callers whose rejections count together.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
enum Share {
    Strangers,
    /// The users of an account, or those without one.
    Users(Option<AccountName>),
}

impl Share {
    fn of(event: &Event<'_>) -> Self {
        match event.user {
            // Anybody can claim any name in a login.
            Some(user) if event.kind != Kind::Login => Self::Users(user.account().cloned()),
            _ => Self::Strangers,
        }
    }
}

#[derive(Default)]
pub(crate) struct RejectionLimit {
    period_start: Option<Instant>,
    logged: BTreeMap<Share, usize>,
    counts: BTreeMap<Option<IpAddr>, u64>,
}

impl RejectionLimit {
    pub(crate) fn admit(&mut self, event: &Event<'_>) -> Admission {
        if self.period_start.is_none_or(|start| start.elapsed() >= PERIOD) {
            self.period_start = Some(Instant::now());
            self.logged.clear();
        }
        let mut share = Share::of(event);
        if self.logged.len() >= MAX_SHARES && !self.logged.contains_key(&share) {
            share = Share::Strangers;
        }
        let logged = self.logged.entry(share).or_default();
        if *logged < MAX_LINES {
            *logged += 1;
            return Admission::Logged;
        }
        let source = event.source;
        let is_first = self.counts.is_empty();
        let has_room = self.counts.len() < MAX_LINES || self.counts.contains_key(&source);
        *self.counts.entry(source.filter(|_| has_room)).or_default() += 1;
        if is_first { Admission::FirstCounted } else { Admission::Counted }
    }

    pub(crate) fn take_counts(&mut self) -> BTreeMap<Option<IpAddr>, u64> {
        std::mem::take(&mut self.counts)
    }
}
