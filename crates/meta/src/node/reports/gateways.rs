//! The reports of gateways about whether they can serve, and the separate gateways whose reports have ceased.

use super::RecentReports;
use model::Error;
use parking_lot::Mutex;
use proto::v1::{AbsentGateway, GatewayStatus};
use std::{collections::BTreeMap, time::Duration};
use tokio::time::Instant;

/// How long a report counts. A gateway repeats it at least every ten seconds.
const LIFETIME_SECONDS: u64 = 15;

/// The ages of its last report between which a separate gateway is absent.
const ABSENT_AFTER: Duration = Duration::from_secs(2 * LIFETIME_SECONDS);
const FORGOTTEN_AFTER: Duration = Duration::from_hours(24);

const MAX_REPORTS: usize = 1024;
const MAX_NAME_BYTES: usize = 512;

/// The last report of each gateway.
#[derive(Default)]
pub struct GatewayStatuses {
    recent: RecentReports<String, GatewayStatus, LIFETIME_SECONDS>,
    separate: Mutex<BTreeMap<String, SeparateGateway>>,
}

struct SeparateGateway {
    /// The first report of the earliest gateway in its place.
    first_report: Instant,
    last_report: Instant,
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
        let is_full = gateways.len() >= MAX_REPORTS;
        gateways.retain(|_, it| {
            it.last_report.elapsed() < FORGOTTEN_AFTER && !(is_full && it.is_retired)
        });
        let now = Instant::now();
        let mut first_report =
            gateways.remove(&status.gateway).map_or(now, |known| known.first_report);
        // An orchestrator replaces a dead gateway by one with another name.
        let earlier = gateways.values_mut().filter(|other| {
            let is_silent = other.last_report.elapsed().as_secs() >= LIFETIME_SECONDS;
            is_silent && !other.is_retired && other.last_report < first_report
        });
        if let Some(predecessor) = earlier.max_by_key(|other| other.last_report) {
            predecessor.is_retired = true;
            first_report = predecessor.first_report;
        }
        if gateways.len() < MAX_REPORTS {
            let gateway =
                SeparateGateway { first_report, last_report: now, is_retired: status.stopped };
            gateways.insert(status.gateway.clone(), gateway);
        }
    }

    pub(crate) fn recent(&self) -> Vec<GatewayStatus> {
        self.recent.recent()
    }

    /// Includes the retired ones, because another node may have missed their last report.
    pub(crate) fn absent(&self) -> Vec<AbsentGateway> {
        let mut absent = Vec::new();
        for (name, gateway) in self.separate.lock().iter() {
            let (age, retired) = (gateway.last_report.elapsed(), gateway.is_retired);
            if age < FORGOTTEN_AFTER && (retired || age >= ABSENT_AFTER) {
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
    async fn a_gateway_is_missed_until_it_is_back_or_replaced_unless_it_was_stopped() {
        let statuses = GatewayStatuses::default();
        for name in ["a", "b", "c", "running", "server", "stopped"] {
            report(&statuses, name, false);
        }
        report(&statuses, "stopped", true);
        advance(ABSENT_AFTER / 2).await;
        assert!(missed(&statuses).is_empty());
        advance(ABSENT_AFTER / 2).await;
        report(&statuses, "running", false);
        assert_eq!(missed(&statuses), ["a", "b", "c"]);
        report(&statuses, "c", false);
        assert_eq!(missed(&statuses), ["a", "b"]);
        for _ in 0..2 {
            report(&statuses, "new", false);
            assert_eq!(missed(&statuses), ["a"]);
        }
        for name in ["dies at once", "next"] {
            advance(Duration::from_secs(1)).await;
            report(&statuses, name, false);
        }
        for _ in 0..5 {
            advance(Duration::from_secs(8)).await;
            for name in ["next", "new", "c", "running"] {
                report(&statuses, name, false);
            }
        }
        assert!(missed(&statuses).is_empty(), "the place of a has passed through two gateways");
        advance(FORGOTTEN_AFTER).await;
        assert!(statuses.absent().is_empty());
    }
}
