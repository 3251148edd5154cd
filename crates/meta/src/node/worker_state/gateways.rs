//! The reports of gateways about their workers.

use crate::node::reports::RecentReports;
use diagnosis::GatewayWorker;
use model::{Error, Worker};

/// How long a report counts. A gateway repeats it every second.
const LIFETIME_SECONDS: u64 = 10;

const MAX_REPORTS: usize = 3000;
const MAX_TEXT_BYTES: usize = 512;

/// The last report for each worker and gateway. Idle workers have none.
#[derive(Default)]
pub struct GatewayReports(RecentReports<(Worker, String), GatewayWorker, LIFETIME_SECONDS>);

impl GatewayReports {
    pub fn record(&self, mut report: GatewayWorker) -> Result<(), Error> {
        if report.gateway.len() > MAX_TEXT_BYTES {
            return Err(Error::invalid("the name of the gateway is too long"));
        }
        if let Some(trouble) = &mut report.trouble {
            trouble.truncate(trouble.floor_char_boundary(MAX_TEXT_BYTES));
        }
        let key = (report.worker, report.gateway.clone());
        let is_active = report.busy || report.per_second > 0 || report.trouble.is_some();
        self.0.replace(key, is_active.then_some(report), MAX_REPORTS);
        Ok(())
    }

    pub fn recent(&self) -> Vec<GatewayWorker> {
        self.0.recent()
    }
}
