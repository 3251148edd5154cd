//! The reports of gateways about whether they can serve.

use super::RecentReports;
use model::Error;
use proto::v1::GatewayStatus;

/// How long a report counts. A gateway repeats it at least every ten seconds.
const LIFETIME_SECONDS: u64 = 15;

const MAX_REPORTS: usize = 1024;
const MAX_NAME_BYTES: usize = 512;

/// The last report of each gateway.
#[derive(Default)]
pub struct GatewayStatuses(RecentReports<String, GatewayStatus, LIFETIME_SECONDS>);

impl GatewayStatuses {
    pub fn record(&self, status: GatewayStatus) -> Result<(), Error> {
        if status.gateway.len() > MAX_NAME_BYTES {
            return Err(Error::invalid("the name of the gateway is too long"));
        }
        self.0.replace(status.gateway.clone(), Some(status), MAX_REPORTS);
        Ok(())
    }

    pub(crate) fn recent(&self) -> Vec<GatewayStatus> {
        self.0.recent()
    }
}
