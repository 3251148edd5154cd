//! What other daemons report to this node. Reports count only for a while.

mod gateways;
pub(crate) mod links;
mod remotes;
mod vaults;

use disk::Disk;
use parking_lot::Mutex;
use std::{collections::BTreeMap, path::Path, sync::Arc, time::Duration};
use tokio::time::Instant;

/// The reports that a node holds.
pub struct Reports {
    /// Why the receivers of this process's alerts keep failing, by what they get.
    pub alert_failures: Mutex<BTreeMap<&'static str, String>>,
    pub gateways: gateways::GatewayStatuses,
    pub links: links::LinkReports,
    pub remotes: remotes::RemoteReports,
    pub vaults: vaults::VaultReports,
}

impl Reports {
    pub(super) fn open(disk: Arc<dyn Disk>, data_dir: &Path) -> Self {
        Self {
            alert_failures: Mutex::default(),
            gateways: gateways::GatewayStatuses::open(disk, data_dir),
            links: Default::default(),
            remotes: Default::default(),
            vaults: Default::default(),
        }
    }
}

/// The last report for each key, with the time of its arrival. A report counts for `SECONDS`.
pub(super) struct RecentReports<K, V, const SECONDS: u64>(Mutex<BTreeMap<K, (Instant, V)>>);

impl<K, V, const SECONDS: u64> Default for RecentReports<K, V, SECONDS> {
    fn default() -> Self {
        Self(Mutex::default())
    }
}

impl<K: Ord, V: Clone, const SECONDS: u64> RecentReports<K, V, SECONDS> {
    const LIFETIME: Duration = Duration::from_secs(SECONDS);

    /// Forgets the last report for a key, and all expired reports. Stores the new `report`, if there is one, unless the
    /// table already has `limit` reports.
    pub(super) fn replace(&self, key: K, report: Option<V>, limit: usize) {
        let mut reports = self.0.lock();
        reports.retain(|other, (arrival, _)| *other != key && arrival.elapsed() < Self::LIFETIME);
        if let Some(report) = report
            && reports.len() < limit
        {
            reports.insert(key, (Instant::now(), report));
        }
    }

    /// The reports that have not expired, in the order of their keys.
    pub(super) fn recent(&self) -> Vec<V> {
        let reports = self.0.lock();
        let recent = reports.values().filter(|(arrival, _)| arrival.elapsed() < Self::LIFETIME);
        recent.map(|(_, report)| report.clone()).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn reports_are_replaced_limited_and_forgotten() {
        let reports = RecentReports::<u8, &str, 10>::default();
        for (key, report) in [(2, "old"), (1, "first"), (3, "too many"), (2, "new")] {
            reports.replace(key, Some(report), 2);
        }
        assert_eq!(reports.recent(), ["first", "new"]);
        reports.replace(1, None, 2);
        assert_eq!(reports.recent(), ["new"]);
        tokio::time::advance(Duration::from_secs(10)).await;
        assert!(reports.recent().is_empty());
    }
}
