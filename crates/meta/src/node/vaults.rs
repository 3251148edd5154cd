//! The reports of gateways about Vaults that need attention. Only gateways reach a Vault.

use diagnosis::VaultStatus;
use model::Error;
use parking_lot::Mutex;
use std::{collections::BTreeMap, time::Duration};
use tokio::time::Instant;

/// How long a report counts. A gateway repeats it every ten seconds, or later if its check times out.
const LIFETIME: Duration = Duration::from_secs(60);

const MAX_REPORTS: usize = 256;
const MAX_TEXT_BYTES: usize = 512;

/// The last report for each Vault and gateway, with the time of its arrival.
#[derive(Default)]
pub(crate) struct VaultReports(Mutex<BTreeMap<(String, String), (Instant, VaultStatus)>>);

impl VaultReports {
    pub(crate) fn record(&self, mut status: VaultStatus) -> Result<(), Error> {
        if status.vault.len().max(status.gateway.len()) > MAX_TEXT_BYTES {
            return Err(Error::invalid("the name of the Vault or of the gateway is too long"));
        }
        if let Some(failure) = &mut status.failure {
            failure.truncate(failure.floor_char_boundary(MAX_TEXT_BYTES));
        }
        let key = (status.vault.clone(), status.gateway.clone());
        let mut reports = self.0.lock();
        reports.retain(|other, (arrival, _)| *other != key && arrival.elapsed() < LIFETIME);
        let needs_attention = status.failure.is_some() || status.token_seconds.is_some();
        if needs_attention && reports.len() < MAX_REPORTS {
            reports.insert(key, (Instant::now(), status));
        }
        Ok(())
    }

    pub(crate) fn recent(&self) -> Vec<VaultStatus> {
        let reports = self.0.lock();
        let recent = reports.values().filter(|(arrival, _)| arrival.elapsed() < LIFETIME);
        recent.map(|(_, status)| status.clone()).collect()
    }
}
