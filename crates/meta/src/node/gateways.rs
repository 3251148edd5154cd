//! The reports of gateways about whether they can serve.

use model::Error;
use parking_lot::Mutex;
use proto::v1::GatewayStatus;
use std::{collections::BTreeMap, time::Duration};
use tokio::time::Instant;

/// How long a report counts. A gateway repeats it at least every ten seconds.
const LIFETIME: Duration = Duration::from_secs(15);

const MAX_REPORTS: usize = 1024;
const MAX_NAME_BYTES: usize = 512;

/// The last report of each gateway, with the time of its arrival.
#[derive(Default)]
pub(crate) struct GatewayStatuses(Mutex<BTreeMap<String, (Instant, GatewayStatus)>>);

impl GatewayStatuses {
    pub(crate) fn record(&self, status: GatewayStatus) -> Result<(), Error> {
        if status.gateway.len() > MAX_NAME_BYTES {
            return Err(Error::invalid("the name of the gateway is too long"));
        }
        let mut reports = self.0.lock();
        reports
            .retain(|name, (arrival, _)| *name != status.gateway && arrival.elapsed() < LIFETIME);
        if reports.len() < MAX_REPORTS {
            reports.insert(status.gateway.clone(), (Instant::now(), status));
        }
        Ok(())
    }

    pub(crate) fn recent(&self) -> Vec<GatewayStatus> {
        let reports = self.0.lock();
        let recent = reports.values().filter(|(arrival, _)| arrival.elapsed() < LIFETIME);
        recent.map(|(_, status)| status.clone()).collect()
    }
}
