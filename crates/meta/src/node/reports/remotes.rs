//! The reports of gateways about the *remotes* in their settings: the other sites to which buckets can replicate. The
//! directory does not store those remotes.

use super::RecentReports;
use model::{AccountName, Error};
use proto::v1::{ReportRemotesRequest, report_remotes_request::Remote};
use std::time::Duration;
use tokio::time::Instant;

/// How long a report counts. A gateway repeats it every three seconds, or later if a node does not respond.
const LIFETIME_SECONDS: u64 = 60;

/// The time after a node's start within which a running gateway reports.
const FIRST_REPORT: Duration = Duration::from_secs(5);

const MAX_REPORTS: usize = 256;

pub struct RemoteReports {
    started: Instant,
    /// The last report of each gateway.
    reports: RecentReports<String, Vec<Remote>, LIFETIME_SECONDS>,
}

impl Default for RemoteReports {
    fn default() -> Self {
        Self { started: Instant::now(), reports: RecentReports::default() }
    }
}

impl RemoteReports {
    pub fn record(&self, ReportRemotesRequest { gateway, remotes }: ReportRemotesRequest) {
        self.reports.replace(gateway, Some(remotes), MAX_REPORTS);
    }

    /// Whether the reports rule out that the account may use a remote of this name: some gateway has reported, and none
    /// has such a remote. Fails shortly after this node's start, if no report has arrived yet.
    pub(crate) fn rule_out(&self, name: &str, account: &AccountName) -> Result<bool, Error> {
        let reports = self.reports.recent();
        if reports.is_empty() && self.started.elapsed() < FIRST_REPORT {
            return Err(Error::unavailable("no gateway has reported its remotes yet: try again"));
        }
        let is_usable = |remote: &Remote| {
            remote.name == name && remote.accounts.iter().any(|it| it == account.as_str())
        };
        Ok(!reports.is_empty() && !reports.iter().flatten().any(is_usable))
    }
}
