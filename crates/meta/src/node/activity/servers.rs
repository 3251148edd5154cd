//! The servers that report to this node, and their requests in flight.

use model::activity::{RequestRecord, keep_longest};
use std::{collections::BTreeMap, time::Duration};
use tokio::time::Instant;

const MAX_SERVERS: usize = 256;

/// Maximum number of requests in flight that are kept, for all servers together.
const MAX_IN_FLIGHT: usize = 1024;

/// How long a server is listed after its last report. An idle gateway reports every 30 seconds.
const SERVER_LIFETIME: Duration = Duration::from_secs(75);

/// How long a report's requests count as in flight. A server with such requests reports every two seconds.
const IN_FLIGHT_LIFETIME: Duration = Duration::from_secs(5);

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum ServerKind {
    Gateway,
    Node,
}

#[derive(Default)]
pub(super) struct Servers {
    reports: BTreeMap<String, LastReport>,
}

struct LastReport {
    kind: ServerKind,
    arrived: Instant,
    in_flight: Vec<RequestRecord>,
}

impl Servers {
    pub(super) fn record(
        &mut self,
        name: String,
        kind: ServerKind,
        mut in_flight: Vec<RequestRecord>,
    ) {
        self.prune();
        self.reports.remove(&name);
        if self.reports.len() >= MAX_SERVERS {
            return;
        }
        let kept: usize = self.reports.values().map(|report| report.in_flight.len()).sum();
        in_flight.truncate(MAX_IN_FLIGHT.saturating_sub(kept));
        in_flight.shrink_to_fit();
        self.reports.insert(name, LastReport { kind, arrived: Instant::now(), in_flight });
    }

    pub(super) fn gateways(&mut self) -> Vec<String> {
        self.prune();
        let gateways = self.reports.iter().filter(|(_, report)| report.kind == ServerKind::Gateway);
        gateways.map(|(name, _)| name.clone()).collect()
    }

    /// The longest requests of an account, or of all if `account` is empty.
    pub(super) fn in_flight(&mut self, account: &str) -> Vec<RequestRecord> {
        self.prune();
        let all = self.reports.values().flat_map(|report| &report.in_flight);
        let mut records: Vec<_> =
            all.filter(|record| account.is_empty() || record.account == account).cloned().collect();
        keep_longest(&mut records);
        records
    }

    fn prune(&mut self) {
        let now = Instant::now();
        self.reports.retain(|_, report| now - report.arrived < SERVER_LIFETIME);
        for report in self.reports.values_mut() {
            if now - report.arrived >= IN_FLIGHT_LIFETIME {
                report.in_flight = Vec::new();
            }
        }
    }
}
