//! The reports of gateways about their workers.

use diagnosis::GatewayWorker;
use model::{Error, WorkerId};
use parking_lot::Mutex;
use std::{collections::BTreeMap, time::Duration};
use tokio::time::Instant;

/// How long a report counts. A gateway repeats it every second.
const LIFETIME: Duration = Duration::from_secs(10);

const MAX_REPORTS: usize = 3000;
const MAX_TEXT_BYTES: usize = 512;

/// The last report for each worker and gateway, with the time of its arrival. Idle workers have none.
#[derive(Default)]
pub(crate) struct GatewayReports(Mutex<BTreeMap<(WorkerId, String), (Instant, GatewayWorker)>>);

impl GatewayReports {
    pub(crate) fn record(&self, mut report: GatewayWorker) -> Result<(), Error> {
        if report.gateway.len() > MAX_TEXT_BYTES {
            return Err(Error::invalid("the name of the gateway is too long"));
        }
        if let Some(trouble) = &mut report.trouble {
            trouble.truncate(trouble.floor_char_boundary(MAX_TEXT_BYTES));
        }
        let key = (report.worker, report.gateway.clone());
        let mut reports = self.0.lock();
        reports.retain(|other, (arrival, _)| *other != key && arrival.elapsed() < LIFETIME);
        let is_idle = !report.busy && report.per_second == 0 && report.trouble.is_none();
        if !is_idle && reports.len() < MAX_REPORTS {
            reports.insert(key, (Instant::now(), report));
        }
        Ok(())
    }

    pub(crate) fn recent(&self) -> Vec<GatewayWorker> {
        let reports = self.0.lock();
        let recent = reports.values().filter(|(arrival, _)| arrival.elapsed() < LIFETIME);
        recent.map(|(_, report)| report.clone()).collect()
    }
}
