//! The reports of gateways about whether they can serve, and the separate gateways whose reports have ceased.

use super::RecentReports;
use model::Error;
use parking_lot::Mutex;
use proto::v1::{AbsentGateway, GatewayStatus};
use std::{collections::BTreeMap, time::Duration};
use tokio::time::Instant;

/// How long a report counts. A gateway repeats it at least every ten seconds.
const LIFETIME_SECONDS: u64 = 15;

/// The age of its last report from which a separate gateway is absent.
const ABSENT_AFTER: Duration = Duration::from_secs(2 * LIFETIME_SECONDS);

/// How long after its last report a retired gateway is remembered.
const RETIRED_TIME: Duration = Duration::from_hours(24);

const MAX_REPORTS: usize = 1024;
const MAX_NAME_BYTES: usize = 512;

/// The last report of each gateway.
#[derive(Default)]
pub struct GatewayStatuses {
    recent: RecentReports<String, GatewayStatus, LIFETIME_SECONDS>,
    separate: Mutex<BTreeMap<String, SeparateGateway>>,
}

struct SeparateGateway {
    last_report: Instant,
    /// Whether it was told to stop, or an operator has had it forgotten.
    is_retired: bool,
}

impl GatewayStatuses {
    pub fn record(&self, status: GatewayStatus) -> Result<(), Error> {
        if status.gateway.len() > MAX_NAME_BYTES {
            return Err(Error::invalid("the name of the gateway is too long"));
        }
        if status.separate {
            self.record_separate(&status);
        }
        let name = status.gateway.clone();
        self.recent.replace(name, (!status.stopped).then_some(status), MAX_REPORTS);
        Ok(())
    }

    fn record_separate(&self, status: &GatewayStatus) {
        let mut gateways = self.separate.lock();
        gateways.remove(&status.gateway);
        // An orchestrator gives each gateway another name.
        let is_full = gateways.len() >= MAX_REPORTS;
        gateways.retain(|_, it| {
            !it.is_retired || (!is_full && it.last_report.elapsed() < RETIRED_TIME)
        });
        if gateways.len() < MAX_REPORTS {
            let gateway =
                SeparateGateway { last_report: Instant::now(), is_retired: status.stopped };
            gateways.insert(status.gateway.clone(), gateway);
        }
    }

    /// Retires a separate gateway, until it reports again.
    pub fn forget(&self, name: &str) -> Result<(), Error> {
        let mut gateways = self.separate.lock();
        let unknown = || {
            Error::invalid(format!(
                "no gateway {name} has reported; `cairn status` names the silent ones"
            ))
        };
        gateways.get_mut(name).ok_or_else(unknown)?.is_retired = true;
        Ok(())
    }

    pub(crate) fn recent(&self) -> Vec<GatewayStatus> {
        self.recent.recent()
    }

    /// Includes the retired ones, because another node may have missed their last report.
    pub(crate) fn absent(&self) -> Vec<AbsentGateway> {
        let mut absent = Vec::new();
        for (name, gateway) in self.separate.lock().iter() {
            let (age, retired) = (gateway.last_report.elapsed(), gateway.is_retired);
            if retired || age >= ABSENT_AFTER {
                let seconds = age.as_secs();
                absent.push(AbsentGateway { gateway: name.clone(), seconds, retired });
            }
        }
        absent
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use tokio::time::advance;

    fn report(statuses: &GatewayStatuses, name: &str, stopped: bool) {
        let (gateway, separate) = (name.to_owned(), name != "server");
        statuses
            .record(GatewayStatus { gateway, separate, stopped, ..Default::default() })
            .unwrap();
    }

    fn missed(statuses: &GatewayStatuses) -> Vec<String> {
        statuses.absent().into_iter().filter(|it| !it.retired).map(|it| it.gateway).collect()
    }

    #[tokio::test(start_paused = true)]
    async fn a_gateway_is_missed_until_it_is_back_or_forgotten_unless_it_was_stopped() {
        let statuses = GatewayStatuses::default();
        for name in ["a", "b", "server", "stopped"] {
            report(&statuses, name, false);
        }
        report(&statuses, "stopped", true);
        advance(ABSENT_AFTER / 2).await;
        assert!(missed(&statuses).is_empty());
        advance(ABSENT_AFTER / 2).await;
        report(&statuses, "new", false);
        assert_eq!(missed(&statuses), ["a", "b"]);
        report(&statuses, "a", false);
        statuses.forget("b").unwrap();
        assert!(missed(&statuses).is_empty() && statuses.forget("unknown").is_err());

        report(&statuses, "b", false);
        (0..2 * MAX_REPORTS).for_each(|pod| report(&statuses, &pod.to_string(), true));
        advance(Duration::from_hours(1000)).await;
        assert_eq!(missed(&statuses), ["a", "b", "new"]);
    }
}
