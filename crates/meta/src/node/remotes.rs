//! The reports of gateways about the remotes in their settings, which the directory does not store.

use model::{AccountName, Error};
use parking_lot::Mutex;
use proto::v1::{ReportRemotesRequest, report_remotes_request::Remote};
use std::{collections::BTreeMap, time::Duration};
use tokio::time::Instant;

/// How long a report counts. A gateway repeats it every three seconds, or later if a node does not respond.
const LIFETIME: Duration = Duration::from_secs(60);

/// The time after a node's start within which a running gateway reports.
const FIRST_REPORT: Duration = Duration::from_secs(5);

const MAX_REPORTS: usize = 256;

pub(crate) struct RemoteReports {
    started: Instant,
    /// The last report of each gateway, with the time of its arrival.
    reports: Mutex<BTreeMap<String, (Instant, Vec<Remote>)>>,
}

impl RemoteReports {
    pub(crate) fn new() -> Self {
        Self { started: Instant::now(), reports: Mutex::default() }
    }

    pub(crate) fn record(&self, ReportRemotesRequest { gateway, remotes }: ReportRemotesRequest) {
        let mut reports = self.reports.lock();
        reports.retain(|other, (arrival, _)| *other != gateway && arrival.elapsed() < LIFETIME);
        if reports.len() < MAX_REPORTS {
            reports.insert(gateway, (Instant::now(), remotes));
        }
    }

    /// Whether gateways are running, and none of them lets the account use a remote of this name.
    pub(crate) fn rule_out(&self, name: &str, account: &AccountName) -> Result<bool, Error> {
        let mut reports = self.reports.lock();
        reports.retain(|_, (arrival, _)| arrival.elapsed() < LIFETIME);
        if reports.is_empty() && self.started.elapsed() < FIRST_REPORT {
            return Err(Error::unavailable("no gateway has reported its remotes yet: try again"));
        }
        let is_usable = |remote: &Remote| {
            remote.name == name && remote.accounts.iter().any(|it| it == account.as_str())
        };
        Ok(!reports.is_empty() && !reports.values().flat_map(|(_, remotes)| remotes).any(is_usable))
    }
}
